/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_pair.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/boot.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"

static struct stream_marks marks_now(const struct relay *r)
{
	return (struct stream_marks){ r->in.off, relay_out_end(&r->out), relay_out_end(&r->err),
				      r->in.ended, r->in.broken };
}

struct stream_marks job_pair_visible(const struct job_pair *p, const struct relay *r)
{
	return p->term ? p->committed : marks_now(r);
}

/* ---- the lease ---- */

static int hold(struct job_pair *p, const struct relay *r, const struct job_packet *rq, int freezer)
{
	if (p->freezer < 0 && rq->args.hold.term) {
		p->freezer = fcntl(freezer, F_DUPFD_CLOEXEC, 3);
		if (p->freezer < 0)
			return -errno;
	}
	if (!p->term) {
		p->committed = marks_now(r);
		p->paused_until = 0;
	}
	p->term = (uint64_t)rq->args.hold.term;
	p->standby = (uint32_t)rq->args.hold.standby;
	p->lease_until = (uint64_t)rq->args.hold.lease_until;
	return 0;
}

static int sooner(int timeout_ms, int64_t left_ms)
{
	return left_ms > 0 && (timeout_ms < 0 || left_ms < timeout_ms) ? (int)left_ms : timeout_ms;
}

int job_pair_enforce(struct job_pair *p, int timeout_ms)
{
	const uint64_t now = boot_time_ms();
	const int64_t lease_ms = p->term ? (int64_t)(p->lease_until - now) : 0;
	const int64_t pause_ms = p->term ? (int64_t)(p->paused_until - now) : 0;
	const bool must_freeze = p->term && (lease_ms <= 0 || pause_ms > 0);

	if (must_freeze != p->is_frozen) {
		p->is_frozen = must_freeze;
		/* This is PID 1 of the job. The cgroup of a job that has ended is gone. */
		if (pwrite(p->freezer, must_freeze ? "1" : "0", 1, 0) != 1 && !kill(-1, SIGKILL))
			log_error("job",
				  "a paired job was killed: its cgroup's freezer has failed");
	}
	return sooner(sooner(timeout_ms, lease_ms), pause_ms);
}

static int pause_job(struct job_pair *p, const struct job_packet *rq)
{
	if (rq->args.pause.run_us) {
		p->paused_until = 0;
		job_pair_enforce(p, 0);
		usleep((useconds_t)rq->args.pause.run_us);
	}
	p->paused_until = boot_time_ms() + (uint64_t)rq->args.pause.for_ms;
	job_pair_enforce(p, 0);
	return p->term ? 0 : -ESTALE;
}

/* ---- warnings, and files outside CFS ---- */

/* An epoch also has what was still in the pipe, so those offsets are taken. */
static int place_warning(struct job_pair *p, struct relay *r)
{
	const size_t len = strlen(p->warning);
	int e;

	if (!len || (p->term && relay_out_end(&r->err) < p->saved.err))
		return 0;
	e = r->err.buf ? relay_out_append(&r->err, p->warning, len) : 0;
	*p->warning = 0;
	return e;
}

static int set(struct job_pair *p, struct relay *r, const struct job_packet *rq)
{
	p->epoch_ms = (uint32_t)rq->args.pair.epoch_ms;
	p->was_set = true;
	if (!p->epoch_ms)
		job_written_release(&p->written);
	if (rq->len[0])
		snprintf(p->warning, sizeof(p->warning), "%.*s", (int)rq->len[0], rq->data);
	return place_warning(p, r);
}

static int watch(struct job_pair *p, const struct job_packet *rq)
{
	const char *data = (const char *)rq->data;

	if (!rq->len[0] || data[rq->len[0] - 1])
		return -EINVAL;
	job_written_watch(&p->written, data);
	job_written_add(&p->written, data + rq->len[0], rq->len[1]);
	return 0;
}

static int list_written(struct job_pair *p, struct job_packet *reply)
{
	const ssize_t len = job_written_list(&p->written, (char *)reply->data, JOB_STREAM_CHUNK);

	reply->len[0] = (uint32_t)MAX(len, 0);
	return (int)MIN(len, 0);
}

