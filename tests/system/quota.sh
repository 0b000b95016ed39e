#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Quotas are exact: three nodes write against one limit while the server dies again and again; no call is refused that
# fitted, and there is no moment beyond the limit. Trees, soft limits, owners that change, files that are removed and still open;
# and at the end what is noted is what a walk finds, after 20 seconds of changes (CFS_CHURN).
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
churn=${CFS_CHURN:-20}
export ON_LIMIT=$((churn + 900))
out=$(mktemp -d)
quota=$CFS_SRCDIR/tests/lib/quota.py

as() { on "$1" setpriv --reuid "$2" --regid "$2" --clear-groups -- "${@:3}"; }	# NODE UID COMMAND...
# used NODE TYPE ID: bytes and files
used() { on "$1" awk -v t="$2" -v i="$3" '$1 == t && $2 == i { print $7, $8 }' /cluster/proc/cluster/cfs/root/quota; }
is_used() { [[ $(used node1 "$1" "$2") == "$3" ]]; }	# TYPE ID "BYTES FILES"
is_refused() { ! as "$@" 2>/dev/null; }
df_says() { on "$1" df --output="$2" -B1 "$3" | awk 'NR == 2 { print $1 }'; }	# NODE COLUMN DIR
kill_server()
{
	local server
	server=$(says node1 'f["server"]')
	lab kill "$server" cfsd
	lab start "$server"
	eventually 60 "three copies are in sync" copies_in_sync node1 3
}
compare_with_a_walk()
{
	on node3 python3 "$quota" walk /cluster >"$out/walk"
	on node1 cfs quota report --json >"$out/report"
	python3 "$quota" compare "$out/walk" "$out/report"
}
# What was just removed counts until no node has it open any more, and no walk finds it.
same_as_a_walk()
{
	on node2 cfs quota check || fail "usage is not what the files add up to"
	eventually 20 "a walk finds what is noted" compare_with_a_walk 2>"$out/differs" || fail "$(tail -n 2 "$out/differs")"
}

lab up 3
on node1 sh -c 'mkdir -m 777 /cluster/many /cluster/own'

step "three nodes against one limit, and the server dies, and hands over"
on node1 cfs quota set --user 1000 12000k --files 50
writers=()
for node in node1 node2 node3; do
	for i in 1 2; do
		on $node python3 "$quota" fill /cluster/many 1000 20 $i >"$out/calls.$node.$i" &
		writers+=($!)
	done
done
for _ in 1 2; do
	sleep 2
	kill_server
	on node2 cfs fs move root "$(says node2 '[n for n in f["in_sync"] if n != f["server"]][0]')"
done
for pid in "${writers[@]}"; do wait "$pid" || fail "a writer saw an error"; done
cat "$out"/calls.* | python3 "$quota" judge $((12000 * 1024)) 50
same_as_a_walk

step "a file that was removed counts until it is closed, and then at once no more"
on node1 sh -c 'rm -r /cluster/many'
eventually 10 "all is given back" is_used user 1000 "0 0"
on node1 cfs quota set --user 1000 1M --files none
mkfifo "$out/until"
as node2 1000 sh -c 'exec 3>/cluster/own/open; rm /cluster/own/open; head -c 1M /dev/zero >&3; cat; exec 3>&-' <"$out/until" &
exec 5>"$out/until"
eventually 10 "it is full" is_used user 1000 "1048576 1"
as node3 1000 sh -c ': >/cluster/own/empty' || fail "a file without contents needs no block"
is_refused node3 1000 sh -c 'echo x >/cluster/own/empty' || fail "beyond the limit, by a file without a name"
exec 5>&-
wait $!
as node3 1000 sh -c 'head -c 1M /dev/zero >/cluster/own/empty' || fail "refused, though the file without a name is closed"
as node3 1000 sh -c 'rm /cluster/own/empty && head -c 1M /dev/zero >/cluster/own/again' || fail "refused right after rm"

