/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What has happened in a directory while nobody watched it, as far as the files' times show. */
#ifndef CFS_MIGRATE_WATCH_GAP_H
#define CFS_MIGRATE_WATCH_GAP_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

/* Starts zeroed; release with free(v). */
struct watch_gap {
	struct watch_missed {
		uint64_t at_ns;
		uint32_t mask; /* of IN_CREATE, IN_MODIFY and IN_CLOSE_WRITE, with IN_ISDIR */
		char name[NAME_MAX + 1];
	} *v; /* the earliest first */
	size_t nr;
};

/* Lists the entries of DIR that have had an event of MASK since FROM_NS. 0 or -ENOMEM. */
int watch_gap_read(struct watch_gap *gap, int dir, uint32_t mask, uint64_t from_ns);

#endif
