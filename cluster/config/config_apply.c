/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The state machine of the log: one apply_<name>() per row of commands.def; those about filesystems are in
 * config_apply_fs.c. Each checks everything first and changes C
 * only when it will succeed. Pure: the same commands in the same order give the same bytes on every node.
 */
#include "cluster/config/config_apply.h"

#include <errno.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "cluster/config/config_keys.h"
#include "cluster/config/config_pair.h"
#include "cluster/config/config_service.h"
#include "cluster/config/config_stripe.h"
#include "cluster/config/tree_shape.h"
#include "common/by_id.h"
#include "common/bytes.h"
#include "common/encoding/utf8.h"

/* A used or expired token is remembered this long, so that its use is refused with the right reason. */
enum { TOKEN_KEEP_S = 24 * 3600 };

static struct config_node *node_of(struct config *c, uint32_t id)
{
	return (struct config_node *)config_node_by_id(c, id);
}

static struct config_node *node_of_name(struct config *c, const char *name)
{
	return (struct config_node *)config_node_by_name(c, name);
}

/* Not asked when the log is applied: it may have names from before there was this rule. */
bool config_node_name_is_good(const char *name)
{
	/* A number would be taken for a node's id, and a list of names is divided by commas. */
	return apply_name_is_good(name, CONFIG_NAME_MAX) && strcmp(name, "home") && strcmp(name, "none") && !strchr(name, ',') &&
	       strspn(name, "0123456789") < strlen(name) && utf8_is_valid(name, strlen(name));
}

int apply_bootstrap(struct config *c, const struct cmd_bootstrap *cmd)
{
	_cleanup_config_ const struct config *first = NULL;
	struct config empty = *c;
	int r = c->cluster_id ? -EEXIST : config_decode(cmd->config.p, cmd->config.len, &first);

	if (r < 0)
		return r;
	/* Nobody else has a reference to either, so they can change places. */
	*c = *first;
	*(struct config *)first = empty;
	return 0;
}

static struct config_token *token_find(struct config *c, const struct wire_blob *sha256)
{
	for (size_t i = 0; i < c->nr_tokens; i++)
		if (sha256->len == sizeof(c->tokens[i].sha256) && !memcmp(c->tokens[i].sha256, sha256->p, sha256->len))
			return &c->tokens[i];
	return NULL;
}

/* Whoever proposes something with a time in it has counted on from what the clock was. */
static void move_clock(struct config *c, uint64_t now)
{
	if (now > c->clock)
		c->clock = now;
}

int apply_clock(struct config *c, const struct cmd_clock *cmd)
{
	move_clock(c, cmd->now);
	return 0;
}

/* An unused, unexpired token. */
static int token_take(struct config *c, const struct wire_blob *sha256, uint64_t now, struct config_token **ret_token)
{
	struct config_token *t = token_find(c, sha256);

	if (!t)
		return -EKEYREJECTED;
	if (!config_token_is_valid(t, now))
		return -EKEYEXPIRED;
	*ret_token = t;
	return 0;
}

/* The node that the holder of KEY got for token T, as long as it has not come up; else NULL. */
static struct config_node *joined_by(struct config *c, const struct config_token *t, const uint8_t key[32], uint64_t now)
{
	struct config_node *n;

	if (!t || now >= t->expires)
		return NULL;
	for (size_t i = c->nr_nodes; t->uses && i-- > 0 && c->nodes[i].id >= t->first_node;)
		if (c->nodes[i].state == NODE_NEVERUP && !memcmp(c->nodes[i].key, key, sizeof(t->key)))
			return &c->nodes[i];
	n = t->used ? node_of(c, t->node) : NULL;
	return n && n->state == NODE_NEVERUP && !memcmp(t->key, key, sizeof(t->key)) ? n : NULL;
}

int config_token_check(const struct config *c, const uint8_t sha256[32], const uint8_t key[32], uint64_t now)
{
	struct wire_blob b = { sha256, sizeof(((struct config_token *)0)->sha256) };
	struct config *same = (struct config *)c;
	struct config_token *t;

	return joined_by(same, token_find(same, &b), key, now) ? 0 : token_take(same, &b, now, &t);
}

