/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who has changed a file since a checkpoint (docs/design/authors.md).
 *
 * cfs-migrated gives a saved process and its descendants an *author*, a random number, in a file of
 * AUTHORS_DIR that is named after the pid. The mounts send that number with their changes, and the
 * inode records it in the same transaction.
 */
#ifndef CFS_CLUSTER_AUTHORS_H
#define CFS_CLUSTER_AUTHORS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define AUTHORS_DIR "/run/cfs/authors"
/* The value is the file's authorship. ENODATA: no author has written it. */
#define AUTHORSHIP_XATTR "system.cfs.authorship"
/*
 * Root reads this one, with an author in hex behind it, to make the mount look at AUTHORS_DIR.
 * Stores into the file's present mappings are then that author's. The mount answers ENODATA.
 */
#define AUTHORS_XATTR_PREFIX "system.cfs.authors."
/*
 * Root reads this one of any directory in a filesystem, with an st_ino in hex behind it. The value
 * is that inode's path from the top of the filesystem. ENOENT: it has no name.
 */
#define AUTHORS_PATH_XATTR_PREFIX "system.cfs.author-path."

enum { AUTHORS_LEVEL = 11 };
enum { AUTHOR_NONE, AUTHOR_UNKNOWN, AUTHOR_FIRST };

/* A file's latest *run*: changes of one author with no other change of the contents between. */
struct authorship {
	uint64_t author;
	uint64_t old_mtime, old_size; /* before the run; the size follows its truncations */
	uint64_t mtime; /* after it. The file has another one if somebody else has written since. */
	uint64_t earlier_mtime; /* after the run before; 0: there was none */
	uint64_t began; /* the ctime of its first change */
	uint64_t rewritten; /* the ctime of its latest change that was no append; 0: none */
	/* Whatever the run is: the last author who has renamed or unlinked it, and the ctime of
	 * that. */
	uint64_t renamer, renamed;
};

/* The fields as le64, in inodes and in the attribute. */
enum { AUTHORSHIP_LEN = 72 };
void authorship_encode(const struct authorship *a, uint8_t ret_bytes[AUTHORSHIP_LEN]);
struct authorship authorship_decode(const uint8_t bytes[AUTHORSHIP_LEN]);

/* PID may be a thread. AUTHOR_NONE takes its author away. 0 or -errno. */
int authors_set(pid_t pid, uint32_t author);
/* The author of THREAD or of its nearest ancestor that has one. */
uint32_t authors_find(pid_t thread);
/* Removes the files of processes that have ended. True if others remain. */
bool authors_sweep(void);

#endif
