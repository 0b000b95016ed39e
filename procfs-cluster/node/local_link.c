/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Describes the file to which a link of a process leads, for a reader that cannot follow it. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/proc.h"
#include "procfs-cluster/node/local_internal.h"

static bool is_link_name(const char *path)
{
	if (!strncmp(path, "fd/", 3) || !strncmp(path, "ns/", 3))
		return path[3] &&
		       !path[3 + strspn(path + 3, "0123456789abcdefghijklmnopqrstuvwxyz_")];
	return !strcmp(path, "exe") || !strcmp(path, "cwd") || !strcmp(path, "root");
}

static void find_cluster_mount(struct local *l, uint32_t pid, struct local_link *link)
{
	_cleanup_mounts_ struct mounts mounts = { 0 };
	const char *dir = NULL;
	char path[32], *text;

	snprintf(path, sizeof(path), "%u/mountinfo", pid);
	if (!proc_load(l->proc_fd, path, &text) && !mounts_parse(&mounts, text))
		dir = path_cluster_mount(&mounts, link->text);
	snprintf(link->mount, sizeof(link->mount), "%s", dir ?: "");
}

static bool has_lost_its_name(const char *text)
{
	static const char mark[] = " (deleted)";
	size_t len = strlen(text);

	return len >= strlen(mark) && !strcmp(text + len - strlen(mark), mark);
}

static int describe(struct local *l, uint32_t pid, const char *name, struct local_link *link)
{
	char path[PATH_MAX];
	struct stand_in s;
	struct statx st;
	ssize_t n;

	snprintf(path, sizeof(path), "%s/%u/%s", l->proc_dir, pid, name);
	n = readlink(path, link->text, sizeof(link->text) - 1);
	/* The cached attributes do, because a filesystem that hangs must not stop this thread. */
	if (n < 0 || statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &st) < 0)
		return -errno;
	link->text[n] = 0;
	s = (struct stand_in){ .mode = st.stx_mode,
			       .nlink = st.stx_nlink,
			       .uid = st.stx_uid,
			       .gid = st.stx_gid,
			       .ino = st.stx_ino,
			       .size = st.stx_size,
			       .rdev = makedev(st.stx_rdev_major, st.stx_rdev_minor),
			       .mtime = (uint64_t)st.stx_mtime.tv_sec };
	/* Tools match sockets, pipes and namespaces by the number alone, which each node reuses. */
	if (link->text[0] != '/')
		s.ino ^= (uint64_t)l->node << 32;
	if (!strncmp(link->text, "socket:", 7))
		getxattr(path, "system.sockprotoname", s.protocol, sizeof(s.protocol) - 1);
	stand_in_format(&s, link->stand_in);
	link->mount[0] = 0;
	if (link->text[0] == '/' && !has_lost_its_name(link->text))
		find_cluster_mount(l, pid, link);
	return 0;
}

int local_link(struct local *l, const struct local_request *rq, struct local_link *ret_link)
{
	uint32_t pid = 0;
	int r = is_link_name(rq->path) ? local_find_for(l, rq, PF_OWNER, &pid) : -ENOENT;

	if (!r)
		r = describe(l, pid, rq->path, ret_link);
	return r ?: local_check_reader(l, pid, rq, PF_OWNER);
}
