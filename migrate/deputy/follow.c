/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/follow.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/config/tree_shape.h"
#include "cluster/local/jobs.h"
#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "migrate/job/chan.h"
#include "common/boot.h"
#include "migrate/deputy/cluster_link.h"
#include "migrate/deputy/replay.h"
#include "migrate/deputy/stdio.h"
#include "wire/errors.h"

#define CONNECT_TIMEOUT_MS 3000
#define START_MS 30000 /* for a node that is up to let us in, and as much again to start the job */
#define RETRY_MS 100
#define IDLE_MAX 8 /* replies without news in a row, after which each request waits for RETRY_MS */
#define CHILDREN_MS 1000 /* how often we look whether those that outlive it have ended */
#define LOST_MS 30000 /* a job that no node knows for so long is gone */
#define PING_MS 1000 /* to the node of a paired job; TCP needs ten seconds to notice its death */
#define TAKEOVER_MS 10000 /* for so long a paired job is looked for only on the nodes that are up */
#define KNOWN_MS (2 * CONNECT_TIMEOUT_MS) /* who lets us wait for so long has it */

struct kept_signal {
	struct msg_job_signal_req req; /* job is filled in when it is sent */
	struct kept_signal *prev, *next;
};

/* What goes to the job: a stream with offsets. */
struct input {
	struct follow *f;
	enum job_input which;
	int fd;
	uv_poll_t poll;
	uv_timer_t retry;
	bool writing, eof, eof_sent, done, polled;
	uint64_t off;
	char buf[JOB_STREAM_CHUNK];
	size_t len; /* of buf, at off */
	struct replay replay;
	bool is_adopted; /* OFF is not known yet */
};

struct follow {
	struct follow_conf conf;
	const struct msg_job_start_req *start; /* not answered yet; NULL: there is a job */
	const char *addresses;		       /* that it shall get; NULL: none */
	const struct follow_supervision *hooks; /* NULL: no supervisor decides about the end */
	void *hooks_ctx;
	const struct msg_job_start_supervised_req *supervised; /* sent in place of START; may be NULL */
	uint64_t start_by;		       /* uv_now() until which its node is tried; 0: it was sent */
	char job[JOB_ID_MAX];
	struct rpc_conn *conn; /* to where the job is, or is looked for; NULL: none */
	uint32_t at;	       /* that node */
	uint32_t searched;     /* the last one that node_to_search() took in turn */
	bool asks_home;
	uv_timer_t retry, sig_retry, ping;
	bool is_paired, was_started_paired;
	struct cluster_link cluster; /* asked while a paired job is missing */
	bool told_outage, has_waited, has_gap;
	bool reading;
	unsigned idle; /* replies in a row that brought no news */
	struct stdio_output out, err, screen; /* The last one has its offsets from `err`. */
	struct input in[JOB_INPUTS];
	uint64_t lost_since, missed_at; /* uv_now() when nobody knew it first, and last; 0: known */
	struct kept_signal *signals;
	bool signalling; /* the first of them is under way */
	uint32_t stopped_by; /* as we know it */
	uint32_t settings;   /* the number of those we know */
	uint16_t rows, cols; /* of its terminal */
	bool size_changed;
	bool hung_up; /* the terminal at home is: job_tty says so with a size of 0 */
	bool is_old; /* the answer that is awaited may be of before a SIGCONT, and says nothing of stops */
	int status;   /* when it is over */
	bool told;    /* that it is */
	bool emptied; /* and no child of its runs */
};

static void look_at(struct follow *f, uint32_t node);
static void read_more(struct follow *f);
static void write_more(struct input *in);
static void tell_size(struct follow *f);

/* ---- where the job is ---- */

static void on_retry(uv_timer_t *t)
{
	struct follow *f = t->data;

	look_at(f, f->at);
}

static void look_later(struct follow *f, uint32_t node)
{
	f->at = node;
	uv_timer_start(&f->retry, on_retry, RETRY_MS, 0);
}

/* We may live for months: nodes come, go and get other addresses. */
static void read_config(struct follow *f)
{
	f->conf.load_config(f->conf.state_dir, f->conf.config);
}

