/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/peers.h"

#include <errno.h>
#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/process/handle.h"

struct waiter {
	struct waiter *next;
	peers_done done;
	void *ctx;
};

struct peer {
	struct peers *owner;
	struct config_node node;
	struct rpc_conn *conn; /* NULL while it is queued */
	bool was_up;
	uint64_t used_ms;
	struct peer *prev, *next; /* in the queue */
	struct waiter *waiters; /* while it connects, or has failed and its `down` is yet to come */
	UT_hash_handle hh;
};

struct peers {
	struct peers_conf conf;
	struct peer *by_id;
	struct peer *queue; /* these wait for their turn to connect */
	unsigned nr_dialling, nr_up;
	uv_timer_t timer;
	bool closing;
};

int peers_new(const struct peers_conf *conf, struct peers **ret_peers)
{
	struct peers *ps = calloc(1, sizeof(*ps));

	if (!ps)
		return -ENOMEM;
	ps->conf = *conf;
	ps->conf.idle_ms = conf->idle_ms ?: PEERS_IDLE_MS;
	uv_timer_init(rpc_loop(conf->rpc), &ps->timer);
	uv_unref((uv_handle_t *)&ps->timer);
	ps->timer.data = ps;
	*ret_peers = ps;
	return 0;
}

static void tell(struct peer *p, int status)
{
	struct waiter *list = TAKE_PTR(p->waiters), *w, *tmp;

	LL_FOREACH_SAFE(list, w, tmp) {
		w->done(w->ctx, status, status ? NULL : p->conn);
		free(w);
	}
}

static void peer_forget(struct peer *p, int err)
{
	HASH_DEL(p->owner->by_id, p);
	tell(p, err);
	free(p);
}

static void peer_lose(struct peer *p, int err)
{
	const struct peers_conf *conf = &p->owner->conf;
	uint32_t id = p->node.id;

	peer_forget(p, err);
	if (conf->lost)
		conf->lost(conf->ctx, id, err);
}

static int peer_dial(struct peer *p);

static void dial_queued(struct peers *ps)
{
	while (!ps->closing && ps->queue && ps->nr_dialling < PEERS_DIALS_MAX) {
		struct peer *p = ps->queue;
		int r;

		DL_DELETE(ps->queue, p);
		r = peer_dial(p);
		if (r < 0)
			peer_lose(p, r);
	}
}

static bool is_in_use(const struct peer *p)
{
	const struct peers_conf *conf = &p->owner->conf;

	return !p->was_up || !rpc_conn_is_idle(p->conn) || (conf->is_needed && conf->is_needed(conf->ctx, p->node.id));
}

static void close_unused(uv_timer_t *timer)
{
	uint64_t now = uv_now(timer->loop);
	struct peers *ps = timer->data;
	struct peer *p, *tmp;

	HASH_ITER(hh, ps->by_id, p, tmp) {
		if (is_in_use(p)) {
			p->used_ms = now;
		} else if (ps->nr_up > PEERS_KEPT_MAX || now - p->used_ms >= ps->conf.idle_ms) {
			ps->nr_up--;
			rpc_conn_close(p->conn);
			peer_forget(p, -ECANCELED);
		}
	}
	if (!ps->nr_up)
		uv_timer_stop(timer);
}

static void peer_up(void *ctx, struct rpc_conn *conn)
{
	struct peer *p = ctx;
	struct peers *ps = p->owner;

	(void)conn;
	p->was_up = true;
	p->used_ms = uv_now(ps->timer.loop);
	ps->nr_dialling--;
	if (++ps->nr_up > PEERS_KEPT_MAX)
		uv_timer_start(&ps->timer, close_unused, 0, ps->conf.idle_ms);
	else if (!uv_is_active((uv_handle_t *)&ps->timer))
		uv_timer_start(&ps->timer, close_unused, ps->conf.idle_ms, ps->conf.idle_ms);
	tell(p, 0);
	dial_queued(ps);
}

static void peer_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct peer *p = ctx;
	struct peers *ps = p->owner;

	(void)conn;
	if (p->was_up)
		ps->nr_up--;
	else
		ps->nr_dialling--;
	/* These asked when it had failed already, so they get a new one, unless `lost` is about to end what they are doing. */
	if (p->was_up && p->waiters && !ps->conf.lost && peer_dial(p) == 0)
		return;
	peer_lose(p, err);
	dial_queued(ps);
}

static int peer_dial(struct peer *p)
{
	static const struct rpc_conn_events events = { peer_up, peer_down };
	const struct peers_conf *conf = &p->owner->conf;
	const uint16_t port = (uint16_t)(p->node.port + conf->port_offset);
	int r = p->node.id && p->node.id == conf->local_node ?
			rpc_connect_local(conf->rpc, RPC_LOCAL_DIR, p->node.host, port, conf->connect_ms, &events, p, &p->conn) :
			rpc_connect(conf->rpc, p->node.host, port, conf->connect_ms, &events, p, &p->conn);

	p->was_up = false;
	p->owner->nr_dialling += !r;
	if (!r && p->node.id)
		rpc_conn_expect(p->conn, p->node.id);
	if (!r && conf->is_patient)
		rpc_conn_be_patient(p->conn);
	return r;
}

static int peer_of(struct peers *ps, const struct config_node *node, struct peer **ret_peer)
{
	struct peer *p;
	int r;

	HASH_FIND(hh, ps->by_id, &node->id, sizeof(node->id), p);
	if (!p) {
		p = malloc(sizeof(*p));
		if (!p)
			return -ENOMEM;
		*p = (struct peer){ .owner = ps, .node = *node };
		if (ps->nr_dialling >= PEERS_DIALS_MAX) {
			DL_APPEND(ps->queue, p);
		} else if ((r = peer_dial(p)) < 0) {
			free(p);
			return r;
		}
		HASH_ADD(hh, ps->by_id, node.id, sizeof(node->id), p);
	}
	*ret_peer = p;
	return 0;
}

void peers_get(struct peers *ps, const struct config_node *node, peers_done done, void *ctx)
{
	struct peer *p = NULL;
	struct waiter *w;
	int r = ps->closing ? -ECANCELED : node ? peer_of(ps, node, &p) : -ENXIO;

	if (p && p->was_up && rpc_conn_is_up(p->conn)) {
		p->used_ms = uv_now(ps->timer.loop);
		done(ctx, 0, p->conn);
		return;
	}
	w = p ? malloc(sizeof(*w)) : NULL;
	if (!w) {
		done(ctx, p ? -ENOMEM : r, NULL);
		return;
	}
	*w = (struct waiter){ .done = done, .ctx = ctx };
	LL_APPEND(p->waiters, w);
}

void peers_free(struct peers *ps)
{
	struct peer *p, *tmp;

	if (!ps)
		return;
	ps->closing = true;
	HASH_ITER(hh, ps->by_id, p, tmp) {
		rpc_conn_close(p->conn);
		peer_forget(p, -ECANCELED);
	}
	uv_close((uv_handle_t *)&ps->timer, handle_free_owner);
}
