/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/status.h"

#include <string.h>

#include "cli/lib/ask.h"
#include "cli/lib/drift.h"
#include "cli/lib/reach.h"
#include "cli/lib/transports.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { CONFIG_MS = 4000, USAGES_MS = 1000 };

static int fill(const char *verb, const struct cli_node *n, struct status *s)
{
	int r = cli_ask_config(n, CONFIG_MS, &s->config, &s->leader);

	if (r < 0) {
		cli_explain(verb, n, r);
		return r;
	}
	s->quorum = r;
	s->shared = drift_ask(n, s->config);
	r = s->quorum ? 0 : cli_reach(n, s->config, &s->answers);
	if (!r)
		r = health_ask(n, s->config, s->answers, &s->health);
	if (!r)
		r = versions_ask(n, s->config, s->answers, &s->versions);
	if (!r)
		s->has_version_mismatch = versions_differ(&s->versions);
	if (r < 0)
		print_error("cfs %s: the nodes cannot be asked: %s\n", verb, strerror(-r));
	return r;
}

struct status *status_ask(const char *verb, const struct cli_node *n)
{
	struct status *s = calloc(1, sizeof(*s));

	if (!s) {
		print_error("cfs %s: out of memory\n", verb);
		return NULL;
	}
	if (fill(verb, n, s) < 0) {
		status_free(s);
		return NULL;
	}
	status_judge(s);
	return s;
}

void status_ask_usages(struct status *s, const struct cli_node *n)
{
	const struct config_node *leader = config_node_by_id(s->config, s->leader);
	_cleanup_free_ void *rep = NULL;
	struct once_peer peer;

	if (!s->quorum || !leader)
		return;
	peer = cli_peer(leader, PORT_CLUSTER);
	if (once_call(&peer, 1, &n->self, n->tls, MSG_usage_get, &(struct msg_usage_get_req){},
		      USAGES_MS, &rep) == 0)
		usages_unpack(&((struct msg_usage_get_rep *)rep)->rows, &s->usages);
}

void status_ask_transports(struct status *s, const struct cli_node *n)
{
	s->transports = transports_ask(n, s->config, &s->health.map);
}

void status_free(struct status *s)
{
	if (!s)
		return;
	health_release(&s->health);
	versions_release(&s->versions);
	config_unref(s->config);
	free(s->answers);
	free(s->usages.v);
	json_decref(s->shared);
	json_decref(s->transports);
	json_decref(s->problems);
	free(s);
}
