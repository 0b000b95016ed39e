/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of nodes. A node's address is its number for the kernel. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/nsec.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/ticks.h"

struct node *node_of(fuse_req_t req, fuse_ino_t ino)
{
	/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
	return ino == FUSE_ROOT_ID ? &homefs_of(req)->root : (struct node *)(uintptr_t)ino;
}

struct node *node_at(const struct homefs *fs, const char *path)
{
	struct node *n;

	HASH_FIND(by_path, fs->paths, path, strlen(path), n);
	return n;
}

int node_join(const struct node *dir, const char *name, char ret_path[PATH_MAX])
{
	if (!dir->path && !dir->is_fixed)
		return -ENOENT;
	if (snprintf(ret_path, PATH_MAX, "%s%s%s", dir->path ? dir->path : "", dir->path ? "/" : "",
		     name) >= PATH_MAX)
		return -ENAMETOOLONG;
	return 0;
}

struct stat node_stat(const struct node *n)
{
	const struct wire_hattr *a = &n->attr;

	return (struct stat){
		.st_ino = n->ino,
		.st_mode = a->mode,
		.st_nlink = a->nlink,
		.st_uid = a->uid,
		.st_gid = a->gid,
		.st_size = (off_t)a->size,
		.st_blocks = (blkcnt_t)a->blocks,
		.st_atim = nsec_to_timespec(a->atime),
		.st_mtim = nsec_to_timespec(a->mtime),
		.st_ctim = nsec_to_timespec(a->ctime),
	};
}

bool node_take_doubt(struct node *n, struct answer *a)
{
	const bool was_doubtful = n->is_doubtful;
	uint64_t now_ns;

	n->is_doubtful = S_ISREG(a->attr.mode) && !wire_get_u64(&a->data, &now_ns) &&
			 ticks_may_hide_change(a->attr.ctime, now_ns);
	return was_doubtful;
}

struct node *node_beside(const struct homefs *fs, const struct node *n, size_t cut,
			 const char *suffix)
{
	char path[PATH_MAX + 16];

	if (!n->path || strlen(n->path) <= cut)
		return NULL;
	snprintf(path, sizeof(path), "%.*s%s", (int)(strlen(n->path) - cut), n->path, suffix);
	return node_at(fs, path);
}

/* Takes PATH, which is allocated or NULL. No other node may have it. */
static void set_path(struct homefs *fs, struct node *n, char *path)
{
	if (n->path)
		HASH_DELETE(by_path, fs->paths, n);
	free(n->path);
	n->path = path;
	if (path)
		HASH_ADD_KEYPTR(by_path, fs->paths, path, strlen(path), n);
}

void copies_drop_previous(struct homefs *fs)
{
	if (fs->previous.is_complete)
		close(fs->previous.fd);
	fs->previous.is_complete = false;
}

void copies_end_fetch(struct homefs *fs)
{
	copies_drop_previous(fs);
	fs->fetching = NULL;
}

void copy_drop(struct homefs *fs, struct node *n)
{
	if (fs->fetching == n)
		copies_end_fetch(fs);
	if (n->copy.fd < 0)
		return;
	close(n->copy.fd);
	fs->copy_bytes -= n->copy.cost;
	fs->nr_copies--;
	n->copy = (struct copy){ .fd = -1, .due_ms = n->copy.due_ms };
}

static void node_free(struct homefs *fs, struct node *n)
{
	copy_drop(fs, n);
	set_path(fs, n, NULL);
	if (n->key.type)
		HASH_DELETE(by_inode, fs->inodes, n);
	DL_DELETE(fs->nodes, n);
	lock_table_release(&n->locks);
	clean_dropped(&fs->clean, &n->clean, UINT64_MAX);
	free(n->target);
	free(n->old_path);
	free(n);
}

void node_put(struct homefs *fs, struct node *n)
{
	if (n->files || n->is_fixed)
		return;
	if (!n->path)
		n->is_wanted = false;
	if (!n->is_wanted)
		copy_drop(fs, n);
	if (!n->is_wanted && !n->lookups)
		node_free(fs, n);
}

