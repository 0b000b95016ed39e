/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/transfer.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/client/doors.h"
#include "cluster/config/config_stripe.h"
#include "cluster/config/times.h"
#include "common/cleanup.h"
#include "common/mailbox.h"
#include "common/process/handle.h"
#include "common/worker.h"

enum {
	THREAD_BYTES_MIN = 256 << 10, /* Fewer bytes cost less than waking two threads. */
	TICK_MS = 100,
	PING_MS = 300, /* TCP notices a dead machine only while it has something to send. */
	POST_AGAIN_US = 1000,
	/*
	 * Puts that shared the link would all arrive at once, and leave it idle while they are
	 * replicated. So they take turns. A node that is slow to take one holds a turn only so
	 * long.
	 */
	TURNS = 2,
	TURN_MS = 2000,
};

/* An event loop with connections to nodes. It is the caller's, or that of a thread. */
struct sender {
	struct rpc *rpc;
	struct peers *peers;
	uv_timer_t timer;
	struct transfer *waiting; /* for an answer */
	/* Only for a thread: */
	struct mailbox *inbox, *outbox;
	const struct config *config;
	uv_loop_t loop;
	pthread_t thread;
};

struct transfers {
	struct sender *own;
	struct sender *threads[TRANSFER_THREADS_MAX];
	struct mailbox *results;
	struct transfer *puts; /* that have a turn, followed by those that wait for one */
	uv_timer_t turn_timer;
	struct peers_conf peers;
	struct transfer_threads conf;
};

struct transfer {
	struct sender *sender;
	const struct config *config;
	uint32_t node;
	struct object_request rq;
	atomic_uint refs;
	atomic_bool is_sent, is_cancelled;
	pthread_mutex_t data_lock; /* The sender holds it while it reads rq.data. */
	/* The caller's: */
	transfer_done done;
	void *ctx;
	struct transfer **handle;
	struct transfers *all;
	bool takes_turn; /* constant */
	bool is_in_line;
	uint64_t turn_ends_ms; /* 0: it has not begun */
	struct transfer *line_prev, *line_next;
	/* The sender's, which hands `result` over when it sets `has_ended`: */
	struct transfer_result result;
	bool has_ended;
	uint64_t pinged_ms;
	struct transfer *prev, *next;
};

static void unref(struct transfer *t)
{
	if (atomic_fetch_sub(&t->refs, 1) > 1)
		return;
	config_unref(t->config);
	pthread_mutex_destroy(&t->data_lock);
	free(t->result.block);
	free(t);
}

/* Without a mailbox both sides are the same thread. A lost message would hang its receiver. */
static void post(struct mailbox *to, mailbox_fn fn, void *arg)
{
	if (!to)
		fn(arg);
	while (to && mailbox_post(to, fn, arg) < 0)
		usleep(POST_AGAIN_US);
}

/* ---- the caller's side ---- */

static void begin(void *arg);

static void hand_to_sender(struct transfer *t)
{
	t->refs++;
	post(t->sender->inbox, begin, t);
}

static void on_turn_timer(uv_timer_t *timer);

static void give_turns(struct transfers *all)
{
	const uint64_t now_ms = uv_now(all->turn_timer.loop);
	struct transfer *t = all->puts;

	for (int i = 0; t && i < TURNS; i++, t = t->line_next) {
		if (t->turn_ends_ms)
			continue;
		t->turn_ends_ms = now_ms + TURN_MS;
		hand_to_sender(t);
	}
	if (t)
		uv_timer_start(&all->turn_timer, on_turn_timer,
			       MAX(all->puts->turn_ends_ms, now_ms) - now_ms, 0);
	else
		uv_timer_stop(&all->turn_timer);
}

static void leave_line(struct transfer *t)
{
	if (!t->is_in_line)
		return;
	t->is_in_line = false;
	DL_DELETE2(t->all->puts, t, line_prev, line_next);
	give_turns(t->all);
}

