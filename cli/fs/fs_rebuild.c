/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs rebuild-after */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/units.h"
#include "cluster/config/config_rebuild.h"
#include "common/escape.h"
#include "common/input.h"

int fs_rebuild_parse(const char *word, uint64_t *ret_s)
{
	uint64_t seconds = 0;

	if (input_is(input_of(word), "never"))
		seconds = CONFIG_REBUILD_NEVER;
	else if (!input_is(input_of(word), "default") &&
		 (units_parse_time(word, &seconds) < 0 || seconds >= CONFIG_REBUILD_NEVER))
		return -EINVAL;
	*ret_s = seconds;
	return 0;
}

static void show(const struct config *c, uint32_t seconds, bool as_json)
{
	char buf[UNITS_LEN];

	if (as_json)
		cli_print_json(json_pack("{so}", "rebuild_after_seconds",
					 seconds == CONFIG_REBUILD_NEVER ? json_null() :
									   json_integer(seconds)));
	else if (c->level < CONFIG_REBUILD_LEVEL)
		printf("never: the cluster rebuilds replicas by itself only after cfs upgrade\n");
	else if (seconds == CONFIG_REBUILD_NEVER)
		printf("never: a node that is down keeps its replicas until you remove or drain "
		       "it\n");
	else
		printf("%s: when a node has been down for that long, its replicas are rebuilt on "
		       "other nodes\n",
		       units_time(seconds, buf));
}

int fs_rebuild_after(struct cli_node *n, const struct fs_args *a)
{
	uint64_t seconds = config_rebuild_after_s(n->config);
	int r = 0;

	if (a->nr_words && n->config->level < CONFIG_REBUILD_LEVEL) {
		print_error(
			"cfs fs: this setting needs cluster level %u, and the cluster is at level "
			"%u: run cfs upgrade\n",
			CONFIG_REBUILD_LEVEL, n->config->level);
		return 1;
	}
	if (a->nr_words && !fs_rebuild_parse(a->words[0], &seconds)) {
		cli_tell_seconds("fs", "rebuild-after ", a->words[0]);
		r = cli_order(n, CMD_rebuild_after,
			      &(struct cmd_rebuild_after){ (uint32_t)seconds });
	}
	if (r < 0)
		cli_explain("fs", n, r);
	else
		show(n->config, (uint32_t)seconds ?: CONFIG_REBUILD_DEFAULT_S, a->json);
	return r < 0;
}
