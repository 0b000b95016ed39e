/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The list of objects that a tree may share with other processes. plan_shared.c checks them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "migrate/plan/plan.h"

struct object *objects_add(struct objects *o, const char *reason, unsigned by, const struct held *h)
{
	struct object *new = ARRAY_RESERVE(o->v, o->nr + 1) ? NULL : calloc(1, sizeof(*new));

	if (!new)
		return NULL;
	snprintf(new->reason, sizeof(new->reason), "%s", reason);
	new->by = by;
	new->h = *h;
	o->v[o->nr++] = new;
	return new;
}

bool objects_have_socket(const struct objects *o, uint32_t ino)
{
	for (size_t i = 0; i < o->nr; i++)
		if (o->v[i]->h.ino == ino && held_is_socket(&o->v[i]->h) && !o->v[i]->is_peer)
			return true;
	return false;
}

int objects_read_sockets(const struct objects *o, struct unix_socks *u)
{
	for (size_t i = 0; i < o->nr; i++)
		if (held_is_socket(&o->v[i]->h))
			return unix_socks_read(u, o->v[i]->h.pid);
	return 0;
}

void objects_release(struct objects *o)
{
	for (size_t i = 0; i < o->nr; i++)
		free(o->v[i]);
	free(o->v);
	memset(o, 0, sizeof(*o));
}
