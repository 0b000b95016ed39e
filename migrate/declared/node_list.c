/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/node_list.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

static bool has_id(const struct wire_u32s *ids, uint32_t id)
{
	for (uint32_t i = 0; i < ids->n; i++)
		if (ids->v[i] == id)
			return true;
	return false;
}

bool node_list_renew(const struct config *c, const struct config_job *job, struct unit *u,
		     struct wire_u32s *ret_ids)
{
	const struct wire_u32s *old = &job->def->nodes;
	struct wire_writer names = { 0 };
	bool has_changed = false;
	uint32_t i = 0;

	ret_ids->n = 0;
	WORDS_FOREACH(name, &u->values[UNIT_NODES])
	{
		const uint32_t id = i < old->n ? old->v[i++] : 0;
		const struct config_node *same = config_node_by_id(c, id);
		const struct config_node *n = same ?: config_node_by_name(c, name);
		const bool is_renamed = same && config_node_called(c, name) != same;

		has_changed |= is_renamed || n != same;
		if (!id || (n && (has_id(ret_ids, n->id) || (!same && has_id(old, n->id)))))
			continue;
		words_add(&names, is_renamed ? same->name : name);
		ret_ids->v[ret_ids->n++] = n ? n->id : id;
	}
	wire_writer_release(&u->values[UNIT_NODES]);
	u->values[UNIT_NODES] = names;
	return has_changed && !names.err;
}

void node_list_put_change(const struct config *c, const struct config_job *job,
			  struct wire_writer *changes)
{
	struct wire_job_definition def = *job->def;
	struct wire_writer text = { 0 }, bytes = { 0 };
	_cleanup_unit_ struct unit u = { 0 };

	if (!def.nodes.n || !unit_parse_job(&u, job, NULL) ||
	    !node_list_renew(c, job, &u, &def.nodes))
		return;
	unit_format(&u, &text);
	def.unit = wire_blob_of(&text);
	if (!text.err && !wire_put_job_definition(&bytes, &def))
		wire_put_job_change(changes,
				    &(struct wire_job_change){
					    job->owner, job->name, job->revision, job->wish,
					    .definition = wire_blob_of(&bytes) });
	wire_writer_release(&text);
	wire_writer_release(&bytes);
}

static uint64_t add_name(uint64_t stamp, const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	return n ? XXH3_64bits_withSeed(n->name, strlen(n->name), stamp) : stamp;
}

uint64_t node_list_stamp(const struct config *c, uint32_t self)
{
	uint64_t stamp = add_name(0, c, self);

	for (size_t i = 0; i < c->nr_nodes && c->nodes[i].id < self; i++)
		if (c->nodes[i].state == NODE_UP)
			return stamp;
	for (const struct config_job *job = c->jobs; job < c->jobs + c->nr_jobs; job++)
		for (uint32_t i = 0; i < job->def->nodes.n; i++)
			stamp = add_name(stamp + job->revision, c, job->def->nodes.v[i]);
	return stamp;
}
