/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes of maps, which keep the heads and the catalog right. */
#ifndef CFS_FS_OBJECTS_MAP_EDIT_H
#define CFS_FS_OBJECTS_MAP_EDIT_H

#include "fs/kv/overlay.h"
#include "fs/objects/map.h"

/* The values of the keys `n` and `m`. */
void map_head_encode(const struct map_head *head, uint8_t *val);
void map_row_encode(const struct map_row *row, uint8_t val[MAP_ROW_LEN]);

/* One record's changes. `keys.view` shows them. */
struct map_edit {
	struct key_overlay keys;
};

#define MAP_EDIT(name, view) \
	__attribute__((cleanup(map_edit_release))) struct map_edit name; \
	key_overlay_init(&(name).keys, view)

void map_edit_release(struct map_edit *e);
/* Makes garbage of the objects that have lost their last row, and adds all changes to B. */
int map_edit_finish(struct map_edit *e, struct batch *b);

/* The last serial number that was given out; 0: the filesystem has never had a map. */
int map_last_serial(const struct fs_view *view, uint64_t *ret_serial);
/* ROW replaces what is in its range, and gets a serial number. BYTES are those of an inline row. */
int map_set(struct map_edit *e, uint64_t ino, struct map_row row, const void *bytes);
/* The same for a part of an object that is durable, and may be new to the catalog. */
int map_set_part(struct map_edit *e, const struct wire_object_part *part, uint64_t now_s);
/* ROW is as map_list() gave it. */
int map_drop_row(struct map_edit *e, uint64_t ino, const struct map_row *row);
/* No row counts in OFF..END afterwards. The work is bounded: map_drop_cut_rows() does the rest. */
int map_cut(struct map_edit *e, uint64_t ino, uint64_t off, uint64_t end);
/* One step for a file that has a key `c`. */
int map_drop_cut_rows(struct map_edit *e, uint64_t ino);

#endif
