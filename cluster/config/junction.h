/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A junction is the place where a filesystem appears: a directory of another filesystem, empty for ever, whose rdev is the
 * filesystem's id. A mount that looks it up answers with that filesystem's root. This is what servers, mounts and the cfs
 * command agree on.
 */
#ifndef CFS_CLUSTER_JUNCTION_H
#define CFS_CLUSTER_JUNCTION_H

#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "wire/message.h"

#define JUNCTION_ROOT_FS 1u /* the one filesystem that has none */

/*
 * st_ino is the same in every mount: the server's number of the inode, and above it the filesystem's tag. Ids are never used again,
 * tags are; but no two filesystems that exist have the same.
 */
#define JUNCTION_INO_BITS 44
#define JUNCTION_TAG_BITS 12
#define JUNCTION_INO_MAX ((UINT64_C(1) << JUNCTION_INO_BITS) - 1)
#define JUNCTION_TAGS (1u << JUNCTION_TAG_BITS)

static inline uint32_t junction_tag(uint32_t fs)
{
	return (fs - 1) % JUNCTION_TAGS;
}

static inline uint64_t junction_st_ino(uint32_t fs, uint64_t ino)
{
	return (uint64_t)junction_tag(fs) << JUNCTION_INO_BITS | ino;
}

static inline uint32_t junction_tag_of(uint64_t st_ino)
{
	return (uint32_t)(st_ino >> JUNCTION_INO_BITS) % JUNCTION_TAGS;
}

/* The filesystem that appears at an inode; 0: it is no junction. */
static inline uint32_t junction_target(uint32_t mode, uint64_t rdev)
{
	return S_ISDIR(mode) ? (uint32_t)rdev : 0;
}

/* This extended attribute of every file is the name of its filesystem. It is not listed, and no server is asked for it. */
#define JUNCTION_XATTR "system.cfs.filesystem"
/* junction_st_ino() of a file, in decimal. Unlike st_ino it is the same in every mount, whatever its options. */
#define JUNCTION_INO_XATTR "system.cfs.inode"

/* Makes one in the open directory; for root. -EALREADY: the filesystem has its junction. Other errors are those of mkdir(2). */
struct junction_ioctl {
	uint32_t fs;
	char name[WIRE_NAME_MAX + 1];
};

#define JUNCTION_IOCTL_MAKE _IOW('c', 0x46, struct junction_ioctl)
/* Takes it away again. -EINVAL: the name is of something else. */
#define JUNCTION_IOCTL_REMOVE _IOW('c', 0x47, struct junction_ioctl)

#endif
