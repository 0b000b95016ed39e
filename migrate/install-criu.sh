# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# The part of install-deps that builds CRIU with the patches of migrate/criu-patches.
#
# The patches are tested with one version, which is pinned by its checksum. Debian's suites move
# on, so all of them are searched for it. Another version is installed only if the patches apply
# and it saves and restores a process.

PREFIX=${CFS_CRIU_PREFIX:-/opt/cfs-criu}
CRIU_VERSION=4.2.1
CRIU_SHA256=29ec0ee09e296479fe7048c80980e8ef1d0684d0b0204c2b101dfea19f6725b9	# Debian's orig.tar.xz
PATCHES=$(dirname "${BASH_SOURCE[0]}")/criu-patches
PATCH_LEVEL=9	# what cfs-migrated asks for (migrate/dump/criu.c): raised when it needs a new patch
CRIU_MAKE_OPTIONS=() CRIU_EMULATOR=()	# for a cross build

# What `criu --version` calls its GitID when it was built with these very patches.
criu_marker() { printf 'cfs-%s-%s' "$PATCH_LEVEL" "$(cat "$PATCHES"/*.patch | sha256sum | head -c 12)"; }

criu_version() { "${CRIU_EMULATOR[@]}" "$1" --version 2>/dev/null | sed -n 's/^Version: //p'; } # PROGRAM

criu_is_ours() # PROGRAM
{
	[[ $("${CRIU_EMULATOR[@]}" "$1" --version 2>/dev/null) == *"GitID: $(criu_marker)"* ]] &&
		at_least "$(criu_version "$1")" "$CRIU_VERSION"
}

criu_ok() { criu_is_ours "$PREFIX/sbin/criu"; }

sha256_of() { sha256sum <"$1" | cut -d ' ' -f 1; }

# Runs as PID 1 of a pid namespace. A process that appends to a file is saved, killed and restored,
# and must go on. The file grows in between, which only a patched CRIU accepts.
criu_trial_steps() # PROGRAM DIRECTORY
{
	local pid fd
	cd "$2" || return
	# CRIU cannot save a descriptor of another mount namespace.
	for fd in /proc/self/fd/*; do
		fd=${fd##*/}
		((fd <= 2)) || exec {fd}>&-
	done
	: >out
	setsid bash -c 'echo ready; until [[ -e go ]]; do :; done; echo "went on"' </dev/null >>out 2>&1 &
	pid=$!
	until grep -q ready out; do sleep 0.1; done
	"$1" dump --tree "$pid" --images-dir . --manage-cgroups=ignore --network-lock skip || return
	kill -KILL "$pid" 2>/dev/null
	wait "$pid"
	echo grown >>out
	: >go
	"$1" restore --images-dir . --manage-cgroups=ignore --network-lock skip && grep -q 'went on' out
}

criu_trial() # PROGRAM DIRECTORY
{
	mkdir -p "$2" &&
		timeout -s KILL 60 unshare --pid --fork --kill-child --mount-proc \
			bash -c "$(declare -f criu_trial_steps)"'; criu_trial_steps "$@"' trial "$1" "$2"
}

# In a subshell, so that a step that fails ends this attempt only. The installed CRIU is replaced last.
build_criu() # TARBALL
(
	local src=$STATE/criu/src patch
	rm -rf "$src"
	mkdir -p "$src"
	quiet tar -xf "$1" -C "$src" --strip-components=1 --no-same-owner
	for patch in "$PATCHES"/*.patch; do
		quiet patch --batch --forward -d "$src" -p1 -i "$(realpath "$patch")"
	done
	say "building CRIU (about a minute)"
	# WERROR off: warnings of a compiler CRIU has not met yet are none of our business.
	quiet make -C "$src" -j"$(nproc)" WERROR=0 GITID="$(criu_marker)" "${CRIU_MAKE_OPTIONS[@]}" criu
	criu_is_ours "$src/criu/criu" || die "${1##*/} is not CRIU $CRIU_VERSION or later"
	if [[ $(sha256_of "$1") != "$CRIU_SHA256" ]]; then
		say "${1##*/} is not the tested source of CRIU $CRIU_VERSION: saving and restoring a process with it"
		quiet criu_trial "$src/criu/criu" "$src/trial"
	fi
	quiet install -D -m 644 "$src/images/rpc.proto" "$PREFIX/share/criu/rpc.proto"
	# Renamed into its place: the old one may be at work.
	quiet install -D -m 755 "$src/criu/criu" "$PREFIX/sbin/criu.new"
	quiet mv "$PREFIX/sbin/criu.new" "$PREFIX/sbin/criu"
)

