#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A path names a filesystem, FILESYSTEM@SNAPSHOT names a snapshot, and users list their snapshots.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

cfs() { on node1 timeout 60 cfs "$@"; }
as_ann() { on node1 setpriv --reuid=1234 --regid=1234 --clear-groups env HOME=/cluster/users/ann cfs "$@"; }
first_column() { awk 'NR > 1 && !NF { exit } NR > 1 { print $1 }' | xargs; }
snapshots() { cfs snapshot list --no-space "$1" | first_column; }
name_of() { cfs fs show "$1" | awk '$1 == "name" { print $2 }'; }

lab up 3
eventually 60 "all replicas are in sync" copies_in_sync node1 3
cfs fs create home --at /cluster/users
cfs fs create far --at /cluster/users/far --on node3
on node1 sh -ec 'cd /cluster/users; ln -s users ../link; mkdir -m 700 bob bob@work; mkdir /run/bound /run/old
	mount --bind bob /run/bound'

step "a path names its filesystem"
for path in /cluster/users /cluster//users/ /cluster/link /cluster/users/bob /cluster/users/far/.. /run/bound; do
	must_be "the filesystem of $path" "$(name_of $path)" home
done
must_be "the filesystem of the mount" "$(name_of /cluster)" root
on node1 env -C /cluster/users cfs fs set . ack=node
cfs fs move /cluster/users node1
cfs fs copies add /cluster/link node1
cfs fs lost-files /cluster/users/bob
[[ $(cfs scrub --status --json /cluster/users/bob || true) == *'"home"'* ]] || fail "the scrub is not of home"
must_be "a quota" "$(cfs quota set --user 1234 1G --fs /cluster/users | cut -d: -f1)" "1234 in filesystem home"
must_fail "No such file" cfs fs show /cluster/user
must_fail "not in a mounted filesystem" cfs fs show /etc

step "a change needs the path of the whole filesystem"
for command in "fs destroy --force --yes /cluster/users/bob" "fs set /run/bound copies=1" \
	"fs rename /cluster/users/bob x" "quota set --user 1234 1M --fs /cluster/users/bob" \
	"scrub --every never /cluster/users/bob" "snapshot rollback /cluster/users/bob@mon" \
	"snapshot send /cluster/users/bob mon" "snapshot schedule /cluster/users/bob --off" \
	"export /cluster/users/bob"; do
	# shellcheck disable=SC2086  # several words
	must_fail "lies in the filesystem home" cfs $command
done

step "FILESYSTEM@SNAPSHOT"
cfs snapshot create home@mon
on node1 install -d -o 1234 -m 700 /cluster/users/ann
cfs snapshot create /cluster/users@tue
cfs snapshot create /cluster/users/bob@work wed
must_be "the snapshots" "$(snapshots /cluster/users/bob)" "mon tue wed"
must_be "one snapshot" "$(snapshots home@tue)" tue
for words in "home@mon home@tue" "home@mon tue" "home @mon /cluster/users@tue"; do
	# shellcheck disable=SC2086  # several words
	must_be "the changes of $words" "$(cfs snapshot diff $words)" "$(cfs snapshot diff home mon tue)"
done
on node1 sh -c 'cfs snapshot send home@tue --since home@mon >/run/stream && test -s /run/stream'
must_fail "far@tue is not of the filesystem home" cfs snapshot remove home@mon far@tue
must_fail "leave out @mon" cfs snapshot receive home@mon
must_fail "no snapshot sun" cfs snapshot list home@sun
on node1 mount -t fuse.cfs -o fs=home,snapshot=mon cfs /run/old
must_fail "mounted snapshot" cfs fs destroy --force /run/old
on node1 umount /run/old

step "a snapshot with an @ in its name stays within reach"
cfs snapshot create home@home@wed
must_be "the snapshots" "$(snapshots home)" "mon tue wed home@wed"
cfs snapshot remove home home@wed
must_be "the snapshots" "$(snapshots home)" "mon tue wed"

step "a new name loses its filesystem, and a path names a snapshot"
must_be "the answer" "$(cfs snapshot create home home@thu --hold)" "home: took the snapshot thu"
must_be "the answer" "$(cfs snapshot release /cluster/users/.snapshots/thu)" "home: released the snapshot thu"
must_fail "name is missing" cfs snapshot remove /cluster/users/.snapshots/thu/ann
on node1 env -C /cluster/users cfs snapshot remove .snapshots/thu/
must_be "the snapshots" "$(snapshots home)" "mon tue wed"

step "an ordinary user"
sees_home() { [[ $(as_ann snapshot list) == *"tue "*" /cluster/users/ann/.snapshots/tue"* ]]; }
eventually 60 "the user's list has the home directory" sees_home
must_be "the snapshots with that home" "$(as_ann snapshot list home | first_column)" "tue wed"
must_be "those of a directory" "$(as_ann snapshot list /cluster/users | first_column)" "mon tue wed"
must_be "the JSON" "$(as_ann snapshot list home@wed --json |
	python3 -c 'import json, sys; print(*(s["path"] for s in json.load(sys.stdin)["filesystems"][0]["snapshots"]))')" \
	/cluster/users/ann/.snapshots/wed
must_fail "Permission denied" as_ann snapshot list /cluster/users/bob
must_fail "no filesystem hom" as_ann snapshot list hom
must_fail "root only" as_ann snapshot remove home@tue
for command in "snapshot create home" notify; do
	# shellcheck disable=SC2086  # several words
	said=$(as_ann $command 2>&1) && fail "an ordinary user can run cfs $command"
	[[ $said == *"run the command as root" ]] || fail "cfs $command said: $said"
done

step "the path of a filesystem whose server is dead"
lab kill node3
must_be "the filesystem" "$(name_of /cluster/users/far)" far
must_be "its neighbour" "$(name_of /cluster/users/bob)" home
