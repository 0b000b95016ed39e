# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of packages and installations. Their nodes are those of tests/roots, which see
# nothing of the checkout, wherever it is. Under tests/machines/run they are its guests, which outlive
# the test, and $CFS_MACHINES is their release of Debian.
CFS_PLAIN_PATHS=yes
# shellcheck source=tests/lib/functions.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib/functions.sh"

export CFS_ROOTS=$CFS_LAB
PACKAGES=$CFS_BUILDDIR/tests/package/out${CFS_MACHINES:+/debian-$CFS_MACHINES}

on_machines() { [[ -n ${CFS_MACHINES:-} ]]; }

roots() { "$CFS_SRCDIR/tests/roots" "$@"; }

# Replaces the lab's `on`, so that `says` and `copies_in_sync` ask these nodes.
on() { timeout -k 2 "${ON_LIMIT:-300}" "$CFS_SRCDIR/tests/roots" exec "$1" -- env --default-signal "${@:2}"; }

end_test()
{
	local status=$? command=$BASH_COMMAND node
	trap - EXIT
	if [[ $status != 0 && $status != 77 ]]; then
		echo "ended with status $status by: $command"
		for node in node1 node2 node3; do
			echo "--- $node, end of the journal"
			roots log "$node" -n 40 2>/dev/null || true
		done
		[[ -z ${CFS_KEEP_FAILED:-} ]] || { echo "the nodes stay: CFS_ROOTS=$CFS_ROOTS tests/roots down"; exit "$status"; }
	fi
	on_machines || roots down || status=1
	exit "$status"
}

start_roots() # COUNT
{
	requires_root
	trap end_test EXIT
	if on_machines; then lab up "$1" --no-start; else roots up "$1"; fi
}

requires_packaging()
{
	requires_program dh
	[[ -e $CFS_SRCDIR/.git || -n ${DEBEMAIL:-} ]] || skip "needs a git checkout or DEBEMAIL, for the package's maintainer"
}

# For the builds that test files and not code. They share a cache, so only the first one compiles.
compile_cheaply() # [OPTIMIZATION]
{
	requires_program ccache
	export CC='ccache gcc' CXX='ccache g++' CFLAGS=${1:--O0} CXXFLAGS=${1:--O0}
	export CCACHE_DIR=$CFS_BUILDDIR/tests/package/ccache CCACHE_MAXSIZE=200M
}

# Runs a command in the checkout, on the nodes' release of Debian. If this machine has another, it runs in a clone, in a root
# that tests/fresh keeps. The command leaves its results in $PACKAGES.
on_release_of_nodes() # COMMAND...
{
	local variable variables=()
	if ! on_machines || grep -qx "VERSION_ID=\"$CFS_MACHINES\"" /etc/os-release; then
		env -C "$CFS_SRCDIR" "$@"
		return
	fi
	for variable in CC CXX CFLAGS CXXFLAGS DEBEMAIL DEBFULLNAME; do
		[[ ! -v $variable ]] || variables+=("$variable=${!variable}")
	done
	mkdir -p "$PACKAGES"
	"$CFS_SRCDIR/tests/fresh" --release "$CFS_MACHINES" --keep "package-$CFS_MACHINES" --changes --bind "$PACKAGES" \
		sh -ec 'command -v ccache >/dev/null || { apt-get update; apt-get install -y --no-install-recommends ccache; } >&2
			exec env "$@"' sh "${variables[@]}" "$@"
}

# Prints the file's name. With $CFS_REUSE_PACKAGES, a package that an earlier test has built is taken as it is.
build_package() # REVISION [OPTION]
{
	local dir=$PACKAGES/$1${2:-} out
	if [[ -z ${CFS_REUSE_PACKAGES:-} ]] || ! compgen -G "$dir/cfs*" >/dev/null; then
		rm -rf "$dir"
		out=$(on_release_of_nodes ./package --output "$dir" --revision "$@") || fail "./package said: $out"
	fi
	echo "$dir"/cfs*
}

# The line that `cfs up` on node1 prints for the next machine.
next_line() { on node1 cfs up | grep -o 'cfs up [^ ]\{20,\}' | tail -n 1; }

is_healthy() { on "$1" cfs status --check >/dev/null; } # NODE

