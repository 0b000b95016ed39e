/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where the files of a process are: on the cluster's filesystem, in its private directories (private.h), or elsewhere. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "common/cleanup.h"
#include "common/mounts.h"
#include "common/text_file.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/plan/plan.h"

#define ZFS_MAGIC 0x2fc12fc1

/* Anybody may mount a FUSE filesystem and name it as he likes, but not as root. /cluster/proc may have our type,
   and its files are nowhere twice. */
bool plan_is_cluster_mount(const struct mounts_entry *e, const char *type)
{
	if (!mounts_is_type(e->type, type))
		return false;
	return strncmp(type, "fuse", 4) || (mounts_has_option(e->options, "user_id=0") && strcmp(e->source, MOUNTS_PROC_SOURCE));
}

/* What other nodes may have, too, as /home over NFS, is not private. */
bool plan_is_on_local_disk(int fd)
{
	static const uint32_t types[] = {
		EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, F2FS_SUPER_MAGIC, ZFS_MAGIC, TMPFS_MAGIC, OVERLAYFS_SUPER_MAGIC
	};
	struct statfs fs;
	bool found = false;

	if (fstatfs(fd, &fs))
		return false;
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		found |= (uint32_t)fs.f_type == types[i];
	return found;
}

static uint64_t dev_of(const struct plan_devs *devs, pid_t pid, int dir)
{
	_cleanup_close_ int root = private_root(pid), at = private_open(root, private_dirs[dir], O_PATH);
	struct stat st;

	return !fstat(at, &st) && (PRIVATE_ALWAYS & 1u << dir || st.st_dev == devs->homefs || plan_is_on_local_disk(at)) ? st.st_dev : 0;
}

static void scan_data_dirs(pid_t pid, const struct mounts *m, struct data_dirs *dirs)
{
	_cleanup_close_ int root = private_root(pid);

	data_dirs_scan(dirs, root, m);
}

static void add_working_dirs(const struct tree *tree, struct data_dirs *dirs)
{
	_cleanup_close_ int root = private_root(tree->procs[0].pid);
	_cleanup_mounts_ struct mounts m = { 0 };
	char link[PATH_MAX];
	struct rights user;

	if (!rights_of_user(tree->procs[0].pid, &user) && !mounts_read(&m, tree->procs[0].pid))
		data_dirs_add_writable(dirs, root, &m, &user);
	for (size_t i = 0; i < tree->nr; i++) {
		text_file_read_link(PROC_PATH("%d/cwd", tree->procs[i].pid), link, sizeof(link));
		if (*link == '/')
			data_dirs_add_cwd(dirs, link + 1);
	}
}

void plan_data_dirs(const struct tree *tree, struct data_dirs *ret_dirs)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	*ret_dirs = (struct data_dirs){ 0 };
	mounts_read(&m, tree->procs[0].pid);
	scan_data_dirs(tree->procs[0].pid, &m, ret_dirs);
	add_working_dirs(tree, ret_dirs);
}

static void read_devs(pid_t pid, const char *type, bool as_copies, struct plan_devs *ret_devs)
{
	_cleanup_mounts_ struct mounts m = { 0 };
	unsigned dirs;

	ret_devs->nr = 0;
	ret_devs->homefs = 0;
	ret_devs->data = ret_devs->saved = (struct data_dirs){ 0 };
	mounts_read(&m, pid); /* A failure leaves the table empty. */
	for (size_t i = 0; i < m.nr; i++) {
		const struct mounts_entry *e = &m.v[i];

		if (plan_is_cluster_mount(e, type) && ret_devs->nr < sizeof(ret_devs->dev) / sizeof(ret_devs->dev[0]))
			ret_devs->dev[ret_devs->nr++] = e->dev;
		if (homefs_is_mount(e))
			ret_devs->homefs = e->dev;
		if (homefs_is_mount(e) && !as_copies)
			data_dirs_add(&ret_devs->data, DATA_DIR, e->dir + 1);
	}
	plan_places_read(pid, ret_devs);
	if (!as_copies && !ret_devs->homefs)
		scan_data_dirs(pid, &m, &ret_devs->data);
	dirs = ret_devs->data.len ? 1u << PRIVATE_SHM : PRIVATE_ALWAYS;
	for (int i = 0; i < PRIVATE_DIRS; i++)
		ret_devs->own[i] = dirs & 1u << i ? dev_of(ret_devs, pid, i) : 0;
}

