/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which private files go along (private.h). What the tree writes to must. As far as there is room, so does what it only reads, and what its
 * users have made beside that since it began, as gcc's output for the assembler: then it needs its home for neither. From the second move on
 * there is nothing to guess: all of its /dev/shm goes along, whatever their size, as its other memory does.
 *
 * Of the files in data directories (dirs.h) only the names go along. The target copies them when the tree runs again.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/watch/watches.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/writers.h"
#include "migrate/process/held_locks.h"
#include "migrate/process/rights.h"
#include "migrate/move/source_state.h"

#define SLACK_NS 30000000u /* Processes and files are dated by clocks that tick. */
#define FILE_COST 4096u	   /* An empty file takes time, too. */
#define SAVED_MAX (UINT64_C(1) << 30)

struct choice {
	struct source *s;
	struct source_dirs *dirs;
	struct reasons *reasons;
	int root;
	struct plan_devs devs;
	struct rights user;
	uint64_t since; /* when the tree began, as files are dated */
	struct private_file *layers, *files; /* what goes along of its layers, and of ROOT */
	struct private_file *wanted; /* what the target copies from home */
	struct private_file *places; /* the directories that it holds, or has a file in */
	struct private_file *unclaimed; /* of `files`: see PRIVATE_UNCLAIMED */
	uint64_t bytes, max;
	char left_out[DIRS_WARNING_MAX]; /* what a checkpoint says of a new file that did not fit */
	bool is_first; /* round: what must go along */
	bool has_all;  /* of the directory at hand */
};

static void choice_release(struct choice *c)
{
	private_clear(&c->layers);
	private_clear(&c->files);
	private_clear(&c->wanted);
	private_clear(&c->places);
	private_clear(&c->unclaimed);
	cleanup_close_p(&c->root);
}

static uint64_t cost_of(const struct wire_pfile *f)
{
	return S_ISREG(f->mode) && f->blocks ? 512 * f->blocks : FILE_COST;
}

static bool is_chosen(const struct choice *c, const char *path)
{
	return private_find(c->layers, path) || private_find(c->files, path);
}

/* Takes PATH and the directories above it; nothing when it is gone. */
static int choose(struct choice *c, const char *path)
{
	_cleanup_files_ struct private_file *way = NULL;
	struct private_version v;
	char above[PATH_MAX];
	int r = 0;

	for (; path && !r && !is_chosen(c, path); path = private_parent(path, above) ? above : NULL) {
		if (private_look(c->root, path, &v))
			return 0;
		r = private_set(&way, &v.f);
	}
	PRIVATE_FOREACH(way, e) {
		c->bytes += cost_of(&e->f);
		r = r ? r : private_set(&c->files, &e->f);
	}
	return r;
}

/* ---- what it holds ---- */

/* A saved process may come back when its home is another one. */
static bool can_stay(const struct choice *c, const struct held *h)
{
	_cleanup_close_ int at = -1;

	if (c->s->p.kind == SOURCE_CHECKPOINT || plan_must_travel(h))
		return false;
	at = rights_find(&c->user, c->root, h->link, R_OK);
	return at >= 0;
}

static int choose_held(void *ctx, const struct held *h)
{
	struct choice *c = ctx;
	char above[PATH_MAX];
	int r;

	if (plan_is_private(&c->devs, h) && (S_ISDIR(h->mode) || private_parent(h->link + 1, above)) &&
	    private_set(&c->places, &(struct wire_pfile){ .path = S_ISDIR(h->mode) ? h->link + 1 : above, .link = "", .mode = S_IFDIR }))
		return -ENOMEM;
	if (!plan_is_private(&c->devs, h) || is_chosen(c, h->link + 1) || (c->is_first && plan_stays_at_home(&c->devs, h)))
		return 0;
	if (c->is_first ? S_ISREG(h->mode) && can_stay(c, h) : c->bytes + h->size > c->max)
		return 0;
	/* Of one that has no name any more CRIU needs the directory. */
	r = private_parent(h->link + 1, above) ? choose(c, above) : 0;
	return r ? r : choose(c, h->link + 1);
}

static int choose_all_held(struct choice *c, bool is_first)
{
	int r = 0;

	c->is_first = is_first;
	for (size_t i = 0; i < c->s->tree.nr && !r; i++)
		r = held_all(c->s->tree.procs[i].pid, choose_held, c);
	return r;
}

