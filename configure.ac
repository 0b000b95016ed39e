dnl SPDX-License-Identifier: GPL-2.0-or-later
AC_PREREQ([2.71])
AC_INIT([cfs], [0.5.0])
AC_CONFIG_SRCDIR([configure.ac])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects no-dist-gzip dist-xz -Wall])
AM_SILENT_RULES([yes])
AC_REQUIRE_AUX_FILE([tap-driver.sh])

AC_USE_SYSTEM_EXTENSIONS
: ${CFLAGS="-O2 -g"}
AC_PROG_CC
AM_PROG_AS
AC_PROG_CXX
AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_AWK
m4_ifndef([PKG_PROG_PKG_CONFIG], [m4_fatal([pkg-config is missing: install pkg-config])])
PKG_PROG_PKG_CONFIG([0.29])
# The default has "u", which Debian's ar ignores with a warning.
AC_SUBST([ARFLAGS], [cr])

# Debian's -D_FILE_OFFSET_BITS is a no-op on 64 bit machines, and libfuse insists on it.
AC_SYS_LARGEFILE

# ---- language standards ----------------------------------------------------------------------
# C23 and C++23. The compilers of Debian 12 know them only by their names as drafts.
# CFS_STANDARD(VARIABLE, FLAGS-VARIABLE, NAME, DRAFT-NAME)
AC_DEFUN([CFS_STANDARD], [
	AC_MSG_CHECKING([for the option that selects $3])
	saved_flags=$[]$2
	$2="$[]$2 -std=$3"
	AC_COMPILE_IFELSE([AC_LANG_PROGRAM()], [$1=-std=$3], [$1=-std=$4])
	$2=$saved_flags
	AC_MSG_RESULT([$[]$1])
	AC_SUBST([$1])
])
CFS_STANDARD([C_STANDARD], [CFLAGS], [gnu23], [gnu2x])
AC_LANG_PUSH([C++])
CFS_STANDARD([CXX_STANDARD], [CXXFLAGS], [gnu++23], [gnu++2b])
AC_LANG_POP([C++])

# ---- architecture ----------------------------------------------------------------------------
AC_CANONICAL_HOST
# On arm64, char and floating point are made to behave as on x86-64, so that all nodes agree.
AS_CASE([$host_cpu],
	[x86_64], [ARCH_CFLAGS=],
	[aarch64], [ARCH_CFLAGS="-fsigned-char -ffp-contract=off"],
	[AC_MSG_ERROR([CFS is not ported to $host_cpu: build it for x86_64 or aarch64])])
AC_SUBST([ARCH_CFLAGS])
AM_CONDITIONAL([ARM64], [test "$host_cpu" = aarch64])

