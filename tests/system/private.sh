#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Files in /tmp, /dev/shm and /home: scripts and programs that move use them as they did at home. local-files.sh has the rule itself.
. "$(dirname "$0")/../lib/functions.sh"

requires_lab
requires_program python3
requires_program gcc
trap lab_cleanup EXIT
work=$(mktemp -d)
lab up 3

# A shell on node1 runs SCRIPT in /cluster, and prints what is expected on stdin.
in_shell() { on node1 bash -c "cd /cluster; $1" >"$work/said" 2>&1 </dev/null; diff - "$work/said" || fail "not as without a move"; }

step "a script with temporary files, a log, a directory and a FIFO, over two hops"
on node1 bash -c 'cat >/cluster/script' <<'END'
t=$(mktemp); echo one >"$t"; exec 7>/tmp/log 8<>/tmp/fifo 9<>/tmp/nameless; rm /tmp/nameless; echo kept >&9
mkdir /tmp/dir; echo a >/tmp/dir/a; echo b >/tmp/dir/b; ln -s dir/b /tmp/link
touch /cluster/begun
while [ ! -e /cluster/go ]; do sleep 0.05; done
cat "$t"; rm "$t"; rm /tmp/dir/a; echo more >>/tmp/dir/b; echo new >/tmp/new; mkdir /tmp/dir/sub; echo x >/tmp/dir/sub/x
(until [ -e /cluster/listed ]; do sleep 0.05; done; echo late >/tmp/late) &
read -r line <&8; echo "$line"; echo "end on $(hostname)" >&7; cat /proc/self/fd/9
exit 5
END
in_shell '
	mkfifo /tmp/fifo; echo old >/tmp/old; echo both >/tmp/both
	(exec 5<>/tmp/fifo; echo through the fifo >&5; exec bash script) >out 2>&1 </dev/null & p=$!
	until [ -e begun ]; do sleep 0.05; done
	for n in node2 node3; do
		[ ! -s proc/$p/cantmove ] || { cat proc/$p/cantmove; exit 1; }
		echo $n >proc/$p/goto; cat proc/$p/where
	done
	touch go; wait $p; echo "status $?"; cat out /tmp/log /tmp/dir/b /tmp/link /tmp/new /tmp/dir/sub/x /tmp/old
	find /tmp ! -name "tmp*" | sort | tr "\n" " "; rm /tmp/new; touch listed
	for ((i = 0; i < 1200; i++)); do [ ! -s /tmp/late ] || break; sleep 0.1; done; echo; cat /tmp/late
	sleep 0.5; [ ! -e /tmp/new ] || echo "what was removed is back"' <<'END'
