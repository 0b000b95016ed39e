#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Clients at home reach the Unix sockets that a job binds in a data directory after its move.
# The job is told of those that they do not reach.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/net_agent.sh"
requires_lab
requires_program tmux
trap lab_cleanup EXIT

ANSWER='job sees 65534'
detached=(sh -c 'exec setsid -f "$@" </dev/null >/dev/null 2>&1' sh)
as_user() { on "$1" setpriv --reuid 65534 --regid 65534 --clear-groups env -C /tmp SHELL=/bin/sh "${@:2}" </dev/null; }
moves() { moves_silently "${2:-$job}" "$1"; } # NODE [PID]
is_reached() { agent_would_say home "{ask_unix(name) for name in ('/tmp/s', '/tmp/relative', '/tmp/linked', '/tmp/renamed')}" "{'$ANSWER'}"; }
has_no_relay() { [[ -z $(on "$1" find /run/cfs/relays -mindepth 1) ]]; }
has_few_relays() { (($(on node2 ls /run/cfs/relays | wc -l) <= 2)); }
tmux_runs_on() { on node1 rm -f "/tmp/$1"; as_user node1 tmux new-window -d "uname -n >/tmp/$1"; eventually 20 "tmux runs on $1" on node1 grep -qx "$1" "/tmp/$1"; }

lab up 3
agents_prepare
agent_start node1 home
agent_start node1 job
job=$(agent_pid node1 job)
agent_start node1 other
agent_says other "listen_unix('$work/old'), listen_unix(chr(0) + 'old')" "('bound', 'bound')"
moves_silently "$job" node2
on node3 cfs migrate "$(agent_pid node1 other)" node2

step "a client at home reaches a new socket"
agent_says job "listen_unix('/tmp/s', 0o700)" bound
agent_says home "ask_unix('/tmp/s'), peer_user(connect_unix('/tmp/s')), oct(os.stat('/tmp/s').st_mode)" "('$ANSWER', 65534, '0o140700')"
agent_says job "ask_unix('/tmp/s')" "$ANSWER"
agent_says job "listen_unix('/tmp/packets', kind=socket.SOCK_SEQPACKET)" bound
agent_says home "ask_unix('/tmp/packets', kind=socket.SOCK_SEQPACKET)" "$ANSWER"
agent_says job "os.chdir('/tmp'), os.umask(0o027), listen_unix('relative'), os.chdir('$work')" "(None, 18, 'bound', None)"
must_be "the mode of the file" "$(on node1 stat -c %a /tmp/relative)" 750

step "also under a later name"
agent_says job "listen_unix('/tmp/1'), os.link('/tmp/1', '/tmp/linked'), os.unlink('/tmp/1')" "('bound', None, None)"
agent_says job "listen_unix('/tmp/2'), os.rename('/tmp/2', '/tmp/renamed')" "('bound', None)"
is_reached || fail "the sockets are not reached"

step "a bind fails as it would at home"
agent_says home "listen_unix('/tmp/taken')" bound
agent_says job "listen_unix('/tmp/taken')" EADDRINUSE
agent_says job "listen_unix('/var/log/s')" EACCES

step "a closed socket leaves its file"
agent_says job "(s := socket.socket(socket.AF_UNIX)).bind('/tmp/closed'), s.listen(), s.close()" "(None, None, None)"
agent_says job "kept.update(stale=socket.create_server('/tmp/stale', family=socket.AF_UNIX))" None
agent_says home "kept.update(stale=connect_unix('/tmp/stale'))" None
agent_says job "kept['stale'].accept()[0].close(), kept['stale'].close(), connect_unix('/tmp/stale')" ECONNREFUSED
eventually 10 "it refuses" agent_would_say home "ask_unix('/tmp/closed')" ECONNREFUSED

step "a client waits for the listen, and a move is refused until then"
agent_says job "kept.update(early=socket.socket(socket.AF_UNIX)), kept['early'].bind('/tmp/early')" "(None, None)"
agent_says home "kept.update(early=connect_unix('/tmp/early'))" None
must_fail "does not listen yet" on node3 cfs migrate --dry-run "$job" node3
agent_says job "kept['early'].listen(), kept['early'].accept()[0].send(b'late')" "(None, 4)"
agent_says home "kept['early'].recv(9)" "b'late'"
agent_was_not_told job

