/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The file `disks` of the state directory: this node's disks, and which has each replica. A node
 * without the file has only the state directory. docs/design/disks.md has the format. Blocking.
 */
#ifndef CFS_CLUSTER_DISK_TABLE_H
#define CFS_CLUSTER_DISK_TABLE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DISK_TABLE_FILE "disks"
#define DISK_TABLE_COPY "disks.copy" /* for the administrator, since it may be a step behind */
#define DISK_LABEL_FILE "cfs-disk"

enum { DISK_OF_STATE = 0, DISKS_MAX = 64, DISK_NONE = DISKS_MAX, DISK_DIR_MAX = 1024 };

#define DISK_BIT(disk) (UINT64_C(1) << (disk))

struct disk_entry {
	uint64_t label; /* random, and also on the disk; 0 for the state directory */
	bool is_retired; /* it is being emptied, or is the emptied state directory */
	bool is_given_up; /* retired with --give-up, and has not worked since */
	char dir[DISK_DIR_MAX]; /* "": the slot is free */
};

struct replica_place {
	uint32_t fs;
	uint32_t disk; /* DISK_NONE: only old copies are left */
	uint64_t bytes; /* roughly, to find space for it when its disk has failed */
	uint64_t old_disks; /* these may have a replaced or unfinished copy */
};

struct disk_table {
	struct disk_entry disks[DISKS_MAX];
	struct replica_place *places; /* common/by_id.h */
	size_t nr_places;
};

#define DISK_TABLE_SCOPE(name) \
	__attribute__((cleanup(disk_table_release))) struct disk_table name = { 0 }

/* T is zero at first. 1; 0 without the file; -EBADMSG, -EPROTONOSUPPORT or another -errno. */
int disk_table_load(const char *state_dir, struct disk_table *t);
int disk_table_save(const struct disk_table *t);
void disk_table_release(struct disk_table *t);
/* The state directory, unless the table names another disk. */
uint32_t disk_table_disk_of(const struct disk_table *t, uint32_t fs);
void disk_replica_dir(const struct disk_entry *disk, uint32_t fs, char ret_dir[PATH_MAX]);

/* -ENOMEDIUM: DIR has no label. */
int disk_label_read(const char *dir, uint64_t *ret_label);
int disk_label_write(const struct disk_entry *disk);
/* As disk_label_read(); -EMEDIUMTYPE: another disk is mounted there. */
int disk_label_check(const struct disk_entry *disk);
/* strerror() that knows these errors. */
const char *disk_error_text(int err);

#endif
