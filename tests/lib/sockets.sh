# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that move the programs of sockets.py. The caller sets `work`, a directory that all
# nodes share, as the nodes see it.
# shellcheck disable=SC2154

start_peer() # NODE NAME ARGUMENT...; as the user with the id $user, if that is set
{
	on "$1" setpriv --reuid "${user:-0}" --regid "${user:-0}" --clear-groups sh -c 'cd "$0"; rm -f "$1".*; exec setsid -f /usr/bin/python3 sockets.py . "$@" </dev/null >"$1.out" 2>&1' \
		"$work" "${@:2}"
	makes_progress "$2"
}

rounds() { on node1 sh -c 'cat "$0.rounds" 2>/dev/null | wc -c' "$work/$1"; }
has_rounds() # NAME COUNT
{
	local said
	said=$(on node1 cat "$work/$1.out")
	[[ -z $said ]] || fail "$1 said: $said"
	(($(rounds "$1") >= $2))
}

# The first round that ends may have begun before now.
makes_progress() # NAME...
{
	local name
	for name; do
		eventually 10 "all clients of $name get answers" has_rounds "$name" $(($(rounds "$name") + 2))
	done
}

has_verdict() { on node1 test -s "$work/$1.out"; }
stop_peer() # NAME...
{
	local name
	for name; do
		on node1 touch "$work/$name.stop"
		eventually 10 "$name ends" has_verdict "$name"
		must_be "the verdict of $name" "$(on node1 cat "$work/$name.out")" PASS
	done
}

pid_of_peer() { on "$1" pgrep -f "^/usr/bin/python3 sockets.py . $2 "; } # NODE NAME

# Runs a command in the server of node1's network that obeys on PORT, and prints its answer.
tell() { on node1 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$0"; echo "$*" >&3; cat <&3' "$@"; } # PORT WORD...

nothing_is_forwarded() # NODE...
{
	local node
	for node; do
		! on "$node" pgrep -x cfs-forward -r R,S,D >/dev/null || return 1
		[[ -z $(on "$node" find /var/lib/cfs/migrate/forward /run/cfs/forward /run/cfs/locked-sockets \
			-mindepth 1 2>/dev/null) ]] || return 1
	done
}
