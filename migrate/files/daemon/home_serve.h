/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Serves this node's private files to the jobs that left it. */
#ifndef CFS_MIGRATE_HOME_SERVE_H
#define CFS_MIGRATE_HOME_SERVE_H

struct rpc_conn;
struct service;

void home_handlers(struct service *svc);
void home_conn_down(struct service *svc, const struct rpc_conn *conn);
void home_tick(struct service *svc);
/* cfs-migrated exits next. */
void home_stop(struct service *svc);

#endif
