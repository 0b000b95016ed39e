/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/mounts.h"

#define USUAL_MOUNT "/cluster"
#define LOGS_DIR ".jobs"
#define ACCESS_ACL "system.posix_acl_access"
#define APPEND_FLAGS (O_WRONLY | O_APPEND | O_NONBLOCK)

enum { NAME_SIZE = CONFIG_NAME_MAX + 24, USER_FILES_MAX = 4 * CONFIG_USER_COPIES_MAX };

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

static int open_dir(int parent, const char *name, mode_t mode)
{
	const int dir = open_in(parent, name, O_RDONLY | O_DIRECTORY);

	if (dir == -ENOENT && (!mkdirat(parent, name, mode) || errno == EEXIST))
		return open_in(parent, name, O_RDONLY | O_DIRECTORY);
	return dir;
}

/* Set when the mount has the option noacl. Only one thread writes logs. */
static bool ignores_acls;

/* Gives FD to root, and lets READER have RIGHTS. 0 or -errno. */
static int share_with(int fd, uint32_t reader, uint16_t rights)
{
	const uint32_t none = (uint32_t)ACL_UNDEFINED_ID;
	const struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[5];
	} acl = { { POSIX_ACL_XATTR_VERSION },
		  { { ACL_USER_OBJ, rights | ACL_WRITE, none },
		    { ACL_USER, rights, reader },
		    { ACL_GROUP_OBJ, 0, none },
		    { ACL_MASK, rights, none },
		    { ACL_OTHER, 0, none } } };
	struct stat st;

	if (fsetxattr(fd, ACCESS_ACL, &acl, sizeof(acl), 0) || fstat(fd, &st))
		return -errno;
	ignores_acls = !(st.st_mode & S_IRGRP);
	if (ignores_acls && S_ISDIR(st.st_mode))
		return -EOPNOTSUPP;
	return fchown(fd, 0, 0) ? -errno : 0;
}

static bool is_shared(int fd, const struct stat *st)
{
	return !st->st_uid && fgetxattr(fd, ACCESS_ACL, NULL, 0) > 0;
}

/* Without ACLs only the directory's owner could read it. -EPERM: another user has created it. */
static int open_user_dir(const struct log_file *log, bool *ret_is_of_user)
{
	_cleanup_close_ int top = -1, logs = -1, dir = -1;
	char path[PATH_MAX];
	struct stat st;

	if (!log_file_find_mount(path))
		return -ENODEV;
	top = open(path, O_PATH | O_CLOEXEC);
	logs = top < 0 ? -errno : open_dir(top, LOGS_DIR, 0755);
	if (logs < 0 || fstat(logs, &st) || st.st_uid)
		return logs < 0 ? logs : -EPERM;
	snprintf(path, sizeof(path), "%u", log->owner);
	dir = open_dir(logs, path, 0700);
	if (dir < 0 || fstat(dir, &st) || (st.st_uid && st.st_uid != log->owner))
		return dir < 0 ? dir : -EPERM;
	*ret_is_of_user = log->owner && !is_shared(dir, &st) &&
			  (log->level < LOG_FILE_ACL_LEVEL || ignores_acls ||
			   share_with(dir, log->owner, ACL_READ | ACL_EXECUTE));
	if (*ret_is_of_user && !st.st_uid && fchown(dir, log->owner, (gid_t)-1))
		return -errno;
	return TAKE_FD(dir);
}

/* Logs outlast their jobs, and a user can declare any number of names, one after the other. */
static void remove_oldest_if_full(int dir)
{
	_cleanup_dir_ DIR *entries = fdopendir(open_in(dir, ".", O_RDONLY | O_DIRECTORY));
	char oldest[NAME_MAX + 1] = "";
	const struct dirent *e;
	time_t oldest_s = 0;
	size_t nr = 0;
	struct stat st;

	while (entries && (e = readdir(entries))) {
		if (fstatat(dir, e->d_name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
			continue;
		if (!nr++ || st.st_mtime < oldest_s) {
			oldest_s = st.st_mtime;
			snprintf(oldest, sizeof(oldest), "%s", e->d_name);
		}
	}
	if (nr >= USER_FILES_MAX)
		unlinkat(dir, oldest, 0);
}

static int rotate(int dir, const struct log_file *log)
{
	char name[NAME_SIZE], old[NAME_SIZE];

	name_of(log, "", name);
	name_of(log, LOG_FILE_OLD, old);
	return renameat(dir, name, dir, old) ? -errno : 0;
}

/* The directory may have been the user's, so any file that CFS has not shared may be a trap. */
static int open_shared(int dir, const struct log_file *log, const char *name)
{
	_cleanup_close_ int file = open_in(dir, name, APPEND_FLAGS);
	struct stat st;
	int r;

	if (file >= 0 && !fstat(file, &st) && st.st_nlink == 1 && is_shared(file, &st))
		return TAKE_FD(file);
	if (file != -ENOENT)
		rotate(dir, log);
	cleanup_close_p(&file);
	remove_oldest_if_full(dir);
	file = open_in(dir, name, APPEND_FLAGS | O_CREAT | O_EXCL);
	r = file < 0 ? file : share_with(file, log->owner, ACL_READ);
	return r ?: TAKE_FD(file);
}

static int append(int dir, const struct log_file *log, bool shares, const char *bytes, size_t len)
{
	char name[NAME_SIZE];
	_cleanup_close_ int file = -1;
	struct stat st;

	name_of(log, "", name);
	file = shares ? open_shared(dir, log, name) : open_in(dir, name, APPEND_FLAGS | O_CREAT);
	if (file < 0 || fstat(file, &st))
		return file < 0 ? file : -errno;
	for (ssize_t n; len; bytes += n, len -= (size_t)n, st.st_size += n)
		if ((n = write(file, bytes, len)) < 0)
			return -errno;
	return st.st_size >= LOG_FILE_MAX ? rotate(dir, log) : 0;
}

int log_file_append(const struct log_file *log, const void *bytes, size_t len)
{
	bool is_of_user = false;
	_cleanup_close_ int dir = open_user_dir(log, &is_of_user);
	int r;

	if (dir < 0)
		return dir;
	setfsuid(is_of_user ? log->owner : 0);
	r = append(dir, log, log->owner && !is_of_user, bytes, len);
	setfsuid(0);
	return r;
}
