#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Input as people type it gives the same result as the clean form, or a message that names the cause.
# shellcheck disable=SC2016  # The nodes' shells expand these.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

must_say() # TEXT COMMAND...
{
	local out
	out=$("${@:2}" 2>&1 </dev/null) || fail "${*:2} failed: $out"
	[[ $out == *"$1"* ]] || fail "${*:2} said: $out; expected to see: $1"
}
as_nobody() { on node1 setpriv --reuid=65534 --regid=65534 --clear-groups "$@"; }
write() { on node1 bash -c 'printf "$1" >"$2"' bash "$1" "/cluster/proc/$2"; }	# FORMAT FILE
must_explain() # TEXT FORMAT FILE
{
	! write "$2" "$3" 2>/dev/null || fail "$3 accepts $2"
	must_say "$1" on node1 cat "/cluster/proc/${3%/*}/error"
}
start_sleeper='cd /cluster; setsid sleep 1000 >/dev/null 2>&1 </dev/null & echo $!'
is_asleep() { [[ $(on node1 cat "/proc/$1/comm") == sleep ]]; }
where() { on node1 cat "/cluster/proc/$pid/where"; }
flags() { on node1 findmnt -no VFS-OPTIONS /run/m; }

lab up 2
eventually 60 "both replicas are in sync" copies_in_sync node1 2

step "sizes, counts and times"
must_say "10 GiB, soft 8 GiB, 3,210 files" on node1 cfs quota set --user 1000 "10 GiB" --soft 8 GiB --files 3,210
must_say "9.1 GiB" on node1 cfs quota set --user 1000 9.1 GiB
must_say "filesystem root: soft limits may be exceeded for 1h 30m" on node1 cfs quota grace 1h 30m
must_say "for 30m" on node1 cfs quota grace 30min
must_say "of files may be exceeded for 2d" on node1 cfs quota grace --files 2d 12h
must_say "10 MiB a second" on node1 cfs fs set root rate=10 MiB
must_say "20 MiB a second" on node1 cfs fs set root "rate=20 MiB a second"
on node1 cfs node drain --undo --deadline 1h 30m NODE2
write 'User 1001 - 2 GiB - 1k\r\n' cluster/cfs/root/quota
must_say "user 1001 0 2147483648 0 1000 " on node1 cat /cluster/proc/cluster/cfs/root/quota

step "a time without a unit"
must_say "--every 700000 has no unit, so it means 700000 seconds (8d 2h)" on node1 cfs scrub --every 700000
must_say "--ttl 7 has no unit, so it means 7 seconds;" on node1 cfs token --ttl 7
must_say "--wait=1 has no unit, so it means 1 second;" on node1 cfs upgrade --wait=1
must_say "rebuild-after 900 has no unit" on node1 cfs fs rebuild-after 900
must_say "spread-after=30 has no unit" on node1 cfs fs set root spread-after=30
must_say "--every 3600 has no unit" on node1 env -C /cluster cfs job add hourly --every 3600 true
on node1 cfs job remove hourly
must_be "the remarks on times with a unit" \
	"$(on node1 sh -c 'cfs scrub --every 7 days && cfs fs set root spread-after=30 min copies=3' 2>&1 >/dev/null)" ""

step "negative and huge numbers"
must_fail "-5G: a number cannot be negative" on node1 cfs quota set --user 1000 -5G
must_fail "too large" on node1 cfs quota set --user 1000 99999999 TiB
must_fail "too long" on node1 cfs quota grace 99999999999d
must_fail "too long" on node1 cfs checkpoint --every 99999999999h 1 /cluster/x
must_fail "--keep -1: give a number from 1" on node1 cfs checkpoint --every 1h 30m --keep -1 1 /cluster/x
must_fail "--keep 4294967297: give" on node1 cfs checkpoint --every 30min --keep 4294967297 1 /cluster/x
must_fail "give a number from 1" on node1 cfs init --max-nodes -18446744073709551615

step "numbers that can be read in two ways"
must_fail "100.000: the point could" on node1 cfs quota set --user 1000 --files 100.000
must_fail "100 000: write the number without blanks" on node1 cfs quota set --user 1000 --files 100 000
must_fail "means bits" on node1 cfs fs set root rate=100Mb/s
must_fail "1h30: the last number has no unit" on node1 cfs scrub --every 1h30
must_explain "the point could" 'user 1001 - - - 100.000\n' cluster/cfs/root/quota
must_explain "write TYPE ID" 'user 1001 - - - 100 000\n' cluster/cfs/root/quota
must_explain "write TYPE ID" 'user 1001 - - - 100 KiB\n' cluster/cfs/root/quota
write '\357\273\277user 1001 - - - 2k\r\n' cluster/cfs/root/quota
must_say "user 1001 0 2147483648 0 2000 " on node1 cat /cluster/proc/cluster/cfs/root/quota

