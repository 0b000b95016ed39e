#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Checks that every source folder uses only the folders below it, by its #include lines and by
# the undefined symbols of its objects, and that no folder grows too large. A header named
# *_internal.h is for its own folder. No part below cli may run the cfs command, and cli may
# include no header of cfsd itself.
# The tree must have been built. With --includes the script skips the symbols and needs no build.
set -o pipefail

# The layers, from the top down. A line that is not indented starts a part and names the other
# parts that it may use. The indented lines list the part's folders: a folder may use the folders
# on later lines, but not those on its own line.
layers='
cli: backup cfsd fuse procfs-cluster migrate vip shm fs cluster wire common
	cli
	cli/backup cli/up cli/top cli/openssi cli/node cli/complete
	cli/monitor cli/notify
	cli/fs
	cli/quota cli/job cli/snapshot
	cli/recovery
	cli/process
	cli/service cli/shm cli/tier
	cli/cluster
	cli/status
	cli/lib
	cli/grammar
backup: cfsd fs cluster wire common
	backup
cfsd: fs cluster wire common
	cfsd
	cfsd/external cfsd/tier
	cfsd/service
	cfsd/snapshot cfsd/objects
	cfsd/quota
	cfsd/clients
	cfsd/replica
	cfsd/volume
	cfsd/core
	cfsd/repair cfsd/readonly cfsd/disks
	cfsd/store
	cfsd/disk
fuse: fs cluster wire common
	fuse
	fuse/ops
	fuse/snapshot
	fuse/request
	fuse/delegation
	fuse/coherence fuse/objects
	fuse/state
	fuse/cache
	fuse/restart
	fuse/session
	fuse/kernel
procfs-cluster: cluster wire common
	procfs-cluster/view procfs-cluster/mount procfs-cluster/node
	procfs-cluster/query
	procfs-cluster/combine
	procfs-cluster
migrate: cluster wire common
	migrate/resume
	migrate/client
	migrate
	migrate/transfers
	migrate/declared/daemon migrate/declared/runner
	migrate/declared migrate/start
	migrate/pair migrate/vm
	migrate/balance
	migrate/files/daemon migrate/memory/daemon migrate/net/daemon migrate/pids/daemon migrate/unix/daemon
	migrate/move
	migrate/events migrate/net/guest
	migrate/guest
	migrate/deputy
	migrate/unix
	migrate/pids
	migrate/job
	migrate/clocks
	migrate/memory
	migrate/dump
	migrate/net/forward
	migrate/plan
	migrate/files/homefs
	migrate/files/watch
	migrate/files
	migrate/net
	migrate/process
vip: cluster wire common
	vip
shm: cluster wire common
	shm/agent shm/lib shm/example
	shm/core
	shm
fs: cluster wire common
	fs/stream
	fs/ops
	fs/snapshot fs/undo fs/reapply
	fs/objects
	fs/inode
	fs/quota
	fs/kv
	fs/lock
cluster: wire common
	cluster/member
	cluster/client
	cluster/identity
	cluster/lease cluster/tree
	cluster/raft
	cluster/events cluster/feed
	cluster/config
	cluster/local
wire: common
	wire/rpc
	wire/tcp
	wire/rdma wire/tls
	wire
common:
	common/leveldb common/net common/process
	common/disk
	common
	common/encoding
'

# There are two exceptions. The main file of a program (main.c, *_main.c) may use any other part
# except cli. And procfs-cluster may use this module, which puts /cluster/proc into the mount.
subtree=fuse/kernel/subtree

# The cfs command as a program: in a call that finds or starts one, at the head of an argument list,
# or by its path.
runs_cfs='\b(child_|spawn|posix_spawn|exec[lv]|popen|system)\w*\([^"]*"cfs[" ]'
runs_cfs+='|(arg[sv]\[\w*\] = (\{ )?|\.file = |"env", )"cfs"|(bin|cli)/cfs[" ]|BINDIR "/cfs"'

# The limit for one folder. A module is a .c file with its header, or either of them alone.
max_modules=28

build=
if [[ ${1:-} != --includes ]]; then
	build=$(realpath "${CFS_BUILDDIR:-build}") || exit 2
fi
cd "${CFS_SRCDIR:-$(dirname "$0")/../..}" || exit 2

# All sources except tests, hidden folders, build directories and unpacked releases.
mapfile -t sources < <(find . -mindepth 1 -type d \( -path ./tests -o -name '.*' \
	-o -exec test -e '{}/config.status' -o -e '{}/configure.ac' ';' \) -prune \
	-o -path './*/*' \( -name '*.[ch]' -o -name '*.cc' -o -name '*.def' \) \
	! -name '*.pb-c.[ch]' -printf '%P\n' | sort)

