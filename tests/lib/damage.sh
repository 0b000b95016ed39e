# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that damage file data in a lab. Source it after functions.sh.

# The file that holds the bytes of PATH in a replica. The top bits of st_ino name the filesystem.
backing_file() # NODE PATH
{
	local st_ino ino
	st_ino=$(on "$1" stat -c %i "$2")
	ino=$((st_ino & (1 << 44) - 1))
	printf '/var/lib/cfs/fs/%d/data/%02x/%016x\n' $(((st_ino >> 44) + 1)) $((ino & 255)) "$ino"
}

flip_byte() # NODE FILE OFFSET [MASK]
{
	on "$1" python3 -c 'import os, sys
fd, at, mask = os.open(sys.argv[1], os.O_RDWR), int(sys.argv[2]), int(sys.argv[3])
os.pwrite(fd, bytes([os.pread(fd, 1, at)[0] ^ mask]), at)' "$2" "$3" "${4:-1}"
}

# An expression of Python over f, the first filesystem in the output of cfs scrub --json, and r, its
# last scrub. The exit status of the command is `status`.
scrub_says() # NODE EXPRESSION [ARGUMENT...]
{
	local json status=0
	json=$(on "$1" cfs scrub --json "${@:3}") || status=$?
	python3 -c "import json, sys
status, f = $status, json.load(sys.stdin)['filesystems'][0]
r = f['scrub'] and f['scrub']['last']
print($2)" <<<"$json"
}

must_contain() # WHAT TEXT PART...
{
	local part
	for part in "${@:3}"; do [[ $2 == *"$part"* ]] || fail "$1 lacks \"$part\": $2"; done
}

# For `eventually`. A scrub that has missed a replica is worth repeating; one that has read all
# replicas must not leave damage.
scrub_is_clean() # NODE [FILESYSTEM...]
{
	local json verdict
	json=$(on "$1" cfs scrub --json --rate 1G "${@:2}") && return
	verdict=$(python3 -c 'import json, sys
report = json.loads(sys.stdin.read() or "{}")
print(any(f["scrub"] and (r := f["scrub"]["last"]) and r["complete"] and not f["error"] and
	r["blocks_lost"] + r["blocks_in_conflict"] + r["blocks_unrepaired"] + r["metadata_differences"]
	for f in report.get("filesystems", []) + report.get("data_volumes", [])))' <<<"$json")
	[[ $verdict == False ]] || fail "a scrub has left damage: $json"
	return 1
}

# The next two need a lab with --disk. The page cache keeps the right byte.
flip_beneath_cache() # NODE FILE OFFSET
{
	local at
	at=$(on "$1" "$CFS_BUILDDIR/tests/lib/faulty_disk" where "$2" "$3") &&
		on "$1" sh -c 'cat "$1" >/dev/null' sh "$2" &&
		lab disk "$1" flip "$at"
}

byte_on_disk() # NODE FILE OFFSET
{
	on "$1" dd if="$2" iflag=direct bs=4096 skip=$(($3 / 4096)) count=1 status=none |
		od -An -tu1 -j $(($3 % 4096)) -N 1
}
