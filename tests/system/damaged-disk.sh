#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A disk loses backing files, flips a bit or cannot be read. While there is a good copy, programs get the right bytes.
# The last copy gives EIO, never zeros, and cfsd lives on.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program mkfs.ext4
trap lab_cleanup EXIT

SIZE=1000000
has_three() { [[ $(on node3 cfs fs list) =~ node.,node.,node. ]]; }
in_sync() { eventually 60 "three copies are in sync" has_three; }
count_in_log() { lab log "$1" | grep -cE "$2" || true; }	# NODE PATTERN
has_logged() { (($(count_in_log "$1" "$2") > $3)); }		# NODE PATTERN COUNT-BEFORE
text() { (set +o pipefail; yes "$1" | head -c $SIZE); }
make_file() { text "$2" | on node3 sh -c "cat >$1/$2"; }	# DIRECTORY NAME
# The files 0 and 1 are the redo file and the intent log, which can have the same bytes.
backing() { on "${2:-node1}" grep -rlx "$1" /var/lib/cfs/fs --include='????????????????' --exclude='000000000000000[01]'; }	# TEXT [NODE]
is_right() { on node3 head -c $SIZE "/cluster/$1" | cmp - <(text "$2") || fail "$1 is wrong"; }	# NAME TEXT
drop_cached_tables() { on node1 sh -c 'sync -f /var/lib/cfs; for f in /var/lib/cfs/fs/*/meta/*.ldb; do dd if=$f iflag=nocache count=0 status=none; done'; }

restart() # NODE COMMAND...: runs COMMAND while its cfsd is down
{
	local back='root: (standby|serving) at epoch' before
	lab kill "$1" cfsd
	before=$(count_in_log "$1" "$back")
	"${@:2}"
	lab start "$1"
	eventually 60 "$1 is back" has_logged "$1" "$back" "$before"
	in_sync
}

damage_server() # NAME LENGTH
{
	step "the server's backing file is cut to $2 bytes: $1"
	make_file /cluster "$1"
	on node3 cfs sync
	on node3 cfs fs move root node2 >/dev/null
	on node1 truncate -s "$2" "$(backing "$1")"
	on node3 cfs fs move root node1 >/dev/null
}

has_text() { on "$1" cat "$(backing "$2" "$1")" 2>/dev/null | head -c $SIZE | cmp -s - <(text "$2"); }	# NODE NAME
is_restored() { eventually 60 "${2:-node1} has $1 again" has_text "${2:-node1}" "$1"; }		# NAME [NODE]

is_made_anew()
{
	eventually 60 "node1 has a new copy" has_logged node1 'root: complete at' "$copies"
	in_sync
}

lab up 3 --disk ext4:320m
in_sync
on node3 cfs fs create single --at /cluster/single --on node1 >/dev/null

step "backing files are removed"
make_file /cluster removed
make_file /cluster/single lost
make_file /cluster/single short
on node3 sh -c 'mkdir /cluster/single/many; cd /cluster/single/many; seq 1000 | xargs touch'
on node3 sh -c 'truncate -s 1M /cluster/single/sparse; echo data | dd of=/cluster/single/sparse bs=8k seek=1 conv=notrunc status=none'
on node3 cfs sync
on node3 cfs fs move root node2 >/dev/null
restart node1 on node1 sh -c "rm $(backing removed) $(backing lost); truncate -s -1 $(backing short)"
on node3 cfs fs move root node1 >/dev/null
is_right removed removed
has_logged node1 'backing file of inode [0-9]+ is gone or too short' 0 || fail "the log does not name the file"
is_restored removed

step "each replica has lost the bytes of another file"
for n in 1 2 3; do make_file /cluster "lacks$n"; done
on node3 cfs sync
for n in 1 2 3; do on node$n truncate -s 0 "$(backing "lacks$n" node$n)"; done
for n in 2 3 1; do
	on node3 cfs fs move root node$n >/dev/null
	on node$n cat "/cluster/lacks$n" | cmp - <(text "lacks$n") || fail "lacks$n is wrong"
	is_restored "lacks$n" node$n
done

step "the last copy"
must_fail "Input/output error" on node2 sh -c 'cat /cluster/single/lost >/dev/null'
must_fail "Input/output error" on node2 cp /cluster/single/short /cluster/single/copy
on node2 sh -c 'echo more >>/cluster/single/short'
must_fail "Input/output error" on node1 sh -c 'cat /cluster/single/short >/dev/null'
must_be "a file with holes" "$(on node2 sh -c "tr -d '\\0' </cluster/single/sparse")" data
on node2 sh -c 'seq 9999 >/cluster/single/short'
must_be "a file that was written anew" "$(on node1 tail -n 1 /cluster/single/short)" 9999

damage_server copied 500000
on node3 cp /cluster/copied /cluster/copy
is_right copy copied

damage_server appended 0
on node3 sh -c 'echo more >>/cluster/appended'
is_restored appended
is_right appended appended

damage_server resynced $((SIZE - 1))
restart node2 on node2 rm -r /var/lib/cfs/fs/1
is_restored resynced
on node3 cfs fs move root node2 >/dev/null
is_right resynced resynced

step "a bit flips in a name, in the middle of a directory"
# The names go into one large table, of which opening the store reads and caches only a part.
on node3 sh -c 'mkdir /cluster/many; cd /cluster/many; seq 1000 | xargs touch 5-QzXwVkJy'
on node3 cfs sync
restart node1 true
on node1 python3 -c 'import glob, os, sys
for table in glob.glob("/var/lib/cfs/fs/1/meta/*.ldb"):
    at = open(table, "rb").read().find(b"QzXwVkJy")
    if at >= 0:
        sys.exit(os.pwrite(os.open(table, os.O_WRONLY), b"P", at) != 1)
sys.exit("no table has the name")'
copies=$(count_in_log node1 'root: complete at')
on node3 cfs fs move root node1 >/dev/null
must_be "the number of names" "$(on node2 ls /cluster/many | wc -l)" 1001
is_made_anew
on node3 rm /cluster/many/5-QzXwVkJy

step "tables cannot be read"
restart node1 true
on node3 cfs fs move root node1 >/dev/null
on node3 stat /cluster/single >/dev/null
cfsd=$(on node1 pidof cfsd)
drop_cached_tables
lab disk node1 fail read
must_fail "Input/output error" on node2 ls -l /cluster/single/many
must_be "the number of names" "$(on node2 ls /cluster/many | wc -l)" 1000
[[ $(says node3 'f["server"]') != node1 ]] || fail "node1 has not handed over"
has_logged node1 '\.ldb: read failed: Input/output error' 0 || fail "the log does not name the table"
must_be "the pid of cfsd" "$(on node1 pidof cfsd)" "$cfsd"
lab disk node1 mend
must_be "the number of names in the last copy" "$(on node2 ls /cluster/single/many | wc -l)" 1000
in_sync