/* ---- what it may have made ---- */

static bool is_born(const struct choice *c, int dir, const char *name)
{
	struct statx st;

	if (statx(dir, name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_BTIME | STATX_UID, &st) ||
	    st.stx_attributes & STATX_ATTR_MOUNT_ROOT || !source_files_is_user(c->s, st.stx_uid))
		return false;
	return !strncmp(name, PRIVATE_REMAP, strlen(PRIVATE_REMAP)) ||
	       (st.stx_mask & STATX_BTIME && nsec_of((struct timespec){ st.stx_btime.tv_sec, st.stx_btime.tv_nsec }) >= c->since);
}

/* A restart has brought it back, and the tree has read it since. */
static bool is_claimed(const struct choice *c, const struct wire_pfile *f)
{
	return f->btime > f->mtime && private_was_read(c->root, f->path);
}

static int choose_if_born(void *ctx, int dir, const char *name, const char *path)
{
	struct choice *c = ctx;
	struct private_version v;

	if (is_chosen(c, path))
		return 0;
	if (is_born(c, dir, name) && !private_stat(dir, name, path, &v) &&
	    (S_ISREG(v.f.mode) || S_ISDIR(v.f.mode) || S_ISLNK(v.f.mode) || S_ISFIFO(v.f.mode))) {
		if (c->bytes + cost_of(&v.f) <= c->max)
			return choose(c, path) ?: c->s->as_copies && !is_claimed(c, &v.f) ? private_set(&c->unclaimed, &v.f) : 0;
		format_line(c->left_out, sizeof(c->left_out),
			    "the checkpoint lacks /%.400s, because it holds at most %u MB of local files: keep large files in /cluster", path,
			    (unsigned)(c->max >> 20));
	}
	c->has_all = false;
	return 0;
}

/* PATH has files that do not go along, and so have all directories above it. */
static void keep_open(struct choice *c, const char *path)
{
	char above[PATH_MAX];

	for (; path; path = private_parent(path, above) ? above : NULL)
		private_find(c->files, path)->opaque = false;
}

/* New files in a directory that only leads to the tree's own are mostly those of other jobs. Home's disk keeps them, unless it is /tmp. */
static bool is_worth_search(const struct choice *c, int at, const char *path)
{
	return c->s->as_copies || homefs_is_volatile(path) || private_dir_of(path) == PRIVATE_SHM || private_find(c->places, path) || is_born(c, at, "");
}

/*
 * Only directories that go along are looked into, the new ones among them, too. One that goes along with all that is in it is `opaque`:
 * the target knows all its names, as if the job had made it there. One that may be a moment older than the tree is not, for whoever made it for
 * the job is likely to put more there.
 */
static int choose_born(struct choice *c)
{
	const bool is_watched = !c->s->as_copies && watches_have_event(&c->s->tree, WATCHES_READS);

	private_sort(&c->files);
	PRIVATE_FOREACH(c->files, e) {
		_cleanup_close_ int at = S_ISDIR(e->f.mode) ? private_open(c->root, e->f.path, O_PATH) : -1;
		int r;

		if (at < 0)
			continue;
		/* The tree would see the search. Only the copies in case of a crash depend on it. */
		if (is_watched && private_dir_of(e->f.path) != PRIVATE_SHM) {
			keep_open(c, e->f.path);
			continue;
		}
		c->has_all = is_born(c, at, "") && e->f.btime >= c->since + SLACK_NS + DIRS_TICK_NS;
		e->f.opaque = c->has_all;
		r = e->f.ctime >= c->since && is_worth_search(c, at, e->f.path) ? private_each(c->root, e->f.path, choose_if_born, c) : 0;
		if (r == -ENOMEM)
			return r;
		if (r || !c->has_all)
			keep_open(c, e->f.path);
	}
	return 0;
}

/* ---- all of it ---- */

static const struct wire_pfile *largest_of(struct private_file *files)
{
	const struct wire_pfile *largest = NULL;

	PRIVATE_FOREACH(files, e)
		if (!largest || cost_of(&e->f) > cost_of(largest))
			largest = &e->f;
	return largest;
}

