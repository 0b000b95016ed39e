/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The device numbers that a mount asks for. Every node computes the same ones, so st_dev of a file
 * survives a move. Nodes of different releases must agree too: never change the computation.
 */
#ifndef CFS_FUSE_DEVNUM_H
#define CFS_FUSE_DEVNUM_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct devnum_key {
	uint64_t cluster_id;
	uint32_t fs; /* the one that is mounted alone, or 0 */
	bool inode32; /* It changes st_ino, and equal st_dev shall mean equal st_ino. */
	const char *dir; /* canonical; a second mount must not take the number of the first */
};

struct devnum {
	dev_t loop; /* of the files, on a loop device */
	dev_t anonymous; /* of the files, without one */
	dev_t proc;
};

struct devnum devnum_of(const struct devnum_key *key);
/* Can a mount have DEV as its `loop`? */
bool devnum_is_loop(dev_t dev);

#endif
