/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections to the Unix sockets of home. The kernel finds no socket behind a file of FUSE. So the
 * lookup of a connect(2) gets a symbolic link to a proxy (proxy_request.h), and all others get the
 * socket's file. In the other direction, a bind(2) makes a relay listen at home.
 */
#ifndef CFS_MIGRATE_HOMEFS_SOCKETS_H
#define CFS_MIGRATE_HOMEFS_SOCKETS_H

#include "migrate/files/homefs/fs.h"

/* *NODE is what a lookup has found, and may be replaced by a link. 0 or -errno. */
int sockets_redirect(struct homefs *fs, struct node **node);
/* As backend_call(), for the FILE_MAKE of a socket. Also gives the node's `bound_ino`. */
int sockets_make(struct homefs *fs, struct msg_home_file_req creation, struct answer *ret,
		 uint64_t *ret_ino);
/* Home does not know such a link. */
bool sockets_is_link(const struct node *n);

#endif
