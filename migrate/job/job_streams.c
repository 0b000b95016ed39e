/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-job's requests about the job's standard streams and its terminal. */
#include <errno.h>
#include <string.h>

#include "migrate/job/job_pts.h"
#include "migrate/job/jobd.h"

/* ---- output ---- */

/* Two different pipes take both output streams, so the terminal's output goes with standard error.
 */
static bool tty_shares_err(const struct jobd *j)
{
	return !j->relay.out.tty && !j->relay.err.tty && j->tty.slave >= 0 &&
	       j->state != JOB_LEAVING && j->state != JOB_AWAY;
}

/* Reading also notices the job's changes of the settings. */
void streams_pull_tty(struct jobd *j, size_t max)
{
	if (tty_shares_err(j))
		relay_out_pull_tty(&j->relay.err, &j->tty, max);
}

bool streams_empty(const struct jobd *j)
{
	return j->relay.out.len == 0 && j->relay.err.len == 0;
}

bool streams_ended(const struct jobd *j)
{
	return relay_out_ended(&j->relay.out) && relay_out_ended(&j->relay.err);
}

/* Answers the parked read when there is something to say. The end is only said after all output was
 * acknowledged. */
void streams_serve_read(struct jobd *j)
{
	struct relay_out *out = &j->relay.out, *err = &j->relay.err;
	const struct stream_marks visible = job_pair_visible(&j->pair, &j->relay);
	uint64_t out_cuts, err_cuts;
	const uint32_t out_len = relay_out_part(out, visible.out, &out_cuts);
	const uint32_t err_len = relay_out_part(err, visible.err, &err_cuts);
	int64_t flags = 0;

	if (!j->read_rq.op)
		return;
	if (j->exited && !j->pair.term && j->state != JOB_LEAVING && j->state != JOB_AWAY &&
	    streams_empty(j))
		flags |= JOB_EXITED | (j->children ? 0 : JOB_EMPTIED);
	if (flags & JOB_EXITED && !signals_group_has_others(j))
		flags |= JOB_GROUP_ENDED;
	if (j->state == JOB_AWAY && streams_empty(j) && streams_ended(j))
		flags |= JOB_GONE;
	j->told_gone |= flags & JOB_GONE;
	if (!out_len && !err_len && !flags && j->read_rq.args.read.stopped_by == j->stopped_by &&
	    j->read_rq.args.read.tty_changes == j->tty.changes)
		return;
	reply_begin(j);
	j->out.args.news.out_off = (int64_t)out->start;
	j->out.args.news.err_off = (int64_t)err->start;
	j->out.args.news.flags = flags | (j->pair.epoch_ms ? JOB_PAIRED : 0) |
				 (relay_out_part_is_of_tty(err) ? JOB_ERR_IS_TTY : 0);
	j->out.args.news.wait_status = j->status;
	j->out.args.news.stopped_by = j->stopped_by;
	j->out.args.news.tty_changes = j->tty.changes;
	j->out.args.news.out_cuts = (int64_t)out_cuts;
	j->out.args.news.err_cuts = (int64_t)err_cuts;
	if (j->tty.master >= 0)
		job_tty_settings(j->tty.master, j->out.tty);
	j->out.len[0] = out_len;
	j->out.len[1] = err_len;
	memcpy(j->out.data, out->buf ? out->buf : j->out.data, j->out.len[0]);
	memcpy(j->out.data + j->out.len[0], err->buf ? err->buf : j->out.data, j->out.len[1]);
	reply_fd(j, &j->read_rq, 0, -1);
	j->read_rq.op = 0;
}

/* The reader may have found the job's next stay without asking this one, and asks here when the job
 * returns. */
static int acknowledge(const struct jobd *j, struct relay_out *o, uint64_t off)
{
	bool is_past = j->state == JOB_AWAY && off > relay_out_end(o) && off < JOB_CONTINUE;

	return relay_out_ack(o, is_past ? relay_out_end(o) : off);
}

