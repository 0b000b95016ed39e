/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Executes the file operations of one job (the message home_file) with the rights of the calling
 * thread. It runs on the home node, and in cfs-home on the job's copies (offline.c).
 * It follows no symbolic link, and opens neither devices nor the kernel's own files.
 */
#ifndef CFS_MIGRATE_FILE_SERVER_H
#define CFS_MIGRATE_FILE_SERVER_H

#include <fcntl.h>

#include "common/boot.h"
#include "wire/message.h"

#define FILE_DATA_MAX (1u << 20) /* bytes that one operation reads */
#define FILE_TIME_NOW UINT64_MAX

/*
 * Numbers are wire format. An operation acts on the open file `handle`, or on `path` if that is 0.
 * Its answer is the file's attributes (wire_hattr), and then what follows the arrow.
 */
enum file_op {
	/* Closes all files; before it, all others give -ENOTCONN. */
	FILE_HELLO = 0, /* -> the boot id; flags 1: also `shut_down`; off: as for FILE_FEED */
	FILE_STAT = 1, /* -> ticks_now_ns() from before the attributes; not from version 0.4.0 */
	FILE_ACCESS = 2, /* mode */
	FILE_READLINK = 3, /* -> the target */
	FILE_LIST = 4, /* off, len -> pentries */
	FILE_STATFS = 5, /* -> 6 numbers */
	FILE_SETATTR = 6, /* FILE_SET_* flags, mode, uid, gid, len, times -> earlier attributes */
	FILE_OPEN = 7, /* off: the new handle; flags; mode: enum file_reopen -> as FILE_STAT */
	FILE_CREATE = 8, /* off: the new handle; flags, mode; len: the umask */
	FILE_MAKE = 9, /* mode; len: the umask; name: the target of a symbolic link */
	FILE_LINK = 10, /* name: the new path */
	FILE_REMOVE = 11, /* flags of unlinkat(2) */
	FILE_RENAME = 12, /* name: the new path; flags of renameat2(2) */
	FILE_CLOSE = 13,
	FILE_READ = 14, /* off, len -> data */
	/* A last number in the answer is `is_in_doubt` of lost_append.h. */
	FILE_WRITE = 15, /* off, data; flags: O_APPEND -> earlier attributes, offset, length */
	FILE_SYNC = 16, /* flags 1: only the data */
	FILE_ALLOCATE = 17, /* mode, off, len -> earlier attributes */
	/* flags 1: flock(2); atime: the move, if the job is being restored */
	FILE_LOCK = 18, /* mode: F_RDLCK, F_WRLCK or F_UNLCK; off, len */
	FILE_TEST_LOCK = 19, /* mode, off, len -> type, start and length of a conflicting lock */
	FILE_GETXATTR = 20, /* name -> the value */
	FILE_LISTXATTR = 21, /* -> the names */
	FILE_SETXATTR = 22, /* name, data, flags */
	FILE_REMOVEXATTR = 23, /* name */
	/* See lock_depot.h. len: the move; flags 1: for flock(2). */
	FILE_OFFER = 24, /* len 0: only ask; mode 1: the locks need a gate */
	FILE_CLAIM = 25, /* off: the new handle */
	FILE_SHARER = 26, /* flags 1: the job writes -> the pid of sharing_find(), or 0 */
	/* See watch_feed.h. Without a feed, the four after FILE_FEED give -ESRCH. */
	FILE_FEED = 27, /* off: the key; 0 ends the feed; flags 1: make it */
	/* flags 1: it was in a feed that is lost, and the answer ends with the missed events. */
	FILE_WATCH = 28, /* mode: the mask; len: ms -> the id; 1 if others changed it since */
	FILE_FIND_WATCH = 29, /* off: the device; len: the inode -> the id */
	FILE_UNWATCH = 30, /* off: the id */
	FILE_EVENTS = 31, /* off: the bytes that have arrived -> events */
	/* -> the watch_position at which it begins. Without data: -> only the current one. */
	FILE_NEXT_FEED = 32, /* off: the move; data: its watches; flags 1: the job returns */
	/* See kept_locks.h. */
	FILE_KEEPS_LOCKS = 33, /* -ENOLCK: a reboot would free the locks on this file */
	FILE_RECLAIMED = 34, /* len: the job, which has claimed all kept locks that it needs */
	FILE_SEEK = 35, /* off; flags 1: SEEK_HOLE, else SEEK_DATA -> the offset */
	/* See stores.h. Version 0.4.0 lacks it. */
	FILE_STORE = 36, /* off, len; data: that many bytes, and their mask -> earlier attributes */
	FILE_OPS,
};

/*
 * A FILE_OPEN or FILE_CLAIM of a handle for locks has the job's key in `mtime`, and 1 in `uid` if
 * they are those of flock(2).
 */

/* The job had the file open before, perhaps with rights that its user lacks. */
enum file_reopen {
	FILE_REOPEN = 1,
	FILE_REOPEN_GRANTED = 2, /* data_dirs_grant(); len: its inode number; atime: its btime */
};

enum {
	FILE_SET_MODE = 1 << 0,
	FILE_SET_UID = 1 << 1,
	FILE_SET_GID = 1 << 2,
	FILE_SET_SIZE = 1 << 3,
	FILE_SET_ATIME = 1 << 4,
	FILE_SET_MTIME = 1 << 5,
	FILE_SET_BY_NAME = 1 << 6, /* truncate(2): the access mode of the handle gives no right */
};

/* Bits of the field `again`. */
enum {
	FILE_AGAIN = 1 << 0,
	/*
	 * For root's job only. `data` begins with a uid, a gid and groups (u32, u32, u32s). Root
	 * finds the paths, and the operation itself has those rights.
	 */
	FILE_AS_CALLER = 1 << 1,
};

/* Does it change a file's contents? */
static inline bool file_op_changes(const struct msg_home_file_req *req)
{
	return req->op == FILE_WRITE || req->op == FILE_STORE || req->op == FILE_ALLOCATE ||
	       (req->op == FILE_OPEN && req->flags & O_TRUNC) ||
	       (req->op == FILE_SETATTR && req->flags & FILE_SET_SIZE);
}

/* Such an operation names its author (writers.h) in a field that version 0.4.0 leaves 0. */
static inline uint32_t file_op_author(const struct msg_home_file_req *req)
{
	return req->op == FILE_SETATTR ? (uint32_t)req->off : req->gid;
}

static inline void file_op_set_author(struct msg_home_file_req *req, uint32_t author)
{
	if (req->op == FILE_SETATTR)
		req->off = author;
	else
		req->gid = author;
}

/* Initialise with zeros. */
struct file_server {
	bool is_greeted;
	bool has_gate; /* lock_gate_is_supported(), which takes root to find out */
	char shut_down[BOOT_ID_LEN]; /* the id of an earlier boot that has lost no write */
	struct served_file *handles;
	struct watch_feed *feed, *next_feed; /* the job's, and that of its move; NULL: none */
	uint64_t changed_ns; /* when the job last changed a file */
};

/* Paths are below ROOT. Replaces the contents of OUT with the answer. 0 or -errno. */
int file_server_answer(struct file_server *s, int root, const struct msg_home_file_req *req,
		       struct wire_writer *out);
/* The file on which REQ acts: a new descriptor, perhaps with O_PATH, or -errno. */
int file_server_file_of(const struct file_server *s, int root, const struct msg_home_file_req *req);
/* Takes FD as the open file HANDLE, or closes it. 0 or -errno. */
int file_server_adopt(struct file_server *s, uint64_t handle, int fd);
/* Closes all files, which releases their locks. */
void file_server_release(struct file_server *s);

#endif
