/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The list of actions that a step of the core fills. Pure memory. */
#include <stdlib.h>
#include <string.h>

#include "cluster/raft/raft_internal.h"
#include "common/array.h"

void raft_actions_init(struct raft_actions *a)
{
	*a = (struct raft_actions){ 0 };
}

void raft_actions_release(struct raft_actions *a)
{
	for (size_t i = 0; i < a->nr; i++)
		free(a->v[i].data);
	free(a->v);
	raft_actions_init(a);
}

struct raft_action *raft_action_add(struct raft_actions *a, enum raft_action_kind kind)
{
	if (ARRAY_ADD(a->v, a->nr, (struct raft_action){ .kind = kind })) {
		a->oom = true;
		return NULL;
	}
	return &a->v[a->nr - 1];
}

struct raft_action *raft_action_add_data(struct raft_actions *a, enum raft_action_kind kind, const void *data, size_t len)
{
	void *copy = malloc(len ? len : 1);
	struct raft_action *act = copy ? raft_action_add(a, kind) : NULL;

	if (!act) {
		free(copy);
		a->oom = true;
		return NULL;
	}
	if (len)
		memcpy(copy, data, len);
	act->data = copy;
	act->len = len;
	return act;
}
