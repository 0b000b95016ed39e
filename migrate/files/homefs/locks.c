/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The job's locks. The table of each node decides between the job's processes, and the home node
 * holds the union of their locks on its own file, so that they also exclude the processes there.
 *
 * A database in WAL mode needs more: its users share the mapping of NAME-shm, which works on one
 * node only. So the job gets locks on that file only while no process at home is connected, and a
 * guard lock on the database keeps new connections out. lmdb.c does the like for LMDB.
 *
 * In a move, the original and the copy share the open files at home that hold the locks
 * (lock_depot.h). Only the one that runs may unlock them.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <utlist.h>

#include "common/escape.h"
#include "common/log.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/lmdb.h"
#include "migrate/files/homefs/mappings.h"
#include "migrate/process/tree.h"

/* The job's former processes, or a short connection at home, are gone by then. */
#define SOLE_WAIT_MS 3000
/* SQLite asks a hundred times within 10 s before it gives up, and only the first request waits. */
#define SOLE_PAUSE_MS 15000
/* The longest cycle of waiting processes that the kernel finds too. */
#define DEADLOCK_STEPS 12

struct lock_waiter {
	fuse_req_t req;
	struct node *node;
	struct file_lock lock;
	bool blocks;
	uint64_t since_ms;
	bool writes_back; /* it begins when the stores into the mappings are at home */
	struct write_back stores;
	struct lock_waiter *prev, *next;
};

static const struct file_lock guard = {
	.start = SQLITE_PENDING_BYTE, .end = SQLITE_PENDING_BYTE, .type = F_WRLCK, .is_guard = true
};

static uint64_t length_of(const struct file_lock *l)
{
	return l->end >= LOCK_END ? 0 : l->end - l->start + 1;
}

static bool has_guard(const struct node *n)
{
	for (size_t i = 0; i < n->locks.nr; i++)
		if (n->locks.v[i].is_guard)
			return true;
	return false;
}

/* ---- at home ---- */

/*
 * A record lock needs the access that it guards, and later locks may need more than this one. If
 * the user cannot open the file so, the handle gets the widest access of the job's own descriptors.
 */
static int open_lock_handle(struct homefs *fs, struct node *n, bool is_flock)
{
	const struct open_file *f, *widest = NULL;
	const uint64_t offered_to = fs->move || !fs->is_retaking ? fs->move : fs->key;
	struct msg_home_file_req req;
	struct answer a;
	int r;

	DL_FOREACH(n->files, f)
		if (f->where == OPEN_AT_HOME &&
		    (!widest || (f->flags & O_ACCMODE) > (widest->flags & O_ACCMODE)))
			widest = f;
	if (!widest)
		return -ENOLCK;
	req = (struct msg_home_file_req){ .op = FILE_CLAIM,
					  .handle = widest->handle,
					  .off = ++fs->last_handle,
					  .len = offered_to,
					  .flags = is_flock,
					  .uid = is_flock,
					  .mtime = fs->key };
	r = offered_to ? backend_ask_home(fs, req, &a) : -ENOENT;
	n->is_claimed[is_flock] = !r;
	if (r && !is_disconnected(r)) {
		req.op = FILE_OPEN;
		req.flags = is_flock ? O_RDONLY : O_RDWR;
		r = backend_ask_home(fs, req, &a);
	}
	if (r && !is_disconnected(r)) {
		req = backend_opening(fs, n, widest, true);
		req.handle = widest->handle;
		req.off = fs->last_handle;
		req.uid = is_flock;
		req.mtime = fs->key;
		r = backend_ask_home(fs, req, &a);
	}
	if (!r)
		n->lock_handles[is_flock] = req.off;
	return r;
}

static int ask(struct homefs *fs, struct node *n, enum file_op op, const struct file_lock *l,
	       struct answer *ret)
{
	int r = n->lock_handles[l->is_flock] ? 0 : open_lock_handle(fs, n, l->is_flock);

	if (!r && op == FILE_LOCK && fs->is_restoring && n->is_claimed[l->is_flock])
		return 0;
	r = r ? r :
		backend_ask_home(fs,
				 (struct msg_home_file_req){ .op = (uint8_t)op,
							     .handle = n->lock_handles[l->is_flock],
							     .flags = l->is_flock,
							     .mode = (uint32_t)l->type,
							     .off = l->start,
							     .len = length_of(l),
							     .atime = fs->move },
				 ret);
	/* A file that the job uses under a lock must not seem changed after a reconnect. */
	if (!r)
		n->attr = ret->attr;
	return r == -EBADF ? -ENOLCK : r;
}

