/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs balance, policy. cluster/lease/balance.h decides. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "common/cleanup.h"
#include "common/clock.h"

/* A new leader, or a new server, has been heard within so long. */
enum { HEARD_MS = 2500 };

struct plan {
	struct balance_move *moves;
	size_t nr;
};

static bool all_were_heard(const struct cli_node *n, const struct usages *all)
{
	for (const struct config_fs *fs = n->config->fs; fs < n->config->fs + n->config->nr_fs; fs++)
		if (node_is_up(n->config, fs->server) && !usages_find(all, fs->id, fs->server))
			return false;
	return true;
}

static int make_plan(const struct cli_node *n, struct plan *p)
{
	struct usages all;
	int r = fs_ask_usages(n, &all);

	for (uint64_t end_ms = monotonic_ms() + HEARD_MS; !all_were_heard(n, &all) && monotonic_ms() < end_ms;) {
		free(all.v);
		fs_pause();
		r = fs_ask_usages(n, &all);
	}
	if (!r)
		r = p->moves ? balance_plan(n->config, &all, p->moves, n->config->nr_fs) : -ENOMEM;
	free(all.v);
	p->nr = r < 0 ? 0 : (size_t)r;
	return r;
}

static const char *what_moves(const struct balance_move *m)
{
	return m->why == BALANCE_DISK ? "copy" : "server";
}

static void print_json(const struct cli_node *n, const struct plan *p)
{
	static const char *const whys[] = { [BALANCE_DISK] = "disk", [BALANCE_LOCALITY] = "locality", [BALANCE_LOAD] = "load" };
	json_t *list = json_array();

	for (const struct balance_move *m = p->moves; m < p->moves + p->nr; m++)
		json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "filesystem", config_fs_by_id(n->config, m->fs)->name, "moves",
						      what_moves(m), "from", fs_node_name(n, m->from), "to", fs_node_name(n, m->to), "by", whys[m->why],
						      "reason", m->reason));
	cli_print_json(list);
}

static void print_words(const struct cli_node *n, const struct plan *p, bool applies)
{
	const struct config_fs *unsettled = balance_unsettled(n->config);

	for (const struct balance_move *m = p->moves; m < p->moves + p->nr; m++)
		printf("%s: %s from %s to %s. %s\n", config_fs_by_id(n->config, m->fs)->name, what_moves(m), fs_node_name(n, m->from),
		       fs_node_name(n, m->to), m->reason);
	if (!p->nr)
		printf("No move would spread the filesystems better.\n");
	if (unsettled)
		printf("Filesystems that lack a replica or are being moved, such as %s, are left "
		       "where they are: see cfs fs list.\n", unsettled->name);
	if (p->nr && !applies)
		printf("cfs fs balance --apply makes %s.\n", p->nr == 1 ? "this move" : "these moves");
	fflush(stdout);
}

static int make_move(const struct cli_node *n, const struct balance_move *m)
{
	if (m->why == BALANCE_DISK)
		return cli_order(n, CMD_fs_place, &(struct cmd_fs_place){ m->fs, m->to, m->from });
	return cli_ask_files(n, MSG_fs_want, &(struct msg_fs_want_req){ .fs = m->fs, .node = m->to }, FS_WANT_MS, NULL);
}

static bool is_moving(const struct placement *where, const struct config_fs *fs, const void *ctx)
{
	const struct plan *p = ctx;

	for (size_t i = 0; i < p->nr; i++)
		if (p->moves[i].fs == fs->id)
			return !placement_is_settled(where, fs);
	return false;
}

int fs_balance(struct cli_node *n, const struct fs_args *a)
{
	_cleanup_free_ struct balance_move *moves = calloc(n->config->nr_fs, sizeof(*moves));
	struct plan p = { moves };
	int r = make_plan(n, &p);

	if (r >= 0 && a->json)
		print_json(n, &p);
	else if (r >= 0)
		print_words(n, &p, a->apply);
	for (size_t i = 0; a->apply && r >= 0 && i < p.nr; i++)
		r = make_move(n, &moves[i]);
	if (r < 0) {
		cli_explain("fs", n, r);
		return 1;
	}
	if (!a->apply || !p.nr || a->no_wait || a->json)
		return 0;
	fs_wait(n, &(struct fs_wait){ is_moving, &p });
	printf("All moves are complete.\n");
	return 0;
}

int fs_policy(struct cli_node *n, const struct fs_args *a)
{
	bool is_auto = a->nr_words ? !strcmp(a->words[0], "auto") : n->config->auto_balance;
	int r = a->nr_words ? cli_order(n, CMD_auto_balance, &(struct cmd_auto_balance){ is_auto }) : 0;

	if (r < 0)
		cli_explain("fs", n, r);
	else if (a->json)
		cli_print_json(json_pack("{s:s}", "policy", is_auto ? "auto" : "manual"));
	else if (is_auto)
		printf("auto: the cluster makes a move once cfs fs balance has proposed it for a minute, unless a replica is missing\n");
	else
		printf("manual: filesystems are balanced only when you run cfs fs balance --apply\n");
	return r < 0;
}
