/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cluster/token_admin.h"

#include <errno.h>
#include <string.h>

#include "cli/cluster/token_input.h"
#include "cli/lib/ask.h"
#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { ID_BYTES = 6, ID_SIZE = 2 * ID_BYTES + 1 };

/* The start of the secret's hash, which is no secret. */
static const char *id_of(const struct config_token *t, char buf[ID_SIZE])
{
	for (size_t i = 0; i < ID_BYTES; i++)
		snprintf(buf + 2 * i, 3, "%02x", t->sha256[i]);
	return buf;
}

static json_t *token_json(const struct config *c, const struct config_token *t)
{
	char id[ID_SIZE];

	return json_pack("{s:s, s:i, s:i, s:I}", "id", id_of(t, id), "uses", (int)(t->uses ?: 1),
			 "used", (int)t->nr_used, "seconds", (json_int_t)(t->expires - c->clock));
}

static void print_heading(void)
{
	printf("%-12s %6s %6s  %s\n", "ID", "USES", "USED", "EXPIRES IN");
}

static void print_token(const struct config *c, const struct config_token *t)
{
	char id[ID_SIZE], time[UNITS_LEN];

	printf("%-12s %6u %6u  %s\n", id_of(t, id), t->uses ?: 1, t->nr_used,
	       units_time(t->expires - c->clock, time));
}

int token_list(const struct cli_node *n, bool as_json)
{
	const struct config *c = n->config;
	json_auto_t *list = json_array();

	if (!as_json)
		print_heading();
	for (const struct config_token *t = c->tokens; t < c->tokens + c->nr_tokens; t++) {
		if (!config_token_is_valid(t, c->clock))
			continue;
		if (as_json)
			json_array_append_new(list, token_json(c, t));
		else
			print_token(c, t);
	}
	if (as_json)
		cli_print_json(TAKE_PTR(list));
	return 0;
}

/* 0, or -errno with the reason on stderr. */
static int find_hash(const struct config *c, const char *which, uint8_t ret_sha256[32])
{
	char id[ID_SIZE], text[TOKEN_INPUT_MAX];
	struct join_token token;
	int r;

	for (const struct config_token *t = c->tokens; t < c->tokens + c->nr_tokens; t++) {
		if (input_is(input_of(which), id_of(t, id))) {
			memcpy(ret_sha256, t->sha256, sizeof(t->sha256));
			return 0;
		}
	}
	if (strcmp(which, "-") != 0 && strlen(which) <= TOKEN_SECRET_LEN) {
		print_error("cfs token: no token has the id '%s': see cfs token list\n", which);
		return -ENOENT;
	}
	r = token_input_get("token", which, text, &token);
	if (!r)
		join_token_hash(token.secret, sizeof(token.secret), ret_sha256);
	return r;
}

int token_show(const struct cli_node *n, const char *which, bool as_json)
{
	const struct config *c = n->config;
	uint8_t sha256[32];

	if (find_hash(c, which, sha256) < 0)
		return 1;
	for (const struct config_token *t = c->tokens; t < c->tokens + c->nr_tokens; t++) {
		if (memcmp(t->sha256, sha256, sizeof(sha256)) != 0 ||
		    !config_token_is_valid(t, c->clock))
			continue;
		if (as_json) {
			cli_print_json(token_json(c, t));
		} else {
			print_heading();
			print_token(c, t);
		}
		return 0;
	}
	print_error("cfs token: this token admits no machine to cluster %s: see cfs token list\n",
		    n->id.cluster_name);
	return 1;
}

int token_revoke(const struct cli_node *n, const char *which)
{
	bool all = input_is(input_of(which), "all");
	uint8_t sha256[32] = { 0 };
	struct cmd_token_revoke cmd = { { sha256, all ? 0 : sizeof(sha256) } };
	int r;

	if (!all && find_hash(n->config, which, sha256) < 0)
		return 1;
	r = cli_order(n, CMD_token_revoke, &cmd);
	if (r == -ENOENT)
		print_error("cfs token: cluster %s does not know this token, so it admits no "
			    "machine here: see cfs token list\n",
			    n->id.cluster_name);
	else if (r < 0)
		cli_explain("token", n, r);
	else
		printf("%s revoked. Nodes that have joined remain in the cluster.\n",
		       all ? "All tokens are" : "The token is");
	return r < 0;
}
