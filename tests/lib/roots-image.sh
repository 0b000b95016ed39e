# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# The part of tests/roots that makes the cached system of its guests: a disk with a minimal Debian, and that disk's kernel and
# initramfs. tests/guests/guests boots it.

IMAGE_VERSION=1	# raise it when the cached image has to be made anew
IMAGE_SIZE=6G	# sparse
# fuse3 is here because it remakes the initramfs, which takes minutes under emulation. The last line is for the tests.
IMAGE_PACKAGES=(
	linux-image-amd64 initramfs-tools zstd udev kmod e2fsprogs ifupdown libpam-systemd openssh-server fuse3
	python3 perl curl acl attr psmisc openssl bc
)

image_dir() { printf '%s/%s/image-%s' "$CACHE" "$RELEASE" "$IMAGE_VERSION"; }

# Root logs in without a password, but only through the virtio port, so sshd does not listen on the network.
image_add_login() # ROOT
{
	local units=$1/etc/systemd/system
	sed -i 's/^root:[^:]*:/root::/' "$1/etc/shadow"
	printf '%s\n' 'PermitRootLogin yes' 'PermitEmptyPasswords yes' 'LoginGraceTime 0' 'MaxSessions 200' >"$1/etc/ssh/sshd_config.d/port.conf"
	cat >"$units/ssh-port.service" <<-'END'
		[Unit]
		Description=SSH on the virtio port
		After=systemd-user-sessions.service systemd-logind.service dev-virtio\x2dports-agent.device
		Wants=dev-virtio\x2dports-agent.device
		StartLimitIntervalSec=0

		[Service]
		ExecStart=-/usr/sbin/sshd -i
		StandardInput=file:/dev/virtio-ports/agent
		StandardOutput=file:/dev/virtio-ports/agent
		StandardError=journal
		RuntimeDirectory=sshd
		Restart=always
		RestartSec=1
	END
	ln -s ../ssh-port.service "$units/multi-user.target.wants/"
	mask_units "$1" ssh.service ssh.socket
}

image_prepare()
(
	local image root
	image=$(image_dir)
	root=$image.new
	[[ ! -d $image ]] || return 0
	lock_cache
	[[ ! -d $image ]] || return 0
	say "making a disk with Debian $RELEASE in $image, once"
	# An initramfs with the drivers of all machines is slow to make and to unpack.
	# shellcheck disable=SC2016
	bootstrap "$root" --include="${IMAGE_PACKAGES[*]}" --dpkgopt=force-unsafe-io \
		--setup-hook='mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"' \
		--setup-hook='printf "MODULES=list\nRESUME=none\nFSTYPE=ext4\n" >"$1/etc/initramfs-tools/conf.d/guest"' \
		--setup-hook='printf "%s\n" virtio_pci virtio_blk ext4 >"$1/usr/share/initramfs-tools/modules.d/guest"'
	rm "$root/etc/dpkg/dpkg.cfg.d/99mmdebstrap"	# A guest loses its power, so its dpkg must sync.
	mask_units "$root" "${TIMERS[@]}"
	image_add_login "$root"
	: >"$root/etc/machine-id"
	echo 'LABEL=system / ext4 errors=remount-ro 0 1' >"$root/etc/fstab"
	rm -rf "$image.files"
	mkdir "$image.files"
	cp "$root"/boot/vmlinuz-* "$image.files/vmlinuz"
	cp "$root"/boot/initrd.img-* "$image.files/initrd"
	mkfs.ext4 -q -L system -E lazy_itable_init=0 -d "$root" "$image.files/disk" "$IMAGE_SIZE" >/dev/null
	rm -rf "$root"
	mv "$image.files" "$image"
)
