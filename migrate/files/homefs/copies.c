/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The copies that outlive a crash or the removal of the home node: of the files that it has open or
 * has written, and of those that it made before it left. Nothing reads them while the home node
 * answers. They are fetched between the job's requests, and the job's own writes keep them up to
 * date.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/files/homefs/fs.h"

#define COPIES_MAX 4096
#define PIECE (256u << 10)
/* A file that others keep changing is fetched again at this rate at most. */
#define REFETCH_BYTES_PER_MS 256
#define REFETCH_MIN_MS 1000

static uint64_t cost_of(const struct wire_hattr *a)
{
	return MAX(a->size, PRIVATE_BLOCK);
}

/* A drained node is likely to reboot. The copies may then take a quarter of the free memory. */
void copies_set_limit(struct homefs *fs, bool is_drained)
{
	uint64_t free_kib = is_drained ? text_file_number("/proc/meminfo", "MemAvailable:", 10) : 0;

	fs->copy_max = MAX(PRIVATE_MAX, is_drained ? (free_kib * 1024 + fs->copy_bytes) / 4 : 0);
}

/* Only what a reboot would remove is worth a large copy. */
static bool is_too_large(const struct homefs *fs, const struct node *n)
{
	return n->attr.size >
	       (!n->path || homefs_is_volatile(n->path) ? fs->copy_max : PRIVATE_MAX);
}

void copies_abort_fetch(struct homefs *fs)
{
	struct node *n = fs->fetching;

	if (!n || !fs->previous.is_complete) {
		if (n)
			copy_drop(fs, n);
		return;
	}
	close(n->copy.fd);
	n->copy.fd = fs->previous.fd;
	n->copy.of = fs->previous.of;
	n->copy.is_complete = true;
	fs->previous.is_complete = false;
	fs->fetching = NULL;
}

static bool fits(const struct homefs *fs, const struct node *n)
{
	return fs->copy_bytes - n->copy.cost + cost_of(&n->attr) <= fs->copy_max &&
	       fs->nr_copies + (n->copy.fd < 0) <= COPIES_MAX;
}

/* An open file displaces closed ones, the oldest first. */
static bool make_room(struct homefs *fs, const struct node *n)
{
	struct node *other, *next;

	if (is_too_large(fs, n))
		return false;
	DL_FOREACH_SAFE(fs->nodes, other, next) {
		if (fits(fs, n) || !n->files)
			break;
		if (other->copy.fd >= 0 && !other->files) {
			other->is_wanted = false;
			node_put(fs, other);
		}
	}
	return fits(fs, n);
}

static bool charge(struct homefs *fs, struct node *n)
{
	if (!make_room(fs, n)) {
		copy_drop(fs, n);
		n->is_wanted = false;
		return false;
	}
	fs->copy_bytes += cost_of(&n->attr) - n->copy.cost;
	n->copy.cost = cost_of(&n->attr);
	return true;
}

/* The merge has the user's rights. One file that it cannot write would keep the job offline. */
static bool is_written_by_grant(const struct homefs *fs, const struct node *n)
{
	return !n->attr.uid &&
	       (data_dirs_is_granted(&fs->dirs, n->key.ino, n->key.btime, O_WRONLY) ||
		data_dirs_is_granted(&fs->dirs, n->key.ino, n->key.btime, O_RDWR));
}

static bool may_have_copy(const struct homefs *fs, const struct node *n)
{
	return S_ISREG(n->attr.mode) && !n->is_database &&
	       !(n->path && sqlite_is_side_file(n->path)) && !is_written_by_grant(fs, n);
}

