/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An epoch without its tracked pages: the requests that a move would send to its target. Each is a
 * le16 type, a le32 length and the encoded request. move_begin comes first, and move_restore last.
 */
#ifndef CFS_MIGRATE_PAIR_RECORDING_H
#define CFS_MIGRATE_PAIR_RECORDING_H

#include "wire/message.h"

struct source;

struct recorded {
	enum msg_type type;
	union {
		struct msg_move_begin_req begin;
		struct msg_move_dirs_req dirs;
		struct msg_move_address_req address;
		struct msg_move_file_req file;
		struct msg_move_chunk_req chunk;
		struct msg_move_restore_req restore;
	} req;
};

/* Records the stopped job S, for a restore on STANDBY. W gets the start, and END the end. */
int recording_begin(struct source *s, uint32_t standby, struct wire_writer *w,
		    struct wire_writer *end);
/* [worker] Adds the images in the directory PATH, and then END. Both return 0 or -errno. */
int recording_finish(struct wire_writer *w, const char *path, const struct wire_writer *end);
/* 1 and the next request, which borrows from R; 0 at the end; or -EBADMSG. */
int recording_next(struct wire_reader *r, struct recorded *ret);

#endif