/* The next node that is up; one that holds no trace of the job says so at once. */
static uint32_t next_node(const struct follow *f, uint32_t after)
{
	const struct config *c = *f->conf.config;
	size_t at = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].id == after)
			at = i;
	for (size_t i = 1; i < c->nr_nodes && f->is_paired && f->missed_at - f->lost_since < TAKEOVER_MS; i++)
		if (c->nodes[(at + i) % c->nr_nodes].state != NODE_DOWN)
			return c->nodes[(at + i) % c->nr_nodes].id;
	return c->nodes[(at + 1) % c->nr_nodes].id;
}

/* A large cluster cannot be searched within LOST_MS. The home node is told where the job goes, so it gets every second turn. */
static uint32_t node_to_search(struct follow *f)
{
	if (!config_is_large(*f->conf.config))
		return next_node(f, f->at);
	f->asks_home = !f->asks_home;
	if (f->asks_home)
		return f->conf.home;
	return f->searched = next_node(f, f->searched);
}

static void report_start(struct follow *f, int status, const struct msg_job_start_rep *rep)
{
	if (f->hooks)
		f->hooks->started(f->hooks_ctx, status, rep);
	else
		f->conf.events->started(f->conf.ctx, status, rep);
}

/* A node that is busy is tried again, as long as that cannot start a second job; the cluster knows one that is dead. */
static void not_reached(struct follow *f, int err)
{
	const struct config_node *n;
	char text[1024];

	read_config(f);
	n = config_node_by_id(*f->conf.config, f->at);
	if (err != -ECONNREFUSED && n && n->state == NODE_UP && uv_now(f->conf.loop) < f->start_by) {
		look_later(f, f->at);
		return;
	}
	snprintf(text, sizeof(text), "the job cannot be started on node %s (is cfsd running there?): %s", n ? n->name : "?", wire_error_text(err));
	report_start(f, 0, &(struct msg_job_start_rep){ .error = wire_status_from_errno(-ECANCELED), .reason = text });
}

static bool is_asked_to_end(const struct follow *f)
{
	const struct kept_signal *k;

	DL_FOREACH(f->signals, k)
		if (k->req.signo == SIGINT || k->req.signo == SIGQUIT || k->req.signo == SIGTERM)
			return true;
	return false;
}

/* A paired job outlasts any outage, so only the time with a quorum counts towards its loss. */
static bool waits_for_quorum(struct follow *f, uint64_t now)
{
	if (!f->is_paired || f->hooks || is_asked_to_end(f) || boot_time_ms() - f->cluster.quorum_at < KNOWN_MS)
		return false;
	if (!f->lost_since || now - f->lost_since < KNOWN_MS)
		return false;
	if (!f->told_outage)
		f->conf.events->say(f->conf.ctx, "this node has no contact with the quorum, and waits for it to find the paired job: see cfs status");
	f->told_outage = f->has_waited = true;
	return true;
}

static void not_here(struct follow *f, int err)
{
	uint64_t now = uv_now(f->conf.loop);

	if (f->start) {
		not_reached(f, err);
		return;
	}
	if (f->hooks || !f->lost_since || now - f->missed_at > KNOWN_MS || waits_for_quorum(f, now))
		f->lost_since = now;
	f->missed_at = now;
	if (now - f->lost_since <= LOST_MS) {
		read_config(f);
		look_later(f, node_to_search(f));
	} else if (f->told) {
		f->conf.events->emptied(f->conf.ctx);
	} else if (f->is_paired) {
		f->conf.events->lost(f->conf.ctx, "no reachable node has had the paired job for 30 s; cfs events shows whether it was taken over, or why not");
	} else {
		f->conf.events->lost(f->conf.ctx, "the job is lost: no reachable node has had it for 30 s. If its node is only cut off, it may still run there");
	}
}

static void nothing_under_way(struct follow *f)
{
	f->reading = false;
	for (int i = 0; i < JOB_INPUTS; i++)
		f->in[i].writing = false;
}

