#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A job that needs the local files of a home node that is away waits, and goes on when that is back.
# A reboot of home loses none of its files. The removal of home ends the wait.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
requires_program strace
trap lab_cleanup EXIT
lab up 3
user=(setpriv --reuid 1000 --regid 1000 --clear-groups)

cpid() { echo $((4194304 + pid)); }
waits() { [[ $(on node2 cat "/cluster/proc/$(cpid)/progress") == $'phase wait\nfrom node1\n'* ]]; }
# Each process has its own job, pid and n.
declare -A driven
drive()
{
	driven[$job]="$pid $n"
	job=$1
	read -r pid n <<<"${driven[$job]}"
}
start() # NAME [COMMAND...]
{
	[[ -z ${job:-} ]] || drive "$job"
	start_driven "$@"
}
new_boot()
{
	on node1 sh -c 'rm -rf /tmp/* /run/cfs/shutting-down; cat /proc/sys/kernel/random/uuid >/run/boot
		mountpoint -q /proc/sys/kernel/random/boot_id || mount --bind /run/boot /proc/sys/kernel/random/boot_id'
}

on node1 mount -t tmpfs media /media
on node1 sh -c 'cd /var/log; echo input >input; echo other >other; echo 1 >log; truncate -s 100M large'
start main env -C /var/log
does 'inp = open("input"); log = open("log", "a", buffering=1); large = open("large", "rb")
m = mmap.mmap(large.fileno(), 0, prot=mmap.PROT_READ)
import signal; signal.signal(signal.SIGUSR1, lambda *_: None); libc = ctypes.CDLL(None)'
move_to node2
does 'db = sqlite3.connect("db", isolation_level=None); db.execute("create table t(a)")
db.execute("begin"); db.execute("insert into t values(1)")'
start killed "${user[@]}"
move_to node2
does 'f = open("/tmp/mapped", "w+b"); f.truncate(4096); m = mmap.mmap(f.fileno(), 0); m[:1] = b"o"'
start idle "${user[@]}"
does 'save("/tmp/early", "early"); log = open("/tmp/idle", "a", buffering=1); print(1, file=log)
nameless = open("/tmp/removed", "w+b", 0); os.chmod("/tmp/removed", 0o640); os.unlink("/tmp/removed"); nameless.write(b"kept")'
move_to node3

step "home is cut off: a job waits, says so, and cannot move"
lab cut node1
via=node2
drive main
tell 'libc.write(log.fileno(), b"2\n", 2), open("other").read().strip(), m[90 << 20], inp.read(5), db.execute("commit").rowcount'
eventually 60 "the job waits" waits
on node2 sh -c "echo USR1 >/cluster/proc/$(cpid)/signal"
must_fail "waiting: the job waits for" on node2 cfs migrate "$(cpid)" node3
on node2 ls -lL "/cluster/proc/$(cpid)/fd" >/dev/null 2>&1 || [[ $? -le 2 ]] || fail "its descriptors cannot be listed"

step "cfs top shows that, without asking each of many processes"
on node2 sh -c 'for _ in $(seq 600); do sleep 601 </dev/null >/dev/null 2>&1 & done'
top_shows_wait() { [[ $(on node2 strace -e trace=openat -o /run/opens cfs top --json) == *'"waits_for": "node1"'* ]]; }
eventually 30 "cfs top shows the wait" top_shows_wait
(($(on node2 grep -c /progress /run/opens) < 600)) || fail "two samples have asked most processes"
on node2 pkill -fx 'sleep 601'

step "a job that waits can be killed, with a changed mapping too"
drive killed
tell $'m[:2] = b"ok"\nopen("/tmp/new", "w")'
eventually 60 "the job waits" waits
on node2 sh -c "echo TERM >/cluster/proc/$(cpid)/signal"
has_no_python() { [[ -z $(running node2 -U 1000 -x python3) ]]; }
eventually 30 "the job ends" has_no_python

step "one that needs no local file runs, and moves on"
drive idle
gives 'os.path.exists("/var/run/cfs")' True
on node3 cfs migrate "$(cpid)" node2
tell $'print(2, file=log); st = os.fstat(nameless.fileno())
open("/tmp/early").read(), os.pread(nameless.fileno(), 9, 0), st.st_uid, oct(st.st_mode & 0o777)'
eventually 60 "the job waits" waits

