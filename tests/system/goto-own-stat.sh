#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Java and psutil know a process by its pid and by the start time in /proc/PID/stat. In a job's own
# /proc that time stays the same, and the CPU time goes on, also towards RLIMIT_CPU.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program ionice
requires_program prlimit
requires_program python3
requires_program unshare
trap lab_cleanup EXIT
export PATH=/usr/bin:$PATH

define()
{
	does 'import resource, signal, subprocess
def stat(pid): return [None] * 3 + open(f"/proc/{pid}/stat").read().rpartition(")")[2].split()
def used(): return sum(map(int, stat("self")[14:16]))
def burn(ticks):
    while used() < ticks: sum(range(100000))
def spawn(*prefix):
    time.sleep(0.05)
    child = subprocess.Popen([*prefix, "sleep", "1000"])
    starts[child.pid] = stat(child.pid)[22]
    return child
starts = {os.getpid(): stat("self")[22]}'
}
is_the_same()
{
	gives '{pid: (start, stat(pid)[22]) for pid, start in starts.items() if stat(pid)[22] != start}' "{}"
	gives 'used() >= 30, len(stat("self")) == fields, int(stat("self")[28]) > 0' "(True, True, True)"
	gives 'os.popen("ionice").read().strip()' idle
}

lab up 3
on node1 cfs balance off

step "the first move"
start_driven parent ionice -c idle setpriv --reuid 1234 --regid 1234 --clear-groups
define
does 'first, second = spawn(), spawn(); burn(30); fields = len(stat("self"))'
must_be "what the move says" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""
is_the_same

step "later moves, also for children that were born on the way"
for node in node3 node1 node2; do
	does 'spawn(); spawn()'
	move_to $node
	is_the_same
done

step "a child that has ended leaves nothing behind"
gives 'first.kill(); first.wait(); del starts[first.pid]
os.path.exists(f"/proc/{first.pid}/stat")' False
# The kernel can remove the mount a moment after wait() has returned.
is_unmounted() { tell 'f"/proc/{first.pid}/" in open("/proc/mounts").read()'; [[ $(answer) == False ]]; }
eventually 30 "its file is unmounted" is_unmounted

step "a checkpoint and a restart"
on node1 cfs checkpoint "$pid" /cluster/saved
on node1 kill -KILL -- "-$pid"
eventually 30 "it has ended" on node2 sh -c '! pgrep -u 1234 >/dev/null'
on node3 sh -c 'cd /cluster; exec setsid -f cfs restart --force saved </dev/null >/dev/null 2>&1'
is_the_same

step "a sandbox in the restarted job can mount its own /proc"
if on node1 setpriv --reuid 1234 unshare -Urpf --mount-proc true 2>/dev/null; then
	gives 'os.system("unshare -Urpf --mount-proc true")' 0
else
	skip_scene "a sandbox" "needs user namespaces"
fi
tell 'os.killpg(0, signal.SIGKILL)'

step "another user does not see a process's addresses, and an open file does not prevent a move"
start_driven root
define
move_to node2
does 'held = open("/proc/self/stat")'
gives 'os.popen(f"setpriv --reuid 1234 cut -d\\  -f28 /proc/{os.getpid()}/stat").read().strip()' 0
move_to node3
gives 'held.read().split()[0] == str(os.getpid())' True
stop_driven

step "the limit of processor time counts the time before the move"
start_driven limited prlimit --cpu=2:3
define
does 'got = []; signal.signal(signal.SIGXCPU, lambda *_: got.append(used())); burn(170)'
must_be "what the move says" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""
gives 'burn(205); time.sleep(2)
len(got), resource.getrlimit(resource.RLIMIT_CPU)[1]' "(1, 3)"
tell 'burn(305), time.sleep(1000)'
eventually 60 "it is killed" has_ended
