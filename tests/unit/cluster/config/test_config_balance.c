/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings of process balancing in the configuration. */
#include <criterion/criterion.h>
#include <errno.h>

#include "cluster/config/config_balance.h"
#include "cluster/config/node_name.h"
#include "common/input.h"
#include "tests/lib/configs.h"
#include "tests/lib/service_config.h"

static int list(struct config *c, const char *program, bool listed)
{
	return apply_command(c, CMD_balance_program,
			     &(struct cmd_balance_program){ program, listed });
}

static int turn(struct config *c, uint32_t node, bool on)
{
	return apply_command(c, CMD_balance_switch, &(struct cmd_balance_switch){ node, on });
}

Test(config_balance, settings_are_stored)
{
	_cleanup_config_ struct config *c = cluster_of(3);
	_cleanup_config_ const struct config *copy = NULL;
	_cleanup_free_ void *bytes = NULL;
	size_t len;

	cr_assert(!list(c, "a", true) && !list(c, "/bin/b", true) && !list(c, "a", true));
	cr_assert(!list(c, "a", false) && !turn(c, 0, false) && !turn(c, 2, true));
	cr_assert(!config_encode(c, &bytes, &len) && !config_decode(bytes, len, &copy));
	cr_assert_str_eq(copy->balanced_programs, "/bin/b\n");
	cr_assert(!config_node_balances(copy, &copy->nodes[0]) &&
		  config_node_balances(copy, &copy->nodes[1]));
	cr_assert(!list(c, "/bin/b", false) && !turn(c, 0, true) && config_balance_is_default(c));
}

Test(config_balance, refusals)
{
	_cleanup_config_ struct config *c = cluster_of(3);
	char name[WIRE_STR_MAX] = "";

	cr_assert_eq(list(c, "a\nb", true), -EINVAL);
	cr_assert_eq(list(c, "bin/b", true), -EINVAL);
	cr_assert_eq(turn(c, 9, true), -ENOENT);
	memset(name, 'x', sizeof(name) - 1);
	cr_assert_eq(list(c, name, true), 0);
	cr_assert_eq(list(c, "a", true), -EMLINK);
	c->level = CONFIG_BALANCE_LEVEL - 1;
	cr_assert_eq(list(c, "a", true), -EOPNOTSUPP);
	cr_assert_eq(turn(c, 0, false), -EOPNOTSUPP);
}

Test(config_balance, programs_match_by_path_or_name)
{
	const char *programs = "/opt/a\nb\na-script-with-a-long-name\n";

	cr_assert(balance_programs_match(programs, "/opt/a", "renamed"));
	cr_assert(balance_programs_match(programs, "/opt/b", "renamed"));
	cr_assert(balance_programs_match(programs, "/bin/sh", "a-script-with-a"));
	cr_assert_not(balance_programs_match(programs, "/usr/a", "a"));
}

Test(config_balance, a_node_called_best_keeps_its_name)
{
	_cleanup_config_ struct config *c = cluster_of(3);

	cr_assert(node_name_is_best(c, input_of("Best\n")));
	strcpy(c->nodes[1].name, "best");
	cr_assert_not(node_name_is_best(c, input_of("best")));
}
