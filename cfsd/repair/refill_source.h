/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The keys of another replica, from which a repair takes what it has lost. */
#ifndef CFS_CFSD_REFILL_SOURCE_H
#define CFS_CFSD_REFILL_SOURCE_H

#include "cfsd/store/meta.h"
#include "wire/message.h"

/* What a replica's keys are worth. These numbers are part of the protocol. */
enum key_quality {
	KEYS_WHOLE = 0, /* all keys of one moment */
	KEYS_EXACT = 1, /* of one moment, but some may be missing */
	KEYS_MIXED = 2, /* some may also be older than the others */
};

struct refill_source {
	struct fs_view view;
	struct wire_logpos pos;
	enum key_quality quality;
	bool may_replace; /* the repaired keys were KEYS_MIXED from the start */
	/* Is it certain that no record has changed the key since the source's position? */
	bool (*is_current)(void *ctx, const struct meta_key *k);
	void *ctx;
};

#endif
