/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The user of a job end. */
#ifndef CFS_MIGRATE_UNIX_PRIVILEGE_H
#define CFS_MIGRATE_UNIX_PRIVILEGE_H

#include "migrate/unix/relay.h"

/* Root's rights, for the few calls that need them. */
void privilege_raise(void);
void privilege_drop(const struct relay_end *e);
/* Takes the effective user and groups of WHO, until privilege_drop(). */
void privilege_act_as(const struct rights *who);

#endif