static void on_turn_timer(uv_timer_t *timer)
{
	leave_line(((struct transfers *)timer->data)->puts);
}

static void note_arrival(void *arg)
{
	leave_line(arg);
	unref(arg);
}

static void deliver(void *arg)
{
	struct transfer *t = arg;

	leave_line(t);
	if (!t->is_cancelled) {
		*t->handle = NULL;
		atomic_fetch_sub(&t->refs, 1);
		t->done(t->ctx, &t->result);
	}
	unref(t);
}

void transfer_cancel(struct transfer **handle)
{
	struct transfer *t = TAKE_PTR(*handle);

	if (!t)
		return;
	pthread_mutex_lock(&t->data_lock);
	t->is_cancelled = true;
	pthread_mutex_unlock(&t->data_lock);
	leave_line(t);
	unref(t);
}

bool transfer_is_sent(const struct transfer *t)
{
	return t->is_sent;
}

/* ---- the sender's side ---- */

static void end(struct transfer *t, int status, bool is_node_lost)
{
	if (t->has_ended)
		return;
	t->has_ended = true;
	t->result.status = status;
	t->result.is_node_lost = is_node_lost;
	t->refs++;
	post(t->sender->outbox, deliver, t);
}

static bool lists_damage(const struct transfer *t)
{
	const struct config_fs *volume = config_fs_by_id(t->config, t->rq.place);

	return t->rq.verb == OBJECT_LIST && t->rq.wants_sizes && volume && volume->stripe &&
	       t->config->level >= CONFIG_TWINS_LEVEL;
}

static struct wire_blob names_of(const struct transfer *t, const void *rep)
{
	return lists_damage(t) ? ((const struct msg_shard_list_rep *)rep)->names :
				 ((const struct msg_object_list_rep *)rep)->names;
}

static void answered(void *ctx, int status, const void *rep)
{
	struct transfer *t = ctx;
	struct transfer_result *result = &t->result;
	const enum object_verb verb = t->rq.verb;

	DL_DELETE(t->sender->waiting, t);
	if (!status && !t->has_ended && (verb == OBJECT_GET || verb == OBJECT_LIST)) {
		result->data = verb == OBJECT_GET ? ((const struct msg_object_get_rep *)rep)->data :
						    names_of(t, rep);
		result->block = rpc_take_reply_block(t->sender->rpc);
		if (t->rq.ret_hash)
			result->hash = object_hash(result->data.p, result->data.len);
	}
	end(t, status, false);
	unref(t);
}

static int send_request(struct transfer *t, struct rpc_conn *conn)
{
	const struct object_request *rq = &t->rq;
	const struct config_fs *volume = config_fs_by_id(t->config, rq->place);
	const struct wire_ophdr h = { .fs = rq->place, .epoch = volume ? volume->epoch : 0 };
	const struct {
		enum msg_type type;
		const void *req;
	} messages[] = {
		[OBJECT_PUT] = { MSG_object_put,
				 &(struct msg_object_put_req){ h, rq->name.text, rq->data } },
		[OBJECT_GET] = { MSG_object_get, &(struct msg_object_get_req){ h.fs, rq->name.text,
									       rq->off, rq->len } },
		[OBJECT_DELETE] = { MSG_object_delete,
				    &(struct msg_object_delete_req){ h, rq->data } },
		[OBJECT_LIST] = { MSG_object_list,
				  &(struct msg_object_list_req){ h, rq->name.text } },
	};
	LOCK_SCOPE(&t->data_lock);

	if (t->is_cancelled)
		return -ECANCELED;
	if (rq->verb == OBJECT_PUT && rq->ret_hash)
		t->result.hash = object_hash(rq->data.p, rq->data.len);
	if (lists_damage(t))
		return rpc_call(conn, MSG_shard_list,
				&(struct msg_shard_list_req){ h.fs, h.epoch, rq->name.text },
				TRANSFER_ANSWER_MS, answered, t);
	return rpc_call(conn, messages[rq->verb].type, messages[rq->verb].req, TRANSFER_ANSWER_MS,
			answered, t);
}

