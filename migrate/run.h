/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The requests of cfs run. */
#ifndef CFS_MIGRATE_RUN_H
#define CFS_MIGRATE_RUN_H

#include <stdint.h>

struct guest;
struct rpc_conn;
struct service;

void run_handlers(struct service *svc);
/* CONN has ended: perhaps that of a cfs run. */
void run_conn_down(struct service *svc, const struct rpc_conn *conn);
/* If G has no terminal and its cfs run is on NODE, G gets no SIGHUP when that node goes. */
void run_outlive_node(struct guest *g, uint32_t node);
/* Hangs up on jobs whose cfs run is gone. */
void run_tick(struct service *svc);

#endif
