/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A new filesystem that is mounted nowhere, and ends with its last descriptor. */
#ifndef CFS_COMMON_DETACHED_MOUNT_H
#define CFS_COMMON_DETACHED_MOUNT_H

/*
 * The descriptor of its top, closed on exec, or -errno. OPTIONS are as for mount -o, without
 * quotes. ATTRS are MOUNT_ATTR_* flags.
 */
int detached_mount(const char *type, const char *options, unsigned attrs);
/* Likewise for a FUSE filesystem of root's, whose requests come to DEVICE. */
int detached_mount_fuse(int device, const char *options, unsigned attrs);

#endif
