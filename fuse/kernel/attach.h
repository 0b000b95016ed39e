/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The two mounts of `mount -t fuse.cfs cfs DIR`: the filesystem, and the processes of the cluster, which DIR/proc leads
 * to. The second is not on DIR/proc: the kernel would call DIR in use for that. Who has their /dev/fuse descriptors
 * serves them; nothing here waits for the cluster.
 */
#ifndef CFS_FUSE_ATTACH_H
#define CFS_FUSE_ATTACH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct statx;

/* What a mount is made on. It is made even if it cannot have the number. */
struct attach_device {
	int loop;     /* one of blkdev.h, or -1 */
	dev_t number; /* that it shall have without one (anondev.h); 0: any */
	int error;    /* set to 0, or to the -errno for which it has another */
};

/*
 * Both return 0 and the descriptor, non-blocking and closed on exec, or -errno. FLAGS: MS_*.
 * MORE: further options for the kernel, each after a comma, or NULL.
 */
int attach_fs(const char *source, const char *dir, unsigned long flags, const char *more, struct attach_device *device, int *ret_fd);
/* PATH (LEN bytes) is set to where it is, a directory made for it. */
int attach_proc(const char *dir, char *path, size_t len, struct attach_device *device, int *ret_fd);
/* Takes the second away again. */
void attach_remove_proc(const char *path);
/*
 * The kernel's attributes of the inode INO, or zeros if it does not tell. ANEW makes it ask first.
 * Either way this is for a thread that may wait for the loop. False: the kernel has asked, but has
 * kept another size than that of the answer.
 */
bool attach_look(const char *dir, uint64_t ino, bool anew, struct statx *ret_st);

/* Is the cluster's filesystem mounted on DIR, and nothing over it? */
bool attach_is_mounted(const char *dir);

#endif
