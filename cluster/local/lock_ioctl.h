/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What cfs-migrated tells the mounts of its node about the locks of a process that moves; ioctl(2), for root.
 *
 *   source  LOCK_IOCTL_NEXT on each descriptor of the stopped process, until there is none: names its locks, which may
 *           from then on be taken under the move's number, too
 *   target  LOCK_IOCTL_TAKE on the mount's root: what the processes of this pid namespace lock, they lock under that number
 *           LOCK_IOCTL_STOP: no more (they have their locks, or there will be none)
 *           LOCK_IOCTL_MOVED: they run here: what was held at the source is void, before they do anything
 *
 * A move that fails needs nothing: the copy's locks end with it, those of the source were never given up.
 */
#ifndef CFS_CLUSTER_LOCK_IOCTL_H
#define CFS_CLUSTER_LOCK_IOCTL_H

#include <stdint.h>
#include <sys/ioctl.h>

#include "wire/lock_types.h"

struct lock_ioctl_next {
	uint64_t move;
	uint32_t pid;	     /* the process, whose locks of fcntl(2) count */
	uint32_t writable;   /* the descriptor: an exclusive lock of fcntl(2) needs one that is, a shared one one that is */
	uint32_t readable;   /* readable */
	uint32_t kind, type; /* out: wire/lock_types.h */
	uint32_t unused;
	uint64_t start, end; /* out */
};

struct lock_ioctl_take {
	uint64_t move;
	uint64_t pidns; /* TAKE: inode number of /proc/PID/ns/pid */
};

#define LOCK_IOCTL_NEXT _IOWR('c', 0x40, struct lock_ioctl_next) /* -ENODATA: no more */
#define LOCK_IOCTL_TAKE _IOW('c', 0x41, struct lock_ioctl_take)
#define LOCK_IOCTL_STOP _IOW('c', 0x42, struct lock_ioctl_take)
#define LOCK_IOCTL_MOVED _IOW('c', 0x43, struct lock_ioctl_take)
/*
 * On any open of a file: the next higher id of a thread that took one of its flock(2) or OFD locks. -ENODATA: no more.
 * A mapping can keep such a lock after the last descriptor is closed, and LOCK_IOCTL_NEXT cannot name it then.
 */
#define LOCK_IOCTL_TAKER _IOWR('c', 0x44, uint32_t)

/*
 * SQLite finds the other connections of its process by a file's device number, and relies on that,
 * because the locks of fcntl(2) do not exclude their own process. If a move changes the number, the
 * locks through the restored descriptors count as those of another process.
 */
struct lock_ioctl_apart {
	uint64_t move;
	uint64_t st_ino;
};

/* On the mount's root, before LOCK_IOCTL_TAKE: keeps apart the descriptors that the move opens. */
#define LOCK_IOCTL_APART _IOW('c', 0x45, struct lock_ioctl_apart)
/* On a descriptor: 0 if it is kept apart, else -ENODATA. */
#define LOCK_IOCTL_IS_APART _IO('c', 0x46)

#endif
