/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/netns.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"

#define OWN_NAMESPACE "/proc/thread-self/ns/net"

/* A new namespace starts with the kernel's defaults, not with the administrator's settings. */
static const char *const settings[] = {
	"core/somaxconn",
	"ipv4/ip_local_port_range",
	"ipv4/ip_unprivileged_port_start",
	"ipv4/ping_group_range",
	"ipv4/tcp_ecn",
	"ipv4/tcp_fin_timeout",
	"ipv4/tcp_keepalive_intvl",
	"ipv4/tcp_keepalive_probes",
	"ipv4/tcp_keepalive_time",
	"ipv4/tcp_max_syn_backlog",
	"ipv4/tcp_mtu_probing",
	"ipv4/tcp_rmem",
	"ipv4/tcp_slow_start_after_idle",
	"ipv4/tcp_syncookies",
	"ipv4/tcp_tw_reuse",
	"ipv4/tcp_wmem",
	"ipv6/bindv6only",
	"unix/max_dgram_qlen",
};

/* A thread that stayed in a job's namespace would make the daemon's connections there. */
static void return_to(int here)
{
	if (setns(here, CLONE_NEWNET))
		abort();
}

int netns_run(int ns, int (*fn)(void *ctx), void *ctx)
{
	_cleanup_close_ int here = -1;
	int r;

	if (ns == NETNS_HERE)
		return fn(ctx);
	if (ns < 0)
		return ns;
	here = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC);
	if (here < 0 || setns(ns, CLONE_NEWNET))
		return -errno;
	r = fn(ctx);
	return_to(here);
	return r;
}

static int make_socket(void *ctx)
{
	const int *args = ctx;
	int fd = socket(args[0], args[1] | SOCK_CLOEXEC, args[2]);

	return fd < 0 ? -errno : fd;
}

int netns_socket(int ns, int domain, int type, int protocol)
{
	return netns_run(ns, make_socket, (int[]){ domain, type, protocol });
}

struct opening {
	const char *path;
	int flags;
};

static int open_file(void *ctx)
{
	const struct opening *o = ctx;
	int fd = open(o->path, o->flags | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int netns_open(int ns, const char *path, int flags)
{
	return netns_run(ns, open_file, &(struct opening){ path, flags });
}

static int open_setting(int ns, const char *name, int flags)
{
	return netns_open(ns, PROC_PATH("sys/net/%s", name), flags);
}

int netns_set(int ns, const char *name, const char *value)
{
	_cleanup_close_ int fd = open_setting(ns, name, O_WRONLY);

	if (fd < 0)
		return fd;
	return write(fd, value, strlen(value)) < 0 ? -errno : 0;
}

/* A kernel may lack the setting, and a container may forbid it: the default will do then. */
static void copy_setting(int ns, const char *name)
{
	_cleanup_close_ int fd = open_setting(NETNS_HERE, name, O_RDONLY);
	char value[64] = "";

	if (fd >= 0 && read(fd, value, sizeof(value) - 1) > 0)
		netns_set(ns, name, value);
}

int netns_new(void)
{
	_cleanup_close_ int here = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC);
	int ns;

	if (here < 0 || unshare(CLONE_NEWNET))
		return -errno;
	ns = netns_open(NETNS_HERE, OWN_NAMESPACE, O_RDONLY);
	return_to(here);
	for (size_t i = 0; i < ARRAY_LEN(settings) && ns >= 0; i++)
		copy_setting(ns, settings[i]);
	return ns;
}

int netns_of(pid_t pid)
{
	return netns_open(NETNS_HERE, PROC_PATH("%d/ns/net", pid), O_RDONLY);
}

bool netns_is_other(pid_t pid)
{
	struct stat its, own;

	/* Not the process's: that is its first thread's, which may be inside netns_run(). */
	return !stat(PROC_PATH("%d/ns/net", pid), &its) &&
	       (stat(OWN_NAMESPACE, &own) || its.st_ino != own.st_ino);
}
