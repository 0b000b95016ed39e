# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# What the tests of cfs run --vm in the lab and in tests/guests share.

assemble_counter() # IMAGE
{
	as --32 -o "$1.o" "$CFS_SRCDIR/tests/lib/vm-counter.s"
	ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary -o "$1" "$1.o"
}

# No step is missing or repeated, and the guest has always found on its disk what it expected.
check_console()
{
	python3 - "${work:?}/console" <<-'END' || fail "the console of the guest"
		import re, sys
		lines = open(sys.argv[1], errors="replace").read().split("\n")
		steps = [int(line, 16) for line in lines if re.fullmatch("[0-9a-f]{4}", line)]
		assert "!" not in lines, "the guest's disk does not match its memory"
		assert steps and steps == list(range(steps[0], steps[0] + len(steps))), steps
	END
}

must_say() # TEXT COMMAND...
{
	local out
	out=$("${@:2}" 2>&1 </dev/null) || fail "${*:2} failed: $out"
	[[ $out == *"$1"* ]] || fail "${*:2} said: $out; expected to see: $1"
}
