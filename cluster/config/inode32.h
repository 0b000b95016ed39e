/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * st_ino in a mount with the option inode32. The usual number (junction.h) has the filesystem's
 * tag above bit 44, which a 32-bit program without large-file support cannot take. Here the tag
 * and the inode share 32 bits, and the earlier filesystems get more of them:
 *
 *   tag 0 (the root filesystem)  0   and 31 bits of the inode
 *   tags 1 to 7                  10  3 bits of the tag, 27 of the inode
 *   tags 8 to 127                110 7 bits of the tag, 22 of the inode
 *   the others                   111 12 bits of the tag, 17 of the inode
 *
 * An inode that does not fit keeps a 64-bit number, so two files never have the same one.
 */
#ifndef CFS_CLUSTER_INODE32_H
#define CFS_CLUSTER_INODE32_H

#include "cluster/config/junction.h"

#define INODE32_UNFIT (UINT64_C(1) << 62)
#define INODE32_PROC UINT64_C(0xe0000001) /* the link "proc"; no tag 0 is in this class */

static const struct inode32_class {
	uint32_t prefix, tag_bits, ino_bits;
} inode32_classes[] = {
	{ 0, 0, 31 },
	{ 0x80000000, 3, 27 },
	{ 0xc0000000, 7, 22 },
	{ 0xe0000000, JUNCTION_TAG_BITS, 17 },
};

static inline uint64_t inode32_narrow(uint32_t fs, uint64_t ino)
{
	const struct inode32_class *c = inode32_classes;
	uint32_t tag = junction_tag(fs);

	while (tag >> c->tag_bits)
		c++;
	if (ino >> c->ino_bits)
		return junction_st_ino(fs, ino) | INODE32_UNFIT;
	return c->prefix | tag << c->ino_bits | ino;
}

/* The usual number for one that inode32_narrow() has made. */
static inline uint64_t inode32_widen(uint64_t st_ino)
{
	const struct inode32_class *c = inode32_classes + 3;

	if (st_ino > UINT32_MAX)
		return st_ino & ~INODE32_UNFIT;
	while (st_ino < c->prefix)
		c--;
	st_ino -= c->prefix;
	return st_ino >> c->ino_bits << JUNCTION_INO_BITS | (st_ino & ((1u << c->ino_bits) - 1));
}

#endif
