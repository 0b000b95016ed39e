# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# The part of tests/roots that talks to Debian's archive: the cached root, and packages for nodes that have no route there.

# shellcheck source=/dev/null
RELEASE=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
BASE_PACKAGES=systemd,systemd-sysv,dbus,iproute2,procps
BASE_VERSION=1	# raise it when the cached root has to be made anew
# These would work on the whole machine, or need a console.
MASKED_UNITS=(
	systemd-sysctl.service systemd-binfmt.service systemd-modules-load.service systemd-random-seed.service systemd-pstore.service
	proc-sys-fs-binfmt_misc.{auto,}mount sys-kernel-{config,debug,tracing}.mount sys-fs-fuse-connections.mount dev-hugepages.mount
	systemd-journald-audit.socket modprobe@.service console-getty.service getty.target
)
# These would start at random times.
TIMERS=({apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim}.timer e2scrub_reap.service)

base_dir() { printf '%s/%s/root-%s' "$CACHE" "$RELEASE" "$BASE_VERSION"; }

lock_cache()
{
	[[ $RELEASE =~ ^[a-z]+$ ]] || misuse "say --release with the codename of a Debian release"
	mkdir -p "$CACHE/$RELEASE"
	exec 9>"$CACHE/$RELEASE/lock"
	flock -w 900 9 || die "gave up waiting for another tests/roots to let go of $CACHE/$RELEASE/lock"
}

# The place that this machine gets Debian from.
source_line()
{
	local mirror
	# shellcheck disable=SC2016
	mirror=$(apt-get indextargets --format '$(ORIGIN)|$(LABEL)|$(REPO_URI)' 'Created-By: Packages' | sed -n 's/^Debian|Debian|//p' | sed -n 1p)
	[[ -n $mirror ]] || lacks "apt knows no archive of Debian: run apt-get update"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $RELEASE main"
}

bootstrap() # DIRECTORY OPTION...: of mmdebstrap
{
	local line log=${1%.new}.log
	command -v mmdebstrap >/dev/null || lacks "mmdebstrap is not installed: run install-deps"
	line=$(source_line)
	rm -rf "$1"
	# Without its mounts, the packages' scripts see nothing of this machine's /dev, /proc and /sys.
	unshare --mount mmdebstrap --mode=root --variant=minbase --skip=chroot/mount --include="$BASE_PACKAGES" "${@:2}" \
		"$RELEASE" "$1" "$line" >"$log" 2>&1 </dev/null || { tail "$log" >&2; die "mmdebstrap failed: see $log"; }
	: >"$1/etc/resolv.conf"
	rm -f "$1/etc/hostname"	# this machine's
}

mask_units() { local unit; for unit in "${@:2}"; do ln -sf /dev/null "$1/etc/systemd/system/$unit"; done; } # ROOT UNIT...

base_prepare()
(
	local base
	base=$(base_dir)
	[[ ! -d $base ]] || return 0
	lock_cache
	[[ ! -d $base ]] || return 0
	say "making a root of Debian $RELEASE in $base, once"
	bootstrap "$base.new" --dpkgopt=force-unsafe-io
	mask_units "$base.new" "${MASKED_UNITS[@]}" "${TIMERS[@]}"
	mv "$base.new" "$base"
)

# apt-get of this machine, on a node's list of installed packages and on the cache's own lists and archives.
# Container images turn off the binary caches of apt, without which each call parses all lists again.
cached_apt() # ARGUMENT...
{
	local apt=$CACHE/$RELEASE/apt
	apt-get -qq -o APT::Update::Error-Mode=any -o APT::Sandbox::User=root -o "Dir::Etc::SourceList=$apt/sources.list" \
		-o Dir::Etc::SourceParts=/dev/null -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null -o Acquire::GzipIndexes=false \
		-o Acquire::Languages=none -o "Dir::State::Lists=$apt/lists" -o "Dir::State::extended_states=$apt/extended_states" \
		-o "Dir::State::status=$apt/status" -o "Dir::Cache=$apt" \
		-o Dir::Cache::pkgcache=pkgcache.bin -o Dir::Cache::srcpkgcache=srcpkgcache.bin "$@" </dev/null
}

copy_lists() { do_copy "$1" "$2"/lists/*Release "$2"/lists/*_Packages* /var/lib/apt/lists; } # NODE APT-DIRECTORY

apt_fetch() # NODE DEB|PACKAGE...
(
	local node=$1 what apt wanted=() files
	RELEASE=$(<"$DIR/release")
	apt=$CACHE/$RELEASE/apt
	for what in "${@:2}"; do
		[[ $what != *.deb ]] || what=$(readlink -e "$what") || die "a package file does not exist: ${*:2}"
		wanted+=("$what")
	done
	set -- install -y --no-install-recommends --allow-downgrades --download-only "${wanted[@]}"
	lock_cache
	mkdir -p "$apt"/{lists,archives,none}/partial
	[[ -s $apt/sources.list ]] || source_line >"$apt/sources.list"
	in_node "$node" cat /var/lib/dpkg/status >"$apt/status" </dev/null
	compgen -G "$apt/lists/*Release" >/dev/null || cached_apt update >&2 || die "cannot fetch the lists of Debian's archive"
	# The lists are renewed only when they fail: the archive drops old versions.
	cached_apt "$@" >/dev/null 2>&1 || { cached_apt update && cached_apt "$@"; } >&2 ||
		die "cannot fetch what ${wanted[*]} needs"
	mapfile -t files < <(cached_apt -o "Dir::Cache::Archives=$apt/none" --print-uris "$@" |
		awk -v dir="$apt/archives" '/^.[a-z+]*:/ && !/^.file:/ { print dir "/" $2 }')
	((${#files[@]} == 0)) || do_copy "$node" "${files[@]}" /var/cache/apt/archives
	copy_lists "$node" "$apt" "${files[@]##*/}"
)
