# SPDX-License-Identifier: GPL-2.0-or-later
#
# `./package --rpm` builds this on Debian. Elsewhere, build the patched CRIU first (docs/install.md):
#   rpmbuild -bb -D 'cfs_version VERSION' -D "_sourcedir $PWD" cfs.spec

%{!?cfs_version:%{error:define cfs_version as the version of the tarball}}
%{!?cfs_revision:%global cfs_revision 1}
%{!?_unitdir:%global _unitdir /usr/lib/systemd/system}
%global hook /usr/libexec/cfs/package-hook

# For Debian 12, which has no libraft 0.22.
%bcond_with private_raft
%if %{with private_raft}
%global __provides_exclude ^libraft\\.so
%global __requires_exclude ^libraft\\.so
%endif

Name:           cfs
Version:        %{cfs_version}
Release:        %{cfs_revision}%{?dist}
Summary:        Cluster filesystem with a cluster-wide /proc and process migration
License:        GPL-2.0-or-later AND GPL-2.0-only AND MIT%{?with_private_raft: AND LGPL-3.0-only WITH LGPL-3.0-linking-exception}
Source0:        cfs-%{version}.tar.xz
ExclusiveArch:  x86_64 aarch64

BuildRequires:  gcc gcc-c++ make glibc-static leveldb-devel uthash-devel xxhash-devel /usr/bin/protoc-c
BuildRequires:  pkgconfig(libquorum)
BuildRequires:  pkgconfig(fuse3) pkgconfig(libibverbs) pkgconfig(jansson) pkgconfig(libprotobuf-c) pkgconfig(liburcu-bp)
BuildRequires:  pkgconfig(libisal) pkgconfig(libuv) pkgconfig(libzstd) pkgconfig(openssl) pkgconfig(raft) >= 0.22
BuildRequires:  pkgconfig(libmicrohttpd) pkgconfig(libmnl) pkgconfig(libnftables)
BuildRequires:  pkgconfig(expat) pkgconfig(libcurl) pkgconfig(libnl-genl-3.0) pkgconfig(ncursesw)
Requires:       fuse3 procps-ng util-linux
Recommends:     crun podman skopeo slirp4netns tzdata
Provides:       bundled(criu)

%description
CFS makes several ordinary Linux machines work like one. Every node sees the
same replicated file tree at /cluster and the processes of all nodes at
/cluster/proc, and a running process can move to another node.

The package starts nothing by itself: "cfs up" creates or joins a cluster.
It contains a private, patched copy of CRIU, and libcfs-shm, a library for
memory that is shared across nodes.

%prep
%setup -q

%build
mkdir build
cd build
%{?with_private_raft:export LDFLAGS="$LDFLAGS -Wl,-rpath,/usr/lib/cfs"}
../configure -q CFLAGS="${CFLAGS:-%{optflags}}" CXXFLAGS="${CXXFLAGS:-%{optflags}}" \
	--prefix=%{_prefix} --libdir=%{_libdir} --sysconfdir=%{_sysconfdir} --localstatedir=%{_localstatedir} \
	--with-systemdsystemunitdir=%{_unitdir} --with-criu=/usr/libexec/cfs/criu --without-criterion
%make_build noinst_PROGRAMS=

%install
%make_install -C build noinst_PROGRAMS=
packaging/install-extras %{?with_private_raft:--raft} %{buildroot}

%post
%{hook} installed

%triggerin -- plocate, mlocate
%{hook} updatedb

%preun
if [ "$1" -eq 0 ]; then
	%{hook} removing || exit 1
	systemctl --no-reload disable cfsd.service cfs-jobs.service >/dev/null 2>&1 || :
fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :

%files
%license COPYING
%config(noreplace) %{_sysconfdir}/needrestart/conf.d/cfs-needrestart.conf
%{_prefix}/bin/*
%{_prefix}/sbin/*
%{_includedir}/cfs-shm.h
%{_libdir}/libcfs-shm.so*
%{_libdir}/pkgconfig/cfs-shm.pc
/usr/libexec/cfs
%{?with_private_raft:/usr/lib/cfs}
%{_unitdir}/*
%{_unitdir}-generators/cfs-generator
%{_datadir}/bash-completion/completions/*
%{_datadir}/zsh/site-functions/_cfs
%{_datadir}/fish/vendor_completions.d/cfs.fish
%{_datadir}/cfs
%{_datadir}/doc/cfs
%{_mandir}/man*/*