/* Sets *RET to a lock at home that conflicts with L; its type is F_UNLCK if there is none. */
static int test_at_home(struct homefs *fs, struct node *n, const struct file_lock *l,
			struct flock *ret)
{
	uint64_t type, start, len;
	struct answer a;
	int r = ask(fs, n, FILE_TEST_LOCK, l, &a);

	if (r || wire_get_u64(&a.data, &type) || wire_get_u64(&a.data, &start) ||
	    wire_get_u64(&a.data, &len))
		return r ? r : -EIO;
	*ret = (struct flock){ .l_type = (short)type,
			       .l_start = (off_t)start,
			       .l_len = (off_t)len };
	return 0;
}

/* A read lock on the guard's byte would turn the guard into one. */
static int take_at_home(struct homefs *fs, struct node *n, const struct file_lock *l)
{
	struct answer a;

	if (lmdb_is_use(n, l))
		return ask(fs, n, FILE_LOCK, &(struct file_lock){ .type = F_WRLCK }, &a);
	if (!l->is_guard && !l->is_flock && l->type == F_RDLCK && l->start <= guard.start &&
	    l->end >= guard.end && has_guard(n))
		return l->start == l->end ? 0 : -EAGAIN;
	return ask(fs, n, FILE_LOCK, l, &a);
}

static bool is_only_here(const struct homefs *fs, const struct node *n)
{
	return fs->is_offline || (n->files && n->files->where == OPEN_ON_COPY);
}

static bool runs_elsewhere(const struct homefs *fs, const struct node *n)
{
	return fs->is_restoring || (n->is_offered && homefs_has(fs->layers, HOMEFS_LEFT));
}

/* Unlocks at home the parts of L that the job does not hold. */
static void release_gaps(struct homefs *fs, struct node *n, struct file_lock l)
{
	struct file_lock gap;
	struct answer a;

	while (n->lock_handles[l.is_flock] && lock_table_gap(&n->locks, &l, &gap)) {
		ask(fs, n, FILE_LOCK, &gap, &a);
		l.start = gap.end + 1;
	}
}

/* If the connection is lost meanwhile, the next one leaves these locks out. */
static void release(struct homefs *fs, struct node *n, struct file_lock l)
{
	l.type = F_UNLCK;
	if (!n->locks.nr || lock_table_set(&n->locks, &l))
		return;
	if (n->locks.nr == 1 && has_guard(n)) {
		lock_table_release(&n->locks);
		l = (struct file_lock){ .end = LOCK_END, .type = F_UNLCK };
	}
	n->is_sole &= has_guard(n);
	if (runs_elsewhere(fs, n))
		return;
	if (n->is_masked && !lmdb_is_locked(n)) {
		n->is_masked = false;
		lmdb_write_magic(fs, n);
	}
	release_gaps(fs, n, l);
}

/* ---- databases ---- */

static struct node *database_of(const struct homefs *fs, const struct node *index)
{
	struct node *db = index->path && sqlite_is_index(index->path) ?
				  node_beside(fs, index, strlen("-shm"), "") :
				  NULL;

	return db && db->is_database && db->locks.nr ? db : NULL;
}

static int take_guard(struct homefs *fs, struct node *db)
{
	int r = has_guard(db) ? 0 : take_at_home(fs, db, &guard);

	return r ? r : lock_table_set(&db->locks, &guard);
}

/* -EINPROGRESS: a process at home is connected. */
static int become_sole(struct homefs *fs, struct node *db, const struct node *index)
{
	const struct file_lock readers = { .start = SQLITE_SHARED_FIRST,
					   .end = SQLITE_SHARED_FIRST + SQLITE_SHARED_SIZE - 1,
					   .type = F_WRLCK };
	struct flock other;
	int r = take_guard(fs, db);

	r = r ? r : test_at_home(fs, db, &readers, &other);
	if (r || other.l_type != F_UNLCK)
		return r && r != -EAGAIN ? r : -EINPROGRESS;
	db->is_sole = true;
	notify_invalidate(fs, db, NULL);
	notify_invalidate(fs, node_beside(fs, db, 0, "-wal"), NULL);
	notify_invalidate(fs, index, NULL);
	return 0;
}

