/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/lazy_wait.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/lib/ask.h"
#include "cli/lib/bar.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "wire/errors.h"

enum { ASK_TIMEOUT_MS = 10000 };

static int ask_unfetched(const struct cli_node *n, const struct config_node *node,
			 uint64_t *ret_bytes)
{
	_cleanup_free_ struct msg_move_unfetched_rep *rep = NULL;
	int r = cli_ask_node(n, node, PORT_MIGRATE, MSG_move_unfetched,
			     &(struct msg_move_unfetched_req){}, ASK_TIMEOUT_MS, &rep);

	*ret_bytes = r ? 0 : rep->bytes;
	/* A node without cfs-migrated, or with an older one, serves no memory. */
	return r == -ENOSYS || r == -ECONNREFUSED ? 0 : r;
}

int lazy_wait(const char *verb, const struct cli_node *n, uint32_t node, uint64_t deadline_ms)
{
	const struct config_node *from = config_node_by_id(n->config, node);
	uint64_t left = 0, most = 0;
	char size[UNITS_LEN];
	int r = 0;

	if (!from || from->state != NODE_UP)
		return 0;
	while (!(r = ask_unfetched(n, from, &left)) && left &&
	       (!deadline_ms || monotonic_ms() < deadline_ms)) {
		if (!most)
			printf("%s: waiting until processes that left it have fetched their memory "
			       "(%s)\n",
			       from->name, units_size(left, size));
		fflush(stdout);
		most = left > most ? left : most;
		bar_show(from->name, most - left, left, "");
		usleep(BAR_INTERVAL_MS * 1000);
	}
	bar_clear();
	if (left) {
		print_error("cfs %s: the deadline has passed, and processes still need %s of "
			    "memory from %s: they die if it stops\n",
			    verb, units_size(left, size), from->name);
		return -ETIMEDOUT;
	}
	if (r)
		print_error("cfs %s: cannot tell whether processes still need memory from %s: its "
			    "cfs-migrated does not answer: %s\n",
			    verb, from->name, wire_error_text(r));
	return most ? r : 0;
}
