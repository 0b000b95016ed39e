/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Copies that went back in time: a backup, a snapshot, a clone. The server notes in its records how
 * far they are committed, so that every copy can show after a restart what the others must have.
 * The leader compares them (cluster/lease/lease.h); this file acts on the result.
 */
#ifndef CFS_CFSD_ROLLBACK_H
#define CFS_CFSD_ROLLBACK_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/message.h"

struct volume;

struct rollback {
	struct wire_logpos noted; /* no new note is needed while no more than this is committed */
	uint64_t note_at_ms; /* without an fsync, the next note is not written before */
	uint64_t recent_until_ms; /* of rollback_note_is_recent() */
	uint64_t sync_at_ms; /* when the note of the last fsync must be made durable; 0: it is */
	uint64_t joined_lsn; /* when a replica last joined, or this one began to serve */
	/* At the server: no other replica has more of the earlier log, unless this one went back.
	 */
	struct wire_logpos confirmed;
	uint32_t node_ahead; /* the first that had more all the same; 0: none */
	uint64_t ahead_committed_lsn; /* the most that such a replica knew to be committed */
	uint64_t opened_ms;
	uint64_t tell_at_ms; /* when to say that the copy was compared with none; 0: never */
	bool was_in_sync; /* by the note that the store had when it was opened */
	bool is_copied; /* the directory has another origin (cluster/identity/origin.h) */
	bool told_waiting, has_settled;
};

/* The store has just been opened. */
void rollback_open(struct volume *v);
void rollback_tick(struct volume *v);
/* After each event of the replication core. */
void rollback_note_role(struct volume *v);
/* At the server: makes a record with the note, if there is news. 0 or -errno, as commit_txn(). */
int rollback_note_committed(struct volume *v);
/* At the server: a replica may have been stopped and backed up, at the present position or before.
 */
void rollback_note_joined(struct volume *v);
/*
 * Whether an fsync can do without a note of its own. It syncs the last one, which is less than a
 * second old, and shows up any backup of a stopped replica. A disk snapshot of a running replica
 * does not count as intact anyway. For one with the machine's memory, sync_tick() syncs a later
 * note.
 */
bool rollback_note_is_recent(const struct volume *v);
/* At the server: it has taken over at POS, or an in-sync replica has acknowledged POS. */
void rollback_confirm(struct volume *v, struct wire_logpos pos);
/* At a backup: the part of the flags of its repl_attach that rollback_check_member() needs. */
uint32_t rollback_attach_flags(const struct volume *v);
/*
 * At the server: NODE attaches. If it has lost power, and has records that this replica lacks, an
 * fsync may have returned for them. One such replica gives a warning, because a primary that was
 * cut off has such records too. Two count as a loss of data, unless neither knows those records to
 * be committed, and the witness shows that this replica has not gone back. It was then cut off or
 * its cfsd had ended, so it never acknowledged the records, and no fsync has returned for them.
 */
void rollback_check_member(struct volume *v, uint32_t node, const struct msg_repl_attach_req *m);

#endif