/* Checks, then adds it, in the place of one that never came up: its own of an earlier try, or another of this name. */
static int add_node(struct config *c, const char *name, const char *host, uint16_t port, struct config_node *earlier)
{
	struct config_node *same = node_of_name(c, name), *n;
	uint32_t id = earlier ? earlier->id : c->next_node_id, replaced = same && !earlier ? same->id : 0;

	if (!apply_name_is_good(name, sizeof(n->name)) || !apply_name_is_good(host, sizeof(n->host)) || !port)
		return -EINVAL;
	if (same && same != earlier && (earlier || same->state != NODE_NEVERUP))
		return -EEXIST;
	if (id > config_max_node_id(c))
		return -EOVERFLOW;
	n = config_add_node(c, id);
	if (!n)
		return -ENOMEM;
	*n = (struct config_node){ .id = id, .port = port, .state = NODE_NEVERUP };
	strcpy(n->name, name);
	strcpy(n->host, host);
	c->next_node_id += !earlier;
	BY_ID_REMOVE(c->nodes, c->nr_nodes, replaced);
	return (int)id;
}

static bool is_cluster_address(const struct config *c, const char *host)
{
	struct ip ip;

	return !ip_parse(host, &ip) &&
	       (config_vip_between(c, &ip, &ip) || (c->level >= CONFIG_ONE_HOLDER_LEVEL && config_claim_of(c, &ip, 0)));
}

static bool address_is_taken(const struct config *c, const char *host, uint16_t port)
{
	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[i];
		const struct host_list hosts = host_list_of(n->host, n->other_hosts);

		if (n->state != NODE_NEVERUP && n->port == port && host_list_has(&hosts, host))
			return true;
	}
	return false;
}

/*
 * A join replaces a node of the same name that never came up. Machines that share a token and a host name would replace
 * each other, and each would be told that it has joined.
 */
static bool name_was_taken_since(const struct config *c, const struct config_token *t, const char *name)
{
	const struct config_node *same = config_node_by_name(c, name);

	return t->uses && same && same->id >= t->first_node;
}

int apply_node_join(struct config *c, const struct cmd_node_join *cmd)
{
	struct config_token *token = token_find(c, &cmd->token);
	struct config_node *earlier;
	int r = 0;

	if (cmd->key.len != sizeof(token->key))
		return -EINVAL;
	earlier = joined_by(c, token, cmd->key.p, cmd->now);
	if (!earlier)
		r = token_take(c, &cmd->token, cmd->now, &token);
	if (!r && !earlier && name_was_taken_since(c, token, cmd->node_name))
		r = -EEXIST;
	if (!r && (address_is_taken(c, cmd->host, cmd->port) || is_cluster_address(c, cmd->host)))
		r = -EADDRINUSE;
	if (!r)
		r = add_node(c, cmd->node_name, cmd->host, cmd->port, earlier);
	if (r > 0) {
		token->nr_used += token->uses && !earlier;
		token->used |= token->nr_used >= token->uses;
		token->node = (uint32_t)r;
		memcpy(token->key, cmd->key.p, sizeof(token->key));
		memcpy(node_of(c, token->node)->key, cmd->key.p, sizeof(token->key));
		move_clock(c, cmd->now);
	}
	return r;
}

/* What stands in the way of taking the node out of FS: 0, -ENOTEMPTY, -EAGAIN. */
static int may_lose(const struct config_fs *fs, uint32_t node)
{
	bool counts = fs->server == node || config_fs_in_sync(fs, node);

	/* Its server, or who takes over from it, drops it from the set as soon as it is dead. */
	return !counts ? 0 : fs->nr_in_sync > 1 ? -EAGAIN : -ENOTEMPTY;
}

