/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The oracle of snapshots. Records tell in which state each one was taken, and stores are compared
 * with the model of that state. At the end that model must also be what programs could see at one
 * moment between the administrator's request and its reply.
 */
#ifndef CFS_TESTS_SIM_ORACLE_SNAPSHOTS_H
#define CFS_TESTS_SIM_ORACLE_SNAPSHOTS_H

#include "cfsd/store/store.h"
#include "tests/sim/oracle/history.h"

/* What the administrator has asked and was told of one snapshot. Its guid is its number from 1. */
enum snapshot_news { CREATION_ASKED, CREATION_DONE, REMOVAL_ASKED, REMOVAL_DONE, NR_SNAPSHOT_NEWS };
enum { SNAPSHOT_GUIDS = 256 };

void snapshots_start(struct history *h);
/* Only the first call for each GUID and NEWS counts. */
void snapshots_note(uint64_t guid, enum snapshot_news news);
/* The new state S is that of a record with the key IT, the table of snapshots. */
void snapshots_note_table(struct state *s, const struct batch_item *it);

enum snapshot_survey {
	SURVEY_KEYS, /* for a disk that rots */
	SURVEY_BYTES, /* also the contents, without telling the store of any damage */
	SURVEY_CHECKSUMS, /* the contents as a program gets them */
};

/* Compares the ready snapshots in the store of NODE, which is at the state AT. */
void snapshots_survey(uint32_t node, struct store *s, const struct state *at,
		      enum snapshot_survey how);
/* Sends each of them to a store in memory, forth and back, and compares that. */
void snapshots_survey_streams(struct store *s, const struct state *at);
/* After history_draw_moments(). */
void snapshots_check_history(void);

#endif
