/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Offline, the copies have their names in the job's layers, and the base records which versions
 * they are (private.h). So they can move with the job, and the three-way merge of give_back.h can
 * bring them home, after which the layers are emptied again. The job itself works on them only if
 * its home node is removed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "migrate/files/give_back.h"
#include "migrate/files/homefs/fs.h"

#define MERGE_RETRY_MS 10000

/* ---- going offline ---- */

static int by_path(const struct node *a, const struct node *b)
{
	return strcmp(a->path, b->path);
}

static int make_entry(const struct node *n, int dir, const char *name)
{
	if (S_ISDIR(n->attr.mode))
		return mkdirat(dir, name, 0700);
	if (S_ISFIFO(n->attr.mode) || S_ISSOCK(n->attr.mode))
		return mknodat(dir, name, n->attr.mode & S_IFMT, 0);
	if (S_ISLNK(n->attr.mode))
		return n->target ? symlinkat(n->target, dir, name) : -1;
	if (!n->copy.is_complete || n->is_database || sqlite_is_side_file(n->path) ||
	    private_has(n->copy.fd, 0, "SQLite format 3", 16))
		return -1;
	return linkat(AT_FDCWD, FD_PATH(n->copy.fd), dir, name, AT_SYMLINK_FOLLOW);
}

/* The base gets home's version, and the mark of the entry that stands for it. */
static void note_entry(const struct private_base *base, const struct node *n, int dir,
		       const char *name)
{
	const struct wire_hattr *a = &n->attr;
	bool is_current = !S_ISREG(a->mode) || attr_is_same_version(&n->copy.of, a);
	struct private_version own;
	struct wire_pfile f;
	uint64_t sum = 0;

	if (S_ISSOCK(a->mode) || private_stat(dir, name, n->path, &own) ||
	    (S_ISREG(a->mode) && private_read(n->copy.fd, own.f.size, NULL, NULL, &sum)))
		return;
	f = own.f;
	f.nlink = a->nlink;
	f.ino = a->ino;
	f.size = a->size;
	f.btime = a->btime;
	f.mtime = is_current ? a->mtime : 0;
	f.ctime = is_current ? a->ctime : 0;
	f.sum = sum;
	f.mark = private_mark(&own.f, sum);
	private_base_note(base, &f);
}

static void give_name(struct homefs *fs, const struct private_base *base, const struct node *n)
{
	const struct timespec times[2] = { nsec_to_timespec(n->attr.atime),
					   nsec_to_timespec(n->attr.mtime) };
	char parent[PATH_MAX];
	bool is_below = private_parent(n->path, parent);
	_cleanup_close_ int above = is_below ? private_open(fs->layers, parent, O_PATH) : -1;
	const char *name = is_below ? n->path + strlen(parent) + 1 : n->path;
	int dir = is_below ? above : fs->layers;

	if (dir < 0 || make_entry(n, dir, name))
		return;
	if (fchownat(dir, name, n->attr.uid, n->attr.gid, AT_SYMLINK_NOFOLLOW) ||
	    (!S_ISLNK(n->attr.mode) && fchmodat(dir, name, n->attr.mode & 07777, 0)) ||
	    utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW))
		log_warn("home", "cannot set the attributes of a copy: %s", strerror(errno));
	note_entry(base, n, dir, name);
}

void offline_enter(struct homefs *fs)
{
	_cleanup_base_ struct private_base base = { .fd = -1 };
	struct node *n, *next;
	int r = private_base_open(fs->layers, &base);

	copies_abort_fetch(fs);
	HASH_SRT(by_path, fs->paths, by_path);
	HASH_ITER(by_path, fs->paths, n, next) {
		if (!r)
			give_name(fs, &base, n);
		copy_drop(fs, n);
	}
	fs->is_offline = true;
	fs->is_greeted = false;
	backend_reopen(fs);
	r = r ? r : homefs_store(fs->layers, HOMEFS_OFFLINE, "", 0);
	if (r)
		log_error("home", "cannot set up the copies of local files: %s", strerror(-r));
}

/* ---- coming back ---- */

static int merge(struct homefs *fs, struct private_base *base, bool is_return)
{
	int notes = openat(fs->layers, HOMEFS_NOTES, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC,
			   0600);
	bool is_incomplete = false;
	const struct give_back_conf conf = {
		.layers = fs->layers,
		.base = base,
		.call = home_link_call,
		.ctx = fs->link,
		.node = fs->node_name,
		.say = notes < 0 ? NULL : fdopen(notes, "a"),
		.is_reunion = !is_return,
		.ret_is_incomplete = &is_incomplete,
	};
	int r;

	if (!conf.say) {
		cleanup_close_p(&notes);
		return -ENOMEM;
	}
	r = give_back(&conf);
	fclose(conf.say);
	r = r ? r : private_base_follow(base);
	return r || !is_incomplete ? r : -EEXIST;
}

int offline_return_shm(struct homefs *fs)
{
	_cleanup_base_ struct private_base base = { .fd = -1 };
	int r = fs->is_offline ? -EHOSTUNREACH : private_base_open(fs->layers, &base);

	return r ? r : merge(fs, &base, true);
}

