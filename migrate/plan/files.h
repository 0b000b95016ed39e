/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What stands behind a name must be the same where a process goes to. CRIU opens files by name, as root: so each thing that
 * a process holds gets a class here, and after the restore the copy must hold the very same.
 *
 * The source writes down every use (which process, which descriptor or address, what is there), packed as it goes over the
 * wire; the target walks over the copy and compares.
 */
#ifndef CFS_MIGRATE_FILES_H
#define CFS_MIGRATE_FILES_H

#include "migrate/process/held.h"
#include "migrate/plan/plan.h"
#include "wire/codec.h"

/* Numbers of move_restore.uses: wire format. In brackets what `what` is. */
enum file_class {
	FILE_NAMELESS = 0, /* pipes, sockets, memory, terminals: made by CRIU or for it (of a pty's master its number plus 1) */
	FILE_CLUSTER = 1,  /* on the cluster's filesystem: the same inode (its number, never used twice) */
	FILE_GONE = 2,	   /* there, but without a name: CRIU makes a new one (its owner) */
	FILE_DEVICE = 3,   /* one of those without state: the same (its number) */
	FILE_KERNEL = 4,   /* of proc, sys or cgroup, held by root: the same name (its hash) */
	FILE_COMPARED = 5, /* regular files of equal content, directories: as compared before (the number of move_file) */
	FILE_GOTO = 6,	   /* by which processes are moved (goto_file.h) */
	FILE_PRIVATE = 7,  /* comes along, or is read at home with its user's rights (file_private_hash()) */
	FILE_FOREIGN = 8,  /* on a shared filesystem, which may use a number twice: the same inode, name and owner (file_foreign_hash()) */
};

#define FILE_USE_LEN 32u

struct file_use {
	uint32_t pid; /* in its namespace */
	enum held_kind kind;
	enum file_class class;
	uint64_t start, end; /* HELD_MAP: addresses; HELD_FD: the descriptor, and 0; else 0 */
	uint64_t what;
};

/* By itself: FILE_COMPARED for all that must be compared. CFS: the devices of the cluster's filesystem. */
enum file_class file_class_of(const struct held *h, const struct plan_devs *cfs);
/* The hash of a name, for FILE_KERNEL. */
uint64_t file_name_hash(const char *path);
/* Of name, owner and mode: a user who exchanges a private file for somebody else's does not get that one opened. */
uint64_t file_private_hash(const struct held *h);
/* For a mapping of a private file with several names: CRIU opens all its mappings by one of them. Of size, owner and mode. */
uint64_t file_linked_hash(const struct held *h);
uint64_t file_foreign_hash(const struct held *h);

/* H as a use of process PID. */
struct file_use file_use_of(const struct held *h, uint32_t pid, enum file_class class, uint64_t what);
/* Appends one; neighbouring mappings of one file are one use. */
int file_use_put(struct wire_writer *w, const struct file_use *u);
/* False when there are no NR uses. */
bool file_use_get(const struct wire_blob *uses, size_t nr, struct file_use *ret_use);
/* Makes use NR, which must exist, demand the inode INO of the cluster. */
void file_use_set_inode(const struct wire_blob *uses, size_t nr, uint64_t ino);
/* Makes the uses of FILE_PRIVATE that demand the hash OLD demand NEW. */
void file_uses_replace(const struct wire_blob *uses, uint64_t old, uint64_t new);
/* Those of process PID, which stand together. */
struct wire_blob file_uses_of(const struct wire_blob *uses, uint32_t pid);
/* The one of these that H belongs to. False: the process had none there. */
bool file_use_find(const struct wire_blob *uses, const struct held *h, struct file_use *ret_use);
/* The lowest number that none of the tree's own pseudo-terminals has. */
unsigned file_uses_free_pty(const struct wire_blob *uses);

#endif