node2
node3
status 5
one
through the fifo
kept
end on node3
b
more
b
more
new
x
old
/tmp/both /tmp/dir /tmp/dir/b /tmp/dir/sub /tmp/dir/sub/x /tmp/fifo /tmp/link /tmp/log /tmp/new /tmp/old 
late
END
step "what both change is one file, as without a move"
in_shell '
	rm -rf /tmp/*; echo 1 >/tmp/ours; echo 1 >/tmp/gone; sleep 0.1
	bash -c "echo 2 >/tmp/own; until [ -e moved ]; do sleep 0.05; done; echo his >/tmp/new; touch made; until [ -e stop ]; do sleep 0.05; done; echo his >/tmp/ours; echo his >/tmp/own; rm -f /tmp/gone; echo said >&2" >out 2>&1 </dev/null & p=$!
	until [ -s /tmp/own ]; do sleep 0.05; done
	exec 6>>/tmp/hers; echo hers >&6
	echo node2 >proc/$p/goto || cat proc/$p/cantmove
	touch moved; until [ -e made ]; do sleep 0.05; done; echo hers >/tmp/new; echo hers >>/tmp/own
	touch stop; wait $p; echo "status $?"; cat out
	cd /tmp; grep . *' <<'END'
status 0
said
hers:hers
new:hers
ours:his
own:his
END
must_be "what is left in /tmp of node2" "$(on node2 ls /tmp)" ""

step "what stayed at home is seen from elsewhere, and only what is read travels"
received() { on "$1" awk '$1 == "eth0:" { print $2 }' /proc/net/dev; }
on node1 bash -c 'rm -rf /tmp/*; cd /tmp; echo note >note; mkdir dir gone; echo 1 >dir/a; echo 2 >dir/b; echo 3 >gone/c; ln -s dir/a link
	truncate -s 200M big; echo end >>big; echo theirs >theirs; chmod 600 theirs; chown 1000:1000 theirs; echo old >changed; echo old >removed'
sleep 0.1
before=$(($(received node2) + $(received node3)))
on node1 bash -c 'cat >/cluster/script' <<'END'
at() { touch "/cluster/at$1"; until [ -e "/cluster/go$1" ]; do sleep 0.05; done; }
at 1
ls /tmp; cat /tmp/note /tmp/link; tail -c 4 /tmp/big; stat -c %s /tmp/big; setpriv --reuid 1001 --regid 1001 --clear-groups cat /tmp/theirs
setpriv --reuid 1000 --regid 1000 --clear-groups cat /tmp/theirs
echo new >>/tmp/changed; rm /tmp/removed /tmp/dir/a; rm -r /tmp/gone; echo 4 >/tmp/dir/d; exec 5</tmp/big
at 2
tail -c 4 <&5; cat /tmp/changed /tmp/later; ls /tmp /tmp/dir; mkdir /tmp/gone
at 3
cat /tmp/note; hostname
END
in_shell '
	rm -f at* go*; bash script >out 2>&1 </dev/null & p=$!
	until [ -e at1 ]; do sleep 0.05; done
	echo node2 >proc/$p/goto || cat proc/$p/cantmove; touch go1
	until [ -e at2 ]; do sleep 0.05; done
	echo later >/tmp/later
	echo node3 >proc/$p/goto || cat proc/$p/cantmove; cat proc/$p/where; touch go2
	until [ -e at3 ]; do sleep 0.05; done
	echo home >proc/$p/goto || cat proc/$p/cantmove; cat proc/$p/where /tmp/dir/d; touch go3
	wait $p; echo "status $?"; cat out; echo "at home:"; cd /tmp; ls . dir gone; cat changed' <<'END'
node3
node1
4
status 0
big
changed
dir
gone
link
note
removed
theirs
note
1
end
209715204
cat: /tmp/theirs: Permission denied
theirs
end
old
new
later
/tmp:
big
changed
dir
later
link
note
theirs

/tmp/dir:
b
d
note
node1
at home:
.:
big
changed
dir
gone
later
link
note
theirs

dir:
b
d

gone:
old
new
END
((($(received node2) + $(received node3) - before) >> 20 < 50)) || fail "more than what was read has travelled"
has_none() { ! on "$1" pgrep -x cfs-home >/dev/null; }
for n in node1 node2 node3; do eventually 10 "what showed home on $n ends with the job" has_none $n; done

step "a large directory that it is in: what is open and what is new goes along"
on node1 bash -c 'rm -rf /tmp/*; mkdir -p /tmp/wide/sub; cd /tmp/wide; head -c 70M /dev/urandom >data; sha256sum data >sums; echo x >sub/x'
sleep 0.1
in_shell '
	rm -f at* go*; cd /tmp/wide
	bash -c "exec 5>>sub/log; echo 1 >&5; echo new >new; touch /cluster/at1; until [ -e /cluster/go1 ]; do sleep 0.05; done
		sha256sum -c sums; cat new sub/x; echo 2 >&5; rm sub/x; hostname; pwd" >/cluster/out 2>&1 </dev/null & p=$!
	until [ -e /cluster/at1 ]; do sleep 0.05; done
	echo node2 >/cluster/proc/$p/goto || cat /cluster/proc/$p/cantmove
	touch /cluster/go1; wait $p; echo "status $?"; cat /cluster/out sub/log; ls . sub' <<'END'
status 0
data: OK
new
x
node2
/tmp/wide
1
2
.:
data
new
sub
sums

sub:
log
END

# In SCRIPT `at N` waits until the shell at home, which has it as $p, has seen that (`is_at N`) and says `touch goN`.
with_script() # SCRIPT COMMANDS [WHAT STARTS IT]
{
	on node1 sh -c 'cat >/cluster/script' <<<'at() { touch "/cluster/at$1"; until [ -e "/cluster/go$1" ]; do sleep 0.05; done; }'$'\n'"$1"
	in_shell 'rm -f at* go*; is_at() { until [ -e "at$1" ]; do sleep 0.05; done; }
		to() { said=$(cfs migrate "${2:-$p}" "$1" 2>&1 >/dev/null); [[ -z $said ]] || echo "$said"; }
		sleep 0.1; '"${3:-}"' bash /cluster/script >out 2>&1 </dev/null & p=$!; is_at 1; '"$2"
}

step "what home makes, replaces and removes meanwhile is seen, also in a directory that the job removed"
on node1 bash -c 'rm -rf /tmp/*; cd /tmp; echo 1 >replaced; echo 1 >removed; mkdir dir; echo 1 >dir/seen'
with_script 'cd /tmp; sleep 0.03; mkdir born; echo b >born/f; at 1; cat replaced removed; ls made; rm -r dir; mkdir both; echo j >both/job
	python3 -c "import os; os.rename(\"born\", \"renamed\")"
	at 2; until [ -e made ]; do sleep 0.1; done; cat replaced made removed' '
	to node2; touch go1; is_at 2
	(cd /tmp; echo longer >x; mv x replaced; rm removed; mkdir dir; echo 2 >dir/unseen; echo h >both/home; echo made >x; mv x made)
	touch go2; wait $p; cat out; cd /tmp; grep -r . | sort' <<'END'
1
1
ls: cannot access 'made': No such file or directory
longer
made
cat: removed: No such file or directory
both/home:h
both/job:j
dir/unseen:2
made:made
renamed/f:b
replaced:longer
END

step "neither a watched file nor a large one that it has changed keeps it where it is"
on node1 bash -c 'rm -rf /tmp/*; echo 1 >/tmp/watched'
with_script 'tail -f /tmp/watched & until [ -s out ] && grep -qs ^inotify /proc/$!/fdinfo/*; do sleep 0.05; done; at 1; head -c 65M /dev/zero >/tmp/large; at 2
	rm /tmp/large; hostname >>/tmp/watched; until grep -q node out; do sleep 0.05; done; kill $!' '
	to node2; touch go1; is_at 2; to node3; touch go2; wait $p; cat out' <<<$'1\nnode3'

step "tail -f goes on, wherever it is and wherever the writer of its log"
on node1 bash -c 'rm -rf /tmp/*'
with_script 'exec >/tmp/log; for i in 1 2 3 4; do echo "$i $(hostname)"; at $i; done' '
	tail -f /tmp/log >seen 2>&1 </dev/null & t=$!
	shows() { until grep -qs "^$1" seen; do sleep 0.05; done; }
	shows 1; to node2; touch go1; shows 2; to node3 $t; touch go2; shows 3; to node1; to node2 $t; touch go3; shows 4
	touch go4; wait $p; kill $t; wait $t; cat out seen; cmp seen /tmp/log; ls /tmp' <<'END'
1 node1
2 node2
3 node2
4 node1
log
END

step "a directory that was made for the job just before it began shows what home puts there"
with_script 'cd /tmp/for-it; at 1; until [ -e flag ]; do sleep 0.1; done; hostname' '
	to node2; touch go1 /tmp/for-it/flag; wait $p; cat out' 'mkdir /tmp/for-it;' <<<node2

step "a hundred logs are continued, also one that another writes to all the while"
on node1 bash -c 'rm -rf /tmp/*'
with_script 'for i in {100..199}; do eval "exec $i>>/tmp/log$i"; done; at 1; for i in {100..199}; do hostname >&$i; done; at 2' '
	while sleep 0.01; do echo home; done >>/tmp/log100 & other=$!
	to node2; touch go1; until [ $(grep -l node2 /tmp/log* | wc -l) = 100 ]; do sleep 0.05; done
	touch go2; wait $p; kill $other; cat out; cat /tmp/log* | grep -c node2; ls /tmp | wc -l' <<'END'
100
100
END

step "a child that moves on has the files of the job that it leaves"
on node1 bash -c 'rm -rf /tmp/*; echo home >/tmp/home'
with_script 'at 1; echo job >/tmp/job; sleep 0.1
	(at 2; cat /tmp/job /tmp/home; hostname >>/tmp/job) </dev/null >/tmp/child 2>&1 &
	until [ -e at2 ]; do sleep 0.05; done; echo node3 >/cluster/proc/$!/goto; touch go2; wait; cat /tmp/child' '
	to node2; touch go1; wait $p; cat out /tmp/job' <<'END'
job
home
job
node3
END

step "the files of a job of cfs run belong to the node where it began"
on node1 bash -c 'rm -rf /tmp/*; echo node1 >/tmp/file'
on node2 bash -c 'echo node2 >/tmp/file'
with_script 'at 1; echo node3 >/cluster/proc/$$/goto; hostname >>/tmp/file' 'touch go1; wait $p; cat out /tmp/file' 'cfs run -n node2' <<<node1
must_be "what node2 has" "$(on node2 cat /tmp/file)" $'node2\nnode3'

# A build below /home must stay in sight.
home=$([[ $CFS_SRCDIR == /home/* ]] && echo /root || echo /home)
step "who works in a directory of $home that only its node has"
for n in node1 node2 node3; do on $n mount -t tmpfs -o mode=755 home "$home"; done
on node1 sh -c "mkdir $home/eva; echo text >$home/eva/notes"
with_script "cd $home/eva; exec 5>>log; echo 1 >&5; at 1; sed -i s/text/better/ notes; at 2; hostname >&5" '
	to node2; touch go1; is_at 2; to node3; touch go2; wait $p; cat out; cd '"$home"'/eva; grep . *' <<'END'
log:1
log:node3
notes:better
END
for n in node1 node2 node3; do on $n umount -l "$home"; done

step "what cannot go along"
on node1 bash -c 'cd /cluster; exec >/dev/null 2>&1 </dev/null
	sleep 1001 5>/dev/shm/shared & echo $! >first
	(exec 5>>/dev/shm/shared; exec sleep 1002) &
	dd if=/dev/zero of=/dev/shm/large bs=1M count=65; sleep 1003 5>>/dev/shm/large & echo $! >second'
first=$(on node1 cat /cluster/first) second=$(on node1 cat /cluster/second)
eventually 5 "it is seen to be shared" on node1 grep -q "^shared-file fd 5 of $first /dev/shm/shared is shared with process" "/cluster/proc/$first/cantmove"
eventually 5 "the large one is open" on node1 grep -qx sleep "/proc/$second/comm"
must_be "the large one" "$(on node1 cat "/cluster/proc/$second/cantmove")" \
	"local-file of $second /dev/shm/large: at most 64 MB of private files can move, put it on /cluster"
on node1 pkill sleep
on node1 python3 -c 'import os, sqlite3
db = sqlite3.connect("/dev/shm/db"); db.execute("create table t(a)")
print(open(f"/cluster/proc/{os.getpid()}/cantmove").read())' >"$work/said"
grep -q '^local-file .*/dev/shm/db: SQLite' "$work/said" || fail "of a database it says: $(cat "$work/said")"
on node1 rm /dev/shm/shared /dev/shm/large /dev/shm/db

