/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The subcommands of cfs backup. Each returns the exit status. See docs/design/backups.md. */
#ifndef CFS_CLI_BACKUP_BACKUP_H
#define CFS_CLI_BACKUP_BACKUP_H

#include "cli/backup/site.h"
#include "cli/lib/node.h"

enum { BACKUP_ASK_MS = 4000, BACKUP_KEEP_DEFAULT = 7, BACKUP_KEEP_MAX = 100 };

struct backup_args {
	const char *verb;
	struct site_address site;
	const char *name, *snapshot;
	unsigned keep; /* 0: not given */
	bool json, files_only;
};

int backup_send(struct cli_node *n, const struct backup_args *a);
int backup_restore(struct cli_node *n, const struct backup_args *a);
/* Answers the requests of site_ask() on standard input. */
int backup_serve(struct cli_node *n);
/* The reply to the request "list", from this cluster. NULL after a message. */
json_t *backup_list_own(struct cli_node *n);

#endif
