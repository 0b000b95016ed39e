/* SPDX-License-Identifier: GPL-2.0-or-later */
/* FUSE_STATX (Linux 6.6), which tells a file's birth time. libfuse 3.14 and its headers lack it. */
#ifndef CFS_FUSE_STATX_H
#define CFS_FUSE_STATX_H

#include <sys/stat.h>

#include "fuse/kernel/channel.h"

/* The request begins like a GETATTR, and the channel hands it to libfuse as one. */
enum { STATX_OPCODE = 52 };

/* As fuse_reply_attr(). BTIME_NS 0: the birth time is not known. */
int statx_reply(fuse_req_t req, const struct stat *st, uint64_t btime_ns, double timeout);

#endif
