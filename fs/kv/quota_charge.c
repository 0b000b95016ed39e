/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a txn charges to whom, until quota_settle() puts it into the rows. */
#include <errno.h>
#include <stdlib.h>

#include "fs/kv/quota_charge.h"

#include "common/array.h"

void quota_charges_clear(struct quota_charges *c)
{
	c->nr = 0;
	c->err = 0;
	c->session = 0;
}

/* NULL: no memory, noted. */
static struct quota_charge *charge_of(struct quota_charges *c, enum quota_type type, uint32_t id)
{
	for (size_t i = 0; i < c->nr; i++)
		if (c->of[i].type == type && c->of[i].id == id)
			return &c->of[i];
	if (ARRAY_RESERVE(c->of, c->nr + 1)) {
		c->err = -ENOMEM;
		return NULL;
	}
	c->of[c->nr] = (struct quota_charge){ .type = type, .id = id };
	return &c->of[c->nr++];
}

void quota_charge(struct quota_charges *c, enum quota_type type, uint32_t id, int64_t blocks, int64_t inodes)
{
	struct quota_charge *of;

	if ((type == QUOTA_TREE && !id) || (!blocks && !inodes))
		return;
	of = charge_of(c, type, id);
	if (!of)
		return;
	of->blocks += blocks;
	of->inodes += inodes;
}

void quota_charge_promise(struct quota_charges *c, enum quota_type type, uint32_t id, int64_t blocks, int64_t inodes)
{
	struct quota_charge *of = charge_of(c, type, id);

	if (!of)
		return;
	of->promised_blocks += blocks;
	of->promised_inodes += inodes;
}

void quota_set(struct quota_charges *c, enum quota_type type, uint32_t id, uint32_t set, const struct quota *to)
{
	struct quota_charge *of = charge_of(c, type, id);

	if (!of)
		return;
	/* Who begins a tree says where, and then perhaps sets its limits. */
	of->set |= set;
	if (!(set & QUOTA_SET_DIR)) {
		of->to.blocks = to->blocks;
		of->to.inodes = to->inodes;
	} else {
		of->to = *to;
	}
}