void streams_read(struct jobd *j)
{
	int r = acknowledge(j, &j->relay.out, (uint64_t)j->in.args.read.out_off);

	if (!r)
		r = acknowledge(j, &j->relay.err, (uint64_t)j->in.args.read.err_off);
	if (r) {
		reply_status(j, &j->in, r);
		return;
	}
	if (j->read_rq.op) /* the reader has a new connection; nobody waits for the old answer */
		reply_status(j, &j->read_rq, -ECANCELED);
	memcpy(&j->read_rq, &j->in, offsetof(struct job_packet, data));
}

/* ---- input ---- */

static void answer_write(struct jobd *j, const struct job_packet *rq, int status)
{
	const struct relay_in *in = input(j, (enum job_input)rq->args.write.input);

	reply_begin(j);
	j->out.args.written.off = (int64_t)in->off;
	j->out.args.written.flags = in->broken || j->state == JOB_AWAY ? JOB_BROKEN : 0;
	if (j->pair.term) { /* The writer keeps what the standby lacks. */
		j->out.args.written.off = (int64_t)j->pair.committed.in;
		j->out.args.written.flags = j->pair.committed.in_broken ? JOB_BROKEN : 0;
		status = rq->args.write.is_end == 1 && !j->pair.committed.in_ended ? -EBUSY :
										     status;
	}
	reply_fd(j, rq, status, -1);
}

void streams_serve_write(struct jobd *j)
{
	for (enum job_input i = 0; i < JOB_INPUTS; i++) {
		struct job_packet *rq = &j->write_rq[i];

		if (!relay_in_push(input(j, i)) && j->state == JOB_RUNNING)
			continue;
		if (rq->op)
			answer_write(j, rq, 0);
		rq->op = 0;
	}
}

void streams_write(struct jobd *j)
{
	enum job_input which = j->in.args.write.input == JOB_TYPED ? JOB_TYPED : JOB_STDIN;
	struct relay_in *in = input(j, which);
	int r;

	/* No offset could tell the writer that its end of the input was not taken. */
	if (j->state == JOB_LEAVING && j->in.args.write.is_end == 1 && !in->ended) {
		answer_write(j, &j->in, -EBUSY);
		return;
	}
	if (j->state != JOB_RUNNING || in->ended || in->broken) {
		answer_write(j, &j->in, 0);
		return;
	}
	r = relay_in_put(in, (uint64_t)j->in.args.write.off, j->in.data, j->in.len[0],
			 j->in.args.write.is_end == 1);
	if (r) {
		answer_write(j, &j->in, r == -EINVAL ? 0 : r);
		return;
	}
	memcpy(&j->write_rq[which], &j->in, offsetof(struct job_packet, data));
	streams_serve_write(j);
}

/* ---- moves ---- */

static int open_in(struct jobd *j, const struct job_packet *rq)
{
	struct relay_in *in = &j->relay.in;
	bool is_tty = rq->args.streams.flags & 1 << 0;
	int r;

	if (!rq->args.streams.ino[0] && !is_tty)
		return 0;
	r = is_tty ? relay_in_tty(in, &j->tty) : relay_in_open(in, &j->job_ends[0]);
	if (r)
		return r;
	return relay_in_continue(in, (uint64_t)rq->args.streams.off[0], rq->data, rq->len[0],
				 rq->args.streams.flags & JOB_IN_ENDED);
}

static int open_typed(struct jobd *j, const struct job_packet *rq)
{
	struct relay_in *in = &j->relay.typed;
	const uint8_t *unread = rq->data + rq->len[0];
	int r = relay_in_tty(in, &j->tty);

	return r ? r :
		   relay_in_continue(in, (uint64_t)rq->args.streams.typed_off, unread, rq->len[1],
				     false);
}

static int open_out(struct jobd *j, struct relay_out *o, const struct job_packet *rq, int stream)
{
	int r = 0;

	if (rq->args.streams.flags & 1 << stream)
		r = relay_out_tty(o, &j->tty);
	else if (rq->args.streams.ino[stream])
		r = relay_out_open(o, &j->job_ends[stream]);
	o->start = (uint64_t)rq->args.streams.off[stream];
	return r;
}

