#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# install-deps accepts provided packages, and removes none. Stand-ins replace dpkg's database and apt.
. "$(dirname "$0")/../lib/functions.sh"
requires_program dpkg-query
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

package() { printf 'Package: %s\nStatus: %s\nProvides: %s\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n\n' "$@"; }
{
	package other-qemu 'install ok installed' 'qemu-system-x86 (= 1:8), qemu-utils'
	package removed 'deinstall ok config-files' editor
} >"$work/status"

# shellcheck disable=SC2034,SC2317  # what install-deps reads and calls
call() # FUNCTION ARGUMENT...
(
	# shellcheck source=install-deps
	. "$CFS_SRCDIR/install-deps"
	export DPKG_ADMINDIR=$work
	LOG=$work/log
	: >"$LOG"
	apt() { printf '%s\n' "apt $*" 'Remv other-qemu [1]' >>"$LOG"; }
	"$@"
)

must_be "the missing packages" "$(call missing_packages other-qemu qemu-system-x86 qemu-utils removed editor gcc | xargs)" \
	"removed editor gcc"
must_fail "would remove these packages: other-qemu" call apt_install gcc
must_be "the calls of apt" "$(grep ^apt "$work/log")" "apt -s install gcc"
