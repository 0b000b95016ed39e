/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A copy fetches the bytes that its backing files have lost (store_length.h) from another replica:
 * the server asks each member, a member asks the server. The copy stays in sync meanwhile and
 * discards nothing, because it may be the last good copy of other files.
 */
#ifndef CFS_CFSD_HEAL_H
#define CFS_CFSD_HEAL_H

#include "cfsd/volume/request.h"

/* Call before R reads anything, for heal_is_coming(). */
void heal_begin_request(struct request *r);
/* R has failed with EIO. Was that for missing or damaged (repair.h) bytes, and shall R wait for
 * them? */
bool heal_is_coming(struct request *r);
void heal_tick(struct volume *v);
/* A job of the pump. */
bool heal_step(struct volume *v);

#endif