# ---- libraries -------------------------------------------------------------------------------
# Everything missing is collected, so that one run names it all, with the package that has it.
missing=
AC_DEFUN([CFS_NEED], [AS_VAR_APPEND([missing], ["
    $1: install $2"])])

# CFS_PKG(VARIABLE, MODULE, DEBIAN-PACKAGE)
AC_DEFUN([CFS_PKG], [PKG_CHECK_MODULES([$1], [$2], [], [CFS_NEED([$2], [$3])])])

# CFS_HEADER_LIB(VARIABLE, HEADER, LIBRARY, FUNCTION, DEBIAN-PACKAGE): for those without a .pc file
AC_DEFUN([CFS_HEADER_LIB], [
	AC_CHECK_HEADER([$2],
		[AC_CHECK_LIB([$3], [$4], [AC_SUBST([$1], [-l$3])], [CFS_NEED([lib$3], [$5])])],
		[CFS_NEED([$2], [$5])])
])

AS_IF([test -z "$PKG_CONFIG"], [CFS_NEED([pkg-config >= 0.29], [pkg-config])])
CFS_PKG([UV], [libuv >= 1.44], [libuv1-dev])
CFS_HEADER_LIB([LEVELDB_LIBS], [leveldb/c.h], [leveldb], [leveldb_open], [libleveldb-dev])
AC_LANG_PUSH([C++])
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[#include <string>]])], [], [CFS_NEED([a C++ compiler], [g++])])
AC_LANG_POP([C++])
CFS_PKG([OPENSSL], [openssl >= 3.0], [libssl-dev])
CFS_PKG([ZSTD], [libzstd >= 1.4], [libzstd-dev])
CFS_PKG([ISAL], [libisal], [libisal-dev])
CFS_PKG([URCU], [liburcu-bp >= 0.13 liburcu-cds], [liburcu-dev])
CFS_PKG([JANSSON], [jansson >= 2.13], [libjansson-dev])
CFS_PKG([MICROHTTPD], [libmicrohttpd >= 0.9.73], [libmicrohttpd-dev])
CFS_PKG([FUSE], [fuse3 >= 3.14], [libfuse3-dev])
CFS_PKG([PROTOBUF_C], [libprotobuf-c >= 1.3], [libprotobuf-c-dev])
CFS_PKG([MNL], [libmnl >= 1.0.4], [libmnl-dev])
CFS_PKG([NFTABLES], [libnftables >= 1.0.2], [libnftables-dev])
CFS_PKG([NL], [libnl-genl-3.0 >= 3.4], [libnl-genl-3-dev])
CFS_PKG([EXPAT], [expat >= 2.4], [libexpat1-dev])
CFS_PKG([CURL], [libcurl >= 7.68], [libcurl4-openssl-dev])
CFS_PKG([NCURSES], [ncursesw >= 6.0], [libncurses-dev])
# Its feature macros would apply to every source file, and _GNU_SOURCE covers them.
NCURSES_CFLAGS=`echo " $NCURSES_CFLAGS" | sed 's/ -D[[^ ]]*//g'`
AC_CHECK_HEADER([xxhash.h], [], [CFS_NEED([xxhash.h], [libxxhash-dev])])
AC_CHECK_HEADER([uthash.h], [], [CFS_NEED([uthash.h], [uthash-dev])])
AC_CHECK_HEADER([utlist.h], [], [CFS_NEED([utlist.h], [uthash-dev])])
AC_CHECK_PROG([PROTOC_C], [protoc-c], [protoc-c])
AS_IF([test -z "$PROTOC_C"], [CFS_NEED([protoc-c], [protobuf-c-compiler])])

# Log corruption before 0.22 is known, and the step interface we drive it by is newer, too.
CFS_PKG([RAFT], [raft >= 0.22], [libraft-dev 0.22 or later (Debian 12: from bookworm-backports)])

AC_ARG_WITH([rdma], [AS_HELP_STRING([--without-rdma], [build without InfiniBand and RoCE])],
	[], [with_rdma=yes])
AS_IF([test "x$with_rdma" != xno],
	[CFS_PKG([IBVERBS], [libibverbs >= 1.13], [libibverbs-dev (or configure --without-rdma)])
	 AC_DEFINE([HAVE_RDMA], [1], [Whether libibverbs is used.])])

AC_ARG_WITH([corosync], [AS_HELP_STRING([--with-corosync],
	[support cfsd --quorum=corosync @<:@if libquorum is found@:>@])], [], [with_corosync=check])
AS_IF([test "x$with_corosync" != xno],
	[PKG_CHECK_MODULES([QUORUM], [libquorum >= 3.0],
		[AC_DEFINE([HAVE_COROSYNC], [1], [Whether libquorum is used.])],
		[AS_IF([test "x$with_corosync" = xcheck],
			[AC_MSG_WARN([cfsd will lack --quorum=corosync: install libquorum-dev])],
			[CFS_NEED([libquorum >= 3.0], [libquorum-dev])])])])

# ---- CRIU ------------------------------------------------------------------------------------
# A program that is run, not linked.  4.1 and older fail on current kernels.
criu_min=4.2
AC_ARG_WITH([criu], [AS_HELP_STRING([--with-criu=PATH],
	[the criu program, >= 4.2 @<:@/opt/cfs-criu/sbin/criu, then PATH@:>@])],
	[criu_candidates=$withval], [criu_candidates="/opt/cfs-criu/sbin/criu `command -v criu`"])
AC_ARG_WITH([criu-proto], [AS_HELP_STRING([--with-criu-proto=DIR],
	[directory of CRIU's rpc.proto, which make check compares with ours @<:@found beside criu@:>@])],
	[proto_candidates=$withval], [proto_candidates=])
CRIU_PATH= CRIU_PROTO_DIR=
AC_MSG_CHECKING([for criu >= $criu_min])
for candidate in $criu_candidates; do
	version=`"$candidate" --version 2>/dev/null | sed -n 's/^Version: //p'`
	AS_VERSION_COMPARE([${version:-0}], [$criu_min], [], [CRIU_PATH=$candidate], [CRIU_PATH=$candidate])
	test -n "$CRIU_PATH" && break
done
# A distribution's CRIU lacks the patches, and must not hide the one that install-deps builds later.
AS_IF([test -n "$CRIU_PATH" && test -z "$with_criu"],
	["$CRIU_PATH" --version | grep '^GitID: cfs-' >/dev/null || CRIU_PATH=])
AC_MSG_RESULT([${CRIU_PATH:-no}])
# Without one, the programs look where install-deps will put it.
AS_IF([test -z "$CRIU_PATH"],
	[for CRIU_PATH in $criu_candidates; do break; done
	 AC_MSG_WARN([no process will move until $CRIU_PATH is installed: see ./install-deps])],
	[AC_MSG_CHECKING([whether it has the patches of migrate/criu-patches])
	 AS_IF(["$CRIU_PATH" --version 2>/dev/null | grep '^GitID: cfs-' >/dev/null], [AC_MSG_RESULT([yes])],
		[AC_MSG_RESULT([no])
		 AC_MSG_WARN([nothing will move with this criu: see ./install-deps])])])
criu_dir=`dirname "$CRIU_PATH"`
for dir in $proto_candidates "$criu_dir/../share/criu" "$criu_dir/../include/criu" "$criu_dir/../images"; do
	AS_IF([test -r "$dir/rpc.proto"], [CRIU_PROTO_DIR=`cd "$dir" && pwd`; break])
done
AC_SUBST([CRIU_PATH])
AC_SUBST([CRIU_PROTO_DIR])
AC_DEFINE_UNQUOTED([CFS_CRIU_PATH], ["$CRIU_PATH"], [The CRIU program.])

# ---- tests -----------------------------------------------------------------------------------
# TSan cannot run under Criterion: --without-criterion leaves the unit tests out.
AC_ARG_WITH([criterion], [AS_HELP_STRING([--without-criterion], [leave out the unit tests])],
	[], [with_criterion=yes])
AS_IF([test "x$with_criterion" != xno], [CFS_PKG([CRITERION], [criterion >= 2.4], [libcriterion-dev])])
AM_CONDITIONAL([UNIT_TESTS], [test "x$with_criterion" != xno])

# The simulator links LevelDB's archive, and has one file of C++ for it.  Without them only it cannot be built.
LEVELDB_ARCHIVE=`$CXX -print-file-name=libleveldb.a 2>/dev/null`
AS_IF([test ! -r "$LEVELDB_ARCHIVE"],
	[AC_MSG_WARN([the simulator of "make check" needs a C++ compiler and libleveldb.a: install g++ and libleveldb-dev])])
AC_SUBST([LEVELDB_ARCHIVE])
AC_SUBST([LEVELDB_ARCHIVE_LIBS], ["-Wl,--whole-archive,$LEVELDB_ARCHIVE,--no-whole-archive -l:libsnappy.so.1 -lstdc++"])

# gold links a test program in a quarter of the default linker's time. The product does not use it.
AC_MSG_CHECKING([whether the tests can be linked with gold])
saved_LDFLAGS=$LDFLAGS
LDFLAGS="$LDFLAGS -fuse-ld=gold"
AC_LINK_IFELSE([AC_LANG_PROGRAM()],
	[AC_MSG_RESULT([yes]); FAST_LDFLAGS=-fuse-ld=gold], [AC_MSG_RESULT([no]); FAST_LDFLAGS=])
LDFLAGS=$saved_LDFLAGS
AC_SUBST([FAST_LDFLAGS])

AC_ARG_ENABLE([sanitizer], [AS_HELP_STRING([--enable-sanitizer=asan|tsan|fuzzer],
	[build everything with ASan+UBSan (asan), TSan (tsan), or ASan+UBSan+libFuzzer (fuzzer, clang)])],
	[], [enable_sanitizer=no])
# Without -fno-sanitize-recover a finding of UBSan leaves the test green.
ubsan="-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer"
AS_CASE([$enable_sanitizer],
	[no], [SANITIZER_CFLAGS=],
	[asan], [SANITIZER_CFLAGS=$ubsan],
	[tsan], [SANITIZER_CFLAGS="-fsanitize=thread -fno-omit-frame-pointer"],
	[fuzzer], [SANITIZER_CFLAGS="$ubsan -fsanitize=fuzzer-no-link"],
	[AC_MSG_ERROR([unknown sanitizer $enable_sanitizer])])
AC_SUBST([SANITIZER_CFLAGS])
AC_SUBST([LIBFUZZER_LIBS], [-fsanitize=fuzzer])
AM_CONDITIONAL([LIBFUZZER], [test "$enable_sanitizer" = fuzzer])
AM_CONDITIONAL([TSAN], [test "$enable_sanitizer" = tsan])

AS_IF([test -n "$missing"], [AC_MSG_ERROR([missing:$missing
  ./install-deps installs all of it on Debian 12 and 13.])])

# ---- warnings --------------------------------------------------------------------------------
AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror], [treat warnings as errors, except deprecations])])
AC_DEFUN([CFS_WARNING], [
	AC_MSG_CHECKING([whether $CC takes $1])
	saved_CFLAGS=$CFLAGS
	CFLAGS="$CFLAGS -Werror $1"
	AC_COMPILE_IFELSE([AC_LANG_PROGRAM()],
		[AC_MSG_RESULT([yes]); AS_VAR_APPEND([WARN_CFLAGS], [" $1"])], [AC_MSG_RESULT([no])])
	CFLAGS=$saved_CFLAGS
])
WARN_CFLAGS=
m4_foreach_w([flag], [-Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes
	-Wold-style-definition -Wvla -Wformat=2 -Wpointer-arith -Wwrite-strings -Wundef
	-Wno-missing-field-initializers], [CFS_WARNING(flag)])
# An update of a library can deprecate a function or a header at any time. That remains a warning.
AS_IF([test "x$enable_werror" = xyes],
	[AS_VAR_APPEND([WARN_CFLAGS], [" -Werror -Wno-error=deprecated-declarations -Wno-error=cpp"])])
AC_SUBST([WARN_CFLAGS])

# "exec" in the name makes it a part of install-exec.
# mount(8) looks for helpers in /sbin only, whatever the prefix is.
AC_ARG_WITH([mount-helper-dir], [AS_HELP_STRING([--with-mount-helper-dir=DIR],
	[where mount.fuse.cfs is installed @<:@/usr/sbin@:>@])],
	[helperexecdir=$withval], [helperexecdir=/usr/sbin])
AC_SUBST([helperexecdir])
# needrestart reads only /etc. An installation that stays out of /usr/sbin stays out of /etc too.
AS_IF([test "$helperexecdir" = /usr/sbin], [needrestartdir=/etc], [needrestartdir='${sysconfdir}'])
AC_SUBST([needrestartdir], [$needrestartdir/needrestart/conf.d])

AC_ARG_WITH([systemdsystemunitdir], [AS_HELP_STRING([--with-systemdsystemunitdir=DIR],
	[where cfsd.service is installed @<:@PREFIX/lib/systemd/system@:>@])],
	[systemdsystemunitdir=$withval], [systemdsystemunitdir='${prefix}/lib/systemd/system'])
AC_SUBST([systemdsystemunitdir])
AC_ARG_WITH([bashcompletiondir], [AS_HELP_STRING([--with-bashcompletiondir=DIR],
	[where bash completions are installed @<:@DATADIR/bash-completion/completions@:>@])],
	[bashcompletiondir=$withval], [bashcompletiondir='${datadir}/bash-completion/completions'])
AC_SUBST([bashcompletiondir])
AC_ARG_WITH([zshcompletiondir], [AS_HELP_STRING([--with-zshcompletiondir=DIR],
	[where zsh completions are installed @<:@DATADIR/zsh/site-functions@:>@])],
	[zshcompletiondir=$withval], [zshcompletiondir='${datadir}/zsh/site-functions'])
AC_SUBST([zshcompletiondir])
AC_ARG_WITH([fishcompletiondir], [AS_HELP_STRING([--with-fishcompletiondir=DIR],
	[where fish completions are installed @<:@DATADIR/fish/vendor_completions.d@:>@])],
	[fishcompletiondir=$withval], [fishcompletiondir='${datadir}/fish/vendor_completions.d'])
AC_SUBST([fishcompletiondir])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
