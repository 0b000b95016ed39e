/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server of a filesystem changes in order: who wants it, the move itself (the core is move.h), requests that are kept. */
#ifndef CFS_CFSD_HANDOVER_H
#define CFS_CFSD_HANDOVER_H

#include "cfsd/volume.h"

/* ---- move_io.c ---- */
/*
 * NODE shall serve instead, 0: whoever has most. LEAVES: this copy is none afterwards, or this node ends. 0: so it shall be,
 * and what is refused until then goes there; -EHOSTDOWN: it cannot.
 */
int move_begin(struct volume *v, uint32_t node, bool leaves);
bool move_is_under_way(const struct volume *v);
/* Ends it, if nothing was proposed yet. */
void move_cancel(struct volume *v);
/* What follows from all that has happened: at the end of every turn of the loop. */
void move_run(struct volume *v);
void move_connect_ahead(struct volume *v, uint32_t node);
/* At a member: another one, or this one, is about to serve. */
void move_serve_next(struct volume *v, struct rpc_req *rq, const struct msg_repl_next_req *m);
void move_started(struct volume *v);
/* The server has let us follow. */
void move_followed(struct volume *v);
/* A session is open on a new connection, without tokens. */
void move_session_came(struct volume *v, uint64_t session);
/* It has unmounted, or was forgotten. */
void move_session_ended(struct volume *v, uint64_t session);
/* It has lost its connection, or was fenced. */
void move_session_gone(struct volume *v, uint64_t session);
/* True: a file operation that has just come waits for the next server. */
bool move_keep(struct volume *v, struct rpc_req *rq);
/* True: one who says that we serve at EPOCH, or will, knows it before we do, and waits. */
bool move_keep_early(struct volume *v, uint64_t epoch, struct rpc_req *rq);
/* It cannot be served here any more. */
void move_keep_refused(struct volume *v, struct rpc_req *rq);

/* ---- wish.c ---- */
void wish_handle(struct file_service *svc);
/* Does somebody want another node to serve? */
void wish_check(struct volume *v);
void wish_check_leaving(struct file_service *svc);
/* The configuration is another. */
void wish_config(struct file_service *svc);
void wish_refuse_all(struct file_service *svc);

/* ---- kept.c ---- */
/* RQ waits until this node serves, MS at most. */
void volume_keep(struct volume *v, struct rpc_req *rq, uint32_t ms);
void volume_kept_check(struct volume *v);
/* Another one serves: those who wait will go there. */
void volume_kept_part(struct volume *v);
void volume_kept_refuse(struct volume *v);

#endif