void locks_guard_databases(struct homefs *fs)
{
	struct node *n;

	DL_FOREACH(fs->nodes, n) {
		if (n->locks.nr && database_of(fs, n))
			take_guard(fs, database_of(fs, n));
		if (n->is_masked)
			lmdb_write_magic(fs, n);
	}
}

static void mark_lost(struct node *n)
{
	if (!n || !n->files)
		return;
	n->is_lost = true;
	n->is_sole = n->is_masked = false;
	lock_table_release(&n->locks);
}

static void close_lock_handles(struct homefs *fs, struct node *n)
{
	struct answer a;

	for (int i = 0; n && i < 2; i++) {
		if (n->lock_handles[i])
			backend_ask_home(fs,
					 (struct msg_home_file_req){ .op = FILE_CLOSE,
								     .handle = n->lock_handles[i] },
					 &a);
		n->lock_handles[i] = 0;
	}
}

static void lose(struct homefs *fs, struct node *n)
{
	static const char *const suffixes[] = { "-journal", "-wal", "-shm" };
	struct node *db = database_of(fs, n);

	n = db ? db : n;
	log_warn("home",
		 "the locks on /%s were lost with the connection to the home node, and another "
		 "process has used the file: the job gets I/O errors until it closes the file",
		 ESCAPED_PATH(n->path ? n->path : "(deleted)"));
	for (size_t i = 0; i < 3 && n->is_database; i++) {
		mark_lost(node_beside(fs, n, 0, suffixes[i]));
		close_lock_handles(fs, node_beside(fs, n, 0, suffixes[i]));
	}
	mark_lost(lmdb_data_of(fs, n));
	mark_lost(n);
	close_lock_handles(fs, n);
}

int locks_retake(struct homefs *fs, struct node *n, bool has_changed)
{
	const struct node *db = node_beside(fs, n, strlen("-wal"), "");
	bool is_log = db && db->is_sole && sqlite_is_side_file(n->path);
	int r = 0;

	if (is_log && has_changed)
		lose(fs, node_beside(fs, n, strlen("-wal"), ""));
	if (!n->locks.nr || is_only_here(fs, n))
		return 0;
	if (has_changed && (n->is_database || n->is_lmdb))
		r = -ESTALE;
	fs->is_retaking = true;
	for (size_t i = 0; i < n->locks.nr && !r; i++)
		r = take_at_home(fs, n, &n->locks.v[i]);
	fs->is_retaking = false;
	/* Home may have kept more than the job holds by now. */
	if (!r && n->is_claimed[0] && !runs_elsewhere(fs, n))
		release_gaps(fs, n, (struct file_lock){ .end = LOCK_END, .type = F_UNLCK });
	if (is_disconnected(r))
		return r;
	if (r)
		lose(fs, n);
	return 0;
}

/*
 * SQLite coordinates the connections of one process itself, and finds them by device and inode
 * number. It takes one that was opened before the move for another file's, and POSIX locks of one
 * process do not exclude each other. So the connections opened here lock as a second process.
 */
static uint64_t second_owner(uint64_t owner)
{
	return owner ^ 1;
}

static uint64_t owner_through(const struct open_file *f, uint64_t owner)
{
	return f->opened == HOMEFS_OPENED_HERE && f->node->is_database && !f->has_other_locks ?
		       second_owner(owner) :
		       owner;
}

static bool has_locks(const struct node *n, uint64_t owner)
{
	for (size_t i = 0; i < n->locks.nr; i++)
		if (n->locks.v[i].owner == owner && !n->locks.v[i].is_guard)
			return true;
	return false;
}

/*
 * If the device numbers happen to be equal, one connection goes on from the other's lock. Any other
 * connection begins with a read lock on the pending byte.
 */
static uint64_t owner_of(const struct open_file *f, const struct file_lock *l)
{
	const struct node *n = f->node;
	uint64_t owner = owner_through(f, l->owner);
	bool begins = l->type == F_RDLCK && l->start == SQLITE_PENDING_BYTE;

	if (begins || !n->is_database || (n->path && sqlite_is_index(n->path)))
		return owner;
	return !has_locks(n, owner) && has_locks(n, second_owner(owner)) ? second_owner(owner) :
									   owner;
}

