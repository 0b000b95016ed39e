/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/job_net.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/net/netns.h"
#include "migrate/net/job_link.h"

#define RESOLV_CONF "/etc/resolv.conf"

/*
 * A sysfs shows the links of the namespace that mounted it. Only these directories are replaced, so
 * that the mounts below /sys stay.
 */
static int show_own_links(void)
{
	static const char *const dirs[] = { "/sys/class/net", "/sys/devices/virtual/net" };
	int trees[ARRAY_LEN(dirs)], r = 0;

	if (mount("sysfs", "/sys", "sysfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL))
		return -errno;
	for (size_t i = 0; i < ARRAY_LEN(dirs); i++)
		trees[i] = open_tree(AT_FDCWD, dirs[i], OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	umount2("/sys", MNT_DETACH);
	for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
		if (move_mount(trees[i], "", AT_FDCWD, dirs[i], MOVE_MOUNT_F_EMPTY_PATH))
			r = -errno;
		cleanup_close_p(&trees[i]);
	}
	return r;
}

/* Does the file name a server, or one that is not on a loopback address? */
static bool has_server(const char *path, bool remote_only)
{
	FILE *f = fopen(path, "re");
	char line[256], server[64];
	bool found = false;

	while (f && !found && fgets(line, sizeof(line), f))
		if (sscanf(line, "nameserver %63s", server) == 1)
			found = !remote_only ||
				(strncmp(server, "127.", 4) != 0 && strcmp(server, "::1") != 0);
	if (f)
		fclose(f);
	return found;
}

/* Local resolvers publish the servers that they ask. */
static int bypass_local_resolver(void)
{
	static const char *const upstream[] = {
		"/run/systemd/resolve/resolv.conf",
		"/run/NetworkManager/no-stub-resolv.conf",
		"/run/dnsmasq/resolv.conf",
	};

	if (!has_server(RESOLV_CONF, false) || has_server(RESOLV_CONF, true))
		return 0;
	for (size_t i = 0; i < ARRAY_LEN(upstream); i++)
		if (has_server(upstream[i], true))
			return mount(upstream[i], RESOLV_CONF, NULL, MS_BIND, NULL) ? -errno : 0;
	return -ENETUNREACH;
}

int job_net_enter(int ns, unsigned flags)
{
	int r;

	if (setns(ns, CLONE_NEWNET))
		return -errno;
	r = show_own_links();
	if (r)
		log_warn("job", "/sys/class/net of a job shows the node's links, not its own: %s",
			 strerror(-r));
	r = flags & JOB_NET_OWN_ADDRESS ? bypass_local_resolver() : 0;
	if (r)
		log_warn("job", "a job with an address cannot use the name servers of " RESOLV_CONF
				", which are all on loopback addresses: add another server");
	return 0;
}

void job_net_disconnect(void)
{
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	struct rtnl_link link;

	if (!rtnl_new(NETNS_HERE, &rtnl) && !rtnl_link_by_name(rtnl, JOB_SIDE, &link))
		rtnl_link_set_up(rtnl, link.index, false);
}
