#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --resume=DIR, as an ordinary user and without Slurm.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/resume.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

must_equal_twin() # NAME SUFFIX...
{
	local suffix
	for suffix in "${@:2}"; do user node1 "diff /tmp/twin.open $1.$suffix"; done
	must_be "the starts" "$(user node1 "cat $1.starts")" start
	user node1 "test ! -e saved"
}

lab up 2
on node1 install -d -o 1234 /cluster/w
on node1 cp "$CFS_SRCDIR/tests/lib/long_computation.py" /cluster/w/sim
user node1 'touch a.hold b.hold c.hold; cd /tmp; python3 /cluster/w/sim twin 60 >/dev/null'

step "a job that is told to end does nothing twice"
job="--resume=saved python3 sim a 60 closes"
must_be "the status" "$(interrupt node1 "$job >a.out 2>&1" 'grep -qs "^5 " a.out' TERM)" 143
eventually 10 "no process is left" is_gone node1
must_fail "of another command" user node2 "cfs run --resume=saved true"
must_fail "rename it to /cluster/w/saved" user node2 "mv saved moved; cfs run ${job/saved/moved}"
user node2 "mv moved saved"
must_be "the status" "$(interrupt node2 "$job >>a.out 2>&1" 'grep -qs "^30 " a.out' HUP)" 129
user node1 "rm a.hold; cfs run $job >a.out 2>&1"
must_equal_twin a out open closed

end_if_short

step "a job that is killed continues from its last checkpoint, and repeats nothing in closed files"
job="--resume=saved --every 1s python3 sim b 60 closes >>b.out"
must_be "the status" "$(interrupt node1 "$job" 'test -s b.starts -a saved/checkpoint -nt b.starts && sleep 0.5 && touch later' KILL)" 137
eventually 10 "no process is left" is_gone node1
must_be "what it says" "$(user node2 "rm b.hold; cfs run 2>&1 $job")" ""
must_equal_twin b out open closed

step "a job that is killed before its first checkpoint says that it starts over"
job="--resume=saved --every 1h sh -c 'echo runs; until [ -e early ]; do sleep 0.1; done' >early.out"
must_be "the status" "$(interrupt node1 "$job" 'test -s early.out' KILL)" 137
said=$(user node2 "touch early; cfs run 2>&1 $job")
[[ $said == *"starts from its beginning: check the files to which it appends" ]] || fail "it said: $said"

step "--files takes closed files back"
user node1 "mkdir d; mv c.hold d"
job="--resume=saved --every 1s --files d python3 sim d/c 60 closes >/dev/null"
must_be "the status" "$(interrupt node1 "$job" 'test -d saved/checkpoint && sleep 0.5' KILL)" 137
user node2 "cfs run $job & while kill -0 \$! 2>/dev/null; do sleep 2; rm -f d/c.hold; done; wait \$!"
must_equal_twin d/c open closed

step "input from a pipe is read once, and the job's status is passed on"
job="--resume=saved sh -c 'read a; echo \$a; until [ -e go ]; do sleep 0.1; done; cat; exit 3' < <(seq 3) >in.out"
must_be "the status" "$(interrupt node1 "$job" 'test -s in.out' TERM)" 143
must_be "the result" "$(user node2 "touch go; cfs run $job; echo \$? \$(cat in.out)")" "3 1 2 3"

step "a restored job gets the caller's cgroup v2 and processors; a signal to that cgroup saves nothing"
job="--resume=saved sh -c 'trap \"echo cut short; sleep 1; exit\" TERM; echo runs; until [ -e end ]; do sleep 0.1; done' >unit.out"
must_be "the status" "$(interrupt node1 "$job" 'test -s unit.out' TERM)" 143
unit=$(findmnt -nt cgroup2 -o TARGET | head -n 1)$(on node2 sed -n 's/^0:://p' /proc/self/cgroup)/unit
on node2 sh -c 'mkdir "$1"; echo 0 >"$1/cgroup.procs"; rm /cluster/w/unit.out; shift; exec "$@"' - "$unit" taskset 1 \
	setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w bash -c "exec cfs run $job 2>why" &
eventually 10 "it runs again" user node2 "test ! -e saved/clean-end -a -s unit.out"
pid=$(on node2 pgrep -of '^sh -c trap')
on node2 grep -qx "$pid" "$unit/cgroup.procs"
must_be "its processors" "$(on node2 awk '/^Cpus_allowed_list/ { print $2 }' "/proc/$pid/status")" 0
# Slurm would not see a job in a cgroup below its own, so a checkpoint must work without one.
on node2 sh -c 'echo 0 >"$1/cgroup.max.descendants"' - "$unit"
user node2 "cfs checkpoint $pid extra && rm -r extra"
on node2 sh -c 'kill $(cat "$1/cgroup.procs") || true' - "$unit"
! wait $! || fail "the run has succeeded"
user node2 "grep KillMode why && rm why"
must_be "the output" "$(user node1 "touch end; cfs run $job; cat unit.out")" runs