step "owners change"
on node1 sh -c 'cd /cluster/own && head -c 8k /dev/zero >given && chown 1000 given' || fail "root cannot give a file to one who is full"
must_be "of user 1000" "$(used node1 user 1000)" "$((1048576 + 8192)) 2"
is_refused node2 1000 sh -c 'echo more >>/cluster/own/given' || fail "beyond the limit"
on node1 cfs quota set --group 1001 4k
must_fail "quota exceeded" on node1 setpriv --reuid 1000 --regid 1000 --groups 1000,1001 chgrp 1001 /cluster/own/again
on node1 sh -c 'rm /cluster/own/*'

step "a soft limit holds after a while, also for another server"
on node1 cfs quota grace 30s
from=$SECONDS
on node1 cfs quota set --user 1000 none --soft 100k
as node1 1000 sh -c 'head -c 200k /dev/zero >/cluster/own/soft' || fail "a soft limit may be exceeded"
as node1 1000 cfs quota show | grep -q '^user .* [0-9]*s ' || fail "cfs quota show does not tell of the grace"
kill_server
as node2 1000 sh -c 'head -c 5k /dev/zero >>/cluster/own/soft' || ((SECONDS - from >= 29)) || fail "refused before the time"
eventually 60 "it acts as a hard one" is_refused node3 1000 sh -c 'head -c 5k /dev/zero >>/cluster/own/soft'
on node1 cfs fs move root "$(says node1 '[n for n in f["in_sync"] if n != f["server"]][0]')"
as node1 1000 cfs quota show | grep -q '^user .* over .*FULL' || fail "cfs quota show does not say that it is over"
as node3 1000 sh -c 'truncate -s 50k /cluster/own/soft && head -c 5k /dev/zero >>/cluster/own/soft' || fail "refused below the limit"
on node1 cfs quota grace 7d

step "extended attributes are no way around a limit"
on node1 cfs quota set --user 1000 1M --soft none
# shellcheck disable=SC2016
must_fail "quota exceeded" as node2 1000 python3 -c '
import os
for i in range(100):
    os.setxattr("/cluster/own/soft", f"user.{i}", bytes(60000))'
on node1 rm /cluster/own/soft
eventually 10 "they go with the file" is_used user 1000 "0 0"

step "trees as people have them, and what is typed wrong"
on node1 mkdir "/cluster/my files"
must_be "a name with a space" "$(on node1 cfs quota set --tree "/cluster/my files" 1M)" "/cluster/my files: 1 MiB, holding 0 B in 1 file"
on node1 cfs quota show --tree "/cluster/my files" | grep -q '^tree /cluster/my files ' || fail "it is not shown by its name"
on node1 rmdir "/cluster/my files"
on node1 cfs quota set --tree /cluster 8G | grep -q '8 GiB, holding' || fail "a limit for all of the filesystem"
on node1 cfs quota show --tree /cluster | grep -q '^tree /cluster .* 8 GiB' || fail "it is not shown"
must_be "size by df" "$(df_says node3 size /cluster)" $((8 << 30))
on node1 cfs quota set --tree /cluster none
on node1 cfs quota set --default-user 20M
on node1 cfs quota show --user 4711 | grep -q ' 0 B .* 20 MiB' || fail "the default limit of one who has used nothing is not shown"
as node1 4711 cfs quota show | grep -q ' 20 MiB' || fail "nor to himself"
on node1 cfs quota set --default-user none
must_fail "the limit is missing" on node1 cfs quota set --user 1000
must_fail "above the hard one" on node1 cfs quota set --user 1000 1G --soft 2G
must_fail "no user 99999999999" on node1 cfs quota set --user 99999999999 1G
must_fail "has a unit" on node1 cfs quota grace 3
must_fail "no soft limit is exceeded" on node1 cfs quota grace 1h --user 1000
must_fail "no tree quota is set on this directory" on node1 cfs quota show --tree /cluster/own
must_fail "no filesystem home" on node1 cfs quota check --fs home
must_be "nothing wrong, as JSON" "$(on node1 cfs quota check --json)" "[]"