symbols=
if [[ $build ]]; then
	# cfs-stub has no object file: it is built from one source and the C library.
	# An example is built only by its test.
	mapfile -t objects < <(printf '%s\n' "${sources[@]}" |
		sed -n '/\/stub_main\.c$/d; /\/example\//d; s/\.cc\?$/.o/p')
	if ! symbols=$(cd "$build" && nm -A -P -g "${objects[@]}" 2>&1); then
		grep -m3 ^nm: <<<"$symbols"
		echo "$build: objects are missing: run make first, or set CFS_BUILDDIR"
		exit 2
	fi
fi

{
	printf 'source %s\n' "${sources[@]}"
	grep -HnE '^\s*#\s*include\s*["<]' "${sources[@]}" |
		sed -E 's/^([^:]+):([0-9]+):[^"<]*["<]([^">]*).*/include \1 \2 \3/'
	grep -HnE "$runs_cfs" "${sources[@]}" | sed -E '/^cli\//d; s/^([^:]+:[0-9]+):.*/runs \1/'
	sed -n 's/^\(.*\.o\):/symbol \1/p' <<<"$symbols"
} | LAYERS=$layers awk -v subtree="$subtree" -v max_modules="$max_modules" '
	function folder_of(file) { sub(/\/[^\/]*$/, "", file); return file }
	function module_of(file) { sub(/\.[a-z]+$/, "", file); return file }
	function fail(text) { print text; bad = 1 }

	function may_use(user, used,    a, b) {
		a = folder_of(user)
		b = folder_of(used)
		if (a == b || !(a in level) || !(b in level)) # A missing folder is reported once.
			return 1
		if (part[a] == part[b])
			return level[a] < level[b]
		if (user ~ /[\/_]main\.[co]$/ && part[b] != "cli")
			return 1
		if (part[a] == "procfs-cluster" && module_of(used) == subtree)
			return 1
		return (part[a], part[b]) in part_uses
	}

	# Separate programs may define the same symbol. One permitted definition is enough.
	function check_symbol(user, symbol,    n, homes) {
		for (n = split(defined_in[symbol], homes, " "); n > 0; n--)
			if (may_use(user, homes[n]))
				return
		fail(user ": " folder_of(user) " must not use " symbol " of " homes[1])
	}

	BEGIN {
		nr_lines = split(ENVIRON["LAYERS"], lines, "\n")
		for (i = 1; i <= nr_lines; i++) {
			n = split(lines[i], words, " ")
			if (sub(/:$/, "", words[1])) {
				current = words[1]
				for (k = 2; k <= n; k++)
					part_uses[current, words[k]]
				continue
			}
			for (k = 1; k <= n; k++) {
				level[words[k]] = i
				part[words[k]] = current
			}
		}
	}
	$1 == "source" {
		is_source[$2]
		nr_modules[folder_of($2)] += $2 !~ /\.def$/ && !seen[module_of($2)]++
	}
	$1 == "include" && $4 ~ /\.\.\// {
		fail($2 ":" $3 ": name " $4 " by its path from the top of the tree")
	}
	$1 == "include" && ($4 in is_source) && (!may_use($2, $4) || $2 ~ /^cli\// && $4 ~ /^cfsd\//) {
		fail($2 ":" $3 ": " folder_of($2) " must not include " $4)
	}
	$1 == "include" && $4 ~ /_internal\.h$/ && folder_of($2) != folder_of($4) {
		fail($2 ":" $3 ": only " folder_of($4) " may include " $4)
	}
	$1 == "runs" { fail($2 ": only cli may run the cfs command") }
	$1 == "symbol" && $4 ~ /^[Uvw]$/ { needs[$2, $3]; next }
	$1 == "symbol" { defined_in[$3] = defined_in[$3] " " $2 }
	END {
		for (need in needs) {
			split(need, pair, SUBSEP)
			if (pair[2] in defined_in)
				check_symbol(pair[1], pair[2])
		}
		for (folder in nr_modules) {
			if (!(folder in level))
				fail(folder ": add this folder to the table in tests/lint/layers.sh")
			if (nr_modules[folder] > max_modules)
				fail(folder ": " nr_modules[folder] " modules, the limit is " \
				     max_modules ": split the folder")
		}
		for (folder in level)
			if (!(folder in nr_modules))
				fail(folder ": no sources: remove it from tests/lint/layers.sh")
		exit bad
	}' | sort
