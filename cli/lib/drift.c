/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/drift.h"

#include <stdio.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/reach.h"
#include "cluster/local/shared.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { ASK_MS = 3000 };

/* ---- judging ---- */

/* Appends to BUF the options of A that B lacks. Returns whether there are any. */
static bool lacks(const char *a, const char *b, char *buf, size_t size)
{
	_cleanup_free_ char *copy = strdup(a);
	char *rest = copy;

	for (const char *option; (option = strsep(&rest, ","));)
		if (*option && !shared_option_is_of_node(option) && !mounts_has_option(b, option) && !mounts_has_option(buf, option))
			snprintf(buf + strlen(buf), size - strlen(buf), "%s%s", *buf ? "," : "", option);
	return *buf;
}

/* NULL: NODE has what OTHER, the node NAME, has. Both are mounted. */
static json_t *difference(const json_t *node, const json_t *other, const char *name)
{
	const char *own = shared_text(node, "options"), *theirs = shared_text(other, "options");
	const char *key = *shared_text(node, "volume") && *shared_text(other, "volume") ? "volume" : "is";
	char more[512] = "", less[512] = "";
	bool has_more = lacks(own, theirs, more, sizeof(more)), has_less = lacks(theirs, own, less, sizeof(less));

	if (strcmp(shared_text(node, key), shared_text(other, key)))
		return json_sprintf("another filesystem than on %s: here %s; there %s", name, shared_text(node, key), shared_text(other, key));
	if (!has_more && !has_less)
		return NULL;
	return json_sprintf("other options than on %s: here %s; there %s", name, has_more ? more : "-", has_less ? less : "-");
}

/* The name of a node that is like more than half of those that have it mounted, if there are so many alike (Boyer and Moore). */
static const char *most_common(json_t *nodes)
{
	const char *best = NULL, *name;
	size_t lead = 0;
	json_t *node;

	json_object_foreach (nodes, name, node) {
		json_t *differs;

		if (!field_is(node, "state", SHARED_MOUNTED))
			continue;
		if (!lead)
			best = name;
		differs = difference(node, json_object_get(nodes, best), best);
		lead = differs ? lead - 1 : lead + 1;
		json_decref(differs);
	}
	return best;
}

static json_t *trouble(const json_t *node)
{
	const char *why = shared_text(node, "why");
	const char *what = field_is(node, "state", SHARED_FAILED)   ? "not mounted" :
			   field_is(node, "state", SHARED_MOUNTING) ? "not mounted yet" :
			   field_is(node, "state", SHARED_HANGS)    ? "mounted, but not usable" :
								"not known";

	return json_sprintf("%s%s%s", what, *why ? ": " : "", why);
}

void drift_judge(json_t *nodes)
{
	const char *common = most_common(nodes), *name;
	json_t *node;

	json_object_foreach (nodes, name, node)
		json_object_set_new(node, "drift",
				    field_is(node, "state", SHARED_MOUNTED) ? difference(node, json_object_get(nodes, common), common) : trouble(node));
}

size_t drift_count(const json_t *shared, const char *state)
{
	const char *name;
	json_t *node;
	size_t nr = 0;

	json_object_foreach (json_object_get(shared, "nodes"), name, node)
		nr += field_is(node, "state", state);
	return nr;
}

static json_t *public_state(const json_t *node)
{
	const char *drift = field_is(node, "state", SHARED_MOUNTED) ? "differs from the other nodes; root sees how" : "not usable; root sees why";

	return json_pack("{s:s, s:s*}", "state", shared_text(node, "state"), "drift", *shared_text(node, "drift") ? drift : NULL);
}

/* It copies what may be seen, so that a field of a later version stays hidden. */
void drift_hide_private(json_t *all)
{
	const char *name, *node_name;
	json_t *shared, *node;

	json_object_foreach (all, name, shared) {
		const char *source = shared_text(shared, "source");
		json_t *nodes = json_object();

		json_object_foreach (json_object_get(shared, "nodes"), node_name, node)
			json_object_set_new(nodes, node_name, public_state(node));
		json_object_set_new(all, name,
				    json_pack("{s:o, s:n, s:n, s:n, s:o}", "source", json_sprintf("%.*s:(hidden)", (int)strcspn(source, ":"), source),
					      "options", "before", "after", "nodes", nodes));
	}
}

/* ---- asking ---- */

struct asking {
	const struct config *config;
	const struct summary *summary;
	json_t *answers; /* for each node: null before it is asked, then false, then its answer */
	struct digest {
		uint32_t value;
		bool is_asked;
		json_t *answer; /* borrowed */
	} *digests; /* common/by_id.h */
	size_t nr_digests;
	bool is_last_round;
};

/* NULL: the node has to answer for itself. */
static struct digest *digest_of(struct asking *a, size_t node)
{
	const struct summary_row *row = summary_find(a->summary, a->config->nodes[node].id);

