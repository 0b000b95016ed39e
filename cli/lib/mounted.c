/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/mounted.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cluster/config/inode32.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/mounts.h"

int mounted_fs(const char *path, char ret_fs[CONFIG_NAME_MAX])
{
	ssize_t n = getxattr(path, JUNCTION_XATTR, ret_fs, CONFIG_NAME_MAX - 1);

	if (n < 0)
		return errno == EOPNOTSUPP || errno == ENODATA ? -EXDEV : -errno;
	ret_fs[n] = '\0';
	return 0;
}

/* That of a daemon that was killed with its holder stays until the next mount on its directory. */
static bool is_live_proc(const struct mntent *m)
{
	struct statfs st;

	return mounts_is_proc(m->mnt_type, m->mnt_fsname) && (statfs(m->mnt_dir, &st) == 0 || errno != ENOTCONN);
}

static bool begins_in(const struct mntent *m, const char *fs)
{
	char name[CONFIG_NAME_MAX];

	return mounts_is_files(m->mnt_type, m->mnt_fsname) && mounted_fs(m->mnt_dir, name) == 0 && !strcmp(name, fs);
}

/* The first mount that begins in FS; NULL: of the processes. BELOW is appended. */
static int find_mount(const char *fs, const char *below, char *ret_dir, size_t size)
{
	FILE *f = setmntent("/proc/self/mounts", "re");
	struct mntent *m;
	int r = -ENODEV;

	while (r < 0 && f && (m = getmntent(f)))
		if (fs ? begins_in(m, fs) : is_live_proc(m))
			r = (size_t)snprintf(ret_dir, size, "%s%s", m->mnt_dir, below) < size ? 0 : -ENAMETOOLONG;
	if (f)
		endmntent(f);
	return r;
}

int mounted_control(char ret_dir[PATH_MAX])
{
	return find_mount(NULL, "/cluster/cfs", ret_dir, PATH_MAX);
}

int mounted_path(const char *fs, char ret_path[PATH_MAX])
{
	char control[PATH_MAX], file[2 * PATH_MAX];
	_cleanup_close_ int fd = -1;
	int r = mounted_control(control);
	ssize_t n;

	if (r < 0)
		return r;
	snprintf(file, sizeof(file), "%s/%s/path", control, fs);
	fd = open(file, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? -1 : read(fd, ret_path, PATH_MAX);
	if (n <= 0)
		return n < 0 ? -errno : -ENODATA;
	if (ret_path[n - 1] != '\n')
		return -ENAMETOOLONG;
	ret_path[n - 1] = '\0';
	unescape(ret_path);
	return 0;
}

int mounted_place(const char *fs, char ret_dir[2 * PATH_MAX])
{
	char path[PATH_MAX];
	int r = mounted_path(fs, path);

	return r < 0 ? r : find_mount("root", path, ret_dir, 2 * PATH_MAX);
}

int mounted_top(const char *fs, char ret_dir[2 * PATH_MAX])
{
	return find_mount(fs, "", ret_dir, 2 * PATH_MAX) == 0 ? 0 : mounted_place(fs, ret_dir);
}

/* With the mount option inode32 the top has another number, which without it an ordinary directory can have. */
static bool is_top(const char *dir, const struct stat *st)
{
	char parent[PATH_MAX + 4], fs[CONFIG_NAME_MAX], parent_fs[CONFIG_NAME_MAX];

	if ((st->st_ino & JUNCTION_INO_MAX) == 1)
		return true;
	if ((inode32_widen(st->st_ino) & JUNCTION_INO_MAX) != 1)
		return false;
	snprintf(parent, sizeof(parent), "%s/..", dir);
	return !mounted_fs(dir, fs) && (mounted_fs(parent, parent_fs) < 0 || strcmp(fs, parent_fs));
}

int mounted_below_root(const char *path, const char **ret_rest)
{
	struct stat first, st;
	char dir[PATH_MAX];

	if (stat(path, &first) < 0)
		return -errno;
	snprintf(dir, sizeof(dir), "%s", path);
	for (st = first; !is_top(dir, &st);) {
		*strrchr(dir, '/') = '\0';
		if (stat(dir, &st) < 0)
			return -errno;
		/* Only a part of the filesystem is bound here. */
		if (st.st_dev != first.st_dev)
			return -ENOENT;
	}
	path += strlen(dir);
	*ret_rest = path + (*path == '/');
	return 0;
}
