#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Rollback and receive under quotas, and when they are interrupted or overtaken by a writer.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

run() { on node1 env -C /cluster/home bash -eo pipefail -c "$1" </dev/null; }
must_print() { local out; out=$(run "$2" 2>&1) && [[ $out == *"$1"* ]] || fail "$2 said: $out; expected to see: $1"; } # TEXT COMMANDS
# The limit in KiB, and the files that count for the tree.
must_have() { must_be "the tree $1" "$(run "df --output=size,iused $1 | tail -n 1" | xargs)" "$2"; }
must_equal() { run "diff -r $1 .snapshots/$2"; } # DIRECTORY SNAPSHOT

lab up 1
for fs in home copy spare; do on node1 cfs fs create $fs --at /cluster/$fs >/dev/null; done

step "names come back across trees that are younger than the snapshot, and beyond limits"
run 'mkdir -p ann/dir/sub bob; touch ann/dir/sub/{1..20} ann/draft; echo x >ann/linked; ln ann/linked outside; ln ann/linked ann/twin
	head -c 2M /dev/urandom >ann/large; chown 1234 ann/large; touch bob/shared; ln bob/shared ann/shared
	cfs snapshot create home one; cfs snapshot send home one | cfs snapshot receive copy
	mv ann/dir bob; rm outside ann/{large,shared}
	for tree in {.,../copy}/{ann,bob}; do cfs quota set --tree $tree 1M --files 100; done
	cfs quota set --cluster --user 1234 100k
	mv ann/draft ann/final; cfs snapshot create home two' >/dev/null
run 'cfs snapshot send home two --since one | cfs snapshot receive copy'
must_equal ../copy two
must_have ../copy/bob "1024 24"
run 'cfs snapshot rollback home one'
must_equal . one
must_have ann "1024 27"
must_have bob "1024 1"
must_fail "quota exceeded" run 'head -c 8k /dev/zero >ann/more'
must_fail "cross-device" run 'ln ann/draft bob/draft'
run 'cfs quota check --fs home; cfs quota check --fs copy'

step "a removed directory comes back with its quota, and a newer directory's quota is named"
run 'rm -r bob; mkdir -p new/eve; cfs quota set --tree new/eve 3M --files 7' >/dev/null
said=$(run 'cfs snapshot rollback home two')
[[ $said == *"quota of new/eve has ended with the directory: 3"*"7 files"*"quota of bob is in force again: 1"* ]] || fail "it said: $said"
must_have bob "1024 24"
must_print "new/eve is in force again" "cfs snapshot rollback home $(grep -o 'before-rollback[^ ]*' <<<"$said")"
must_have new/eve "3072 1"

step "a directory that is replaced keeps the quota that its path had last"
run 'mkdir bob; cfs quota set --tree bob 5M --files 100; cfs snapshot rollback home two; cfs snapshot create home three'
must_have bob "5120 24"
must_print "bob is in force again" 'cfs snapshot send home three --since two | cfs snapshot receive copy'
must_have ../copy/bob "1024 24"

step "a quota that cannot come back is named"
must_print "bob had a tree quota and now has none" 'cfs quota remove --tree bob; rm -r bob; cfs snapshot rollback home three'

step "a receive that is killed before its first change leaves the filesystem writable"
# Only the first record of the stream fits into these bytes.
run 'cfs snapshot send home one >/tmp/one; mkfifo /tmp/slow
	cfs snapshot receive spare </tmp/slow & exec 3>/tmp/slow; head -c 80 /tmp/one >&3
	timeout 60 sh -c "until cfs snapshot list spare | grep -q read-only; do sleep 0.1; done"; kill -KILL $!'
eventually 30 "it is writable" run 'touch ../spare/f'

step "a receive does not roll back what was written while it read the stream"
run 'head -c 2M /dev/urandom >more; cfs snapshot create home four; cfs snapshot send home four --since three >/tmp/four'
must_fail "give --force" run '{ head -c -1 /tmp/four; cfs snapshot writable copy >&2; echo mine >../copy/late; tail -c 1 /tmp/four; } |
	cfs snapshot receive copy'
must_print mine 'echo more >>../copy/late; cat ../copy/late'
must_print mine 'cfs snapshot receive copy --force </tmp/four; cat ../copy/.snapshots/before-rollback-*/late'
must_equal ../copy four
