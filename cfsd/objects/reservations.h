/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The primary adds up what its listed files are owed (fs/objects/reserved.h), and keeps that sum in
 * the configuration, where the other filesystems find it.
 */
#ifndef CFS_CFSD_OBJECTS_RESERVATIONS_H
#define CFS_CFSD_OBJECTS_RESERVATIONS_H

#include "cfsd/volume/request.h"
#include "fs/ops/op.h"

void reservations_start(struct volume *v);
void reservations_tick(struct volume *v);
/* The operation in v->txn has succeeded. True: it must wait until the others know of its debt. */
bool reservations_hold_back(struct volume *v, const struct op_env *env);
/* That operation is about to be committed. An error stays in v->txn. */
void reservations_note(struct request *r, const struct op_env *env);
/* R has got ENOSPC. True: that may be because the figures are out of date. */
bool reservations_may_admit(struct request *r, const struct op_env *env);

#endif
