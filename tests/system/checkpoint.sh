#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What is saved goes on, and comes back as it was: on another node, after all nodes were off, with the files that it was writing.  What was
# changed since is not started.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 3
on node1 mkdir /cluster/w /cluster/saved

step "a tree with threads, memory, a file that it writes and one that it reads"
on node1 tee /cluster/w/work.py >/dev/null <<'END'
import os, socket, subprocess, sys, threading, time
unbound = socket.socket()
unbound.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 1234)
data = open("/cluster/w/input")
first = data.readline()
memory = os.urandom(20 << 20)
total = sum(memory)
child = subprocess.Popen(["sleep", "1000"])
ticks = [0]
def tick():
    while True:
        time.sleep(0.01)
        ticks[0] += 1
threading.Thread(target=tick, daemon=True).start()
log = open("/cluster/w/log", "a")
big = open("/cluster/w/big", "r+b")
i = 0
while not os.path.exists("/cluster/w/stop"):
    i += 1
    log.write("%d\n" % i)
    log.flush()
    time.sleep(0.05)
was, deadline = ticks[0], time.monotonic() + 60
while ticks[0] == was and time.monotonic() < deadline:
    time.sleep(0.01)
right = sum(memory) == total and first + data.readline() == "one\ntwo\n" and ticks[0] > was and child.poll() is None
right = right and unbound.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) == 1234
child.kill()
print("lines", i, "right" if right else "wrong", flush=True)
sys.exit(6)
END
on node1 sh -c 'cd /cluster/w && seq 1000000 >big && truncate -s 20M big && cp big same && printf "one\ntwo\n" >input && setsid -f python3 work.py </dev/null >out 2>&1'
eventually 10 "it writes" on node1 test -s /cluster/w/log
pid=$(on node1 pgrep -fx 'python3 work.py')
on node1 sh -c "echo /cluster/saved/first >/cluster/proc/$pid/checkpoint"
lines() { on node1 tail -n 1 /cluster/w/log; }
saved=$(on node1 tail -n 1 /cluster/saved/first/files.1)	# files.0 is its output
must_fail "File exists" on node1 cfs checkpoint "$pid" /cluster/saved/first
has_more() { (($(lines 2>/dev/null || echo 0) > saved + 5)); }
eventually 10 "it goes on after the checkpoint" has_more
must_fail "which was saved, still runs on node1" on node2 cfs restart /cluster/saved/first
(($(lines) > saved + 3)) || fail "the file that it writes was put back under it"
must_be "blocks of the large file" "$(on node1 sh -c 'stat -c %b /cluster/saved/first/files.* | sort -n | tail -n 1')" "$(on node1 stat -c %b /cluster/w/same)"
on node1 pkill -KILL -f 'python3 work.py'
eventually 5 "it has ended" on node1 test ! -e "/proc/$pid"
on node1 sh -c 'echo other >/cluster/w/big'

step "it comes back on another node, with its files as they were"
on node1 rm /cluster/w/log
on node3 cfs restart --node node2 /cluster/saved/first >/dev/null &
restart=$!
eventually 10 "it goes on" has_more
on node1 cmp /cluster/w/big /cluster/w/same || fail "the large file is not what it was"
on node1 touch /cluster/w/stop
status=0
wait $restart || status=$?
must_be "its exit status" $status 6
must_be "what it said" "$(on node1 cat /cluster/w/out)" "lines $(lines) right"
on node1 sh -c 'seq "$(wc -l </cluster/w/log)" | cmp - /cluster/w/log' || fail "a line is missing, or there twice"
end_if_short

step "a large file is copied while the process changes it, and fits its memory"
on node1 tee /cluster/w/count.py >/dev/null <<'END'
import mmap, os
fd = os.open("/cluster/w/counts", os.O_RDWR)
mapped = mmap.mmap(fd, 8, offset=30 << 20)
count = bytes(8)
open("/cluster/w/counting", "w").close()
while True:
    last = os.path.exists("/cluster/w/enough")
    assert os.pread(fd, 8, 31 << 20) == mapped[:] == count
    if last:
        break
    mapped[:] = count = os.urandom(8)
    os.pwrite(fd, count, 31 << 20)
END
on node1 sh -c 'cd /cluster/w && cp big counts && truncate -s 40M counts && setsid -f python3 count.py </dev/null >/dev/null 2>&1'
eventually 10 "it counts" on node1 test -e /cluster/w/counting
pid=$(on node1 pgrep -fx 'python3 count.py')
on node1 sh -c "cfs checkpoint $pid /cluster/saved/counts && kill -KILL $pid && touch /cluster/w/enough"
[[ $(lab log node1) == *"counts/files.0 is copied when the process runs again"* ]] || fail "it stood still for the copy"
on node2 cfs restart --force /cluster/saved/counts </dev/null || fail "the file is of another moment than the memory"

step "a copy is the file of its first moment, or fails"
# This does what cfs-migrated does (cluster/local/snap_ioctl.h), but waits in the middle.
on node1 tee /cluster/w/snap.py >/dev/null <<'END'
import errno, fcntl, os, struct
def ask(*what):
    try:
        fcntl.ioctl(file, *what)
    except OSError as e:
        return errno.errorcode[e.errno]
file, copy = open("/cluster/w/a", "w+b", 0), open("/cluster/w/b", "w+b", 0)
for mib in 0, 3, 6, 9, 12, 15, 23:
    os.pwrite(file.fileno(), os.urandom(60000), mib << 20)
