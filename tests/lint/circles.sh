#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Checks that the product's files have no call cycles: no file uses, directly or through others, a
# symbol of a file that uses one of its own. To notify a file above it, a file queues an event or
# runs a callback.
# It looks at the objects, so the tree must have been built.
build=$(realpath "${CFS_BUILDDIR:-build}") || exit 2
# shellcheck source=tests/lint/new-files.sh
. "$(dirname "$0")/new-files.sh"

# One object in several files, a line for each: they share a private header and may use each other.
objects='
cfsd/core/repl cfsd/core/repl_member cfsd/core/repl_server
cluster/member/config_io cluster/member/heartbeat cluster/member/propose cluster/member/raft_io cluster/member/sole_voter
cluster/raft/raft_core cluster/raft/raft_exited cluster/raft/raft_member cluster/raft/raft_restored
migrate/move/source migrate/move/source_files migrate/move/source_io migrate/move/source_save migrate/move/source_save_copies migrate/move/source_send migrate/move/source_stub
migrate/move/target migrate/move/target_files
procfs-cluster/mount/events_file procfs-cluster/mount/failures procfs-cluster/mount/mirror procfs-cluster/mount/show_error procfs-cluster/mount/show_mirror procfs-cluster/mount/show_node procfs-cluster/mount/tree
procfs-cluster/node/local procfs-cluster/node/local_file procfs-cluster/node/local_owners
wire/rpc/rpc wire/rpc/rpc_ahead wire/rpc/rpc_branch wire/rpc/rpc_conn wire/rpc/rpc_level wire/rpc/rpc_paths wire/rpc/rpc_proof wire/rpc/rpc_rdma wire/rpc/rpc_traffic
wire/tcp/tcp wire/tcp/tcp_listen wire/tcp/tcp_local wire/tcp/tcp_offload wire/tcp/tcp_paths wire/tcp/tcp_race wire/tcp/tcp_rdma wire/tcp/tcp_relay wire/tcp/tcp_stream
wire/tls/tls wire/tls/tls_stream
'

# cfs-stub has no object file: it is built from one source and the C library.
# An example is built only by its test.
mapfile -t compiled < <(source_files |
	sed -n '/^tests\//d; /\/stub_main\.c$/d; /\/example\//d; s/\.cc\?$/.o/p')
if ! symbols=$(cd "$build" && nm -A -P -g "${compiled[@]}"); then
	echo "$build: objects are missing: run make first, or set CFS_BUILDDIR"
	exit 2
fi

OBJECTS=$objects awk '
	function one_object(a, b) { return a in object && b in object && object[a] == object[b] }
	BEGIN {
		for (i = split(ENVIRON["OBJECTS"], lines, "\n"); i > 0; i--)
			for (k = split(lines[i], names, " "); k > 0; k--)
				object[names[k]] = i
	}
	{ sub(/\.o:$/, "", $1); files[$1] }
	$3 == "U" { needs[$1, $2]; next }
	{ home[$2] = $1 }
	END {
		for (need in needs) {
			split(need, p, SUBSEP)
			if (p[2] in home) {
				uses[p[1], home[p[2]]] = uses[p[1], home[p[2]]] " " p[2]
				reaches[p[1], home[p[2]]]
			}
		}
		for (via in files) for (a in files) if ((a, via) in reaches)
			for (b in files) if ((via, b) in reaches) reaches[a, b]
		for (use in uses) {
			split(use, p, SUBSEP)
			if ((p[2], p[1]) in reaches && !one_object(p[1], p[2])) {
				print p[1] ".c is in a circle with " p[2] ".c, of which it uses" uses[use]
				bad = 1
			}
		}
		for (a in object) if (!((a, a) in reaches)) {
			print a ".c is in no circle: take it out of the list in tests/lint/circles.sh"
			bad = 1
		}
		exit bad
	}' <<<"$symbols" | sort
exit "${PIPESTATUS[0]}"
