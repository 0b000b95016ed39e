#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# install-deps goes by the packages that a system has. The real apt plans on a made-up system, whose
# archives are directories; an installation is only noted.
. "$(dirname "$0")/../lib/functions.sh"
requires_program apt-get
requires_program dpkg-deb
work=$(mktemp -d /var/tmp/cfs-install-deps.XXXXXX)
chmod 755 "$work"
trap 'rm -rf "$work"' EXIT
root=$work/root
list_of() { bash -c '. "$1"; declare -n list=$2; echo "${list[*]}"' bash "$CFS_SRCDIR/install-deps" "$1"; }
read -ra packages < <(list_of PACKAGES)

stanza() # PACKAGE VERSION [FIELD...]
{
	printf '%s\n' "Package: $1" "Version: $2" 'Architecture: all' 'Maintainer: x' 'Description: x' "${@:3}" ''
}
has() { stanza "$@" 'Status: install ok installed' >>"$root/status"; }

mkdir -p "$work/deb/DEBIAN"
stanza any 1 >"$work/deb/DEBIAN/control"
touch "$work/deb/unpacked"
dpkg-deb -b "$work/deb" "$work/any.deb" >/dev/null
deb_fields=('Filename: any.deb' "Size: $(stat -c %s "$work/any.deb")" "SHA256: $(sha256sum <"$work/any.deb" | cut -c 1-64)")

index() { echo "$root/archive/dists/$1/main/binary-all/Packages"; }
offer() { stanza "${@:2}" "${deb_fields[@]}" >>"$(index "$1")"; } # SUITE PACKAGE VERSION [FIELD...]
withdraw() { for name in "${@:2}"; do sed -i "/^Package: $name\$/,/^\$/d" "$(index "$1")"; done; } # SUITE PACKAGE...

new_system() # ORIGIN SUITE LINE-OF-OS-RELEASE...
{
	origin=$1 suite=$2
	rm -rf "$root"
	mkdir -p "$root"/{state,lists/partial,cache/archives/partial,etc/{apt.conf,preferences,sources.list}.d} \
		"$root"/archive/dists/"$suite"{,-backports}/main/binary-all
	cp "$work/any.deb" "$root/archive"
	touch "$root/installed" "$root/state/log" "$(index "$suite-backports")"
	printf '%s\n' "${@:3}" >"$root/os-release"
	echo "deb [trusted=yes] copy:$root/archive $suite main" >"$root/etc/sources.list"
	cat >"$root/apt.conf" <<-END
	Dir::Etc "$root/etc"; Dir::State "$root"; Dir::State::Lists "$root/lists"; Dir::State::Status "$root/status";
	Dir::Cache "$root/cache"; Dir::Log "$root"; Dir::Bin::dpkg "/bin/false"; APT::Architectures { "all"; };
	END
	has libc6 2.39-1
	for name in "${packages[@]}"; do offer "$suite" "$name" 99; done
}
new_ubuntu() { new_system Ubuntu noble 'PRETTY_NAME="Ubuntu 24.04"' ID=ubuntu VERSION_ID=24.04 VERSION_CODENAME=noble; }

publish()
{
	local dir file=main/binary-all/Packages
	for dir in "$root"/archive/dists/*; do
		printf '%s\n' "Origin: $origin" "Label: $origin" "Suite: ${dir##*/}" "Codename: ${dir##*/}" "Date: $(date -Ru)" \
			'Architectures: all' 'Components: main' SHA256: \
			" $(sha256sum <"$dir/$file" | cut -c 1-64) $(stat -c %s "$dir/$file") $file" >"$dir/Release"
	done
}

# shellcheck disable=SC2034,SC2317  # what install-deps reads and calls
call() # FUNCTION ARGUMENT...
(
	publish
	# shellcheck source=install-deps
	. "$CFS_SRCDIR/install-deps"
	export APT_CONFIG=$root/apt.conf DPKG_ADMINDIR=$root
	STATE=$root/state LOG=$root/state/log OS_RELEASE=$root/os-release
	apt-get()
	{
		[[ " $* " == *' install '* && " $* " != *' -s '* && $* != *--download-only* ]] || { command apt-get "$@"; return; }
		[[ $* == *--no-remove* ]] && command apt-get -s "$@" >>"$root/installed"
	}
	pkg-config() { sed -n 's/^Inst libraft-dev (\([^ ]*\).*/\1/p' "$root/installed" | grep .; }
	source_line() { echo "$1 [trusted=yes] $MIRROR $2 main"; }
	identify_system
	"$@"
)
install() { said=$(call install_distribution_packages 2>&1); }
must_install() { install || fail "it failed: $said"; }
must_refuse()
{
	! install || fail "it succeeded: $said"
	must_be "what is installed" "$(cat "$root/installed")" ""
}
has_said() { [[ $said == *"$1"* ]] || fail "it said: $said; expected: $1"; }
got() { grep -q "^Inst $1 " "$root/installed"; }
must_have_got() { for name; do got "$name" || fail "$name is not installed: $said"; done; }

