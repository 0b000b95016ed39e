/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What migrate/pair/undo.c, the mounts and the servers agree on for undo logs
 * (docs/design/undo.md).
 *
 * Root gives a mount a command by reading an extended attribute whose name holds the command.
 * Unlike setxattr(2) that takes no lock, and unlike an ioctl it needs no server for an open.
 */
#ifndef CFS_CLUSTER_UNDO_CONTROL_H
#define CFS_CLUSTER_UNDO_CONTROL_H

#include <errno.h>
#include <stdbool.h>

#include "wire/codec.h"

#define UNDO_XATTR_PREFIX "system.cfs.undo."
#define UNDO_DIR "/run/cfs/undo"

enum { UNDO_LEVEL = 8, UNDO_FILESYSTEMS_MAX = WIRE_U32S_MAX };

/* How a server refuses a change or a command. -ENOENT: there is no such log. */
enum {
	UNDO_FENCED = -EOWNERDEAD, /* A rollback has begun. */
	UNDO_FULL = -EUSERS,
	UNDO_TOO_LARGE = -EOVERFLOW, /* One record cannot hold what the change destroys. */
};

/* The numbers are wire format. */
enum undo_verb {
	/* The mount passes these on to the filesystem's primary. */
	UNDO_OPEN = 1,
	UNDO_REGISTER = 2, /* Filesystem NUMBER has a part of the log. -E2BIG: too many have. */
	UNDO_FORGET = 3, /* Drops the records from before mark NUMBER. */
	UNDO_FENCE = 4, /* For a rollback to mark NUMBER. -ERANGE: the log cannot go there. */
	UNDO_CLOSE = 5, /* Nothing more is recorded. */
	UNDO_REMOVE = 6,
	UNDO_CHECK = 7, /* These three have messages of their own. */
	UNDO_REVERT = 8,
	UNDO_PATH = 9, /* of inode NUMBER */
	/* These are for the mount itself. */
	UNDO_ATTACH = 32, /* Reads the job's state file. -EEXIST: the job has another log. */
	UNDO_ADOPT = 33, /* The job has this file open for reading and writing. */
	UNDO_MARK = 34, /* -EAGAIN: a change is in flight. */
	UNDO_LIST = 35, /* the filesystems that may have records from before mark NUMBER */
	UNDO_DETACH = 36,
};

struct undo_command {
	uint64_t verb, log, fs, number, cursor;
};

/* The attribute's value. The fields are those of the messages. */
struct undo_answer {
	int32_t status;
	bool more;
	uint64_t cursor, conflict;
	struct wire_u32s filesystems;
	char path[320]; /* as the user is told, with the filesystem's name */
};

void undo_command_format(const struct undo_command *c, char ret_name[WIRE_NAME_MAX + 1]);
bool undo_command_parse(const char *name, struct undo_command *ret_command);

/*
 * The beginning of a log's state file, from which a new daemon learns of the job. Behind it, each
 * mount appends the uint64_t numbers of the sessions through which it has registered a filesystem.
 */
struct undo_state {
	uint64_t mark;
	uint64_t pid, pidns; /* the job's PID 1, and the inode number of its namespace */
};

/* A descriptor or -errno. */
int undo_state_open(uint64_t log, int flags);
void undo_state_remove(uint64_t log);

#endif
