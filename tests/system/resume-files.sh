#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A job of cfs run --resume finds its files as it left them, or is stopped with the file's name.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/resume.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

# The job's script comes from standard input. It can wait for the test with `pause NAME`.
new_job() # [OPTIONS]
{
	job="--resume=saved ${1:-} bash -e job"
	{ echo 'pause() { mkdir -p /cluster/w/$1.waits; until [ -e /cluster/w/$1.go ]; do sleep 0.3; done; }'; cat; } |
		user node1 'rm -rf saved* *.waits *.go out; cat >job'
}
# Saves the job at a pause, and lets its next run pass that.
save_at() # NODE NAME
{
	must_be "the status and messages at $2" "$(interrupt "$1" "$job 2>&1 >out" "test -e $2.waits" TERM)" 143
	user "$1" "touch $2.go"
}
finish() { said=$(user "$1" "cfs run ${2:-} $job 2>&1 >out; echo \$? \$(<out)"); } # NODE [OPTIONS]
# shellcheck disable=SC2053 # a pattern
has_said() { [[ $said == $1 ]] || fail "it said: $said; expected: $1"; }

lab up 2
on node1 install -d -o 1234 /cluster/w
# An overlay reports no names to fanotify.
for node in node1 node2; do
	on $node sh -ec 'mount -t tmpfs scratch /srv; mount -t tmpfs layers /mnt; cd /mnt; mkdir -m 1777 lower upper work
		mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay /mnt'
	# Containers have such mounts. The job's own /proc hides them, and its files must not be saved.
	on $node sh -ec 'cp /proc/version /run/version; mount --bind /run/version /proc/version'
done

step "all kinds of local files go along, and what the job has removed does not come back"
new_job <<'END'
places='/tmp/existing /mnt/new /srv/a/b /dev/shm/new'
describe() { find $places ! -type d -printf '%p %M %s %n %l %T@\n' -o -printf '%p %M\n' | sort; cksum {/tmp/existing,/srv/a/b}/large; }
for dir in $places; do
	mkdir -p $dir/{empty,first/deep}; cd $dir
	seq 100000 >large; touch first/deep/{1..300}; mv first renamed; chmod 500 renamed
	echo text >temporary; mv temporary 'a b'; ln 'a b' linked; ln -s nowhere link; mkfifo fifo; truncate -s 5G sparse
done
cd /srv/a; exec 3<>b/open 4<>removed 5</tmp/existing/large; rm removed; flock 3; echo kept >&4
before=$(describe); pause one; diff - <(describe) <<<"$before" >&2
for dir in $places; do rm $dir/link $dir/linked; echo more >>$dir/large; done
before=$(describe); pause two; diff - <(describe) <<<"$before" >&2
flock -n b/open echo free || cat /proc/self/fd/4
END
user node1 'mkdir /tmp/existing'
save_at node1 one
must_fail "only cfs run --resume" user node2 'cfs restart saved/checkpoint'
save_at node2 two
finish node1
has_said "0 kept"

step "a replaced script or program does not void the checkpoint"
for change in 'cp -p job new; mv new job; cp -p shell new; mv new shell' 'echo exit 3 >job; cp /bin/true shell' 'rm job shell'; do
	user node1 'cp /bin/bash shell'
	new_job <<<$'export -f pause; ./shell -c "pause one; pause two; echo program"\necho script'
	save_at node1 one
	user node1 "$change"
	interrupt node2 "$job >out" 'test -e two.waits' TERM
	user node1 'touch two.go'
	finish node1
	[[ $change != cp* ]] || has_said "0 program script"
	has_said "*0 program script"
done

step "a file that the job has written is put back, but not over another program's contents"
new_job <<<'echo 55 >next; sleep 1; mv next state; echo own >>all; pause one; cat state all'
save_at node1 one
user node1 'echo 0 >state; echo other >>all'
finish node2
has_said "*is stopped, because /cluster/w/state has changed*125*"
must_be "the other program's contents" "$(user node1 'cat state; rm state')" 0
finish node2
has_said "0 55 own other"

step "so are its directories, links and renamed files in the cluster"
user node1 'echo kept >unread; echo first | tee linked >other'
new_job <<<'mkdir -p made/{empty,new}; echo 1 >made/new/f; mv made/new made/final; mv unread made; ln -s final made/last
	ln linked hard; pause one; cat made/last/f made/unread hard other; rmdir made/empty'
save_at node1 one
user node1 'rm -r made; mkdir made; ln -s nowhere made/last; echo second >other; ln -f other hard'
finish node2
has_said "*is stopped, because /cluster/w/hard has changed*125*"
user node1 'rm hard made/last'
finish node2
has_said "0 1 kept first second"