static void ignore_answer(void *ctx, int status, const void *rep)
{
	(void)ctx, (void)status, (void)rep;
}

static void check_silence(void *ctx, int status, struct rpc_conn *conn)
{
	struct transfer *t = ctx;
	const uint64_t now_ms = uv_now(t->sender->timer.loop);

	if (!status && !t->has_ended) {
		const uint32_t silence_ms = rpc_conn_silence(conn);

		if (silence_ms >= TIME_BULK_SILENT_MS && silence_ms != UINT32_MAX) {
			end(t, -EHOSTUNREACH, true);
		} else if (now_ms >= t->pinged_ms + PING_MS) {
			t->pinged_ms = now_ms;
			rpc_call(conn, MSG_ping, &(struct msg_ping_req){ 0 }, TRANSFER_ANSWER_MS,
				 ignore_answer, NULL);
		}
	}
	unref(t);
}

static void with_connection(struct transfer *t, peers_done done)
{
	peers_get(t->sender->peers, config_node_by_id(t->config, t->node), done, t);
}

static void watch_waiting(uv_timer_t *timer)
{
	struct sender *s = timer->data;
	struct transfer *t;

	DL_FOREACH(s->waiting, t) {
		if (t->has_ended || t->is_cancelled)
			continue;
		t->refs++;
		with_connection(t, check_silence);
	}
	if (!s->waiting)
		uv_timer_stop(timer);
}

static void arrived(void *ctx, int status, const void *rep)
{
	struct transfer *t = ctx;

	(void)status, (void)rep;
	post(t->sender->outbox, note_arrival, t);
}

/* The node answers a ping as soon as it has received everything before it. */
static void await_arrival(struct transfer *t, struct rpc_conn *conn)
{
	t->refs++;
	if (rpc_call(conn, MSG_ping, &(struct msg_ping_req){ 0 }, TRANSFER_ANSWER_MS, arrived, t))
		arrived(t, 0, NULL);
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct transfer *t = ctx;
	struct sender *s = t->sender;

	if (status || send_request(t, conn)) {
		end(t, -EHOSTUNREACH, true);
		unref(t);
		return;
	}
	if (t->takes_turn)
		await_arrival(t, conn);
	t->is_sent = true;
	t->pinged_ms = uv_now(s->timer.loop);
	DL_APPEND(s->waiting, t);
	if (!uv_is_active((uv_handle_t *)&s->timer))
		uv_timer_start(&s->timer, watch_waiting, TICK_MS, TICK_MS);
}

static void begin(void *arg)
{
	struct transfer *t = arg;
	struct sender *s = t->sender;

	if (s->inbox && s->config != t->config) {
		config_set(&s->config, t->config);
		doors_guard(s->rpc, &s->config);
	}
	with_connection(t, connected);
}

/* ---- threads ---- */

static void *run_thread(void *arg)
{
	struct sender *s = arg;

	pthread_setname_np(pthread_self(), "transfer");
	uv_run(&s->loop, UV_RUN_DEFAULT);
	return NULL;
}

/* The loop ends when these have closed. */
static void close_handles(void *arg)
{
	struct sender *s = arg;

	peers_free(s->peers);
	if (s->rpc)
		rpc_free(s->rpc);
	uv_close((uv_handle_t *)&s->timer, NULL);
	mailbox_free(s->inbox);
}

static void free_thread(struct sender *s)
{
	uv_loop_close(&s->loop);
	config_unref(s->config);
	free(s);
}

static int open_handles(const struct transfers *all, struct sender *s)
{
	struct peers_conf peers = all->peers;
	int r = rpc_new(&s->loop, all->conf.self, all->conf.tls, &s->rpc);

	if (r < 0)
		return r;
	rpc_use_rdma(s->rpc, all->conf.rdma);
	peers.rpc = s->rpc;
	return peers_new(&peers, &s->peers) ?: mailbox_new(&s->loop, &s->inbox);
}

