# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the shell tests: . "$CFS_SRCDIR/tests/lib/functions.sh"
set -euo pipefail
export LC_ALL=C
# The system's programs come first, as on the nodes.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:$PATH
# A make that a test runs is not a part of the one that runs the test, and not as silent.
unset MAKEFLAGS MFLAGS MAKELEVEL

CFS_SRCDIR=${CFS_SRCDIR:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
# A lab of this test's own, so that tests and people do not meet.
CFS_LAB=${CFS_LAB:-t-$(basename "$0" .sh | tr -c 'a-z0-9\n' -)-$$}
CFS_BUILDDIR=${CFS_BUILDDIR:-$CFS_SRCDIR/build}
export CFS_SRCDIR CFS_BUILDDIR CFS_LAB CFS_LAB_WAIT=${CFS_LAB_WAIT:-120}

# True for a directory that a node, a moved job or an ordinary user does not see as root sees it here.
is_hidden()
{
	[[ -d $1 ]] || return 1
	[[ $(realpath "$1") =~ ^/(tmp|dev/shm|run|etc|var/log|home|root)(/|$) ]] ||
		! setpriv --reuid 65534 --regid 65534 --clear-groups test -x "$(realpath "$1")"
}

if [[ $EUID == 0 && -z ${CFS_PLAIN_PATHS:-} ]] && { is_hidden "$CFS_SRCDIR" || is_hidden "${CFS_BUILDDIR:-}"; } &&
	unshare --mount true 2>/dev/null; then
	CFS_BUILDDIR=${CFS_BUILDDIR:-$CFS_SRCDIR/build} exec unshare --mount "$CFS_SRCDIR/tests/lib/plain-paths" "$0" "$@"
fi

fail() { printf 'FAILED: %s\n' "$*" >&2; exit 1; }
skip() { printf 'skipped: %s\n' "$*"; exit 77; }
# For a test that goes on without one of its scenes. ./check counts each such line as a skip.
skip_scene() { printf 'skipped scene: %s: %s\n' "$1" "$2" >&2; } # SCENE "needs ..."
step() { printf '%s %s\n' "$(date +%T.%3N)" "$*"; }

# With CFS_SHORT=1, which the quick stage of ./check sets, a test runs only its main scenes.
is_short() { [[ -n ${CFS_SHORT:-} ]]; }
short_or_full() { if is_short; then echo "$1"; else echo "$2"; fi; } # SHORT-VALUE FULL-VALUE
end_if_short() # [TEMPORARY-FILE...]
{
	is_short || return 0
	step "the short test ends here"
	rm -rf "$@"
	exit 0
}

linux_is_at_least() { printf '%s\n' "$1" "$(uname -r)" | sort -CV; } # VERSION
requires_root() { [[ $(id -u) == 0 ]] || skip "needs root"; }
requires_program() { command -v "$1" >/dev/null || skip "needs the program $1"; }
requires_lab()
{
	requires_root
	[[ -c /dev/fuse ]] || skip "needs /dev/fuse"
	grep -q ' cgroup2 ' /proc/mounts || skip "needs a mounted cgroup2"
	unshare --net --pid --mount --uts --fork true 2>/dev/null || skip "needs namespaces"
}

# tests/machines/run names a program that has virtual machines for nodes.
lab() { "${CFS_LAB_PROGRAM:-$CFS_SRCDIR/tests/lab}" "$@"; }

# on NODE COMMAND...: runs it there, for $ON_LIMIT (300) seconds at most
on()
{
	local node=$1
	shift
	# Whoever runs the tests may ignore signals, SIGPIPE for one, and a shell cannot take that back.
	timeout -k 2 "${ON_LIMIT:-300}" "${CFS_LAB_PROGRAM:-$CFS_SRCDIR/tests/lab}" exec "$node" -- env --default-signal "$@"
}

moves_silently() { must_be "the output of the move" "$(on node3 cfs migrate "$@" 2>&1)" ""; } # PID NODE

# What pgrep finds on NODE, without the stubs of processes that run elsewhere: they have the same names.
running() # NODE PGREP-ARGUMENT...
{
	on "$1" sh -c 'for p in $(pgrep "$@"); do case $(readlink "/proc/$p/exe") in *cfs-stub) ;; *) echo "$p" ;; esac; done' sh "${@:2}"
}

# No test fails because it was slow. It notes the time and its bound, in one unit, and
# tests/bench/bounds compares them on a quiet machine.
time_bound() # WHAT MEASURED BOUND
{
	[[ -z ${CFS_BOUNDS:-} ]] || printf '%s\t%s\t%s\n' "$2" "$3" "$1" >>"$CFS_BOUNDS"
}

# A probe such as `cfs status` costs a tenth of a second of processor time, which the tests beside
# this one need. So pause twice as long as the probe took, from 0.1 to 0.7 s, unless time is measured.
pause_after_probe() # START, in microseconds
{
	local tenths=$(((${EPOCHREALTIME//[.,]/} - $1) / 50000))
	[[ -z ${CFS_BOUNDS:-} ]] || tenths=1
	tenths=$(((tenths < 1 ? 1 : tenths > 7 ? 7 : tenths) * ${slowdown:-1}))
	sleep "$((tenths / 10)).$((tenths % 10))"
}

# eventually SECONDS WHAT COMMAND...: until it succeeds. SECONDS is the bound on a quiet machine;
# the deadline is much later.
eventually()
{
	local bound=$1 what=$2 start=$SECONDS limit=$((($1 * 3 + 60) * ${slowdown:-1})) began
	shift 2
	until began=${EPOCHREALTIME//[.,]/} && "$@"; do
		((SECONDS - start < limit)) || fail "not within $limit s: $what"
		pause_after_probe "$began"
	done
	time_bound "$what" $((SECONDS - start)) "$bound"
}

# What the cluster says of itself, asked on NODE: an expression of Python over s, all of it, and f, the first filesystem.
says() { on "$1" cfs status --json | python3 -c "import json, sys; s = json.load(sys.stdin); f = s['filesystems'][0]; print($2)"; }
copies_in_sync() { [[ $(says "$1" 'len(f["in_sync"])') == "$2" ]]; }	# NODE COUNT
is_state() { [[ $(says node1 "[n['state'] for n in s['nodes'] if n['name'] == '$1'][0]") == "$2" ]]; }	# NODE STATE

# Takes the lab down when the test ends, however it does; shows where, and the logs, when it failed. With CFS_KEEP_FAILED=1 the lab
# of a test that failed stays as it is, for a debugger.
lab_cleanup()
{
	local status=$? command=$BASH_COMMAND lines="${BASH_LINENO[*]:1}" node
	trap - EXIT
	if [[ $status != 0 && $status != 77 ]]; then
		echo "ended with status $status by: $command (called on lines ${lines% 0})"
		lab status || true
		for node in $(lab status 2>/dev/null | awk '{ print $1 }'); do
			lab log "$node" 2>/dev/null | grep -aE ' error |Assertion|SIGKILL' | tail -n 3 | sed "s/^/$node: /" || true
		done
		for node in $(lab status 2>/dev/null | awk '{ print $1 }'); do
			echo "--- $node, end of cfsd.log"
			lab log "$node" 2>/dev/null | tail -n 30 || true
		done
		[[ -z ${CFS_KEEP_FAILED:-} ]] || { echo "the lab stays: CFS_LAB=$CFS_LAB tests/lab down"; exit "$status"; }
	fi
	lab down || status=1
	exit "$status"
}

# Says why and stops when COMMAND succeeds or is silent; its message must contain TEXT.
#   must_fail TEXT COMMAND...
must_fail()
{
	local text=$1 out
	shift
	if out=$("$@" 2>&1 </dev/null); then fail "succeeded: $*"; fi
	[[ $out == *"$text"* ]] || fail "$* said: $out; expected to see: $text"
}

must_be() # WHAT GOT EXPECTED
{
	[[ $2 == "$3" ]] || fail "$1 is $2, expected $3"
}

# ---- tests/guests ----

guests() { CFS_GUESTS=$CFS_LAB "$CFS_SRCDIR/tests/guests/guests" "$@"; }
requires_guests() { requires_root; }	# the rest is installed by the first `up`
in_guest() { timeout -k 2 "${ON_LIMIT:-120}" "$CFS_SRCDIR/tests/guests/guests" exec "$1" --name "$CFS_LAB" -- "${@:2}" </dev/null; }

# For a busy cluster of guests, whose daemons would miss their leases at the speed of real clocks.
slow_guests_up() # COUNT OPTION...
{
	local i cpus=()
	slowdown=5
	export ON_LIMIT=600
	# QEMU is slow at five levels of page tables, and at the C library's fastest ways to copy.
	for ((i = 1; i <= $1; i++)); do cpus+=(--cpu "node$i=max,-la57,-avx2,-erms"); done
	guests up "$@" --slow-clocks "$slowdown" "${cpus[@]}"
}

# Takes the guests down when the test ends, however it does; shows the daemons' logs when it failed.
guests_cleanup()
{
	local status=$? node
	trap - EXIT
	if [[ $status != 0 && $status != 77 ]]; then
		for node in node1 node2 node3; do
			echo "--- $node, end of cfsd.log"
			in_guest "$node" tail -n 30 /run/cfsd.log || true
		done
		[[ -z ${CFS_KEEP_FAILED:-} ]] || { echo "the guests stay: tests/guests/guests down --name $CFS_LAB"; exit "$status"; }
	fi
	guests down || status=1
	exit "$status"
}
