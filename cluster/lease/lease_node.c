/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's side of leases (lease.h). */
#include <stdlib.h>

#include "cluster/lease/lease.h"
#include "common/by_id.h"

void lease_node_init(struct lease_node *n, uint32_t self, const struct cluster_times *times)
{
	*n = (struct lease_node){ .self = self, .lease_ms = times->serve_ms };
}

void lease_node_release(struct lease_node *n)
{
	free(n->held);
}

static void extend(uint64_t *until, uint64_t to)
{
	/* Answers may come out of order: never back. */
	if (to > *until)
		*until = to;
}

static void granted(struct lease_held *h, uint64_t epoch, uint64_t until)
{
	if (epoch == h->epoch) {
		extend(&h->until_ms, until);
	} else if (epoch == h->ahead_epoch) {
		extend(&h->ahead_until_ms, until);
	} else if (epoch > h->epoch && epoch > h->ahead_epoch) {
		/* The older lease goes on for the record that we know until the newer one arrives. */
		if (h->ahead_epoch) {
			h->epoch = h->ahead_epoch;
			h->until_ms = h->ahead_until_ms;
		}
		h->ahead_epoch = epoch;
		h->ahead_until_ms = until;
	}
}

void lease_node_granted(struct lease_node *n, uint64_t sent_ms, const struct lease_grant *grants, size_t nr_grants)
{
	for (size_t i = 0; i < nr_grants; i++) {
		struct lease_held *h = BY_ID_ADD(n->held, n->nr_held, grants[i].fs);

		if (!h)
			continue;
		if (!h->epoch)
			h->epoch = grants[i].epoch;
		granted(h, grants[i].epoch, sent_ms + n->lease_ms);
	}
}

void lease_node_drop(struct lease_node *n)
{
	for (size_t i = 0; i < n->nr_held; i++)
		n->held[i].until_ms = n->held[i].ahead_until_ms = 0;
}

uint64_t lease_node_until(const struct lease_node *n, const struct config *c, uint32_t fs)
{
	const struct config_fs *f = config_fs_by_id(c, fs);
	const struct lease_held *h = BY_ID_FIND(n->held, n->nr_held, fs);
	uint64_t until = 0;

	if (!f || !h || f->server != n->self)
		return 0;
	/* A grant at a later epoch says nothing about the record we know. */
	if (h->epoch <= f->epoch)
		until = h->until_ms;
	if (h->ahead_epoch && h->ahead_epoch <= f->epoch)
		extend(&until, h->ahead_until_ms);
	return until;
}

bool lease_node_valid(const struct lease_node *n, const struct config *c, uint32_t fs, uint64_t epoch, uint64_t now_ms)
{
	const struct config_fs *f = config_fs_by_id(c, fs);

	return f && f->epoch == epoch && now_ms < lease_node_until(n, c, fs);
}

uint32_t lease_node_news(struct lease_node *n, const struct config *c, uint64_t now_ms)
{
	for (size_t i = 0; i < n->nr_held; i++) {
		struct lease_held *h = &n->held[i];
		bool valid = now_ms < lease_node_until(n, c, h->fs);

		if (h->reported != valid) {
			h->reported = valid;
			return h->fs;
		}
	}
	return 0;
}
