/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/mount_check.h"

#include <string.h>

#include "common/escape.h"
#include "common/mounts.h"
#include "common/text_file.h"
#include "migrate/guest/context.h"
#include "migrate/plan/plan.h"

/* In doubt the answer is yes: the target checks every file again after the restore. */
bool mount_check(const struct service *svc, const char *path)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	if (mounts_read(&m, 0))
		return true;
	for (const struct mounts_entry *e = m.v; e < m.v + m.nr; e++) {
		if (path && !path_is_within(path, e->dir))
			continue;
		if (plan_is_cluster_mount(e, svc->conf.cfs_type) ||
		    (path && !strcmp(e->type, "autofs")))
			return true;
	}
	return false;
}

static void on_mounted(void *svc, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_move_mounted_req *req = msg;
	char reason[REASON_MAX] = "";

	(void)conn;
	if (!mount_check(svc, req->path))
		format_line(reason, sizeof(reason),
			    "not-mounted %.600s: the target has not mounted the cluster's files "
			    "there: mount them, or choose another node",
			    req->path);
	rpc_reply(rq, 0, &(struct msg_move_mounted_rep){ .reason = reason });
}

void mount_check_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_move_mounted, on_mounted, svc);
}
