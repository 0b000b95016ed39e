/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The load records that the tree carries: the next one of this node, and those on the leader. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/member/internal.h"
#include "common/by_id.h"
#include "common/cleanup.h"

void cluster_report_load(struct cluster *cl, const struct wire_blob *load)
{
	LOCK_SCOPE(&cl->lock);

	assert(load->len <= CLUSTER_LOAD_MAX);
	wire_writer_release(&cl->own_load);
	wire_writer_init(&cl->own_load);
	wire_put_bytes(&cl->own_load, load->p, load->len);
}

struct wire_writer loads_take_own(struct cluster *cl)
{
	LOCK_SCOPE(&cl->lock);
	struct wire_writer load = cl->own_load;

	wire_writer_init(&cl->own_load);
	return load;
}

void loads_note(struct cluster *cl, uint32_t node, const struct wire_blob *load)
{
	LOCK_SCOPE(&cl->lock);
	struct node_load *l;
	void *bytes;

	if (!load->len || load->len > CLUSTER_LOAD_MAX)
		return;
	l = BY_ID_ADD(cl->loads, cl->nr_loads, node);
	bytes = l ? realloc(l->bytes, load->len) : NULL;
	if (!bytes)
		return;
	memcpy(bytes, load->p, load->len);
	*l = (struct node_load){ node, load->len, cluster_now_ms(), bytes };
}

static bool copy_load(struct cluster *cl, size_t index, void *bytes, struct node_load *ret)
{
	LOCK_SCOPE(&cl->lock);

	if (index >= cl->nr_loads)
		return false;
	*ret = cl->loads[index];
	if (ret->len)
		memcpy(bytes, ret->bytes, ret->len);
	return true;
}

/* FN runs without the lock, which heartbeats need. An insertion meanwhile repeats an entry. */
void cluster_each_load(struct cluster *cl, cluster_load_fn fn, void *ctx)
{
	uint8_t bytes[CLUSTER_LOAD_MAX];
	struct node_load l;
	uint32_t last = 0;

	for (size_t i = 0; copy_load(cl, i, bytes, &l); i++) {
		if (l.node <= last || !l.len)
			continue;
		last = l.node;
		fn(ctx, l.node, cluster_now_ms() - l.at_ms, &(struct wire_blob){ bytes, l.len });
	}
}
