/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The bytes of config_keys.h in an encoded configuration. */
#include <errno.h>
#include <stdlib.h>

#include "cluster/config/config_keys.h"

enum { HASH_LEN = 32 };

bool config_keys_are_used(const struct config *c)
{
	bool is_used = c->ca_state || c->ca_serial || c->nr_former_keys;

	for (size_t i = 0; i < c->nr_nodes && !is_used; i++)
		is_used = c->nodes[i].key_state;
	return is_used;
}

void config_keys_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u8(w, &c->ca_state);
	wire_put_u32(w, &c->ca_serial);
	wire_put_bytes(w, c->ca, HASH_LEN);
	for (size_t i = 0; i < c->nr_nodes; i++)
		wire_put_u8(w, &c->nodes[i].key_state);
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_former_keys });
	for (size_t i = 0; i < c->nr_former_keys; i++) {
		wire_put_u32(w, &c->former_keys[i].node);
		wire_put_bytes(w, c->former_keys[i].sha256, HASH_LEN);
	}
}

static bool get_state(struct wire_reader *r, uint8_t *ret_state)
{
	return wire_get_u8(r, ret_state) == 0 && *ret_state <= KEY_LEAKED;
}

static bool get_hash(struct wire_reader *r, uint8_t ret_sha256[HASH_LEN])
{
	if (r->end - r->p < HASH_LEN)
		return false;
	memcpy(ret_sha256, r->p, HASH_LEN);
	r->p += HASH_LEN;
	return true;
}

int config_keys_get(struct wire_reader *r, struct config *c)
{
	uint32_t nr;

	if (r->p == r->end)
		return 0;
	if (c->level < CONFIG_KEYS_LEVEL || !get_state(r, &c->ca_state) ||
	    wire_get_u32(r, &c->ca_serial) < 0 || !get_hash(r, c->ca))
		return -EBADMSG;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (!get_state(r, &c->nodes[i].key_state))
			return -EBADMSG;
	if (wire_get_u32(r, &nr) < 0 || nr > CONFIG_FORMER_KEYS_MAX ||
	    nr > (size_t)(r->end - r->p) / HASH_LEN)
		return -EBADMSG;
	c->former_keys = nr ? calloc(nr, sizeof(*c->former_keys)) : NULL;
	if (nr && !c->former_keys)
		return -ENOMEM;
	for (; c->nr_former_keys < nr; c->nr_former_keys++) {
		struct config_former_key *k = &c->former_keys[c->nr_former_keys];

		if (wire_get_u32(r, &k->node) < 0 || !get_hash(r, k->sha256))
			return -EBADMSG;
	}
	return r->p == r->end && !config_keys_are_used(c) ? -EBADMSG : 0;
}
