/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each piece begins with a block that the other end has already: that tells a log that has grown from a file that was written anew. */
#include "migrate/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/nsec.h"
#include "migrate/rights.h"
#include "migrate/tree.h"

#define READ_MAX (256u << 20) /* The copy is in memory. */
#define MARK_OF_NOTHING 2     /* No file has it, so this one goes home as a whole in the end. */

/* The longer all are quiet, the more seldom they are looked at. */
enum { LOGS_MAX = 64, PAUSE_MIN_MS = 50, PAUSE_MAX_MS = 1000 };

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

static uint64_t overlap_of(uint64_t size)
{
	return size < PRIVATE_BLOCK ? 0 : (size / PRIVATE_BLOCK - 1) * PRIVATE_BLOCK;
}

/* After a chmod it may hold what those who can read home's must not see. Holes cannot be appended. */
static bool can_send(const struct wire_origin *o, const struct wire_pfile *base, int fd, const struct wire_pfile *now)
{
	return now->size > base->size && now->mode == base->mode && now->uid == base->uid && now->gid == base->gid &&
	       (uint64_t)lseek(fd, (off_t)base->size, SEEK_HOLE) >= now->size && rights_may_read(&(struct rights){ o->uid, o->gid, o->groups }, fd);
}

static int send_piece(const struct logs_conf *conf, const struct wire_pfile *base, int fd)
{
	_cleanup_free_ uint8_t *buf = malloc(HOME_PIECE_MAX);
	uint64_t off = overlap_of(base->size);
	ssize_t n = buf ? pread(fd, buf, HOME_PIECE_MAX, (off_t)off) : -1;
	struct wire_pfile home;
	struct wire_reader rd;
	int r = n < 0 ? -errno : conf->call(conf->ctx, MSG_home_append, &(struct msg_home_append_req){ *base, off, { buf, (uint32_t)n } }, &rd);

	r = r ? r : wire_get_pfile(&rd, &home);
	home.mark = MARK_OF_NOTHING;
	r = r ? r : private_base_note(conf->base, &home);
	return r ? r : 1;
}

/*
 * Continues the copy with DATA, or empties it where home's was cut or written anew. The base gets the mark of the result, so that this does not look
 * like a change of the job's; it keeps home's old version, for nobody has compared all of the new one.
 */
static int take_piece(const struct logs_conf *conf, struct log_file *log, struct wire_pfile base, const struct wire_blob *data, uint64_t mtime)
{
	_cleanup_close_ int at = private_open(conf->root, log->path, O_PATH), fd = private_reopen(at, O_RDWR | O_APPEND);
	struct private_version v;
	uint64_t off;
	int r = fd < 0 ? fd : private_stat(fd, "", log->path, &v);

	if (r || private_mark(&v.f, log->sum) != base.mark)
		return r;
	off = overlap_of(v.f.size);
	r = private_continue(fd, v.f.size, off, data);
	if (!r)
		log->sum += private_sum(off, data->p, data->len) - private_sum(off, data->p, v.f.size - off) + (off + data->len - v.f.size);
	else if (r == -EEXIST && !ftruncate(fd, 0))
		log->sum = 0;
	else
		return r;
	futimens(fd, (const struct timespec[]){ { .tv_nsec = UTIME_OMIT }, nsec_to_timespec(mtime) });
	v.f.mtime = mtime;
	base.mark = private_mark(&v.f, log->sum);
	r = private_base_note(conf->base, &base);
	return r ? r : 1;
}

static int fetch_piece(const struct logs_conf *conf, struct log_file *log, const struct wire_pfile *base, int fd, const struct wire_pfile *now)
{
	const struct msg_home_read_req req = { .path = log->path, .ino = base->ino, .off = overlap_of(now->size), .len = HOME_PIECE_MAX };
	struct wire_pfile home;
	struct wire_reader rd;
	int r = conf->call(conf->ctx, MSG_home_look, &(struct msg_home_look_req){ log->path }, &rd);

	r = r ? r : wire_get_pfile(&rd, &home);
	if (r || home.ino != base->ino || (home.size == now->size && home.mtime == now->mtime) || home.size > READ_MAX)
		return r;
	r = log->has_sum ? 0 : private_read(fd, now->size, NULL, NULL, &log->sum);
	log->has_sum = !r;
	if (r || private_mark(now, log->sum) != base->mark)
		return r;
	r = conf->call(conf->ctx, MSG_home_read, &req, &rd);
	return r ? r : take_piece(conf, log, *base, &(struct wire_blob){ rd.p, (uint32_t)(rd.end - rd.p) }, home.mtime);
}

