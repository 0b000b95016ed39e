#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
#   tour.sh [12|13]...
#
# Runs `./try tour --short` in a guest with the kernel of each Debian release. Every step must work,
# and the tour must name exactly the features that the kernel lacks. Then each of these features is
# tried, to see that cfs doctor is right and that the mount falls back.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
[[ -d $CFS_BUILDDIR/lab-stage ]] || skip "needs make system-programs"
trap cleanup EXIT

declare -A LINUX=([12]=6.1 [13]=6.12)
# By the version of Linux that brings the feature.
declare -A LACK=(
	[6.6]="a kernel that can map a file of the cluster shared"
	[6.9]="a kernel that tracks writes to memory"
)

cleanup()
{
	local status=$?
	trap - EXIT
	[[ $status == 0 || $status == 77 ]] || console || true
	[[ $status != 0 && -n ${CFS_KEEP_FAILED:-} ]] || guests down || status=1
	exit "$status"
}

console() { guests log node1 | tr -d '\r'; }
console_has() { [[ $(console) == *"$1"* ]]; }
has_linux() { printf '%s\n' "$1" "$linux" | sort -CV; } # VERSION

tour_has_ended()
{
	sleep 5
	console_has "try ended with status" || console_has "Kernel panic"
}

# The lab gets the guest's disk, and the programs in lab-stage, since make takes
# minutes there. The output goes to the console, which costs the guest nothing to read.
run_tour()
{
	in_guest node1 sh -c 'mkdir /var/lib/cfs/lab && mkdir -p /var/tmp/tour-lab && mount --bind /var/lib/cfs/lab /var/tmp/tour-lab'
	in_guest node1 env CFS_LAB_ROOT=/var/tmp/tour-lab/labs CFS_LAB_STAGED=1 CFS_TOUR_DIGITS=1400 setsid -f sh -c \
		'exec </dev/null >/dev/console 2>&1; "$1/try" tour --short --build "$2"; echo "try ended with status $?"' \
		sh "$CFS_SRCDIR" "$CFS_BUILDDIR"
	eventually 1200 "the tour ends" tour_has_ended
	console_has "try ended with status 0" || fail "the tour on Linux $linux"
	console_has "All of it is verified" || fail "the tour did not reach its end"
	console
	! console_has "Call Trace" || fail "the kernel reported a fault"
}

check_named_features()
{
	local version nr_lacks=0
	for version in "${!LACK[@]}"; do
		has_linux "$version" && continue
		console_has "node1 lacks ${LACK[$version]}" || fail "cfs doctor does not say that it lacks ${LACK[$version]}"
		nr_lacks=$((nr_lacks + 1))
	done
	must_be "the number of features that cfs doctor misses" "$(console | grep -c " lacks ")" "$nr_lacks"
	((nr_lacks)) || console_has "the kernels have all features" || fail "cfs doctor does not call the kernel good"
}

check_append_mapping()
{
	local expected=ENODEV
	! has_linux 6.6 || expected=mapped
	must_be "a shared mapping with O_APPEND" "$(in_guest node1 python3 -c '
import errno, mmap, os
fd = os.open("/cluster/appended", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.write(fd, b"text")
try:
    mmap.mmap(fd, 4)
    print("mapped")
except OSError as e:
    print(errno.errorcode[e.errno])')" "$expected"
}

(($#)) || set -- 12 13
for debian; do
	linux=${LINUX[$debian]:-}
	[[ -n $linux ]] || fail "there is no kernel of Debian $debian: give 12 or 13"
	guests kernel --debian "$debian" || skip "needs the kernel of Debian $debian from the package archive"

	step "the tour on the kernel of Debian $debian"
	# QEMU is slow at five levels of page tables, and at the C library's fastest ways to copy.
	guests up 1 --debian "$debian" --memory 2048 --count-instructions --cpu node1=max,-la57,-avx2,-erms
	must_be "the guest's kernel" "$(in_guest node1 uname -r | cut -d . -f 1,2)" "$linux"
	run_tour
	check_named_features

	step "the features that Linux $linux may lack"
	guests cluster
	check_append_mapping
	guests down
done
