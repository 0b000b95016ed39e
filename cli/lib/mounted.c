/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/mounted.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cluster/config/inode32.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/mounts.h"
#include "wire/snapshot.h"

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

/* ---- a path in place of a name ---- */

bool mounted_is_path(const char *word)
{
	return strchr(word, '/') || !strcmp(word, ".") || !strcmp(word, "..");
}

/* The last part of PATH is not looked up: that would hang for a filesystem without a server, and leave CFS for an external one. */
static bool find_by_place(const char *path, char ret_fs[CONFIG_NAME_MAX])
{
	_cleanup_free_ char *head = strdup(path), *tail = strdup(path), *parent = head ? realpath(dirname(head), NULL) : NULL;
	char control[PATH_MAX], wanted[2 * PATH_MAX], place[2 * PATH_MAX];
	_cleanup_dir_ DIR *dir = parent && tail && !mounted_control(control) ? opendir(control) : NULL;

	if (!dir)
		return false;
	snprintf(wanted, sizeof(wanted), "%s/%s", strcmp(parent, "/") ? parent : "", basename(tail));
	DIR_FOREACH(dir, entry) {
		if (*entry->d_name == '.' || mounted_place(entry->d_name, place) < 0)
			continue;
		input_trim_slashes(place);
		if (!strcmp(place, wanted))
			return memccpy(ret_fs, entry->d_name, 0, CONFIG_NAME_MAX);
	}
	return false;
}

static bool is_top_of(const char *path, const char *fs)
{
	char place[2 * PATH_MAX];
	struct stat st, top;

	return !mounted_place(fs, place) && !stat(path, &st) && !stat(place, &top) && st.st_dev == top.st_dev && st.st_ino == top.st_ino;
}

const char *mounted_name(const char *verb, const char *word, enum fs_intent intent, char buf[CONFIG_NAME_MAX])
{
	int r;

	if (!mounted_is_path(word))
		return word;
	if (find_by_place(word, buf))
		return buf;
	r = mounted_fs(word, buf);
	if (r < 0)
		print_error("cfs %s: %s: %s: give a filesystem's path or its name; cfs fs list shows both\n", verb, word,
			    r == -EXDEV ? "it is not in a mounted filesystem of the cluster" : strerror(-r));
	else if (!strcmp(buf, SNAPSHOT_DIR_NAME))
		print_error("cfs %s: %s is in a mounted snapshot: give the name of the filesystem\n", verb, word);
	else if (intent == FS_CHANGE && !is_top_of(word, buf))
		print_error("cfs %s: %s lies in the filesystem %s, and the command would act on all of that: if you mean it, give the name %s\n", verb,
			    word, buf, buf);
	else
		return buf;
	return NULL;
}
