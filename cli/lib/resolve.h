/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Addresses as people type them: HOST[:PORT], or several with commas. */
#ifndef CFS_CLI_RESOLVE_H
#define CFS_CLI_RESOLVE_H

#include <sys/socket.h>

#include "cluster/config/config_node.h"

/* 0 or -EADDRNOTAVAIL. */
int cli_numeric_host(const struct sockaddr *sa, socklen_t len, char ret_host[CONFIG_ADDRESS_MAX]);
/* HOST[:PORT] or [HOST]:PORT; HOST as it stands. 0 or -EINVAL. */
int cli_split_address(const char *text, char *ret_host, size_t size, uint16_t *ret_port);
/* As above, the host as a numeric address. -EINVAL, -ENOENT: the name cannot be resolved. */
int cli_resolve_address(const char *text, char ret_host[CONFIG_ADDRESS_MAX], uint16_t *ret_port);

/*
 * Resolves TEXT, the value of OPTION, into A. Without a port in TEXT, that of A stays.
 * 0, or -errno after a message.
 */
int cli_resolve_addresses(const char *verb, const char *option, const char *text,
			  struct node_address *a);

#endif