/* Replaces N's copy by one of the right size that holds nothing yet. */
static bool copy_create(struct homefs *fs, struct node *n)
{
	copy_drop(fs, n);
	if (!may_have_copy(fs, n) || !make_room(fs, n))
		return false;
	n->copy.fd = openat(fs->layers, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (n->copy.fd < 0)
		return false;
	fs->nr_copies++;
	n->copy.of = n->attr;
	if (charge(fs, n) && ftruncate(n->copy.fd, (off_t)n->attr.size))
		copy_drop(fs, n);
	return n->copy.fd >= 0;
}

void copy_want(struct homefs *fs, struct node *n)
{
	char above[PATH_MAX];

	for (; n && n->path; n = private_parent(n->path, above) ? node_at(fs, above) : NULL)
		n->is_wanted = true;
}

void copy_begin(struct homefs *fs, struct node *n)
{
	if (fs->is_offline || n->attr.size || !copy_create(fs, n))
		return;
	n->copy.is_complete = true;
	copy_want(fs, n);
}

static int put(int fd, const struct stores *s)
{
	return s->mask ? stores_write(fd, s) : file_write_all(fd, s->data, s->len, s->off);
}

void copy_write(struct homefs *fs, struct node *n, const struct wire_hattr *before, uint64_t off,
		const void *data, size_t len)
{
	copy_store(fs, n, before, &(struct stores){ off, len, data, NULL });
}

void copy_store(struct homefs *fs, struct node *n, const struct wire_hattr *before,
		const struct stores *s)
{
	struct copy *c = &n->copy;

	if (fs->is_offline || !n->files || n->files->where != OPEN_AT_HOME)
		return;
	/* A shell's >> closes the file before its copy is due. */
	if (c->fd < 0 && !n->is_wanted && fs->nr_copies < COPIES_MAX && may_have_copy(fs, n) &&
	    !is_too_large(fs, n))
		copy_want(fs, n);
	if (c->fd < 0 || !charge(fs, n))
		return;
	if (fs->fetching == n && fs->previous.is_complete && (!s->len || put(fs->previous.fd, s)))
		copies_drop_previous(fs);
	/* If others have written too, the copy stays the old version for the merge. */
	if (attr_is_same_version(&c->of, before))
		c->of = n->attr;
	if (s->len ? put(c->fd, s) : ftruncate(c->fd, (off_t)n->attr.size))
		copy_drop(fs, n);
	else if (!n->is_wanted)
		copy_want(fs, n);
}

/* ---- fetching ---- */

static bool needs_fetch(const struct homefs *fs, const struct node *n, uint64_t now)
{
	return (n->files || n->is_wanted) && may_have_copy(fs, n) && n->copy.due_ms <= now &&
	       !is_too_large(fs, n) &&
	       (!n->copy.is_complete || !attr_is_same_version(&n->copy.of, &n->attr));
}

/* A descriptor that is open only for writing cannot fill the copy, so the path must do. */
static int read_piece(struct homefs *fs, const struct node *n, struct answer *ret)
{
	struct msg_home_file_req req = {
		.op = FILE_READ, .path = n->path, .off = n->copy.filled, .len = PIECE
	};
	const struct open_file *f;
	int r;

	DL_FOREACH(n->files, f)
		if (f->where == OPEN_AT_HOME && (f->flags & O_ACCMODE) != O_WRONLY)
			req.handle = f->handle;
	r = req.handle || req.path ? backend_ask_home(fs, req, ret) : -ENOENT;
	return r || node_is(n, &ret->attr) ? r : -ESTALE;
}

static void fetch_piece(struct homefs *fs, struct node *n)
{
	struct copy *c = &n->copy;
	struct answer a;
	int r = read_piece(fs, n, &a);
	size_t len = r ? 0 : (size_t)(a.data.end - a.data.p);

	if (!r && !c->filled && len >= 16 && !memcmp(a.data.p, "SQLite format 3", 16))
		n->is_database = true;
	/* What others append meanwhile waits for the next fetch. */
	if (!r && c->filled < c->of.size)
		r = file_write_all(c->fd, a.data.p, MIN(len, c->of.size - c->filled), c->filled);
	if (n->is_database)
		copy_drop(fs, n);
	else if (r)
		copies_abort_fetch(fs);
	if (fs->fetching != n)
		return;
	c->filled += len;
	c->is_complete = len < PIECE || c->filled >= c->of.size;
	if (c->is_complete)
		copies_end_fetch(fs);
}

static bool begin_next_fetch(struct homefs *fs)
{
	uint64_t now = monotonic_ms();
	struct node *n;

	DL_FOREACH(fs->nodes, n) {
		if (!needs_fetch(fs, n, now))
			continue;
		n->copy.due_ms = now + REFETCH_MIN_MS + n->attr.size / REFETCH_BYTES_PER_MS;
		fs->previous = n->copy;
		fs->previous.fd = n->copy.is_complete ? fcntl(n->copy.fd, F_DUPFD_CLOEXEC, 0) : -1;
		fs->previous.is_complete = fs->previous.fd >= 0;
		if (copy_create(fs, n)) {
			fs->fetching = n;
			return true;
		}
		copies_drop_previous(fs);
	}
	return false;
}

static void enter_wanted(struct homefs *fs, const char *path, char letter)
{
	struct answer a;
	struct node *n;

	if (!data_dirs_contain(&fs->dirs, path) || backend_find(fs, path, &n))
		return;
	n->is_whole |= letter == HOMEFS_WANT_WHOLE || letter == HOMEFS_WANT_MADE;
	n->is_made |= letter == HOMEFS_WANT_MADE;
	copy_want(fs, n);
	if (S_ISLNK(n->attr.mode) && !n->target &&
	    !backend_call_on(fs, n, NULL, (struct msg_home_file_req){ .op = FILE_READLINK }, &a))
		n->target = strndup((const char *)a.data.p, (size_t)(a.data.end - a.data.p));
}

static void enter_database(struct homefs *fs, const char *path)
{
	struct node *n = node_at(fs, path);
	struct open_file *f;

	if (!n)
		return;
	n->is_database = true;
	DL_FOREACH(n->files, f)
		if (f->opened == HOMEFS_OPENED_AT_HOME)
			f->opened = HOMEFS_OPENED_ELSEWHERE;
}

/* The list has each directory before its entries. */
static void enter_next_wanted(struct homefs *fs)
{
	const char *entry = fs->wanted + fs->wanted_at;

	if (fs->wanted_at < fs->wanted_len) {
		fs->wanted_at += strlen(entry) + 1;
		if (*entry == HOMEFS_WANT_DATABASE)
			enter_database(fs, entry + 1);
		else if (*entry)
			enter_wanted(fs, entry + 1, *entry);
		return;
	}
	free(TAKE_PTR(fs->wanted));
	/* These lead to the running node's /run, with or without the home node. */
	enter_wanted(fs, "var/run", HOMEFS_WANT_FILE);
	enter_wanted(fs, "var/lock", HOMEFS_WANT_FILE);
}

bool copies_step(struct homefs *fs)
{
	if (fs->is_away && !fs->is_offline)
		return false;
	if (fs->wanted)
		enter_next_wanted(fs);
	else if (fs->is_restoring || !fs->is_greeted)
		return false;
	else if (fs->fetching)
		fetch_piece(fs, fs->fetching);
	else
		return fs->may_fetch = fs->may_fetch && begin_next_fetch(fs);
	return true;
}

void copies_load_wanted(struct homefs *fs)
{
	ssize_t len = homefs_load(fs->layers, HOMEFS_WANTED, &fs->wanted);

	fs->wanted_len = (size_t)MAX(len, 0);
	fs->may_fetch = true;
}

static bool is_database_opened_away(const struct node *n)
{
	const struct open_file *f;

	DL_FOREACH(n->files, f)
		if (n->is_database && f->opened != HOMEFS_OPENED_AT_HOME)
			return true;
	return false;
}

int copies_store_wanted(struct homefs *fs)
{
	_cleanup_files_ struct private_file *sorted = NULL;
	struct node *n;
	int r = 0;

	DL_FOREACH(fs->nodes, n) {
		const struct wire_pfile f = {
			.path = n->path,
			.link = "",
			.mode = n->attr.mode,
			.opaque = n->is_whole,
			.mark = is_database_opened_away(n) ? HOMEFS_WANT_DATABASE :
				n->is_made		   ? HOMEFS_WANT_MADE :
							     0,
		};

		if ((n->is_wanted || f.mark) && n->path && !r)
			r = private_set(&sorted, &f);
	}
	return r ? r : homefs_store_wanted(fs->layers, &sorted);
}
