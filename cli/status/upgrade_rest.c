/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/status/upgrade_rest.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/reach.h"
#include "common/escape.h"

enum { ANSWER_MS = 1000 };

/* A node that never ran cfsd only mounts. Any other must have answered. */
static unsigned available_level(const struct versions *v)
{
	unsigned lowest = LEVEL_NEWEST, nr_answers = 0;

	for (size_t i = 0; i < v->config->nr_nodes; i++) {
		unsigned level = v->nodes[i].level;

		if (!level && v->config->nodes[i].state == NODE_NEVERUP)
			continue;
		nr_answers++;
		if (level < lowest)
			lowest = level;
	}
	return nr_answers && lowest > v->config->level ? lowest : 0;
}

struct asking {
	const struct versions *v;
	struct old_program *mounts;
	size_t nr_mounts;
	int err;
};

static bool is_server(const struct config *c, size_t node)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].server == c->nodes[node].id)
			return true;
	return false;
}

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;
	const struct config *c = a->v->config;

	return is_server(c, node) && a->v->nodes[node].level >= c->level ? ANSWER_MS : 0;
}

static void answered(void *ctx, size_t node, const void *reply)
{
	const struct msg_outdated_mounts_get_rep *rep = reply;
	struct asking *a = ctx;

	(void)node;
	if (!a->err)
		a->err = old_programs_unpack(&rep->mounts, &a->mounts, &a->nr_mounts);
}

static int compare_mounts(const void *left, const void *right)
{
	const struct old_program *a = left, *b = right;

	if (a->node != b->node)
		return a->node < b->node ? -1 : 1;
	return strcmp(a->subject, b->subject) ?: (a->pid > b->pid) - (a->pid < b->pid);
}

/* While a filesystem moves, two servers can know the same mount. */
static json_t *list_mounts(struct asking *a)
{
	const struct config *c = a->v->config;
	char path[ESCAPE_SIZE(sizeof(a->mounts->subject))];
	json_t *list = json_array();

	if (a->nr_mounts)
		qsort(a->mounts, a->nr_mounts, sizeof(*a->mounts), compare_mounts);
	for (size_t i = 0; i < a->nr_mounts; i++) {
		const struct old_program *m = &a->mounts[i];
		const struct config_node *node = config_node_by_id(c, m->node);

		if (!node || m->level >= c->level || (i && !compare_mounts(m - 1, m)))
			continue;
		json_array_append_new(list, json_pack("{s:s, s:s, s:I}", "node", node->name, "path",
						      escape_name(m->subject, path, sizeof(path)),
						      "pid", (json_int_t)m->pid));
	}
	return list;
}

int upgrade_rest_ask(const struct cli_node *n, const struct versions *v, struct upgrade_rest *rest)
{
	const struct config *c = v->config;
	struct asking a = { v };
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .type = MSG_outdated_mounts_get,
					 .req = &(struct msg_outdated_mounts_get_req){},
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .answered = answered,
					 .ctx = &a };
	int r;

	*rest = (struct upgrade_rest){ c->level, available_level(v) };
	if (c->level == LEVEL_FIRST)
		return 0;
	r = cli_ask_round(n, c, &round);
	rest->mounts = list_mounts(&a);
	free(a.mounts);
	return r < 0 ? r : a.err;
}

void upgrade_rest_release(struct upgrade_rest *rest)
{
	json_decref(rest->mounts);
	rest->mounts = NULL;
}

void upgrade_rest_print(const struct upgrade_rest *rest, size_t max_mounts)
{
	size_t nr = json_array_size(rest->mounts);

	if (rest->available_level) {
		printf("\nLEVEL: the cluster can be raised from level %u to %u, which turns on "
		       "newer "
		       "features and shuts out older versions. Run cfs upgrade",
		       rest->level, rest->available_level);
		if (rest->available_level < LEVEL_NEWEST)
			printf(" --level %u", rest->available_level);
		puts(".");
	}
	if (nr)
		puts("\nMOUNT AGAIN: these mounts were made before the level was raised, and do "
		     "not "
		     "evaluate ACLs. Unmount each, and mount it again:");
	for (size_t i = 0; i < nr && i < max_mounts; i++) {
		const json_t *mount = json_array_get(rest->mounts, i);

		printf("  %s: %s\n", field_text(mount, "node"), field_text(mount, "path"));
	}
	if (nr > max_mounts)
		printf("  and %zu more: see cfs status --all\n", nr - max_mounts);
}

void upgrade_rest_add_json(const struct upgrade_rest *rest, json_t *all)
{
	json_object_set_new(all, "available_level",
			    rest->available_level ? json_integer(rest->available_level) :
						    json_null());
	json_object_set_new(all, "outdated_mounts",
			    rest->mounts ? json_incref(rest->mounts) : json_array());
}
