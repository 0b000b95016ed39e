/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tells a guest its IPv4 address, over the tap of its job. */
#ifndef CFS_MIGRATE_VM_DHCP_SERVER_H
#define CFS_MIGRATE_VM_DHCP_SERVER_H

#include <uv.h>

#include "migrate/net/job_link.h"

struct dhcp_server;

/* JOB is the pid of its cfs-job. 0 or -errno. *RET_SERVER is not set without an IPv4 address. */
int dhcp_server_new(uv_loop_t *loop, const struct job_link *link, pid_t job,
		    struct dhcp_server **ret_server);
/* NULL is fine. */
void dhcp_server_free(struct dhcp_server *server);

#endif
