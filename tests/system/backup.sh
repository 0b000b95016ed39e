#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs backup sends a cluster in use to a second site over ssh, and restores it into a new cluster.
# A send that is interrupted, or meets another, leaves the earlier backups whole.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
requires_lab
for program in python3 jq ssh ssh-keygen setfattr; do requires_program $program; done
sshd=$(path_of sshd) || skip "needs the program sshd"
trap lab_cleanup EXIT

# node1 and node2 are the cluster, node3 is the second site, and node4 and node5 are new clusters.
vault=10.99.0.3
rsh="ssh -F /dev/null -i /run/key -p 2222 -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"
rsh+=" -o LogLevel=error -o BatchMode=yes"

start_own_cluster() # NUMBER NAME
{
	on "node$1" cfs init --name "$2" --address "10.99.0.$1" >/dev/null
	lab start "node$1"
}
start_vault()
{
	local node
	start_own_cluster 3 vault
	on node3 ssh-keygen -q -t ed25519 -N '' -f /run/key
	for node in node1 node4 node5; do
		on node3 cat /run/key | on $node sh -c 'umask 077; cat >/run/key'
	done
	on node3 usermod -p '*' root
	start_sshd node3 "$sshd" /run/key.pub
}
backup() { on "$1" cfs backup "$2" $vault --rsh "${RSH:-$rsh}" "${@:3}"; } # NODE SUBCOMMAND OPTION...
backups() { on node3 cfs backup list --json | jq -r '.backups[] | select(.complete) | .snapshot'; }
snapshots() { on "$1" cfs snapshot list "$2" --no-space --json | jq -r '.filesystems[0].snapshots[].name' | grep ^backup- || true; }
mode_of() { on "$1" cfs snapshot list "$2" --no-space --json | jq -r '.filesystems[0].mode'; }
job_is() { [[ $(on "$1" cfs job show "$2" --json | jq -r .state) == "$3" ]]; } # NODE JOB STATE

# All that a restore must keep of the files below DIRECTORY.
describe() # NODE DIRECTORY
{
	on "$1" env -C "$2" sh -c 'find . \( -name .jobs -o -name proc -o -name busy -o -name outside \) -prune -o \
		-type f -printf "%p %m %U %n %T@ " -exec cksum {} \; -exec getfattr -d {} \; -o -printf "%p %y %m %U %l\n" | sort'
}
settings() # NODE
{
	on "$1" cfs fs list --json | jq -c '.. | objects | select(has("path")) | [.name, .path]' | sort
	on "$1" cfs fs show inner --json | jq -c '[.copies, .ack]'
	on "$1" cfs quota report --json | jq -c '.[] | select(.bytes.hard or .files.soft) | [.filesystem, .type, .name, .bytes.hard, .files.soft]' | sort
	on "$1" grep '^user default' /cluster/proc/cluster/cfs/home/quota
	on "$1" cfs snapshot schedule home
	on "$1" cfs ip list
	on "$1" cfs notify list --json | jq -c '.. | objects | select(has("kind")) | [.name, .kind]'
	on "$1" cfs service list --json | jq -c '.. | objects | select(has("port")) | [.name, .address, .port]'
	on "$1" cfs fs rebuild-after
	on "$1" cfs balance status --json | jq -c .programs
	for job in web nightly stopped nobody/theirs; do on "$1" cfs job show $job --file; done
}
# A remote shell that passes on the first megabyte of each stream, and leaves the rest to COMMAND.
breaking_rsh() # NODE COMMAND
{
	on "$1" sh -c 'cat >/run/breaking; chmod +x /run/breaking' <<-END
		#!/bin/sh
		case "\$*" in
		*' receive '*) { head -c 1M; $2; } | $rsh "\$@" ;;
		*' send '*) $rsh "\$@" | { head -c 1M; $2; } ;;
		*) exec $rsh "\$@" ;;
		esac
	END
}

