/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Passes the requests of cfs-home for proxies on to a relay, which the first request starts. */
#ifndef CFS_MIGRATE_UNIX_PROXIES_H
#define CFS_MIGRATE_UNIX_PROXIES_H

#include "migrate/guest/context.h"

void unix_proxies_start(struct service *svc);

#endif
