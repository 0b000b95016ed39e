/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * All that operations see of a filesystem: its keys, the bytes of its backing files, and how much room is left. Nothing can be
 * changed through a view; a change is a list of records (txn.h), and whoever owns the view decides what becomes of them.
 */
#ifndef CFS_FS_VIEW_H
#define CFS_FS_VIEW_H

#include <sys/types.h>

#include "common/cleanup.h"
#include "fs/kv/batch.h"

struct inode;
struct meta_iter;
struct wire_object_part;

struct fs_counters {
	uint64_t next_ino;  /* never goes back: numbers are not reused */
	uint64_t nr_inodes; /* existing ones, orphans included */
};

struct fs_view {
	struct fs_counters counters;

	void *keys;
	/* The value is malloc'ed for the caller. -ENOENT: there is no such key. */
	int (*get)(void *keys, const struct meta_key *k, void **ret_val, size_t *ret_vlen);
	/* Keys >= FROM in order. iter_next() gives 1 and lends key and value until the next call; 0 at the end. */
	int (*iter_new)(void *keys, const struct meta_key *from, struct meta_iter **ret_it);
	int (*iter_next)(struct meta_iter *it, const void **ret_key, size_t *ret_klen, const void **ret_val, size_t *ret_vlen);
	void (*iter_free)(struct meta_iter *it);

	void *files;
	/* Returns the number of bytes read. What is missing at the end is zeros. */
	ssize_t (*read)(void *files, uint64_t ino, void *buf, size_t len, uint64_t off);
	int (*room)(void *files, uint64_t *ret_total, uint64_t *ret_free);
	const struct fs_disk *disk; /* NULL: the files are on none */

	/* With HAS_MAPS, parts of a backing file may be in objects, and only map_read() gives its bytes (fs/objects/map.h). */
	bool has_maps;
	/* Fills BUF with a part. -EREMOTE, also if this is NULL: the bytes are not here yet. */
	int (*fetch)(void *fetcher, const struct wire_object_part *part, void *buf);
	void *fetcher;

	/* Sees each inode with an owner that is loaded (own.h). It may find that there is none any more, or refuse it. NULL: nobody asks. */
	int (*admit)(void *owners, struct inode *in);
	void *owners;
};

/* Questions that only a disk raises. */
struct fs_disk {
	/* 0 or -EIO: can it be read there? */
	int (*check)(void *files, uint64_t ino, uint64_t off, uint64_t len);
	/* Would a copy share its blocks with this file? */
	bool (*shares)(void *files, uint64_t ino);
	/* Is it in so many pieces there that reserving room would take long? */
	bool (*is_scattered)(void *files, uint64_t ino, uint64_t off, uint64_t end);
	/* As lseek(2) with SEEK_HOLE or SEEK_DATA, for files of a version that did not note its holes. */
	int (*seek)(void *files, uint64_t ino, uint64_t off, bool hole, uint64_t *ret_off);
	/* How far from OFF on, up to END, it surely has only zeros that were never written, as in reserved space. */
	uint64_t (*blank_end)(void *files, uint64_t ino, uint64_t off, uint64_t end);
	/* The size of the largest file that the disk can have. */
	uint64_t (*size_max)(void *files);
};

/* A value that is freed at the end of its scope. */
struct view_value {
	void *p;
	size_t len;
};
#define VIEW_VALUE(name) _cleanup_free_ struct view_value name = { 0 }

static inline int view_get(const struct fs_view *view, const struct meta_key *k, struct view_value *ret_val)
{
	return view->get(view->keys, k, &ret_val->p, &ret_val->len);
}

/* A scan ends at the first key that does not have so many bytes in common with the one it began at. */
enum view_span { VIEW_TO_END = 0, VIEW_SAME_KIND = 1, VIEW_SAME_NUMBER = 9 };

/* Goes through keys in order, and is ended with its scope: VIEW_SCAN(s, ...); while (view_next(&s)) ...; return s.err; */
struct view_scan {
	struct batch_item at;
	uint64_t number; /* the one behind the key's letter; 0 if it has none */
	int err;

	const struct fs_view *view;
	struct meta_iter *it;
	enum view_span span;
	uint8_t prefix[VIEW_SAME_NUMBER];
};
#define VIEW_SCAN(name, view, from, span) \
	__attribute__((cleanup(view_scan_end))) struct view_scan name = view_scan_begin(view, from, span)

struct view_scan view_scan_begin(const struct fs_view *view, const struct meta_key *from, enum view_span span);
void view_scan_end(struct view_scan *s);
/* False at the end, and as soon as s->err is set, also by the caller. */
bool view_next(struct view_scan *s);
/* Adds to B a delete of every key that has the letter and the number of OF. */
int view_delete_all(const struct fs_view *view, const struct meta_key *of, struct batch *b);

#endif