static void conn_drop(struct follow *f)
{
	rpc_conn_close(TAKE_PTR(f->conn));
	nothing_under_way(f);
}

/* The size goes first, for what is typed may ask for it; and it goes to every node anew, for the last may have got it after the job had left. */
static void exchange(struct follow *f)
{
	f->size_changed = f->rows != 0 || f->hung_up;
	tell_size(f);
	read_more(f);
	for (int i = 0; i < JOB_INPUTS; i++)
		write_more(&f->in[i]);
}

static void send_start(struct follow *f);

static void conn_up(void *ctx, struct rpc_conn *conn)
{
	struct follow *f = ctx;

	(void)conn;
	if (f->start)
		send_start(f);
	else
		exchange(f);
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct follow *f = ctx;

	(void)conn;
	f->conn = NULL;
	nothing_under_way(f);
	not_here(f, err);
}

static const struct rpc_conn_events conn_events = { .up = conn_up, .down = conn_down };

static void look_at(struct follow *f, uint32_t node)
{
	const struct config_node *n = config_node_by_id(*f->conf.config, node);

	conn_drop(f);
	f->at = node;
	f->settings = 0; /* another terminal counts anew */
	if (!n || rpc_connect(f->conf.rpc, n->host, (uint16_t)(n->port + PORT_MIGRATE), CONNECT_TIMEOUT_MS, &conn_events, f, &f->conn))
		not_here(f, -EHOSTUNREACH);
	else
		rpc_conn_expect(f->conn, node);
}

static void pinged(void *ctx, int status, const void *rep)
{
	(void)rep;
	if (status == -ETIMEDOUT)
		not_here(ctx, status);
}

static void had_quorum(void *ctx)
{
	struct follow *f = ctx;

	f->told_outage = false;
}

static void ask_for_quorum(struct follow *f)
{
	struct cluster_link *l = &f->cluster;

	if (!l->cfsds && peers_new(&(struct peers_conf){ f->conf.rpc, PORT_CLUSTER, CONNECT_TIMEOUT_MS }, &l->cfsds))
		return;
	l->self = f->conf.home;
	l->had_quorum = had_quorum;
	l->ctx = f;
	config_set(&l->config, *f->conf.config);
	cluster_link_refresh(l);
}

static void on_ping(uv_timer_t *t)
{
	struct follow *f = t->data;

	if (!f->hooks && f->lost_since && uv_now(f->conf.loop) - f->missed_at <= KNOWN_MS)
		ask_for_quorum(f);
	if (f->reading && f->conn && rpc_conn_is_up(f->conn))
		rpc_call(f->conn, MSG_ping, &(struct msg_ping_req){ 0 }, 2 * PING_MS, pinged, f);
}

static void note_pair(struct follow *f)
{
	if (!f->is_paired)
		uv_timer_start(&f->ping, on_ping, PING_MS, PING_MS);
	f->is_paired = true;
}

void follow_pair(struct follow *f)
{
	f->was_started_paired = true;
	note_pair(f);
}

/* ---- output, and the other news ---- */

static void end_input(struct input *in)
{
	if (in->polled)
		uv_poll_stop(&in->poll);
	in->done = true;
}

static void tell_end(struct follow *f)
{
	/* cfs-job takes no input after the first process has ended. */
	for (int i = 0; i < JOB_INPUTS; i++)
		end_input(&f->in[i]);
	if (f->told)
		return;
	f->told = true;
	f->conf.events->over(f->conf.ctx, f->status, f->out.error || f->err.error || f->screen.error || f->has_gap);
}

static void ended(void *ctx, int status, const void *rep)
{
	struct follow *f = ctx;

	(void)status;
	(void)rep;
	tell_end(f);
	if (f->conf.events->emptied)
		f->conf.events->emptied(f->conf.ctx);
}

static void on_read_again(uv_timer_t *t)
{
	read_more(t->data);
}

