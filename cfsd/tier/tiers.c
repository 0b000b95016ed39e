/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/tiers.h"

#include <errno.h>

#include "cfsd/tier/s3_client.h"
#include "common/cleanup.h"

struct opened {
	const struct tiers *tiers;
	struct s3_client *client;
};

struct caller {
	const struct tiers *tiers;
	uint32_t tier;
	object_done done;
	void *ctx;
};

static int open_tiers(const struct tier_ops *ops, uv_loop_t *loop, void **ret_tiers)
{
	_cleanup_free_ struct opened *o = malloc(sizeof(*o));
	const int r = o ? s3_client_new(loop, &o->client) : -ENOMEM;

	if (r < 0)
		return r;
	o->tiers = (const struct tiers *)ops;
	*ret_tiers = TAKE_PTR(o);
	return 0;
}

static void close_tiers(void *tiers)
{
	_cleanup_free_ struct opened *o = tiers;

	if (o)
		s3_client_free(o->client);
}

static void ended(void *ctx, const struct s3_outcome *outcome)
{
	_cleanup_free_ struct caller *caller = ctx;

	if (*outcome->problem)
		caller->tiers->failed(caller->tiers->ctx, caller->tier, outcome->problem);
	caller->done(caller->ctx, outcome->status, outcome->result);
}

static int call(void *tiers, const struct config *c, const struct object_request *rq,
		object_done done, void *ctx)
{
	const struct config_tier *t = config_tier_by_id(c, rq->place & ~PLACE_TIER);
	struct caller *caller = t ? malloc(sizeof(*caller)) : NULL;
	struct opened *o = tiers;
	int r;

	if (!caller)
		return t ? -ENOMEM : -ENXIO;
	*caller = (struct caller){ o->tiers, t->id, done, ctx };
	r = s3_client_call(o->client, t, rq, ended, caller);
	if (r < 0)
		free(caller);
	return r;
}

void tiers_init(struct tiers *tiers, tier_failed failed, void *ctx)
{
	*tiers = (struct tiers){ { open_tiers, call, close_tiers }, failed, ctx };
}
