# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# The part of install-deps that prepares an x86-64 machine to build and test CFS for arm64.
#
# Debian's arm64 packages are unpacked into a directory, and this machine's libraries stay as they
# are. That directory is the compiler's sysroot, the root of qemu-user and the root of arm64 guests.

# shellcheck source=tests/arm64/cross.sh
. "$(dirname "${BASH_SOURCE[0]}")/cross.sh"

CROSS_PACKAGES=(gcc-aarch64-linux-gnu g++-aarch64-linux-gnu)
SYSROOT_PROGRAMS=(base-files base-passwd bash dash coreutils diffutils findutils grep sed mawk tar gzip
	hostname libc-bin util-linux mount procps iproute2 nftables kmod fuse3 attr strace python3
	busybox-static qemu-guest-agent qemu-system-arm qemu-efi-aarch64)

sysroot_packages()
{
	printf '%s\n' "${PACKAGES[@]}" | grep -e '-dev$' | grep -vE '^(dpkg|libclang)'
	printf '%s\n' libraft-dev "${SYSROOT_PROGRAMS[@]}"
}

# Does what the tests need of the packages' installation scripts, which cannot run here.
configure_sysroot() # DIRECTORY
{
	local link target
	cp "$1/usr/share/base-passwd/passwd.master" "$1/etc/passwd"
	cp "$1/usr/share/base-passwd/group.master" "$1/etc/group"
	ln -s mawk "$1/usr/bin/awk"
	ln -s ../proc/mounts "$1/etc/mtab"
	# qemu-user looks for every absolute path below its prefix first, so that has only the libraries.
	mkdir "$1/emulated"
	ln -s ../usr/lib "$1/emulated/lib"
	# The linker would follow an absolute link out of the sysroot.
	find "$1/usr/lib" -lname '/*lib/*' -printf '%p %l\n' | while read -r link target; do
		ln -sfnr "$1$target" "$link"
	done
}

install_sysroot()
{
	local work=$STATE/sysroot new=$SYSROOT.new packages dir deb
	[[ $(sort "$SYSROOT/.packages" 2>/dev/null) != "$(sysroot_packages | sort)" ]] || return 0
	say "unpacking Debian for arm64 into $SYSROOT"
	mapfile -t packages < <(sysroot_packages)
	find_mirror
	private_apt_with_raft "$work"
	apt_for_architecture "$work" arm64
	apt update
	apt install --download-only "${packages[@]}"
	rm -rf "$new"
	for dir in bin sbin lib; do
		mkdir -p "$new/usr/$dir"
		ln -s "usr/$dir" "$new/$dir"
	done
	for deb in "$work"/archives/*.deb; do
		dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$new" --keep-directory-symlink
	done
	configure_sysroot "$new"
	sysroot_packages >"$new/.packages"
	rm -rf "$SYSROOT" "$work"
	mv "$new" "$SYSROOT"
}

# Debian 13's is linked statically, so it also runs on Debian 12, whose own lacks openat2(2).
install_emulator()
{
	local work=$STATE/emulator
	[[ ! -x $EMULATOR ]] || return 0
	say "unpacking qemu-user"
	find_mirror
	private_apt "$work" "$(source_line deb trixie)"
	apt update
	(cd "$work" && apt download qemu-user)
	dpkg-deb --fsys-tarfile "$work"/qemu-user_*.deb | tar -x -C "$work" ./usr/bin/qemu-aarch64
	mv "$work/usr/bin/qemu-aarch64" "$EMULATOR"
	rm -rf "$work"
}

install_arm64()
{
	install_packages "${CROSS_PACKAGES[@]}"
	install_sysroot
	install_emulator
}

# shellcheck disable=SC2034  # the variables are those of migrate/install-criu.sh
install_arm64_criu()
(
	PREFIX=$SYSROOT/opt/cfs-criu
	CRIU_EMULATOR=("$EMULATOR" -L "$SYSROOT")
	CRIU_MAKE_OPTIONS=(ARCH=aarch64 "CROSS_COMPILE=$TRIPLET-" "CC=$CROSS_CC")
	export "${CROSS_PKG_CONFIG[@]}"
	unset PKG_CONFIG_SYSROOT_DIR	# its Makefile wants descriptor.proto below /usr/include
	install_criu "${CFS_CRIU_TARBALL:-}"
	criu_ok || die "cannot build CRIU for arm64"
)
