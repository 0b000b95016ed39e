#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
#   CFS_SUITES=DIRECTORY pjdfstest.sh [12|13]...
#
# pjdfstest passes on the kernels of Debian, on a node that is not the server. DIRECTORY is as
# tests/suites takes it.
# shellcheck disable=SC2016,SC2154 # slow_guests_up sets slowdown
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
[[ -x ${CFS_SUITES:-/nonexistent}/pjdfstest/pjdfstest ]] || skip 'needs a built pjdfstest in the directory $CFS_SUITES'
trap guests_cleanup EXIT

# The suite starts 40,000 programs, and QEMU is slow at loading libraries. So it gets the static
# tools of BusyBox. It calls openssl only to make random names.
equip()
{
	in_guest node2 sh -ec 'mkdir -p /run/suite/bin; cd /run/suite
		cp -R "$0/pjdfstest" "$0/tests" /bin/busybox .
		for tool in awk cut dd grep tail wc; do ln -s ../busybox bin/$tool; done
		printf "#!/run/suite/busybox sh\nmd5sum | cut -c -32\n" >bin/openssl
		chmod +x bin/openssl' "$(realpath "$CFS_SUITES/pjdfstest")"
}

(($#)) || set -- 12 13
for debian; do
	guests kernel --debian "$debian" || skip "needs the kernel of Debian $debian from the package archive"
	slow_guests_up 2 --debian "$debian"
	guests cluster
	equip
	step "Linux $(in_guest node2 uname -r)"
	# Slow clocks stretch its sleeps, so as many files run at once.
	ON_LIMIT=7200 in_guest node2 sh -ec 'mkdir /cluster/suite; cd /cluster/suite
		PATH=/run/suite/bin:$PATH prove -rQ -j "$0" /run/suite/tests' "$slowdown"
	guests down
done