step "a build goes on elsewhere, with the files between the compiler and the assembler"
on node1 bash -c 'mkdir /cluster/build; cd /cluster/build
	for i in {1..12}; do { for j in {1..60}; do echo "int f${i}_$j(int a) { return a * $j + $i; }"; done; } >$i.c; done
	{ echo "int main(void) { return f7_3(1) == 10 ? 0 : 1; }"; } >main.c; sed -i "1i int f7_3(int);" main.c
	printf "%s\n" "prog: \$(patsubst %.c,%.o,\$(wildcard *.c))" "	gcc -o \$@ \$^" "%.o: %.c" "	gcc -O2 -c -o \$@ \$<" >Makefile'
for round in 1 2 3; do
	on node1 bash -c 'cd /cluster/build; rm -f *.o prog; make -j4 >out 2>&1 </dev/null & p=$!
		sleep 0.$((2 + '"$round"')); for n in node2 node3; do echo $n >../proc/$p/goto || cat ../proc/$p/cantmove; done
		wait $p; echo "make ended with $?"; ./prog; echo "prog with $?"; make' >"$work/make" 2>&1 || :
	[[ $(tail -3 "$work/make") == $'make ended with 0\nprog with 0\nmake: \'prog\' is up to date.' ]] ||
		fail "round $round: $(cat "$work/make")"$'\n'"it said: $(on node1 sh -c 'cat /cluster/build/out; ls -l --full-time /cluster/build')"
	((round == 1)) || step "   $(grep -vc '^make\|^prog' "$work/make") lines said of the moves"
