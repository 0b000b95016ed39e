/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_client.h"

#include <errno.h>
#include <utlist.h>

#include "cfsd/tier/s3_thread.h"
#include "common/cleanup.h"
#include "common/process/handle.h"

/* For each tier, so that one that hangs does not keep the others from working. */
enum { CALLS_MAX = 128 };

struct pending {
	struct s3_transfer transfer; /* first */
	struct pending *prev, *next;
	s3_done done;
	void *ctx;
};

struct s3_client {
	uv_async_t ended;
	struct s3_thread *thread;
	struct pending *calls;
};

static void pending_free(struct pending *p)
{
	s3_call_release(&p->transfer.call);
	free(p);
}

static void finish(struct s3_client *client, struct pending *p, const struct s3_outcome *outcome)
{
	DL_DELETE(client->calls, p);
	p->done(p->ctx, outcome);
	pending_free(p);
}

static void on_ended(uv_async_t *async)
{
	struct s3_client *client = async->data;

	for (struct s3_transfer *x; client->thread && (x = s3_thread_take(client->thread));)
		finish(client, (struct pending *)x, &x->call.outcome);
}

int s3_client_new(uv_loop_t *loop, struct s3_client **ret_client)
{
	_cleanup_free_ struct s3_client *client = calloc(1, sizeof(*client));
	const int r = client ? uv_async_init(loop, &client->ended, on_ended) : -ENOMEM;

	if (r < 0)
		return r;
	client->ended.data = client;
	*ret_client = TAKE_PTR(client);
	return 0;
}

void s3_client_free(struct s3_client *client)
{
	if (!client)
		return;
	s3_thread_free(TAKE_PTR(client->thread));
	uv_close((uv_handle_t *)&client->ended, handle_free_owner);
	for (struct pending *p = client->calls, *next; p; p = next) {
		next = p->next;
		finish(client, p, &(struct s3_outcome){ -ECANCELED });
	}
}

static bool is_crowded(const struct s3_client *client, uint32_t tier)
{
	unsigned nr = 0;

	for (const struct pending *p = client->calls; p; p = p->next)
		nr += p->transfer.call.tier.id == tier;
	return nr >= CALLS_MAX;
}

int s3_client_call(struct s3_client *client, const struct config_tier *t,
		   const struct object_request *rq, s3_done done, void *ctx)
{
	struct pending *p;
	int r;

	if (uv_is_closing((uv_handle_t *)&client->ended))
		return -ECANCELED;
	if (is_crowded(client, t->id))
		return -EAGAIN;
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	r = s3_call_init(&p->transfer.call, t, rq);
	if (!r && !client->thread)
		r = s3_thread_new(&client->ended, &client->thread);
	if (r < 0) {
		pending_free(p);
		return r;
	}
	p->done = done;
	p->ctx = ctx;
	DL_APPEND(client->calls, p);
	s3_thread_add(client->thread, &p->transfer);
	return 0;
}
