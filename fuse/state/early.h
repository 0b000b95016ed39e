/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who opens a small file for reading is about to read all of it. So its contents are asked for together with the open, which makes
 * one round trip of two. They are kept for the kernel's first READ only, and answer that one if the tokens show that they are
 * what the server would say.
 */
#ifndef CFS_FUSE_STATE_EARLY_H
#define CFS_FUSE_STATE_EARLY_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/message.h"

enum { EARLY_BYTES_MAX = 64 << 10, EARLY_PLACES = 32 };

struct request;

/* Files share the places of a tree by their numbers. */
struct early {
	uint64_t ino;		/* It is 0 when the place is free. */
	uint64_t change, stamp; /* These are the file's count of changes and the cache's stamp when the question was sent. */
	bool under_way;
	struct request *reader; /* This READ waits for the answer, and GO is called for it then. */
	void (*go)(struct request *rq);
	uint8_t *bytes;
	struct msg_read_rep rep; /* Its data and its parts lie in BYTES. */
};

#endif
