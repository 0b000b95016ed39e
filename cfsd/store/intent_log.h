/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The intent log makes an fsync one flush: the records since the last fsync are appended to one
 * file, and only that is synced. It holds every record since the last checkpoint, without a gap. A
 * large or unusual record therefore stops it, and the next fsync is a checkpoint: it syncs the
 * files that rely on the log, and then the metadata. See docs/design/server.md.
 *
 * Workers call these functions, unless said.
 */
#ifndef CFS_CFSD_INTENT_LOG_H
#define CFS_CFSD_INTENT_LOG_H

#include "cfsd/store/intent_file.h"
#include "cfsd/store/unsynced.h"

enum intent_state { INTENT_OFF, INTENT_PREPARING, INTENT_ON, INTENT_NO_SPACE };

struct intent_log {
	struct unsynced *unsynced;
	_Atomic enum intent_state state;
	atomic_bool needs_full_sync; /* unknown files rely on the log, after a kill or an error */
	atomic_bool
		wants_sectors; /* the format of intent_format.h that the cluster's level allows */
	_Atomic uint64_t nr_checkpoints; /* that have begun */

	pthread_mutex_t disk_lock; /* is held across disk writes, and guards the next fields */
	struct intent_file file;
	uint64_t first_change; /* the log holds this change of `unsynced` and all later ones */
	_Atomic uint64_t nr_durable; /* of `nr_records` */
	uint64_t nr_written; /* the same, once the append that is under way has succeeded */
	uint64_t nr_commits; /* of the metadata, that the last checkpoint has made durable */
	uint64_t last_checkpoint; /* of `nr_checkpoints`, the last that has succeeded */
	bool needs_restart; /* the file may have entries of the current generation */

	pthread_mutex_t lock; /* guards all below */
	struct wire_writer pending; /* the records that are not in the file yet */
	size_t pending_max;
	uint64_t nr_records;
	bool is_recording; /* no record is missing since the last checkpoint */
};

/* An fsync that the store's thread carries out itself. */
struct intent_wish {
	uint64_t ino, nr_records;
	bool is_written; /* An append that is under way has all that it needs. */
};

void intent_log_init(struct intent_log *l, struct meta *meta, struct unsynced *unsynced,
		     uint64_t boot);
void intent_log_release(struct intent_log *l);
/* The store's thread. Reads the entries, which stay valid until a checkpoint or the next call. */
int intent_log_open(struct intent_log *l, struct intent_contents *ret_c);
/* All that they hold is in the metadata and durably in the files. */
int intent_log_note_replayed(struct intent_log *l);
/* May the file have entries? Any thread. */
bool intent_log_is_used(const struct intent_log *l);

/* The store's thread. True, once for each format: a worker shall call intent_log_prepare(). */
bool intent_log_begin(struct intent_log *l, bool has_sectors);
int intent_log_prepare(struct intent_log *l);
/* Before the store is changed other than by records. Any thread. */
int intent_log_end(struct intent_log *l);

/* The store's thread, when REC is applied. IS_REWRITE: it has made a note of store_rewrite.h. */
void intent_log_note(struct intent_log *l, const struct record *rec, const struct batch *batch,
		     bool is_rewrite);
/* Makes the metadata and the data of INO durable. -EAGAIN: that takes a checkpoint. */
int intent_log_sync(struct intent_log *l, uint64_t ino);
/* These three are the store's thread's. May intent_log_try_sync() succeed? */
bool intent_log_writes_async(const struct intent_log *l);
/* For all records so far. */
struct intent_wish intent_log_wish(struct intent_log *l, uint64_t ino);
/*
 * As intent_log_sync(), without waiting. -EINPROGRESS: call it again when the eventfd NOTIFY has
 * been written. -EAGAIN: it takes a worker and store_sync().
 */
int intent_log_try_sync(struct intent_log *l, struct intent_wish *wish, int notify);
/* Makes the metadata durable, and empties the log. */
int intent_log_checkpoint(struct intent_log *l);
/*
 * Reads the log from the disk and checks it; fsyncs wait meanwhile. 1: it was damaged, and a
 * checkpoint has made it needless. An error may be that of a failed sync.
 */
int intent_log_check(struct intent_log *l);

#endif
