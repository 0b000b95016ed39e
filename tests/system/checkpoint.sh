#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What is saved goes on, and comes back as it was: on another node, after all nodes were off, with the files that it was writing.  What was
# changed since is not started.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program setfacl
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
must_fail "/cluster/w/big: another program has changed this file" on node3 cfs restart --node node2 /cluster/saved/first
on node3 cfs restart --force --node node2 /cluster/saved/first >/dev/null &
restart=$!
eventually 10 "it goes on" has_more
on node1 cmp /cluster/w/big /cluster/w/same || fail "the large file is not what it was"
must_be "the other program's contents" "$(on node1 sh -c 'cat /cluster/saved/first.newer-*/cluster/w/big')" other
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

step "a large file is saved as it was, while another node overwrites it and its primary moves"
on node1 sh -c 'cd /cluster/w && head -c 200M /dev/urandom >large && setsid -f sleep 1001 </dev/null >/dev/null 2>&1 3<>large'
pid=$(on node1 pgrep -fx 'sleep 1001')
sum=$(on node1 sh -c 'md5sum </cluster/w/large')
on node1 cfs checkpoint "$pid" /cluster/saved/large &
saving=$!
eventually 30 "the copy begins" on node3 test -e /cluster/saved/large/files.0
on node3 sh -c 'cd /cluster/w; echo other | dd of=large bs=1M seek=190 conv=notrunc status=none; cfs fs move root node3; : >large'
wait $saving || fail "the checkpoint has failed"
must_be "the saved file" "$(on node2 sh -c 'md5sum </cluster/saved/large/files.0')" "$sum"
on node1 sh -c "kill $pid; rm -r /cluster/saved/large"
has_no_snapshot() { [[ $(on node1 cfs snapshot list root --json) == *'"temporary": 0'* ]]; }
eventually 30 "the snapshot is gone" has_no_snapshot
on node1 sh -c 'mkdir /cluster/w/.snapshots && rmdir /cluster/w/.snapshots' || fail "a checkpoint has taken the name .snapshots"

step "an older cfs-migrated gets its snapshot from the command"
on node1 python3 - <<'END'
import os, socket, subprocess
ours, theirs = socket.socketpair()
subprocess.run(["cfs", "--keep-snapshot", "root"], stdin=theirs, stdout=theirs, stderr=theirs, check=True)
theirs.close()
lines = ours.makefile()
name = lines.readline().strip()
assert lines.readline() == "\n" and "input" in os.listdir(f"/cluster/w/.snapshot-{name}"), name
END
eventually 30 "the snapshot is gone" has_no_snapshot

step "--files brings back what the process had closed, and keeps what is newer"
user=(setpriv --reuid 1000 --regid 1000 --clear-groups)
as_user() { on "$1" "${user[@]}" sh -ec "cd /cluster/u; $2"; }
listing() { as_user node3 'cd job; find . -path "./.newer*" -prune -o ! -type l -printf "%p %M %U %T@\n" -o -printf "%p %l\n" | grep -v "^./log" | sort; find . -path "./.newer*" -prune -o -type f ! -name sparse -exec md5sum {} + | sort; getfattr -dm - shared; tail -c 4 sparse'; }
on node1 install -d -o 1000 -g 1000 /cluster/u
as_user node1 'mkdir -p job/steps/deep job/empty; cd job; seq 5 >steps/1; echo deep >steps/deep/f; echo same >same; echo in >input
	echo fixed >fixed; chmod 444 fixed; ln -s steps/1 last; mkfifo pipe; head -c 5M /dev/urandom >state; echo file >kind
	mkdir locked; echo old >locked/stamped
	echo monday >rotated; mkdir closed; echo old >closed/f; chmod 555 closed; install -m 600 same shared; setfacl -m u:1001:rw shared
	setfattr -n user.note -v kept shared; truncate -s 1T ../job/sparse; echo end >>sparse
	setsid -f python3 -c "
