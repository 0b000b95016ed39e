#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The synopses of the man pages are those of cli/grammar/commands.def. --update rewrites them.
cd "${CFS_SRCDIR:-$(dirname "$0")/../..}" || exit 2
cfs=${CFS_BUILDDIR:-build}/cli/cfs
[[ -x $cfs ]] || { echo "skipped: no $cfs"; exit 77; }
synopses=$("$cfs" --synopses) || exit 1

roff() # PAGE: its synopses, those of its own command first. Placeholders are italic, and the other words bold.
{
	awk -F '\t' -v page="$1" '$1 == page {
		gsub(/ \[/, "\t[", $2)
		nr = split($2, parts, "\t")
		line = parts[1]
		for (i = 2; i <= nr; i++) {
			if (length(line parts[i]) >= 71) {
				print line
				line = "   "
			}
			line = line " " parts[i]
		}
		print line
	}' <(grep -w "cfs ${1#cfs-}" <<<"$synopses"; grep -vw "cfs ${1#cfs-}" <<<"$synopses") |
		LC_ALL=C sed -E 's/[A-Z][A-Z-]*/{&}/g; s/[a-z-]+( [a-z-]+)*/\\fB&\\fP/g
			s/(\{[A-Z]*)\\fB-\\fP/\1-/g; s/\{/\\fI/g; s/\}/\\fP/g; s/-/\\-/g'
}

bad=0
while read -r page; do
	file=man/$page.1
	wanted=$(sed '/^\.SH SYNOPSIS/q' "$file"; echo .nf; roff "$page"; sed -n '/^\.SH SYNOPSIS/,$p' "$file" | sed -n '/^\.fi/,$p')
	if [[ $(grep -A1 '^\.SH SYNOPSIS' "$file") != *.nf ]]; then
		echo "$file: the synopsis must stand between .nf and .fi"
		bad=1
	elif [[ ${1:-} == --update ]]; then
		printf '%s\n' "$wanted" >"$file"
	elif ! diff "$file" - <<<"$wanted"; then
		echo "$file: build cfs, and run tests/lint/synopses.sh --update"
		bad=1
	fi
done < <(cut -f 1 <<<"$synopses" | sort -u | grep -vx -- -)
exit "$bad"
