/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who may store how much: the one place that decides about room.
 *
 * An operation's row says what it takes at most, and its function lowers that where it knows better. op_execute() asks once,
 * when the whole change is known and nothing of it has happened.
 *
 * What frees room, and overwriting what is there, takes none, so both go
 * on when the disk is full; their metadata has a reserve (store_space()). A part of the rest is root's alone, who has to
 * put things right when users have filled everything.
 */
#ifndef CFS_FS_ROOM_H
#define CFS_FS_ROOM_H

#include "fs/kv/view.h"

/* What one new name, inode or attribute may cost on disk, generously: with less than that nothing is made. */
#define ROOM_META ((uint64_t)64 << 10)
/* A copy with less than this is full: the largest write may not fit. */
#define ROOM_LOW ((uint64_t)4 << 20)
/* So much more the others must have for a full one to leave them: else all are about to be full, and it is no use. */
#define ROOM_WORTH ((uint64_t)16 << 20)

/* Root's part: one in so many bytes, as with ext4. To put things right takes no more on a larger disk than MAX. */
#define ROOM_ROOT_PART 20
#define ROOM_ROOT_MAX ((uint64_t)1 << 30)

static inline uint64_t room_root_part(uint64_t total)
{
	return total / ROOM_ROOT_PART < ROOM_ROOT_MAX ? total / ROOM_ROOT_PART : ROOM_ROOT_MAX;
}

struct room_left {
	uint64_t total;	 /* how large the disk is, */
	uint64_t here;	 /* and what it has free */
	uint64_t free;	 /* what may still be stored: the fullest copy's */
	uint64_t others; /* what the others have when the fullest copy makes way; 0: it cannot */
	uint64_t users;	 /* how much of `free` is not root's alone */
	uint64_t fullest_total; /* the disk of the fullest copy, if that is another one and has told; else 0 */
};

struct room {
	/* All but `users`: here, and on every member that a commit waits for. NULL: as the view says. */
	int (*space)(void *ctx, struct room_left *ret_left);
	void *ctx;
	uint64_t taken; /* by the operation under way */
	/* Files are owed space for fallocate(2) that no disk has set aside (fs/objects/reserved.h). */
	struct room_debt {
		bool exists;
		bool is_paid; /* The operation writes into such space, so the rest does not apply. */
		uint64_t kept; /* It leaves so much free on the filesystem's own replicas, */
		uint64_t limit; /* and stores no more than this anywhere. */
	} debt;
};

int room_space(const struct room *room, const struct fs_view *view, struct room_left *ret_left);
/* The same as if no file were owed space. */
int room_on_disks(const struct room *room, const struct fs_view *view, struct room_left *ret_left);
/* The size that goes with `free`: the difference is what is in use on one disk. */
uint64_t room_size(const struct room_left *l);
/* 0, or -ENOSPC: not all that was taken fits. */
int room_settle(const struct room *room, const struct fs_view *view, bool root);

#endif
