/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An MPTCP listener moves as a TCP listener (docs/design/sockets.md). CRIU does not know MPTCP, so
 * it dumps only a name for the socket, which is then replaced in its images.
 */
#ifndef CFS_MIGRATE_INET_MPTCP_H
#define CFS_MIGRATE_INET_MPTCP_H

#include "migrate/net/inet_sockets.h"

#define INET_MPTCP_NAME_MAX 64

/* The name under which CRIU must be told to leave out the socket FD. 0 or -errno. */
int inet_mptcp_name(int fd, char ret_name[INET_MPTCP_NAME_MAX]);
/* Writes a locked TCP listener with the address and options of FD into IMAGES. 0 or -errno. */
int inet_mptcp_replace(const char *images, const struct inet_socket *socket, int fd);

#endif
