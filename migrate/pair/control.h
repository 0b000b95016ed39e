/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The file /cluster/proc/PID/pair. */
#ifndef CFS_MIGRATE_PAIR_CONTROL_H
#define CFS_MIGRATE_PAIR_CONTROL_H

#include "migrate/guest/context.h"
#include "migrate/move/source.h"

/* PROCESS has the pid, the job and the cluster pid of a process of this node. */
void pair_control_file(struct service *svc, struct rpc_req *rq,
		       const struct msg_balance_file_req *req, const struct source_params *process);

#endif
