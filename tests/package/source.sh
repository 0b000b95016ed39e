#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# node1 is installed from the release tarball, and node2 from a git clone. With both source trees
# deleted, they share files and move a job.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
requires_root
requires_program git
[[ -e $CFS_SRCDIR/.git ]] || skip "needs a git checkout"
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "$CFS_BUILDDIR/config.h")
[[ -x $criu ]] || skip "needs CRIU at $criu"
compile_cheaply
work=$CFS_BUILDDIR/tests/package/source

# The commands of docs/install.md, except that the files go to $work/NODE.
build() # NODE
(
	mkdir "$work/src/build" && cd "$work/src/build"
	../configure -q --with-criu="$criu"
	make -s -j"$(nproc)"
	make -s install DESTDIR="$work/$1" >/dev/null
	rm -rf "$work/src"
)

# The node also gets what install-deps would have installed there: CRIU, and the libraries that it lacks.
install_on() # NODE
{
	local library
	install -D "$criu" "$work/$1$criu"
	for library in $(find "$work/$1" -type f -executable -exec ldd {} + 2>/dev/null | awk '$2 == "=>" { print $3 }' | sort -u); do
		on "$1" test -e "$library" </dev/null || install -D "$library" "$work/$1/usr/local/lib/${library##*/}"
	done
	roots copy "$1" "$work/$1/." /
	on "$1" ldconfig
	rm -rf "${work:?}/$1"
}

rm -rf "$work"
mkdir -p "$work/src"

step "from the tarball"
make -s -C "$CFS_BUILDDIR" dist distdir=cfs-source XZ_OPT=-0
tar -C "$work/src" --strip-components=1 -xf "$CFS_BUILDDIR/cfs-source.tar.xz"
rm "$CFS_BUILDDIR/cfs-source.tar.xz"
build node1

step "from a git clone"
git -c safe.directory='*' clone -q "$CFS_SRCDIR" "$work/src"
(cd "$work/src" && autoreconf -fi)
build node2

step "the two make a cluster"
start_roots 2
install_on node1
install_on node2
on node2 sh -c "$(next_line)"
on node1 sh -c 'echo hello >/cluster/greeting'
must_be "the file on node2" "$(on node1 cfs run --node node2 sh -c 'uname -n; cat /cluster/greeting' </dev/null)" $'node2\nhello'
job=$(start_job node1)
move_job node1 "$job" node2
move_job node1 "$job" node1
finish_loops job
