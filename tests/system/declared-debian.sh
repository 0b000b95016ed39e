#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs job apply takes each unit that Debian ships for 20 servers, or names every line to change.
# Without those lines, it takes the unit. It never takes a line that sets up a sandbox.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
UNITS=/var/lib/cfs-deps/units
[[ -d $UNITS ]] || skip "needs the unit files of Debian's servers (./install-deps --programs)"
trap lab_cleanup EXIT

applies() { said=$(on node1 cfs job apply --dry-run "/tmp/$1" 2>&1 </dev/null); } # NAME

# Does what the messages ask for: it changes a prefix or a specifier, and removes any other line.
edit() # NAME
{
	local script
	script=$(sed -En "s|^cfs job: /tmp/$1:([0-9]+): ExecStart: .*|\\1s/=[-+!@:]*/=/;\\1s/%//g|p; t
		s|^cfs job: /tmp/$1:([0-9]+): .*|\\1s/^.*[^\\\\]\$/#/|p" <<<"$said")
	[[ $script ]] || fail "no line of $1 is named: $said"
	on node1 sed -i "$script" "/tmp/$1"
}

lab up 1
nr_units=0 nr_taken=0
for unit in "$UNITS"/*.service; do
	name=${unit##*/} rounds=0
	grep -q '^ExecStart=' "$unit" || continue # It only orders other units.
	# One line for each setting.
	sed -e ':a' -e '/^[^#].*\\$/{N; s/\\\n/ /; ba}' "$unit" | on node1 tee "/tmp/$name" >/dev/null
	until applies "$name"; do
		((rounds++ < 4)) || fail "$name is still refused: $said"
		echo "$said"
		edit "$name"
	done
	nr_units=$((nr_units + 1)) nr_taken=$((nr_taken + !rounds))
	! on node1 grep -E '^(Protect|Private|Restrict|SystemCall|Capability|NoNewPriv)[A-Za-z]*=' "/tmp/$name" </dev/null |
		grep -Ev '=(no|false|off)$' || fail "$name keeps a line of its sandbox"
done
((nr_units >= 20)) || fail "there are only $nr_units units"
step "$nr_taken of $nr_units units are taken as they are"