/* ---- the output of an epoch: for each of the two streams, le64 length and the bytes ---- */

/* Draining the pipe in each epoch would let the job fill our memory while its reader waits. */
static ssize_t copy_pipe(int from, int file, loff_t at)
{
	_cleanup_close_ int reader = -1, writer = -1;
	const int size = fcntl(from, F_GETPIPE_SZ);
	ssize_t len;
	int fds[2];

	if (pipe2(fds, O_CLOEXEC))
		return -errno;
	reader = fds[0];
	writer = fds[1];
	if (fcntl(writer, F_SETPIPE_SZ, size) < 0)
		return -errno;
	len = tee(from, writer, (size_t)size, SPLICE_F_NONBLOCK);
	if (len <= 0)
		return !len || errno == EAGAIN ? 0 : -errno;
	return splice(reader, NULL, file, &at, (size_t)len, 0) == len ? len : -ENOSPC;
}

static int save_output(const struct relay_out *o, int file, uint64_t *ret_end)
{
	const uint64_t at = (uint64_t)lseek(file, 0, SEEK_END);
	uint8_t head[8];
	ssize_t piped = o->fd < 0 ? 0 :
				    copy_pipe(o->fd, file, (loff_t)(at + sizeof(head) + o->len));

	if (piped < 0)
		return (int)piped;
	*ret_end = relay_out_end(o) + (uint64_t)piped;
	put_le64(head, *ret_end - o->start);
	return file_write_all(file, head, sizeof(head), at) ?:
		       file_write_all(file, o->buf, o->len, at + sizeof(head));
}

static int restore_output(struct relay_out *o, int file)
{
	_cleanup_free_ uint8_t *bytes = NULL;
	uint8_t head[8];
	size_t len;

	if (read(file, head, sizeof(head)) != sizeof(head))
		return -EBADMSG;
	len = get_le64(head);
	if (!len)
		return 0;
	bytes = malloc(len);
	if (!bytes)
		return -ENOMEM;
	return read(file, bytes, len) == (ssize_t)len ? relay_out_append(o, bytes, len) : -EBADMSG;
}

static int save(struct job_pair *p, const struct relay *r, int file, struct job_packet *reply)
{
	int unread = relay_in_unread(&r->in, reply->data, JOB_STREAM_CHUNK);

	if (unread < 0)
		return unread;
	reply->len[0] = (uint32_t)unread;
	reply->args.streams.ino[0] = (int64_t)r->in.ino;
	reply->args.streams.ino[1] = (int64_t)r->out.ino;
	reply->args.streams.ino[2] = (int64_t)r->err.ino;
	reply->args.streams.off[0] = (int64_t)r->in.off;
	reply->args.streams.off[1] = (int64_t)r->out.start;
	reply->args.streams.off[2] = (int64_t)r->err.start;
	reply->args.streams.flags = r->in.ended ? JOB_IN_ENDED : 0;
	p->saved = marks_now(r);
	return save_output(&r->out, file, &p->saved.out) ?:
							   save_output(&r->err, file, &p->saved.err);
}

int job_pair_request(struct job_pair *p, struct relay *r, const struct job_packet *rq, int fd,
		     struct job_packet *reply)
{
	switch (rq->op) {
	case JOB_PAIR_SET:
		return set(p, r, rq);
	case JOB_PAIR_GET:
		reply->args.pair.epoch_ms = p->epoch_ms;
		reply->args.pair.term = (int64_t)p->term;
		reply->args.pair.standby = p->standby;
		return 0;
	case JOB_PAIR_HOLD:
		return hold(p, r, rq, fd);
	case JOB_PAIR_SAVE:
		return place_warning(p, r) ?: save(p, r, fd, reply);
	case JOB_PAIR_COMMIT:
		p->committed = p->saved;
		return 0;
	case JOB_PAIR_RESTORE:
		return restore_output(&r->out, fd) ?: restore_output(&r->err, fd);
	case JOB_PAIR_WATCH:
		return watch(p, rq);
	case JOB_PAIR_WRITTEN:
		return list_written(p, reply);
	case JOB_PAIR_PAUSE:
		return pause_job(p, rq);
	default:
		return -ENOSYS;
	}
}