/* NULL if the system has no room for a thread. */
static struct sender *start_thread(struct transfers *all)
{
	struct sender *s = calloc(1, sizeof(*s));

	if (!s || (!all->results && mailbox_new(rpc_loop(all->own->rpc), &all->results) < 0) ||
	    uv_loop_init(&s->loop) < 0) {
		free(s);
		return NULL;
	}
	s->outbox = all->results;
	uv_timer_init(&s->loop, &s->timer);
	s->timer.data = s;
	if (!open_handles(all, s) && !worker_start_plain(run_thread, s, &s->thread))
		return s;
	close_handles(s);
	uv_run(&s->loop, UV_RUN_DEFAULT);
	free_thread(s);
	return NULL;
}

static struct sender *sender_for(struct transfers *all, uint32_t node,
				 const struct object_request *rq)
{
	struct sender **thread;

	if (!all->conf.nr || MAX(rq->data.len, rq->len) < THREAD_BYTES_MIN)
		return all->own;
	thread = &all->threads[node % all->conf.nr];
	if (!*thread)
		*thread = start_thread(all);
	return *thread ?: all->own;
}

int transfer_start(struct transfers *all, const struct config *c, uint32_t node,
		   const struct object_request *rq, transfer_done done, void *ctx,
		   struct transfer **handle)
{
	struct transfer *t = malloc(sizeof(*t));

	if (!t)
		return -ENOMEM;
	*t = (struct transfer){ .sender = sender_for(all, node, rq),
				.config = config_ref(c),
				.node = node,
				.rq = *rq,
				.refs = 1,
				.all = all,
				.data_lock = PTHREAD_MUTEX_INITIALIZER,
				.done = done,
				.ctx = ctx,
				.handle = handle };
	*handle = t;
	t->is_in_line = t->takes_turn = rq->verb == OBJECT_PUT && t->sender != all->own;
	if (t->takes_turn) {
		DL_APPEND2(all->puts, t, line_prev, line_next);
		give_turns(all);
	} else {
		hand_to_sender(t);
	}
	return 0;
}

/* ---- life ---- */

int transfers_new(const struct peers_conf *peers, const struct transfer_threads *threads,
		  struct transfers **ret_transfers)
{
	_cleanup_free_ struct transfers *all = malloc(sizeof(*all));
	_cleanup_free_ struct sender *own = calloc(1, sizeof(*own));
	const int r = all && own ? peers_new(peers, &own->peers) : -ENOMEM;

	if (r < 0)
		return r;
	own->rpc = peers->rpc;
	uv_timer_init(rpc_loop(own->rpc), &own->timer);
	own->timer.data = own;
	*all = (struct transfers){ .own = TAKE_PTR(own), .peers = *peers, .conf = *threads };
	all->conf.nr = MIN(threads->nr, TRANSFER_THREADS_MAX);
	uv_timer_init(rpc_loop(peers->rpc), &all->turn_timer);
	all->turn_timer.data = all;
	*ret_transfers = TAKE_PTR(all);
	return 0;
}

void transfers_free(struct transfers *all)
{
	if (!all)
		return;
	for (struct sender **s = all->threads; s < all->threads + TRANSFER_THREADS_MAX; s++) {
		if (!*s)
			continue;
		post((*s)->inbox, close_handles, *s);
		pthread_join((*s)->thread, NULL);
		free_thread(*s);
	}
	mailbox_free(all->results);
	peers_free(all->own->peers);
	uv_close((uv_handle_t *)&all->own->timer, handle_free_owner);
	uv_close((uv_handle_t *)&all->turn_timer, handle_free_owner);
}

struct peers *transfers_peers(const struct transfers *all)
{
	return all->own->peers;
}
