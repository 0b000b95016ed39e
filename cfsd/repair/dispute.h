/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides between two replicas' keys when either may be the outdated one. Each function adds to B
 * what our replica should take from THEIRS, and returns the number of keys, or -errno.
 */
#ifndef CFS_CFSD_DISPUTE_H
#define CFS_CFSD_DISPUTE_H

#include "cfsd/repair/census.h"

/* Takes keys of this KIND so that they match the inode's sum. If no choice does, it takes none. */
int dispute_settle_parts(const struct fs_view *ours, const struct fs_view *theirs,
			 const struct inode *in, uint8_t kind, struct batch *b);

/*
 * Takes every name that only their directory has, unless ours is evidently complete. Nothing shows
 * whether we have lost its creation or they its removal, and an extra name does the smaller harm.
 */
int dispute_add_names(struct census *c, const struct fs_view *theirs, const struct inode *our_dir,
		      const struct inode *their_dir, struct batch *b);

/* Takes the names that lead to another file there, if that is probably the later one. */
int dispute_settle_names(struct census *c, const struct fs_view *theirs,
			 struct wire_logpos their_pos, uint64_t dir, struct batch *b);

#endif
