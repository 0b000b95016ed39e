#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --pair and the file pair: what they accept, what they refuse, and a takeover.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

signal() { on "$ASK" sh -c "echo $1 >/cluster/proc/$pid/signal"; }
has_no_job() { ! on "$1" pgrep -x cfs-job >/dev/null; }

lab up 3

step "streams and the exit status are those of any job"
must_be "a short job" "$(paired sh -c 'echo done; exit 3' || echo $?)" $'done\n3'
must_be "a filter" "$(seq 50000 | paired --epoch 100 cat | cksum)" "$(seq 50000 | cksum)"

step "what cannot be kept is refused, with the reason"
must_fail "100" paired --epoch 99 true
must_fail "add --pair" on node1 cfs run --epoch 200 true
must_fail "not work with --lock" paired --lock true
must_fail "/tmp/own: it is open for writing" paired sh -c 'exec sleep 30 >/tmp/own'
must_fail "cannot pair itself" on node1 bash -c 'p=/cluster/proc/$((1 << 22 | $$)); echo on >$p/pair || ! cat $p/error >&2'
eventually 5 "the refused job has ended" has_no_job node1

step "a running process is paired through its file"
on node1 tee /cluster/counter.py >/dev/null <<'END'
import itertools, os, signal, socket, time
held = []
signal.signal(signal.SIGUSR1, lambda *_: held.append(socket.create_server(("127.0.0.1", 0))))
signal.signal(signal.SIGUSR2, lambda *_: held.pop().close())
for n in itertools.count(1):
    os.write(1, b"%d\n" % n)  # in one call, so that SIGTERM leaves no half line
    time.sleep(0.05)
END
pid=$((1 << 22 | $(on node1 sh -c 'cd /cluster; setsid python3 counter.py >>count 2>&1 </dev/null & echo $!')))
eventually 5 "it counts" on node1 test -s /cluster/count
must_be "its file" "$(proc_file pair)" "state off"
must_fail "no node" write_pair node9
must_fail "runs on that node" write_pair node1
must_fail "100 to 2000" write_pair "node2 5"
must_fail "" on node1 setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "echo on >/cluster/proc/$pid/pair"
write_pair "node3 200"
must_be "its file" "$(proc_file pair | head -n 3 | xargs)" "state protected epoch_ms 200 standby node3"
warns_of_earlier_files() { [[ $(pair_field warning) == *"wrote before it was paired"* ]]; }
warns_of_earlier_files || fail "no warning: $(proc_file pair)"
eventually 5 "an event has the warning" on node1 sh -c 'cfs events --json | grep -q "wrote before it was paired"'

step "an obstacle ends the protection only while it lasts"
signal USR1
eventually 10 "the job is unprotected" pair_is state unprotected
[[ $(pair_field reason) == *"cfs run --ip"* ]] || fail "the reason is $(pair_field reason)"
signal USR2
await_protection

step "it stays paired when it moves"
on node1 cfs migrate "$pid" node2
await_protection
warns_of_earlier_files || fail "no warning after the move: $(proc_file pair)"
write_pair node3

step "it continues on the standby, and its file is as if nothing had happened"
eventually 30 "the files have their replicas" copies_in_sync node1 3
power_off node2
eventually 10 "node3 takes over" runs_on node3
await_protection
write_pair off
must_be "its file" "$(proc_file pair)" "state off"
signal TERM
eventually 15 "it ends" has_no_job node3
on node1 sh -c 'seq "$(wc -l </cluster/count)" | cmp - /cluster/count'
