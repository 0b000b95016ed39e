/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/forwarder.h"

#include <unistd.h>

#include "cluster/client/doors.h"

enum { BATCH_BYTES = 192 << 10, BACKLOG_MAX = 16 << 20 };

int forwarder_init(struct forwarder *f, const char *state_dir, const char *run_dir,
		   const char *name)
{
	int r = forward_record_read(state_dir, name, &f->rec);

	f->client.state_dir = state_dir;
	f->run_dir = run_dir;
	r = r ? r : uv_loop_init(&f->loop);
	r = r ? r : node_client_load(&f->client);
	r = r ? r : node_client_recall(&f->client);
	return r ? r : node_client_open(&f->client, &f->loop);
}

static void step_waits(uv_poll_t *poll, int status, int events)
{
	struct forwarder *f = poll->data;

	(void)status;
	(void)events;
	steps_serve(FORWARDER_LISTENER_FD, f->on_step, f->ctx);
}

int forwarder_run(struct forwarder *f, steps_fn on_step, void *ctx)
{
	int r = uv_poll_init(&f->loop, &f->listener, FORWARDER_LISTENER_FD);

	f->on_step = on_step;
	f->ctx = ctx;
	f->listener.data = f;
	r = r ? r : uv_poll_start(&f->listener, UV_READABLE, step_waits);
	return r ? r : uv_run(&f->loop, UV_RUN_DEFAULT);
}

void forwarder_refresh(struct forwarder *f)
{
	if (node_client_recall(&f->client) < 0)
		return;
	doors_guard(f->client.rpc, &f->client.config);
	rpc_check_gate(f->client.rpc);
}

void forwarder_exit(struct forwarder *f)
{
	char name[FORWARD_NAME_MAX];

	steps_unlink(f->run_dir, forward_record_name(&f->rec, name));
	forward_record_remove(f->client.state_dir, &f->rec);
	rpc_free(f->client.rpc); /* sends the last replies */
	_exit(0);
}

void link_flush(struct link *link)
{
	const struct msg_forward_packets_req message = { wire_blob_of(&link->batch) };

	if (link->batch.err) {
		wire_writer_release(&link->batch);
		wire_writer_init(&link->batch);
	}
	if (link->batch.len && link->conn)
		rpc_send(link->conn, MSG_forward_packets, &message);
	link->batch.len = 0;
}

void link_add(struct link *link, const struct inet_packet *packet)
{
	if (!link->conn || rpc_conn_backlog(link->conn) > BACKLOG_MAX)
		return;
	inet_packet_put(&link->batch, packet);
	if (link->batch.len >= BATCH_BYTES)
		link_flush(link);
}

void link_each(const struct wire_blob *batch, inet_packet_fn fn, void *ctx)
{
	struct wire_reader r = wire_reader_of(batch);
	struct inet_packet packet;

	while (!inet_packet_get(&r, &packet))
		fn(ctx, &packet);
}
