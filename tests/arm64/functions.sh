# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests on arm64 guests, in place of tests/lib/functions.sh.
# shellcheck source=tests/lib/functions.sh
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
movers=$CFS_BUILDDIR/arm64/tests/migrate
[[ -x $movers/move_vectors ]] || skip "needs the cross build of ./check arm64-guests"
trap guests_cleanup EXIT
slowdown=9
options=()	# for `guests up`
export ON_LIMIT=900

on() { in_guest "$@"; }
are_up() { [[ $(on node1 cfs status --json | grep -o '"UP"' | wc -l) == "$1" ]]; }

cluster_up() # DEBIAN ARCH...
{
	local arch n=0
	for arch in "${@:2}"; do options+=(--arch "node$((++n))=$arch"); done
	guests up "$n" --debian "$1" --slow-clocks "$slowdown" "${options[@]}"
	guests cluster
	eventually 120 "all nodes are up" are_up "$n"
}

# Sets pid to the cluster pid of the oldest process of that name.
find_process() { pid=$(on "$1" pgrep -ox "$2") && pid=$((${1#node} * 4194304 + pid)); } # NODE NAME

# Each node writes its part of one file, across page boundaries, and all read the whole.
check_files() # NODE...
{
	local node expected=
	step "files"
	for node; do
		on "$node" sh -c "seq -f '$node %g' 30000 >>/cluster/größe"
		expected+=$(seq -f "$node %g" 30000)$'\n'
		on "$node" sh -c "mkdir /cluster/new && setfattr -n user.by -v $node /cluster/new && mv /cluster/new /cluster/$node"
	done
	expected=$(printf %s "$expected" | sha256sum)
	for node; do
		must_be "the file on $node" "$(on "$node" sh -c 'sha256sum </cluster/größe')" "$expected"
		must_be "a direct read on $node" "$(on "$node" sh -c 'dd if=/cluster/größe iflag=direct bs=64k status=none | sha256sum')" "$expected"
		must_be "the attributes on $node" "$(on "$node" env -C /cluster getfattr --only-values -n user.by "$@")" "$(printf %s "$@")"
	done
}

# READER sees a process of OWNER with its size, and kills it through globalview's seccomp filter.
check_proc() # READER OWNER
{
	local page_kib size_kib pages
	step "/cluster/proc: $1 looks at $2"
	on "$2" sh -c 'setsid -f tail -f /dev/null </dev/null >/dev/null 2>&1'
	eventually 60 "tail sleeps" on "$2" pgrep -r S -x tail
	find_process "$2" tail
	page_kib=$(($(on "$1" getconf PAGESIZE) / 1024))
	size_kib=$(on "$2" ps -o vsz= -C tail)
	pages=$(on "$1" cut -d ' ' -f 1 "/cluster/proc/$pid/statm")
	must_be "its size in pages" "$pages" $(((size_kib + page_kib - 1) / page_kib))
	must_be "its name" "$(on "$1" globalview ps -o comm= -p "$pid")" tail
	on "$1" globalview kill "$pid"
	eventually 60 "it has ended" on "$2" sh -c '! pgrep -r S -x tail'
}
