/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_keys.h"

#include <stdlib.h>

#include "cluster/config/config_apply.h"

enum { HASH_LEN = 32, NODES_PER_TURN = 16 };

const char *key_state_name(enum key_state state)
{
	return state == KEY_CURRENT ? "current" : state == KEY_DUE ? "due" : "leaked";
}

static bool is_same(const void *a, const void *b)
{
	return !memcmp(a, b, HASH_LEN);
}

static bool has_ca(const struct config *c)
{
	return !is_same(c->ca, (const uint8_t[HASH_LEN]){ 0 });
}

const uint8_t *config_ca(const struct config *c, const struct tls_summary *own)
{
	return has_ca(c) ? c->ca : own->ca;
}

bool config_ca_key_is_held(const struct config *c, const struct tls_summary *own)
{
	return own->has_ca_key && is_same(own->ca_of_key, config_ca(c, own));
}

enum key_step config_key_step(const struct config *c, uint32_t node, const struct tls_summary *own)
{
	const struct config_node *n = config_node_by_id(c, node);

	if (!n)
		return KEY_STEP_NONE;
	if (!is_same(n->key, own->key))
		return former_keys_have(&own->former, n->key) ? KEY_STEP_RECORD : KEY_STEP_NONE;
	return n->key_state || !is_same(own->ca, config_ca(c, own)) ? KEY_STEP_REPLACE :
								      KEY_STEP_NONE;
}

struct cmd_key_record config_key_record(const struct config *c, uint32_t node,
					const struct tls_summary *own)
{
	return (struct cmd_key_record){ .node = node,
					.former = { config_node_by_id(c, node)->key, HASH_LEN },
					.key = { own->key, HASH_LEN },
					.ca = { own->ca, HASH_LEN } };
}

unsigned config_key_turn(const struct config *c, uint32_t node)
{
	const struct config_node *self = config_node_by_id(c, node);
	unsigned nr_voters = 0, nr_others = 0;

	for (const struct config_node *n = c->nodes; self && n < c->nodes + c->nr_nodes; n++) {
		if (!n->key_state || n->state != NODE_UP)
			continue;
		nr_voters += n->voter && (!self->voter || n->id < node);
		nr_others += !n->voter && !self->voter && n->id < node;
	}
	return nr_voters + nr_others / NODES_PER_TURN;
}

/* ---- former keys, oldest first ---- */

bool config_key_is_former(const struct config *c, uint32_t node, const uint8_t sha256[32])
{
	for (size_t i = 0; i < c->nr_former_keys; i++)
		if (c->former_keys[i].node == node && is_same(c->former_keys[i].sha256, sha256))
			return true;
	return false;
}

static void keep_newest(struct config *c, uint32_t node, size_t nr_kept)
{
	size_t nr_left = 0, at = 0;

	for (size_t i = 0; i < c->nr_former_keys; i++)
		nr_left += c->former_keys[i].node == node;
	for (size_t i = 0; i < c->nr_former_keys; i++)
		if (c->former_keys[i].node != node || nr_left-- <= nr_kept)
			c->former_keys[at++] = c->former_keys[i];
	c->nr_former_keys = at;
}

static int add_former(struct config *c, uint32_t node, const void *sha256)
{
	struct config_former_key *v = reallocarray(c->former_keys, c->nr_former_keys + 1,
						   sizeof(*v));

	if (!v)
		return -ENOMEM;
	c->former_keys = v;
	v[c->nr_former_keys].node = node;
	memcpy(v[c->nr_former_keys++].sha256, sha256, HASH_LEN);
	keep_newest(c, node, FORMER_KEYS_MAX);
	if (c->nr_former_keys > CONFIG_FORMER_KEYS_MAX)
		memmove(v, v + 1, --c->nr_former_keys * sizeof(*v));
	return 0;
}

void config_keys_prune(struct config *c)
{
	size_t at = 0;

	for (size_t i = 0; i < c->nr_former_keys; i++)
		if (!c->former_keys[i].node || config_node_by_id(c, c->former_keys[i].node))
			c->former_keys[at++] = c->former_keys[i];
	c->nr_former_keys = at;
}

/* ---- commands ---- */

static void mark(uint8_t *state, uint8_t wanted)
{
	if (wanted > *state)
		*state = wanted;
}

static void revoke_tokens(struct config *c)
{
	for (size_t i = 0; i < c->nr_tokens; i++)
		c->tokens[i].used = true;
}

/* Of NODE, or with 0 of all. Without a recorded key there is nothing to replace it against. */
static int check_order(const struct config *c, uint32_t node)
{
	if (c->level < CONFIG_KEYS_LEVEL)
		return -EOPNOTSUPP;
	if (node && !config_node_by_id(c, node))
		return -ENOENT;
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if ((!node || n->id == node) && !config_key_is_known(n))
			return -ENOKEY;
	return 0;
}

int apply_key_order(struct config *c, const struct cmd_key_order *cmd)
{
	struct config_node *n = (struct config_node *)config_node_by_id(c, cmd->node);
	int r = check_order(c, cmd->node);

	if (!r)
		mark(n ? &n->key_state : &c->ca_state, cmd->leaked ? KEY_LEAKED : KEY_DUE);
	return r;
}

int apply_key_record(struct config *c, const struct cmd_key_record *cmd)
{
	struct config_node *n = (struct config_node *)config_node_by_id(c, cmd->node);

	if (c->level < CONFIG_KEYS_LEVEL)
		return -EOPNOTSUPP;
	if (!n)
		return -ENOENT;
	if (cmd->former.len != HASH_LEN || cmd->key.len != HASH_LEN || cmd->ca.len != HASH_LEN)
		return -EINVAL;
	if (is_same(n->key, cmd->key.p))
		return 0;
	if (!is_same(n->key, cmd->former.p))
		return -ESTALE;
	if (n->key_state == KEY_LEAKED) {
		keep_newest(c, n->id, 0);
		revoke_tokens(c);
	} else if (add_former(c, n->id, n->key) < 0) {
		return -ENOMEM;
	}
	memcpy(n->key, cmd->key.p, HASH_LEN);
	n->key_state = !has_ca(c) || is_same(c->ca, cmd->ca.p) ? KEY_CURRENT : KEY_DUE;
	return 0;
}

int apply_ca_record(struct config *c, const struct cmd_ca_record *cmd)
{
	if (c->level < CONFIG_KEYS_LEVEL)
		return -EOPNOTSUPP;
	if (cmd->former.len != HASH_LEN || cmd->ca.len != HASH_LEN)
		return -EINVAL;
	if (is_same(c->ca, cmd->ca.p))
		return 0;
	if (!c->ca_state || cmd->serial != c->ca_serial + 1)
		return -ESTALE;
	if (add_former(c, 0, cmd->former.p) < 0)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_nodes; i++)
		mark(&c->nodes[i].key_state, c->ca_state);
	memcpy(c->ca, cmd->ca.p, HASH_LEN);
	c->ca_serial = cmd->serial;
	c->ca_state = KEY_CURRENT;
	revoke_tokens(c);
	return 0;
}