step "after a crash too, a file that has been removed is put back"
new_job <<<'echo 1 >results; truncate -s 1G large; pause one; rm -f large; pause two; cat results'
save_at node1 one
must_be "the status" "$(interrupt node1 "--every 1h $job >out" 'test -e two.waits' KILL)" 137
eventually 10 "no process is left" is_gone node1
user node1 'touch two.go; rm results'
finish node2
has_said "*0 1"

step "a job that reads a changed input again is stopped, unless the user accepts that"
new_job <<<'cat input; pause one; pause two; cat input'
user node1 'echo old >input'
save_at node1 one
user node1 'echo old >new; mv new input'
save_at node2 two
user node1 'echo new >input'
finish node1
has_said "*is stopped, because /cluster/w/input has changed*checkpoint stays*125*"
finish node1 --with-changes
has_said "*0 old new"

step "so is a job that follows a link which has got another target"
user node1 'mkdir v1 v2; echo 1 >v1/data; echo 2 >v2/data; ln -s v1 latest'
new_job <<<'cat latest/data; pause one; cat latest/data'
save_at node1 one
user node1 'ln -sfn v2 latest'
finish node2
has_said "*is stopped, because /cluster/w/latest has changed*125*"

step "so is a job that gets other standard input"
for inputs in '<input|<job' '< <(echo a)|< <(echo b)'; do
	new_job <<<'pause one; wc -l'
	job+=" ${inputs%|*}" save_at node1 one
	job+=" ${inputs#*|}" finish node2
	has_said "*standard input has changed*125"
	job+=" ${inputs%|*}" finish node2
	has_said "0 1"
done

step "an older local input goes along, and is compared"
user node1 'mkdir /tmp/cache; echo old >/tmp/cache/input'
new_job <<<'cat /tmp/cache/input; pause one; cat /tmp/cache/input; pause two; cat /tmp/cache/input'
save_at node1 one
save_at node2 two
user node1 'echo new >/tmp/cache/input'
finish node1
has_said "*is stopped, because /tmp/cache/input has changed*125*"

step "after a crash, the files that the job made behind its checkpoint are out of its way"
new_job <<<'mkdir /tmp/steps; echo 1 >/tmp/steps/log; pause one; mkdir /tmp/steps/2; echo 2 | tee -a /tmp/steps/{log,later}; pause two; cat /tmp/steps/l*'
save_at node1 one
must_be "the status" "$(interrupt node1 "--every 1h $job >out" 'grep -qs later saved/cfs-made/*' KILL)" 137
eventually 10 "no process is left" is_gone node1
user node1 'touch two.go /tmp/steps/foreign'
finish node1
has_said "*0 2 2 1 2"
user node1 'test -e /tmp/steps/foreign'

step "a file that only its date has given to the job is not taken from another job"
new_job <<<'mkdir /mnt/shared; echo own >/mnt/shared/own; pause zero; pause one; cat /mnt/shared/*'
neighbour='test -e zero.waits && echo 1 >/mnt/shared/theirs && touch zero.go && test -e one.waits'
must_be "the status" "$(interrupt node1 "$job >out" "$neighbour" TERM)" 143
user node1 'echo 2 >>/mnt/shared/theirs; touch one.go'
finish node1
has_said "0 own 1 2"

step "a restart does not take a name from another user, or from a running program"
new_job <<<'mkdir /tmp/taken; echo own >/tmp/taken/file; pause one; cat /tmp/taken/file'
save_at node1 one
on node2 install -d -o 999 -m 777 /tmp/taken
finish node2
has_said "*cannot put back /tmp/taken: another program or user*125"
on node2 chown 1234 /tmp/taken
settings='exec 9>/tmp/taken/file; ' finish node2
has_said "*cannot put back /tmp/taken/file: another program or user*125"
finish node2
has_said "0 own"

step "the first save says that the local files are too large, or that a daemon would be missing"
new_job '--every 1s --scratch 2M' <<<'yes | head -c 3M >/tmp/large; pause one'
interrupt node1 "$job 2>why" 'grep -qs "files have 3 MiB, and the limit is 2 MiB.*/tmp/large.*--scratch" why' KILL
user node1 'grep -e --scratch why && rm why'
new_job '--every 1s' <<<'(sleep 1000 &); pause one'
interrupt node1 "$job 2>why" 'grep -qs "outlived its parent" why' KILL
user node1 'grep "outlived its parent" why'
must_fail "give a size" user node1 'cfs run --resume=saved --scratch 20 true'

step "cfs saved removes a chosen directory only by its name, and never that of a running job"
new_job <<<'pause one'
said=$(interrupt node1 "$job" 'test -e one.waits && ! cfs saved --remove --force saved 2>&1' TERM)
has_said "*its job is running*143"
said=$(user node2 'cfs saved --remove')
has_said "*stopped * MiB * ./saved"
on node2 cfs saved --remove /cluster/w/saved
must_be "the list" "$(user node2 'cfs saved --json /cluster')" "[]"
