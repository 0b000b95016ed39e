/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/feed/address_hints.h"

#include <stdlib.h>

#include "common/by_id.h"

void address_hints_release(struct address_hints *h)
{
	free(h->v);
	*h = (struct address_hints){ 0 };
}

const struct node_address *address_hint_of(const struct address_hints *h, uint32_t node,
					   uint64_t now_ms)
{
	const struct address_hint *hint = BY_ID_FIND(h->v, h->nr, node);

	return hint && now_ms < hint->until_ms ? &hint->address : NULL;
}

const struct node_address *address_claim_of(const struct address_hints *h, uint32_t node,
					    uint64_t now_ms)
{
	const struct address_hint *hint = BY_ID_FIND(h->v, h->nr, node);

	return hint && now_ms < hint->claim_until_ms ? &hint->address : NULL;
}

void address_hints_note(struct address_hints *h, const struct config *c, uint32_t from,
			const struct node_address *a, uint64_t now_ms)
{
	bool is_claim = from == a->node;
	struct address_hint *hint;

	if (!is_claim && address_claim_of(h, a->node, now_ms))
		return;
	if (node_address_is_recorded(c, a) || node_address_fault(c, a)) {
		if (is_claim)
			BY_ID_REMOVE(h->v, h->nr, a->node);
		return;
	}
	/* Without memory it is lost, and is said again. */
	hint = BY_ID_ADD(h->v, h->nr, a->node);
	if (hint)
		*hint = (struct address_hint){ *a, now_ms + ADDRESS_HINT_MS,
					       is_claim ? now_ms + ADDRESS_CLAIM_MS : 0 };
}

size_t address_hints_to_record(const struct address_hints *h, const struct config *c,
			       uint64_t now_ms, struct node_address ret_list[NODE_ADDRESSES_MAX])
{
	size_t nr = 0;

	for (size_t i = 0; i < h->nr && nr < NODE_ADDRESSES_MAX; i++)
		if (now_ms < h->v[i].claim_until_ms &&
		    !node_address_is_recorded(c, &h->v[i].address))
			ret_list[nr++] = h->v[i].address;
	return node_addresses_filter(c, ret_list, nr);
}