/* Who saves a process can read all that is saved. */
static void check_rights(struct choice *c, int root, struct private_file *files)
{
	PRIVATE_FOREACH(c->s->p.kind == SOURCE_CHECKPOINT && c->s->p.uid ? files : NULL, e) {
		_cleanup_close_ int at = private_open(root, e->f.path, O_PATH);
		struct private_version v;

		if (S_ISREG(e->f.mode) && e->f.uid != c->user.uid &&
		    (private_stat(at, "", "", &v) || !private_is_unchanged(&e->f, &v.f) || !rights_may_read(&c->user, at)))
			reasons_add(c->reasons, "local-file /%s: its user may not read it, so only root can save it", e->f.path);
	}
}

/* While home answers, a job that uses its data directories has nothing of its own but /dev/shm. A checkpoint has private directories only. */
static bool is_own(const struct choice *c, const char *path)
{
	int dir = private_dir_of(path);

	if (!c->dirs->job || dir == PRIVATE_SHM)
		return true;
	return c->dirs->is_offline && (dir >= 0 || !c->s->as_copies);
}

static int keep_own(const struct choice *c, struct private_file **table)
{
	_cleanup_files_ struct private_file *all = TAKE_PTR(*table);
	int r = 0;

	PRIVATE_FOREACH(all, e)
		if (!r && is_own(c, e->f.path))
			r = private_set(table, &e->f);
	return r;
}

/* The tree has its files from cfs-home, whose copies tell what it has made. */
static int choose_wanted(struct choice *c)
{
	_cleanup_free_ char *list = NULL;
	int r = homefs_request(c->dirs->job, HOMEFS_IOCTL_WANTED);
	ssize_t len = r ? r : homefs_load(c->dirs->layers, HOMEFS_WANTED, &list);

	for (const char *p = list; len > 0 && p < list + len && !r; p += strlen(p) + 1) {
		int dir = private_dir_of(p + 1);

		if (!c->s->as_copies)
			r = private_set(&c->wanted, &(struct wire_pfile){ .path = p + 1, .link = "", .mode = S_IFREG, .mark = (uint8_t)*p });
		else if (dir >= 0 && c->devs.own[dir] && c->bytes <= c->max)
			r = choose(c, p + 1);
	}
	return len < 0 ? (int)len : r;
}

static int part_wanted(struct choice *c)
{
	_cleanup_files_ struct private_file *all = TAKE_PTR(c->files);
	int r = 0;

	PRIVATE_FOREACH(all, e)
		if (!r && !private_find(c->wanted, e->f.path))
			r = private_set(private_dir_of(e->f.path) == PRIVATE_SHM ? &c->files : &c->wanted, &e->f);
	return r;
}

static int choose_all(struct choice *c, struct source *s, struct reasons *reasons)
{
	struct source_dirs *dirs = source_dirs_of(s);
	bool has_layers = dirs->own_layers >= 0;
	int r;

	*c = (struct choice){
		.s = s, .dirs = dirs, .reasons = reasons, .root = private_root(s->p.root), .since = dirs->began_ns - SLACK_NS, .max = s->p.kind == SOURCE_CHECKPOINT ? SAVED_MAX : PRIVATE_MAX
	};
	source_devs(s, s->as_copies, &c->devs);
	r = c->root < 0 ? c->root : rights_of_user(s->p.root, &c->user);
	/* It may have begun a program that made it root since its user asked, and its children would have root's rights at home. */
	if (!r && !has_layers && s->p.uid && s->p.uid != c->user.uid)
		r = -EPERM;
	if (s->is_supervised)
		return r;
	if (!r && has_layers)
		r = private_read_layers(dirs->own_layers, &c->layers);
	r = r ? r : keep_own(c, &c->layers);
	for (int i = 0; i < PRIVATE_DIRS && !r; i++)
		r = c->devs.own[i] ? choose(c, private_dirs[i]) : 0;
	if (!r && (!has_layers || s->as_copies))
		r = choose_all_held(c, true);
	if (!r && c->bytes > c->max)
		reasons_add(reasons, "local-file /%s: together with the other private files it is more than %u MB: put it on "
			    "/cluster",
			    largest_of(c->files)->path, (unsigned)(c->max >> 20));
	if (!r && !s->as_copies && !dirs->job)
		r = choose(c, private_dirs[PRIVATE_TMP]);
	if (!r && (!has_layers || s->as_copies) && !(r = choose_all_held(c, false)))
		r = choose_born(c);
	if (!r && dirs->job)
		r = choose_wanted(c);
	if (!r && !s->as_copies)
		r = part_wanted(c);
	check_rights(c, dirs->own_layers, c->layers);
	check_rights(c, c->root, c->files);
	return r;
}

