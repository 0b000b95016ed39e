/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * LevelDB's logs after a loss of power, before LevelDB sees them.
 *
 * What was written without a sync may be on the disk in part, later pages without earlier ones. LevelDB skips the gap and
 * goes on with what follows, which makes a state that never was. ldb_mend() ends the log at the first gap instead, so what
 * LevelDB finds is that of one moment. A gap in what had been synced comes from no loss of power: that is damage.
 *
 * How the two are told apart: who writes puts marks into the log that say how far it was durable by then. A mark is the
 * first of a batch, and deletes a key that is never there. No mark follows the last record, so its
 * bytes decide: a loss of power leaves sectors of zeros or an early end. It leaves no other bytes,
 * and no record that is whole but for one bit or for its length.
 */
#ifndef CFS_COMMON_LDB_LOG_H
#define CFS_COMMON_LDB_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* This boot of the machine, as a number that is not 0. -EIO. */
int ldb_boot(uint64_t *ret_boot);

/* Byte AT of log number LOG. */
struct ldb_place {
	uint64_t log, at;
};

enum { LDB_MARK_LEN = 25 };
/* All before DURABLE, older logs too, is on the disk; said in BOOT. */
void ldb_mark(struct ldb_place durable, uint64_t boot, char ret_key[LDB_MARK_LEN]);
/* The number in the name of a log, 0 for other files. */
uint64_t ldb_log_number(const char *name);

enum ldb_synced {
	LDB_SYNCED_MARKED, /* what marks say */
	LDB_SYNCED_ALL,	   /* every write was synced */
};
/*
 * Prepares the database in DIR (none is fine) to be opened in BOOT. -EBADMSG, -EIO: it is damaged; nothing was changed, and one line in
 * the log says where.
 */
int ldb_mend(const char *dir, uint64_t boot, enum ldb_synced synced);
/*
 * LevelDB syncs neither the name of a new log nor the rename of CURRENT when it opens. After that and after a synced write this does,
 * if the newest log is another than *KNOWN (0 after opening), and notes it there. 0 or -errno.
 */
int ldb_sync_names(const char *dir, uint64_t *known);
/*
 * The part of ldb_mend() that needs no manifest. Without it, LevelDB's repair keeps the records behind
 * the gap that a power loss has left, and the intent log's replay then skips the missing ones.
 */
void ldb_cut_at_power_loss(const char *dir, uint64_t boot);
/*
 * LevelDB's repair takes every table in the directory. One that a compaction has merged is still there after a crash, and
 * would bring deleted keys back. This removes those, if the manifest can be read.
 */
void ldb_remove_merged_tables(const char *dir);
/* Is the manifest damaged, while every log and table that exists is intact? Reads them all. */
bool ldb_lacks_only_manifest(const char *dir);
/*
 * LevelDB's repair reads the logs without checking their checksums. This marks each record that
 * fails its checksum so that the repair leaves it out, and logs where it is. 0 or -errno.
 */
int ldb_void_damaged_records(const char *dir);
/*
 * Corrects each record of the logs and the manifest whose checksum one flipped bit explains. Other
 * damage looks like that about once in 2^29 / (the record's bytes) cases. Errors are left to ldb_mend().
 */
void ldb_correct_flipped_bits(const char *dir);
/* Writes CURRENT again if it is damaged or missing, and there is exactly one manifest. Errors are left to ldb_mend(). */
void ldb_restore_current(const char *dir);

/* Reads a number at *P and moves *P behind it. False: it does not end before END. */
static inline bool ldb_get_varint(const uint8_t **p, const uint8_t *end, uint64_t *ret)
{
	uint64_t v = 0;

	for (unsigned int shift = 0; shift < 64 && *p < end; shift += 7) {
		uint8_t b = *(*p)++;

		v |= (uint64_t)(b & 0x7f) << shift;
		if (b < 0x80) {
			*ret = v;
			return true;
		}
	}
	return false;
}
/* Are the last four of these LEN bytes the checksum of the others, as in a block of a table? */
bool ldb_ends_with_crc(const void *bytes, size_t len);

/* ---- the records of a log, from its bytes ---- */

struct ldb_reader {
	const uint8_t *p;
	size_t len, pos;
	uint8_t *buf; /* of a record in several pieces */
	size_t buf_len;
	uint32_t crc[256];
};

enum ldb_found {
	LDB_END,    /* maybe in the middle of a record whose writer was killed */
	LDB_RECORD, /* whole */
	LDB_GAP,    /* no record begins at `start`, or none that ends; the next call looks behind it */
};

struct ldb_record {
	size_t start;
	bool is_damaged;     /* LDB_GAP: the bytes there are not what a loss of power leaves */
	const uint8_t *data; /* borrowed until the next call */
	size_t len;
};

void ldb_reader_init(struct ldb_reader *r, const void *buf, size_t len);
void ldb_reader_release(struct ldb_reader *r);
/* enum ldb_found, or -ENOMEM. */
int ldb_reader_next(struct ldb_reader *r, struct ldb_record *ret_rec);

/* Written at the place that the call below gives, it makes LevelDB drop the piece's record. */
enum { LDB_VOID_TYPE = 0x7f };
/* Finds the next piece that LevelDB would read and that fails its checksum: the place of its type. */
bool ldb_reader_next_damaged(struct ldb_reader *r, size_t *ret_at);
/* Stops at the next piece that fails its checksum. True: that bit of the file explains it. */
bool ldb_reader_next_flipped(struct ldb_reader *r, size_t *ret_bit);

#endif