int locks_database_opened(struct homefs *fs, struct open_file *f)
{
	const struct msg_home_file_req head = { .op = FILE_READ, .len = 16 };
	struct node *n = f->node;
	struct answer a;

	/* A connection that has not been used yet has taken no lock. */
	if (!n->is_database && f->opened == HOMEFS_OPENED_HERE && n->attr.size &&
	    (f->flags & O_ACCMODE) != O_WRONLY && !backend_call_on(fs, n, f, head, &a))
		n->is_database = a.data.end - a.data.p == 16 &&
				 !memcmp(a.data.p, "SQLite format 3", 16);
	if (!n->is_database || !n->path || sqlite_is_side_file(n->path))
		return -ENODATA;
	return (int)f->opened;
}

/* ---- requests ---- */

static int try_once(struct homefs *fs, struct node *n, const struct file_lock *l)
{
	struct node *db = l->is_flock ? NULL : database_of(fs, n);
	bool was_locked;
	int r = 0;

	if (home_is_awaited(fs))
		return -ERESTART;
	if (n->is_lost || (fs->is_offline && n->is_database))
		return -EIO;
	if (lock_table_conflict(&n->locks, l))
		return -EAGAIN;
	if (!fs->is_offline && !fs->is_greeted)
		return -ENOTCONN;
	/* During a restore the original is still connected. */
	if (db && !db->is_sole && !fs->is_restoring)
		r = become_sole(fs, db, n);
	lmdb_recognise(fs, n, l);
	was_locked = lmdb_is_locked(n);
	if (!r && !is_only_here(fs, n))
		r = take_at_home(fs, n, l);
	r = r ? r : lock_table_set(&n->locks, l);
	if (!r && lmdb_is_use(n, l) && !is_only_here(fs, n))
		lmdb_begin_use(fs, n, was_locked);
	return r;
}

/* May N's locks guard a mapping that others use too? A database has its users on one node. */
static bool may_guard_mapping(const struct homefs *fs, const struct node *n)
{
	return n->clean.pages && !n->is_database && !n->is_lmdb && !fs->is_restoring &&
	       !home_is_awaited(fs);
}

/* False: W has to wait. Else it is answered. */
static bool serve(struct homefs *fs, const struct lock_waiter *w)
{
	struct node *n = w->node;
	const bool is_stale = !n->locks.nr || may_guard_mapping(fs, n);
	const bool is_refused = !w->blocks && !fs->is_restoring && lmdb_asks_if_last(n, &w->lock);
	int r = is_refused ? -EAGAIN : try_once(fs, n, &w->lock);

	if (is_disconnected(r)) {
		backend_recover(fs);
		r = try_once(fs, n, &w->lock);
	}
	if (r == -EINPROGRESS && (monotonic_ms() - w->since_ms >= SOLE_WAIT_MS ||
				  monotonic_ms() < n->impatient_until_ms)) {
		release(fs, database_of(fs, n), guard);
		if (monotonic_ms() >= n->impatient_until_ms)
			n->impatient_until_ms = monotonic_ms() + SOLE_PAUSE_MS;
		r = -EAGAIN;
	}
	if (r == -EINPROGRESS || r == -ERESTART || (r == -EAGAIN && w->blocks && !fs->is_restoring))
		return false;
	if (r)
		fuse_reply_err(w->req, is_disconnected(r) ? EIO : -r);
	/* What others wrote before the lock must be read. The answer follows all earlier notices.
	 */
	else if (is_stale || n->is_database)
		notify_invalidate(fs, is_stale && !fs->is_restoring ? n : NULL, w->req);
	else
		fuse_reply_err(w->req, 0);
	return true;
}

/* The kernel looks for no deadlocks among OFD locks, and FUSE does not tell those apart. */
static bool is_posix(const struct lock_waiter *w)
{
	const pid_t thread = fuse_req_ctx(w->req)->pid;

	return tree_thread_call(thread, thread).args[1] == F_SETLKW;
}

/* The request, older than LAST, in which OWNER waits for a record lock; or NULL. */
static const struct lock_waiter *waiter_of(const struct homefs *fs, uint64_t owner,
					   const struct lock_waiter *last)
{
	for (const struct lock_waiter *w = fs->waiters; w != last; w = w->next)
		if (w->lock.owner == owner && !w->lock.is_flock)
			return w;
	return NULL;
}