/* ---- files that stay at home ---- */

/*
 * The process runs, and may have put another file at H's number since H was read. So the file and its access mode both come from one
 * duplicate. Without a time of birth, another file could get the same inode number.
 */
static int grant(const struct choice *c, const struct held *h)
{
	_cleanup_close_ int fd = held_dup(h), at = rights_find(&c->dirs->user, c->root, h->link, 0);
	int flags = fd < 0 ? -1 : fcntl(fd, F_GETFL);
	struct private_version v;
	struct stat own, named;

	if (flags < 0 || flags & O_PATH || at < 0 || fstat(fd, &own) || fstat(at, &named) || private_stat(at, "", "", &v))
		return -EACCES;
	if (own.st_dev != named.st_dev || own.st_ino != named.st_ino || v.f.uid || !v.f.btime)
		return -EACCES;
	data_dirs_grant(&c->dirs->list, v.f.ino, v.f.btime, flags & O_ACCMODE);
	return 0;
}

/* The copy opens them again, and home does that with the rights of the job's user. */
static bool user_can_reopen(const struct choice *c, const struct held *h)
{
	bool writes = (h->flags & O_ACCMODE) != O_RDONLY && (h->kind != HELD_MAP || h->shared);
	int want = (writes ? W_OK : 0) | ((h->flags & O_ACCMODE) == O_WRONLY || h->flags & O_PATH || h->kind == HELD_CWD ? 0 : R_OK);
	_cleanup_close_ int at = -1;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s", h->link);
	/* CRIU makes a file without a name anew in its directory. */
	if (!h->nlink && strrchr(path, '/') != path) {
		*strrchr(path, '/') = 0;
		want = W_OK | X_OK;
	} else if (S_ISREG(h->mode) && h->uid == c->dirs->user.uid) {
		want = 0;
	}
	at = rights_find(&c->dirs->user, c->root, path, want);
	if (at == -EACCES && h->kind == HELD_FD && S_ISREG(h->mode) && h->nlink)
		return !grant(c, h);
	return at != -EACCES && at != -EPERM;
}

static int is_mirrored_write_lock(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	(void)ctx;
	return lock->is_exclusive && !sqlite_is_lock(fd->link, lock->start, lock->len);
}

/* Home holds such a lock for the original (lock_mirror.h), so CRIU would wait for it in vain. */
static void check_shm_lock(struct choice *c, const struct held *h)
{
	if (c->dirs->job && c->dirs->home == c->s->p.target && h->dev == c->devs.own[PRIVATE_SHM] &&
	    h->nlink && h->has_advisory_lock && held_locks(h, is_mirrored_write_lock, NULL))
		reasons_add(c->reasons,
			    "local-lock fd %d of %d %s: this lock cannot return home: "
			    "try again when it is unlocked", h->fd, h->pid, h->link);
}

/*
 * SQLite has noted the device number of a mount of cfs-home. At home a second connection would see another one, and nothing there keeps the
 * two from writing at once, or from removing each other's log.
 */
static int check_return(void *ctx, const struct held *h)
{
	struct choice *c = ctx;

	check_shm_lock(c, h);
	if (c->dirs->job && c->dirs->home == c->s->p.target && h->dev == c->devs.homefs && homefs_database_opened(h) > HOMEFS_OPENED_AT_HOME)
		reasons_add(c->reasons, "local-lock fd %d of %d %s: this SQLite database was opened away from home, where it could be "
			    "damaged: try again when it is closed, or move to another node", h->fd, h->pid, h->link);
	return 0;
}

