/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The mounts that a process sees, as its mountinfo lists them. No filesystem is asked, so one that hangs does no harm. */
#ifndef CFS_COMMON_MOUNTS_H
#define CFS_COMMON_MOUNTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define MOUNTS_TYPE "fuse.cfs"
/* The processes have a type of their own, so that `umount -a -t` does not take them alone. They are known by the source: older mounts have no such type. */
#define MOUNTS_PROC_TYPE "fuse.cfs-proc"
#define MOUNTS_PROC_SOURCE "cfs-proc"
/* The source of every mount with the option snapshot. */
#define MOUNTS_SNAPSHOT_SOURCE "cfs-snapshot"

struct mounts_entry {
	int id, parent;
	uint64_t dev;
	const char *root; /* the directory of the filesystem that is seen at DIR */
	const char *dir, *type, *source;
	const char *flags, *options; /* of this mount, and of the filesystem */
};

struct mounts {
	struct mounts_entry *v;
	size_t nr;
	char *text; /* The entries point into it. */
};

/* Both return 0 or -errno, and M has to be released either way. PID 0 is the caller. TEXT is malloc'ed, and taken. */
int mounts_read(struct mounts *m, pid_t pid);
int mounts_parse(struct mounts *m, char *text);
void mounts_release(struct mounts *m);
#define _cleanup_mounts_ __attribute__((cleanup(mounts_release)))

const struct mounts_entry *mounts_by_id(const struct mounts *m, int id);
/* The last one that was mounted on DIR, or NULL. */
const struct mounts_entry *mounts_at(const struct mounts *m, const char *dir);
/* Whether the type SEEN in a mount table is TYPE. A "fuse.NAME" that is mounted on a block device is shown as "fuseblk.NAME". */
bool mounts_is_type(const char *seen, const char *type);
/* Whether a line of a mount table is one of a cluster's files, or of its processes. */
bool mounts_is_files(const char *type, const char *source);
bool mounts_is_proc(const char *type, const char *source);
/* Whether WORD is one of a LIST with commas. */
bool mounts_has_option(const char *list, const char *word);

#endif
