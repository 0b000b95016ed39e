/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/mounts.h"

#define USUAL_MOUNT "/cluster"
#define LOGS_DIR ".jobs"

enum { NAME_SIZE = CONFIG_NAME_MAX + 24 };

/* Any user can mount a FUSE filesystem of that type, but not as root. */
static bool is_whole_tree(const struct mounts *all, const struct mounts_entry *e)
{
	return mounts_is_files(e->type, e->source) && mounts_has_option(e->options, "user_id=0") &&
	       !strcmp(e->root, "/") && mounts_has_option(e->flags, "rw") &&
	       mounts_at(all, e->dir) == e;
}

bool log_file_find_mount(char ret_dir[PATH_MAX])
{
	_cleanup_mounts_ struct mounts all = { 0 };
	const char *found = NULL;

	mounts_read(&all, 0);
	for (const struct mounts_entry *e = all.v; e < all.v + all.nr; e++)
		if (is_whole_tree(&all, e) && (!found || !strcmp(e->dir, USUAL_MOUNT)))
			found = e->dir;
	snprintf(ret_dir, PATH_MAX, "%s", found ?: USUAL_MOUNT);
	return found != NULL;
}

static void name_of(const struct log_file *log, const char *suffix, char ret_name[NAME_SIZE])
{
	if (log->index)
		snprintf(ret_name, NAME_SIZE, "%s@%u.log%s", log->job, log->index + 1, suffix);
	else
		snprintf(ret_name, NAME_SIZE, "%s.log%s", log->job, suffix);
}

bool log_file_path(const struct log_file *log, char ret_path[PATH_MAX])
{
	const bool is_mounted = log_file_find_mount(ret_path);
	const size_t len = strlen(ret_path);
	char name[NAME_SIZE];

	name_of(log, "", name);
	snprintf(ret_path + len, PATH_MAX - len, "/" LOGS_DIR "/%u/%s", log->owner, name);
	return is_mounted;
}

/* A link or a mount could lead to a filesystem that hangs, and so hold up all logs. */
static int open_in(int dir, const char *name, unsigned flags)
{
	const struct open_how how = { flags | O_CLOEXEC, flags & O_CREAT ? 0600 : 0,
				      RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV };
	const int fd = (int)syscall(SYS_openat2, dir, name, &how, sizeof(how));

	return fd < 0 ? -errno : fd;
}

/* -EPERM: another user has created it. */
static int enter(int parent, const char *name, uint32_t owner, mode_t mode)
{
	_cleanup_close_ int dir = open_in(parent, name, O_RDONLY | O_DIRECTORY);
	struct stat st;

	if (dir == -ENOENT && (!mkdirat(parent, name, mode) || errno == EEXIST))
		dir = open_in(parent, name, O_RDONLY | O_DIRECTORY);
	if (dir < 0 || fstat(dir, &st))
		return dir < 0 ? dir : -errno;
	if (st.st_uid == owner)
		return TAKE_FD(dir);
	if (st.st_uid)
		return -EPERM;
	return fchown(dir, owner, (gid_t)-1) ? -errno : TAKE_FD(dir);
}

static int open_user_dir(uint32_t owner)
{
	_cleanup_close_ int top = -1, logs = -1;
	char path[PATH_MAX];

	if (!log_file_find_mount(path))
		return -ENODEV;
	top = open(path, O_PATH | O_CLOEXEC);
	logs = top < 0 ? -errno : enter(top, LOGS_DIR, 0, 0755);
	snprintf(path, sizeof(path), "%u", owner);
	return logs < 0 ? logs : enter(logs, path, owner, 0700);
}

static int append(int dir, const struct log_file *log, const char *bytes, size_t len)
{
	char name[NAME_SIZE], old[NAME_SIZE];
	_cleanup_close_ int file = -1;
	struct stat st;

	name_of(log, "", name);
	file = open_in(dir, name, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK);
	if (file < 0 || fstat(file, &st))
		return file < 0 ? file : -errno;
	for (ssize_t n; len; bytes += n, len -= (size_t)n, st.st_size += n)
		if ((n = write(file, bytes, len)) < 0)
			return -errno;
	name_of(log, LOG_FILE_OLD, old);
	return st.st_size >= LOG_FILE_MAX && renameat(dir, name, dir, old) ? -errno : 0;
}

int log_file_append(const struct log_file *log, const void *bytes, size_t len)
{
	_cleanup_close_ int dir = open_user_dir(log->owner);
	int r;

	if (dir < 0)
		return dir;
	setfsuid(log->owner);
	r = append(dir, log, bytes, len);
	setfsuid(0);
	return r;
}
