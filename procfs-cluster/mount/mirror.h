/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files of /cluster/proc that have no row in tree.def, because they are whatever a kernel has:
 * net/snmp, nodes/NAME/sys/vm/swappiness, PID/ns/pid. Their inode number is a hash of their place,
 * so that every daemon of a mount gives them the same. This table leads back from the number to the
 * place, for as long as the kernel has the inode. Pure.
 */
#ifndef CFS_PROCFS_MIRROR_H
#define CFS_PROCFS_MIRROR_H

#include "procfs-cluster/mount/tree.h"
#include "procfs-cluster/paths.h"

enum mirror_scope {
	MIRROR_CLUSTER, /* a combined file, or else that of the reader's node */
	MIRROR_NODE,
	MIRROR_PROCESS,
	MIRROR_CPUS, /* cpu_tree.h */
	MIRROR_STAND_IN, /* The path is the name of a stand-in. */
};

struct mirror_place {
	enum mirror_scope scope;
	uint32_t id; /* the node's id, or the cluster pid */
	char path[PROC_PATH_MAX]; /* empty for the top */
};

/* It starts zeroed. */
struct mirror {
	struct mirror_entry *entries;
};

void mirror_release(struct mirror *m);

/* Returns 0; -ENOENT: NODE has no place; -ESTALE: an earlier daemon gave out this number. */
int mirror_place_of(const struct mirror *m, const struct tree_node *node, struct mirror_place *ret);
/* Moves PLACE down to NAME. Returns 0 or -ENAMETOOLONG. */
int mirror_descend(struct mirror_place *place, const char *name);
/* The node of a file of that KIND (enum path_kind) at PLACE. Returns 0, or -EBADMSG. */
int mirror_node(const struct mirror_place *place, int kind, struct tree_node *ret);
/* Counts a lookup of NODE by the kernel. Returns 0, -ENOMEM, or -EEXIST if two hashes collide. */
int mirror_hold(struct mirror *m, const struct tree_node *node, const struct mirror_place *place);
/* Takes COUNT lookups back. Any inode number will do. */
void mirror_forget(struct mirror *m, uint64_t ino, uint64_t count);

#endif
