/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The multicast groups that the sockets of a network namespace, or its kernel, have joined. */
#ifndef CFS_MIGRATE_INET_GROUPS_H
#define CFS_MIGRATE_INET_GROUPS_H

#include <sys/types.h>

#include "common/net/inet_key.h"

enum { INET_GROUPS_MAX = 256 };

struct inet_groups {
	size_t nr;
	struct inet_group {
		struct inet_end address;
		unsigned link;
	} v[INET_GROUPS_MAX];
};

/* Those of the namespace of PID. */
void inet_groups_read(struct inet_groups *groups, pid_t pid);
/* Does the kernel join GROUP by itself? Pure. */
bool inet_group_is_automatic(const struct inet_end *group);

#endif