bool node_leads_to_run(const struct node *n)
{
	return n && n->target && n->path &&
	       (!strcmp(n->path, "var/run") || !strcmp(n->path, "var/lock"));
}

bool node_may_be_lost(const struct homefs *fs, const struct node *n)
{
	return n->files || n->may_lack_writes ||
	       (n->is_wanted && homefs_is_volatile(n->path) && !fs->was_shut_down);
}

bool node_is_newer_than(const struct node *n, const struct wire_hattr *found)
{
	return homefs_is_volatile(n->path) && S_ISREG(n->attr.mode) && S_ISREG(found->mode) &&
	       found->uid == n->attr.uid && found->mtime < n->attr.mtime &&
	       found->btime > n->attr.mtime;
}

bool node_is_written(const struct node *n)
{
	const struct open_file *f;

	DL_FOREACH(n->files, f)
		if ((f->flags & O_ACCMODE) != O_RDONLY)
			return true;
	return false;
}

static struct inode_key key_of(const struct wire_hattr *a)
{
	return (struct inode_key){ a->dev, a->ino, a->btime, a->mode & S_IFMT };
}

bool node_is(const struct node *n, const struct wire_hattr *attr)
{
	struct inode_key key = key_of(attr);

	return n->key.type ? !memcmp(&key, &n->key, sizeof(key)) :
			     key.type == (n->attr.mode & S_IFMT);
}

bool attr_is_same_version(const struct wire_hattr *a, const struct wire_hattr *b)
{
	return a->ino == b->ino && a->size == b->size && a->mtime == b->mtime;
}

static struct node *node_by_inode(const struct homefs *fs, const struct wire_hattr *attr)
{
	struct inode_key key = key_of(attr);
	struct node *n;

	HASH_FIND(by_inode, fs->inodes, &key, sizeof(key), n);
	return n;
}

void node_rekey(struct homefs *fs, struct node *n, const struct wire_hattr *attr)
{
	if (n->key.type)
		HASH_DELETE(by_inode, fs->inodes, n);
	n->key = (struct inode_key){ 0 };
	if (!attr || S_ISDIR(attr->mode) || node_by_inode(fs, attr))
		return;
	n->key = key_of(attr);
	HASH_ADD(by_inode, fs->inodes, key, sizeof(n->key), n);
}

void node_follow_reboot(struct homefs *fs, struct node *n, const struct wire_hattr *found)
{
	if (!fs->has_rebooted || !S_ISREG(n->attr.mode) || node_is(n, found) ||
	    !homefs_is_successor(n->path, &n->attr, found))
		return;
	node_rekey(fs, n, found);
	n->attr.ino = n->copy.of.ino = found->ino;
	n->attr.btime = found->btime;
	n->attr.ctime = found->ctime;
}

/*
 * SQLite refuses to write once its file has another inode number, so files keep theirs. All of
 * home's disks have one device number here, and find(1) would take two directories with equal
 * numbers for a loop.
 */
uint64_t node_ino_to_show(const struct wire_hattr *a)
{
	return S_ISDIR(a->mode) ? a->ino ^ (a->dev & 0x7fffff) << 40 : a->ino;
}

static struct node *node_new(struct homefs *fs, const struct wire_hattr *attr)
{
	struct node *n = calloc(1, sizeof(*n));

	if (!n)
		return NULL;
	n->copy.fd = -1;
	n->ino = node_ino_to_show(attr);
	DL_APPEND(fs->nodes, n);
	if (!fs->is_offline)
		node_rekey(fs, n, attr);
	return n;
}

/* The copies have other inodes than home's files. A socket is bound to the kernel's inode. */
static bool stays_at_path(const struct homefs *fs, const struct node *n, const struct wire_hattr *a)
{
	return (n->attr.mode & S_IFMT) == (a->mode & S_IFMT) &&
	       (fs->is_offline || n->is_bound || node_is(n, a));
}

struct node *node_enter(struct homefs *fs, const char *path, const struct wire_hattr *attr)
{
	struct node *n = node_at(fs, path);

