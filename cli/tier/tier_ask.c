/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The questions of cfs tier to the daemons. The command itself never contacts a service. */
#include <errno.h>
#include <string.h>

#include "cli/lib/bar.h"
#include "cli/lib/reach.h"
#include "cli/lib/data_report.h"
#include "cli/tier/tier.h"
#include "common/escape.h"
#include "fs/objects/object.h"

enum { TASK_MS = 120000, BEHIND_MS = 100, BEHIND_TRIES = 50 };

const struct config_tier *tier_find(const char *verb, const struct config *c, const char *name)
{
	const struct config_tier *t = config_tier_by_name(c, name);

	if (!t)
		print_error("cfs %s: there is no tier %s: see cfs tier list\n", verb, name);
	return t;
}

/* ---- tasks ---- */

struct tasking {
	const struct config *config;
	bool is_for_all;
	size_t first; /* of the nodes that can be asked */
	struct wire_writer *names; /* for TIER_LIST */
	size_t nr_good;
	bool has_more;
	int error;
	char problem[512];
};

static bool can_be_asked(const struct config *c, size_t node)
{
	const struct config_node *n = &c->nodes[node];

	return n->state == NODE_UP && (n->use == NODE_STORES || config_node_uses_tiers(c, n->id));
}

static uint32_t task_connect_ms(void *ctx, size_t node)
{
	const struct tasking *k = ctx;

	return (k->is_for_all ? can_be_asked(k->config, node) : node == k->first) ? TIER_ASK_MS : 0;
}

static void task_answered(void *ctx, size_t node, const void *reply)
{
	const struct msg_tier_task_rep *rep = reply;
	struct tasking *k = ctx;

	k->has_more = rep->has_more;
	if (k->names && rep->names.len)
		wire_put_bytes(k->names, rep->names.p, rep->names.len);
	if (*rep->problem)
		format_line(k->problem, sizeof(k->problem), "%s cannot use the bucket: %s",
			    k->config->nodes[node].name, rep->problem);
	else
		k->nr_good++;
}

static void task_failed(void *ctx, size_t node, int err)
{
	struct tasking *k = ctx;

	k->error = err;
	format_line(k->problem, sizeof(k->problem), "%s has not answered (%s): see cfs status",
		    k->config->nodes[node].name, strerror(-err));
}

static void show_purge(size_t nr_rounds)
{
	char line[BAR_LINE_MAX];

	format_line(line, sizeof(line), "deleting objects: about %zu are done",
		    nr_rounds * OBJECT_NAMES_MAX);
	bar_show_line(line);
}

enum { ON_ALL_NODES = 1, QUIETLY = 2 };

static bool run(const struct cli_node *n, const struct config_tier *t, struct msg_tier_task_req req,
		unsigned flags, struct wire_writer *names)
{
	struct wire_writer w = { 0 };
	struct tasking k = { 0 };
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_tier_task,
					 .req = &req,
					 .timeout_ms = TASK_MS,
					 .connect_ms = task_connect_ms,
					 .answered = task_answered,
					 .failed = task_failed,
					 .unreached = task_failed,
					 .ctx = &k };
	size_t first = 0, nr_tries = 0, nr_rounds = 0;

	while (first < n->config->nr_nodes && !can_be_asked(n->config, first))
		first++;
	config_tier_encode(&w, t);
	req.tier = wire_blob_of(&w);
	do {
		if (k.error)
			uv_sleep(BEHIND_MS);
		if (k.has_more)
			show_purge(++nr_rounds);
		k = (struct tasking){ n->config, flags & ON_ALL_NODES, first, names };
		cli_ask_round(n, n->config, &round);
	} while (k.has_more || (k.error == -EAGAIN && ++nr_tries < BEHIND_TRIES));
	bar_clear();
	wire_writer_release(&w);
	if (k.nr_good && !*k.problem)
		return true;
	if (!(flags & QUIETLY))
		print_error("cfs tier: %s\n",
			    *k.problem ? k.problem : "no node answers: see cfs status");
	return false;
}

bool tier_run_task(const struct cli_node *n, const struct config_tier *t, enum tier_task task)
{
	return run(n, t, (struct msg_tier_task_req){ (uint8_t)task, .after = "" }, 0, NULL);
}

bool tier_run_everywhere(const struct cli_node *n, const struct config_tier *t, enum tier_task task)
{
	return run(n, t, (struct msg_tier_task_req){ (uint8_t)task, .after = "" }, ON_ALL_NODES,
		   NULL);
}

bool tier_passes_test(const struct cli_node *n, const struct config_tier *t)
{
	return run(n, t, (struct msg_tier_task_req){ TIER_VERIFY, .after = "" },
		   ON_ALL_NODES | QUIETLY, NULL);
}

bool tier_is_versioned(const struct cli_node *n, const struct config_tier *t)
{
	struct wire_writer answer = { 0 };
	const bool is_versioned = run(n, t,
				      (struct msg_tier_task_req){ TIER_VERSIONING, .after = "" },
				      QUIETLY, &answer) &&
				  answer.len;

	wire_writer_release(&answer);
	return is_versioned;
}

bool tier_list_objects(const struct cli_node *n, const struct config_tier *t, const char *after,
		       struct wire_writer *names)
{
	return run(n, t, (struct msg_tier_task_req){ TIER_LIST, .after = after }, 0, names);
}

/* ---- usage ---- */

void tier_ask_usages(const struct cli_node *n, uint64_t version,
		     struct tier_usage ret_usages[CONFIG_TIERS_MAX])
{
	const struct config *c = n->config;
	DATA_REPORTS(data);

	memset(ret_usages, 0, CONFIG_TIERS_MAX * sizeof(*ret_usages));
	if (c->nr_tiers && data_reports_ask(n, c, NULL, &data) < 0)
		abort();
	for (size_t fs = 0; fs < data.nr; fs++) {
		const struct data_report *d = &data.v[fs];

		for (size_t i = 0; config_fs_takes_tier(&c->fs[fs]) && i < c->nr_tiers; i++) {
			const struct data_sum sum = data_account_at(&d->account,
								    c->tiers[i].id | PLACE_TIER);
			struct tier_usage *u = &ret_usages[i];

			u->bytes += sum.bytes;
			u->garbage += sum.garbage;
			if (d->err || d->version < version)
				u->unknown = &c->fs[fs];
			if (sum.bytes && d->move_error) {
				u->failing = &c->fs[fs];
				u->error = d->move_error;
			}
		}
	}
}