	return row ? BY_ID_ADD(a->digests, a->nr_digests, (uint32_t)row->v[FIGURE_SHARED]) : NULL;
}

/* The first round asks one node for each digest, and the last one those whose digest is still unexplained. */
static uint32_t choose_node(void *ctx, size_t node)
{
	struct asking *a = ctx;
	struct digest *d = digest_of(a, node);

	if (a->config->nodes[node].state != NODE_UP || !json_is_null(json_array_get(a->answers, node)))
		return 0;
	if (d && d->answer)
		json_array_set_new(a->answers, node, json_deep_copy(d->answer));
	if (d && (d->answer || (d->is_asked && !a->is_last_round)))
		return 0;
	if (d)
		d->is_asked = true;
	json_array_set_new(a->answers, node, json_false());
	return ASK_MS;
}

static void take_answer(void *ctx, size_t node, const void *rep_)
{
	const struct msg_shared_states_rep *rep = rep_;
	json_t *answer = json_loadb((const char *)rep->json.p, rep->json.len, 0, NULL);
	struct asking *a = ctx;
	struct digest *d = digest_of(a, node);

	if (json_array_set_new(a->answers, node, answer) == 0 && d && d->value == shared_states_digest(answer))
		d->answer = answer;
}

static json_t *state_on(const json_t *answer, uint32_t fs)
{
	char id[16];

	snprintf(id, sizeof(id), "%u", fs);
	if (!json_is_object(answer))
		return json_pack("{s:s, s:s}", "state", DRIFT_UNKNOWN, "why", "the node does not answer");
	if (!json_is_object(json_object_get(answer, id)))
		return json_pack("{s:s, s:s}", "state", SHARED_MOUNTING, "why", "");
	return json_incref(json_object_get(answer, id));
}

static json_t *describe(const struct config *c, const struct config_shared *s, const json_t *answers)
{
	json_t *nodes = json_object();

	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].state == NODE_UP)
			json_object_set_new(nodes, c->nodes[i].name, state_on(json_array_get(answers, i), s->fs));
	drift_judge(nodes);
	return json_pack("{s:s, s:s, s:s, s:s, s:o}", "source", s->source, "options", s->options, "before", s->before, "after", s->after,
			 "nodes", nodes);
}

json_t *drift_ask(const struct cli_node *n, const struct config *c)
{
	return drift_ask_few(n, c, &(struct summary){ 0 });
}

json_t *drift_ask_few(const struct cli_node *n, const struct config *c, const struct summary *summary)
{
	struct asking a = { c, summary, json_array() };
	struct cli_round round = { .port_offset = PORT_FILES, .type = MSG_shared_states, .req = &(struct msg_shared_states_req){},
				   .timeout_ms = ASK_MS, .connect_ms = choose_node, .answered = take_answer, .ctx = &a };
	json_t *all = json_object();

	for (size_t i = 0; i < c->nr_nodes; i++)
		json_array_append_new(a.answers, json_null());
	if (c->nr_shared)
		cli_ask_round(n, c, &round);
	a.is_last_round = true;
	if (a.nr_digests)
		cli_ask_round(n, c, &round);
	for (size_t i = 0; i < c->nr_shared; i++)
		json_object_set_new(all, config_fs_by_id(c, c->shared[i].fs)->name, describe(c, &c->shared[i], a.answers));
	json_decref(a.answers);
	free(a.digests);
	return all;
}

/* ---- printing ---- */

void drift_print(const char *name, const json_t *shared, size_t max)
{
	const char *node_name;
	char buf[4096];
	json_t *node;
	size_t nr = 0;

	json_object_foreach (json_object_get(shared, "nodes"), node_name, node) {
		if (!*shared_text(node, "drift") || nr++ >= max)
			continue;
		printf("DRIFT: %s on %s: %s\n", name, node_name, escape_name(shared_text(node, "drift"), buf, sizeof(buf)));
	}
	if (nr > max)
		printf("DRIFT: %s on %zu more nodes\n", name, nr - max);
}

void drift_print_all(const json_t *all, size_t max_nodes)
{
	char count[48], buf[2048];
	const char *name;
	json_t *shared;

	if (json_object_size(all))
		printf("\n%-16s %-16s %s\n", "SHARED", "MOUNTED ON", "SOURCE");
	json_object_foreach ((json_t *)all, name, shared) {
		snprintf(count, sizeof(count), "%zu of %zu nodes", drift_count(shared, SHARED_MOUNTED),
			 json_object_size(json_object_get(shared, "nodes")));
		printf("%-16s %-16s %s\n", name, count, escape_name(shared_text(shared, "source"), buf, sizeof(buf)));
	}
	json_object_foreach ((json_t *)all, name, shared)
		drift_print(name, shared, max_nodes);
}
