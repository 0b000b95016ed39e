/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_pair.h"

#include <errno.h>

#include "cluster/config/config_apply.h"
#include "common/array.h"
#include "common/by_id.h"

static bool has_node(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->nodes, c->nr_nodes, id) != NULL;
}

static struct config_pair *find(struct config *c, uint64_t term)
{
	for (size_t i = 0; i < c->nr_pairs; i++)
		if (c->pairs[i].term == term)
			return &c->pairs[i];
	return NULL;
}

static void end(struct config *c, struct config_pair *pair)
{
	*pair = c->pairs[--c->nr_pairs];
	c->pairs_ended++;
}

int apply_pair_begin(struct config *c, const struct cmd_pair_begin *cmd)
{
	if (c->level < CONFIG_PAIR_LEVEL)
		return -EOPNOTSUPP;
	if (find(c, cmd->term))
		return 0;
	if (!has_node(c, cmd->primary) || !has_node(c, cmd->standby))
		return -ENOENT;
	/* A delayed duplicate must not revive a term, which its loser could then win. */
	if (cmd->pairs_ended != c->pairs_ended)
		return -EAGAIN;
	if (c->nr_pairs == CONFIG_PAIRS_MAX)
		return -EMLINK;
	return ARRAY_ADD(c->pairs, c->nr_pairs,
			 (struct config_pair){ cmd->term, cmd->primary, cmd->standby, 0 });
}

int apply_pair_decide(struct config *c, const struct cmd_pair_decide *cmd)
{
	struct config_pair *pair = find(c, cmd->term);

	if (c->level < CONFIG_PAIR_LEVEL)
		return -EOPNOTSUPP;
	if (!pair || (pair->winner && pair->winner != cmd->winner))
		return -ESRCH;
	if (cmd->winner != pair->primary && cmd->winner != pair->standby)
		return -EINVAL;
	pair->winner = cmd->winner;
	config_pairs_prune(c);
	return 0;
}

int apply_pair_end(struct config *c, const struct cmd_pair_end *cmd)
{
	struct config_pair *pair = find(c, cmd->term);

	if (c->level < CONFIG_PAIR_LEVEL)
		return -EOPNOTSUPP;
	if (pair && pair->winner)
		end(c, pair);
	return 0;
}

void config_pairs_prune(struct config *c)
{
	for (size_t i = c->nr_pairs; i--;) {
		struct config_pair *pair = &c->pairs[i];

		if (!pair->winner && !has_node(c, pair->standby))
			pair->winner = pair->primary;
		if (pair->winner && !has_node(c, pair->winner))
			end(c, pair);
	}
}

void config_pairs_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u64(w, &c->pairs_ended);
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_pairs });
	for (size_t i = 0; i < c->nr_pairs; i++) {
		wire_put_u64(w, &c->pairs[i].term);
		wire_put_u32(w, &c->pairs[i].primary);
		wire_put_u32(w, &c->pairs[i].standby);
		wire_put_u32(w, &c->pairs[i].winner);
	}
}

int config_pairs_get(struct wire_reader *r, struct config *c)
{
	struct config_pair pair;
	uint32_t nr;

	if (r->p == r->end)
		return 0;
	if (wire_get_u64(r, &c->pairs_ended) || wire_get_u32(r, &nr) || nr > CONFIG_PAIRS_MAX)
		return -EBADMSG;
	while (nr--) {
		if (wire_get_u64(r, &pair.term) || wire_get_u32(r, &pair.primary) ||
		    wire_get_u32(r, &pair.standby) || wire_get_u32(r, &pair.winner))
			return -EBADMSG;
		if (ARRAY_ADD(c->pairs, c->nr_pairs, pair))
			return -ENOMEM;
	}
	return config_had_pairs(c) || r->p != r->end ? 0 : -EBADMSG;
}
