#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved process goes on using the data directories of its home node: its changes are there at
# once, its locks hold there, and back at home it is an ordinary process.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3

for node in node1 node2 node3; do
	on $node sh -c 'mount -t tmpfs -o mode=755 media /media; mount -t tmpfs -o mode=755 src /usr/src
		mkdir /var/log/work /usr/src/work
		for d in /var/log/work /usr/src/work /media /run; do hostname >$d/who; done'
done
on node1 sh -c 'truncate -s 100M /var/log/work/log; echo 0 >/var/log/work/doc'

step "directories that it uses by name, although the target has others of those names"
start_driven main env -C /var/log/work
does 'log = open("log", "a", buffering=1)
def version(): s = os.stat("doc"); return s.st_ino, s.st_size, s.st_mtime_ns, s.st_ctime_ns
before = version()'
[[ $(on node1 cfs migrate --dry-run "$pid" node2) == *"/var"* ]] || fail "--dry-run does not name /var"
move_to node2
where='[open(d + "/who").read().strip() for d in (".", "/media", "/run")]'
gives "$where" "['node1', 'node1', 'node2']"
gives 'version() == before' True
gives 'os.mkdir("sub") or [e.name for e in os.scandir() if e.inode() != e.stat().st_ino], os.rmdir("sub")' '([], None)'

step "an editor's save is at home when it returns, and so is a line of a large log"
does 'save("doc.new", "1\n"); os.rename("doc", "doc~"); os.rename("doc.new", "doc"); print("a", file=log)'
at_home 'cd /var/log/work; cat doc doc~; tail -c 2 log; echo b >>log' $'1\n0\na'
does 'os.unlink("doc~"); os.mkdir("d"); os.link("doc", "d/hard"); os.symlink("hard", "d/soft")
os.rename("d", "e"); os.chmod("doc", 0o640); os.setxattr("doc", "user.a", b"x"); print("c", file=log)'
at_home 'cd /var/log/work; echo *; stat -Lc "%a %h" e/soft; tail -c 6 log; echo 2 >doc' $'doc e log who\n640 2\na\nb\nc'
gives 'open("doc").read().strip(), os.getxattr("doc", "user.a")' "('2', b'x')"
must_be "the target's own directory" "$(on node2 ls /var/log/work)" who
end_if_short

step "it finds the holes of a file, and its stores into a mapping are data"
on node1 sh -c 'cd /media; truncate -s 4M sparse; echo data | dd of=sparse bs=1M seek=1 conv=notrunc status=none'
does 's = os.open("/media/sparse", os.O_RDONLY); page = mmap.PAGESIZE'
gives 'os.lseek(s, 0, os.SEEK_DATA) >> 20, os.lseek(s, 1 << 20, os.SEEK_HOLE) - page >> 20' '(1, 1)'
gives 'os.lseek(s, 2 << 20, os.SEEK_DATA)' ENXIO
does 'w = os.open("/media/sparse", os.O_RDWR); m = mmap.mmap(w, 0); m[3 << 20] = 1'
gives 'os.lseek(s, 2 << 20, os.SEEK_DATA) >> 20' 3
does 'm.close(); os.close(w); os.close(s); os.unlink("/media/sparse")'

step "a log that was rotated at home moves on, and so does a mapping"
on node1 sh -c 'cd /var/log/work; mv log log.1; touch log'
does 'f = open("/tmp/map", "w+b"); f.truncate(4096); m = mmap.mmap(f.fileno(), 4096); m[:2] = b"hi"'
move_to node3
gives "$where" "['node1', 'node1', 'node3']"
does 'print("d", file=log); m[2:3] = b"!"; m.flush()'
at_home 'cd /var/log/work; echo *; tail -c 2 log.1; cat log; head -c 3 /tmp/map' $'doc e log log.1 who\nd\nhi!'

step "locks exclude the processes at home, and wait for them"
does 'l = open("/tmp/lock", "w"); fcntl.flock(l, fcntl.LOCK_EX); fcntl.lockf(f, fcntl.LOCK_EX, 10, 100)'
try_range='python3 -c "import fcntl, sys; fcntl.lockf(open(\"/tmp/map\", \"r+\"), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, int(sys.argv[1]))"'
at_home "flock -n /tmp/lock true; echo \$?; for at in 109 110; do $try_range \$at 2>/dev/null; echo \$?; done" $'1\n1\n0'
must_fail "its record locks guard a mapping" on node1 cfs migrate "$pid" node2
does 'fcntl.flock(l, fcntl.LOCK_UN); fcntl.lockf(f, fcntl.LOCK_UN)'
on node1 sh -c 'exec 5</tmp/lock; flock 5; setsid -f sleep 6000 </dev/null >/dev/null 2>&1'
gives 'fcntl.flock(l, fcntl.LOCK_EX | fcntl.LOCK_NB)' EAGAIN
tell $'fcntl.flock(l, fcntl.LOCK_EX)\nl.close()'
on node1 pkill -fx 'sleep 6000'
must_be "the waiting request" "$(answer)" None

