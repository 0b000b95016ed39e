#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# On the guests of tests/machines/run, root and an ordinary user each move sort and gzip in the middle of their input, with
# `echo node3 >/cluster/proc/PID/goto` and onwards. The result is that of an undisturbed twin.
# shellcheck disable=SC2016 # for the nodes' shells
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/../package/functions.sh"
on_machines || skip "needs the guests of tests/machines/run"
trap end_test EXIT

as() { on "$1" setpriv --reuid "$user" --regid "$user" --init-groups env -C "/cluster/$user" sh -ec "$2"; } # NODE SCRIPT
has_file() { on node1 test -e "/cluster/$user/$1"; }

lab up 3
on node1 cfs balance off
for node in node1 node2 node3; do on "$node" sh -c 'id bob >/dev/null 2>&1 || useradd --uid 2002 bob'; done
# sort has files in /tmp by the time of the first move. Each part of the input names the node that has produced it.
on node1 tee /cluster/work.sh >/dev/null <<'END'
cd "$1"
echo $$ >pid
for part in 1 2 3 4; do
	seq "$part" 4 60000
	uname -n >>nodes
	: >"done.$part"
	until [ -e "go.$part" ]; do sleep 0.2; done
done | sort -r -S 100K -T /tmp | gzip -n >result
id -un >user
END

for user in root bob; do
	step "the twin of $user"
	on node1 install -d -o "$user" "/cluster/$user"
	as node1 'mkdir twin moved; touch twin/go.1 twin/go.2 twin/go.3 twin/go.4 moved/go.4; sh ../work.sh twin'
	as node1 'setsid -f sh ../work.sh moved </dev/null >said 2>&1'
	part=0
	for node in node3 node2 node1; do
		part=$((part + 1))
		eventually 30 "part $part is read" has_file "moved/done.$part"
		step "$user moves it to $node"
		as node1 "echo $node >/cluster/proc/\$(cat moved/pid)/goto; : >moved/go.$part"
	done
	eventually 30 "it has ended" on node1 test -s "/cluster/$user/moved/user"
	must_be "its messages, its nodes and its user" "$(as node2 'cat said moved/nodes moved/user' | xargs)" "node1 node3 node2 node1 $user"
	as node2 'cmp twin/result moved/result' || fail "the result of $user differs from its twin's"
	must_be "the lines of the result" "$(as node2 'zcat moved/result | wc -l')" 60000
done
