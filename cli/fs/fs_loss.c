/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs acknowledge-loss */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/lib/integrity.h"
#include "cluster/config/config_spread.h"
#include "common/escape.h"

enum { ATTEMPTS = 50, ATTEMPTS_PER_TIMEOUT = 10 };

/* Waits for a failover to end, and for a slow disk. */
static int ask_server(struct cli_node *n, struct integrity *it)
{
	for (int i = 0; i < ATTEMPTS; i++) {
		int r = integrity_ask(n, n->config, NULL, it, 1);

		if (r < 0)
			return it->err = r;
		if (it->err == -ETIMEDOUT)
			i += ATTEMPTS_PER_TIMEOUT;
		else if (it->err != -EAGAIN && it->err != -EREMCHG)
			break;
		fs_pause();
		fs_refresh(n);
	}
	return it->err;
}

static void explain(const struct integrity *it)
{
	if (it->err == -ESTALE)
		print_error("cfs fs: filesystem %s has just lost more data: run cfs status, "
			    "then this command again\n",
			    it->name);
	else
		print_error("cfs fs: the loss of filesystem %s is not acknowledged, because its "
			    "server %s %s: run cfs status\n",
			    it->name, it->server, integrity_err_text(it->err));
}

static int acknowledge(struct cli_node *n, uint32_t fs, bool is_one_of_many)
{
	struct integrity it = { .fs = fs };
	const unsigned causes = ask_server(n, &it) < 0 ? 0 : it.loss.causes;

	if (causes) {
		it.action = SCRUB_ACKNOWLEDGE_LOSS;
		it.value = it.loss.number;
		ask_server(n, &it);
	}
	if (it.err) {
		explain(&it);
		return 1;
	}
	if (causes)
		printf("%s: acknowledged that %s\n", it.name, loss_cause_text(causes));
	else if (!is_one_of_many)
		printf("%s: there is no loss to acknowledge\n", it.name);
	if (integrity_is_damaged(&it))
		printf("The filesystem still has damage. Run cfs scrub %s for the files.\n",
		       it.name);
	return 0;
}

static int acknowledge_volumes(struct cli_node *n)
{
	_cleanup_config_ const struct config *c = config_ref(n->config);
	int status = 0;

	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].is_data)
			status |= acknowledge(n, c->fs[i].id, true);
	if (!status)
		printf("No data volume has a loss that is not acknowledged.\n");
	return status;
}

int fs_acknowledge_loss(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = config_fs_by_name(n->config, a->words[0]);

	if (!strcmp(a->words[0], CONFIG_ALL_VOLUMES))
		return acknowledge_volumes(n);
	if (!fs || !fs->is_data)
		fs = fs_find_own(n, a->words[0]);
	return fs ? acknowledge(n, fs->id, false) : 1;
}