int log_continue(const struct logs_conf *conf, struct log_file *log)
{
	_cleanup_close_ int at = private_open(conf->layers, log->path, O_PATH), fd = private_reopen(at, O_RDONLY);
	const struct wire_pfile *base;
	struct private_version now;
	int r = fd < 0 ? fd : private_stat(fd, "", log->path, &now);

	r = r ? r : private_base_follow(conf->base);
	base = private_find(conf->base->files, log->path);
	if (r || !base)
		return r;
	if (log->use == LOG_READ)
		return fetch_piece(conf, log, base, fd, &now.f);
	return can_send(&conf->base->origin, base, fd, &now.f) ? send_piece(conf, base, fd) : 0;
}

/* ---- all of a job ---- */

struct logs {
	struct logs_conf conf;
	struct log_file v[LOGS_MAX];
	size_t nr;
};

static int add_log(void *ctx, const struct held *h)
{
	struct logs *l = ctx;
	enum log_use use = log_use_of(h);
	size_t i = 0;

	while (i < l->nr && strcmp(l->v[i].path, h->link + 1))
		i++;
	if (use == LOG_NONE || i == LOGS_MAX || l->v[i].use == LOG_WRITTEN || !private_find(l->conf.base->files, h->link + 1))
		return 0;
	snprintf(l->v[i].path, sizeof(l->v[i].path), "%s", h->link + 1);
	l->v[i].use = use;
	l->nr += i == l->nr;
	return 0;
}

/* A pidfd of FIRST; -1: it has ended. */
static int find_logs(struct logs *l, pid_t job, pid_t first)
{
	struct tree t;
	int pidfd = -1;

	tree_init(&t);
	for (size_t i = 1, nr = tree_read(&t, job) ? 0 : t.nr; i < nr; i++) {
		held_fds(t.procs[i].pid, add_log, l);
		if (t.procs[i].nspid == first && pidfd < 0)
			pidfd = (int)syscall(SYS_pidfd_open, t.procs[i].pid, 0);
	}
	tree_release(&t);
	return pidfd;
}

/* How many had news; -1: the job is not here any more. One that fails is tried again, and the merge in the end tells of it. */
static int continue_all(struct logs *l, int pidfd)
{
	_cleanup_close_ int lock = private_base_lock(l->conf.layers);
	int news = 0;

	if (lock < 0 || poll(&(struct pollfd){ .fd = pidfd, .events = POLLIN }, 1, 0))
		return -1;
	for (size_t i = 0; i < l->nr; i++)
		news += log_continue(&l->conf, &l->v[i]) > 0;
	return news;
}

int logs_serve(pid_t job, pid_t first, int layers, struct private_base *base, struct home_link *link)
{
	_cleanup_close_ int root = private_root(job), pidfd = -1, timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	_cleanup_free_ struct logs *l = calloc(1, sizeof(*l));
	uint64_t pause_ms = PAUSE_MIN_MS;
	int news;

	if (!l || timer < 0)
		return -errno;
	l->conf = (struct logs_conf){ layers, root, base, home_link_call, link };
	pidfd = find_logs(l, job, first);
	while (l->nr && pidfd >= 0 && (news = continue_all(l, pidfd)) >= 0) {
		pause_ms = news ? PAUSE_MIN_MS : MIN(pause_ms + pause_ms / 8, PAUSE_MAX_MS);
		timerfd_settime(timer, 0, &(struct itimerspec){ .it_value = nsec_to_timespec(pause_ms * 1000000) }, NULL);
		home_link_wait(link, timer);
	}
	return 0;
}
