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

#include "procfs-cluster/node/local_internal.h"

static bool is_link_name(const char *path)
{
	if (!strncmp(path, "fd/", 3) || !strncmp(path, "ns/", 3))
		return path[3] &&
		       !path[3 + strspn(path + 3, "0123456789abcdefghijklmnopqrstuvwxyz_")];
	return !strcmp(path, "exe") || !strcmp(path, "cwd") || !strcmp(path, "root");
}

static void describe_file(const char *path, struct local_link *link)
{
	struct stand_in s;
	struct statx st;

	link->stand_in[0] = 0;
	/* The cached attributes do, because a filesystem that hangs must not stop this thread. */
	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &st) < 0)
		return;
	s = (struct stand_in){ .mode = st.stx_mode,
			       .nlink = st.stx_nlink,
			       .uid = st.stx_uid,
			       .gid = st.stx_gid,
			       .ino = st.stx_ino,
			       .size = st.stx_size,
			       .rdev = makedev(st.stx_rdev_major, st.stx_rdev_minor),
			       .mtime = (uint64_t)st.stx_mtime.tv_sec };
	if (!link->has_path && S_ISSOCK(s.mode))
		getxattr(path, "system.sockprotoname", s.protocol, sizeof(s.protocol) - 1);
	stand_in_format(&s, link->stand_in);
}

static int describe(struct local *l, uint32_t pid, const char *name, struct local_link *link)
{
	char path[PATH_MAX], first;
	struct stat st;

	snprintf(path, sizeof(path), "%s/%u/%s", l->proc_dir, pid, name);
	if (lstat(path, &st) < 0 || readlink(path, &first, 1) < 1)
		return -errno;
	link->mode = st.st_mode;
	link->has_path = first == '/';
	describe_file(path, link);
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
