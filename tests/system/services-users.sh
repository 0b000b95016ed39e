#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The clients of a service reach only programs of its user and of root.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/addresses.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"

serve_as() # NODE UID PORT
{
	# shellcheck disable=SC2016 # for the node's shell
	on "$1" sh -c 'setsid setpriv --reuid "$1" --regid "$1" --clear-groups "$0" serve "$2" </dev/null >/dev/null 2>&1 &
		echo $! >"/run/peer-$2.pid"' "$service_peers" "$2" "$3"
}
names_stranger() { [[ $(service show "$1") == *"$1 on $2: user $3 listens on its port"* ]]; } # SERVICE NODE UID

lan_up 3

step "another user's server gets nothing of root's service"
serve_as node1 0 8080
service add web --address 10.99.0.100 --port 8080
service add dns --address 10.99.0.100 --port 8080 --udp
must_reach node1 tcp 10.99.0.100 8080 40
serve_as node3 1500 8080
for name in web dns; do eventually 10 "the stranger is named" names_stranger $name node3 1500; done
for protocol in tcp udp; do must_be "who answers" "$(answerers $protocol 10.99.0.100 8080 40)" node1; done
calls node3 node1=10 tcp 10.99.0.100 8080 10 || fail "a client on the stranger's node does not reach root's server"

step "--user admits one user or all, and other changes keep it"
serve_as node2 1501 8080
service set web --user 1500
must_reach "node1 node3" tcp 10.99.0.100 8080 60
service set web --weight node1=2
must_be "the user" "$(shown web user)" 1500
service set web --user all
must_reach "${nodes[*]}" tcp 10.99.0.100 8080 60
must_fail "give the name or the number of a user" service set web --user nobody-at-all

step "a service belongs to the user who listens first"
service add own --address 10.99.0.100 --port 8081
must_be "the user" "$(shown own user)" first
serve_as node2 1501 8081
must_reach node2 tcp 10.99.0.100 8081 40
serve_as node3 1500 8081
eventually 10 "the stranger is named" names_stranger own node3 1500
must_be "the user" "$(shown own user)" 1501
must_be "who answers" "$(answerers tcp 10.99.0.100 8081 40)" node2
