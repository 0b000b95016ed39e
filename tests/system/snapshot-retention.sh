#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# No command lets the schedule remove a snapshot unasked, or takes the places that it needs.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

snapshot() { on node1 cfs snapshot "$@" </dev/null; }
must_print() { local out; out=$("${@:2}" 2>&1) && [[ $out == *"$1"* ]] || fail "${*:2} said: $out; expected to see: $1"; }
scheduled() { snapshot list "$1" --no-space | grep -o '^auto-[^ ]*' || true; }
has_two() { (($(scheduled "$1" | wc -l) >= 2)); }

lab up 1
for fs in held lower dropped; do
	on node1 cfs fs create $fs --at /cluster/$fs >/dev/null
	snapshot schedule $fs --minutely 30
done

step "what does not fit beside the schedule is refused"
for i in {1..8}; do snapshot create root "s$i" >/dev/null; done
must_fail "would be 128, and the limit is 127" snapshot schedule root --monthly 120
snapshot schedule root --monthly 119
must_fail "would have to give up 1" snapshot create root s9
eventually 30 "the schedule takes one" on node1 sh -c 'ls /cluster/.snapshots | grep -q ^auto-'
must_fail "would have to give up 1" snapshot hold root "$(scheduled root | tail -n 1)"
snapshot hold root s1
must_print "has to give up 1" snapshot create root s9 --force

for fs in held lower dropped; do eventually 150 "$fs has two snapshots" has_two $fs; done

step "a lower count names what it removes, and has removed it"
first=$(scheduled lower | sed -n 1p)
must_print "removed the snapshot $first" snapshot schedule lower --minutely 1
[[ $(scheduled lower) != *"$first"* ]] || fail "$first is still there"

step "a period that is left out costs no snapshot without --force, also after --off"
must_fail "would then remove auto-" snapshot schedule dropped --monthly 1
must_print "--minutely 30 no longer applies" snapshot schedule dropped --off
must_fail "would then remove auto-" snapshot schedule dropped --monthly 1
has_two dropped || fail "a refused command has removed a snapshot"
must_print "removed the snapshot auto-" snapshot schedule --force dropped --monthly 1

step "neither does the release of a hold"
first=$(scheduled held | sed -n 1p)
snapshot hold held "$first"
snapshot release held "$first"
snapshot hold held "$first"
snapshot schedule held --minutely 1
must_fail "would then remove $first" snapshot release held "$first"
must_print "removed the snapshot $first" snapshot release held "$first" --force

step "the status reports a schedule that has no place left, until it has one"
snapshot schedule lower --off
on node1 sh -ec 'cd /cluster/lower; cfs snapshot hold lower $(ls .snapshots)
	for i in $(seq $((126 - $(ls .snapshots | wc -l)))); do cfs snapshot create lower s$i; done' >/dev/null
snapshot schedule lower --minutely 1
# The schedule may have taken the last place first.
fill() { snapshot create lower last --force || snapshot hold lower "$(scheduled lower | tail -n 1)" --force; }
eventually 30 "all places are taken" fill
has_stopped() { [[ $(on node1 cfs status) == *"the snapshot schedule of lower has stopped"* ]]; }
eventually 150 "the status names the schedule" has_stopped
must_fail "" on node1 cfs status --check
snapshot remove lower s1
runs_again() { ! has_stopped; }
eventually 90 "the schedule continues" runs_again
