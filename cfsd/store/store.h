/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One node's copy of one filesystem: metadata + data + how far it has come. The same store_apply() runs on the server
 * and, blindly, on its standbys.
 *
 * A change is a txn: a metadata batch and data extents. Order inside store_apply(): the extents go to a redo slot (of
 * appends only where), then appends to their files, then the batch is applied (it carries the position and the inode's
 * data stamp), then the writes. Everything is applied by one thread in lsn order, so a crash can only tear the
 * last record, and opening the store again completes it, or takes its appends back, by the redo slot. A power loss can
 * take anything since the last store_sync(). Data that was removed, truncated or punched away stays until that is durable:
 * a power loss may bring it back. docs/design/disk.md has the keys.
 */
#ifndef CFS_CFSD_STORE_H
#define CFS_CFSD_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cfsd/store/data.h"
#include "cfsd/store/meta.h"
#include "fs/kv/txn.h"
#include "wire/message.h"

/* More inodes and records than can have been made since anything was durable. store_recover() skips them. */
#define STORE_SKIPPED ((uint64_t)1 << 32)

/* What is logged, sent and applied. Borrowed bytes. */
struct record {
	struct wire_logpos prev, pos; /* prev.lsn + 1 == pos.lsn */
	const void *batch;
	size_t batch_len;
	const void *extents;
	size_t extents_len;
	void **extents_block; /* may be NULL; the malloc'ed block that holds the extents, for repl_log_append() */
};

/* NR records that follow each other and have no extents, with their batches one behind the other. */
struct joined {
	struct wire_logpos prev, pos;
	size_t nr;
	struct batch batch;
};

/* 256 KiB of a backing file (checksum.h). */
struct chunk_id {
	uint64_t ino, chunk;
};

struct block_check;
struct checksums;
struct damage;
struct dirty;
struct intent_log;
struct key_journal;
struct lengths;
struct witness;
struct store; /* owns meta and data */

/* How one who owns the disk is asked for a store. */
enum store_how {
	STORE_AS_IS,
	STORE_REPAIRED, /* what can be read of a damaged one */
	STORE_ANEW,	/* an empty one: the one that is there is given up */
	STORE_NEW_META, /* the same, but its backing files stay for a resync */
};

/* DIR/meta (LevelDB) and DIR/data (backing files). -EPROTONOSUPPORT: made by a newer version. -EIO, -EBADMSG: damaged. */
int store_open_disk(const char *dir, struct store **ret_s);
/* The same, with the file WITNESS_PATH as its witness (witness.h); NULL: none. */
int store_open_replica(const char *dir, const char *witness_path, struct store **ret_s);
/* After it, a damaged one can be opened as far as it can be read. Reads all metadata. */
int store_repair_disk(const char *dir);
/* One step of that: FN says what is to be put right among the keys, and that is made durable. */
int store_mend(struct meta *m, int (*fn)(const struct fs_view *view, struct txn *txn));
/* DIR is free for a new one. What was there is removed by the second call, which any thread may make: it takes its time. */
int store_give_up_disk(const char *dir);
void store_remove_given_up(const char *dir);
/* Both steps, for the metadata alone. */
int store_give_up_meta(const char *dir);
/* Takes META and DATA over (tests). */
int store_open(struct meta *meta, struct data *data, struct store **ret_s);
/* The same in BOOT (ldb_boot()): what a redo slot of another one says is not believed. */
int store_open_in(uint64_t boot, struct meta *meta, struct data *data, struct store **ret_s);
/* The same. On success it takes W over, which may be NULL. */
int store_open_witnessed(uint64_t boot, struct witness *w, struct meta *meta, struct data *data, struct store **ret_s);
void store_close(struct store *s);
/* Ends the store and gives its parts back (a crash and restart in tests). */
void store_detach(struct store *s, struct meta **ret_meta, struct data **ret_data);
/* For one who replaces metadata and data below the store (resync): before, so that the last record is not completed over
   newer data when the store is opened again; and after, to read position and counters again. */
