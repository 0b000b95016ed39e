/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Of a log the base has the size and the sum up to which both ends have it. Once home's is no true copy any more, the base's dates are 0: then no version
 * of home's counts as unchanged, and the merge replaces none.
 */
#include "migrate/files/overlay/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/unix.h"
#include "migrate/process/rights.h"
#include "migrate/process/tree.h"

#define READ_MAX (256u << 20) /* The copy is in memory. */
#define MARK_OF_NOTHING 2     /* No file has it, so the merge looks at this one. */

/* The longer all are quiet, the more seldom they are looked at. */
enum { PAUSE_MIN_MS = 50, PAUSE_MAX_MS = 1000 };

/* Who reads by pread(2), as databases do, stays at offset 0: its file changes in the middle, and the end alone would not fit the rest. */
enum log_use log_use_of(const struct held *h)
{
	int dir = h->kind == HELD_FD && S_ISREG(h->mode) && h->nlink && h->link[0] == '/' ? private_dir_of(h->link + 1) : -1;

	if (dir < 0 || dir == PRIVATE_SHM || h->flags & O_PATH)
		return LOG_NONE;
	if ((h->flags & O_ACCMODE) == O_RDONLY)
		return h->pos || h->size < PRIVATE_BLOCK ? LOG_READ : LOG_NONE;
	return h->flags & O_APPEND || (h->flags & O_ACCMODE) == O_WRONLY ? LOG_WRITTEN : LOG_NONE;
}

/* ---- one log ---- */

/* A piece is read with the last blocks before it: they tell a log that has grown from a file that was written anew. */
static uint64_t overlap_of(uint64_t size)
{
	return size < PRIVATE_BLOCK ? 0 : (size / PRIVATE_BLOCK - 1) * PRIVATE_BLOCK;
}

/* PIECE has LEN bytes from the overlap on. */
static void grow(struct wire_pfile *base, const uint8_t *piece, size_t len)
{
	uint64_t off = overlap_of(base->size);

	base->sum += private_sum(off, piece, len) - private_sum(off, piece, base->size - off) + (off + len - base->size);
	base->size = off + len;
}

/* The job's copy of a log, for one piece. */
struct copy {
	const struct logs_conf *conf;
	struct log_file *log;
	struct wire_pfile base;
	int fd;
	struct private_version now;
};

static int ask_append(const struct copy *c, struct msg_home_append_req req, struct wire_pfile *ret_home)
{
	struct wire_reader rd;
	int r;

	req.base = c->base;
	r = c->conf->call(c->conf->ctx, MSG_home_append, &req, &rd);
	return r ? r : wire_get_pfile(&rd, ret_home);
}

/* Where the piece is going to be is noted first: whoever sends it again after a lost answer does not double it. */
static int deliver(struct copy *c, const uint8_t *piece, size_t len, bool is_last)
{
	size_t old = c->base.size - overlap_of(c->base.size);
	struct msg_home_append_req req = { .data = { piece + old, (uint32_t)(len - old) }, .sync = is_last };
	struct wire_pfile home;
	int r = ask_append(c, (struct msg_home_append_req){ 0 }, &home);
	bool is_true = !r && private_is_unchanged(&c->base, &home);

	if (r || (!c->base.is_log && !is_true))
		return r ? r : -ESTALE;
	c->base.is_log = true;
	c->base.asked_at = c->base.asked_at ? c->base.asked_at : 1 + home.size;
	req.mtime = is_true && is_last ? c->now.f.mtime : 0;
	r = private_base_amend(c->conf->base, &c->base);
	r = r ? r : ask_append(c, req, &home);
	if (r)
		return r;
	grow(&c->base, piece, len);
	is_true &= home.size == c->base.size;
	c->base.mtime = is_true ? home.mtime : 0;
	c->base.ctime = is_true ? home.ctime : 0;
	c->base.asked_at = 0;
	c->base.mark = is_last ? private_mark(&c->now.f, c->base.sum) : len > old ? MARK_OF_NOTHING : c->base.mark;
	return private_base_amend(c->conf->base, &c->base);
}

