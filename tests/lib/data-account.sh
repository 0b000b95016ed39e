# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that ask node1 where a filesystem's data is. Source it after functions.sh.

cfs() { ON_LIMIT=180 on node1 cfs "$@"; }
field() { cfs fs show "$1" --json | python3 -c "import json, sys; f = json.load(sys.stdin); print($2)"; }
holds() { [[ $(field "$1" "$2") == True ]]; }
must_say() { local out; out=$("${@:2}" 2>&1) || true; grep -q -- "$1" <<<"$out" || fail "${*:2}: no $1 in: $out"; }
await_health() { eventually 90 "the cluster is healthy" cfs status --check >/dev/null; }
status_says() { [[ $(cfs status --check) == *"$1"* ]]; }