done

step "python's processes with semaphores, shared memory and queues"
on node1 bash -c 'cat >/cluster/many.py' <<'END'
import multiprocessing as mp, os, tempfile, time
from multiprocessing import shared_memory
def work(lock, queue, name, n):
    shm = shared_memory.SharedMemory(name)
    rounds = 0
    while rounds < 200 or not os.path.exists("/cluster/enough"):
        rounds += 1
        with lock:
            shm.buf[0] = (shm.buf[0] + 1) % 251
        time.sleep(0.005)
    queue.put((n, rounds))
if __name__ == "__main__":
    shm = shared_memory.SharedMemory(create=True, size=4096)
    lock, queue = mp.Lock(), mp.Queue()
    t = tempfile.NamedTemporaryFile("w+"); t.write("kept"); t.flush()
    ps = [mp.Process(target=work, args=(lock, queue, shm.name, n)) for n in range(3)]
    [p.start() for p in ps]
    open("/cluster/started", "w").close()
    got = dict(queue.get() for _ in ps)
    [p.join() for p in ps]
    print(sorted(got), shm.buf[0] == sum(got.values()) % 251, open(t.name).read(), mp.Pool(2).map(abs, [-1, 2]), flush=True)
    shm.close(); shm.unlink()
END
in_shell '
	python3 many.py >out 2>&1 </dev/null & p=$!
	until [ -e started ]; do sleep 0.05; done; sleep 0.2
	for n in node3 node2; do echo $n >proc/$p/goto || cat proc/$p/cantmove; done
	touch enough; wait $p; echo "status $?"; cat out; ls /dev/shm' <<'END'
