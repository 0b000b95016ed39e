# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that turn spreading on for files that exist. Source it after damage.sh.

start_spreading() # NODE FILESYSTEM
{
	local more=()
	[[ -z ${CFS_LAB_CODE:-} ]] || more=(class=ssd data-class=ssd pack=on pack-after=1s "code=$CFS_LAB_CODE" code-after=1s)
	on "$1" cfs fs set "$2" spread-after=1s spread=on "${more[@]}" >/dev/null
}

spread_bytes() # NODE FILESYSTEM
{
	on "$1" cfs fs show "$2" --json |
		python3 -c 'import json, sys; print(json.load(sys.stdin).get("spreading", {}).get("bytes", 0))'
}

# True if the replica on NODE has only the file's first MiB left. A partial last block stays, as zeros.
has_spread() # NODE BACKING-FILE
{
	on "$1" python3 -c 'import sys
sys.exit(bool(open(sys.argv[1], "rb").read()[1 << 20:].strip(b"\0")))' "$2"
}

# The file must have a replica on each NODE, and the first of them a mount.
await_spread() # PATH NODE...
{
	local node file
	file=$(backing_file "$2" "$1")
	for node in "${@:2}"; do eventually 30 "$1 has left the replica on $node" has_spread "$node" "$file"; done
}

must_read_as() # NODE PATH ORIGINAL
{
	on "$1" dd if="$2" iflag=direct bs=1M status=none | cmp - "$3" || fail "$2 has changed, read on $1"
}

# ---- for a test that NAME-spread.sh runs again, with CFS_LAB_SPREAD=1 ----

is_spread_run() { [[ ${CFS_LAB_SPREAD:-} == 1 ]]; }
has_spread_more_than() { (($(spread_bytes "$1" "$2") > $3)); } # NODE FILESYSTEM BYTES

# Each filesystem must have a file of 2 MiB or more.
spread_if_asked() # NODE FILESYSTEM...
{
	local fs
	is_spread_run || return 0
	for fs in "${@:2}"; do
		start_spreading "$1" "$fs"
		eventually 60 "$fs has data on data volumes" has_spread_more_than "$1" "$fs" 0
	done
	eventually 60 "the data volumes are in sync" data_volumes_in_sync "$1"
}

data_volumes_in_sync() # NODE
{
	[[ $(says "$1" 'all(v["server"] and len(v["in_sync"]) == len(v["members"]) for v in s["data_volumes"])') == True ]]
}