step "the choice of a profile"
printf '[%s]\naws_access_key_id=a\naws_secret_access_key=b\naws_session_token=c\n' home work | on node1 tee /run/keys >/dev/null
add_tier() { on node1 cfs tier add cold s3://b --endpoint http://127.0.0.1:9000 --credentials /run/keys "$@"; }
must_fail "several profiles (home, work): choose one with --profile" add_tier
must_fail "session token" add_tier --profile work
must_fail "add --credentials" on node1 cfs tier set cold --profile work

step "node names and lists"
on node1 cfs fs create a --at /cluster/a/ --on "Node1, node2.example.org" --server NODE2
must_be "the server" "$(on node1 cat /cluster/proc/cluster/cfs/a/server)" node2
eventually 60 "node1 has a replica" on node1 grep -q "node1 in-sync" /cluster/proc/cluster/cfs/a/copies
write ' NODE1.example.org\r\n' cluster/cfs/a/server
must_be "the server" "$(on node1 cat /cluster/proc/cluster/cfs/a/server)" node1
write ' 2\r\n' cluster/cfs/a/copies
write 'Add NODE2\r\n' cluster/cfs/a/copies
must_say "names node1 more than once" on node1 cfs fs create twice --at /cluster/twice --on node1,Node1
must_be "the node of a job" "$(on node1 cfs run --node Node2.example.org hostname)" node2
must_fail "cfs run --node node2" on node1 cfs run node2 hostname
must_fail "pid 99999: there is no such process" on node1 cfs migrate 99999 node2
on node2 ip address add 10.99.0.9/24 dev eth0
must_fail "another letter case" on node2 cfs join 10.99.0.1 "$(on node1 cfs token)" \
	--name NODE1 --address 10.99.0.9:7490 --no-check --state-dir /run/twin

step "the control files of a process"
pid=$(on node1 sh -c "$start_sleeper")
eventually 30 "the process sleeps" is_asleep "$pid"
write ' 5 \r\n' "$pid/nice"
must_be "the nice value" "$(on node1 cut -d' ' -f19 "/proc/$pid/stat")" 5
write "0X$(on node1 cat "/cluster/proc/$pid/affinity")\\r\\n" "$pid/affinity"
write 'sigcont\r\n' "$pid/signal"
on node1 sh -c "cd /cluster && cfs checkpoint $pid one/ && test -e one/signature"
write '/cluster/two/ \r\n' "$pid/checkpoint"
on node1 test -e /cluster/two/signature
write ' Node2.example.org\r\n' "$pid/goto"
must_be "where" "$(where)" node2
on node1 cfs migrate "$pid" HOME
must_be "where" "$(where)" node1

step "the reason of a failed write"
must_explain 'goto: "node9": there is no node node9' 'node9\r\n' "$pid/goto"
must_be "what another user reads" "$(as_nobody cat "/cluster/proc/$pid/error" /cluster/proc/cluster/errors)" ""
must_say '/goto: "node9": there is no node' on node1 cfs errors
write 'node1\n' "$pid/goto"
must_be "the reason after a success" "$(on node1 cat "/cluster/proc/$pid/error")" ""
must_explain "without a dash" '%s-9\n' "$pid/signal"
must_explain "absolute path" 'here\n' "$pid/checkpoint"
must_explain "there is no node x" 'add x\n' cluster/cfs/a/copies
must_explain "from 1 to 8" '99999999999999999999\n' cluster/cfs/a/copies
must_explain "not negative" 'user 1000 - -1 - -\n' cluster/cfs/a/quota
# Only the node of the process knows this reason.
must_explain "/cluster/one" '/cluster/one\n' "$pid/checkpoint"
must_say "$(on node1 cfs checkpoint "$pid" /cluster/one 2>&1 | cut -d' ' -f3-)" on node1 cat "/cluster/proc/$pid/error"
own=$(as_nobody sh -c "$start_sleeper")
! as_nobody sh -c "printf 'x\\377' >/cluster/proc/$own/goto" 2>/dev/null || fail "goto accepts x"
must_be "the user's own reasons" \
	"$(as_nobody cfs errors --json | python3 -c 'import json, sys; print(*(e["reason"][:7] for e in json.load(sys.stdin)))')" '"x\377"'
must_be "what root reads" "$(on node1 cat "/cluster/proc/$own/error")" ""

step "CRLF line ends"
must_say "root" on node1 cfs fs list $'\r'
on node1 cfs fs create crlf$'\r' --at /cluster/crlf$'\r'
on node1 test -d /cluster/crlf -a -d /cluster/proc/cluster/cfs/crlf
must_say "warning: the last argument ends in a carriage return" on node1 sh -c 'cfs run true "$0" 2>&1 >/dev/null' x$'\r'
must_be "a job's argument" "$(on node1 cfs run echo x$'\r' 2>/dev/null)" x$'\r'
must_fail "ends in a carriage return" on node1 cfs job add crlf sleep 5$'\r'
hook=/etc/cfs/hooks.d/pre-move/crlf
on node1 sh -c "mkdir -p ${hook%/*}; printf '#!/bin/sh\r\nexit 0\r\n' >$hook; chmod 755 $hook"
must_fail "$hook it has CRLF line ends" on node1 cfs-hooks
must_fail "it has CRLF line ends" on node1 cfs migrate --dry-run "$pid" node2
must_fail "$hook: it has CRLF line ends" on node1 cfs run "$hook"
must_fail "$hook: it has CRLF line ends" on node1 cfs job add crlf "$hook"
on node1 rm "$hook"
must_fail "begins with a byte order mark" on node1 unshare --mount sh -c \
	'mount -t tmpfs none /etc/default && printf "\357\273\277CFSD_OPTIONS=\r\n" >/etc/default/cfsd && cfsd --state-dir /run/none'

step "names that are not UTF-8"
must_fail "--name in UTF-8" on node1 cfs init --name $'caf\351' --state-dir /run/latin
must_fail "--cluster in UTF-8" on node1 cfs init --cluster $'caf\351' --state-dir /run/latin
on node1 mkdir $'/cluster/caf\351'
must_fail "it is not UTF-8" on node1 env -C $'/cluster/caf\351' cfs job add latin true
on node1 env -C /cluster cfs job add latin --restart no $'/cluster/caf\351/missing'
names_it() { on node1 "$@" --json | python3 -m json.tool | grep -F 'caf\\351' >/dev/null; }
eventually 30 "the job's failure is listed" names_it cfs job list
eventually 30 "the status has it" names_it cfs status
on node1 cfs job remove latin

step "mount sources"
on node1 mkdir /run/m
must_fail "fs=NAME" on node1 mount -t fuse.cfs node1:/a /run/m
! on node1 findmnt /run/m || fail "a mount is left"
must_say "mounting filesystem a" on node1 mount -t fuse.cfs -o fs=a node1:/a /run/m
on node1 umount /run/m
must_say "mounting filesystem root" on node1 mount -t fuse.cfs node1:/ /run/m
on node1 umount /run/m

for type in nosyncfs defaults; do
	step "mount options and remount, with $type"
	on node1 mount -t fuse.cfs -o "$type,lazytime,nosymfollow,iversion,mand,X-a.b, noexec,soft=2min" my:label /run/m
	[[ $(flags) == rw,*noexec*nosymfollow* ]] || fail "the flags are $(flags)"
	must_fail "is busy" on node1 sh -c 'exec 3>/run/m/open; mount -o remount,ro /run/m'
	on node1 sh -c "echo $type >/run/m/file && mount -o remount,ro /run/m"
	[[ $(flags) == ro,*noexec* ]] || fail "the flags are $(flags)"
	must_fail "Read-only" on node1 touch /run/m/new
	must_be "the file" "$(on node2 cat /cluster/file)" "$type"
	must_fail "ack=copies cannot be changed" on node1 mount -o remount,rw,ack=copies /run/m
	on node1 mount -o remount,rw,exec /run/m
	[[ $(flags) == rw,* && $(flags) != *noexec* ]] || fail "the flags are $(flags)"
	on node1 touch /run/m/new
	on node1 umount /run/m
done

step "remount of an entry in fstab"
on node1 unshare --mount sh -ec 'echo "cfs /run/m fuse.cfs _netdev,nofail,ack=copies,retry=60 0 0" >/run/fstab
	mount --bind /run/fstab /etc/fstab
	mount /run/m
	mount -o remount,ro /run/m
	findmnt -no VFS-OPTIONS /run/m | grep ^ro
	umount /run/m'