step "Ubuntu has all that is needed, an update of its C library, and not every linter"
new_ubuntu
withdraw noble clang-tidy-19 libc6-dev libfuse3-dev pkg-config
offer noble libraft-dev 0.22.1-1
offer noble libc6 2.39-1.4
offer noble libc6-dev 2.39-1.4 'Depends: libc6 (= 2.39-1.4)'
offer noble pkgconf 1.8 'Provides: pkg-config'
offer noble libfuse3-dev 3.14.0-5
has libfuse3-dev 3.10.5-1
must_install
has_said "Ubuntu 24.04 lacks these optional packages, so some tests will be skipped: clang-tidy-19"
must_have_got gcc libc6 libraft-dev libfuse3-dev pkgconf clang-format-19

step "./try gets only what it uses, and that is named beforehand"
for_try() { choose_packages try && "$@"; }
: >"$root/installed"
said=$(call for_try announce try)
has_said "This will be installed:"
has_said " libfuse3-dev"
[[ $said != *podman* && $said != *slurm* ]] || fail "it said: $said"
must_be "what is installed" "$(cat "$root/installed")" ""
call for_try install_distribution_packages >/dev/null
must_have_got gcc python3 libraft-dev
for name in clang clang-format-19 mypy podman qemu-system-x86; do ! got "$name" || fail "$name is installed"; done
must_fail "there is no purpose" "$CFS_SRCDIR/install-deps" --for nothing --dry-run

step "the servers for tests come from its own archive"
offer noble atop 1
call unpack_packages "$root/atop" atop
[[ -e $root/atop/unpacked ]] || fail "atop is not unpacked"
said=$(call unpack_packages "$root/slurm" atop slurmd 2>&1)
has_said "will be skipped: slurmd"
must_fail "chromium is missing" call install_packages chromium
must_fail "needs packages of Debian itself" call fetch_source zlib "$root/zlib"

step "all that is missing or too old is named at once"
new_ubuntu
withdraw noble libisal-dev libuv1-dev libfuse3-dev
offer noble libraft-dev 0.18.1-1
offer noble libuv1-dev 1:1.43.0-1
has libfuse3-dev 3.10.5-1
must_refuse
has_said "libisal-dev is missing"
has_said "libraft-dev is too old: it is 0.18.1-1, and 0.22 is needed"
has_said "libuv1-dev is too old: it is 1:1.43.0-1, and 1.44 is needed"
has_said "libfuse3-dev is too old: it is 3.10.5-1, and 3.14 is needed"

step "the C library of another release is refused"
new_ubuntu
withdraw noble libc6-dev
offer noble libraft-dev 0.22.1-1
offer noble libc6 2.41-1
offer noble libc6-dev 2.41-1 'Depends: libc6 (= 2.41-1)'
must_refuse
has_said "the C library would change"

step "Proxmox VE keeps its packages, and one of its sources fails"
new_system Debian bookworm ID=debian VERSION_ID=12 VERSION_CODENAME=bookworm
echo "deb [trusted=yes] copy:$root/enterprise bookworm main" >>"$root/etc/sources.list"
offer bookworm libraft-dev 0.15.0-1
offer bookworm-backports libraft-dev 0.22.1-1
has pve-qemu-kvm 9 'Provides: qemu-system-x86' 'Conflicts: qemu-system-x86'
has proxmox-ve 8 'Depends: pve-qemu-kvm' 'Conflicts: podman'
must_install
has_said "leaving out the optional package podman, because apt would remove proxmox-ve"
must_have_got gcc crun 'libraft-dev (0.22.1-1'
! got qemu-system-x86 && ! grep ^Remv "$root/installed" || fail "Proxmox VE is harmed"

step "a needed package does not displace another either"
: >"$root/installed"
has other-fuse 1 'Conflicts: fuse3'
must_refuse
has_said "would remove these packages: other-fuse"

step "a derivative with a name of its own gets Debian's backports"
new_system Debian bookworm ID=linuxmint VERSION_ID=6 VERSION_CODENAME=faye DEBIAN_CODENAME=bookworm
offer bookworm-backports libraft-dev 0.22.1-1
must_install
must_have_got libraft-dev