int store_reload(struct store *s);
/* Something of this copy could not be read, so no more is to be believed of it than must be. */
bool store_is_unreadable(const struct store *s);
/* The damaged blocks (damage.h), with those that the backing files have lost. */
uint64_t damage_nr_known(struct store *s);
/* Is the store known to lack something that another replica may have? */
bool damage_is_known(struct store *s);
/* Until the next read fails. */
void store_forget_read_errors(struct store *s);
/* What operations see of it. Any thread may read its keys. */
const struct fs_view *store_view(const struct store *s);
struct meta *store_meta(struct store *s);
struct data *store_data(struct store *s);
struct lengths *store_lengths(struct store *s);
struct checksums *store_checksums(struct store *s);
struct damage *store_damage(struct store *s);
struct intent_log *store_intent_log(struct store *s);
struct dirty *store_dirty(struct store *s);
struct witness *store_witness(struct store *s);
struct key_journal *store_journal(struct store *s);

/* How large the disk is, and what may still be stored here: without what keeps the store itself alive on a full disk. */
int store_space(struct store *s, uint64_t *ret_total, uint64_t *ret_free);

/* Empty store: makes the root directory (mode 0755, root) as record (EPOCH, 1). */
int store_format(struct store *s, uint64_t epoch, uint64_t now_ns);
bool store_is_formatted(const struct store *s);
/* {0,0} for an empty store. */
struct wire_logpos store_position(const struct store *s);
/* rec->prev must be the position, else -ESTALE; -EBADMSG: not a record; nothing is done then. -ENOSPC, -EIO, -ENOMEM:
   the copy is broken from here on, every later call fails the same way. */
int store_apply(struct store *s, const struct record *rec);
/* The same for all of them or none, with one write. */
int store_apply_joined(struct store *s, const struct joined *j);
/* As data's read(); but what was truncated or punched away reads as zeros also while it is still there. */
ssize_t store_read(struct store *s, uint64_t ino, void *buf, size_t len, uint64_t off);
/* Has INO such bytes? If not, data's read() gives what store_read() does, until a record touches the inode. */
bool store_has_cuts(const struct store *s, uint64_t ino);
/* As store_read(), for bytes that are passed on: -EIO if any of them are lost or fail their checksum. */
ssize_t store_read_checked(struct store *s, uint64_t ino, void *buf, size_t len, uint64_t off);
/* Reads NR whole blocks and tells the state of each (checksum.h). Damage is noted, and is no error. */
int store_read_blocks(struct store *s, uint64_t ino, uint64_t first, size_t nr, void *buf, struct block_check *ret_checks);
/* Are there backing files of an older version whose lengths are not noted? The second notes some. */
bool store_lacks_lengths(const struct store *s);
int store_adopt_lengths(struct store *s);
/* Is there data left of what was removed, truncated, punched? */
bool store_has_removed(const struct store *s);
/* So much in one file that every change of it takes long. */
bool store_has_many_cuts(const struct store *s);
/*
 * It is freed, once that is durable, in steps: as long as the first call says 1, a worker makes the second, one at a time,
 * while the store is used. 0: what there was when this began is freed.
 */
int store_free_next(struct store *s);
int store_free_step(struct store *s);
/* All of it at once. With nobody else at the store. */
int store_settle(struct store *s);
/*
 * Makes a copy that lost writes one to serve from, as it is: backing files that fit no inode (any more) go, what sticks
 * out of an inode's size is cut off. What clients may still speak of though it is lost is not given out again: numbers of
 * inodes, and the positions of this epoch; the next record comes after a gap. All of it and the loss, noted, are durable
 * then. Worker thread safe, with nobody else at the store.
 */
int store_recover(struct store *s, uint64_t epoch);
/* A step of that: makes the checksums unconfirmed where writes may have been lost. If that is not known, all of them, by B. */
int store_doubt_checksums(struct store *s, struct batch *b);
/* Do the marks of unsynced writes (dirty.h) belong to these backing files, and is none lost? */
bool store_has_true_marks(struct store *s);
/* Is a power loss the only reason to distrust it, so that those marks say what may be wrong? */
bool store_has_only_lost_power(struct store *s);
/* The position at which a loss was noted last: acknowledged changes before it may be missing. {0,0}: none. */
struct wire_logpos store_loss(const struct store *s);
/* Durable: metadata, and the data of INO (0: of every inode written since the last time). Worker thread safe. */
int store_sync(struct store *s, uint64_t ino);
/* The same for all inodes, but files that were overwritten lately keep their marks (dirty.h). */
int store_sync_in_background(struct store *s);

#endif
