# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2016 # for other shells
#
# Builds container images from the files of Debian's packages on this machine.

has_podman() { command -v podman >/dev/null && command -v crun >/dev/null && [[ -x /bin/busybox ]]; }
requires_podman() { has_podman || skip "needs podman, crun and busybox-static (./install-deps)"; }

# Prints an archive as podman save makes it. CONFIG is JSON, as in the OCI's image configuration.
image_archive() # ROOT CONFIG
{
	local work
	work=$(mktemp -d)
	tar -C "$1" -cf "$work/layer.tar" .
	printf '{"architecture":"%s","os":"linux","config":%s,"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
		"$(dpkg --print-architecture)" "$2" "$(sha256sum <"$work/layer.tar" | cut -c -64)" >"$work/config.json"
	echo '[{"Config":"config.json","RepoTags":["localhost/test:1"],"Layers":["layer.tar"]}]' >"$work/manifest.json"
	tar -C "$work" -cf - manifest.json config.json layer.tar
	rm -r "$work"
}

add_busybox() # ROOT
{
	local name
	mkdir -p "$1"/{bin,etc,tmp}
	chmod 755 "$1"
	chmod 1777 "$1/tmp"
	cp /bin/busybox "$1/bin/"
	for name in sh cat sleep httpd wget id echo date chown hostname; do ln -s busybox "$1/bin/$name"; done
	printf 'root:x:0:0::/:/bin/sh\napp:x:70:70::/:/bin/sh\n' >"$1/etc/passwd"
}

# A web server for /data on port 8080, which SIGUSR1 stops. /version has VERSION.
web_image() # VERSION
{
	local root
	root=$(mktemp -d)
	add_busybox "$root"
	echo "$1" >"$root/version"
	echo 'trap "echo stopped in order; exit" USR1; httpd -p 8080 -h /data; echo "serves $(cat /version)"; while :; do sleep 1 & wait; done' >"$root/serve"
	image_archive "$root" '{"Cmd":["sh","/serve"],"Env":["PATH=/bin"],"StopSignal":"SIGUSR1","Volumes":{"/data":{}}}'
	rm -r "$root"
}

# crun refuses a machine that has controllers in both versions of cgroups, although it needs none.
# A user's network needs the modes that udev gives the device.
prepare_for_podman() # NODE...
{
	local node
	for node; do
		on "$node" sh -ec 'list=/sys/fs/cgroup/unified/cgroup.controllers
			[ ! -e $list ] || mount --bind /dev/null $list
			[ ! -e /dev/net/tun ] || { mount -t tmpfs -o mode=755 tun /dev/net; mknod -m 666 /dev/net/tun c 10 200; }' </dev/null
	done
}
