#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# CI's fixed tests and the shares together have each system test once, and the summary of ./check
# counts the scenes that tests leave out.
export CFS_PLAIN_PATHS=1	# no node needs to see the checkout
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/results.sh"
top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT

share() { "$CFS_SRCDIR/tests/share" "$@"; }
tests_in() { make -s -C "$CFS_BUILDDIR" "print-$1-tests" | tr -s ' ' '\n' | sort -u; }

shares=$(share --all)
{ cut -d ' ' -f 2 <<<"$shares"; tests_in ci; } | sort | diff <(tests_in system) - ||
	fail "these tests have no turn, or two"
must_be "the shares" "$(cut -d ' ' -f 1 <<<"$shares" | uniq | xargs)" "$(seq -s ' ' 10)"
must_be "this commit's share" "$(share)" "$(sed -n "s/^$(share --number) //p" <<<"$shares")"
for number in 0 11 x; do must_fail "use 1 to 10" share "$number"; done

mkdir "$top/build"
touch -d yesterday "$top/start"
echo ':test-result: PASS' | tee "$top"/build/{whole,partial}.trs >/dev/null
echo "onall: skipped node3" >"$top/build/whole.log"
{ skip_scene "an editor" "needs vi"; skip_scene "a ring" "needs io_uring"; } 2>"$top/build/partial.log"
collect "$top/start" "$top/build" >"$top/summary"
must_be "the counts" "$passed $failed $skipped" "2 0 2"
must_be "the summary" "$(xargs <"$top/summary")" \
	"skipped: 1 in partial: a ring: needs io_uring skipped: 1 in partial: an editor: needs vi"
