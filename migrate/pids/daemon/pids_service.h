/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the source and the target of the transfer `pids` share. */
#ifndef CFS_MIGRATE_PIDS_SERVICE_H
#define CFS_MIGRATE_PIDS_SERVICE_H

#include "migrate/pids/daemon/pids_home.h"
#include "migrate/pids/daemon/pids_link.h"

/*
 * Among the images: a u8, and the table and the copies as in pids_prepare. If the u8 is set, the
 * tree has taken a pid of the prepared table.
 */
#define PIDS_IMAGE "home-pids.img"

struct pids_service {
	struct pids_home home;
	struct pids_links links;
};

#endif
