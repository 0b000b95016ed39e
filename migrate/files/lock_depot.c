/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_depot.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/clock.h"

/* A process with much memory takes long to exit. */
#define EXIT_WAIT_MS 120000
#define RETRY_US 1000

enum entry_kind { OFFERED, RESERVED, OWED, NOTED, KEPT };

struct entry {
	enum entry_kind kind;
	uint64_t move; /* NOTED, KEPT: the job */
	uint64_t dev, ino;
	int fd; /* OWED, KEPT: the entry's own */
	uint32_t uid;
	bool needs_gate;
	struct held_lock lock;
	struct entry *next;
};

static struct {
	pthread_mutex_t mutex;
	pthread_cond_t settled;
	struct entry *entries;
} depot = { PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, NULL };

static struct entry entry_of(enum entry_kind kind, uint64_t move, int fd)
{
	struct stat st = { 0 };

	fstat(fd, &st);
	return (struct entry){
		.kind = kind, .move = move, .dev = st.st_dev, .ino = st.st_ino, .fd = fd
	};
}

static bool is_for_same_locks(const struct entry *a, const struct entry *b)
{
	return a->move == b->move && a->dev == b->dev && a->ino == b->ino &&
	       a->lock.is_flock == b->lock.is_flock;
}

static bool is_alike(const struct entry *a, const struct entry *b)
{
	return a->kind == b->kind && a->dev == b->dev && a->ino == b->ino;
}

static int add(const struct entry *entry)
{
	struct entry *e = malloc(sizeof(*e));
	LOCK_SCOPE(&depot.mutex);

	if (!e)
		return -ENOMEM;
	*e = *entry;
	LL_PREPEND(depot.entries, e);
	return 0;
}

/* Removes an entry of KIND for MOVE, or if that is 0 for FD, or for any if that is -1. The caller
 * frees it. NULL: none. */
static struct entry *take(enum entry_kind kind, uint64_t move, int fd)
{
	LOCK_SCOPE(&depot.mutex);

	for (struct entry **at = &depot.entries, *e; (e = *at); at = &e->next) {
		if (e->kind != kind || (move ? e->move != move : fd >= 0 && e->fd != fd))
			continue;
		*at = e->next;
		pthread_cond_broadcast(&depot.settled);
		return e;
	}
	return NULL;
}

static int duplicate(int fd)
{
	int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);

	return copy < 0 ? -errno : copy;
}

/* ---- shared open files ---- */

static int add_file(enum entry_kind kind, uint64_t move, const struct locked_file *file,
		    uint32_t uid)
{
	struct entry e = entry_of(kind, move, file->fd);

	e.lock.is_flock = file->is_flock;
	e.needs_gate = file->needs_gate;
	e.uid = uid;
	return add(&e);
}

int lock_depot_offer(uint64_t move, const struct locked_file *file, uint32_t uid)
{
	lock_depot_withdraw(file->fd);
	return add_file(OFFERED, move, file, uid);
}

void lock_depot_withdraw(int fd)
{
	free(take(OFFERED, 0, fd));
}

int lock_depot_claim(uint64_t move, int fd, bool is_flock)
{
	struct entry wanted = entry_of(OFFERED, move, fd);
	const struct entry *e;
	LOCK_SCOPE(&depot.mutex);

	wanted.lock.is_flock = is_flock;
	LL_FOREACH(depot.entries, e)
		if ((e->kind == OFFERED || e->kind == KEPT) && is_for_same_locks(e, &wanted))
			return duplicate(e->fd);
	return -ENOENT;
}

int lock_depot_claim_all(uint64_t move, bool needs_gate, struct locked_files *files)
{
	const struct entry *e;
	LOCK_SCOPE(&depot.mutex);

	LL_FOREACH(depot.entries, e) {
		int fd;

		if (e->kind != OFFERED || e->move != move || e->needs_gate != needs_gate)
			continue;
		fd = ARRAY_RESERVE(files->v, files->nr + 1) ? -ENOMEM : duplicate(e->fd);
		if (fd < 0)
			return fd;
		files->v[files->nr++] = (struct locked_file){ .fd = fd,
							      .is_flock = e->lock.is_flock };
		files->uid = e->uid;
	}
	return 0;
}

