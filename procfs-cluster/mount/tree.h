/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The tree's table and its inode numbers. Pure: an inode number says everything about a file, so that nothing has to be
 * remembered between requests:
 *
 * The root directory's is 1, as FUSE has it. Of the others:
 *
 *   bit 63     set
 *   62..32     cluster pid; node id below nodes/, number of the filesystem below cluster/cfs/
 *   31         reached by a plain pid: a directory of its own, for the kernel gives a directory one name only
 *   30..24     row of tree.def: its lower seven bits
 *   23         its eighth
 *   22..0      descriptor, or the pid part of a thread's cluster pid
 *
 * The files of mirror.h have a hash of their path in bits 62..32 and 22..0, and do need a table.
 */
#ifndef CFS_PROCFS_TREE_H
#define CFS_PROCFS_TREE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "procfs-cluster/files.h"

/* arguments of show_text() */
enum show_text_arg {
	SHOW_TEXT_MOUNTS,
	SHOW_TEXT_PID_MAX,
	SHOW_TEXT_NODE_STATE,
	SHOW_TEXT_CLUSTER_NAME,
	SHOW_TEXT_MEMBERS,
	SHOW_TEXT_NODENUM,
	SHOW_TEXT_PID_BITS,
	SHOW_TEXT_FS_SERVER,
	SHOW_TEXT_FS_COPIES,
};

enum tree_id {
#define TREE(id, parent, name, mode, show, arg) TREE_##id,
#include "procfs-cluster/mount/tree.def"
#undef TREE
	TREE_NR
};

_Static_assert(TREE_NR <= 256, "a row has 8 bits in an inode number");

#define TREE_NUMBER_MAX ((1u << 23) - 1)

struct show;
typedef void (*show_fn)(struct show *s);

struct tree_entry {
	enum tree_id id, parent;
	const char *name;
	mode_t mode;
	show_fn show; /* NULL: a directory of fixed rows */
	unsigned arg;
};

/* What an inode number says. */
struct tree_node {
	enum tree_id id;
	bool plain;	 /* reached by a plain pid */
	uint32_t cpid;	 /* or node id, or number of a filesystem; 0 above these */
	uint32_t number; /* descriptor or thread; else that plain pid */
};

uint64_t tree_ino(const struct tree_node *n);
/* 0, or -ESTALE: not one of ours. */
int tree_node_of(uint64_t ino, struct tree_node *ret);

const struct tree_entry *tree_entry(enum tree_id id);
/* The row of a fixed name in a directory, NULL when there is none. */
const struct tree_entry *tree_child(enum tree_id parent, const char *name);
/* Does its name stand for many: "#", "@", "%", "*"? */
bool tree_is_many(const struct tree_entry *e);
/* The row of such a name in a directory, NULL when there is none. */
const struct tree_entry *tree_child_of_many(enum tree_id parent);
/* Fixed names of a directory, by index; NULL after the last. */
const struct tree_entry *tree_child_at(enum tree_id parent, size_t index);
/* True for what belongs to a process. */
bool tree_is_process(enum tree_id id);
/* True for the files of a process that everybody may read, and that ps reads by the thousand. */
bool tree_is_public(enum tree_id id);
/* True for a row of controls.def. */
bool tree_is_control(enum tree_id id);
/* True for a row of extra.def. */
bool tree_is_extra(enum tree_id id);
/* True for the top, and for a row that has the same path in the /proc of the reader's node. */
bool tree_is_of_kernel(enum tree_id id);
/* True for a row whose inode numbers hold a hash: mirror.h. */
bool tree_is_mirrored(enum tree_id id);
/* A decimal number as names have it: no sign, no leading zero. -ENOENT otherwise. */
int tree_number(const char *name, uint32_t *ret);
/* The path of a file below the tree's root, from the table's fixed names. */
void tree_path(enum tree_id id, char *buf, size_t size);

#endif
