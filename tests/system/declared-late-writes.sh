#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A run that CFS has given up changes no file after its successor has started. Its system calls
# were waiting in the mount, or its pages in the kernel, when the node was cut off or stalled.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 3
on node1 mkdir /cluster/w
# The first run makes each kind of change again and again. The second makes it once.
on node1 tee /cluster/w/writer.py >/dev/null <<'END'
import mmap, os, sys, threading, time

os.chdir(sys.argv[1])
is_first = not os.path.exists('first')
word = b'old\n' if is_first else b'new\n'
files = {name: os.open(name, os.O_RDWR | os.O_CREAT) for name in ('write', 'large', 'truncate', 'map', 'append')}
os.ftruncate(files['map'], 4)
page = mmap.mmap(files['map'], 4)

def write(): os.pwrite(files['write'], word, 0)
def large(): os.pwrite(files['large'], word * (1 << 20), 0)
def truncate(): os.ftruncate(files['truncate'], 0) if is_first else os.pwrite(files['truncate'], word, 0)
def store(): page[:] = word
def append():
    with open('append', 'ab' if is_first else 'wb') as f: f.write(word)
def rename():
    with open(word.decode().strip(), 'wb') as f: f.write(word)
    os.rename(f.name, 'rename')
def untouched():
    with open('untouched', 'ab') as f: f.write(word)
def repeat(change):
    while True:
        change()
        time.sleep(0.01)

changes = (write, large, truncate, store, append, rename)
for change in (*changes, untouched) if is_first else changes:
    change()
page.flush()
if not is_first:
    with open('untouched', 'rb') as f, open('seen', 'wb') as seen: seen.write(f.read())
for change in (*changes, untouched) if is_first else ():
    threading.Thread(target=repeat, args=(change,)).start()
with open('first' if is_first else 'second', 'w') as mark:
    os.fsync(mark.fileno())
time.sleep(1000)
END

is_up() { on "$asked" grep -q "$1.*UP" /cluster/proc/cluster/members; }
is_gone() { ! on "$1" pgrep -f writer.py >/dev/null; }
begin_cut() { lab cut "$node"; }
end_cut() { lab heal "$node"; }
begin_stall() { on "$node" pkill -STOP cfs; }
end_stall() { on "$node" pkill -CONT cfs; }

for ack in node copies; do
	on node1 cfs fs set root "ack=$ack" >/dev/null
	for fault in cut stall; do
		step "ack=$ack, $fault"
		name=$ack-$fault
		eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
		on node1 mkdir "/cluster/w/$name"
		job add "$name" --wait -- python3 writer.py "$name" >/dev/null
		eventually 20 "the first run writes" on node1 test -e "/cluster/w/$name/first"
		node=$(field "$name" node)
		asked=$(other_than "$node")
		"begin_$fault"
		eventually 30 "the second run has written" on "$asked" test -e "/cluster/w/$name/second"
		"end_$fault"
		eventually 30 "$node is back" is_up "$node"
		eventually 30 "the first run's processes are gone" is_gone "$node"
		# These report what the node has lost, once.
		on "$node" sh -c "cfs sync /cluster; cat /cluster/w/$name/*" >/dev/null 2>&1 || true
		for reader in "$asked" "$node"; do
			must_be "what $reader reads" "$(on "$reader" env -C "/cluster/w/$name" \
				sh -c 'for file in write large truncate map append rename; do echo $file $(sort -u $file); done' | xargs)" \
				"write new large new truncate new map new append new rename new"
		done
		on "$asked" cmp "/cluster/w/$name"/{untouched,seen} || fail "a file that the second run has only read has changed"
		job remove "$name" >/dev/null
	done
done
