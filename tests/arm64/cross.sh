# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2034  # for the scripts that source this file
#
# Where `./install-deps --arm64` puts its files, and how to compile against them.

SYSROOT=/var/lib/cfs-deps/arm64
EMULATOR=/var/lib/cfs-deps/qemu-aarch64
TRIPLET=aarch64-linux-gnu
CROSS_CC="$TRIPLET-gcc --sysroot=$SYSROOT"
CROSS_CXX="$TRIPLET-g++ --sysroot=$SYSROOT"
CROSS_PKG_CONFIG=("PKG_CONFIG_SYSROOT_DIR=$SYSROOT"
	"PKG_CONFIG_LIBDIR=$SYSROOT/usr/lib/$TRIPLET/pkgconfig:$SYSROOT/usr/share/pkgconfig")
