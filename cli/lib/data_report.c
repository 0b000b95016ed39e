/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/data_report.h"

#include <errno.h>
#include <stdio.h>

#include "cli/lib/lookup.h"
#include "cli/lib/reach.h"
#include "cluster/config/config_tier.h"
#include "common/cleanup.h"

enum { ANSWER_MS = 4000 };

/* Asks about NR filesystems, from FS on. */
struct asking {
	const struct config *config;
	const int *node_errs;
	const struct config_fs *fs;
	struct data_report *reports;
	size_t nr;
	size_t *at; /* for each node, the index that it is being asked about */
	struct msg_spread_stat_req req;
};

static bool may_have_objects(const struct config *c, const struct config_fs *fs)
{
	return config_fs_takes_tier(fs) &&
	       (c->nr_volumes_made || c->nr_tiers || fs->spread == SPREAD_ON);
}

static const void *next_request(void *ctx, size_t node)
{
	struct asking *a = ctx;

	for (; a->at[node] < a->nr; a->at[node]++) {
		const struct config_fs *fs = &a->fs[a->at[node]];

		a->req = (struct msg_spread_stat_req){ fs->id, fs->epoch };
		if (fs->server == a->config->nodes[node].id && may_have_objects(a->config, fs))
			return &a->req;
	}
	return NULL;
}

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;

	if (a->config->nodes[node].state != NODE_UP || (a->node_errs && a->node_errs[node]))
		return 0;
	return next_request(ctx, node) ? ANSWER_MS : 0;
}

static void answered(void *ctx, size_t node, const void *reply)
{
	const struct msg_spread_stat_rep *rep = reply;
	const struct asking *a = ctx;
	const size_t i = a->at[node]++;
	struct data_report *report = &a->reports[i];

	report->err = data_account_fill(&report->account, a->config, &a->fs[i], rep->places);
	report->version = rep->version;
	report->waiting = rep->waiting;
	report->is_busy = rep->is_busy;
	report->move_error = (int)rep->error;
	snprintf(report->stuck, sizeof(report->stuck), "%s", rep->stuck);
}

static bool refused(void *ctx, size_t node, int err)
{
	const struct asking *a = ctx;

	a->reports[a->at[node]++].err = err;
	return err != -ETIMEDOUT;
}

static void ask(const struct cli_node *n, struct asking a)
{
	const struct config *c = a.config;
	_cleanup_free_ size_t *at = calloc(c->nr_nodes, sizeof(*at));
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_spread_stat,
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .next_request = next_request,
					 .answered = answered,
					 .refused = refused,
					 .ctx = &a };
	bool has_questions = false;

	for (size_t i = 0; i < a.nr; i++) {
		struct data_report *report = &a.reports[i];

		data_account_fill(&report->account, c, &a.fs[i], (struct wire_blob){ "", 0 });
		report->due = (unsigned)replicas_due(c, &a.fs[i]);
		report->version = c->version;
		if (may_have_objects(c, &a.fs[i]))
			report->err = node_is_up(c, a.fs[i].server) ? -ETIMEDOUT : -EHOSTDOWN;
		has_questions |= report->err == -ETIMEDOUT;
	}
	a.at = at;
	if (at && has_questions)
		cli_ask_round(n, c, &round);
}

int data_report_ask(const struct cli_node *n, const struct config_fs *fs,
		    struct data_report *report)
{
	data_report_release(report);
	ask(n, (struct asking){ n->config, NULL, fs, report, 1 });
	return report->err;
}

int data_reports_ask(const struct cli_node *n, const struct config *c, const int *node_errs,
		     struct data_reports *ret_reports)
{
	struct data_report *reports = calloc(c->nr_fs + 1, sizeof(*reports));

	if (!reports)
		return -ENOMEM;
	ask(n, (struct asking){ c, node_errs, c->fs, reports, c->nr_fs });
	*ret_reports = (struct data_reports){ reports, c->nr_fs };
	return 0;
}

void data_report_release(struct data_report *report)
{
	data_account_release(&report->account);
	*report = (struct data_report){ 0 };
}

void data_reports_release(struct data_reports *reports)
{
	for (size_t i = 0; i < reports->nr; i++)
		data_report_release(&reports->v[i]);
	free(reports->v);
}

const char *data_report_faults(const struct data_account *a, char text[DATA_FAULTS_LEN])
{
	if (a->coded_faults < 1)
		snprintf(text, DATA_FAULTS_LEN, "%s",
			 a->coded_faults ? "it cannot all be read" :
					   "it survives NO further fault");
	else
		snprintf(text, DATA_FAULTS_LEN, "%s survives %d more fault%s",
			 a->missing ? "what is left" : "it", a->coded_faults,
			 a->coded_faults == 1 ? "" : "s");
	return text;
}

/* ---- JSON ---- */

/* A cluster can have thousands of data volumes, so they are summed up by their replicas. */
static json_t *volumes_json(const struct data_account *a)
{
	json_t *list = json_array();

	for (unsigned nr = 0; nr <= CONFIG_MEMBERS_MAX; nr++) {
		const uint64_t bytes = data_account_below(a, nr + 1) - data_account_below(a, nr);

		if (bytes)
			json_array_append_new(list, json_pack("{si sI}", "replicas", (int)nr,
							      "bytes", (json_int_t)bytes));
	}
	return list;
}

static json_t *tiers_json(const struct config *c, const struct data_account *a)
{
	json_t *list = json_array();

	for (size_t i = 0; i < c->nr_tiers; i++) {
		const uint64_t bytes = data_account_at(a, c->tiers[i].id | PLACE_TIER).bytes;

		if (bytes)
			json_array_append_new(list, json_pack("{ss sI}", "name", c->tiers[i].name,
							      "bytes", (json_int_t)bytes));
	}
	return list;
}

json_t *data_report_json(const struct config *c, const struct data_report *report)
{
	const struct data_account *a;

	if (!report || report->err)
		return json_null();
	a = &report->account;
	return json_pack("{si si so so sI sI sI sI so}", "own_replicas", (int)a->own_replicas,
			 "fewest_replicas", (int)a->fewest_replicas, "volumes", volumes_json(a),
			 "tiers", tiers_json(c, a), "under_replicated",
			 (json_int_t)data_account_lacking(a, report->due), "to_move",
			 (json_int_t)data_account_leaving(a), "missing", (json_int_t)a->missing,
			 "coded", (json_int_t)a->coded, "coded_faults",
			 a->coded ? json_integer(a->coded_faults) : json_null());
}
