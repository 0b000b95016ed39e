/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A stand-in is an inode of /cluster/proc with the attributes of a file on another node, and no
 * contents. stat(2) through a link of that node's process ends there. The stand-in's name holds the
 * attributes, so the mount keeps nothing between the kernel's readlink and its lookup.
 */
#ifndef CFS_PROCFS_STAND_IN_H
#define CFS_PROCFS_STAND_IN_H

#include <stdint.h>
#include <sys/stat.h>

enum { STAND_IN_NAME_MAX = 192 };

struct stand_in {
	uint32_t mode, nlink, uid, gid;
	uint64_t ino, size, rdev, mtime;
	char protocol[24]; /* of a socket, as in system.sockprotoname; else empty */
};

void stand_in_format(const struct stand_in *s, char ret_name[STAND_IN_NAME_MAX]);
/* Returns 0, or -ENOENT if stand_in_format() cannot have made NAME. */
int stand_in_parse(const char *name, struct stand_in *ret);
void stand_in_stat(const struct stand_in *s, struct stat *ret);

#endif
