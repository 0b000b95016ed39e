/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/channels.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "migrate/plan/plan.h"
#include "migrate/plan/plan_relay.h"

#define BOTH_WAYS (CHANNEL_IN | CHANNEL_OUT)

struct search {
	const struct tree *tree;
	struct plan_devs devs;
	struct relayed_fds relayed;
	bool has_relayed;
	unsigned found;
};

static unsigned ways_of(const struct held *fd)
{
	const int mode = fd->flags & O_ACCMODE;

	return mode == O_RDWR ? BOTH_WAYS : mode == O_WRONLY ? CHANNEL_OUT : CHANNEL_IN;
}

static int is_other_end(void *ctx, pid_t pid, int fd, uint64_t dev, uint64_t ino)
{
	const struct held *end = ctx;
	struct held other;

	return dev == end->dev && ino == end->ino && held_fd(pid, fd, &other) &&
	       ways_of(&other) != ways_of(end);
}

static bool pipe_leaves(const struct tree *tree, const struct held *end)
{
	for (size_t i = 0; i < tree->nr; i++)
		if (held_fd_inodes(tree->procs[i].pid, is_other_end, (void *)end) > 0)
			return false;
	return true;
}

static bool socket_leaves(struct search *s, const struct held *sock)
{
	char protocol[32] = "";

	getxattr(HELD_PATH(sock), "system.sockprotoname", protocol, sizeof(protocol) - 1);
	if (strstr(protocol, "TCP") || strstr(protocol, "UDP"))
		return true;
	if (!s->has_relayed)
		plan_relay_list(s->tree, &s->relayed);
	s->has_relayed = true;
	for (size_t i = 0; i < s->relayed.nr; i++)
		if (s->relayed.v[i].dev == sock->dev && s->relayed.v[i].ino == sock->ino)
			return true;
	return false;
}

static unsigned channel_of(const struct held *fd)
{
	if (fd->fd == STDIN_FILENO)
		return CHANNEL_STDIN;
	return fd->fd == STDOUT_FILENO ? CHANNEL_STDOUT : ways_of(fd);
}

static int note(void *ctx, const struct held *h)
{
	struct search *s = ctx;
	const bool is_fd = h->kind == HELD_FD;

	if (is_fd && h->fd == STDERR_FILENO)
		return 0;
	if (plan_devs_has(&s->devs, h->dev))
		s->found |= is_fd && h->fd > STDERR_FILENO ? ways_of(h) : CHANNEL_NEAR_CLUSTER;
	else if ((S_ISFIFO(h->mode) && pipe_leaves(s->tree, h)) ||
		 (held_is_socket(h) && socket_leaves(s, h)))
		s->found |= channel_of(h);
	return (s->found & BOTH_WAYS) == BOTH_WAYS;
}

unsigned channels_find(const struct tree *tree, pid_t pid, const char *cfs_type)
{
	struct search s = { .tree = tree };

	plan_devs_read(pid, cfs_type, &s.devs);
	held_paths(pid, note, &s);
	held_fds_cached(pid, note, &s);
	free(s.relayed.v);
	return s.found;
}

bool channels_name_cluster(pid_t pid, const char *cfs_type, const char *text, size_t len)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	mounts_read(&m, pid); /* A failure leaves the table empty. */
	for (size_t i = 0; i < m.nr; i++)
		if (plan_is_cluster_mount(&m.v[i], cfs_type) &&
		    memmem(text, len, m.v[i].dir, strlen(m.v[i].dir)))
			return true;
	return false;
}
