/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Messages that give other nodes rights on this node, and so need a quorum. */
#ifndef CFS_MIGRATE_QUORUM_H
#define CFS_MIGRATE_QUORUM_H

#include "wire/rpc/rpc.h"

struct service;

/* As rpc_handle(), with SVC as the context; refused when cfsd does not hear from the quorum. */
void quorum_handle(struct service *svc, enum msg_type type, rpc_handler handler);
void quorum_tick(struct service *svc);

#endif
