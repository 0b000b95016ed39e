/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers a read with the places of its bytes, so that the mount fetches them from data volumes. */
#ifndef CFS_FS_OBJECTS_READ_PARTS_H
#define CFS_FS_OBJECTS_READ_PARTS_H

#include "fs/inode/inode.h"
#include "wire/message.h"

/* 1: REP has parts and patches for all LEN bytes. 0: the primary must send the bytes. Or -errno. */
int read_parts_list(const struct fs_view *view, struct wire_writer *scratch, const struct inode *in,
		    const struct msg_read_req *req, size_t len, struct msg_read_rep *rep);

#endif