void streams_open(struct jobd *j)
{
	const struct job_packet *rq = &j->in;
	int64_t tty = rq->args.streams.flags & JOB_TTY_STREAMS;
	int r = tty ? job_pts_open_tty(&j->tty,
				       (unsigned)(rq->args.streams.flags >> JOB_TTY_NUMBER_SHIFT)) :
		      0;

	job_tty_pass_on(&j->tty);
	if (!r)
		r = open_in(j, rq);
	if (!r && tty && !(tty & 1 << 0))
		r = open_typed(j, rq);
	if (!r)
		r = open_out(j, &j->relay.out, rq, 1);
	if (!r)
		r = open_out(j, &j->relay.err, rq, 2);
	reply_begin(j);
	for (int i = 0; i < 3; i++)
		j->out.args.pipe_fds[i] = j->job_ends[i];
	reply_fd(j, rq, r, -1);
}

/* The processes are stopped: what is in the pipes is all that was ever written to them. */
void streams_leave(struct jobd *j)
{
	struct relay *r = &j->relay;
	int in = 0, typed = 0, err = relay_out_drain(&r->out);

	if (!err)
		err = relay_out_drain(&r->err);
	streams_pull_tty(j, SIZE_MAX);
	reply_begin(j);
	if (!err && (in = relay_in_unread(&r->in, j->out.data, JOB_STREAM_CHUNK)) < 0)
		err = in;
	if (!err && (typed = relay_in_unread(&r->typed, j->out.data + in, JOB_STREAM_CHUNK)) < 0)
		err = typed;
	if (!err) {
		j->state = JOB_LEAVING;
		streams_serve_write(j); /* what is not in the pipe by now goes to the next node */
		r->in.len = r->in.pos = r->typed.len = r->typed.pos = 0;
		reply_begin(j);
		j->out.len[0] = (uint32_t)in;
		j->out.len[1] = (uint32_t)typed;
	}
	j->out.args.streams.ino[0] = (int64_t)r->in.ino;
	j->out.args.streams.ino[1] = (int64_t)r->out.ino;
	j->out.args.streams.ino[2] = (int64_t)r->err.ino;
	j->out.args.streams.off[0] = (int64_t)r->in.off;
	j->out.args.streams.off[1] = (int64_t)relay_out_end(&r->out);
	j->out.args.streams.off[2] = (int64_t)relay_out_end(&r->err);
	j->out.args.streams.typed_off = (int64_t)r->typed.off;
	j->out.args.streams.flags = !!r->in.tty << 0 | !!r->out.tty << 1 | !!r->err.tty << 2 |
				    (r->in.ended ? JOB_IN_ENDED : 0);
	reply_fd(j, &j->in, err, -1);
}

/* ---- the terminal ---- */

/* The kernel hangs up a pseudo-terminal when the last descriptor of its master is closed. */
static int hang_up_tty(struct jobd *j)
{
	if (j->state == JOB_EMPTY || j->state == JOB_HELD)
		return -EBUSY;
	relay_drop_tty(&j->relay);
	job_tty_close(&j->tty);
	streams_serve_write(j);
	return 0;
}

int streams_set_tty(struct jobd *j)
{
	unsigned rows = (unsigned)j->in.args.window.rows, cols = (unsigned)j->in.args.window.cols;

	if (!rows)
		return hang_up_tty(j);
	return j->tty.master < 0 ? -ENOTTY : job_tty_resize(&j->tty, rows, cols);
}

/* ---- for the loop ---- */

/* A server that logs to a pipe must not die of SIGPIPE when the node of its cfs run is gone. */
static bool discards_output(const struct jobd *j)
{
	return (j->has_address || j->pair.was_set) && j->state == JOB_RUNNING && !j->waited &&
	       !j->exited;
}

int streams_to_pull(const struct jobd *j, const struct relay_out *o)
{
	return o->len < RELAY_BUFFER || discards_output(j) ? o->fd : -1;
}

void streams_pull(const struct jobd *j, struct relay_out *o)
{
	if (discards_output(j))
		relay_out_discard(o);
	else
		relay_out_pull(o);
}

int streams_tty_to_pull(const struct jobd *j)
{
	return tty_shares_err(j) && j->relay.err.len < RELAY_BUFFER ? j->tty.master : -1;
}

/* Without wanted events a hang-up would still wake us, again and again. */
int streams_to_push(const struct jobd *j, const struct relay_in *in)
{
	return in->pos < in->len && j->state == JOB_RUNNING ? in->fd : -1;
}