/* Does LAST close a cycle of the job's processes? Those at home are not known. */
static bool is_deadlock(const struct homefs *fs, const struct lock_waiter *last)
{
	const struct lock_waiter *chain[DEADLOCK_STEPS], *w = last->lock.is_flock ? NULL : last;

	for (int nr = 0; w && nr < DEADLOCK_STEPS;) {
		const struct file_lock *held = lock_table_conflict(&w->node->locks, &w->lock);

		chain[nr++] = w;
		if (held && held->owner == last->lock.owner) {
			while (nr && is_posix(chain[nr - 1]))
				nr--;
			return !nr;
		}
		w = held ? waiter_of(fs, held->owner, last) : NULL;
	}
	return false;
}

static bool has_flock(const struct node *n, const struct file_lock *l)
{
	for (size_t i = 0; i < n->locks.nr; i++)
		if (n->locks.v[i].is_flock && n->locks.v[i].owner == l->owner &&
		    n->locks.v[i].type == l->type)
			return true;
	return false;
}

/* As serve(). flock(2) gives up the old lock before it converts it, also at home. */
static bool begin(struct homefs *fs, const struct lock_waiter *w)
{
	if (w->lock.type == F_UNLCK || (w->lock.is_flock && !has_flock(w->node, &w->lock)))
		release(fs, w->node, w->lock);
	if (w->lock.type != F_UNLCK)
		return serve(fs, w);
	fuse_reply_err(w->req, 0);
	return true;
}

/* As serve(). */
static bool retry(struct homefs *fs, struct lock_waiter *w)
{
	if (w->writes_back) {
		w->writes_back = !mappings_are_written(fs, &w->stores);
		return !w->writes_back && begin(fs, w);
	}
	if (fuse_req_interrupted(w->req))
		fuse_reply_err(w->req, EINTR);
	else if (is_deadlock(fs, w))
		fuse_reply_err(w->req, EDEADLK);
	else
		return serve(fs, w);
	return true;
}

bool locks_retry(struct homefs *fs)
{
	struct lock_waiter *w, *next;
	bool writes_back = false;

	DL_FOREACH_SAFE(fs->waiters, w, next) {
		if (!retry(fs, w)) {
			writes_back |= w->writes_back;
			continue;
		}
		DL_DELETE(fs->waiters, w);
		free(w);
	}
	return writes_back;
}

/* Any request can give up a lock, and the next holder must find what was stored under it. */
static void request(fuse_req_t req, struct node *n, struct file_lock lock, bool blocks)
{
	struct lock_waiter *w = malloc(sizeof(*w));
	struct homefs *fs = homefs_of(req);

	if (!w) {
		reply_error(req, ENOLCK);
		return;
	}
	*w = (struct lock_waiter){ req, n, lock, blocks, .since_ms = monotonic_ms() };
	w->writes_back = n->locks.nr && may_guard_mapping(fs, n) &&
			 notify_write_back(fs, n, &w->stores.is_done);
	if (!w->writes_back && begin(fs, w)) {
		free(w);
	} else if (home_is_awaited(fs)) {
		free(w);
		reply_error(req, ERESTART);
	} else {
		DL_APPEND(fs->waiters, w);
	}
}

static struct file_lock lock_of(const struct fuse_file_info *fi, const struct flock *range)
{
	return (struct file_lock){
		.owner = fi->lock_owner,
		.handle = open_file_of(fi)->handle,
		.start = (uint64_t)range->l_start,
		.end = range->l_len ? (uint64_t)range->l_start + (uint64_t)range->l_len - 1 :
				      LOCK_END,
		.pid = (uint32_t)range->l_pid,
		.type = range->l_type,
	};
}

static void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *range,
		     int blocks)
{
	struct file_lock lock = lock_of(fi, range);
	struct open_file *f = open_file_of(fi);
	struct node *n = node_of(req, ino);

	if (lock.type != F_UNLCK) {
		n->is_database |= n->path && sqlite_is_lock(n->path, lock.start, length_of(&lock));
		f->has_other_locks |= !n->is_database;
	}
	lock.owner = owner_of(f, &lock);
	request(req, n, lock, blocks);
}

static void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int how)
{
	struct flock all = { .l_type = how & LOCK_UN ? F_UNLCK :
				       how & LOCK_EX ? F_WRLCK :
						       F_RDLCK };
	struct file_lock lock = lock_of(fi, &all);

	lock.is_flock = true;
	request(req, node_of(req, ino), lock, !(how & LOCK_NB));
}

