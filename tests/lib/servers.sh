# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that run redis, nginx, PostgreSQL or sshd. `./install-deps --programs` only unpacks
# them, because their installation would start services. Installed ones are used too.

SERVERS=/opt/cfs-test-servers

join_directories() # DIRECTORY...: those that exist, as a search path
{
	local dir list=
	for dir; do [[ ! -d $dir ]] || list+=:$dir; done
	echo "${list#:}"
}

# The prefix of a command that needs them. PostgreSQL's programs come before Debian's wrappers.
with_servers=(env
	"PATH=$(join_directories {"$SERVERS",}/usr/lib/postgresql/*/bin {/usr/local,/usr,,"$SERVERS"/usr}/{sbin,bin})"
	"LD_LIBRARY_PATH=$(join_directories "$SERVERS"{,/usr}/lib/*-linux-*)")

path_of() { "${with_servers[@]}" sh -c 'command -v "$0"' "$1"; } # PROGRAM

start_sshd() # NODE PROGRAM AUTHORIZED-KEYS: on port 2222
{
	local part path options=()
	for part in Session Auth; do
		path=${2%/sbin/sshd}/lib/openssh/sshd-${part,}
		[[ ! -e $path ]] || options+=(-o "Sshd${part}Path=$path")
	done
	on "$1" sh -ec 'mkdir /run/sshd; ssh-keygen -q -t ed25519 -N "" -f /run/host-key
		getent passwd sshd >/dev/null || useradd --system sshd'
	on "$1" "${with_servers[@]}" "$2" -f /dev/null -p 2222 -h /run/host-key -o PidFile=none \
		-o "AuthorizedKeysFile=$3" -o StrictModes=no "${options[@]}"
}

# PostgreSQL does not run as root, and sshd needs a user who has a name and a shell.
add_ordinary_user() # NODE...
{
	local node
	for node; do
		on "$node" sh -c 'mount -t tmpfs -o mode=755 home /home &&
			useradd --non-unique --uid 1500 --create-home --shell /bin/bash --password "*" cfs-user'
	done
}
# shellcheck disable=SC2034
as_ordinary_user=(setpriv --reuid cfs-user --regid cfs-user --init-groups --reset-env "${with_servers[@]}")