/* After a chmod it may hold what those who can read home's must not see. Holes cannot be appended. */
static bool can_send(const struct copy *c)
{
	const struct wire_origin *o = &c->conf->base->origin;
	const struct wire_pfile *now = &c->now.f;
	uint64_t sum = c->base.sum;

	return now->mode == c->base.mode && now->uid == c->base.uid && now->gid == c->base.gid &&
	       (uint64_t)lseek(c->fd, (off_t)c->base.size, SEEK_HOLE) >= now->size && rights_may_read(&(struct rights){ o->uid, o->gid, o->groups }, c->fd) &&
	       (c->log->is_checked || (!private_read(c->fd, c->base.size, NULL, NULL, &sum) && sum == c->base.sum));
}

static int send_piece(struct copy *c, bool is_end)
{
	_cleanup_free_ uint8_t *piece = NULL;
	uint64_t off = overlap_of(c->base.size), old = c->base.size - off, next;
	ssize_t n;
	int r;

	if (c->base.is_log && c->now.f.size == c->base.size && !is_end)
		return 0;
	piece = malloc(HOME_PIECE_MAX);
	n = piece && can_send(c) ? pread(c->fd, piece, HOME_PIECE_MAX, (off_t)off) : -1;
	if (n < (ssize_t)old || (c->log->is_checked && private_sum(off, piece, old) != c->log->last_sum))
		return -ESTALE;
	is_end &= n < HOME_PIECE_MAX;
	r = deliver(c, piece, (size_t)n, is_end);
	if (r)
		return r;
	next = overlap_of(c->base.size);
	c->log->last_sum = private_sum(next, piece + (next - off), c->base.size - next);
	c->log->is_checked = true;
	return !is_end;
}

/* Continues the copy, or empties it where home's was cut or written anew. The base gets the mark of the result, for this is no change of the job's. */
static int take_piece(struct copy *c, const uint8_t *piece, size_t len, uint64_t mtime)
{
	_cleanup_close_ int at = private_open(c->conf->root, c->log->path, O_PATH), fd = private_reopen(at, O_RDWR | O_APPEND);
	uint64_t off = overlap_of(c->base.size), old = c->base.size - off;
	int r = fd < 0 ? fd : private_stat(fd, "", c->log->path, &c->now);

	if (r || c->now.f.size != c->base.size || private_mark(&c->now.f, c->base.sum) != c->base.mark)
		return r ? r : -ESTALE;
	if (len && len >= old && private_has(fd, off, piece, old)) {
		r = file_write_all(fd, piece + old, len - old, 0);
		grow(&c->base, piece, len);
	} else {
		r = ftruncate(fd, 0) ? -errno : 0;
		c->base.size = c->base.sum = 0;
	}
	futimens(fd, (const struct timespec[]){ { .tv_nsec = UTIME_OMIT }, nsec_to_timespec(mtime) });
	c->now.f.mtime = mtime;
	c->base.mark = private_mark(&c->now.f, c->base.sum);
	c->base.mtime = c->base.ctime = 0;
	r = r ? r : private_base_amend(c->conf->base, &c->base);
	return r ? r : 1;
}

static int fetch_piece(struct copy *c)
{
	const struct msg_home_read_req req = { .path = c->log->path, .ino = c->base.ino, .off = overlap_of(c->base.size), .len = HOME_PIECE_MAX };
	struct wire_pfile home;
	struct wire_reader rd;
	int r = c->conf->call(c->conf->ctx, MSG_home_look, &(struct msg_home_look_req){ req.path }, &rd);

	r = r ? r : wire_get_pfile(&rd, &home);
	if (r || (home.size == c->now.f.size && home.mtime == c->now.f.mtime) || home.size > READ_MAX)
		return r;
	r = home.btime != c->base.btime ? -ESTALE : c->conf->call(c->conf->ctx, MSG_home_read, &req, &rd);
	return r ? r : take_piece(c, rd.p, (size_t)(rd.end - rd.p), home.mtime);
}

