/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The *map* of a backing file lists the ranges whose bytes are somewhere else. A row hides whatever
 * the backing file has in its range. Operations, delegations and snapshots work above the map, on
 * what map_read() gives. map_edit.h changes it.
 */
#ifndef CFS_FS_OBJECTS_MAP_H
#define CFS_FS_OBJECTS_MAP_H

#include "fs/kv/view.h"
#include "fs/objects/object.h"

#define KEY_MAP(ino) KEY_OF(META_MAP, ino)
#define KEY_MAP_ROW(ino, end) meta_key_add(KEY_OF(META_MAP_ROW, ino), end, 8)
#define KEY_MAP_BYTES(ino, end) meta_key_add(KEY_OF(META_MAP_BYTES, ino), end, 8)
/* The last serial number. The key exists once the filesystem has had a map. */
#define KEY_MAP_SERIAL KEY_SYSTEM("objects")

/* Values are disk format. */
enum map_kind {
	MAP_OBJECT = 1,
	MAP_INLINE = 2, /* in a key, until the backing file has the bytes durably */
	MAP_LOST = 3, /* a repair of the metadata could not tell where; reads give EIO */
};

enum { MAP_ROW_LEN = 37, MAP_HEAD_LEN = 16, MAP_CUT_LEN = 24 };

struct map_row {
	enum map_kind kind;
	uint64_t off, end;
	uint64_t serial; /* Later rows and cuts have higher ones. */
	struct wire_object id; /* only the writer and the number */
	uint32_t object_off;
	bool is_cut; /* It no longer counts, and is still to be dropped. */
};

/* All zero for a file without a map. Free `cuts`. */
struct map_head {
	/* Ranges with too many rows for one record. The older rows in them no longer count. */
	struct map_cut {
		uint64_t off, end, serial;
	} *cuts;
	size_t nr_cuts;
	uint64_t bytes; /* the sum of the lengths of all rows */
	uint64_t end; /* no row ends behind this */
};

/* The rows that overlap a range, whole and in order. Free `v`. */
struct map_rows {
	struct map_row *v;
	size_t nr;
	uint64_t until; /* The list is complete up to here. */
};

#define MAP_HEAD(name) _cleanup_free_ struct map_head name = { 0 }
#define MAP_ROWS(name) _cleanup_free_ struct map_rows name = { 0 }

int map_head_load(const struct fs_view *view, uint64_t ino, struct map_head *ret_head);
int map_row_decode(const struct batch_item *it, struct map_row *ret_row);
bool map_row_is_cut(const struct map_head *head, const struct map_row *row);
/* The part of ROW that lies in OFF..END, which it overlaps. */
struct map_row map_row_clip(struct map_row row, uint64_t off, uint64_t end);
/* Looks at no more than MAX rows. map_list() leaves out those that are cut. */
int map_list_all(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end, size_t max,
		 struct map_rows *rows);
int map_list(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end, size_t max,
	     struct map_rows *rows);
/* May a row overlap the range? It says yes after an error, and for many rows that are cut. */
bool map_overlaps(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end);
/*
 * How far from OFF on either all bytes are in objects, or none; at most to END. Returns 1 for the
 * first case, 0 for the second, or -errno.
 */
int map_stretch(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end,
		uint64_t *ret_end);
/* How many bytes from OFF on are in objects and take no block of the backing file; whole blocks. */
uint64_t map_absent_bytes(const struct fs_view *view, uint64_t ino, uint64_t off);
/* As view->disk->blank_end(), for the bytes that map_read() gives. */
uint64_t map_blank_end(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t end);

/* Where the bytes of an object's ROW are now. -EIO: the catalog has lost the object. */
int map_locate(const struct fs_view *view, uint64_t ino, const struct map_row *row,
	       struct wire_object_part *ret_part);
/* As view->disk->check(), for the bytes that no row hides. */
int map_check(const struct fs_view *view, uint64_t ino, uint64_t off, uint64_t len);
/* What the backing file itself has, with zeros behind its end. 0 or -errno. */
int map_read_hidden(const struct fs_view *view, uint64_t ino, void *buf, size_t len, uint64_t off);
/* The file's bytes. 0 or -errno. With -EREMOTE, view->fetch has been asked for all that is missing.
 */
int map_read(const struct fs_view *view, uint64_t ino, void *buf, size_t len, uint64_t off);

#endif