int apply_node_remove(struct config *c, const struct cmd_node_remove *cmd)
{
	struct config_node *n = node_of(c, cmd->node);
	int r = 0;

	if (!n)
		return config_node_was_removed(c, cmd->node) ? 0 : -ENOENT;
	if (n->state != NODE_DOWN && n->state != NODE_NEVERUP)
		return -EBUSY;
	for (size_t i = 0; i < c->nr_fs && r != -ENOTEMPTY; i++) {
		int why = config_shard_is_spare(c, &c->fs[i]) && c->fs[i].nr_in_sync == 1 ? 0 : may_lose(&c->fs[i], n->id);

		r = why ? why : r;
	}
	/* Its declared jobs may run until their lease has ended. */
	if (r < 0 || n->nr_copies)
		return r ?: -EAGAIN;
	for (size_t i = c->nr_fs; i--;) {
		/* The leader gives the empty slot a new volume when there is a node for it. */
		if (c->fs[i].stripe && c->fs[i].server == n->id)
			apply_remove_fs(c, c->fs[i].id);
		else
			apply_take_out(&c->fs[i], n->id);
	}
	/* Whoever has the machine may have kept some. */
	for (size_t i = 0; i < c->nr_tokens; i++)
		c->tokens[i].used = true;
	BY_ID_REMOVE(c->nodes, c->nr_nodes, cmd->node);
	config_claims_prune(c);
	config_pairs_prune(c);
	config_keys_prune(c);
	return 0;
}

int apply_node_set_state(struct config *c, const struct cmd_node_set_state *cmd)
{
	struct config_node *n = node_of(c, cmd->node);

	if (!n)
		return -ENOENT;
	if (!node_state_may_follow(n->state, cmd->state))
		return -EINVAL;
	n->state = cmd->state;
	if (n->state == NODE_COMINGUP)
		apply_doubt_shards(c, n->id);
	return 0;
}

int apply_nodes_set_state(struct config *c, const struct cmd_nodes_set_state *cmd)
{
	struct wire_reader r = wire_reader_of(&cmd->states);
	struct cmd_node_set_state one;
	bool has_changed = false;

	if (c->level < TREE_LEVEL)
		return -EOPNOTSUPP;
	while (!wire_get_u32(&r, &one.node) && !wire_get_u8(&r, &one.state))
		has_changed |= apply_node_set_state(c, &one) == 0;
	return has_changed ? 0 : -EINVAL;
}

int apply_node_set_voter(struct config *c, const struct cmd_node_set_voter *cmd)
{
	struct config_node *n = node_of(c, cmd->node);

	if (!n)
		return -ENOENT;
	if (cmd->voter > 1)
		return -EINVAL;
	n->voter = cmd->voter;
	return 0;
}

int apply_node_set_disk_full(struct config *c, const struct cmd_node_set_disk_full *cmd)
{
	struct config_node *n = node_of(c, cmd->node);

	if (!n)
		return -ENOENT;
	n->disk_full = cmd->full != 0;
	return 0;
}

static bool is_only_member(const struct config *c, uint32_t node)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].nr_members == 1 && c->fs[i].members[0] == node && !config_shard_is_spare(c, &c->fs[i]))
			return true;
	return false;
}

int apply_node_set_use(struct config *c, const struct cmd_node_set_use *cmd)
{
	struct config_node *n = node_of(c, cmd->node);

	if (!n)
		return -ENOENT;
	if (cmd->use > NODE_GIVEN_UP)
		return -EINVAL;
	if (cmd->use == NODE_GIVEN_UP && n->state != NODE_DOWN && n->state != NODE_NEVERUP)
		return -EBUSY;
	if (cmd->use == NODE_GIVEN_UP && is_only_member(c, n->id))
		return -ENOTEMPTY;
	if (cmd->use != NODE_STORES && n->use == NODE_STORES && n->state != NODE_NEVERUP && config_nr_stores(c) == 1)
		return -ENOSPC;
	n->use = cmd->use;
	for (size_t i = 0; i < c->nr_fs && n->use != NODE_STORES; i++)
		if (c->fs[i].want == n->id)
			c->fs[i].want = 0;
	return 0;
}

int apply_auto_balance(struct config *c, const struct cmd_auto_balance *cmd)
{
	c->auto_balance = cmd->on;
	return 0;
}

int apply_cluster_quota(struct config *c, const struct cmd_cluster_quota *cmd)
{
	c->cluster_quota |= cmd->on != 0;
	return 0;
}

int apply_level_raise(struct config *c, const struct cmd_level_raise *cmd)
{
	if (cmd->level > LEVEL_NEWEST)
		return -EPROTONOSUPPORT;
	if (cmd->level > c->level)
		c->level = cmd->level;
	return 0;
}

int apply_catch_up(struct config *c, const struct cmd_catch_up *cmd)
{
	return config_node_by_id(c, cmd->node) ? 0 : -ENOENT;
}

