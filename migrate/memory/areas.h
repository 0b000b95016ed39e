/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which memory areas of a process can travel outside CRIU's images. */
#ifndef CFS_MIGRATE_AREAS_H
#define CFS_MIGRATE_AREAS_H

#include <stdbool.h>
#include <stdint.h>

#include "migrate/memory/ranges.h"

/* The size of the clock hook's code: the largest page of the architecture. */
#ifdef __aarch64__
#define AREAS_CLOCK_HOOK_BYTES 0x10000
#else
#define AREAS_CLOCK_HOOK_BYTES 0x1000
#endif

/* Starts zeroed. */
struct areas {
	struct ranges movable; /* private anonymous areas that have pages */
	/*
	 * The same, each extended to the nearest mappings that are not anonymous. Registering only
	 * a part of an area that has just grown would split it, and its next mremap(2) would fail.
	 */
	struct ranges around;
	uint64_t movable_bytes; /* of their pages */
	uint64_t locked_bytes, shared_bytes; /* of the pages that CRIU has to copy */
	bool has_aio;
	/* On the target: areas that cfs-pages fills, and those of them that a fork leaves out. */
	bool is_being_filled;
	struct ranges uninherited;
};

/* SMAPS is the path of that file. Returns 0, -ENOMEM, or an error of struct proc_map. Blocking. */
int areas_read(const char *smaps, struct areas *a);
void areas_release(struct areas *a);

#endif
