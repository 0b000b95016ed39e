# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of the page in Cockpit, and for its screenshot.
# shellcheck source=tests/lib/functions.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib/functions.sh"

start_lab_with_cockpit() # OPTION-OF-LAB-UP...
{
	requires_lab
	requires_program esbuild
	requires_program dbus-daemon
	[[ -d /var/lib/cfs-deps/cockpit ]] || skip "needs Cockpit: run install-deps"
	command -v chromedriver >/dev/null && /usr/bin/python3 -c 'import selenium' ||
		skip "needs Chromium and Selenium: run install-deps --browser"
	trap lab_cleanup EXIT
	lab up 3 "$@"
	CFS_PASSWORD=$("$CFS_SRCDIR/tests/cockpit/serve")
	export CFS_PASSWORD
	on node1 "$CFS_SRCDIR/tests/cockpit/populate"
}

# The browser shares node1's network, so it reaches nothing but the lab.
browse() # SCRIPT ARGUMENT...
{
	timeout -k 5 900 nsenter --net --target "$(<"${CFS_LAB_ROOT:-/var/tmp/cfs-lab}/$CFS_LAB/node1/pid")" \
		/usr/bin/python3 -Bu "$CFS_SRCDIR/tests/cockpit/$1" "${@:2}"
}
