/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Not libuv's thread pool: many unreachable peers would keep the disk's work waiting there. */
#include "wire/rdma/connector.h"

#include <errno.h>
#include <stdlib.h>

#include "common/worker.h"

struct connector {
	uv_async_t finished; /* first */
	pthread_t thread;
	struct rdma_queue_pair *queue_pair;
	struct wire_rdma_address peer;
	int status;
	rdma_connected done;
	void *ctx;
};

static void *run(void *arg)
{
	struct connector *c = arg;

	c->status = c->queue_pair->ops->connect(c->queue_pair, &c->peer);
	uv_async_send(&c->finished);
	return NULL;
}

static void free_connector(uv_handle_t *handle)
{
	free(handle);
}

static void on_finished(uv_async_t *handle)
{
	struct connector *c = (struct connector *)handle;

	pthread_join(c->thread, NULL);
	uv_close((uv_handle_t *)handle, free_connector);
	c->done(c->ctx, c->status);
}

int rdma_connect_start(uv_loop_t *loop, struct rdma_queue_pair *q,
		       const struct wire_rdma_address *peer, rdma_connected done, void *ctx)
{
	struct connector *c = malloc(sizeof(*c));
	int r;

	if (!c)
		return -ENOMEM;
	*c = (struct connector){ .queue_pair = q, .peer = *peer, .done = done, .ctx = ctx };
	r = uv_async_init(loop, &c->finished, on_finished);
	if (r) {
		free(c);
		return r;
	}
	r = worker_start_plain(run, c, &c->thread);
	if (r)
		uv_close((uv_handle_t *)&c->finished, free_connector);
	return r;
}