/* ---- the locks of absent jobs ---- */

int lock_depot_note(uint64_t job, const struct locked_file *file, uint32_t uid)
{
	return add_file(NOTED, job, file, uid);
}

void lock_depot_close(int fd)
{
	lock_depot_withdraw(fd);
	free(take(NOTED, 0, fd));
	close(fd);
}

int lock_depot_keep(uint64_t job, const struct locked_file *file, uint32_t uid)
{
	return add_file(KEPT, job, file, uid);
}

unsigned lock_depot_release(uint64_t job)
{
	unsigned nr = 0;

	for (struct entry *e; (e = take(KEPT, job, -1)); nr++) {
		close(e->fd);
		free(e);
	}
	return nr;
}

bool lock_depot_keeps_any(void)
{
	const struct entry *e;
	LOCK_SCOPE(&depot.mutex);

	LL_SEARCH_SCALAR(depot.entries, e, kind, KEPT);
	return e;
}

static bool is_of_job(const struct entry *e)
{
	return e->kind == NOTED || e->kind == KEPT;
}

/* The oldest entry counts: a later one shares its open file, or has not got the lock. */
void lock_depot_each_of_jobs(lock_depot_fn fn, void *ctx)
{
	const struct entry *e, *older;
	LOCK_SCOPE(&depot.mutex);

	LL_FOREACH(depot.entries, e) {
		LL_FOREACH(e->next, older)
			if (is_of_job(older) && is_for_same_locks(older, e))
				break;
		if (is_of_job(e) && !older)
			fn(ctx, e->move,
			   &(struct locked_file){ e->fd, .is_flock = e->lock.is_flock }, e->uid);
	}
}

/* ---- owed locks ---- */

int lock_depot_reserve(uint64_t move, int fd)
{
	const struct entry reservation = entry_of(RESERVED, move, fd);

	return add(&reservation);
}

bool lock_depot_await(uint64_t move, int fd)
{
	const struct entry wanted = entry_of(RESERVED, move, fd), *e;
	LOCK_SCOPE(&depot.mutex);

	for (;;) {
		bool is_reserved = false;

		LL_FOREACH(depot.entries, e) {
			if (is_alike(e, &wanted) && e->move == move)
				return true;
			is_reserved |= is_alike(e, &wanted);
		}
		if (!is_reserved)
			return false;
		pthread_cond_wait(&depot.settled, &depot.mutex);
	}
}

int lock_depot_owe(uint64_t move, int fd, const struct held_lock *lock)
{
	struct entry debt = entry_of(OWED, move, duplicate(fd));
	int r;

	debt.lock = *lock;
	r = debt.fd < 0 ? debt.fd : add(&debt);
	if (r)
		cleanup_close_p(&debt.fd);
	return r;
}

static int pay(const struct entry *debt, uint64_t end_ms)
{
	const struct flock range = { .l_type = F_WRLCK,
				     .l_start = (off_t)debt->lock.start,
				     .l_len = (off_t)debt->lock.len };

	while (debt->lock.is_flock ? flock(debt->fd, LOCK_EX | LOCK_NB) :
				     fcntl(debt->fd, F_OFD_SETLK, &range)) {
		if (errno != EAGAIN || monotonic_ms() >= end_ms)
			return -errno;
		usleep(RETRY_US);
	}
	return 0;
}

int lock_depot_settle(uint64_t move, bool pays)
{
	const uint64_t end_ms = monotonic_ms() + EXIT_WAIT_MS;
	struct entry *e;
	int status = 0;

	while ((e = take(OWED, move, -1))) {
		int r = pays ? pay(e, end_ms) : 0;

		status = status ? status : r;
		close(e->fd);
		free(e);
	}
	while ((e = take(RESERVED, move, -1)))
		free(e);
	return status;
}