lab up 5 --no-start
lab start node1
lab start node2
start_vault
on node1 bash -e <<-'END' >/dev/null
	cd /cluster
	mkdir 'a b' && echo top >top && ln top link && ln -s top symlink && setfattr -n user.x -v y top
	cfs fs create home --at /cluster/home
	cfs fs create inner --at '/cluster/a b/inner' --copies 1
	cfs fs create deep --at /cluster/home/deep
	cfs fs create outside --at /cluster/outside --type shared --source bind:/etc/skel
	cfs fs set inner ack=copies
	mkdir home/ann home/busy && head -c 8M /dev/urandom >home/ann/big && chown -R 1500 home/ann
	echo inner >'a b/inner/file' && echo deep >home/deep/file && chmod 750 home/deep
	cfs quota set --fs home --user 1500 1G
	cfs quota set --fs home --default-user --soft-files 1000
	cfs quota grace 3d --fs home
	cfs quota set --tree home/ann 2G
	cfs quota set --cluster --group 1500 3G
	cfs snapshot schedule home --daily 5
	cfs ip add 10.99.0.70-10.99.0.79 --everybody
	cfs notify add hook webhook http://127.0.0.1:9/hook
	cfs service add site --address 10.99.0.80 --port 80 --nodes node2
	cfs fs rebuild-after 2h
	cfs balance add make
	cfs job add web --nodes node2 --wait -- sleep 1000000
	cfs job add nightly --calendar '2099-01-01 02:00' -- true
	cfs job add stopped -- sleep 1000000 && cfs job stop stopped
	cfs job add once --wait -- sh -c 'echo ran >>/cluster/once'
	setpriv --reuid nobody --regid nogroup --init-groups cfs job add theirs --calendar '2099-01-01 02:00' -- true
	cfs job add away --nodes node1 --after web -- sleep 1000000
END

if [[ -x $MINIO ]]; then
	step "some data is spread, and some is in a tier"
	minio_start
	on node1 cfs fs set root spread=on spread-after=1s >/dev/null
	minio_add_tier cold >/dev/null
	on node1 dd if=/dev/urandom of=/cluster/cold bs=1M count=8 iflag=fullblock conv=fsync status=none
	on node1 cfs fs set root cold-after=1s >/dev/null
	eventually 60 "the data is cold" tier_holds 7 0
	on node1 cfs fs set root cold-after=30d >/dev/null
else
	skip_scene "a backup of data in a tier" "needs MinIO"
fi

step "bad input"
must_fail "the host is missing" on node1 cfs backup send
must_fail "not for this subcommand" backup node1 send --files-only
must_fail "use up to 63 letters" backup node1 send --name 'a;b'
RSH=false must_fail "has failed" backup node1 send
RSH="$rsh -o ProxyCommand=false" must_fail "check that root can log in" backup node1 send
RSH="echo Welcome; $rsh" must_fail "keep its login scripts silent" backup node1 send
RSH='sh -c '\''shift; "$@"'\'' sh' must_fail "a node of this cluster" backup node1 send
must_be "the snapshots after these failures" "$(snapshots node1 root)" ""

step "a first send that is cut leaves no backup"
breaking_rsh node1 :
RSH=/run/breaking must_fail "was not sent" backup node1 send
must_be "the backups" "$(backups)" ""

step "a send while a program on another node writes"
on node2 sh -c 'cd /cluster/home/busy; i=0
	while [ ! -e /run/stop ] && [ $i -lt 3000 ]; do i=$((i + 1)); echo $i >$i; echo $i >new; mv new last; sleep 0.05; done' &
writer=$!
eventually 10 "the writer has begun" on node1 test -e /cluster/home/busy/last
backup node1 send
first=$(backups)
first_files=$(describe node1 /cluster)
on node3 sh -ec 'cd /cluster/.backups/cfs/home/busy; seq "$(cat last)" | while read -r i; do test "$(cat "$i")" = "$i"; done'
must_be "the snapshots that stay at home" "$(snapshots node1 root)" "$first"
! on node3 grep -qi "$(printf first-s3cret | od -An -tx1 | tr -d ' ')" /cluster/.backups/cfs/.catalog ||
	fail "the backup has the tier's secret"
must_fail "Permission denied" on node3 setpriv --reuid 1500 --regid 1500 --clear-groups ls /cluster/.backups/cfs

step "a second send is refused while one runs, and a killed one leaves the backup whole"
on node1 sh -c 'head -c 4M /dev/urandom >/cluster/home/ann/more; mv /cluster/top /cluster/renamed'
breaking_rsh node1 'case "$*" in *.home*) touch /run/stalled; sleep 200 ;; *) cat ;; esac'
on node1 setsid -w sh -c 'echo $$ >/run/group; exec cfs backup send "$0" --rsh /run/breaking' $vault &
sender=$!
eventually 30 "the send has stalled" on node1 test -e /run/stalled
must_fail "another cfs backup send is writing" backup node1 send
on node1 bash -c 'kill -9 -- -$(cat /run/group)'
! wait $sender || fail "the killed send has succeeded"
must_be "the backups" "$(backups)" "$first"
must_fail "is of this cluster" backup node1 restore

