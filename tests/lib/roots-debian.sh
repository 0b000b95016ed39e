# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# The part of tests/roots that talks to Debian's archive: the cached root, and packages for nodes that have no route there.

# shellcheck source=/dev/null
RELEASE=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
BASE_PACKAGES=systemd,systemd-sysv,dbus,iproute2,procps
BASE_VERSION=1	# raise it when the cached root has to be made anew
# These would work on the whole machine, need a console, or start at random times.
MASKED_UNITS=(
	systemd-sysctl.service systemd-binfmt.service systemd-modules-load.service systemd-random-seed.service systemd-pstore.service
	proc-sys-fs-binfmt_misc.{auto,}mount sys-kernel-{config,debug,tracing}.mount sys-fs-fuse-connections.mount dev-hugepages.mount
	systemd-journald-audit.socket modprobe@.service console-getty.service getty.target
	{apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim}.timer e2scrub_reap.service
)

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

base_prepare()
(
	local base new line unit
	base=$(base_dir)
	new=$base.new
	[[ ! -d $base ]] || return 0
	lock_cache
	[[ ! -d $base ]] || return 0
	command -v mmdebstrap >/dev/null || lacks "mmdebstrap is not installed: run install-deps"
	line=$(source_line)
	say "making a root of Debian $RELEASE in $base, once"
	rm -rf "$new"
	# Without its mounts, the packages' scripts see nothing of this machine's /dev, /proc and /sys.
	unshare --mount mmdebstrap --mode=root --variant=minbase --skip=chroot/mount --dpkgopt=force-unsafe-io --include="$BASE_PACKAGES" \
		"$RELEASE" "$new" "$line" >"$base.log" 2>&1 </dev/null || { tail "$base.log" >&2; die "mmdebstrap failed: see $base.log"; }
	for unit in "${MASKED_UNITS[@]}"; do ln -sf /dev/null "$new/etc/systemd/system/$unit"; done
	: >"$new/etc/resolv.conf"
	rm -f "$new/etc/hostname"	# this machine's
	mv "$new" "$base"
)

# apt-get of this machine, on a node's list of installed packages and on the cache's own lists and archives.
# Container images turn off the binary caches of apt, without which each call parses all lists again.
cached_apt() # ARGUMENT...
{
	local apt=$CACHE/$RELEASE/apt
	apt-get -qq -o APT::Update::Error-Mode=any -o APT::Sandbox::User=root -o "Dir::Etc::SourceList=$(base_dir)/etc/apt/sources.list" \
		-o Dir::Etc::SourceParts=- -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null -o Acquire::GzipIndexes=false \
		-o Acquire::Languages=none -o "Dir::State::Lists=$apt/lists" -o "Dir::State::extended_states=$apt/extended_states" \
		-o "Dir::State::status=$apt/status" -o "Dir::Cache=$apt" \
		-o Dir::Cache::pkgcache=pkgcache.bin -o Dir::Cache::srcpkgcache=srcpkgcache.bin "$@" </dev/null
}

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
	in_node "$node" cat /var/lib/dpkg/status >"$apt/status" </dev/null
	compgen -G "$apt/lists/*Release" >/dev/null || cached_apt update >&2 || die "cannot fetch the lists of Debian's archive"
	# The lists are renewed only when they fail: the archive drops old versions.
	cached_apt "$@" >/dev/null 2>&1 || { cached_apt update && cached_apt "$@"; } >&2 ||
		die "cannot fetch what ${wanted[*]} needs"
	mapfile -t files < <(cached_apt -o "Dir::Cache::Archives=$apt/none" --print-uris "$@" |
		awk -v dir="$apt/archives" '/^.[a-z+]*:/ && !/^.file:/ { print dir "/" $2 }')
	((${#files[@]} == 0)) || do_copy "$node" "${files[@]}" /var/cache/apt/archives
	do_copy "$node" "$apt"/lists/*Release "$apt"/lists/*_Packages* /var/lib/apt/lists
)
