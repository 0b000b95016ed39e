/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_storage.h"

#include <errno.h>

#include "cluster/config/config_stripe.h"

size_t config_nr_stores_of_class(const struct config *c, enum disk_class disk_class)
{
	size_t nr = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		nr += n->use == NODE_STORES && n->state != NODE_NEVERUP &&
		      config_node_has_class(n, disk_class);
	return nr;
}

const char *disk_class_name(enum disk_class disk_class)
{
	static const char *const names[] = { "any", "ssd", "hdd", "auto" };

	return names[disk_class];
}

void config_storage_init(const struct config *c, struct config_fs *fs)
{
	if (c->level < CONFIG_STORAGE_LEVEL || !fs->copies)
		return;
	fs->storage[STORAGE_CLASS] = fs->storage[STORAGE_DATA_CLASS] = CLASS_AUTO;
	fs->storage[STORAGE_PACK] = PACK_AUTO;
}

bool config_storage_is_valid(unsigned setting, uint32_t value)
{
	switch (setting) {
	case STORAGE_CLASS:
	case STORAGE_DATA_CLASS:
		return value <= CLASS_AUTO;
	case STORAGE_PACK:
		return value <= PACK_AUTO;
	case STORAGE_CODE:
		return value <= CODE_AUTO || code_is_valid(value);
	default:
		return setting < NR_STORAGE_SETTINGS;
	}
}

/* ---- bytes: a bit for each setting that is not 0, and then their values ---- */

enum { HAS_STRIPE = 0x80 }; /* The set, the slot and the enum shard_stock follow the values. */

static uint8_t mask_of(const struct config_fs *fs)
{
	uint8_t mask = fs->stripe ? HAS_STRIPE : 0;

	for (unsigned i = 0; i < NR_STORAGE_SETTINGS; i++)
		mask |= (uint8_t)((fs->storage[i] != 0) << i);
	return mask;
}

bool config_storage_is_set(const struct config_fs *fs)
{
	return mask_of(fs);
}

void config_storage_put(struct wire_writer *w, const struct config_fs *fs)
{
	wire_put_u8(w, &(uint8_t){ mask_of(fs) });
	for (unsigned i = 0; i < NR_STORAGE_SETTINGS; i++)
		if (fs->storage[i])
			wire_put_u32(w, &fs->storage[i]);
	if (!fs->stripe)
		return;
	wire_put_u32(w, &fs->stripe);
	wire_put_u8(w, &fs->slot);
	wire_put_u8(w, &(uint8_t){ (uint8_t)config_shard_stock(fs) });
}

static bool get_stripe(struct wire_reader *r, struct config_fs *fs)
{
	const uint32_t code = fs->storage[STORAGE_CODE];
	uint8_t lacks;

	if (wire_get_u32(r, &fs->stripe) < 0 || wire_get_u8(r, &fs->slot) < 0 ||
	    wire_get_u8(r, &lacks) < 0)
		return false;
	fs->lacks_shards = lacks;
	fs->is_unchecked = lacks == SHARDS_UNCHECKED;
	return fs->is_data && place_is_stripe(fs->stripe) && code_is_valid(code) &&
	       fs->slot < CODE_WIDTH(code) && lacks <= SHARDS_UNCHECKED;
}

int config_storage_get(struct wire_reader *r, struct config_fs *fs)
{
	uint8_t mask;

	if (wire_get_u8(r, &mask) < 0)
		return -EBADMSG;
	for (unsigned i = 0; i < NR_STORAGE_SETTINGS; i++)
		if (mask >> i & 1 && (wire_get_u32(r, &fs->storage[i]) < 0 ||
				      !config_storage_is_valid(i, fs->storage[i])))
			return -EBADMSG;
	if (mask & HAS_STRIPE && !get_stripe(r, fs))
		return -EBADMSG;
	return mask && mask == mask_of(fs) ? 0 : -EBADMSG;
}
