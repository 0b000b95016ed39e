/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * On a node of a cluster at level 7: orders what needs a higher level, and expects each refusal.
 * The command cfs looks at the level first, so its orders would never reach Raft's log.
 */
#include <errno.h>
#include <error.h>

#include "cli/lib/ask.h"
#include "cli/lib/node.h"

enum { NODE3 = 3, CONNECT_MS = 60000 };

static void must_refuse(const struct cli_node *n, enum config_cmd type, const void *cmd)
{
	const int r = cli_order(n, type, cmd);

	if (r != -EOPNOTSUPP)
		error(1, 0, "the command %d has the result %d", (int)type, r);
}

int main(void)
{
	_cleanup_node_ struct cli_node n = { 0 };

	if (cli_connect("early_orders", &n, CONNECT_MS) < 0)
		return 1;
	must_refuse(&n, CMD_balance_program, &(struct cmd_balance_program){ "refused-program", 1 });
	must_refuse(&n, CMD_balance_switch, &(struct cmd_balance_switch){ NODE3, 0 });
	must_refuse(&n, CMD_rebuild_after, &(struct cmd_rebuild_after){ 4321 });
	must_refuse(&n, CMD_node_rename, &(struct cmd_node_rename){ NODE3, "refused-name" });
	must_refuse(&n, CMD_node_set_rack, &(struct cmd_node_set_rack){ NODE3, "refused-rack" });
	return 0;
}