int apply_node_set_key(struct config *c, const struct cmd_node_set_key *cmd)
{
	struct config_node *n = node_of(c, cmd->node);

	if (!n)
		return -ENOENT;
	if (cmd->key.len != sizeof(n->key))
		return -EINVAL;
	if (config_key_is_known(n) && memcmp(n->key, cmd->key.p, sizeof(n->key)))
		return -EEXIST;
	memcpy(n->key, cmd->key.p, sizeof(n->key));
	return 0;
}

static bool is_valid_multi(const struct config_token *t, uint64_t now)
{
	return t->uses && config_token_is_valid(t, now);
}

/* Every `cfs up` makes a token, and those must not push out one that many machines still need. */
static uint64_t keep_until(const struct config_token *t, uint64_t now)
{
	return is_valid_multi(t, now) ? UINT64_MAX : t->expires;
}

int apply_token_add(struct config *c, const struct cmd_token_add *cmd)
{
	struct config_token *t;
	size_t kept = 0;

	if (cmd->sha256.len != sizeof(t->sha256) || cmd->expires <= cmd->now)
		return -EINVAL;
	/* Proposed twice, it must not be good twice. */
	if (token_find(c, &cmd->sha256))
		return 0;
	for (size_t i = 0; i < c->nr_tokens; i++)
		if (c->tokens[i].expires + TOKEN_KEEP_S > cmd->now)
			c->tokens[kept++] = c->tokens[i];
	/* Too many to remember: the one that ends first goes. */
	if (kept == CONFIG_TOKENS_MAX) {
		size_t oldest = 0;

		for (size_t i = 1; i < kept; i++)
			if (keep_until(&c->tokens[i], cmd->now) < keep_until(&c->tokens[oldest], cmd->now))
				oldest = i;
		c->tokens[oldest] = c->tokens[--kept];
	}
	t = &c->tokens[kept++];
	*t = (struct config_token){ .expires = cmd->expires };
	memcpy(t->sha256, cmd->sha256.p, sizeof(t->sha256));
	c->nr_tokens = kept;
	move_clock(c, cmd->now);
	return 0;
}

int apply_token_add_multi(struct config *c, const struct cmd_token_add_multi *cmd)
{
	size_t nr_valid = 0;
	int r;

	if (c->level < CONFIG_TOKEN_USES_LEVEL)
		return -EOPNOTSUPP;
	if (token_find(c, &cmd->sha256))
		return 0;
	if (cmd->uses < 2)
		return -EINVAL;
	if (cmd->uses > config_nr_free_node_ids(c))
		return -EOVERFLOW;
	for (size_t i = 0; i < c->nr_tokens; i++)
		nr_valid += is_valid_multi(&c->tokens[i], cmd->now);
	if (nr_valid >= CONFIG_MULTI_TOKENS_MAX)
		return -EMLINK;
	r = apply_token_add(c, &(struct cmd_token_add){ cmd->sha256, cmd->expires, cmd->now });
	if (r < 0)
		return r;
	c->tokens[c->nr_tokens - 1].uses = cmd->uses;
	c->tokens[c->nr_tokens - 1].first_node = c->next_node_id;
	return 0;
}

int apply_token_revoke(struct config *c, const struct cmd_token_revoke *cmd)
{
	const struct config_token *named = token_find(c, &cmd->sha256);

	if (c->level < CONFIG_TOKEN_USES_LEVEL)
		return -EOPNOTSUPP;
	if (cmd->sha256.len && !named)
		return -ENOENT;
	for (size_t i = 0; i < c->nr_tokens; i++)
		c->tokens[i].used |= !named || named == &c->tokens[i];
	return 0;
}

int config_apply(struct config *c, const void *buf, size_t len, uint64_t index)
{
	int r = -EBADMSG;

	switch (config_cmd_type(buf, len)) {
#define CMD(number, name, fields)                                   \
	case number: {                                              \
		struct cmd_##name cmd;                              \
		r = config_cmd_decode(buf, len, CMD_##name, &cmd);  \
		if (!r)                                             \
			r = apply_##name(c, &cmd);                  \
		break;                                              \
	}
#include "cluster/config/commands.def"
#undef CMD
	}
	if (r >= 0)
		c->version = index;
	return r;
}
