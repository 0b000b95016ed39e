/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The filesystem through which a job that is away uses the data directories of its home node
 * (docs/design/local-files.md). This header is what cfs-migrated, cfs-job and cfs-home share.
 */
#ifndef CFS_MIGRATE_HOMEFS_H
#define CFS_MIGRATE_HOMEFS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/ioctl.h>

#include "common/mounts.h"
#include "migrate/files/private.h"
#include "migrate/process/held_locks.h"

#define HOMEFS_SOURCE "cfs-files" /* of the mounts */

/* Files in the job's layers (private.h). */
#define HOMEFS_DIRS "home-dirs" /* a struct data_dirs */
#define HOMEFS_JOB "home-job" /* the job's id */
#define HOMEFS_RESTORING "home-restoring" /* the move's number, until the job resumes */
#define HOMEFS_LEFT "home-left" /* exists once the job's move from here is committed */
#define HOMEFS_NOTES "home-notes" /* lines for the user, shown when the job ends */
#define HOMEFS_OFFLINE "home-offline" /* exists while the job works on its copies */
#define HOMEFS_WAITING "home-waiting" /* exists while the job waits; home's id as a uint32_t */
#define HOMEFS_WATCHES "home-watches" /* for HOMEFS_IOCTL_NEXT_FEED, from watch_put() */
/* The files to copy, each as a letter, the path and a zero byte. Also among CRIU's images. */
#define HOMEFS_WANTED "home-wanted.img"

enum {
	HOMEFS_WANT_FILE = 'f',
	HOMEFS_WANT_WHOLE = 'w', /* a directory with all its entries */
	HOMEFS_WANT_MADE = 'm', /* the same, made by the job after its move */
	HOMEFS_WANT_DATABASE = 'd', /* no copy: a database that the job opened away from home */
};

/* Where the descriptor of a database was opened, and so which device number SQLite has noted. */
enum homefs_opened { HOMEFS_OPENED_AT_HOME, HOMEFS_OPENED_ELSEWHERE, HOMEFS_OPENED_HERE };

/* Requests of cfs-migrated. LOCK, OPENED, COUNT and OFFER go to an open file. */
#define HOMEFS_IOCTL_PROBE _IO('c', 0x50) /* goes online or offline, as the home node answers */
#define HOMEFS_IOCTL_WANTED _IO('c', 0x51) /* writes HOMEFS_WANTED */
#define HOMEFS_IOCTL_RETURN _IO('c', 0x52) /* copies /dev/shm home; EEXIST: not all of it */
#define HOMEFS_IOCTL_COPIED _IO('c', 0x53) /* waits until the wanted files are copied */
#define HOMEFS_IOCTL_LOCK _IOWR('c', 0x54, struct homefs_lock_query) /* ENODATA: no more */
#define HOMEFS_IOCTL_OPENED _IO('c', 0x55) /* returns enum homefs_opened; ENODATA: no database */
#define HOMEFS_IOCTL_WAITS _IO('c', 0x56) /* EHOSTDOWN: the job waits for its home node */
/* Version 0.2.0 lacks these. COUNT returns the number of the job's locks on the file. */
#define HOMEFS_IOCTL_COUNT _IO('c', 0x57)
#define HOMEFS_IOCTL_OFFER _IOW('c', 0x58, struct homefs_offer)
#define HOMEFS_IOCTL_KEPT _IO('c', 0x59) /* to an open file; see homefs_keeps_locks() */
/* Makes home prepare the feed of a move (watch_feed.h). EAGAIN: the job has events to come. */
#define HOMEFS_IOCTL_NEXT_FEED _IOW('c', 0x5c, struct homefs_offer)
#define HOMEFS_IOCTL_WATCHED _IOWR('c', 0x5d, struct homefs_watched) /* EOPNOTSUPP: no feed */
#define HOMEFS_IOCTL_MADE _IOR('c', 0x5e, char[PATH_MAX]) /* see homefs_made_directory() */

/*
 * FUSE does not say whether a record lock is an OFD lock. Root's F_OFD_GETLK of this byte shows
 * cfs-home which owner stands for the open file.
 */
#define HOMEFS_OFD_PROBE INT64_MAX

enum homefs_lock_kind { HOMEFS_LOCK_POSIX, HOMEFS_LOCK_FLOCK, HOMEFS_LOCK_OFD };

struct homefs_lock_query {
	uint32_t pid, index; /* the process, and which of its locks through this open file */
	uint32_t kind, is_exclusive; /* out, as the rest */
	uint64_t start, len;
};

struct homefs_offer {
	uint64_t move, returns;
};

struct homefs_watched {
	uint64_t node; /* watch_fuse_node() */
	char path[PATH_MAX]; /* out; "": it has none */
};