status 0
[0, 1, 2] True kept [1, 2]
END

step "home is cut off: the job waits for its files"
on node3 bash -c 'rm -rf /tmp/*; for f in read other unread; do echo $f >/tmp/$f; done; cat >/tmp/script; sleep 0.1; rm -f /cluster/at* /cluster/go*
	cd /cluster; setsid bash /tmp/script >out 2>&1 </dev/null & p=$!; until [ -e /cluster/at1 ]; do sleep 0.05; done
	echo node2 >/cluster/proc/$p/goto || cat /cluster/proc/$p/cantmove; touch /cluster/go1; until [ -e /cluster/at2 ]; do sleep 0.05; done' <<'END'
mkdir /tmp/own; echo own >/tmp/own/file
touch at1; until [ -e go1 ]; do sleep 0.05; done
cat /tmp/read; test -e /tmp/unread; touch at2; until [ -e go2 ]; do sleep 0.05; done
cat /tmp/other; touch at3; until [ -e go3 ]; do sleep 0.05; done
cat /tmp/own/file; cat /tmp/unread; t=$(mktemp) && echo made >$t && cat $t
hostname; touch at4
END
lab kill node3 cfs-migrated
on node1 touch /cluster/go2
eventually 20 "a new cfs-migrated answers" on node1 test -e /cluster/at3
lab cut node3
on node1 touch /cluster/go3
eventually 60 "the script waits" on node2 sh -c 'grep -qs "^phase wait" /cluster/proc/[0-9]*/progress'
lab heal node3
eventually 60 "the script goes on" on node1 test -e /cluster/at4
must_be "what it found" "$(on node1 cat /cluster/out)" $'read\nother\nown\nunread\nmade\nnode2'
rm -rf "$work"
