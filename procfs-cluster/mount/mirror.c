/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/mirror.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/hash.h"

struct mirror_entry {
	uint64_t ino, nr_lookups;
	struct mirror_place place;
	UT_hash_handle hh;
};

static struct mirror_entry *find(const struct mirror *m, uint64_t ino)
{
	return HASH_LOOKUP(m->entries, ino, ino);
}

void mirror_release(struct mirror *m)
{
	HASH_FREE_ALL(m->entries);
}

int mirror_place_of(const struct mirror *m, const struct tree_node *node, struct mirror_place *ret)
{
	const struct tree_entry *row = tree_entry(node->id);
	struct mirror_place place = { .id = node->cpid };
	const struct mirror_entry *e;

	if (tree_is_mirrored(node->id)) {
		e = find(m, tree_ino(node));
		if (!e)
			return -ESTALE;
		place = e->place;
	} else if (node->id == TREE_NODE) {
		place.scope = MIRROR_NODE;
	} else if (node->id == TREE_CPUS) {
		place.scope = MIRROR_CPUS;
	} else if (node->id == TREE_STAND_INS) {
		place.scope = MIRROR_STAND_IN;
	} else if (tree_is_extra(node->id)) {
		place.scope = MIRROR_PROCESS;
		snprintf(place.path, sizeof(place.path), "%s", row->name);
	} else if (tree_is_of_kernel(node->id)) {
		place.scope = MIRROR_CLUSTER;
		tree_path(node->id, place.path, sizeof(place.path));
	} else {
		return -ENOENT;
	}
	*ret = place;
	return 0;
}

int mirror_descend(struct mirror_place *place, const char *name)
{
	size_t len = strlen(place->path), room = sizeof(place->path) - len;

	if ((size_t)snprintf(place->path + len, room, "%s%s", len ? "/" : "", name) < room)
		return 0;
	place->path[len] = 0;
	return -ENAMETOOLONG;
}

static int row_of(const struct mirror_place *place, int kind)
{
	if (place->scope == MIRROR_STAND_IN)
		return TREE_STAND_IN;
	switch (kind) {
	case PATH_FILE:
		return TREE_MIRROR_FILE;
	case PATH_DIR:
		return TREE_MIRROR_DIR;
	case PATH_LINK:
		return place->scope == MIRROR_PROCESS ? TREE_MIRROR_LINK : -EBADMSG;
	case PATH_ROOT_FILE:
		return TREE_MIRROR_ROOT_FILE;
	case PATH_ROOT_DIR:
		return TREE_MIRROR_ROOT_DIR;
	default:
		return -EBADMSG;
	}
}

int mirror_node(const struct mirror_place *place, int kind, struct tree_node *ret)
{
	uint64_t seed = (uint64_t)place->scope << 32 | place->id;
	uint64_t hash = XXH64(place->path, strlen(place->path), seed);
	int row = row_of(place, kind);

	if (row < 0)
		return row;
	*ret = (struct tree_node){ .id = (enum tree_id)row,
				   .cpid = (uint32_t)(hash >> 33),
				   .number = hash & TREE_NUMBER_MAX };
	return 0;
}

int mirror_hold(struct mirror *m, const struct tree_node *node, const struct mirror_place *place)
{
	struct mirror_entry *e = find(m, tree_ino(node));

	if (!e) {
		e = calloc(1, sizeof(*e));
		if (!e)
			return -ENOMEM;
		e->ino = tree_ino(node);
		e->place = *place;
		HASH_ADD(hh, m->entries, ino, sizeof(e->ino), e);
	}
	if (e->place.scope != place->scope || e->place.id != place->id ||
	    strcmp(e->place.path, place->path) != 0)
		return -EEXIST;
	e->nr_lookups++;
	return 0;
}

void mirror_forget(struct mirror *m, uint64_t ino, uint64_t count)
{
	struct mirror_entry *e = find(m, ino);

	if (!e)
		return;
	/* The kernel's count includes the lookups that earlier daemons answered. */
	if (count < e->nr_lookups) {
		e->nr_lookups -= count;
		return;
	}
	HASH_DEL(m->entries, e);
	free(e);
}