static void came_back(void *ctx, int status, const void *msg)
{
	const struct msg_job_files_rep *rep = msg;
	struct follow *f = ctx;
	struct msg_job_end_req req = { .job = f->job };
	char text[WIRE_STR_MAX + 1], *rest = text, *line;

	if (status == -ECONNRESET || status == -ETIMEDOUT || status == -EINTR || status == -ECANCELED) {
		if (f->conn) /* else conn_down looks further */
			look_later(f, f->at);
		return;
	}
	if (status)
		snprintf(text, sizeof(text), "cannot copy its private files back to the home node: %s", wire_error_text(status));
	else
		snprintf(text, sizeof(text), "%s", rep->said);
	while ((line = strsep(&rest, "\n")))
		if (*line)
			f->conf.events->say(f->conf.ctx, line);
	if (!f->emptied && f->conf.events->emptied) {
		tell_end(f);
		uv_timer_start(&f->retry, on_read_again, CHILDREN_MS, 0);
	} else if (rpc_call(f->conn, MSG_job_end, &req, 2000, ended, f)) {
		ended(f, 0, NULL);
	}
}

/* Its files go home before anybody hears of its end, for who waits reads them next. */
static void job_over(struct follow *f, int status, bool emptied)
{
	f->status = status;
	uv_timer_stop(&f->retry);
	/* Of its children there is nothing to fetch before they have ended. */
	if (f->told && !emptied) {
		uv_timer_start(&f->retry, on_read_again, CHILDREN_MS, 0);
		return;
	}
	if (f->was_started_paired && !emptied && WIFEXITED(status))
		f->conf.events->say(f->conf.ctx, "warning: the first process has ended, so the job's other processes have no standby");
	f->emptied = emptied;
	if (rpc_call(f->conn, MSG_job_files, &(struct msg_job_files_req){ f->job }, 0, came_back, f))
		came_back(f, -ECONNRESET, NULL);
}

static void note_stop(struct follow *f, uint32_t signo)
{
	if (f->is_old || signo == f->stopped_by)
		return;
	f->stopped_by = signo;
	if (f->conf.events->stopped)
		f->conf.events->stopped(f->conf.ctx, (int)signo);
}

/* ---- the terminal ---- */

static void told_size(void *ctx, int status, const void *rep)
{
	struct follow *f = ctx;

	(void)rep;
	f->size_changed |= status != 0; /* it is on its way: with the next news */
}

/* At once, even if an earlier one is under way: what is typed next may ask for it. */
static void tell_size(struct follow *f)
{
	struct msg_job_tty_req req = { .job = f->job, .rows = f->rows, .cols = f->cols };

	if (f->size_changed && f->conn && rpc_conn_is_up(f->conn) && !rpc_call(f->conn, MSG_job_tty, &req, 2000, told_size, f))
		f->size_changed = false;
}

void follow_resize(struct follow *f, uint16_t rows, uint16_t cols)
{
	f->size_changed |= rows != f->rows || cols != f->cols;
	f->rows = rows;
	f->cols = cols;
	tell_size(f);
}

void follow_hang_up(struct follow *f)
{
	f->size_changed |= !f->hung_up;
	f->hung_up = true;
	follow_resize(f, 0, 0);
}

static void note_settings(struct follow *f, const struct msg_job_read_rep *rep)
{
	if (rep->settings == f->settings)
		return;
	f->settings = rep->settings;
	if (f->conf.events->settings)
		f->conf.events->settings(f->conf.ctx, &rep->tty);
}

/* ---- news ---- */

/* The job's node has taken this one for dead. */
static void note_gap(struct follow *f)
{
	if (!f->has_gap)
		f->conf.events->say(f->conf.ctx, "the job's further output is discarded, because this node was cut off for over a minute: append it to a file in /cluster with >>");
	f->has_gap = true;
}

static void put(struct follow *f, struct stdio_output *o, uint64_t off, const struct wire_blob *part, uint64_t cuts)
{
	char text[128];
	bool had_error = o->error;

	if (f->has_waited && off > o->off)
		note_gap(f);
	stdio_output_put(o, off, part, cuts);
	if (!o->error || had_error)
		return;
	snprintf(text, sizeof(text), "cannot write the job's output: %s", strerror(o->error));
	f->conf.events->say(f->conf.ctx, text);
}

