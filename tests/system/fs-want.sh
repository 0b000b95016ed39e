#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Who wants another server gets it: a node without a copy gets one first, and one copy too many leaves; the wish outlives the
# command; a node that ends hands over. Programs notice nothing.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
traffic=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/traffic
[[ -x $traffic ]] || skip "needs tests/lib/traffic (make)"
trap lab_cleanup EXIT
out=$(mktemp -d -p /var/tmp)
install "$traffic" "$out/traffic"
server=/cluster/proc/cluster/cfs/root/server

serves() { [[ $(on node1 cat $server) == "$1" ]]; }
members() { says node1 '" ".join(f["members"])'; }
has_three_members() { [[ $(members | wc -w) == 3 ]]; }
is_freed() { (($(on "$1" du -sm /var/lib/cfs/fs | cut -f1) < 20)); }

# The data must be in the replica that moves, so that copying it takes time and freeing it shows.
CFS_SPREAD=off lab up 4
eventually 60 "three copies are in sync" copies_in_sync node1 3
on node1 sh -c 'mkdir /cluster/t && dd if=/dev/urandom bs=1M count=60 of=/cluster/t/data 2>/dev/null'
sum=$(on node2 sha256sum /cluster/t/data)
for i in 1 2 3; do
	ON_LIMIT=1800 on "node$i" "$out/traffic" write /cluster/t "$i" "$out/stop" "$out/memory" >"$out/$i" 2>&1 &
	jobs[i]=$!
done

without=$(says node1 '(set("node1 node2 node3 node4".split()) - set(f["members"])).pop()')
step "$without has no copy, and shall serve"
# The one who asked dies as soon as it is known.
on node1 bash -c "cfs fs move root $without & until grep shall ${server%/*}/status; do sleep 0.02; done; kill -KILL \$!"
eventually 60 "$without serves" serves "$without"
eventually 20 "one copy too many leaves" has_three_members
[[ " $(members) " == *" $without "* ]] || fail "the server is no member"
gone=$(says node1 '(set("node1 node2 node3 node4".split()) - set(f["members"])).pop()')
eventually 10 "$gone frees its copy" is_freed "$gone"
must_be "the data" "$(on "$gone" sha256sum /cluster/t/data)" "$sum"

other=$(says node1 '[n for n in f["members"] if n != f["server"]][0]')
step "by the control file: $other"
on "$gone" sh -c "echo $other >$server"
serves "$other" || fail "the write returned too early"
must_be "status" "$(on node1 cat ${server%/*}/status)" "$other serves"
must_fail "Invalid argument" on node1 bash -c "echo node9 >$server"
on node1 sh -c "cfs fs list --json" | grep -q "\"server\": \"$other\"" || fail "cfs fs list"

step "cfsd ends on $other"
on "$other" pkill -TERM -x cfsd
eventually 5 "another one serves" eval "! serves $other"
has_handed_over() { lab log "$other" | grep "from here on" | tail -n 1 | grep -q recorded; }
eventually 5 "$other has handed over" has_handed_over
eventually 10 "$other is down" eval "[[ \$(says $gone '[n[\"state\"] for n in s[\"nodes\"] if n[\"name\"] == \"$other\"][0]') == DOWN ]]"
must_fail "$other is down" on "$gone" cfs fs move root "$other"
must_fail "Host is down" on "$gone" bash -c "echo $other >$server"
lab start "$other"

touch "$out/stop"
for job in "${jobs[@]}"; do wait "$job" || fail "$(grep -h -v -e '^[0-9]' "$out"/[123])"; done

server=$(says "$gone" 'f["server"]')
step "$server is cut off"
lab cut "$server"
admits() { [[ $(on "$server" cat /cluster/proc/cluster/cfs/root/status) == "$server may not serve: the quorum has not said so" ]]; }
eventually 10 "it says that it does not serve" admits
rm -rf "$out"