step "the job is told that datagrams do not reach it"
agent_says job "kept.update(log=socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)), kept['log'].bind('/tmp/log')" "(None, None)"
must_fail "send datagrams to: wait until it is closed, or start the program on the other node" on node3 cfs migrate --dry-run "$job" node3
agent_says job "kept['log'].close()" None
eventually 10 "of datagrams" agent_was_told job "/tmp/log.*takes datagrams"

step "a job is told of its new sockets outside the data directories, and only of those"
agent_says other "kept.update(auto=socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)), kept['auto'].bind('')" "(None, None)"
agent_says other "listen_unix(chr(0) + '/crtools-pr-1')" bound
agent_says other "[listen_unix(name) for name in ('/tmp/other', '$work/new', '/dev/shm/new', chr(0) + 'new')]" "['bound', 'bound', 'bound', 'bound']"
for name in $work/new /dev/shm/new @new; do
	eventually 10 "of $name" agent_was_told other "cannot reach the new socket $name "
done
must_be "the number of warnings" "$(on node3 grep -c . $work/other.err)" 3
agent_says home "ask_unix('$work/old'), ask_unix(chr(0) + 'old')" "('other sees 65534', 'other sees 65534')"
on node2 kill "$(on node2 pgrep -fx "/usr/bin/python3 net_agent.py other")"

step "a server that binds again and again is reached as soon as it listens"
on node1 tee $work/rebind.py >/dev/null <<'END'
import os, socket, sys, threading, time
role, name = sys.argv[1:]
def wait_for(path):
    while not os.path.exists(path):
        time.sleep(0.001)
def connect(path):
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(path)
        return s.recv(9)
def serve(s):
    while True:
        s.accept()[0].close()
def disturb():
    while True:
        connect(name + "-busy")
if role == "server":
    wait_for(name + "-go")
    threading.Thread(target=serve, args=(socket.create_server(name + "-busy", family=socket.AF_UNIX),), daemon=True).start()
for i in range(30):
    if role == "server":
        with socket.create_server(name, family=socket.AF_UNIX) as s:
            open(f"{name}-{i}", "w").close()
            s.accept()[0].send(b"%d" % i)
        os.unlink(name)
    else:
        wait_for(f"{name}-{i}")
        if not i:
            threading.Thread(target=disturb, daemon=True).start()
        assert connect(name) == b"%d" % i
if role == "server":
    wait_for(name + "-end")
END
for uid in 65534 0; do
	on node1 setpriv --reuid $uid --regid $uid --clear-groups "${detached[@]}" /usr/bin/python3 $work/rebind.py server /tmp/r$uid
	moves_silently $((4194304 + $(on node1 pgrep -f "rebind.py server /tmp/r$uid"))) node2
	on node1 touch /tmp/r$uid-go
	on node1 timeout 25 python3 $work/rebind.py client /tmp/r$uid
	eventually 10 "the closed sockets have no relay" has_few_relays
	on node1 touch /tmp/r$uid-end
done

step "a moved shell starts tmux, which then moves alone"
as_user node1 "${detached[@]}" sh -c 'until [ -e go ]; do sleep 0.1; done; tmux new -d; touch started
	until [ -e end ]; do sleep 0.1; done'
moves_silently $((4194304 + $(on node1 pgrep -of '^sh -c until'))) node2
on node1 touch /tmp/go
eventually 20 "tmux has started" on node1 test -e /tmp/started
tmux_runs_on node2
server=$(on node2 pgrep -x 'tmux: server')
on node2 cfs migrate "$server" node3
tmux_runs_on node3
on node2 cfs migrate "$(on node2 pgrep -of '^sh -c until')" node1
tmux_runs_on node3
as_user node1 tmux kill-server
on node1 touch /tmp/end

