#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Which source of CRIU install-deps takes. The archive is a directory, and its tarballs build a
# wrapper around the installed CRIU.
. "$(dirname "$0")/../lib/functions.sh"
requires_root
requires_program apt-get
real=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "${CFS_BUILDDIR:-$CFS_SRCDIR/build}/config.h")
[[ -x $real ]] || skip "needs CRIU (./install-deps)"
work=$(mktemp -d /var/tmp/cfs-install-criu.XXXXXX)
chmod 755 "$work"
trap 'rm -rf "$work"' EXIT
mkdir "$work/patches"
printf -- '--- a/patched\n+++ b/patched\n@@ -1 +1 @@\n-no\n+yes\n' >"$work/patches/1.patch"

make_tarball() # NAME VERSION PROGRAM PATCHED: $work/NAME.tar.xz, whose CRIU runs PROGRAM
{
	local dir=$work/$1
	mkdir -p "$dir/criu" "$dir/images"
	touch "$dir/images/rpc.proto"
	echo "$4" >"$dir/patched"
	printf '#!/bin/sh\n[ "$1" = --version ] || exec %s "$@"\nprintf "Version: %s\\nGitID: @\\n"\n' "$3" "$2" >"$dir/criu.in"
	printf '.PHONY: criu\ncriu:\n\tsed s/@\\\\\\\\n/$(GITID)/ criu.in >criu/criu && chmod +x criu/criu\n' >"$dir/Makefile"
	tar -cJf "$dir.tar.xz" -C "$work" "$1"
}

offer() # SUITE NAME VERSION
{
	local dir=$work/archive/$1 file=criu_$3.orig.tar.xz
	mkdir -p "$dir"
	cp "$work/$2.tar.xz" "$dir/$file"
	printf 'Package: criu\nBinary: criu\nVersion: %s-1\nDirectory: .\nChecksums-Sha256:\n %s %s %s\n\n' "$3" \
		"$(sha256sum <"$dir/$file" | cut -c 1-64)" "$(stat -c %s "$dir/$file")" "$file" >>"$dir/Sources"
}

# shellcheck disable=SC2034,SC2317  # what install-deps reads and calls
install_from() # [TARBALL]
(
	export CFS_CRIU_PREFIX=$work/prefix
	# shellcheck source=install-deps
	. "$CFS_SRCDIR/install-deps"
	STATE=$work/state LOG=$work/log PATCHES=$work/patches CODENAME=bookworm
	CRIU_SHA256=$(sha256_of "$work/pinned.tar.xz")
	find_mirror() { :; }
	source_line() { echo "$1 [trusted=yes] copy:$work/archive/$2 ./"; }
	mkdir -p "$STATE"
	touch "$LOG"
	install_criu "$@"
)

installed() { "$work/prefix/sbin/criu" --version 2>/dev/null | sed -n 's/^Version: //p' || true; }
start_again() { rm -rf "$work/archive" "$work/prefix" "$work/state"; }

make_tarball pinned 4.2.1 "$real" no
make_tarball forged 4.2.1 "$real " no
make_tarball newer 4.9 "$real" no
make_tarball unpatchable 4.4 "$real" other
make_tarball broken 4.5 /bin/true no
make_tarball old 4.1 "$real" no

step "the pinned version is taken from whichever suite has it"
offer sid newer 4.9
offer oldstable pinned 4.2.1
install_from
must_be "the version" "$(installed)" 4.2.1

step "another version needs patches that apply and a trial that passes"
start_again
offer sid newer 4.9
offer testing unpatchable 4.4
offer stable broken 4.5
offer stable old 4.1
install_from
must_be "the version" "$(installed)" 4.9

step "the pinned version with another checksum is not used, and no CRIU is no error"
start_again
offer sid forged 4.2.1
said=$(install_from 2>&1) || fail "the installation failed: $said"
[[ $said == *"does not have the checksum"*"no usable CRIU"*--criu-tarball* ]] || fail "it said: $said"
[[ $said == *"testing: E: "* && $said != *"no suite"* ]] || fail "apt's error is missing: $said"
must_be "the version" "$(installed)" ""

step "a tarball of the user; one that cannot be used changes nothing"
install_from "$work/newer.tar.xz"
for name in broken.tar.xz unpatchable.tar.xz old.tar.xz log; do
	must_fail "$name cannot be used" install_from "$work/$name"
done
must_be "the version" "$(installed)" 4.9
