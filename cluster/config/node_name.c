/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/node_name.h"

#include <stdio.h>
#include <strings.h>

#include "common/input.h"

enum { SHOWN_MAX = 255 };

/* The ranks of a match; the highest wins. */
enum {
	RANK_NONE,
	RANK_WITHOUT_DOMAIN,
	RANK_WITH_DOMAIN, /* plus twice the name's length, plus 1 if its case is right */
	RANK_OTHER_CASE = RANK_WITH_DOMAIN + 2 * CONFIG_NAME_MAX,
	RANK_ID,
	RANK_EXACT,
};

/* Whether FULL is HOST, a dot and perhaps more. */
static bool adds_domain(struct text full, struct text host)
{
	size_t len = text_len(host);

	return len && text_len(full) > len && full.p[len] == '.' &&
	       !strncasecmp(full.p, host.p, len);
}

/* A list of names must not pass for its first name with a long domain. */
static bool is_one_item(struct text t)
{
	struct text item;

	return input_item(&t, &item) && !text_len(t);
}

static size_t rank(const struct config_node *n, struct text word)
{
	struct text name = input_of(n->name);
	uint64_t id;

	if (text_is(word, n->name))
		return RANK_EXACT;
	if (input_number(word, 0, UINT32_MAX, &id) == 0)
		return id == n->id ? RANK_ID : RANK_NONE;
	if (input_is(word, n->name))
		return RANK_OTHER_CASE;
	if (adds_domain(word, name) && is_one_item(word))
		return RANK_WITH_DOMAIN + 2 * text_len(name) +
		       !memcmp(word.p, name.p, text_len(name));
	return adds_domain(name, word) ? RANK_WITHOUT_DOMAIN : RANK_NONE;
}

struct matches {
	const struct config_node *best, *rival; /* rival matches as well as best */
};

static struct matches match(const struct config *c, struct text word)
{
	struct matches m = { 0 };
	size_t highest = RANK_NONE;

	if (!input_line(word, &word))
		return m;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		size_t r = rank(&c->nodes[i], word);

		if (r > highest) {
			m = (struct matches){ .best = &c->nodes[i] };
			highest = r;
		} else if (m.best && r == highest) {
			m.rival = &c->nodes[i];
		}
	}
	return m;
}

const struct config_node *node_name_find(const struct config *c, struct text word)
{
	struct matches m = match(c, word);

	return m.rival ? NULL : m.best;
}

const struct config_node *config_node_called(const struct config *c, const char *word)
{
	return node_name_find(c, input_of(word));
}

const char *node_name_explain(const struct config *c, struct text word,
			      char ret_why[NODE_NAME_WHY_MAX])
{
	struct matches m = match(c, word);
	struct text shown = input_trim(word);
	int len = text_len(shown) < SHOWN_MAX ? (int)text_len(shown) : SHOWN_MAX;

	if (m.best && m.rival)
		snprintf(ret_why, NODE_NAME_WHY_MAX, "%.*s can mean %s or %s; give the exact name",
			 len, shown.p, m.best->name, m.rival->name);
	else if (len)
		snprintf(ret_why, NODE_NAME_WHY_MAX,
			 "there is no node %.*s; cfs status lists the nodes", len, shown.p);
	else
		snprintf(ret_why, NODE_NAME_WHY_MAX,
			 "the node's name is empty; cfs status lists the nodes");
	return ret_why;
}

const char *node_name_target(const struct config *c, struct text word)
{
	const struct config_node *n = node_name_find(c, word);

	/* A node can be called Home. */
	if (input_is(word, "home") && !(n && text_is(input_trim(word), n->name)))
		return "home";
	if (n)
		return n->name;
	return node_name_is_best(c, word) ? "best" : NULL;
}

bool node_name_is_best(const struct config *c, struct text word)
{
	return input_is(word, "best") && !match(c, word).best;
}

bool node_name_clashes(const struct config *c, const char *name)
{
	bool has_twin = false;

	for (size_t i = 0; i < c->nr_nodes; i++)
		has_twin |= !strcasecmp(c->nodes[i].name, name);
	return has_twin && !config_node_by_name(c, name);
}