static int check_at_home(void *ctx, const struct held *h)
{
	struct choice *c = ctx;
	_cleanup_close_ int fd = -1;

	check_shm_lock(c, h);
	if (!plan_stays_at_home(&c->devs, h))
		return 0;
	/* The kernel learns only by a lookup that home has given the name to another file, as when it rotates a log. */
	if (c->dirs->job)
		cleanup_close_p(&(int){ rights_find(NULL, c->root, h->link, 0) });
	if (c->dirs->user.uid && !c->dirs->job && !user_can_reopen(c, h))
		reasons_add(c->reasons, "local-file of %d %s: user %u may not open it again: give that user access, or put it on /cluster",
			    h->pid, h->link, c->dirs->user.uid);
	if (h->kind == HELD_FD && S_ISREG(h->mode) && (h->flags & O_ACCMODE) == O_RDWR && !c->dirs->has_database) {
		fd = held_dup(h);
		c->dirs->has_database = private_has(fd, 0, "SQLite format 3", 16);
	}
	return check_return(c, h);
}

static int check_data_dirs(struct choice *c)
{
	struct source_dirs *dirs = c->dirs;
	int r = 0;

	if (!dirs->job)
		dirs->list = c->devs.data;
	if (c->dirs->own_layers < 0)
		dirs->user = c->user;
	if (dirs->list.is_full)
		reasons_add(c->reasons, "local-file /: the root directory has too many subdirectories: remove some");
	if (dirs->is_offline && (c->dirs->own_layers < 0 || dirs->home == c->s->p.target))
		reasons_add(c->reasons, "local-file: the job's home node is away, or has not got its local files back: see cfs status and this node's log");
	for (size_t i = 0; i < c->s->tree.nr && !r; i++)
		r = held_all(c->s->tree.procs[i].pid, check_at_home, c);
	if (!dirs->job)
		source_check_watchers(&c->s->tree, &c->devs, c->reasons);
	return r;
}

/* The first plan did not know that the files travel as copies, to which more is an obstacle. */
static int plan_as_copies(struct source *s, const struct plan_devs *devs, struct reasons *reasons)
{
	struct plan_logs logs = { .nr = 0 };
	struct plan_conf conf = s->conf;
	struct reasons found = { 0 };
	uint64_t pipes[3];
	int r;

	conf.as_copies = true;
	conf.devs = devs;
	conf.pipes = pipes;
	conf.logs = &logs;
	r = plan_check(&conf, &s->tree, &found);
	/* They are the cause of what the comparison has found, such as a file that is being written. */
	if (found.text) {
		free(reasons->text);
		*reasons = found;
	}
	return r;
}

void source_private_check(struct source *s, struct reasons *reasons)
{
	struct source_dirs *dirs = source_dirs_of(s);
	struct choice c;
	int r;

	if (dirs->job)
		homefs_request(dirs->job, HOMEFS_IOCTL_PROBE);
	dirs->is_offline = homefs_has(dirs->layers, HOMEFS_OFFLINE);
	r = choose_all(&c, s, reasons);
	if (!r && !s->as_copies)
		r = check_data_dirs(&c);
	else if (!r)
		r = plan_as_copies(s, &c.devs, reasons);
	if (r)
		reasons_add(reasons, "unknown: the private files of the process cannot be read: %s", strerror(-r));
	choice_release(&c);
}

/* At its first move a job gets its origin. Later ones pass its base on. */
static int write_base(const struct choice *c, int images)
{
	_cleanup_base_ struct private_base base = {
		.fd = -1, .origin = { .node = c->dirs->home, .within = "", .uid = c->user.uid, .gid = c->user.gid, .groups = c->user.groups }
	};
	int r = c->dirs->own_layers < 0 ? 0 : private_base_open(c->dirs->own_layers, &base);

	r = r ? r : keep_own(c, &base.files);
	PRIVATE_FOREACH(c->files, e)
		r = r ? r : private_set(&base.files, &e->f);
	PRIVATE_FOREACH(base.files, e)
		if (private_find(c->unclaimed, e->f.path))
			e->f.opaque |= PRIVATE_UNCLAIMED;
	return r ? r : private_base_write(images, &base.origin, base.files);
}

/* By the inode, because the tree may have it under a name that is gone. */
static int note_written(void *ctx, const struct held *h)
{
	struct choice *c = ctx;

	if (!S_ISREG(h->mode) || (h->flags & O_ACCMODE) == O_RDONLY || (h->kind == HELD_MAP && !h->shared) || !plan_is_private(&c->devs, h))
		return 0;
	PRIVATE_FOREACH(c->files, e)
		if (e->f.ino == h->ino && private_dir_of(e->f.path) == private_dir_of(h->link + 1))
			wire_put_bytes(&c->dirs->written, e->f.path, strlen(e->f.path) + 1);
	return c->dirs->written.err;
}

