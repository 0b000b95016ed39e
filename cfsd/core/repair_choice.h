/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which bytes a repair takes, and when the search for an undecided block ends. No I/O. */
#ifndef CFS_CFSD_REPAIR_CHOICE_H
#define CFS_CFSD_REPAIR_CHOICE_H

#include "cfsd/store/checksum.h"

/* Shorter than the timeout of a resync's request, which waits for the decision too. */
enum { REPAIR_ABSENT_MS = 5000 };

/* Another replica's block. */
struct repair_offer {
	uint64_t actual; /* the hash of its bytes */
	uint64_t claimed; /* the checksum that came with it */
	bool is_current; /* that replica is whole, and has read it at our position */
	/* That replica has everything that was synced, and we have lost writes since ours changed.
	 */
	bool may_replace_unsynced;
};

/* Does it replace our block, which fails the checksum STORED? *RET_SUM: the one to store then. */
bool repair_accepts(uint64_t stored, struct repair_offer offer, uint64_t *ret_sum);

/*
 * Two versions of a block fail the checksum STORED, as when one has rotted and the other has lost
 * an unsynced write. True: the beginning of one and the end of the other match, and THEIRS is now
 * that.
 */
bool repair_splice(uint64_t stored, const uint8_t ours[BLOCK_SIZE], uint8_t theirs[BLOCK_SIZE]);

/*
 * May an undecided block keep its bytes? SILENT has a bit for each replica that has not answered,
 * and SEEN_MS says when each was last connected. FIRST_MS: when the search began.
 */
bool repair_may_keep(uint32_t silent, const uint64_t *seen_ms, uint64_t first_ms, uint64_t now_ms);

#endif