static void put_err(struct follow *f, const struct msg_job_read_rep *rep)
{
	if (!(rep->flags & JOB_ERR_IS_TTY)) {
		put(f, &f->err, rep->err_off, &rep->err, rep->err_cuts);
	} else if (rep->err_off == f->err.off || f->err.off == JOB_CONTINUE) {
		f->screen.off = rep->err_off;
		f->err.off = rep->err_off + rep->err.len;
		put(f, &f->screen, rep->err_off, &rep->err, rep->err_cuts);
	}
}

static bool brings_news(const struct follow *f, const struct msg_job_read_rep *rep)
{
	return (rep->out.len && rep->out_off == f->out.off) ||
	       (rep->err.len && rep->err_off == f->err.off) || rep->settings != f->settings ||
	       (!f->is_old && !(rep->flags & JOB_GONE) && rep->stopped != f->stopped_by);
}

/* A node that keeps answering at once with nothing that we can use must not keep both ends busy. */
static void ask_again(struct follow *f, uint32_t node)
{
	if (f->idle <= IDLE_MAX)
		node == f->at ? read_more(f) : look_at(f, node);
	else if (node == f->at)
		uv_timer_start(&f->retry, on_read_again, RETRY_MS, 0);
	else
		look_later(f, node);
}

static void skip_gap(struct follow *f)
{
	note_gap(f);
	f->lost_since = 0;
	f->out.off = f->out.off == JOB_UNREAD ? JOB_UNREAD : JOB_CONTINUE;
	f->err.off = f->err.off == JOB_UNREAD ? JOB_UNREAD : JOB_CONTINUE;
	read_more(f);
}

static void got_news(void *ctx, int status, const void *msg)
{
	const struct msg_job_read_rep *rep = msg;
	struct follow *f = ctx;

	if (status == -ECANCELED)
		return; /* our own doing */
	f->reading = false;
	if (status == -ECONNRESET && !f->conn)
		return; /* conn_down looks further */
	if (status == -EINVAL && f->has_waited) {
		skip_gap(f);
		return;
	}
	if (status) {
		not_here(f, status);
		return;
	}
	/* Where it went to is a hint only: that node may be off. */
	if (!(rep->flags & JOB_GONE))
		f->lost_since = 0;
	if (rep->flags & JOB_PAIRED)
		note_pair(f);
	f->idle = brings_news(f, rep) ? 0 : f->idle + 1;
	/* A prompt of readline(3) is seen, and answered, when its echo is off. */
	note_settings(f, rep);
	/* What it has to say besides, it says when it has no more output. */
	put(f, &f->out, rep->out_off, &rep->out, rep->out_cuts);
	put_err(f, rep);
	if (rep->flags & JOB_EXITED && f->hooks) {
		f->hooks->exited(f->hooks_ctx, (int)rep->status);
		return;
	}
	if (rep->flags & (JOB_GROUP_ENDED | JOB_EMPTIED))
		f->conf.events->group_ended(f->conf.ctx);
	if (rep->flags & JOB_EXITED) {
		job_over(f, (int)rep->status, rep->flags & JOB_EMPTIED);
	} else if (rep->flags & JOB_GONE) {
		f->size_changed |= f->hung_up; /* it may have come back to this same node */
		ask_again(f, rep->node);
	} else {
		note_stop(f, rep->stopped);
		tell_size(f);
		ask_again(f, f->at);
	}
}

static bool continues_root(const struct msg_job_signal_req *sig)
{
	return sig->signo == SIGCONT && sig->whom != JOB_TO_OTHERS;
}

static bool will_continue(const struct follow *f)
{
	const struct kept_signal *k;

	DL_FOREACH(f->signals, k)
		if (continues_root(&k->req))
			return true;
	return false;
}

static void read_more(struct follow *f)
{
	struct msg_job_read_req req = { .job = f->job, .out_off = f->out.off, .err_off = f->err.off, .stopped = f->stopped_by, .settings = f->settings };

	if (f->reading || follow_is_writing(f) || !f->conn || !rpc_conn_is_up(f->conn))
		return;
	f->reading = true;
	f->is_old = will_continue(f);
	if (rpc_call(f->conn, MSG_job_read, &req, 0, got_news, f)) {
		f->reading = false;
		look_later(f, f->at);
	}
}

