/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The values of the message tier_task. A tier's *label* is an object that marks its folder. */
#ifndef CFS_WIRE_TIERS_H
#define CFS_WIRE_TIERS_H

enum tier_task {
	TIER_TRY = 0, /* puts, gets, lists and deletes a test object */
	TIER_LABEL = 1, /* puts the label */
	TIER_FIND = 2, /* gets the label */
	TIER_VERIFY = 3, /* TIER_FIND and, unless the tier is read-only, TIER_TRY */
	TIER_PURGE = 4, /* deletes some objects of a tier that was removed */
	TIER_RENEW = 5, /* TIER_FIND and TIER_LABEL; `has_more`: the old version has stayed */
	TIER_LIST = 6, /* gives the next names behind `after` */
	TIER_VERSIONING = 7, /* since 0.4.0; `names` is empty unless the bucket is versioned */
	NR_TIER_TASKS
};

#endif