import os, time
log, source = open(\"log\", \"w\"), open(\"input\")
open(\"../started\", \"w\").close()
while not os.path.exists(\"../go\"): time.sleep(0.05)
print(source.read(), open(\"last\").read(), sorted(n for n in os.listdir() if n[0] != \".\"), file=log)" </dev/null >/dev/null 2>&1'
eventually 10 "it has started" on node1 test -e /cluster/u/started
pid=$(on node1 pgrep -u 1000 python3)
before=$(listing)
must_fail "keep it elsewhere" as_user node1 "cfs checkpoint --files job $pid job/saved"
must_fail "needs a directory of the cluster" as_user node1 "cfs checkpoint --files /etc $pid saved"
on node1 sh -c 'cd /cluster/u; mkdir -m 755 other; install -m 600 /etc/hostname other/secret'
must_fail "other/secret: Permission denied" as_user node1 "cfs checkpoint --files other $pid denied"
on node1 cfs fs create below --at /cluster/u/other/below
must_fail "other/below: it is another filesystem" as_user node1 "cfs checkpoint --files other $pid nested"
must_be "the files after the refusals" "$(listing | grep -v '^\. ')" "$(grep -v '^\. ' <<<"$before")"
before=$(listing)
as_user node1 "cfs checkpoint --files job $pid saved; touch go"
eventually 10 "it has ended" on node1 test ! -e "/proc/$pid"
undisturbed=$(as_user node1 'cat job/log')
as_user node2 'rm go; cd job; rm -rf steps/deep empty input fixed pipe kind log; echo 6 >>steps/1; echo new >steps/2; ln -sf steps/2 last
	: >state; mkdir kind; echo later >kind/f; echo changed >fixed
	mv rotated rotated.1; echo tuesday >rotated; chmod 755 closed; echo added >closed/g; chmod 555 closed; rm shared sparse
	touch -r locked/stamped ../stamp; echo NEW >locked/stamped; touch -r ../stamp locked/stamped; chmod 0 locked/stamped locked'
same=$(as_user node2 'stat -c %z job/same')
as_user node2 'cfs restart saved </dev/null 2>warning' &
restart=$!
eventually 20 "the restart names the newer files" on node2 grep -q 'kept in /cluster/u/job/.newer-than-checkpoint-1' /cluster/u/warning
must_be "the files" "$(listing | grep -v '^\. ')" "$(grep -v '^\. ' <<<"$before")"
must_be "the ctime of an unchanged file" "$(as_user node2 'stat -c %z job/same')" "$same"
must_be "the newer files" "$(as_user node3 'cd job/.newer*; cat steps/2 kind/f rotated closed/g; readlink last; tail -n 1 steps/1' | xargs)" "new later tuesday added steps/2 6"
must_be "newer contents with the old size and mtime" "$(as_user node3 'cat job/.newer*/locked/stamped')" NEW
as_user node1 'touch go'
wait $restart
must_be "its result" "$(as_user node1 'cat job/log')" "$undisturbed"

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

step "large local files are saved, open or closed, and a warning names one that did not fit"
on node1 env -C /cluster/w setsid -f sh -c 'exec </dev/null >/dev/null 2>&1 3>/tmp/open
	yes | head -c 70M | tee /tmp/closed >&3; fallocate -l 1100M /tmp/huge
	echo $$ >large.pid; until [ -e large.go ]; do sleep 0.2; done; cat /tmp/open /tmp/closed | wc -c >large.size; rm /tmp/closed'
eventually 30 "the files are written" on node1 test -s /cluster/w/large.pid
pid=$(on node1 cat /cluster/w/large.pid)
said=$(on node1 cfs checkpoint "$pid" /cluster/saved/large 2>&1) && [[ $said == *"lacks /tmp/huge"* ]] || fail "it said: $said"
on node1 sh -c "kill $pid; rm /tmp/open /tmp/closed /tmp/huge; touch /cluster/w/large.go"
on node2 cfs restart /cluster/saved/large
eventually 30 "it has read its files" on node2 test -s /cluster/w/large.size
must_be "their size" "$(on node2 cat /cluster/w/large.size)" $((140 << 20))

step "a user may save a tree with a zombie, but none with a process that is not dumpable"
save_own() # NAME COMMAND
{
	as_user node1 "$2 </dev/null >/dev/null 2>&1 & trap 'kill \$!' EXIT
		until [ -e $1.ready ]; do sleep 0.1; done; sleep 0.5; cfs checkpoint \$! $1"
}
save_own zombie "python3 -c 'import os, time; os.fork() or os._exit(0); os.mkdir(\"zombie.ready\"); time.sleep(300)'"
must_fail "more privileges" save_own closed \
	"python3 -c 'import ctypes, os, time; ctypes.CDLL(None).prctl(4, 0, 0, 0, 0); os.mkdir(\"closed.ready\"); time.sleep(300)'"

step "a later process with the saved one's pid does not stop the restart"
pid=$(on node1 sh -c 'cd /cluster/w; setsid sh -c "until [ -e end ]; do sleep .1; done" </dev/null >/dev/null 2>&1 & echo $!')
on node1 cfs checkpoint "$pid" /cluster/saved/reused
on node1 kill "$pid"
take_pid() { on node1 sh -c 'echo $(($0 - 1)) >/proc/sys/kernel/ns_last_pid; sleep 600 >/dev/null 2>&1 & [ $! = $0 ] || ! kill $!' "$pid"; }
eventually 10 "the pid is in use again" take_pid
on node1 touch /cluster/w/end
on node2 cfs restart /cluster/saved/reused