static void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *range)
{
	struct file_lock wanted = lock_of(fi, range);
	struct homefs *fs = homefs_of(req);
	struct node *n = node_of(req, ino);
	struct flock found = { .l_type = F_UNLCK };
	int r = home_is_awaited(fs) ? -ERESTART : n->is_lost ? -EIO : 0;
	const struct file_lock *own;

	if (wanted.start == HOMEFS_OFD_PROBE && !fuse_req_ctx(req)->uid) {
		open_file_of(fi)->ofd_owner = wanted.owner;
		fuse_reply_lock(req, &found);
		return;
	}
	wanted.owner = owner_of(open_file_of(fi), &wanted);
	own = lock_table_conflict(&n->locks, &wanted);
	if (own)
		found = (struct flock){ .l_type = (short)own->type,
					.l_start = (off_t)own->start,
					.l_len = (off_t)length_of(own),
					.l_pid = (pid_t)own->pid };
	else if (!r && !is_only_here(fs, n))
		r = test_at_home(fs, n, &wanted, &found);
	if (is_disconnected(r) && backend_recover(fs))
		r = test_at_home(fs, n, &wanted, &found);
	if (r)
		reply_error(req, home_is_awaited(fs) ? ERESTART : is_disconnected(r) ? EIO : -r);
	else
		fuse_reply_lock(req, &found);
}

void locks_add_ops(struct fuse_lowlevel_ops *ops)
{
	ops->setlk = op_setlk;
	ops->getlk = op_getlk;
	ops->flock = op_flock;
}

void locks_flush(struct homefs *fs, const struct open_file *f, uint64_t owner)
{
	const struct file_lock all = { .owner = owner_through(f, owner), .end = LOCK_END };

	if (has_locks(f->node, all.owner))
		release(fs, f->node, all);
}

/* The kernel does not say when an OFD lock ends: it ends with its open file. */
void locks_close(struct homefs *fs, const struct open_file *f)
{
	struct node *n = f->node;

	for (size_t i = n->locks.nr; i-- > 0;)
		if (i < n->locks.nr && n->locks.v[i].handle == f->handle)
			release(fs, n, n->locks.v[i]);
	if (n->files == f && !f->next) {
		close_lock_handles(fs, n);
		lock_table_release(&n->locks);
		n->is_lost = n->is_sole = n->is_masked = false;
	}
}

static bool is_exclusive_at_home(const struct node *n, bool is_flock)
{
	for (size_t i = 0; i < n->locks.nr; i++) {
		const struct file_lock *l = &n->locks.v[i];

		if (l->is_flock == is_flock && !l->is_guard &&
		    (l->type == F_WRLCK || lmdb_is_use(n, l)))
			return true;
	}
	return false;
}

int locks_offer(struct homefs *fs, struct node *n, const struct homefs_offer *offer)
{
	struct answer a;
	int r = 0;

	for (int is_flock = 0; is_flock < 2 && !r && !is_only_here(fs, n); is_flock++) {
		const struct msg_home_file_req req = { .op = FILE_OFFER,
						       .handle = n->lock_handles[is_flock],
						       .flags = (uint32_t)is_flock,
						       .mode = offer->returns &&
							       is_exclusive_at_home(n, is_flock),
						       .len = offer->move };

		if (req.handle)
			r = backend_ask_home(fs, req, &a);
	}
	n->is_offered |= offer->move != 0;
	return r;
}

int locks_are_kept(struct homefs *fs, const struct open_file *f)
{
	const struct msg_home_file_req req = { .op = FILE_KEEPS_LOCKS, .handle = f->handle };
	struct answer a;

	return fs->key && f->where == OPEN_AT_HOME ? backend_ask_home(fs, req, &a) : -ENOLCK;
}

int locks_query(const struct open_file *f, struct homefs_lock_query *q)
{
	uint32_t skip = q->index;

	for (size_t i = 0; i < f->node->locks.nr; i++) {
		const struct file_lock *l = &f->node->locks.v[i];
		const bool is_ofd = l->owner == f->ofd_owner ||
				    l->owner == second_owner(f->ofd_owner);

		if (l->handle != f->handle || (!l->is_flock && !is_ofd && l->pid != q->pid) ||
		    skip--)
			continue;
		q->kind = l->is_flock ? HOMEFS_LOCK_FLOCK :
			  is_ofd      ? HOMEFS_LOCK_OFD :
					HOMEFS_LOCK_POSIX;
		q->is_exclusive = l->type == F_WRLCK;
		q->start = l->start;
		q->len = length_of(l);
		return 0;
	}
	return -ENODATA;
}
