/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gathers the facts for fit_plan(), and acts on the plan. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cli/lib/ask.h"
#include "cli/status/disks.h"
#include "cli/status/fit.h"
#include "cluster/config/config_node.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "wire/disks.h"

enum { STAT_MS = 2000, MEASURE_MS = 20000 };

struct measures {
	const struct cli_node *n;
	const struct data_reports *data;
	struct measure {
		bool is_known;
		struct fit_size size;
	} *v; /* in the order of the configuration */
};

void fit_change_release(struct fit_change *change)
{
	config_unref(change->after);
}

void fit_change_apply(struct fit_change *change, enum config_cmd type, const void *cmd)
{
	struct wire_writer w = { 0 };

	if (change->after && !config_cmd_encode(&w, type, cmd))
		config_apply(change->after, w.buf, w.len, change->after->version + 1);
	wire_writer_release(&w);
}

/* Without the node's answer, the replica is taken to have what is not in objects. */
static struct fit_size ask_size(const struct cli_node *n, const struct config_fs *fs,
				const struct data_account *a)
{
	const struct config_node *server = config_node_by_id(n->config, fs->server);
	_cleanup_free_ struct msg_disk_control_rep *rep = NULL;
	_cleanup_free_ struct msg_fs_stat_rep *st = NULL;
	json_auto_t *answer = NULL;
	struct fit_size size = { 0 };

	if (!node_is_up(n->config, fs->server) ||
	    cli_ask_node(n, server, PORT_FILES, MSG_fs_stat, &(struct msg_fs_stat_req){ fs->id },
			 STAT_MS, (void *)&st) < 0)
		return size;
	size.files = st->usage.bytes;
	size.own = size.files - MIN(size.files, a->volumes.bytes + a->tiers.bytes);
	if (!cli_ask_node(n, server, PORT_FILES, MSG_disk_control,
			  &(struct msg_disk_control_req){ DISK_MEASURE, fs->name }, MEASURE_MS,
			  (void *)&rep))
		answer = json_loadb(rep->disks.p, rep->disks.len, 0, NULL);
	if (answer)
		size.own = field_count(answer, "bytes");
	return size;
}

static struct fit_size measure(void *ctx, const struct config_fs *fs)
{
	const struct measures *all = ctx;
	const struct config *c = all->n->config;
	const size_t i = (size_t)(config_fs_by_id(c, fs->id) - c->fs);

	if (!all->v[i].is_known)
		all->v[i] = (struct measure){ true, ask_size(all->n, &c->fs[i],
							     &all->data->v[i].account) };
	return all->v[i].size;
}

static struct fit_plan ask_plan(const struct cli_node *n, const struct fit_change *change)
{
	_cleanup_free_ struct measure *sizes = calloc(n->config->nr_fs + 1, sizeof(*sizes));
	struct fit_plan plan = { 1, "this command is out of memory" };
	json_auto_t *disks = disks_ask(n, n->config, NULL);
	DATA_REPORTS(data);

	if (sizes && !data_reports_ask(n, n->config, NULL, &data))
		fit_plan(&(struct fit_facts){ n->config, disks, &data, measure,
					      &(struct measures){ n, &data, sizes } },
			 change, &plan);
	return plan;
}

bool fit_refuses(const struct cli_node *n, const struct fit_change *change,
		 char ret_why[FIT_WHY_MAX])
{
	const struct fit_plan plan = ask_plan(n, change);

	free(plan.orders);
	if (plan.lacking)
		snprintf(ret_why, FIT_WHY_MAX, "%s", plan.why);
	return plan.lacking;
}

bool fit_prepare(const char *verb, const struct cli_node *n, const struct fit_change *change)
{
	const struct fit_plan plan = ask_plan(n, change);

	if (plan.lacking)
		print_error("cfs %s: nothing was changed, because %s\n", verb, plan.why);
	/* If one fails, the replicas have changed meanwhile, and the cluster chooses by itself. */
	for (size_t i = 0; !plan.lacking && i < plan.nr_orders; i++)
		cli_order(n, CMD_fs_place, &plan.orders[i]);
	free(plan.orders);
	return !plan.lacking;
}
