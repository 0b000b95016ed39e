/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The records of supervisors on other nodes, and their takeover (docs/design/restarts.md). */
#ifndef CFS_MIGRATE_STANDBY_H
#define CFS_MIGRATE_STANDBY_H

struct service;

void standby_handlers(struct service *svc);
void standby_tick(struct service *svc);

#endif
