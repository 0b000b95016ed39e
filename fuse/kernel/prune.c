/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A walk from the mount point would also drop the old names of directories that were only renamed,
 * and programs in those would find them deleted. So it begins at the file's directory if it can.
 */
#include "fuse/kernel/prune.h"

#include <errno.h>
#include <limits.h>
#include <linux/openat2.h>
#include <sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cluster/local/fuse_handle.h"
#include "common/cleanup.h"
#include "common/log.h"

/* So the kernel marks a name that it has dropped already, and that is still in use. */
#define MARK " (deleted)"

static bool read_path(int fd, char ret_path[PATH_MAX])
{
	char link[48];
	ssize_t len;

	snprintf(link, sizeof(link), "/proc/thread-self/fd/%d", fd);
	len = fd < 0 ? -1 : readlink(link, ret_path, PATH_MAX - 1);
	if (len > 0)
		ret_path[len] = '\0';
	return len > 0;
}

/* What follows DIR in PATH; NULL: it is not below. */
static const char *below(const char *path, const char *dir)
{
	size_t len = dir[1] ? strlen(dir) : 0;

	return !strncmp(path, dir, len) && path[len] == '/' ? path + len + 1 : NULL;
}

static void look_up(int dir, const char *path)
{
	struct open_how how = { .flags = O_PATH | O_NOFOLLOW | O_CLOEXEC,
				.resolve = RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV };
	long fd = syscall(SYS_openat2, dir, path, &how, sizeof(how));

	if (fd >= 0)
		close((int)fd);
}

static bool has_no_link(int fd, int sync)
{
	struct statx st;

	return !statx(fd, "", AT_EMPTY_PATH | sync, STATX_NLINK, &st) && !st.stx_nlink;
}

/* With a removed directory go all the names in it, which saves a look-up for each. */
static void drop_if_removed(int dir, const char *path)
{
	_cleanup_close_ int up = has_no_link(dir, AT_STATX_DONT_SYNC) ?
					 openat(dir, "..", O_PATH | O_CLOEXEC) :
					 -1;

	if (up >= 0)
		look_up(up, strrchr(path, '/') + 1);
}

static bool seems_dropped(const char *path)
{
	size_t len = strlen(path);

	return len >= sizeof(MARK) && !strcmp(path + len - (sizeof(MARK) - 1), MARK);
}

/* False: PATH is not in that directory. A directory's mark is not in the paths below it. */
static bool drop_from(uint64_t parent, const char *path)
{
	_cleanup_close_ int dir = parent ? fuse_handle_open(AT_FDCWD, parent) : -1;
	char dir_path[PATH_MAX];
	const char *name;

	if (!read_path(dir, dir_path))
		return false;
	if (!below(path, dir_path) && seems_dropped(dir_path))
		dir_path[strlen(dir_path) - strlen(MARK)] = '\0';
	name = below(path, dir_path);
	if (!name || strchr(name, '/'))
		return false;
	look_up(dir, name);
	drop_if_removed(dir, dir_path);
	return true;
}

/* The file is closed again, because a name that is in use does not go with its directory. */
static bool find_name(const struct prune *p, char ret_path[PATH_MAX])
{
	_cleanup_close_ int file = fuse_handle_open(AT_FDCWD, p->ino);

	if (file >= 0 && p->anew && !has_no_link(file, AT_STATX_FORCE_SYNC))
		return false;
	return read_path(file, ret_path);
}

static void drop_name(const char *dir, const struct prune *p)
{
	char path[PATH_MAX];

	if (!find_name(p, path) || !below(path, dir))
		return;
	if (!drop_from(p->parents[0], path) && !drop_from(p->parents[1], path) &&
	    !seems_dropped(path))
		look_up(AT_FDCWD, below(path, dir));
}

void prune_name(const char *dir, const struct prune *p, _Atomic uint32_t *ret_thread)
{
	*ret_thread = (uint32_t)gettid();
	if (unshare(CLONE_FS) < 0 || chdir(dir) < 0)
		return;
	drop_name(dir, p);
	if (chdir("/") < 0)
		log_warn("mount",
			 "%s stays busy, because a thread of its daemon cannot change to /: %s",
			 dir, strerror(errno));
}