step "a drill restores that backup, although newer files have arrived"
start_own_cluster 5 drill
must_fail "those of another cluster" backup node5 send
on node5 touch /cluster/mine
must_fail "restore into a new cluster" backup node5 restore
on node5 rm /cluster/mine
must_fail "no such backup" backup node5 restore --snapshot nothing
backup node5 restore --files-only
must_be "the files of the drill" "$(describe node5 /cluster)" "$first_files"
must_be "the jobs of the drill" "$(on node5 cfs job list --json | jq '.jobs | length')" 0
lab kill node5

step "later sends have only the changes, and --keep drops old backups"
on node2 touch /run/stop
wait $writer
eventually 30 "the lock is free" on node3 flock -n /cluster/.backups/cfs/.lock true
on node1 cfs job add backup --dir / --nodes node1 --calendar '2099-01-01 02:00' -- cfs backup send $vault --keep 2 --rsh "$rsh"
on node1 cfs job restart --wait backup
said=$(on node1 cfs job logs backup)
must_be "the streams with changes only" "$(grep -c 'sending the changes since' <<<"$said")" 4
on node1 cfs snapshot remove home "$(snapshots node1 home)"
said=$(backup node1 send --keep 2)
[[ $said == *"home: sending all files"* ]] || fail "without its base, the send said: $said"
must_be "the number of backups" "$(backups | wc -l)" 2
must_be "the snapshots at the second site" "$(snapshots node3 cfs.home)" "$(backups)"
must_be "the list from afar" "$(backup node1 list)" "$(on node3 cfs backup list)"

step "a restore whose receiver is killed can be repeated"
start_own_cluster 4 node2
breaking_rsh node4 'case "$*" in *.home*) touch /run/stalled; sleep 200 ;; *) cat ;; esac'
on node4 setsid -w sh -c 'echo $$ >/run/group; exec cfs backup restore "$0" --rsh /run/breaking' $vault &
restorer=$!
eventually 30 "the restore has stalled" on node4 test -e /run/stalled
eventually 30 "a part has arrived" on node4 test -e /cluster/home/ann
on node4 bash -c 'kill -9 -- -$(cat /run/group)'
! wait $restorer || fail "the killed restore has succeeded"
must_be "the mode of home" "$(mode_of node4 home)" restoring
files=$(describe node1 /cluster) before=$(settings node1)
on node1 cfs service remove site
said=$(on node4 env TMPDIR=/nonexistent cfs backup restore $vault --rsh "$rsh" 2>&1) || fail "the restore said: $said"
[[ $said == *"the job away names the node node1"* ]] || fail "the restore said: $said"
must_be "the restored files" "$(describe node4 /cluster)" "$files"
must_be "the restored settings" "$(settings node4)" "$before"
eventually 30 "the job runs on the node of the same name" job_is node4 web running
for expected in stopped:stopped once:stopped away:waiting; do
	job_is node4 "${expected%:*}" "${expected#*:}" || fail "the jobs are: $(on node4 cfs job list)"
done
must_be "the runs of the job that had finished" "$(on node4 cat /cluster/once)" ran
on node4 sh -c 'echo new >/cluster/home/deep/new'
backup node4 restore 2>/dev/null
on node4 test -e /cluster/home/deep/new

step "the restored cluster continues the backups, and the old one is refused"
said=$(backup node4 send)
must_be "the streams with changes only" "$(grep -c 'sending the changes since' <<<"$said")" 4
on node3 test -e /cluster/.backups/cfs/deep/new
must_fail "those of another cluster" backup node1 send

step "a copy that is in use is not overwritten, and a backup without a snapshot is not restored"
on node3 sh -c 'cfs snapshot writable cfs.deep && echo mine >/cluster/.backups/cfs/deep/mine'
must_fail "cfs.deep is writable" backup node4 send
on node3 test -e /cluster/.backups/cfs/deep/mine
on node3 cfs snapshot remove cfs.deep "$(backups | tail -n 1)"
on node3 cfs backup list | grep -q INCOMPLETE || fail "the list hides the loss"
must_fail "has lost a snapshot" backup node4 restore
