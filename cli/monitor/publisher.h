/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server of cli/lib/published.h: cfs-status, which cfsd starts. */
#ifndef CFS_CLI_PUBLISHER_H
#define CFS_CLI_PUBLISHER_H

/* Runs until it is killed or its parent ends. Returns an exit status if it cannot start. */
int publisher_run(void);

#endif