was = file.read()
os.fchown(copy.fileno(), 1000, 1000)
begin = 0x40106344, struct.pack("QII", os.fstat(copy.fileno()).st_ino, 1000, 1000)
os.seteuid(1000)
assert ask(*begin) == "EPERM"
os.seteuid(0)
print(ask(*begin), ask(*begin), flush=True)
if input() == "finish":
    while (error := ask(0x6345)) == "EAGAIN":
        pass
    print(error or ("right" if copy.read() == was else "wrong"))
END
meanwhile() # OUTCOME NODE SCRIPT [leave]: the script runs there while node2 copies a to b
{
	local said from
	coproc on node2 python3 /cluster/w/snap.py
	exec {from}<&"${COPROC[0]}"
	read -r -u "$from" said
	must_be "beginning twice" "$said" "None EBUSY"
	on "$2" sh -ec "cd /cluster/w; poke() { printf xx | dd of=a bs=2 oflag=seek_bytes seek=\$1 conv=notrunc status=none; }; $3"
	echo "${4:-finish}" >&"${COPROC[1]}"
	must_be "the copy after '$3'" "$(cat <&"$from")" "$1"
	exec {from}<&-
	wait
}
meanwhile "" node2 'poke 0' leave
meanwhile right node2 'echo more >>a; poke 3M; fallocate -p -o 6M -l 4K a; truncate -s 15M a; chmod 600 a; ln a c; mv c d; rm d
	python3 -c "import mmap, os; f = os.open(\"a\", 2); os.copy_file_range(f, f, 99, 0, 9 << 20); mmap.mmap(f, 8)[:] = bytes(8)"'
meanwhile right node3 'poke $(($(stat -c %s a) - 1)); echo one >>a; echo two >>a'
meanwhile ETXTBSY node3 'poke 0; echo one >>a'
meanwhile ETXTBSY node3 ': >a; truncate -s 30M a'
meanwhile right node2 'poke 0; cfs fs move root node3; poke 3M'
meanwhile EOWNERDEAD node2 'pkill -KILL -x mount.fuse.cfs; poke 0'
meanwhile EDQUOT node2 'cfs quota set --user 1000 4k; poke 0'

step "a job with pipes, after all nodes were off"
is_saved=$(mktemp -u)	# its input ends then
on node1 cfs run -- sh -c 'read x; : >/cluster/w/has-read; while ! [ -e /cluster/w/go ]; do sleep 0.1; done; echo "got $x"; cat; exit 4' < <(echo one; until [[ -e $is_saved ]]; do sleep 0.1; done) |
	cat >/dev/null &
run=$!
eventually 10 "it has read a line" on node1 test -e /cluster/w/has-read
on node1 cfs checkpoint "$(on node1 pgrep -of '^sh -c read x')" /cluster/saved/second
touch "$is_saved"
on node1 touch /cluster/w/go
wait $run || true
rm "$is_saved"
for node in node1 node2 node3; do lab kill "$node"; done
for node in node1 node2 node3; do lab start "$node"; done
must_be "what it said and its status" "$(echo two | on node2 bash -c 'cfs restart --force /cluster/saved/second; echo $?')" $'got one\ntwo\n4'

step "what was changed is not started"
refused() # WHAT, the change on stdin, for DIR=/cluster/saved/bad
{
	on node1 sh -c 'rm -rf /cluster/saved/bad; cp -r /cluster/saved/first /cluster/saved/bad; cd /cluster/saved/bad; sh' 2>/dev/null
	must_fail "$1" on node1 cfs restart --force /cluster/saved/bad
}
refused "the checkpoint was changed since it was saved" <<<'f=$(ls core-*.img | head -n 1); printf x | dd of=$f bs=1 seek=100 conv=notrunc'
refused "the checkpoint was changed since it was saved" <<<'echo "pid 5" >>manifest'
refused "the checkpoint was changed since it was saved" <<<'cp restore begin'
refused "the checkpoint is not complete" <<<'rm signature'
refused "the checkpoint was changed since it was saved" <<<'f=$(ls pages-*.img | head -n 1); truncate -s 300G $f'
refused "the checkpoint was changed since it was saved" <<<'echo forged >files.0'
must_be "lines that were forged" "$(on node1 grep -c forged /cluster/w/log || true)" 0
refused "the checkpoint was changed since it was saved" <<-'END'
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /tmp/key -out certificate -subj /CN=1
	openssl dgst -sha256 -sign /tmp/key -out signature manifest
END

step "bad input"
must_fail "there is no such process" on node1 cfs checkpoint 4194000 /cluster/saved/none
must_fail "No such file or directory" on node1 cfs restart /cluster/saved/none
must_fail "there is no node node9" on node1 cfs restart --node node9 /cluster/saved/first
on node1 sh -c 'cd /cluster/w && setsid -f sleep 2000 </dev/null >/dev/null 2>&1'
eventually 5 "sleep runs" on node1 pgrep -fx 'sleep 2000' >/dev/null
pid=$(on node1 pgrep -fx 'sleep 2000')
must_fail "No such file or directory" on node1 cfs checkpoint "$pid" /cluster/nowhere/x
on node1 sh -c "exec setpriv --reuid 1000 --clear-groups sh -c 'echo /cluster/saved/x >/cluster/proc/$pid/checkpoint'" 2>/dev/null &&
	fail "a user saved a process of root"
on node1 pkill -fx 'sleep 2000'
