# SPDX-License-Identifier: GPL-2.0-or-later
# One Makefile for the whole tree; each folder lists its own files in its Makemodule.am.
#
#   a new source file   add it to the folder's archive in <folder>/Makemodule.am
#   a new unit test     add its name to unit_tests in tests/Makemodule.am

CLEANFILES =
BUILT_SOURCES =
EXTRA_DIST = .clang-format .editorconfig NEWS README.md docs mkdocs.yml install-deps try
bin_PROGRAMS =
sbin_PROGRAMS =
helperexec_PROGRAMS =
noinst_PROGRAMS =
noinst_LIBRARIES =
check_PROGRAMS =
check_LIBRARIES =
dist_bin_SCRIPTS =
sbin_SCRIPTS =
dist_man_MANS =
# Further targets for install-exec-hook and uninstall-hook, which can be defined only once.
install_exec_hooks =
uninstall_hooks =

# config.h comes first in every file without being asked for: it says _GNU_SOURCE.
# The top of the build tree is searched too, for generated headers ("migrate/rpc.pb-c.h").
AM_CPPFLAGS = -include config.h -I$(top_srcdir) -I$(top_builddir) \
	$(UV_CFLAGS) $(OPENSSL_CFLAGS) $(ZSTD_CFLAGS) $(ISAL_CFLAGS) $(JANSSON_CFLAGS) $(RAFT_CFLAGS) \
	$(FUSE_CFLAGS) $(PROTOBUF_C_CFLAGS) $(MNL_CFLAGS) $(NFTABLES_CFLAGS) \
	$(NL_CFLAGS) $(EXPAT_CFLAGS) $(IBVERBS_CFLAGS) $(QUORUM_CFLAGS)
AM_CFLAGS = $(C_STANDARD) -pthread $(ARCH_CFLAGS) $(WARN_CFLAGS) $(SANITIZER_CFLAGS)
# LevelDB may be built without type information; its subclasses must not need any.
AM_CXXFLAGS = $(CXX_STANDARD) -pthread -fno-rtti -Wall -Wextra
AM_LDFLAGS = -pthread $(SANITIZER_CFLAGS) -Wl,--as-needed

# What a program links: say  cfsd_cfsd_LDADD = $(cfs_ldadd).  Archives from the top layer down.
cfs_archives = \
	shm/libshm.a \
	vip/libvip.a \
	migrate/libmigrate.a \
	migrate/libcriurpc.a \
	procfs-cluster/libprocfs.a \
	fuse/libcfsfuse.a \
	cfsd/libcfsd.a \
	fs/libfs.a \
	cluster/libcluster.a \
	wire/libwire.a \
	common/libcommon.a
cfs_libs = $(RAFT_LIBS) $(LEVELDB_LIBS) -lstdc++ $(UV_LIBS) $(OPENSSL_LIBS) $(ZSTD_LIBS) $(ISAL_LIBS) $(JANSSON_LIBS) \
	$(FUSE_LIBS) $(PROTOBUF_C_LIBS) $(URCU_LIBS) $(MNL_LIBS) $(NFTABLES_LIBS) $(NL_LIBS) $(EXPAT_LIBS) $(IBVERBS_LIBS)
cfs_ldadd = $(cfs_archives) $(cfs_libs) -lm

# In EXTRA_DIST it would be taken for the target of that name, and all tests be run.
dist-hook:
	cp -p $(srcdir)/check "$(distdir)"

# The website, in site/. It needs the packages of `install-deps --site`.
.PHONY: site
site:
	$(srcdir)/docs/site/build.py site
mostlyclean-local:
	rm -rf site

# Nothing outside of its own directories is touched by distcheck.
AM_DISTCHECK_CONFIGURE_FLAGS = --with-mount-helper-dir='$${prefix}/sbin' \
	--with-criu='$(CRIU_PATH)' --with-criu-proto='$(CRIU_PROTO_DIR)'

include common/Makemodule.am
include wire/Makemodule.am
include cluster/Makemodule.am
include fs/Makemodule.am
include cfsd/Makemodule.am
include fuse/Makemodule.am
include procfs-cluster/Makemodule.am
include migrate/Makemodule.am
include migrate/files/Makemodule.am
include migrate/memory/Makemodule.am
include migrate/net/Makemodule.am
include migrate/unix/Makemodule.am
include vip/Makemodule.am
include backup/Makemodule.am
include cli/Makemodule.am
include cli/top/Makemodule.am
include cli/openssi/Makemodule.am
include packaging/systemd/Makemodule.am
include tests/Makemodule.am
include migrate/pair/Makemodule.am
include migrate/pids/Makemodule.am
include migrate/vm/Makemodule.am
include shm/Makemodule.am
include cockpit/Makemodule.am
include packaging/packages.am
