/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The data volumes, and sizes and waits that fit files of a few pages and a run of seconds. */
#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/objects/job.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/config_tier.h"
#include "cluster/lease/spreader.h"
#include "common/array.h"
#include "fs/objects/translate.h"
#include "fs/ops/content.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/wraps.h"

enum { POOL_VOLUMES = 2, SMALLEST = 256, COLD_AFTER_S = 1, COLD_PPM = 400000 };

/* Each seed runs in a process of its own. */
static struct run *run;
static struct object_sizes sizes;
static uint64_t longest_quiet_ms, longest_pause_ms;

struct run *objects_run(void)
{
	return run;
}

/* Its primary is the node behind AFTER, and the other members follow that. */
static void add_volume(struct config *c, uint32_t after, uint8_t copies)
{
	struct config_fs *fs = config_add_fs(c, CONFIG_VOLUME_BASE + ++c->nr_volumes_made);

	snprintf(fs->name, sizeof(fs->name), CONFIG_ALL_VOLUMES "-%u", c->nr_volumes_made);
	strcpy(fs->parent, CONFIG_NO_PARENT);
	fs->is_data = true;
	fs->epoch = 1;
	fs->copies = copies;
	for (uint32_t i = 0; i < SIM_NODES; i++)
		if ((i + SIM_NODES - after) % SIM_NODES < copies)
			fs->members[fs->nr_members++] = i + 1;
	fs->server = fs->in_sync[fs->nr_in_sync++] = after + 1;
}

/* tier.c ignores all of it but the id. */
static void add_tier(struct config *c)
{
	static const struct config_tier tier = {
		SIM_TIER,
		"cold",
		"bucket",
		.access = { "http://tier.invalid", "none", .key_id = "none", .secret = "none" },
		.has_grace = true,
		.grace_s = 1
	};
	int r = ARRAY_ADD(c->tiers, c->nr_tiers, tier);

	assert(!r);
	c->fs[0].tier = c->last_tier_id = SIM_TIER;
	c->fs[0].cold_after_s = COLD_AFTER_S;
}

/* The three nodes can hold the code 2+1. */
static void add_storage(struct config *c)
{
	const uint32_t stripe = PLACE_STRIPE | (c->nr_volumes_made + 1);

	for (uint8_t slot = 0; slot < SIM_NODES; slot++) {
		add_volume(c, slot, 1);
		c->fs[c->nr_fs - 1].stripe = stripe;
		c->fs[c->nr_fs - 1].slot = slot;
		c->fs[c->nr_fs - 1].storage[STORAGE_CODE] = SIM_CODE;
		c->fs[c->nr_fs - 1].lacks_shards = true;
	}
	c->fs[0].storage[STORAGE_CODE] = SIM_CODE;
	c->fs[0].storage[STORAGE_PACK] = PACK_ON;
	sizes.kept = CONTENT_HEAD * (uint32_t)world_between(&run->sim.world, 1, 3);
	disks_configure(run, c);
	shards_configure(run, c);
}

void objects_configure(struct run *r, struct config *c)
{
	struct world *w = &r->sim.world;

	run = r;
	sizes = (struct object_sizes){ .kept = CONTENT_HEAD, .smallest_part = SMALLEST };
	sizes.chunk = (uint32_t)DISK_PAGE << world_between(w, r->scenario.is_crossed, 3);
	sizes.smallest = (uint32_t)SMALLEST << world_between(w, 0, 3);
	/* A repair finds a lost part by its hole, which one of the real size always leaves. */
	if (r->scenario.is_crossed)
		sizes.smallest_part = DISK_PAGE;
	sizes.rows_at_once = (uint32_t)world_between(w, 1, 3);
	longest_quiet_ms = world_between(w, 0, world_chance(w, 500000) ? 20 : 400);
	longest_pause_ms = world_between(w, 10, 300);
	if (c->level < CONFIG_SPREAD_LEVEL)
		return;
	c->fs[0].spread = SPREAD_ON;
	for (uint32_t i = 0; i < POOL_VOLUMES; i++)
		add_volume(c, i, c->fs[0].copies);
	/* Objects move there when the filesystem gets that number of replicas. */
	if (r->scenario.places)
		add_volume(c, POOL_VOLUMES, SIM_NODES - 1);
	if (!r->scenario.is_crossed && world_chance(w, 300000))
		add_tier(c);
	if (r->scenario.storage)
		add_storage(c);
}

bool objects_are_whole(const struct run *r)
{
	for (const struct config_fs *fs = r->config->fs; fs < r->config->fs + r->config->nr_fs;
	     fs++) {
		if (fs->is_data &&
		    (fs->lacks_shards || fs->nr_in_sync < MAX(fs->copies, fs->nr_members)))
			return false;
		for (size_t i = 0; fs->is_data && i < fs->nr_members; i++)
			if (!r->nodes[fs->members[i] - 1]
				     ->replicas[replica_index(fs->id)]
				     .is_in_sync)
				return false;
	}
	return true;
}

/* The leader makes the volumes after an upgrade, without its usual wait. More only cost time. */
WRAPS(spreader_step);
bool __wrap_spreader_step(struct spreader *s, const struct config *c, const struct usages *all,
			  uint64_t now_ms, struct spreader_order *ret_order)
{
	if (run)
		s->since_ms = now_ms - MIN(now_ms, SPREADER_WARM_MS);
	return __real_spreader_step(s, c, all, now_ms, ret_order) &&
	       ret_order->type != CMD_stripe_make && ret_order->type != CMD_stripe_retire &&
	       (ret_order->type != CMD_fs_place || !run || !run->scenario.comebacks) &&
	       (ret_order->type != CMD_volume_make ||
		(run && config_nr_volumes(c, 0) < POOL_VOLUMES));
}

WRAPS(object_sizes);
const struct object_sizes *__wrap_object_sizes(void)
{
	return run ? &sizes : __real_object_sizes();
}

WRAPS(chunk_queue_take);
bool __wrap_chunk_queue_take(struct chunk_queue *q, uint64_t quiet_ms, uint64_t now_ms,
			     uint64_t *ret_ino, uint64_t *ret_index)
{
	return __real_chunk_queue_take(q, run ? MIN(quiet_ms, longest_quiet_ms) : quiet_ms, now_ms,
				       ret_ino, ret_index);
}

WRAPS(job_quiet_ms);
uint64_t __wrap_job_quiet_ms(uint64_t seconds)
{
	return MIN(__real_job_quiet_ms(seconds), longest_quiet_ms);
}

WRAPS(key_pass_begin);
bool __wrap_key_pass_begin(struct volume *v, struct key_pass *pass, uint8_t kind, uint64_t pause_ms)
{
	if (run && (pause_ms <= JOB_RETRY_MS ||
		    (run->scenario.storage && pass == &v->serving->objects.relocation.pass)))
		pause_ms = MIN(pause_ms, longest_pause_ms);
	return __real_key_pass_begin(v, pass, kind, pause_ms);
}

/* Few objects live long enough to grow cold, so some are cold from the start. */
WRAPS(map_translate);
int __wrap_map_translate(const struct fs_view *view, uint64_t now_s, struct txn *txn)
{
	if (txn->parts.len && world_chance(os_self->w, COLD_PPM))
		now_s -= COLD_AFTER_S + 1;
	return __real_map_translate(view, now_s, txn);
}
