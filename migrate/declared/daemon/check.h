/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One health check. It runs as a hidden job within the namespaces of the job that it checks. So
 * the limits of the job's owner hold for it, and it cannot outlive the run.
 */
#ifndef CFS_MIGRATE_DECLARED_DAEMON_CHECK_H
#define CFS_MIGRATE_DECLARED_DAEMON_CHECK_H

#include "migrate/declared/command.h"
#include "migrate/guest/guest.h"

/* FAILURE is NULL if the check has passed. */
typedef void (*check_done)(void *ctx, const char *failure);

/* Checks the job G. DONE is called once, and never before this returns; or -errno is returned. */
int check_run(const struct guest *g, const struct command_source *from, check_done done, void *ctx);
/* "exited with status 3", for STATUS as of wait(2). Returns RET_TEXT. */
const char *check_describe_end(int status, char ret_text[64]);

#endif
