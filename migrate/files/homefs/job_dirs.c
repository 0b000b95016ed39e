/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/job_dirs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "migrate/files/homefs/data_dirs.h"
#include "migrate/files/homefs/homefs.h"

#define COVER_SOURCE "cfs-root"

/* Mounts that are cloned before anything covers them, and attached afterwards. */
struct clones {
	struct {
		const char *path;
		int fd;
	} v[sizeof(((struct data_dirs *)NULL)->text) / 3];
	size_t nr;
};

static int clone_all(struct clones *c, const struct data_dirs *dirs, enum data_dir_kind kind,
		     int from)
{
	DATA_DIRS_FOREACH(dirs, kind, path) {
		int fd = open_tree(from, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);

		/* A mount of this node was removed since the list was made. */
		if (fd < 0 && errno == ENOENT && kind == DATA_EXCEPT)
			continue;
		if (fd < 0)
			return -errno;
		c->v[c->nr].path = path;
		c->v[c->nr++].fd = fd;
	}
	return 0;
}

/* ---- a root directory of the job's own, for the names that this node lacks ---- */

/* Splits the entry of a DATA_LINK, and returns its target. */
static const char *split_link(const char *entry, char ret_name[NAME_MAX + 1])
{
	size_t len = strcspn(entry, "/");

	snprintf(ret_name, NAME_MAX + 1, "%.*s", (int)len, entry);
	return entry + len + 1;
}

static bool read_link(const char *name, char ret_target[PATH_MAX])
{
	ssize_t n = readlink(name, ret_target, PATH_MAX - 1);

	ret_target[n < 0 ? 0 : n] = 0;
	return n > 0;
}

/* The working directory is the node's root. */
static bool has_all_names(const struct data_dirs *dirs)
{
	char name[NAME_MAX + 1], target[PATH_MAX];
	struct stat st;

	DATA_DIRS_FOREACH(dirs, DATA_DIR, path)
		if (!strchr(path, '/') && (lstat(path, &st) || !S_ISDIR(st.st_mode)))
			return false;
	DATA_DIRS_FOREACH(dirs, DATA_LINK, entry) {
		const char *wanted = split_link(entry, name);

		if (!read_link(name, target) || strcmp(target, wanted) != 0)
			return false;
	}
	return true;
}

/* Names that ROOT has already are home's. */
static int add_own_entry(int root, const struct dirent *e)
{
	_cleanup_close_ int tree = -1;
	char target[PATH_MAX];
	struct statx st;

	if (read_link(e->d_name, target))
		return symlinkat(target, root, e->d_name) && errno != EEXIST ? -errno : 0;
	if (statx(AT_FDCWD, e->d_name, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_TYPE, &st))
		return 0;
	if (S_ISDIR(st.stx_mode) ? mkdirat(root, e->d_name, 0755) :
				   mknodat(root, e->d_name, S_IFREG, 0))
		return errno == EEXIST ? 0 : -errno;
	/* An unbindable mount stays an empty directory. */
	tree = open_tree(AT_FDCWD, e->d_name,
			 OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE | AT_NO_AUTOMOUNT);
	return tree >= 0 && move_mount(tree, "", root, e->d_name, MOVE_MOUNT_F_EMPTY_PATH) ?
		       -errno :
		       0;
}

static int fill_root(int root, const struct data_dirs *dirs)
{
	_cleanup_dir_ DIR *own = opendir(".");
	int r = own ? 0 : -errno;
	char name[NAME_MAX + 1];

	DATA_DIRS_FOREACH(dirs, DATA_DIR, path)
		if (!strchr(path, '/') && mkdirat(root, path, 0755))
			return -errno;
	DATA_DIRS_FOREACH(dirs, DATA_LINK, entry)
		if (symlinkat(split_link(entry, name), root, name))
			return -errno;
	DIR_FOREACH(own, e)
		r = r ? r : add_own_entry(root, e);
	return r;
}