step "a deadlock between two of its processes is an error for the second"
does 'def lock_byte(at): fcntl.lockf(f, fcntl.LOCK_EX, 1, at)
lock_byte(0); has_locked, tells = os.pipe(); child = os.fork()
if not child: lock_byte(1); os.write(tells, b"x"); lock_byte(0); os._exit(0)
os.read(has_locked, 1)
while open(f"/proc/{child}/syscall").read().split()[2:3] != [hex(fcntl.F_SETLKW)]: time.sleep(0.01)'
gives 'lock_byte(1)' EDEADLOCK
gives 'fcntl.lockf(f, fcntl.LOCK_UN), os.waitpid(child, 0)[1], os.close(has_locked), os.close(tells)' '(None, 0, None, None)'

step "a lock on a directory is repeated at home"
is_locked() { ! on node1 flock -n "$1" true; }
does 'd = os.open("/var/log/work", os.O_RDONLY); fcntl.flock(d, fcntl.LOCK_EX)'
eventually 30 "the directory is locked at home" is_locked /var/log/work
mirror=$(on node3 pgrep -f '^cfs-home .* locks ')
on node3 kill -KILL "$mirror"
has_new_mirror() { on node3 pgrep -f '^cfs-home .* locks ' | grep -qvx "$mirror"; }
eventually 30 "the program that repeats the lock runs again" has_new_mirror
eventually 30 "the directory is locked at home again" is_locked /var/log/work
does 'os.close(d)'
does 'os.dup2(os.open("/tmp/errors", os.O_WRONLY | os.O_CREAT), 2)'
does 'many = [os.mkdir(f"/tmp/many{i}") or os.open(f"/tmp/many{i}", os.O_RDONLY) for i in range(33)]
for fd in many: fcntl.flock(fd, fcntl.LOCK_EX)'
eventually 30 "the user is told of too many" on node1 grep -q "lock on /tmp/many.* only 32 such locks" /tmp/errors
does 'for fd in many: os.close(fd)'

step "back at home it has the real files, locks and inotify"
does 'save("/dev/shm/made", "away")'
move_to home
has_no_helper() { ! on "$1" pgrep -x cfs-home >/dev/null; }
for node in node1 node2 node3; do eventually 10 "cfs-home ends on $node" has_no_helper $node; done
gives '[l for l in open("/proc/self/mounts") if l.startswith(("cfs-private", "cfs-files"))]' "[]"
gives 'os.fstat(f.fileno()).st_dev' "$(on node1 stat -c %d /tmp/map)"
does 'save("doc", "3"); save("/dev/shm/made", " and back", "a"); m[:2] = b"ho"; fcntl.flock(f, fcntl.LOCK_EX)
libc = ctypes.CDLL(None); watch = libc.inotify_init(); libc.inotify_add_watch(watch, b"/media", 0x100)'
at_home 'cat /var/log/work/doc /dev/shm/made; head -c 3 /tmp/map; flock -n /tmp/map true; echo $?; touch /media/new' "3away and backho!1"
gives 'b"new" in os.read(watch, 100)' True

step "it leaves again, with a working directory among the system's"
does 'os.close(watch); fcntl.flock(f, fcntl.LOCK_UN); os.chdir("/usr/src/work")'
move_to node2
gives "$where" "['node1', 'node1', 'node2']"
move_to home
stop_driven

step "the home node serves it with its user's rights"
on node1 sh -c 'cd /media; echo secret >secret; chmod 600 secret; install -d -o 1000 own; echo >roots'
user=(setpriv --reuid 1000 --regid 1000 --clear-groups)
start_driven user "${user[@]}"
does 'fd = os.open("/media/own/object", os.O_WRONLY | os.O_CREAT, 0o444)'
move_to node2
gives 'open("/media/secret")' EACCES
gives 'save("/media/mine", "")' EACCES
gives 'os.unlink("/media/roots")' EACCES
gives 'os.chown("/media/own/object", 0, 0)' EPERM
does 'os.umask(0o027); save("/media/own/file", ""); os.write(fd, b"more")'
at_home 'cd /media/own; stat -c "%u %a %s" file object' $'1000 640 0\n1000 444 4'