/* With FOUND as its base, the job's version replaces it. */
static void supersede(struct wire_pfile *base, const struct wire_hattr *found)
{
	base->ino = found->ino;
	base->size = found->size;
	base->mtime = found->mtime;
	base->ctime = found->ctime;
	base->mark = 2;
}

/*
 * A file of the job that home has lost must go there, changed or not; so must one that is open for
 * writing and has lost its name to another file, and one whose last writes a crash of home may have
 * lost, unless somebody has changed it since. No entry has an even mark.
 */
static int note_losses(struct homefs *fs, struct private_base *base)
{
	PRIVATE_FOREACH(base->files, e) {
		const struct msg_home_file_req look = { .op = FILE_STAT, .path = e->f.path };
		const struct node *n = node_at(fs, e->f.path);
		struct answer a;
		int r;

		if (!n || !node_may_be_lost(fs, n))
			continue;
		r = backend_ask_home(fs, look, &a);
		if (is_disconnected(r))
			return r;
		if (!r && node_is_newer_than(n, &a.attr))
			supersede(&e->f, &a.attr);
		else if (r == -ENOENT ||
			 (!r && node_is_written(n) &&
			  (a.attr.ino != e->f.ino || a.attr.btime != e->f.btime)) ||
			 (!r && n->may_lack_writes && a.attr.ctime <= e->f.ctime))
			e->f.mark = 2;
	}
	return 0;
}

/* The merge may have replaced the file, or have put the job's version beside another one. */
static void adopt_merged(struct homefs *fs, struct node *n, const struct private_base *base)
{
	const struct wire_pfile *merged = private_find(base->files, n->path);
	struct answer a;

	if (!merged || !S_ISREG(n->attr.mode))
		return;
	if (*merged->link) {
		_cleanup_free_ char *from = strdup(n->path);

		if (from && !node_at(fs, merged->link))
			nodes_rename(fs, from, merged->link, false);
	}
	if (backend_ask_home(fs, (struct msg_home_file_req){ .op = FILE_STAT, .path = n->path },
			     &a) ||
	    !S_ISREG(a.attr.mode))
		return;
	/* A descriptor must not lead to a file that has taken the name of the job's file. */
	if (a.attr.ino == merged->ino && a.attr.btime == merged->btime)
		node_rekey(fs, n, &a.attr);
	node_follow_reboot(fs, n, &a.attr);
	if (a.attr.ino == merged->ino && a.attr.ctime == merged->ctime)
		n->is_unsynced = n->may_lack_writes = false;
	n->copy.due_ms = 0;
}

/* The base goes first: a file that it lists and the layers lack counts as removed by the job. */
static int empty_layers(struct homefs *fs, struct private_base *base)
{
	_cleanup_files_ struct private_file *shm = NULL, *all = NULL;
	int r = 0;

	PRIVATE_FOREACH(base->files, e)
		if (private_dir_of(e->f.path) == PRIVATE_SHM && !r)
			r = private_set(&shm, &e->f);
	r = r ? r : private_read_layers(fs->layers, &all);
	r = r ? r : private_base_write(fs->layers, fs->origin, shm);
	if (r)
		return r;
	private_sort(&all);
	FOREACH_BACKWARDS(all, e)
		if (private_dir_of(e->f.path) != PRIVATE_SHM)
			unlinkat(fs->layers, e->f.path, S_ISDIR(e->f.mode) ? AT_REMOVEDIR : 0);
	return unlinkat(fs->layers, HOMEFS_OFFLINE, 0) ? -errno : 0;
}

void offline_try_leave(struct homefs *fs)
{
	_cleanup_close_ int lock = openat(fs->layers, PRIVATE_BASE, O_RDONLY | O_CLOEXEC);
	_cleanup_base_ struct private_base base = { .fd = -1 };
	struct node *n;
	int r;

	/* A move that has packed the layers holds the lock. */
	if (flock(lock, LOCK_EX | LOCK_NB) || home_link_is_away(fs->link) || backend_greet(fs))
		return;
	r = private_base_open(fs->layers, &base);
	r = r ? r : note_losses(fs, &base);
	r = r ? r : merge(fs, &base, false);
	DL_FOREACH(fs->nodes, n)
		if (!r && n->path)
			adopt_merged(fs, n, &base);
	r = r ? r : empty_layers(fs, &base);
	if (r == -EEXIST && !fs->has_failed_merge && !home_link_is_away(fs->link)) {
		notify_user(
			fs,
			"the home node is back but cannot take back the job's files, so the job "
			"waits: check the free space and the permissions there");
		fs->has_failed_merge = true;
	}
	if (r) {
		fs->is_greeted = false;
		fs->merge_due_ms = monotonic_ms() + MERGE_RETRY_MS;
		return;
	}
	log_info("home", "the home node of the job of cfs-job %d has got its copies", fs->job);
	fs->is_offline = fs->has_failed_merge = fs->may_have_lost = false;
	fs->may_fetch = true;
	backend_recover(fs);
}
