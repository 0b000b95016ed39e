/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_stripe.h"

#include <stdio.h>
#include <sys/param.h>

#include "cluster/config/config_node.h"
#include "common/bytes.h"

/* ---- sets ---- */

bool config_stripe_load(const struct config *c, uint32_t id, struct stripe *ret_stripe)
{
	struct stripe s = { id };

	for (const struct config_fs *fs = c->fs; id && fs < c->fs + c->nr_fs; fs++) {
		if (fs->stripe != id)
			continue;
		s.code = fs->storage[STORAGE_CODE];
		s.disk_class = config_fs_class(fs);
		s.slots[fs->slot] = fs;
		if (s.nr_volumes < ARRAY_LEN(s.volumes))
			s.volumes[s.nr_volumes++] = fs;
	}
	s.k = CODE_K(s.code);
	s.width = CODE_WIDTH(s.code);
	*ret_stripe = s;
	return s.code;
}

bool config_stripe_next(const struct config *c, struct stripe *s)
{
	uint32_t id = UINT32_MAX;

	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].stripe > s->id)
			id = MIN(id, c->fs[i].stripe);
	return id != UINT32_MAX && config_stripe_load(c, id, s);
}

bool config_stripe_was_destroyed(const struct config *c, uint32_t id)
{
	struct stripe s;

	return (id & ~PLACE_STRIPE) <= c->nr_volumes_made && !config_stripe_load(c, id, &s);
}

const struct config_fs *config_next_sibling(const struct config *c, const struct config_fs *fs,
					    const struct config_fs *after)
{
	for (after = after ? after + 1 : c->fs; fs->stripe && after < c->fs + c->nr_fs; after++)
		if (after->stripe == fs->stripe && after->slot != fs->slot)
			return after;
	return NULL;
}

bool config_fs_occupies(const struct config *c, const struct config_fs *fs, uint32_t node)
{
	for (const struct config_fs *other = NULL; (other = config_next_sibling(c, fs, other));)
		if (config_fs_is_member(other, node))
			return true;
	return config_fs_is_member(fs, node);
}

/* ---- redundancy ---- */

bool config_shard_is_ready(const struct config *c, const struct config_fs *volume)
{
	return volume && !volume->lacks_shards && node_is_up(c, volume->server);
}

bool config_shard_is_usable(const struct config *c, const struct config_fs *volume)
{
	return volume && config_shard_stock(volume) != SHARDS_LACKING &&
	       node_is_up(c, volume->server);
}

bool config_shard_is_former(const struct config *c, const struct config_fs *volume)
{
	for (const struct config_fs *fs = c->fs + c->nr_fs;
	     volume->lacks_shards && fs-- > c->fs && fs->id > volume->id;)
		if (fs->stripe == volume->stripe && fs->slot == volume->slot)
			return true;
	return false;
}

/* Among twins only the oldest can be usable. */
static unsigned nr_usable(const struct config *c, const struct stripe *s)
{
	unsigned nr = 0;

	for (unsigned i = 0; i < s->nr_volumes; i++)
		nr += config_shard_is_usable(c, s->volumes[i]);
	return nr;
}

/* Slots share a node only after cfs recover. The nodes with the most are taken to fail first. */
int config_stripe_faults(const struct config *c, const struct stripe *s)
{
	unsigned counts[CODE_WIDTH_MAX] = { 0 }, nr_ready = 0;
	int faults = -1;

	for (unsigned i = 0; i < s->width; i++) {
		unsigned first = 0;

		if (!config_shard_is_ready(c, s->slots[i]))
			continue;
		while (!s->slots[first] || s->slots[first]->server != s->slots[i]->server)
			first++;
		counts[first]++;
		nr_ready++;
	}
	for (; nr_ready && nr_ready >= s->k; faults++) {
		unsigned *most = counts;

		for (unsigned i = 0; i < s->width; i++)
			most = counts[i] > *most ? &counts[i] : most;
		nr_ready -= *most;
		*most = 0;
	}
	return faults < 0 && s->k && nr_usable(c, s) >= s->k ? 0 : faults;
}

bool config_shard_is_spare(const struct config *c, const struct config_fs *volume)
{
	unsigned nr = 0;

	for (const struct config_fs *fs = c->fs; volume->stripe && fs < c->fs + c->nr_fs; fs++) {
		if (fs->stripe != volume->stripe || fs->server == volume->server ||
		    !config_shard_is_usable(c, fs))
			continue;
		if (fs->slot == volume->slot && fs->is_unchecked)
			return true;
		nr += fs->slot != volume->slot;
	}
	return volume->stripe && nr >= CODE_K(volume->storage[STORAGE_CODE]);
}

/* ---- who uses them ---- */

/* Each of these codes but the first leaves a node for a rebuild. */
static uint32_t auto_code(size_t nr_nodes)
{
	if (nr_nodes >= 12)
		return CODE_OF(8, 3);
	if (nr_nodes >= 7)
		return CODE_OF(4, 2);
	return nr_nodes >= CODE_AUTO_NODES ? CODE_OF(2, 2) : CODE_OFF;
}

uint32_t config_fs_code(const struct config *c, const struct config_fs *fs)
{
	if (fs->is_data || fs->spread != SPREAD_ON)
		return CODE_OFF;
	return fs->storage[STORAGE_CODE] == CODE_AUTO ?
		       auto_code(config_nr_stores_of_class(c, config_fs_data_class(fs))) :
		       fs->storage[STORAGE_CODE];
}

bool config_fs_keeps_stripe(const struct config *c, const struct config_fs *fs,
			    const struct stripe *s)
{
	if (fs->is_data || fs->spread != SPREAD_ON || config_fs_data_class(fs) != s->disk_class)
		return false;
	return fs->storage[STORAGE_CODE] == CODE_AUTO ? s->width <= config_nr_stores(c) :
							fs->storage[STORAGE_CODE] == s->code;
}

bool config_stripe_is_used(const struct config *c, const struct stripe *s)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (config_fs_code(c, &c->fs[i]) == s->code &&
		    config_fs_data_class(&c->fs[i]) == s->disk_class)
			return true;
	return false;
}

size_t config_nr_shard_volumes(const struct config *c, uint32_t code, enum disk_class disk_class)
{
	size_t nr = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		nr += fs->stripe && fs->storage[STORAGE_CODE] == code &&
		      config_fs_class(fs) == disk_class;
	return nr;
}

const char *code_name(uint32_t code, char text[CODE_TEXT_LEN])
{
	if (code <= CODE_AUTO)
		snprintf(text, CODE_TEXT_LEN, "%s", code ? "auto" : "off");
	else
		snprintf(text, CODE_TEXT_LEN, "%u+%u", CODE_K(code), CODE_M(code) & 0xff);
	return text;
}
