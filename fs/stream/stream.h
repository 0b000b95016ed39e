/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The bytes of a snapshot stream. docs/design/snapshots.md describes them. */
#ifndef CFS_FS_STREAM_H
#define CFS_FS_STREAM_H

#include <stdio.h>

#include "wire/fileop.h"
#include "wire/message.h"

enum { STREAM_VERSION = 1, STREAM_RECORD_MAX = FILE_IO_MAX + 8192 };
enum { STREAM_CHANGES = 1 << 0, STREAM_HAS_LINKS = 1 << 1 };

enum stream_kind {
#define RECORD(number, kind, fields) STREAM_##kind = (number),
#include "fs/stream/records.def"
#undef RECORD
	/* In no stored stream: `len` bytes at `off` of `id` become those of the target snapshot. */
	STREAM_share = 255,
};

/* records.def says which fields each kind has. Strings and data are borrowed. */
struct stream_record {
	enum stream_kind kind;
	uint64_t id, dir, off, len, rdev, atime, mtime, guid, base_guid, time_s;
	uint32_t mode, uid, gid;
	uint32_t nlink; /* of an `attrs`, for a diff; a stream does not carry it */
	uint8_t flags;
	const char *name, *base_name, *target;
	struct wire_blob data;
};

/* The flags of stream_send(). */
enum {
	SEND_NAMES_ONLY = 1 << 0, /* for a diff: no contents and no extended attributes */
	/* For a rollback. -EXDEV, before any record: the place of another filesystem would go. */
	SEND_KEEPS_JUNCTIONS = 1 << 1,
	SEND_SHARES = 1 << 2, /* For a rollback too: bytes in objects become a STREAM_share. */
	SEND_READS_SHARED =
		1 << 3, /* They are read all the same, so that a lost object gives -EIO. */
};

/* Who takes records. 0 or -errno. */
struct stream_sink {
	int (*put)(void *ctx, const struct stream_record *rec);
	void *ctx;
};

/* Zeros but for `file` at first. Release it with stream_release(). */
struct stream {
	FILE *file;
	uint64_t nr_bytes, checksum; /* so far */
	struct wire_writer frame; /* the last record */
	const char *fault; /* why stream_read() has returned -EBADMSG */
};

void stream_release(struct stream *s);
/* A `put` for a sink whose context is a struct stream. */
int stream_write(void *stream, const struct stream_record *rec);
/*
 * The next record, borrowed until the next call. The first is a `begin`, and nothing follows the
 * `end`. -EBADMSG: see s->fault. -EPROTONOSUPPORT: it is of a newer version.
 */
int stream_read(struct stream *s, struct stream_record *ret_rec);

#endif