static void written(void *ctx)
{
	read_more(ctx);
}

/* ---- input ---- */

static void poll_input(struct input *in);

static void on_write_again(uv_timer_t *t)
{
	write_more(t->data);
}

static void wrote(void *ctx, int status, const void *msg)
{
	const struct msg_job_write_rep *rep = msg;
	struct input *in = ctx;
	uint64_t taken;

	if (status == -ECANCELED)
		return;
	in->writing = false;
	/* A job that is moving takes nothing, and the move may be called off. */
	uv_timer_start(&in->retry, on_write_again, RETRY_MS, 0);
	if (status)
		return;
	if (in->is_adopted) {
		in->is_adopted = false;
		in->off = rep->off;
		return;
	}
	taken = rep->off - in->off;
	if (rep->flags & JOB_BROKEN)
		in->done = true;
	if (rep->off < in->off || taken > in->len)
		return;
	memmove(in->buf, in->buf + taken, in->len - taken);
	in->len -= taken;
	in->off += taken;
	if (in->eof_sent && in->len == 0)
		in->done = true;
	if (taken || in->done) {
		uv_timer_stop(&in->retry);
		write_more(in);
	}
}

static void write_more(struct input *in)
{
	struct follow *f = in->f;
	struct msg_job_write_req req = {
		.job = f->job, .off = in->off, .eof = in->eof, .data = { in->buf, (uint32_t)in->len }, .typed = in->which == JOB_TYPED
	};

	if (in->done || in->writing || f->start || !f->conn || !rpc_conn_is_up(f->conn))
		return;
	if (in->len == 0 && !in->eof) {
		poll_input(in);
		return;
	}
	in->writing = rpc_call(f->conn, MSG_job_write, &req, 0, wrote, in) == 0;
	in->eof_sent = in->eof;
}

static void take_input(struct input *in)
{
	ssize_t n = replay_read(&in->replay, in->fd, in->buf, sizeof(in->buf));

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n > 0)
		in->len = (size_t)n;
	else
		in->eof = true;
	if (in->polled)
		uv_poll_stop(&in->poll);
	write_more(in);
}

static void input_ready(uv_poll_t *p, int status, int events)
{
	(void)status;
	(void)events;
	take_input(p->data);
}

/* A plain file cannot be polled, and is always ready. */
static void poll_input(struct input *in)
{
	if (in->fd < 0)
		return;
	if (replay_has_pending(&in->replay) || (!in->polled && stdio_poll_init(in->f->conf.loop, &in->poll, in->fd, EPOLLIN))) {
		take_input(in);
		return;
	}
	in->polled = true;
	in->poll.data = in;
	uv_poll_start(&in->poll, UV_READABLE, input_ready);
}

/* ---- signals ---- */

static void pass_signals(struct follow *f);

static void on_sig_retry(uv_timer_t *t)
{
	pass_signals(t->data);
}

static void signalled(void *ctx, int status, const void *rep)
{
	struct follow *f = ctx;
	struct kept_signal *k = f->signals;

	(void)rep;
	f->signalling = false;
	/* An older cfs-job knows only the root and its whole group. */
	if (status == -EINVAL && (k->req.whom == JOB_TO_MEMBERS || k->req.whom == JOB_TO_ROOT_OR_GROUP)) {
		k->req.whom = JOB_TO_GROUP;
		pass_signals(f);
		return;
	}
	/* Whom it would have reached is gone, or another user's by now, or there is no such signal. */
	if (status == 0 || status == -ESRCH || status == -EINVAL || status == -EPERM) {
		DL_DELETE(f->signals, k);
		free(k);
		pass_signals(f);
	} else {
		uv_timer_start(&f->sig_retry, on_sig_retry, RETRY_MS, 0);
	}
}

