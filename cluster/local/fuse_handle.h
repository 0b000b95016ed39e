/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Opens an inode of a FUSE mount by the kernel's number for it. Needs CAP_DAC_READ_SEARCH. */
#ifndef CFS_CLUSTER_FUSE_HANDLE_H
#define CFS_CLUSTER_FUSE_HANDLE_H

#include <fcntl.h>
#include <stdint.h>
#include <string.h>

/* The kernel's FILEID_INO64_GEN: the two halves of the number, and a generation. */
enum { FUSE_HANDLE_TYPE = 0x81, FUSE_HANDLE_WORDS = 3 };

/* MOUNT is as for open_by_handle_at(2). Returns an O_PATH descriptor, or -1. */
static inline int fuse_handle_open(int mount, uint64_t node)
{
	const uint32_t words[FUSE_HANDLE_WORDS] = { (uint32_t)(node >> 32), (uint32_t)node };
	union {
		struct file_handle h;
		char room[sizeof(struct file_handle) + sizeof(words)];
	} u = { .h = { .handle_bytes = sizeof(words), .handle_type = FUSE_HANDLE_TYPE } };

	memcpy(u.h.f_handle, words, sizeof(words));
	return open_by_handle_at(mount, &u.h, O_PATH | O_CLOEXEC);
}

#endif
