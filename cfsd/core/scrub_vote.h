/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides from what each replica has read of one block which bytes are right. No I/O. */
#ifndef CFS_CFSD_SCRUB_VOTE_H
#define CFS_CFSD_SCRUB_VOTE_H

#include "cfsd/store/checksum.h"

enum scrub_verdict {
	SCRUB_AGREED,
	SCRUB_REPAIRABLE, /* the replicas in `damaged` can get the block from another */
	SCRUB_LOST,
	SCRUB_CONFLICT,
};

struct scrub_decision {
	enum scrub_verdict verdict;
	uint64_t sum;
	uint32_t assigned; /* a bit for each replica that must store `sum` as its checksum */
	uint32_t damaged;
	bool is_uncertain; /* the chosen bytes fail an unconfirmed checksum, so they may be damaged
			    */
	bool adds_checksum; /* a replica has these bytes without a confirmed checksum */
};

/* IS_COMPLETE: the NR replicas are all that the filesystem has. */
struct scrub_decision scrub_vote(const struct block_check *checks, size_t nr, bool is_complete);

#endif
