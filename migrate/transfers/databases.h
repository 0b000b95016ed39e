/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * SQLite databases on the cluster's filesystem, when a move changes their device number. SQLite has
 * noted the number at each open, and the mount must keep the old connections of a process apart
 * from new ones (LOCK_IOCTL_APART). The numbers travel in an image, and stay in the job's layers.
 */
#ifndef CFS_MIGRATE_TRANSFERS_DATABASES_H
#define CFS_MIGRATE_TRANSFERS_DATABASES_H

#include "migrate/plan/plan.h"

struct database {
	uint64_t ino;
	uint64_t noted_dev; /* on the node where the descriptor was opened */
};

/* Starts zeroed; free v. */
struct databases {
	struct database *v;
	size_t nr;
};

/* Is FD an SQLite database, or the index of one in WAL mode? */
bool databases_is_one(const struct held *fd);
/* The same for an empty file, which has no header. NEEDS_LIBRARY: only if SQLite is loaded. */
bool databases_is_empty_one(const struct held *fd, bool needs_library);
/* From the images or the layers DIR, which may be -1. A missing file is an empty list. 0 or -errno.
 */
int databases_load(struct databases *d, int dir);
int databases_store(const struct databases *d, int dir);
/*
 * Adds FD; BEFORE is the list of the job's last move. Returns 0 or -ENOMEM, and -EEXIST if another
 * descriptor of that file was opened under another number.
 */
int databases_add(struct databases *d, const struct databases *before, const struct held *fd);
/* Tells the mounts of TYPE what MOVE brings. 0 or -errno; -ENOTTY: a mount is too old. Blocks. */
int databases_announce(const struct databases *d, const char *type, uint64_t move);

#endif
