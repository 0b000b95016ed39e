#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# lintian finds no error in the .deb, and the RPM has the same programs. The RPM is not installed.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
requires_packaging
requires_program lintian
requires_program rpmbuild

step "bad input"
must_fail "there is no option '--deb'" "$CFS_SRCDIR/package" --deb
must_fail "--revision needs a number" "$CFS_SRCDIR/package" --revision ../1
must_fail "set DEBEMAIL" env DEBEMAIL=nobody "$CFS_SRCDIR/package"

step "the .deb"
deb=$(build_package 1)
lintian --fail-on error "$deb"
files=$(dpkg-deb --fsys-tarfile "$deb" | tar -t | cut -c 2-)
for file in /libexec/cfs/criu /systemd/system/cfsd.service /systemd/system/cfs-jobs.service /systemd/system/cfs-away.service /man1/cfs.1.gz \
	/libexec/cfs/openssi/onnode /share/cfs/openssi.sh /share/cfs/grafana-dashboard.json /man1/cfs-top.1.gz \
	/libcfs-shm.so.1 /libcfs-shm.so /pkgconfig/cfs-shm.pc /include/cfs-shm.h /man3/libcfs-shm.3.gz \
	/bash-completion/completions/cfs /zsh/vendor-completions/_cfs /fish/vendor_completions.d/cfs.fish \
	/doc/cfs/copyright /doc/cfs/NEWS /doc/cfs/docs/install.md /doc/cfs/bundled-versions; do
	grep -q "$file\$" <<<"$files" || fail "the .deb lacks $file"
done
! grep -E '^/(var|opt|cluster|usr/local)/' <<<"$files" || fail "the .deb owns paths that are not its own"
must_be "the files in /etc" "$(grep '^/etc/.*[^/]$' <<<"$files")" /etc/needrestart/conf.d/cfs-needrestart.conf

step "the RPM"
compile_cheaply
rpm=$(build_package 1 --rpm)
programs() { grep -E '^/usr/(s?bin|libexec/cfs|lib/cfs)/.' | sed 's|/$||' | sort; }
must_be "the RPM's programs" "$(rpm --dbpath "$PACKAGES/rpmdb" -qlp "$rpm" | programs)" "$(programs <<<"$files")"