void plan_devs_read(pid_t pid, const char *type, struct plan_devs *ret_devs)
{
	read_devs(pid, type, false, ret_devs);
}

static int dir_of(const struct held *h)
{
	return h->link[0] == '/' ? private_dir_of(h->link + 1) : -1;
}

static int note_work(void *ctx, const struct held *h)
{
	struct plan_devs *devs = ctx;
	int dir = dir_of(h);

	if (dir >= 0 && !devs->own[dir] && (h->kind == HELD_CWD || plan_must_travel(h)) && h->dev == dev_of(devs, h->pid, dir))
		devs->own[dir] = h->dev;
	return 0;
}

void plan_devs_of_tree(const struct tree *tree, const char *type, bool as_copies, struct plan_devs *ret_devs)
{
	read_devs(tree->procs[0].pid, type, as_copies, ret_devs);
	if (ret_devs->data.len && !ret_devs->homefs)
		add_working_dirs(tree, &ret_devs->data);
	for (size_t i = 0; i < tree->nr && !ret_devs->data.len; i++) {
		held_paths(tree->procs[i].pid, note_work, ret_devs);
		held_fds(tree->procs[i].pid, note_work, ret_devs);
	}
}

void plan_devs_add_saved(const struct tree *tree, struct plan_devs *devs)
{
	plan_data_dirs(tree, &devs->saved);
	devs->user = rights_owner(tree->procs[0].pid);
}

bool plan_devs_has(const struct plan_devs *devs, uint64_t dev)
{
	for (size_t i = 0; i < devs->nr; i++)
		if (devs->dev[i] == dev)
			return true;
	return false;
}

/* A program or library that was replaced travels as any other does. CRIU could put it back only where its user may write. */
static bool is_replaced(const struct held *h)
{
	return !h->nlink && S_ISREG(h->mode) && (h->kind == HELD_EXE || (h->kind == HELD_MAP && !h->shared)) && dir_of(h) != PRIVATE_TMP;
}

static bool is_in_dirs(const struct plan_devs *devs, const struct data_dirs *dirs, const struct held *h)
{
	if (h->link[0] != '/' || !h->dev || S_ISCHR(h->mode) || S_ISBLK(h->mode) || is_replaced(h))
		return false;
	if (!strncmp(h->link + 1, DATA_NSCD_CACHE "/", sizeof(DATA_NSCD_CACHE)))
		return false;
	return data_dirs_contain(dirs, h->link + 1) && !plan_devs_has(devs, h->dev) && !plan_place_of(devs, h);
}

bool plan_stays_at_home(const struct plan_devs *devs, const struct held *h)
{
	return is_in_dirs(devs, &devs->data, h);
}

static bool is_saved(const struct plan_devs *devs, const struct held *h)
{
	_cleanup_close_ int at = -1;

	if (!is_in_dirs(devs, &devs->saved, h) || (h->uid != devs->user && !plan_must_travel(h)))
		return false;
	at = open(HELD_PATH(h), O_PATH | O_CLOEXEC);
	return at < 0 || plan_is_on_local_disk(at);
}

bool plan_is_local_cwd(struct plan_devs *devs, const char *cwd)
{
	_cleanup_close_ int dir = open(".", O_PATH | O_CLOEXEC);
	struct stat st;

	if (fstat(dir, &st))
		return false;
	if (devs->homefs)
		return st.st_dev == devs->homefs;
	data_dirs_add_cwd(&devs->data, cwd + 1);
	return data_dirs_contain(&devs->data, cwd + 1) && plan_is_on_local_disk(dir);
}

bool plan_is_private(const struct plan_devs *devs, const struct held *h)
{
	int dir = dir_of(h);

	return plan_stays_at_home(devs, h) || (dir >= 0 && h->dev && h->dev == devs->own[dir]) || is_saved(devs, h);
}

bool plan_awaits_home(const struct plan_devs *devs, const struct tree *tree, struct reasons *reasons)
{
	if (!devs->homefs || homefs_request(tree->procs[0].pid, HOMEFS_IOCTL_WAITS) != -EHOSTDOWN)
		return false;
	reasons_add(reasons, "waiting: the job waits for the local files of its home node: start that node, or remove it with cfs node remove");
	return true;
}

bool plan_must_travel(const struct held *h)
{
	return ((h->flags & O_ACCMODE) != O_RDONLY && (h->kind != HELD_MAP || h->shared)) || !h->nlink || dir_of(h) == PRIVATE_SHM;
}
