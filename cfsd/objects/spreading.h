/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The file service's way to the jobs on objects. */
#ifndef CFS_CFSD_OBJECTS_SPREADING_H
#define CFS_CFSD_OBJECTS_SPREADING_H

#include "cfsd/volume/request.h"
#include "common/encoding/json.h"
#include "fs/ops/op.h"

/* When serving begins, and when it has ended. */
int spreading_start(struct volume *v);
void spreading_forget(struct volume *v);
void spreading_tick(struct volume *v);
/* A job of the pump. */
bool spreading_step(struct volume *v);
bool spreading_is_busy(const struct volume *v);
/* Lets the operation of R read objects and see the data volumes' space. ENV is from commit_env().
 */
void spreading_prepare(struct request *r, struct op_env *env);
/* The bytes "used" and "available", as df shows them. NULL for a data volume. */
json_t *spreading_space_json(struct volume *v);
/* The messages spread_stat and object_space. */
void spreading_stat(struct request *r);
void spreading_serve_space(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			   const void *msg);

#endif