static void pass_signals(struct follow *f)
{
	struct kept_signal *k = f->signals;

	if (!k || f->signalling)
		return;
	k->req.job = f->job;
	if (!f->start && f->conn && !rpc_call(f->conn, MSG_job_signal, &k->req, 2000, signalled, f))
		f->signalling = true;
	else
		uv_timer_start(&f->sig_retry, on_sig_retry, RETRY_MS, 0);
}

void follow_signal(struct follow *f, const struct msg_job_signal_req *sig)
{
	struct kept_signal *k = malloc(sizeof(*k));

	if (!k)
		return;
	k->req = *sig;
	DL_APPEND(f->signals, k);
	if (f->hooks && sig->whom != JOB_TO_OTHERS)
		f->hooks->signalled(f->hooks_ctx, (int)sig->signo);
	if (continues_root(sig)) {
		f->is_old = true;
		f->stopped_by = 0;
	}
	pass_signals(f);
}

/* ---- beginning and end ---- */

static void started(void *ctx, int status, const void *msg)
{
	const struct msg_job_start_rep *rep = msg;
	struct follow *f = ctx;

	if (status || rep->error) {
		report_start(f, status, rep);
		return;
	}
	snprintf(f->job, sizeof(f->job), "%s", rep->job);
	f->start = NULL;
	report_start(f, 0, rep);
	exchange(f);
}

static void started_with_addresses(void *ctx, int status, const void *msg)
{
	const struct msg_job_start_ip_rep *rep = msg;

	started(ctx, status, status ? NULL : &(struct msg_job_start_rep){ rep->error, rep->reason, rep->job, rep->cpid });
}

static int send_start_with_addresses(struct follow *f)
{
	struct wire_writer w;
	int e;

	wire_writer_init(&w);
	w.level = (*f->conf.config)->level;
	e = msg_info(MSG_job_start)->encode_req(&w, f->start);
	if (!e)
		e = rpc_call(f->conn, MSG_job_start_ip, &(struct msg_job_start_ip_req){ f->addresses, { w.buf, (uint32_t)w.len } }, 2 * START_MS,
			     started_with_addresses, f);
	wire_writer_release(&w);
	return e;
}

static void started_supervised(void *ctx, int status, const void *msg)
{
	const struct msg_job_start_supervised_rep *rep = msg;
	struct follow *f = ctx;

	if (!status && rep->allowed.len)
		f->hooks->allowed(f->hooks_ctx, &rep->allowed);
	if (status == -ENOSYS)
		started(ctx, 0, &(struct msg_job_start_rep){ wire_status_from_errno(-ECANCELED),
							     "the node's CFS is too old for --restart: upgrade it, or choose another node" });
	else if (status != -ECANCELED)
		started(ctx, status, status ? NULL : &(struct msg_job_start_rep){ rep->error, rep->reason, rep->job, rep->cpid });
}

static void send_start(struct follow *f)
{
	int e = f->supervised ? rpc_call(f->conn, MSG_job_start_supervised, f->supervised, 2 * START_MS, started_supervised, f) :
		f->addresses ? send_start_with_addresses(f) : rpc_call(f->conn, MSG_job_start, f->start, START_MS, started, f);

	f->start_by = 0;
	if (e)
		started(f, e, NULL);
}

struct follow *follow_new(const struct follow_conf *conf)
{
	struct follow *f = calloc(1, sizeof(*f));

	if (!f)
		return NULL;
	f->conf = *conf;
	uv_timer_init(conf->loop, &f->retry);
	uv_timer_init(conf->loop, &f->sig_retry);
	uv_timer_init(conf->loop, &f->ping);
	f->retry.data = f->sig_retry.data = f->ping.data = f;
	for (enum job_input i = 0; i < JOB_INPUTS; i++) {
		uv_timer_init(conf->loop, &f->in[i].retry);
		f->in[i].retry.data = &f->in[i];
		f->in[i].f = f;
		f->in[i].which = i;
		f->in[i].fd = i == JOB_TYPED ? conf->typed : conf->fd[0];
	}
	stdio_output_init(&f->out, conf->loop, conf->fd[1], written, f);
	stdio_output_init(&f->err, conf->loop, conf->fd[2], written, f);
	stdio_output_init(&f->screen, conf->loop, conf->screen, written, f);
	return f;
}

