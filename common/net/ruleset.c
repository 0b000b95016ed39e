/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/ruleset.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <nftables/libnftables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "common/net/netns.h"

struct ruleset {
	int ns;
	struct nft_ctx *nft;
	const char *commands;
	char error[256];
};

static int open_context(void *ctx)
{
	/* libnftables ends the program if it cannot open this socket. */
	int probe = netns_socket(NETNS_HERE, AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER);
	struct ruleset *ruleset = ctx;

	if (probe < 0)
		return probe;
	close(probe);
	ruleset->nft = nft_ctx_new(NFT_CTX_DEFAULT);
	if (!ruleset->nft || nft_ctx_buffer_output(ruleset->nft) ||
	    nft_ctx_buffer_error(ruleset->nft))
		return -ENOMEM;
	return 0;
}

int ruleset_new(int ns, struct ruleset **ret_ruleset)
{
	struct ruleset *ruleset = calloc(1, sizeof(*ruleset));
	int r;

	if (!ruleset)
		return -ENOMEM;
	ruleset->ns = fcntl(ns, F_DUPFD_CLOEXEC, 0);
	r = ruleset->ns < 0 ? -errno : netns_run(ruleset->ns, open_context, ruleset);
	if (r)
		ruleset_free(ruleset);
	else
		*ret_ruleset = ruleset;
	return r;
}

void ruleset_free(struct ruleset *ruleset)
{
	if (!ruleset)
		return;
	if (ruleset->nft)
		nft_ctx_free(ruleset->nft);
	cleanup_close_p(&ruleset->ns);
	free(ruleset);
}

/* Runs inside the namespace, because libnftables opens another socket to look up links by name. */
static int run_commands(void *ctx)
{
	struct ruleset *ruleset = ctx;
	int failed = nft_run_cmd_from_buffer(ruleset->nft, ruleset->commands);
	const char *said = nft_ctx_get_error_buffer(ruleset->nft);

	snprintf(ruleset->error, sizeof(ruleset->error), "%.*s", (int)strcspn(said, "\n"), said);
	return failed ? -EINVAL : 0;
}

int ruleset_apply(struct ruleset *ruleset, const char *commands)
{
	int r;

	ruleset->commands = commands;
	ruleset->error[0] = 0;
	r = netns_run(ruleset->ns, run_commands, ruleset);
	if (r && !ruleset->error[0])
		snprintf(ruleset->error, sizeof(ruleset->error), "%s", strerror(-r));
	return r;
}

const char *ruleset_error(const struct ruleset *ruleset)
{
	return ruleset->error;
}
