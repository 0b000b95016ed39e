/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/removal_check.h"

#include "cfsd/replica/scrub.h"
#include "cfsd/store/damage.h"
#include "cluster/config/config_rebuild.h"
#include "cluster/lease/placement.h"

/* The primary looks twice before it scrubs, so that the leader can act on a new replica's word. */
enum { LOOK_MS = 500 };

/* NULL: no replica of the filesystem is to be removed. */
static const struct config_fs *with_surplus(const struct volume *v)
{
	const struct config_fs *fs = config_fs_by_id(v->svc->config, v->fs);

	return fs && placement_has_surplus(v->svc->config, fs) ? fs : NULL;
}

void removal_check_note_config(struct volume *v)
{
	if (!with_surplus(v))
		v->removal = (struct removal_check){ 0 };
}

void removal_check_note_rebuild(struct volume *v)
{
	v->removal.has_read_all = with_surplus(v);
}

static bool is_building(const struct volume *v, const struct config_fs *fs)
{
	for (const struct follower *f = v->followers; f < v->followers + v->nr_followers; f++)
		if (f->copies && !config_fs_is_leaving(v->svc->config, fs, f->node))
			return true;
	return false;
}

/* Only the leader knows for how long a node has been down, and that decides no removal. */
static bool is_never_lost(const void *ctx, uint32_t node)
{
	(void)ctx, (void)node;
	return false;
}

static bool is_awaited(const struct volume *v)
{
	const struct config_fs *fs = with_surplus(v);
	PLACEMENT_SCOPE(p);

	if (!fs || is_building(v, fs) || placement_init(&p, v->svc->config, NULL, NULL, NULL) < 0)
		return false;
	if (config_rebuild_after_s(v->svc->config) != CONFIG_REBUILD_NEVER)
		p.is_lost = is_never_lost;
	return placement_awaits_check(&p, fs);
}

void removal_check_tick(struct volume *v)
{
	struct removal_check *c = &v->removal;
	const bool was_awaited = c->is_awaited;

	if (volume_now_ms(v) < c->look_ms)
		return;
	c->look_ms = volume_now_ms(v) + LOOK_MS;
	c->is_awaited = v->serves && !c->has_read_all && is_awaited(v);
	if (c->is_awaited && was_awaited)
		scrub_before_removal(v);
}

/* Damage that every replica has holds nothing up. */
bool removal_check_has_passed(struct volume *v)
{
	struct store *s = v->store;

	if (!v->removal.has_read_all || store_is_unreadable(s))
		return false;
	for (const struct damaged_chunk *c = store_damage(s)->chunks; c; c = c->hh.next)
		if (!c->attempts.is_lost)
			return false;
	for (const struct missing *m = store_lengths(s)->missing; m; m = m->hh.next)
		if (!m->attempts.is_lost)
			return false;
	return true;
}
