/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An *object* is an immutable piece of file data. It is stored at a *place*, which is a data
 * volume, a stripe set or a tier. docs/design/spreading.md has the design.
 */
#ifndef CFS_FS_OBJECTS_OBJECT_H
#define CFS_FS_OBJECTS_OBJECT_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "wire/message.h"

struct config;

enum { OBJECT_SIZE_MAX = 4 << 20, OBJECT_NAMES_MAX = 256 };

/* A place is the id of a data volume or of a stripe set, or that of a tier with this bit. */
#define PLACE_TIER (UINT32_C(1) << 31)

/* The simulator replaces these with tiny ones. */
struct object_sizes {
	uint32_t kept; /* So many bytes at the start of a file stay with its filesystem. */
	uint32_t chunk; /* The primary moves aligned ranges of this size. */
	uint32_t smallest; /* Fewer bytes are not worth an object, */
	uint32_t smallest_part; /* or a part of one. */
	uint32_t rows_at_once; /* A record drops at most so many rows of a range. */
};

const struct object_sizes *object_sizes(void);
uint64_t object_hash(const void *bytes, size_t len);

static inline bool object_is_same(const struct wire_object *a, const struct wire_object *b)
{
	return a->writer == b->writer && a->number == b->number;
}

/* A compressed object is padded, so that a listing still shows most that were cut or replaced. */
enum { OBJECT_SIZE_MODULUS = 1021 };

static inline bool object_size_fits(uint64_t listed, uint32_t size)
{
	return listed == size ||
	       (listed && listed <= size - size / 8 && !((size - listed) % OBJECT_SIZE_MODULUS));
}

/* FS-WRITER-NUMBER-COPY in hexadecimal, with fixed widths. No name is ever stored twice. */
struct object_name {
	char text[60];
};

struct object_name object_name(uint32_t fs, const struct wire_object *o);
/* False: NAME is not that of an object. Place, size and hash are 0. */
bool object_name_parse(const char *name, uint32_t *ret_fs, struct wire_object *ret_object);
bool object_name_is_valid(const char *name);
/* Takes the first name off a list in which each ends with a NUL. NULL at the end. */
const char *object_names_next(struct wire_blob *names);
/* The same for encoded parts. 1; 0 at the end; -EBADMSG. */
int object_parts_next(struct wire_blob *parts, struct wire_object_part *ret_part);

/* What every place can do. */
enum { OBJECT_PIECES_MAX = 12 };

/* Consecutive bytes of an object. Each piece lies in its own block, which is to be free()d. */
struct object_pieces {
	size_t nr;
	struct iovec bytes[OBJECT_PIECES_MAX];
	void *blocks[OBJECT_PIECES_MAX];
};

struct object_request {
	enum object_verb {
		OBJECT_PUT, /* stores `data` durably */
		OBJECT_GET, /* gives the bytes. -ENOENT: it is absent; -EIO: it is damaged */
		OBJECT_DELETE, /* `data` lists at most OBJECT_NAMES_MAX; an absent one is no error
				*/
		OBJECT_LIST, /* lists the next names behind `name`, in byte order; none at the end
			      */
		/* Only for the tasks of cfsd/tier: */
		OBJECT_GET_VERSIONING, /* gives some bytes if the bucket keeps old versions */
		OBJECT_DELETE_VERSION, /* `data` is the id of a version of `name` */
		OBJECT_REBUILD, /* only for a stripe set: gives the shard of `slot` */
		NR_OBJECT_VERBS
	} verb;
	uint32_t place;
	struct object_name name;
	struct wire_blob data;
	uint32_t off, len; /* of a GET; a tier always gives the whole object */
	uint32_t size; /* of the whole object, for a GET from a stripe set */
	uint8_t slot;
	bool wants_sizes; /* A tier then lists each name with a space and its size, or -1. */
	uint64_t *ret_hash; /* may be NULL; gets the hash of the bytes when a PUT or GET succeeds */
	/* May be NULL. A stripe set may put the bytes of a GET there, and then gives only their
	 * number. */
	struct object_pieces *ret_pieces;
};

/* RESULT is borrowed until the return. An error that is not named above may pass. */
typedef void (*object_done)(void *ctx, int status, struct wire_blob result);

/* The way to the tiers, for one event loop. */
struct tier_ops {
	/* 0 or -errno. */
	int (*open)(const struct tier_ops *ops, uv_loop_t *loop, void **ret_tiers);
	/*
	 * Copies what it needs. Unless it returns an error, DONE is called once, within a bounded
	 * time and never before the return. -ENXIO: C has no such tier.
	 */
	int (*call)(void *tiers, const struct config *c, const struct object_request *rq,
		    object_done done, void *ctx);
	/* Ends all calls with -ECANCELED before it returns. */
	void (*close)(void *tiers);
};

#endif
