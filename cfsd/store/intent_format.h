/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The bytes of the intent log (docs/design/disk.md), in both of its formats. In the plain format an
 * entry has one checksum, so a damaged last entry looks like a torn one. In the sector format each
 * sector has its own, and names its generation: a power loss leaves valid sectors of an older
 * generation, and damage leaves invalid ones. Nothing here touches a disk.
 */
#ifndef CFS_CFSD_INTENT_FORMAT_H
#define CFS_CFSD_INTENT_FORMAT_H

#include "cfsd/store/store.h"

enum { INTENT_SECTOR = 512, INTENT_PAGE = 4096 };

/* What the entries of one generation have in common. */
struct intent_format {
	uint64_t generation; /* 0: the store has no log */
	uint64_t boot;
	bool has_sectors;
};

/* ---- writing ---- */

/* Adds a record to ENTRY, which begins empty. BATCH is all that the store has applied for it. */
int intent_entry_add(struct wire_writer *entry, const struct record *rec,
		     const struct batch *batch);
/* The whole pages that ENTRY takes in the file. */
size_t intent_entry_size(const struct intent_format *f, const struct wire_writer *entry);
/* Fills OUT, which has that size, with ENTRY as it is stored at byte OFF. */
void intent_entry_encode(const struct intent_format *f, struct wire_writer *entry, uint64_t off,
			 uint8_t *out);
/* Fills OUT with the LEN bytes that an empty log has at OFF. */
void intent_blank_encode(const struct intent_format *f, uint64_t off, uint8_t *out, size_t len);

/* ---- reading ---- */

/* A page that could not be read is given to the decoder as this le64 number, and zeros. */
#define INTENT_UNREADABLE UINT64_C(0xbad5ec70bad5ec70)

/* A record of the log. Its epochs are 0, and its bytes belong to the contents. */
struct intent_record {
	struct record rec; /* without the extents that follow a damaged extent header */
	bool has_batch; /* else the batch is damaged */
};

struct intent_contents {
	struct intent_record *records;
	size_t nr_records;
	uint8_t *bytes;
	uint64_t boot; /* of the entries; 0 if there are none */
	uint64_t end; /* of the last entry in the file */
	uint64_t last_lsn; /* of the last entry; UINT64_MAX: that entry is unreadable */
	uint64_t later_generation,
		later_lsn; /* the newest of sectors that are newer than the key */
	bool is_flawed; /* some sector is damaged, if only an unused or a corrected one */
	bool is_damaged; /* a part of an entry that was once durable is lost */
};

/* Finds the entries of generation F in the LEN bytes of a file. Takes BYTES, also on failure. */
int intent_contents_decode(const struct intent_format *f, uint8_t *bytes, size_t len,
			   struct intent_contents *ret_c);
void intent_contents_release(struct intent_contents *c);

#endif