/* The second part of the paths for writers_watch(). */
static int note_saved(struct choice *c)
{
	struct wire_writer *paths = &c->dirs->written;

	wire_put_bytes(paths, "", 1);
	PRIVATE_FOREACH(c->files, e)
		if (S_ISREG(e->f.mode) && paths->len < WRITERS_PATHS_MAX)
			wire_put_bytes(paths, e->f.path, strlen(e->f.path) + 1);
	return paths->err;
}

static int pack(struct choice *c)
{
	_cleanup_close_ int images = open(c->s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	_cleanup_close_ int archive = images < 0 ? -1 : openat(images, PRIVATE_ARCHIVE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int r = archive < 0 ? -errno : 0;

	if (c->s->as_copies)
		source_keep_warning(c->s, TRANSFER_dirs, c->left_out);
	private_sort(&c->layers);
	private_sort(&c->files);
	r = r ? r : private_pack(c->dirs->own_layers, c->layers, archive);
	r = r ? r : private_pack(c->root, c->files, archive);
	/* What was changed under our hands stays at home, and must not seem to be removed. */
	PRIVATE_FOREACH(c->files, e)
		if (!e->f.mark)
			e->f.mode = 0;
	PRIVATE_FOREACH(c->s->as_copies ? c->files : NULL, e)
		c->dirs->has_saved |= S_ISREG(e->f.mode);
	for (size_t i = 0; i < c->s->tree.nr && !r && c->dirs->has_saved; i++)
		r = held_all(c->s->tree.procs[i].pid, note_written, c);
	if (!r && c->dirs->has_saved)
		r = note_saved(c);
	if (!r && !c->s->as_copies)
		r = homefs_store_wanted(images, &c->wanted);
	return r ? r : write_base(c, images);
}

/* Closing a file makes the kernel send its dirty pages, and wait for them. */
static int flush_mapping(void *ctx, const struct held *h)
{
	const struct choice *c = ctx;
	int fd;

	if (!h->shared || h->dev != c->devs.homefs)
		return 0;
	fd = open(HELD_PATH(h), O_RDONLY | O_CLOEXEC);
	return (fd < 0 ? errno == EIO : close(fd)) ? -errno : 0;
}

/* Brings home up to date. A job that returns takes nothing along: it gets home's own /dev/shm. */
static int leave_homefs(struct choice *c)
{
	const struct source *s = c->s;
	bool returns = !c->s->as_copies && c->dirs->home == s->p.target;
	int r = 0;

	for (size_t i = 0; i < s->tree.nr && !r; i++)
		r = held_maps(s->tree.procs[i].pid, flush_mapping, c);
	for (size_t i = 0; i < s->tree.nr && !r && returns; i++)
		r = held_fds(s->tree.procs[i].pid, check_return, c);
	if (!r && (c->dirs->is_offline != homefs_has(c->dirs->layers, HOMEFS_OFFLINE) || homefs_has(c->dirs->layers, HOMEFS_WAITING)))
		reasons_add(c->reasons, "local-file: the job's home node has failed or come back during the move: try again");
	if (r || !returns || c->reasons->text)
		return r;
	r = homefs_request(c->dirs->job, HOMEFS_IOCTL_RETURN);
	if (r == -EEXIST)
		reasons_add(c->reasons, "local-file /dev/shm: the home node has another file of the same name as the job, or no space: remove it there");
	private_clear(&c->layers);
	private_clear(&c->files);
	return r == -EEXIST ? 0 : r;
}

void source_private_pack(struct source *s, struct reasons *reasons)
{
	struct source_dirs *dirs = source_dirs_of(s);
	struct choice c;
	int r;

	if (dirs->own_layers >= 0 && dirs->base_lock < 0)
		dirs->base_lock = private_base_lock(dirs->own_layers);
	r = choose_all(&c, s, reasons);
	if (!r && c.dirs->job)
		r = leave_homefs(&c);
	if (!r && !reasons->text)
		r = dirs->own_layers >= 0 && dirs->base_lock < 0 ? dirs->base_lock : pack(&c);
	if (r)
		reasons_add(reasons, "unknown: the private files of the process cannot be copied: %s", strerror(-r));
	choice_release(&c);
}
