/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/event_outbox.h"

#include <errno.h>

#include "common/cleanup.h"

enum { OUTBOX_SIZE = 512, CONNECT_MS = 3000, RETRY_MS = 1000 };

static void post(struct event_outbox *o);

static const struct config_node *own_node(const struct event_outbox *o)
{
	return *o->conf.config ? config_node_by_id(*o->conf.config, o->conf.node) : NULL;
}

static void on_retry(uv_timer_t *timer)
{
	post(timer->data);
}

static void posted(void *ctx, int status, const void *rep)
{
	struct event_outbox *o = ctx;

	(void)rep;
	o->is_posting = false;
	if (!o->receiver)
		return;
	/* During an upgrade the receiver may be of an earlier release. */
	if (status && status != -ENOSYS) {
		uv_timer_start(&o->retry, on_retry, RETRY_MS, 0);
		return;
	}
	o->posted = o->posting;
	post(o);
}

static void encode_loss(const struct event_outbox *o, uint64_t count, struct wire_writer *w)
{
	const struct config_node *node = own_node(o);
	struct event_draft d;

	event_begin(&d, EVENT_LOST);
	event_add(&d, "node", node ? node->name : "");
	event_add_number(&d, "count", count);
	event_add(&d, "reason",
		  o->conf.port_offset == PORT_FILES ?
			  "cfsd did not accept the events in time" :
			  "cfs-migrated did not accept the events in time to run their hooks");
	event_encode(w, &d.event);
}

static int send_events(struct event_outbox *o, struct rpc_conn *conn)
{
	struct wire_writer w = { 0 };
	const uint64_t lost = event_ring_encode(&o->events, o->posted, OUTBOX_SIZE, &w);
	struct msg_events_post_req req;
	int r;

	o->posting = o->events.end;
	if (lost)
		encode_loss(o, lost, &w);
	req.events = wire_blob_of(&w);
	r = w.err ?: rpc_call(conn, MSG_events_post, &req, 0, posted, o);
	wire_writer_release(&w);
	return r;
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	if (!status)
		status = send_events(ctx, conn);
	if (status)
		posted(ctx, status, NULL);
}

static void post(struct event_outbox *o)
{
	if (o->is_posting || o->posted == o->events.end)
		return;
	o->is_posting = true;
	peers_get(o->receiver, own_node(o), connected, o);
}

int event_outbox_init(struct event_outbox *o, const struct event_outbox_conf *conf)
{
	const struct peers_conf peers = { conf->rpc, conf->port_offset, CONNECT_MS };

	*o = (struct event_outbox){ *conf, .events.size = OUTBOX_SIZE, .retry.data = o };
	return peers_new(&peers, &o->receiver) ?: uv_timer_init(conf->loop, &o->retry);
}

void event_outbox_add(struct event_outbox *o, const struct event *e)
{
	if (!o->receiver)
		return;
	event_ring_add(&o->events, e);
	post(o);
}

void event_outbox_release(struct event_outbox *o)
{
	peers_free(TAKE_PTR(o->receiver));
	uv_close((uv_handle_t *)&o->retry, NULL);
	event_ring_release(&o->events);
}