/* The node's own root directory stays as it is. The new one is read-only, since it is nobody's. */
static int replace_root(const struct data_dirs *dirs)
{
	_cleanup_close_ int root = -1;
	int r;

	if (mount(COVER_SOURCE, "/tmp", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"))
		return -errno;
	root = open("/tmp", O_PATH | O_DIRECTORY | O_CLOEXEC);
	r = root < 0 ? -errno : fill_root(root, dirs);
	if (!r &&
	    (mount(NULL, "/tmp", NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL) || fchdir(root) ||
	     syscall(SYS_pivot_root, ".", ".") || umount2(".", MNT_DETACH) || chdir("/")))
		r = -errno;
	return r;
}

/* ---- the same for a directory below the top level ---- */

/* Covers ABOVE with a tmpfs that has the same entries. */
static int cover(const char *above)
{
	_cleanup_dir_ DIR *own = chdir(above) ? NULL : opendir(".");
	_cleanup_close_ int top = -1;
	int r = 0;

	if (!own || mount(COVER_SOURCE, above, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") ||
	    (top = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC)) < 0)
		return -errno;
	DIR_FOREACH(own, e)
		r = r ? r : add_own_entry(top, e);
	return chdir("/") ? -errno : r;
}

/* The node's own /opt and /usr stay as they are. Its /run lasts for one boot only. */
static int make_mount_point(const char *path)
{
	char at[PATH_MAX];
	size_t len = strcspn(path, "/");
	bool is_ours = !strncmp(path, "run/", 4);
	int r = 0;

	for (size_t end; !r && path[len]; len = end) {
		end = len + 1 + strcspn(path + len + 1, "/");
		snprintf(at, sizeof(at), "/%.*s", (int)end, path);
		if (!faccessat(AT_FDCWD, at, F_OK, AT_SYMLINK_NOFOLLOW))
			continue;
		at[len + 1] = 0;
		r = is_ours ? 0 : cover(at);
		at[len + 1] = '/';
		is_ours = true;
		if (!r && mkdir(at, 0755) && errno != EEXIST)
			r = -errno;
	}
	return r;
}

/* ---- all of it ---- */

int job_dirs_make_layers(void)
{
	int layers;

	if (mount(PRIVATE_SOURCE, "/tmp", "tmpfs", MS_NOSUID | MS_NODEV, "mode=700") ||
	    mkdir("/tmp/dev", 0700) || mkdir("/tmp/view", 0700))
		return -errno;
	layers = open("/tmp", O_PATH | O_DIRECTORY | O_CLOEXEC);
	return layers < 0 ? -errno : layers;
}

static int mount_all(struct clones *c, const struct data_dirs *dirs, int layers, int fs)
{
	_cleanup_close_ int top = -1;
	int r;

	if (move_mount(fs, "", layers, "view", MOVE_MOUNT_F_EMPTY_PATH) ||
	    (top = openat(layers, "view", O_PATH | O_CLOEXEC)) < 0 ||
	    mount("/tmp/dev/shm", "/dev/shm", NULL, MS_BIND, NULL))
		return -errno;
	r = clone_all(c, dirs, DATA_DIR, top);
	if (!r && (umount2("/tmp", MNT_DETACH) || chdir("/")))
		r = -errno;
	r = r ? r : clone_all(c, dirs, DATA_EXCEPT, AT_FDCWD);
	if (!r && !has_all_names(dirs))
		r = replace_root(dirs);
	DATA_DIRS_FOREACH(dirs, DATA_DIR, path)
		r = r ? r : make_mount_point(path);
	for (size_t i = 0; i < c->nr && !r; i++)
		if (move_mount(c->v[i].fd, "", AT_FDCWD, c->v[i].path, MOVE_MOUNT_F_EMPTY_PATH))
			r = -errno;
	return r;
}

int job_dirs_mount(int layers, int fs)
{
	_cleanup_free_ struct clones *c = calloc(1, sizeof(*c));
	struct data_dirs dirs;
	int r;

	if (layers < 0 || !c)
		return c ? -EINVAL : -ENOMEM;
	if (fs < 0)
		return umount2("/tmp", MNT_DETACH) ? -errno : 0;
	r = data_dirs_load(layers, &dirs);
	r = r ? r : mount_all(c, &dirs, layers, fs);
	while (c->nr)
		close(c->v[--c->nr].fd);
	return r;
}
