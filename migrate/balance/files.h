/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of /cluster/proc that concern balancing. Both functions answer RQ. */
#ifndef CFS_MIGRATE_BALANCE_FILES_H
#define CFS_MIGRATE_BALANCE_FILES_H

#include "migrate/guest/guest.h"

/* balance, lock, mignodes or mighist of process PID, which belongs to G or to no job. */
void balance_process_file(struct service *svc, struct rpc_req *rq,
			  const struct msg_balance_file_req *req, pid_t pid, const struct guest *g);
/* loads, fastnode, loadlevellist or decisions */
void balance_cluster_file(struct service *svc, struct rpc_req *rq,
			  const struct msg_balance_file_req *req);

#endif