step "home is back"
lab heal node1
must_be "the answer" "$(answer)" "('early', b'kept', 1000, '0o640')"
drive main
must_be "the answer" "$(answer)" "(2, 'other', 0, 'input', -1)"
! waits || fail "the job still seems to wait"
gives 'db.execute("select count(*) from t").fetchone()' "(1,)"
eventually 30 "the stores of the killed job arrive" on node1 grep -q ^ok /tmp/mapped
at_home 'cat /var/log/log /tmp/idle' $'1\n2\n1\n2'
does 'db.close()'

step "home crashes: it has an empty /tmp, and lacks writes that were not synced"
on node1 sh -c 'echo script >/tmp/script; echo 1 >/tmp/results'
does 'script = open("/tmp/script"); save("/tmp/results", "2\n", "a")
os.mkdir("/tmp/dir"); save("/tmp/dir/closed", "closed")
with open("moved-away", "w") as f: os.fsync(f.fileno())'
move_to node3
does 'small = open("/media/small", "wb", 0); small.write(b"new")
big = open("large", "r+b", 0); big.write(b"new"); cut = open("cut", "wb", 0); cut.truncate(100 << 20); cut.write(b"new")'
lab kill node1 cfsd cfs-migrated
new_boot
# On tmpfs, a store into a page that was read first leaves the times alone, as a crash can.
on node1 python3 -c 'import mmap; f = open("/media/small", "r+b"); m = mmap.mmap(f.fileno(), 0); m[:] = m[:].upper()'
on node1 sh -c 'rm /var/log/moved-away; truncate -s 1M /var/log/cut'
tell $'save("/tmp/results", "3\\n", "a")\nscript.read().strip(), open("/tmp/dir/closed").read()'
eventually 60 "the job waits" waits
lab start node1
must_be "the answer" "$(answer)" "('script', 'closed')"
at_home 'cat /tmp/results /media/small; ls /var/log/moved-away 2>/dev/null' $'1\n2\n3\nnew'
gives 'os.fsync(small.fileno())' None
gives 'os.fsync(big.fileno())' EIO
gives 'os.fsync(big.fileno())' None
gives 'cut.write(b"more")' EIO
drive idle
does 'print(3, file=log)'
at_home 'cat /tmp/idle' $'1\n2\n3'

step "home shuts down and boots: the files of the jobs' users are back in /tmp, whatever their size"
on node1 "${user[@]}" sh -c 'mkdir /tmp/in; echo unread >/tmp/in/unread'
on node1 sh -c 'echo other >/tmp/other; chown 1001 /tmp/other'
does 'huge = open("/tmp/huge", "w+b", 0); huge.truncate(100 << 20); huge.write(b"first"); fcntl.flock(huge, fcntl.LOCK_EX)'
on node1 sh -c ': >/run/cfs/shutting-down; kill -STOP $(pgrep -x cfsd); kill $(pgrep -x cfs-migrated)'
eventually 30 "the files are saved" on node1 test -e /var/lib/cfs/tmp-files/archive
lab kill node1 cfsd cfs-migrated
new_boot
tell $'huge.write(b" second"); os.fsync(huge.fileno()); print(4, file=log)\nopen("/tmp/in/unread").read().strip()'
lab start node1
must_be "the answer" "$(answer)" unread
at_home 'cd /tmp; head -c 12 huge; flock -n huge true; echo " $?"; stat -c "%u %s" huge; tail -n 1 idle; ls other *.cfs 2>/dev/null' \
	$'first second 1\n1000 104857600\n4'

step "home is removed: the job goes on with its copies"
drive main
does 'save("/tmp/last", "closed")'
lab cut node1
tell 'open("/tmp/last").read()'
eventually 60 "the job waits" waits
eventually 60 "node1 is removed" on node2 cfs node remove node1
must_be "the answer" "$(answer)" closed
gives 'open("/tmp/dir/closed").read()' closed
gives 'os.pread(big.fileno(), 1, 50 << 20)' EIO