step "a limit for a directory that is in use"
on node1 mkdir -p /cluster/projects/x/deep/er
for node in node1 node2 node3; do
	# shellcheck disable=SC2016
	on $node sh -c 'for i in $(seq 300); do mkdir -p /cluster/projects/x/$0.$i; echo $i >/cluster/projects/x/$0.$i/f; done' $node &
	writers=("${writers[@]: -2}" $!)
done
sleep 1
on node2 cfs quota set --tree /cluster/projects/x 5M
for pid in "${writers[@]}"; do wait "$pid" || fail "a program in the directory saw an error"; done
must_be "in the tree" "$(used node1 tree projects/x)" "$((900 * 4096)) 1803"
must_be "size by df" "$(df_says node3 size /cluster/projects/x/deep)" 5242880
must_be "used by df" "$(df_says node3 used /cluster/projects/x/deep)" $((900 * 4096))
must_fail "quota exceeded" on node1 sh -c 'head -c 2M /dev/zero >/cluster/projects/x/deep/er/big'
must_fail "cross-device" on node1 ln /cluster/projects/x/node1.1/f /cluster/projects/f
on node1 mv /cluster/projects/x/node1.1 /cluster/projects/moved || fail "mv cannot leave the tree"
# Without the directory and its file, and with what there was room for of the big one.
has_files() { [[ $(used node1 "$1" "$2") == *" $3" ]]; }
eventually 10 "what mv took away counts no more" has_files tree projects/x 1802
must_be "what others see of it" "$(as node2 1000 cfs quota show | grep -c projects/x)" 1
on node1 chmod 711 /cluster/projects
seen=$(as node2 1000 sh -c 'cd /; cfs quota show; cfs quota report --json; cat /cluster/proc/cluster/cfs/root/quota')
[[ $seen != *projects/x* && $seen == *"tree (hidden)"* ]] || fail "others see of what they cannot list: $seen"
must_be "what those see who know its name" \
	"$(as node2 1000 sh -c 'cfs quota show --tree /cluster/projects/x; cd /cluster/projects/x; cfs quota show' | grep -c projects/x)" 2
on node1 chmod 700 /cluster/projects
must_be "what they see of what they cannot enter" "$(as node2 1000 cat /cluster/proc/cluster/cfs/root/quota | grep -c 'tree projects\|user 0')" 0
on node1 sh -c 'rm -r /cluster/projects/x'
eventually 10 "the limit goes with the directory" is_used tree projects/x ""

step "no name hides a tree, or reaches root's terminal"
on node1 sh -c 'mkdir /cluster/odd && cfs quota set --tree /cluster/odd 1M && mv /cluster/odd "/cluster/$(printf "odd\033\351")"'
must_be "in the table" "$(on node1 cfs quota report | grep -cF 'tree /cluster/odd\033\351')" 1
must_be "in JSON" "$(on node1 cfs quota report --json | grep -cF '"name": "/cluster/odd\\033\\351"')" 1
on node1 sh -c 'rmdir /cluster/odd*'

step "everything at once"
on node1 mkdir -p /cluster/churn/d0
on node1 cfs quota set --tree /cluster/churn 1G
writers=()
for node in node1 node2 node3; do
	on $node python3 "$quota" churn /cluster/churn "$churn" ${node#node} &
	writers+=($!)
done
sleep 2
on node2 cfs quota set --tree /cluster/churn/d0 10G
kill_server
on node2 cfs quota set --tree /cluster/churn/d0 none
for pid in "${writers[@]}"; do wait "$pid" || fail "one saw an error"; done
same_as_a_walk
lab kill "$(says node1 'f["server"]')" cfsd
eventually 30 "another one serves" on node2 ls /cluster >/dev/null
same_as_a_walk
rm -r "$out"
