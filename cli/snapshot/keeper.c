/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs --keep-snapshot FILESYSTEM, for cfs-migrated. It prints the name of a temporary snapshot when
 * its moment has passed, and an empty line when it can be read. The snapshot ends with the input.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "cli/lib/ask.h"
#include "cli/snapshot/snapshot.h"

enum { ASK_MS = 4000, CLAIM_MS = 2000 };

static int claim(struct link *l)
{
	return link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_CLAIM,
								  .name = l->temporary });
}

int snapshot_keep(const char *fs)
{
	const struct msg_snapshot_control_req req = { .flags = SNAPSHOT_TEMPORARY |
							       SNAPSHOT_FOR_CHECKPOINT };
	_cleanup_node_ struct cli_node n = { 0 };
	const pid_t pid = fork();
	LINK_SCOPE(l);
	uint32_t id;
	int r;

	if (pid)
		return pid < 0;
	signal(SIGPIPE, SIG_IGN);
	if (cli_connect("snapshot", &n, ASK_MS) < 0 || link_open(&n, fs, &l) < 0)
		return 1;
	r = link_create(l, req, &id);
	if (!r)
		r = dprintf(STDOUT_FILENO, "%s\n", l->temporary) < 0 ? -EPIPE : claim(l);
	if (!r)
		r = dprintf(STDOUT_FILENO, "\n") < 0 ? -EPIPE : 0;
	while (!r && !poll(&(struct pollfd){ STDIN_FILENO, POLLIN, 0 }, 1, CLAIM_MS))
		r = claim(l);
	return r < 0 ? link_explain(l, l->temporary, r) : 0;
}
