/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/handshake.h"

#include <unistd.h>

/* The protocol of libfuse 3.14, the oldest version that has to decode the requests. */
#define PROTOCOL_MINOR 38

static uint64_t wanted(void)
{
	uint64_t flags = FUSE_INIT_EXT | FUSE_BIG_WRITES | FUSE_MAX_PAGES | FUSE_ASYNC_READ |
			 FUSE_ASYNC_DIO | FUSE_AUTO_INVAL_DATA | FUSE_DO_READDIRPLUS |
			 FUSE_READDIRPLUS_AUTO;

	/* Otherwise the kernel asks for security.capability at every write. */
	flags |= FUSE_HANDLE_KILLPRIV_V2;
	/* Otherwise look-ups in one directory wait for each other, and cannot be killed. */
	flags |= FUSE_PARALLEL_DIROPS;
	/* Files that are open for appending use direct I/O, and programs may map them. */
	return flags | FUSE_DIRECT_IO_ALLOW_MMAP;
}

uint64_t handshake_offered(const struct fuse_init_in *in)
{
	return in->flags | (in->flags & FUSE_INIT_EXT ? (uint64_t)in->flags2 << 32 : 0);
}

struct fuse_init_out handshake_answer(const struct fuse_init_in *in, uint32_t max_io,
				      uint64_t optional)
{
	uint64_t flags = handshake_offered(in) & (wanted() | optional);

	return (struct fuse_init_out){
		.major = FUSE_KERNEL_VERSION,
		.minor = PROTOCOL_MINOR,
		.max_readahead = HANDSHAKE_READS_AHEAD * max_io,
		.flags = (uint32_t)flags,
		.flags2 = (uint32_t)(flags >> 32),
		.max_background = HANDSHAKE_BACKGROUND_MAX,
		.congestion_threshold = HANDSHAKE_BACKGROUND_MAX * 3 / 4,
		.max_write = max_io,
		.time_gran = 1,
		.max_pages = (uint16_t)((max_io - 1) / (uint32_t)getpagesize() + 1),
	};
}