bool follow_is_emptied(const struct follow *f)
{
	return f->emptied;
}

void follow_forget_fd(struct follow *f, int fd)
{
	bool waited = follow_is_writing(f);

	if (f->in[JOB_STDIN].fd == fd)
		end_input(&f->in[JOB_STDIN]);
	if (f->out.fd == fd)
		stdio_output_forget(&f->out);
	if (f->err.fd == fd)
		stdio_output_forget(&f->err);
	if (f->screen.fd == fd)
		stdio_output_forget(&f->screen);
	/* No read is under way while output waits for its descriptor. */
	if (waited)
		read_more(f);
}

void follow_want_addresses(struct follow *f, const char *addresses)
{
	f->addresses = addresses;
}

void follow_start(struct follow *f, uint32_t node, const struct msg_job_start_req *start)
{
	f->start = start;
	f->start_by = uv_now(f->conf.loop) + START_MS;
	look_at(f, node);
}

void follow_job(struct follow *f, uint32_t node, const char *job)
{
	snprintf(f->job, sizeof(f->job), "%s", job);
	look_at(f, node);
}

/* ---- for a supervisor ---- */

void follow_supervise(struct follow *f, const struct follow_supervision *hooks, void *ctx, bool replays)
{
	f->hooks = hooks;
	f->hooks_ctx = ctx;
	if (replays)
		replay_init(&f->in[JOB_STDIN].replay, f->in[JOB_STDIN].fd);
}

void follow_start_supervised(struct follow *f, uint32_t node, const struct msg_job_start_req *start,
			     const struct msg_job_start_supervised_req *request)
{
	struct kept_signal *k, *next;

	DL_FOREACH_SAFE(f->signals, k, next)
		free(k);
	f->signals = NULL;
	for (struct input *in = f->in; in < f->in + JOB_INPUTS; in++) {
		in->eof = in->eof_sent = in->done = in->is_adopted = false;
		in->off = in->len = 0;
		replay_rewind(&in->replay, in->fd);
	}
	f->out.off = f->err.off = 0;
	/* The last job may have left the terminal in raw mode. */
	if (f->supervised && f->conf.events->settings)
		f->conf.events->settings(f->conf.ctx, &start->settings);
	f->supervised = request;
	follow_start(f, node, start);
}

void follow_adopt(struct follow *f, uint32_t node, const char *job)
{
	f->out.off = f->err.off = JOB_CONTINUE;
	f->in[JOB_STDIN].is_adopted = true;
	follow_job(f, node, job);
}

uint32_t follow_node(const struct follow *f)
{
	return f->at;
}

bool follow_is_writing(const struct follow *f)
{
	return stdio_output_is_busy(&f->out) || stdio_output_is_busy(&f->err) || stdio_output_is_busy(&f->screen);
}

const char *follow_restart_obstacle(const struct follow *f)
{
	_Static_assert(REPLAY_MAX_MIB == 16, "the message names the limit");
	if (f->in[JOB_STDIN].replay.mode == REPLAY_OVERFLOW)
		return "it has taken more than 16 MiB from a pipe, which cannot be repeated: give it a file as input";
	if (f->hung_up)
		return "its terminal is closed";
	return f->out.off == JOB_UNREAD || f->err.off == JOB_UNREAD ? "its output cannot be written" : NULL;
}

void follow_drop_job(struct follow *f)
{
	conn_drop(f);
	uv_timer_stop(&f->retry);
	f->start = NULL;
	for (int i = 0; i < JOB_INPUTS; i++)
		if (f->in[i].polled)
			uv_poll_stop(&f->in[i].poll);
	f->is_old = false;
	note_stop(f, 0);
}

void follow_accept_end(struct follow *f)
{
	f->hooks = NULL;
	read_more(f);
}

void follow_end(struct follow *f, int status)
{
	f->status = status;
	f->conf.events->group_ended(f->conf.ctx);
	ended(f, 0, NULL);
}
