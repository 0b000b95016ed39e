/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs up: the node is up, and the next machine gets its command. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/cluster/join_retry.h"
#include "cli/lib/ask.h"
#include "cli/lib/lookup.h"
#include "cli/up/steps.h"
#include "cluster/config/address.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"

enum { WAIT_MS = 30000, QUIET_MS = 3000, ASK_MS = 5000, PAUSE_US = 100000 };

/* 0; -EINPROGRESS: the cluster works, but does not count this node as up; other -errno. */
static int ask_is_up(struct cli_node *n)
{
	return cli_refresh(n, ASK_MS) ?: node_is_up(n->config, n->id.id) ? 0 : -EINPROGRESS;
}

static int print_command(const struct cli_node *n)
{
	_cleanup_free_ void *rep = NULL;
	int r;

	if (address_is_local(n->id.host))
		return 0;
	r = cli_ask_as(n, true, MSG_token_new, &(struct msg_token_new_req){ NEW_NODE_TOKEN_TTL_S },
		       ASK_MS, &rep);
	if (!r)
		printf("\nTo add a machine, run this on it within an hour:\n\n    cfs up %s\n",
		       ((const struct msg_token_new_rep *)rep)->token);
	return r;
}

static void explain(const struct cli_node *n, int err)
{
	if (err == -EHOSTUNREACH)
		print_error("cfs up: this node is set up, but cluster %s has no quorum, so files "
			    "wait and no machine can join: start the other nodes (see cfs status)"
			    " or, if their addresses have changed, name one with --peer\n",
			    n->id.cluster_name);
	else if (err == -EINPROGRESS)
		print_error("cfs up: this node is set up, but cluster %s does not count it as up: "
			    "see cfs status and the log of cfsd\n",
			    n->id.cluster_name);
	else
		cli_explain("up", n, err);
}

int up_invite(bool one_of_many)
{
	unsigned wait_ms = one_of_many ? JOIN_RETRY_LIMIT_MS : WAIT_MS;
	uint64_t start_ms = monotonic_ms();
	bool has_told = false;
	_cleanup_node_ struct cli_node n = { 0 };
	int r;

	if (cli_node_load("up", &n) < 0)
		return 1;
	for (;;) {
		r = ask_is_up(&n);
		if (!r && !one_of_many)
			r = print_command(&n);
		if (!r || r == -EKEYREVOKED || monotonic_ms() - start_ms > wait_ms)
			break;
		if (!has_told && monotonic_ms() - start_ms > QUIET_MS) {
			printf("Waiting up to %u s for the cluster...\n", wait_ms / 1000);
			has_told = true;
		}
		usleep(PAUSE_US);
	}
	if (r < 0)
		explain(&n, r);
	return r < 0;
}