	if (n && n->is_fixed && !S_ISDIR(attr->mode))
		return n;
	if (!n || !stays_at_path(fs, n, attr)) {
		_cleanup_free_ char *name = strdup(path);

		nodes_remove(fs, path);
		n = fs->is_offline ? NULL : node_by_inode(fs, attr);
		if (!name || (!n && !(n = node_new(fs, attr))))
			return NULL;
		set_path(fs, n, TAKE_PTR(name));
	}
	if (!fs->is_offline && !n->is_bound && !n->key.type) {
		node_rekey(fs, n, attr);
		n->ino = S_ISDIR(attr->mode) ? node_ino_to_show(attr) : n->ino;
	}
	n->has_news |= n->files && !attr_is_same_version(&n->attr, attr);
	n->attr = *attr;
	return n;
}

static const char *rest_below(const struct node *n, const char *dir)
{
	size_t len = strlen(dir);

	if (!n->path || strncmp(n->path, dir, len) != 0 || (n->path[len] && n->path[len] != '/'))
		return NULL;
	return n->path + len;
}

static void unname(struct homefs *fs, struct node *n)
{
	if (n->is_fixed)
		return;
	free(n->old_path);
	n->old_path = n->files ? strdup(n->path) : NULL;
	set_path(fs, n, NULL);
	node_put(fs, n);
}

void nodes_remove(struct homefs *fs, const char *path)
{
	struct node *top = node_at(fs, path), *n, *next;

	if (top && !S_ISDIR(top->attr.mode)) {
		unname(fs, top);
	} else if (top) {
		DL_FOREACH_SAFE(fs->nodes, n, next)
			if (rest_below(n, path))
				unname(fs, n);
	}
}

static void rename_node(struct homefs *fs, struct node *n, const char *to, const char *rest)
{
	char *path;

	set_path(fs, n, asprintf(&path, "%s%s", to, rest) < 0 ? NULL : path);
}

static void rename_all(struct homefs *fs, const char *from, const char *to)
{
	struct node *top = node_at(fs, from), *n;

	if (top && !S_ISDIR(top->attr.mode)) {
		rename_node(fs, top, to, "");
	} else if (top) {
		DL_FOREACH(fs->nodes, n)
			if (rest_below(n, from))
				rename_node(fs, n, to, rest_below(n, from));
	}
}

void nodes_rename(struct homefs *fs, const char *from, const char *to, bool is_exchange)
{
	/* No path begins with a slash. */
	if (is_exchange)
		rename_all(fs, to, "/");
	else
		nodes_remove(fs, to);
	rename_all(fs, from, to);
	rename_all(fs, "/", from);
}

static int fix_path(struct homefs *fs, const char *path)
{
	char above[PATH_MAX];

	for (; path; path = private_parent(path, above) ? above : NULL) {
		struct node *n = node_enter(fs, path, &fs->root.attr);

		if (!n)
			return -ENOMEM;
		n->is_fixed = true;
	}
	return 0;
}

int nodes_init(struct homefs *fs)
{
	int r = 0;

	fs->root =
		(struct node){ .attr = { .ino = FUSE_ROOT_ID, .mode = S_IFDIR | 0755, .nlink = 1 },
			       .ino = FUSE_ROOT_ID,
			       .is_fixed = true,
			       .copy.fd = -1 };
	DATA_DIRS_FOREACH(&fs->dirs, DATA_DIR, path)
		r = r ? r : fix_path(fs, path);
	DATA_DIRS_FOREACH(&fs->dirs, DATA_EXCEPT, path)
		r = r ? r : fix_path(fs, path);
	return r;
}

void nodes_release(struct homefs *fs)
{
	struct open_file *f, *next_file;
	struct node *n, *next;

	DL_FOREACH_SAFE(fs->nodes, n, next) {
		DL_FOREACH_SAFE(n->files, f, next_file)
			free(f);
		node_free(fs, n);
	}
	clean_pages_release(&fs->clean);
}