static int carry_piece(const struct logs_conf *conf, struct log_file *log, bool is_end)
{
	_cleanup_close_ int at = private_open(conf->layers, log->path, O_PATH), fd = private_reopen(at, O_RDONLY);
	const struct wire_pfile *base = private_find(conf->base->files, log->path);
	struct copy c = { .conf = conf, .log = log, .fd = fd };

	if (!base || fd < 0 || private_stat(fd, "", log->path, &c.now) || (is_end && !base->is_log))
		return -ESTALE;
	c.base = *base;
	return log->use == LOG_READ ? fetch_piece(&c) : send_piece(&c, is_end);
}

int log_continue(const struct logs_conf *conf, struct log_file *log)
{
	int r = log->use == LOG_NONE ? 0 : carry_piece(conf, log, false);

	if (r == -ESTALE)
		log->use = LOG_NONE;
	return r;
}

bool log_complete(const struct give_back_conf *merge, const char *path)
{
	const struct logs_conf conf = { .layers = merge->layers, .root = -1, .base = merge->base, .call = merge->call, .ctx = merge->ctx };
	struct log_file log = { .use = LOG_WRITTEN };
	int r;

	snprintf(log.path, sizeof(log.path), "%s", path);
	while ((r = carry_piece(&conf, &log, true)) > 0)
		;
	return !r;
}

/* ---- all of a job ---- */

struct logs {
	struct logs_conf conf;
	struct log_file *v;
	size_t nr;
};

static bool is_same_file(const struct wire_pfile *a, const struct wire_pfile *b)
{
	return a->ino == b->ino && private_dir_of(a->path) == private_dir_of(b->path);
}

/* A file that is open under two names is continued under one, or each line would come twice. */
static int add_log(void *ctx, const struct held *h)
{
	struct logs *l = ctx;
	enum log_use use = log_use_of(h);
	const struct wire_pfile *f = use == LOG_NONE ? NULL : private_find(l->conf.base->files, h->link + 1);
	struct log_file log = { .use = use };

	if (!f)
		return 0;
	for (size_t i = 0; i < l->nr; i++)
		if (is_same_file(f, private_find(l->conf.base->files, l->v[i].path))) {
			l->v[i].use = use == LOG_WRITTEN ? use : l->v[i].use;
			return 0;
		}
	snprintf(log.path, sizeof(log.path), "%s", f->path);
	return ARRAY_ADD(l->v, l->nr, log);
}

/* A pidfd of FIRST; -1: it has ended. */
static int find_logs(struct logs *l, pid_t job, pid_t first)
{
	_cleanup_tree_ struct tree t = { 0 };
	int pidfd = -1;

	for (size_t i = 1, nr = tree_read(&t, job) ? 0 : t.nr; i < nr; i++) {
		held_fds(t.procs[i].pid, add_log, l);
		if (t.procs[i].nspid == first && pidfd < 0)
			pidfd = unix_pidfd_open(t.procs[i].pid);
	}
	return pidfd;
}

/* How many had news; -1: the job is not here any more. One that fails is tried again, and the merge in the end tells of it. */
static int continue_all(struct logs *l, int pidfd)
{
	_cleanup_close_ int lock = private_base_lock(l->conf.layers);
	int news = 0;

	if (lock < 0 || private_base_follow(l->conf.base) || poll(&(struct pollfd){ .fd = pidfd, .events = POLLIN }, 1, 0))
		return -1;
	for (size_t i = 0; i < l->nr; i++)
		news += log_continue(&l->conf, &l->v[i]) > 0;
	return news;
}

int logs_serve(pid_t job, pid_t first, int layers, struct private_base *base, struct home_link *link)
{
	_cleanup_close_ int root = private_root(job), pidfd = -1, timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	struct logs l = { .conf = { layers, root, base, home_link_call, link } };
	uint64_t pause_ms = PAUSE_MIN_MS;
	int news;

	if (timer < 0)
		return -errno;
	pidfd = find_logs(&l, job, first);
	while (l.nr && pidfd >= 0 && (news = continue_all(&l, pidfd)) >= 0) {
		pause_ms = news ? PAUSE_MIN_MS : MIN(pause_ms + pause_ms / 8, PAUSE_MAX_MS);
		timerfd_settime(timer, 0, &(struct itimerspec){ .it_value = nsec_to_timespec(pause_ms * 1000000) }, NULL);
		home_link_wait(link, timer);
	}
	free(l.v);
	return 0;
}