add_node() # NODE DEB
{
	roots install "$1" "$2" >/dev/null
	on "$1" sh -c "$(next_line)"
	on "$1" mountpoint /cluster
}

wait_until_whole()
{
	eventually 60 "three replicas are in sync" copies_in_sync node1 3
	eventually 60 "the cluster is healthy" is_healthy node1
}

# Starts a shell loop that appends to /cluster/NAME until /cluster/stop appears, and prints its pid.
# systemd starts it, so that it inherits no descriptor of this machine: such a process cannot move.
start_loop() # NODE NAME SETUP STEP
{
	on "$1" sh -c "cat >/cluster/$2.sh" <<-END
	cd /cluster
	exec </dev/null >>$2.errors 2>&1
	$3
	i=0
	until [ -e stop ]; do i=\$((i + 1)); $4; sleep 0.2; done
	: >$2.done
	END
	on "$1" systemd-run --quiet --collect --unit "loop-$2" sh -e "/cluster/$2.sh"
	eventually 10 "the loop $2 has begun" on "$1" test -s "/cluster/$2"
	on "$1" systemctl show -P MainPID "loop-$2"
}

# The job appends "NUMBER HOST" to /cluster/job.
start_job() { start_loop "$1" job : 'echo "$i $(uname -n)" >>job'; } # NODE

job_is_on() { [[ $(on node1 tail -n 1 /cluster/job 2>/dev/null) == *" $1" ]]; } # NODE

move_job() # HOME PID NODE
{
	on "$1" cfs migrate "$2" "$3"
	eventually 10 "the job runs on $3" job_is_on "$3"
}

# The writer keeps /cluster/NODE open and locked, and appends numbers to it.
start_writer() { start_loop "$1" "$1" "exec 3>>$1; flock 3" 'echo $i >&3' >/dev/null; } # NODE

lines_of() { on node1 grep -c '' "/cluster/$1"; } # NAME
is_longer() { (($(lines_of "$1") > $2)); } # NAME LINES
must_go_on() { eventually 20 "the loop $1 goes on" is_longer "$1" "$(lines_of "$1")"; } # NAME

# Ends the loops. None may have seen an error, or lost or repeated a line.
finish_loops() # NAME...
{
	local name
	on node1 touch /cluster/stop
	for name; do
		must_be "what $name complained about" "$(on node1 cat "/cluster/$name.errors")" ""
		eventually 20 "the loop $name has ended" on node1 test -e "/cluster/$name.done"
		must_be "the numbers of $name" "$(on node1 cut -d ' ' -f 1 "/cluster/$name")" "$(seq "$(lines_of "$name")")"
	done
}

# True once the daemon and the mount's daemon run the files that are installed.
runs_installed_programs() # NODE
{
	on "$1" sh -c 'for name in cfsd cfs-migrated mount.fuse.cfs; do
		[ "/proc/$(pgrep -o -x $name)/exe" -ef "/usr/sbin/$name" ] || exit 1; done'
}

# What systemd, the kernel and CFS say of a shutdown that goes wrong. The two checks below need the guests' consoles and disks.
SHUTDOWN_FAULTS='Failed (unmounting|to unmount|with result)|[Oo]rdering cycle|timed out\.|Could not detach|Unable to finalize|I/O error|blocked for more'
SHUTDOWN_FAULTS+='|Waiting for process:|may be lost|WARNING: CPU|BUG:'

must_have_shut_down_well() # NODE...: they are off
{
	local node console
	for node; do
		console=$(roots log "$node")
		[[ $console == *"reboot: Power down"* ]] || fail "$node has not powered down: $console"
		must_be "the complaints on the console of $node" "$(grep -aE "$SHUTDOWN_FAULTS" <<<"$console" || true)" ""
	done
}

must_have_stopped_units_well() # NODE...: they have booted again
{
	local node journal
	for node; do
		journal=$(roots log "$node" --boot -1 | sed -n '/System is powering down/,$p')
		[[ $journal == *"Unmounted cluster.mount"*"Stopped cfsd.service"* ]] || fail "$node has not unmounted before cfsd stopped: $journal"
		must_be "the complaints in the journal of $node" "$(grep -E "$SHUTDOWN_FAULTS" <<<"$journal" || true)" ""
	done
}