/* The locks of a descriptor. The copy cannot take exclusive ones while the original has them. */
enum {
	PASS_SHARED = 1 << 0,
	PASS_FLOCK = 1 << 1,
	PASS_RECORDS = 1 << 2,
	PASS_LMDB = 1 << 3,
	PASS_EXCLUSIVE = PASS_FLOCK | PASS_RECORDS | PASS_LMDB,
};

bool homefs_is_mount(const struct mounts_entry *e);
/* The device of this filesystem among the mounts of PID; 0: it has none. */
uint64_t homefs_device(pid_t pid);
/* Opens a directory for requests to the filesystem that PID uses. As open(2). */
int homefs_open(pid_t pid);
/* Sends REQUEST to the filesystem of the job whose cfs-job is JOB. Blocks. 0 or -errno. */
int homefs_request(pid_t job, unsigned long request);
/* Names a directory that the job of PID has made at home, other than a cache. Blocks. */
bool homefs_made_directory(pid_t pid, char ret_path[PATH_MAX]);
/* held_locks() for a descriptor on this filesystem, whose locks the kernel does not keep. */
int homefs_locks(const struct held *fd, held_lock_fn fn, void *ctx);
/* held_locks() or homefs_locks(). HOMEFS is this filesystem's device, or 0. */
int homefs_each_lock(uint64_t homefs, const struct held *fd, held_lock_fn fn, void *ctx);
/* PASS_* bits. SQLite's locks count as shared, since a move waits for the commit. */
unsigned homefs_locks_to_pass(uint64_t homefs, const struct held *fd);
/* Does the job hold a lock on the file of H, on this filesystem? */
bool homefs_is_locked(const struct held *h);
/* Can the cfs-home that serves FD pass all kinds of locks on? */
bool homefs_passes_locks(const struct held *fd);
/*
 * Makes home offer the file's locks to the copy of MOVE; with 0, only asks. RETURNS: the target is
 * home. 0, -EOPNOTSUPP: home is too old, -ENOLCK: it has no gate (lock_gate.h), or another -errno.
 */
int homefs_offer_locks(const struct held *fd, uint64_t move, bool returns);
/* Would home keep the locks on the file of FD across its reboot? HOMEFS is as above. */
bool homefs_keeps_locks(uint64_t homefs, const struct held *fd);
/* The enum homefs_opened of a descriptor on this filesystem; negative if it is no database. */
int homefs_database_opened(const struct held *fd);
/* Does NAME exist in the directory DIR, which may be -1? */
bool homefs_has(int dir, const char *name);
/* Creates or replaces NAME in DIR. 0 or -errno. */
int homefs_store(int dir, const char *name, const void *data, size_t len);
/* Sorts FILES, and writes them as HOMEFS_WANTED. The letter is `mark`, or follows from `opaque`. */
int homefs_store_wanted(int dir, struct private_file **files);
/* The contents of NAME in DIR, followed by a zero byte; the caller frees them. Length or -errno. */
ssize_t homefs_load(int dir, const char *name, char **ret_data);

/* The signals of a thread, as /proc/PID/status shows them. */
struct homefs_signals {
	uint64_t pending, blocked, ignored, caught;
};

/* Will one of them end the thread when its system call returns? */
bool homefs_signals_are_fatal(const struct homefs_signals *s);
/* Does a reboot remove PATH? */
bool homefs_is_volatile(const char *path);
/*
 * After a reboot of home, PATH leads to another inode. Is that still the file which the job knew as
 * KNOWN? The node or another job has then put it back, and others may have added to it since.
 */
bool homefs_is_successor(const char *path, const struct wire_hattr *known,
			 const struct wire_hattr *found);

/* SQLite's locks, from its documented file formats. */
enum {
	SQLITE_PENDING_BYTE = 0x40000000, /* each connection read-locks it before it begins */
	SQLITE_SHARED_FIRST = SQLITE_PENDING_BYTE + 2,
	SQLITE_SHARED_SIZE = 510,
	SQLITE_INDEX_FIRST = 120, /* in NAME-shm: 8 bytes for transactions, then the next one */
	SQLITE_INDEX_USERS = 128,
};

bool sqlite_is_index(const char *path);
/* NAME-journal, NAME-wal or NAME-shm */
bool sqlite_is_side_file(const char *path);
/* Is this record lock on PATH one of SQLite's? LEN 0 means up to the end. */
bool sqlite_is_lock(const char *path, uint64_t start, uint64_t len);

/* LMDB's lock file (lmdb.c). It begins with one of these numbers. */
#define LMDB_LOCK_NAME "lock.mdb"
#define LMDB_LOCK_SUFFIX "-lock" /* with MDB_NOSUBDIR */
#define LMDB_MAGIC UINT32_C(0xbeefc0de)
#define LMDB_MASKED_MAGIC UINT32_C(0xbeef0cf5)

/* By the name only. */
bool lmdb_is_lock_file(const char *path);
/* Gives FD its magic number back, if it is a masked lock file. */
void lmdb_unmask(int fd);

#endif