step "what others append to an open file is not lost"
for ending in true "mv all renamed"; do
	job="--resume=saved sh -c 'exec 3>>all; echo first >&3; echo runs; until [ -e last ]; do sleep 0.1; done; echo last >&3; $ending' >all.out"
	must_be "the status" "$(interrupt node1 "$job" 'test -s all.out' TERM)" 143
	user node2 "echo other >>all; rm all.out"
	must_be "the status" "$(interrupt node2 "$job" 'test -s all.out' KILL)" 137
	eventually 10 "no process is left" is_gone node2
	must_be "the file" "$(user node1 'xargs <all')" "first other"
	said=$(user node1 "touch last; cfs run 2>&1 $job; cat all renamed 2>/dev/null | xargs; rm -f last all all.out")
	must_be "its messages and the file" "$said" "first other last"
done

step "a file that another program appends to later stays, and stops a job that would repeat its line"
job="--resume=saved --every 1h sh -c 'exec 3>>both; echo runs; until [ -e write ]; do sleep 0.1; done; echo own >&3
	until [ -e leave ]; do sleep 0.1; done' >both.out"
must_be "the status" "$(interrupt node1 "$job" 'test -s both.out' TERM)" 143
must_be "the status" "$(interrupt node1 "$job" 'touch write; test -s both' KILL)" 137
eventually 10 "no process is left" is_gone node1
must_fail "/cluster/w/both: another program has changed this file" user node1 "echo other >>both; touch leave; cfs run $job"
must_be "the file" "$(user node1 "xargs <both; cfs run --with-changes $job; xargs <both")" $'own other\nown other own'

step "a checkpoint has the job's own files in /tmp, and no others"
job="--resume=saved sh -c 'mkdir /tmp/own; yes | head -c 70M >/tmp/own/f; echo runs; until [ -e tmp ]; do sleep 0.1; done
	wc -c </tmp/own/f; rm -r /tmp/own; test ! -e /tmp/foreign' >tmp.out"
must_be "the status" "$(interrupt node1 "$job" 'test -s tmp.out && touch /tmp/foreign' TERM)" 143
user node2 "touch tmp; cfs run $job && grep -x $((70 << 20)) tmp.out"

step "it has them all, even if they are too many to list"
for signal in TERM KILL; do
	job="--resume=saved --every 1s bash -ec 'mkdir /tmp/$signal; touch /tmp/$signal/{1..300}; yes | head -c 70M >/tmp/$signal/large
		touch $signal.made; until [ -e $signal.go ]; do sleep 0.1; done; rm /tmp/$signal/{{1..300},large}'"
	status=$(interrupt node1 "$job" "test -e $signal.made -a saved/checkpoint -nt $signal.made" $signal)
	must_be "the status" "$status" $((128 + $(kill -l $signal)))
	eventually 10 "no process is left" is_gone node1
	user node2 "touch $signal.go; cfs run $job"
done

step "one directory serves one run at a time"
job="--resume=saved sh -c 'echo runs; exec sleep 1000' >one.out"
interrupt node1 "$job" 'test -e stop' TERM >/dev/null &
eventually 10 "it runs" user node2 "test -s one.out"
must_fail "another run uses it" user node2 "cfs run $job"
user node2 "touch stop"
wait $!

step "a checkpoint that cannot be restarted stays"
must_fail "checkpoint stays" user node2 "echo >>saved/checkpoint/manifest; cfs run $job"
user node2 "rm -r saved"

step "the directory stays locked until the processes of a killed run are gone"
job="--resume=held sh -c 'echo runs; exec sleep 1000' >held.out"
interrupt node2 "$job" 'test -e kill' KILL >/dev/null &
eventually 10 "it runs" user node1 "test -s held.out"
migrated=$(on node2 pgrep -ox cfs-migrated)
on node2 kill -STOP "$migrated"
user node1 "touch kill"
wait $!
is_locked=$(user node1 "flock -w 1 held/cfs-resume.lock echo no || echo yes")
on node2 kill -CONT "$migrated"
must_be "whether it is locked" "$is_locked" yes
user node1 "flock -w 30 held/cfs-resume.lock true"
must_be "what is left of the job" "$(on node2 pgrep -fx 'sleep 1000' || true)" ""

step "a job that cannot be saved says so, and runs on"
said=$(user node1 "cfs run --resume=saved --every 1s sh -c 'exec 3>/proc/self/comm
	until [ -s why ]; do sleep 0.1; done; echo done' 2>why; cat why")
[[ $said == done*"cannot save the job"* ]] || fail "it said: $said"

step "mistakes"
must_fail "give --resume=DIR" user node1 "cfs run --resume true"
must_fail "as --resume=./d" user node1 "cfs run --resume ./d true"
must_fail "not on a CFS filesystem" user node1 "cfs run --resume=/tmp/saved true"
must_fail "it has other files" user node1 "cfs run --resume=. true"
must_fail "leave out --node" user node1 "cfs run --resume=saved --node node2 true"
must_fail "write srun cfs run" user node1 "cfs run --resume=saved srun true"
must_fail "add --pair" user node1 "cfs run --res --e 200 true"
must_fail "add --resume" user node1 "cfs run --every 1m true"
must_be "the status" "$(user node1 'cfs run --resume=saved no-such-program; echo $?')" 127
user node1 "test ! -e saved"
[[ $(lab log node1; lab log node2) != *"back out of cgroup"* ]] || fail "a checkpoint has left its cgroup behind"