criu_suites() { echo sid testing "$CODENAME-backports" "$CODENAME" stable-backports stable oldstable experimental; }

# Downloads the tarballs of CRIU that a suite has and that are new enough. Fails, with apt's errors
# on standard error, if apt cannot use the suite.
fetch_criu() # SUITE DIRECTORY
(
	local version
	private_apt "$STATE/criu/apt" "$(source_line deb-src "$1")"
	cd "$2" || exit
	apt update
	for version in $(apt-cache "${APT[@]}" showsrc --only-source criu | sed -n 's/^Version: //p'); do
		! at_least "$version" "$CRIU_VERSION" || apt source --tar-only --only-source "criu=$version"
	done
)

# Oldest first: the nearer a version is to the tested one, the better the patches fit.
criu_tarballs() { find "$1" -maxdepth 1 -name 'criu_*.orig.tar.*' ! -name '*.asc' | sort -V; } # DIRECTORY

build_criu_from_archive()
{
	local dir=$STATE/criu/tarballs suite tarball error errors=()
	say "fetching the source of CRIU $CRIU_VERSION"
	(find_mirror) || return
	find_mirror
	mkdir -p "$dir"
	for suite in $(criu_suites); do
		# Some suites do not exist at all times, so an error matters only if no other has CRIU.
		error=$(fetch_criu "$suite" "$dir" 2>&1) || errors+=("  $suite: ${error%%$'\n'*}")
		while IFS= read -r tarball; do
			if [[ $(sha256_of "$tarball") == "$CRIU_SHA256" ]]; then
				build_criu "$tarball"
				return
			elif [[ $tarball == */"criu_$CRIU_VERSION.orig.tar."* ]]; then
				warn "${tarball##*/} of $suite does not have the checksum $CRIU_SHA256: not used"
				rm "$tarball"
			fi
		done < <(criu_tarballs "$dir")
	done
	if ((${#errors[@]})); then
		warn "CRIU $CRIU_VERSION was not found, and apt could not use these suites (all of it in $LOG):"
		printf '%s\n' "${errors[@]}" >&2
	else
		say "no suite of Debian has CRIU $CRIU_VERSION"
	fi
	while IFS= read -r tarball; do
		say "trying ${tarball##*/} instead"
		! build_criu "$tarball" || return 0
	done < <(criu_tarballs "$dir")
	return 1
}

# Fails only for a TARBALL that cannot be used: CFS works without CRIU, but for moves and checkpoints.
install_criu() # [TARBALL]
{
	rm -rf "$STATE/criu"
	if [[ -z ${1:-} ]]; then
		criu_ok || build_criu_from_archive ||
			warn "no usable CRIU: files and /cluster/proc work, but no process moves. Get the source of" \
				"CRIU $CRIU_VERSION from criu.org and run: ./install-deps --criu-tarball FILE"
	elif ! criu_ok || [[ $(cat "$STATE/criu-tarball" 2>/dev/null) != "$(sha256_of "$1")" ]]; then
		build_criu "$1" || die "$1 cannot be used, and $PREFIX is unchanged: give the source of CRIU $CRIU_VERSION"
		sha256_of "$1" >"$STATE/criu-tarball"
	fi
	rm -rf "$STATE/criu"
}
