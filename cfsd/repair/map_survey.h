/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads maps (fs/objects/map.h) without trusting them: any key may be missing or outdated. */
#ifndef CFS_CFSD_MAP_SURVEY_H
#define CFS_CFSD_MAP_SURVEY_H

#include "fs/inode/inode.h"
#include "fs/objects/map.h"

/* What the keys of one file say. */
struct map_survey {
	uint64_t ino;
	struct map_head head;
	struct map_row *rows; /* by their ends; they may overlap */
	size_t nr_rows;
	uint64_t bytes, last_serial;
	bool has_keys, has_head, has_cut_mark;
	bool fits_head; /* the rows are apart and add up; also true for a file without keys */
	bool has_stray_keys; /* bytes without a row, or a wrong key `c` */
	bool lacks_bytes; /* a row that counts has lost its inline bytes or its object's entry */
};

#define MAP_SURVEY(name) __attribute__((cleanup(map_survey_release))) struct map_survey name = { 0 }

int map_survey_take(const struct fs_view *view, uint64_t ino, struct map_survey *sv);
void map_survey_release(struct map_survey *sv);
/* 1: VIEW lacks the inline bytes of ROW, or the entry of its object. */
int map_survey_row_lacks(const struct fs_view *view, uint64_t ino, const struct map_row *row);
/* Adds to B the removal of the file's map, and leaves the catalog alone. */
int map_survey_delete_keys(const struct fs_view *view, uint64_t ino, struct batch *b);

/* Advances *INO to the next file that has keys of a map. 1, 0 at the end, or -errno. */
int map_survey_next(const struct fs_view *view, uint64_t *ino);
/* 1: a key shows that the filesystem has had maps. */
int map_survey_finds_any(const struct fs_view *view);
/* 1: the inode exists and can have a map. Otherwise *RET_INODE is that of an empty file. */
int map_survey_find_file(const struct fs_view *view, uint64_t ino, struct inode *ret_inode);

#endif
