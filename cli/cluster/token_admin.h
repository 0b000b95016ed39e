/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lists and revokes join tokens. N has the current configuration. Both return the exit status. */
#ifndef CFS_CLI_TOKEN_ADMIN_H
#define CFS_CLI_TOKEN_ADMIN_H

#include "cli/lib/node.h"

int token_list(const struct cli_node *n, bool as_json);
/* WHICH is an id, a token, or "-" for standard input. */
int token_show(const struct cli_node *n, const char *which, bool as_json);
/* WHICH is an id from the list, a token, "-" for a token on standard input, or "all". */
int token_revoke(const struct cli_node *n, const char *which);

#endif