step "a job moves on without the daemons that it has started, and still reaches them"
agent_start node1 parent
parent=$(agent_pid node1 parent)
moves_silently "$parent" node2
leaves_daemon() # NODE DAEMON [OPTION]
{
	local said
	said=$(on node3 cfs migrate "${@:3}" "$parent" "$1" 2>&1) || fail "the move said: $said"
	[[ $said == *"its daemon $2 (python3) does not move along"* ]] || fail "the move said: $said"
	[[ $# == 2 || $said == *"on node2: unix-socket, relayed with"* ]] || fail "the dry run said: $said"
}
agent_says parent "os.system('setsid -f /usr/bin/python3 net_agent.py daemon')" 0
agent_says daemon 1 1
daemon=$(agent_pid node2 daemon)
agent_says daemon "listen_unix('/tmp/daemon')" bound
agent_says parent "listen_unix('/tmp/parent'), kept.update(held=connect_unix('/tmp/daemon'))" "('bound', None)"
agent_says parent "kept.update(bare=socket.create_server('/tmp/bare', family=socket.AF_UNIX))" None
both_answer()
{
	for who in home parent daemon; do
		agent_says $who "ask_unix('/tmp/daemon'), ask_unix('/tmp/parent')" "('daemon sees 65534', 'parent sees 65534')"
	done
	agent_says parent "talk(kept['held'])" "daemon sees 65534"
}
finds_daemon="os.path.exists('/proc/$(agent daemon 'os.getpid()')')"
agent_says parent "$finds_daemon" True
leaves_daemon node3 "$daemon" --dry-run
leaves_daemon node3 "$daemon"
agent_says parent "$finds_daemon" False
both_answer
on node3 grep -q "^unix-socket node2" "/cluster/proc/$parent/depends" || fail "the job does not depend on node2"
moves node1 "$parent"
both_answer
agent parent "os.system('rm /tmp/bare 2>/dev/null'), kept['bare'].close()" >/dev/null
eventually 10 "the file of a closed socket is removed" on node1 test ! -e /tmp/bare
on node1 globalview kill "$daemon"
eventually 20 "the daemon has ended" agent_would_say home "ask_unix('/tmp/daemon')" ECONNREFUSED
agent_says home "ask_unix('/tmp/parent')" "parent sees 65534"
on node1 globalview kill "$parent"

step "a daemon that stays gets a new relay if the job has taken theirs along"
agent_start node1 parent2
parent=$(agent_pid node1 parent2)
moves_silently "$parent" node2
agent_says parent2 "listen_unix('/tmp/parent2'), os.system('setsid -f /usr/bin/python3 net_agent.py late')" "('bound', 0)"
agent_says late 1 1
daemon=$(agent_pid node2 late)
leaves_daemon node3 "$daemon"
agent_says late "ask_unix('/tmp/parent2')" "parent2 sees 65534"
said=$(on node1 cfs node drain --processes --dry-run node2 2>&1) || true
[[ $said == *"$daemon (python3"* ]] || fail "the drain said: $said"
on node3 cfs migrate "$daemon" node3
agent_says late "ask_unix('/tmp/parent2')" "parent2 sees 65534"
on node1 globalview kill "$daemon" "$parent"

step "the sockets move on"
on node3 grep -q "^unix-socket.*node1.*/tmp/s listening" "/cluster/proc/$job/depends" || fail "the job does not depend on home"
agent_says home "kept.update(held=connect_unix('/tmp/s')), talk(kept['held'])" "(None, '$ANSWER')"
moves node3
is_reached || fail "the sockets are not reached after a move"
agent_says home "talk(kept['held'])" "$ANSWER"
agent_says job "os.path.exists('/tmp/1'), os.path.exists('/tmp/2'), listen_unix('/tmp/third')" "(False, False, 'bound')"

step "they come back after a reboot of home"
lab crash node1
on node1 sh -c 'find /tmp -type s -delete'
lab start node1
agent_start node1 home
eventually 60 "the sockets are back" is_reached
eventually 10 "so is the newest" agent_would_say home "ask_unix('/tmp/third')" "$ANSWER"
agent_says job "listen_unix('/tmp/fourth')" bound

step "at home the job has the real ones"
moves node1
is_reached || fail "the sockets are not reached at home"
agent_says home "ask_unix('/tmp/third'), ask_unix('/tmp/fourth')" "('$ANSWER', '$ANSWER')"
for node in node1 node2 node3; do
	eventually 20 "no relay is left on $node" has_no_relay $node
done