step "a program that loses its privileges there says so"
on node1 sh -c 'cd /media; for name in plain capable; do cp /usr/bin/true $name; done; install -m 4755 plain setuid'
on node1 python3 -c 'import os, struct
os.setxattr("/media/capable", "security.capability", struct.pack("<5I", 0x2000001, 1 << 13, 0, 0, 0))'
does 'import subprocess
def errors_of(name): return subprocess.run("/media/" + name, stderr=subprocess.PIPE).stderr'
gives '[b"runs without its set-ID bits" in errors_of(p) for p in ("plain", "setuid", "capable")]' '[False, True, True]'
stop_driven

step "a log that root has opened for it stays open, and gives no other right"
start_driven given sh -c 'exec "$@" 5>/media/roots' sh "${user[@]}"
for node in node2 node3; do
	move_to $node
	does 'os.write(5, socket.gethostname().encode())'
done
gives 'open("/media/roots", "a")' EACCES
gives 'open("/proc/self/fd/5", "r+")' EACCES
gives 'os.truncate("/media/roots", 0)' EACCES
on node1 chmod 600 /media/roots
does 'fcntl.lockf(5, fcntl.LOCK_EX); fcntl.flock(5, fcntl.LOCK_EX)'
at_home 'cat /media/roots; flock -n /media/roots true; echo $?' node2node31
stop_driven
on node1 mkdir -m 700 /media/closed
start_driven closed sh -c 'exec "$@" 5>/media/closed/log' sh "${user[@]}"
must_fail "/media/closed/log: user 1000 may not open it again" on node1 cfs migrate "$pid" node2
stop_driven

step "an append that a broken connection leaves in doubt is not repeated, and is reported"
start_driven doubt
does 'os.dup2(os.open("/cluster/driven/warnings", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 2)
log = os.open("/media/shared", os.O_WRONLY | os.O_CREAT | os.O_APPEND)'
move_to node2
# Another request of cfs-home can be the one that is cut. Then both lines are rightly there.
for try in 1 2 3 4 5 6; do
	daemon=$(on node1 pgrep -ox cfs-migrated)
	tell $'while not os.path.exists("/cluster/driven/stopped"): time.sleep(0.01)\n'"os.write(log, b'$try\\n')"
	on node1 sh -c "kill -STOP $daemon; touch /cluster/driven/stopped; sleep 0.5; rm /cluster/driven/stopped
		printf 'other\\n$try\\n' >>/media/shared; kill -KILL $daemon"
	must_be "the append" "$(answer)" 2
	[[ $(on node1 grep -cx $try /media/shared) == 2 ]] || break
done
at_home "grep -cx $try /media/shared" 1
eventually 30 "the user is told" on node1 grep -q "broke during an append to /media/shared" /cluster/driven/warnings
stop_driven

step "a second mount of the cluster on the target, in a directory that home lacks"
on node2 sh -c 'mkdir /media/second && mount -t fuse.cfs cfs /media/second'
start_driven second env -C /var/log/work
move_to node2
gives 'os.path.ismount("/media/second"), open("/media/who").read()' "(True, 'node1\\n')"
stop_driven
on node2 umount /media/second

step "a top-level directory that the target lacks"
# The nodes of a lab share their root directory, so node1 gets one of its own.
on node1 bash -ec 'mkdir /run/root; mount -t tmpfs -o mode=755 root /run/root; mount --make-unbindable /run/root; cd /
	for e in *; do
		if [ -L "$e" ]; then cp -P "$e" /run/root; elif [ -d "$e" ]; then mkdir "/run/root/$e"; mount --rbind "$e" "/run/root/$e"; fi
	done
	cd /run/root; mkdir cfs-test-data; echo node1 >cfs-test-data/who; ln -s cfs-test-data cfs-test-link
	mount --make-private .; pivot_root . .; umount -l .'
start_driven top env -C /cfs-test-data
move_to node2
gives "$where, open('/cfs-test-link/who').read()" "(['node1', 'node1', 'node2'], 'node1\\n')"
on node2 test ! -e /cfs-test-data
move_to node3
does 'save("who", "changed")'
at_home 'cat /cfs-test-data/who' changed
move_to home
stop_driven
