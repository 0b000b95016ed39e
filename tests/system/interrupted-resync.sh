#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The last in-sync replica is lost for good while it resyncs another. That one still has every file
# that it had before, so the filesystem continues with it and reports the loss.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

client=node1
data_says() { says "$client" "[$1 for f in s['filesystems'] if f['name'] == 'data'][0]"; }
has() { [[ $(data_says "$1") == "$2" ]]; }	# EXPRESSION VALUE
is_copying() { lab log "$backup" | grep -q 'data: .* files and [1-9][0-9]* MiB fetched, .* waiting'; }
old_files() { on "$client" sh -c 'cd /cluster/data; find old -type f | sort | xargs md5sum'; }

lab up 3 --disk ext4:400m
eventually 60 "three replicas are in sync" copies_in_sync node1 3
# The resync that is interrupted must be the one that copies the large file.
on node1 cfs fs create data --at /cluster/data --copies 2 --spread off >/dev/null
eventually 60 "two replicas are in sync" has 'len(f["in_sync"])' 2
primary=$(data_says 'f["server"]')
backup=$(data_says '(set(f["members"]) - {f["server"]}).pop()')
client=$(printf 'node%s\n' 1 2 3 | grep -vxe "$primary" -e "$backup")
on "$client" sh -ec 'cd /cluster/data; mkdir old
	for i in 1 10 1000 100000; do seq $i >old/$i; done; seq 100000 >grown; cfs sync'
expected=$(old_files)

step "a replica falls behind, and its resync begins"
lab lose-power "$backup" --seed 0
lab kill "$backup"
on "$client" sh -ec 'cd /cluster/data; head -c 40M /dev/urandom >>grown; cfs sync'
on "$client" cfs fs set data rate=1M --no-wait >/dev/null
lab start "$backup"
eventually 60 "the resync is under way" is_copying

step "the source is lost"
lab kill "$primary"
eventually 30 "the source is given up" on "$client" cfs node remove --give-up "$primary" --yes
eventually 60 "the other replica is served" has 'f["server"]' "$backup"
lab kill "$client" mount.fuse.cfs
lab start "$client"
must_be "the files that it had" "$(old_files)" "$expected"
must_be "the old part of the file that was being fetched" \
	"$(on "$client" sh -c 'head -n 99000 /cluster/data/grown | md5sum')" "$(seq 99000 | md5sum)"
must_fail "Input/output error" on "$client" dd if=/cluster/data/grown of=/dev/null bs=1M
must_contain "the causes of the loss" "$(data_says 'f["loss"]["causes"]')" stale-replica
on "$client" sh -ec 'cd /cluster/data; rm grown; echo new >new; sync new'
