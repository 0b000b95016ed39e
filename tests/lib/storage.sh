# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2016 # for the nodes' shells
#
# For the tests of packing and coding. Source it after functions.sh. The commands run on $here.

here=node1
cfs() { ON_LIMIT=240 on "$here" cfs "$@"; }
# An expression of Python over f, a row of cfs fs show --json.
field() { cfs fs show "$1" --json | python3 -c "import json, sys; f = json.load(sys.stdin); print($2)"; } # FILESYSTEM EXPRESSION
holds() { [[ $(field "$1" "$2") == True ]]; }
# The same over `shards`, the rows of the shard volumes. `sets` has those of each stripe set.
shards_say()
{
	cfs fs volumes --json | python3 -c "import json, sys
shards = [v for v in json.load(sys.stdin) if 'stripe' in v]
sets = [[v for v in shards if v['stripe']['set'] == s] for s in {v['stripe']['set'] for v in shards}]
print($1)"
}
shards_hold() { [[ $(shards_say "$1") == True ]]; }
await_health() { eventually "${1:-120}" "the cluster is healthy" cfs status --check >/dev/null; }
must_say() { local out; out=$("${@:2}" 2>&1) || true; grep -q -- "$1" <<<"$out" || fail "${*:2}: no $1 in: $out"; }
survives() { holds "$1" "f['data']['coded_faults'] == $2"; } # FILESYSTEM FAULTS

is_packed() { holds "$1" "f['spreading']['bytes'] >= $2 and not f['spreading']['busy']"; } # FILESYSTEM BYTES
is_coded() { holds "$1" "f['data']['coded'] == f['spreading']['bytes'] >= $2 and not f['spreading']['busy']"; } # FILESYSTEM BYTES

# Files of all sizes at which the layout changes, with 13 MB in all.
write_samples() # NODE DIRECTORY
{
	on "$1" python3 -c 'import os, random, sys
os.makedirs(sys.argv[1]); os.chdir(sys.argv[1])
for size in [1, 4096, 4097, 65537, 2**20, 2**20 + 1, 4 * 2**20 + 5000, *range(5000, 100000, 700)]:
    with open(f"f{size}", "wb", buffering=0) as f:
        data = random.randbytes(size)
        f.write(data[:size % 3 * 100]); f.write(data[size % 3 * 100:])
with open("sparse", "wb") as f:
    f.seek(300000); f.write(b"middle"); f.truncate(900000)' "$2"
	on "$1" cfs sync
}

# Reads through a new mount, which has nothing cached. The cksum of coreutils 9.1 would hide EIO.
sums_of() # NODE DIRECTORY, below the mount point
{
	ON_LIMIT=240 on "$1" sh -ec 'mount --mkdir -t fuse.cfs -o nosyncfs cfs /run/fresh 2>/tmp/fresh.log; trap "cd /; umount -R /run/fresh" EXIT
		cd "/run/fresh/$0"; find . -type f -exec md5sum {} + | sort -k 2' "$2"
}
must_have_sums() { [[ $(sums_of "$1" "$2") == "$3" ]] || fail "$2 reads wrong on $1"; } # NODE DIRECTORY SUMS

# The backing files of a filesystem's own replica, or of a data volume.
backing_files() { on "$1" find "/var/lib/cfs/fs/$2/data" -type f -size +0 ! -name '000000000000000[01]'; } # NODE ID
shard_volumes_on() { shards_say "*[10**9 + int(v['name'][6:]) for v in shards if v['server'] == '$1' and v.get('bytes')]"; }
shard_files_on() { local id; for id in $(shard_volumes_on "$1"); do backing_files "$1" "$id"; done; }

damage_shards() # NODE
{
	local file
	for file in $(shard_files_on "$1"); do on "$1" dd if=/dev/urandom of="$file" bs=100 seek=5 count=1 conv=notrunc status=none; done
}

has_voters() { [[ $(says "$here" "sum(n['voter'] for n in s['nodes'])") == "$1" ]]; }
kill_nodes()
{
	local node
	for node; do lab crash "$node"; done
	for node; do eventually 60 "$node is down" is_down "$node"; done
}
is_down() { [[ $(says "$here" "[n['state'] for n in s['nodes'] if n['name'] == '$1'][0]") == DOWN ]]; }
