/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs fs: filesystems, and which node serves one. The wish for another is in the configuration: the command only shows how it
 * is fulfilled, and may be ended.
 */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/args.h"
#include "cli/ask.h"
#include "cli/cmd.h"
#include "common/cleanup.h"

enum { ASK_MS = 4000, WANT_MS = 6000, LOOK_MS = 50, STAT_MS = 1000, SHOW_MS = 1000 };

struct args {
	const char *words[3];
	unsigned nr_words;
	bool json, cancel;
};

/* ---- questions ---- */

/* The configuration as it is now, into N. 0 or -errno. */
static int refresh(struct cli_node *n)
{
	int r = cli_ask_config(n, ASK_MS, &n->config, NULL);

	return r < 0 ? r : r ? 0 : -EHOSTUNREACH;
}

/* What NODE knows of the filesystem; NULL: it does not answer. free() it. */
static struct msg_fs_stat_rep *ask_stat(const struct cli_node *n, uint32_t node, uint32_t fs)
{
	const struct config_node *cn = config_node_by_id(n->config, node);
	struct once_peer peer;
	void *rep = NULL;

	if (!cn)
		return NULL;
	peer = cli_peer(cn, PORT_FILES);
	if (once_call(&peer, 1, &n->self, n->tls, MSG_fs_stat, &(struct msg_fs_stat_req){ fs }, STAT_MS, &rep) < 0)
		return NULL;
	return rep;
}

static const char *name_of(const struct cli_node *n, uint32_t id)
{
	const struct config_node *cn = config_node_by_id(n->config, id);

	return cn ? cn->name : "-";
}

static const char *size_text(uint64_t bytes, char buf[16])
{
	static const char units[] = "KMGTP";
	double v = (double)bytes / 1024;
	size_t u = 0;

	for (; v >= 1024 && units[u + 1]; u++)
		v /= 1024;
	snprintf(buf, 16, "%.1f %ciB", v, units[u]);
	return buf;
}

/* ---- list ---- */

static json_t *names(const struct cli_node *n, const uint32_t *ids, size_t nr)
{
	json_t *a = json_array();

	for (size_t i = 0; i < nr; i++)
		json_array_append_new(a, json_string(name_of(n, ids[i])));
	return a;
}

static json_t *fs_json(const struct cli_node *n, const struct config_fs *fs, const struct msg_fs_stat_rep *st)
{
	json_t *o = json_pack("{s:s, s:s, s:s?, s:o, s:s?, s:I}", "name", fs->name, "path", fs->path, "server",
			      fs->server ? name_of(n, fs->server) : NULL, "in_sync", names(n, fs->in_sync, fs->nr_in_sync),
			      "wanted", fs->want ? name_of(n, fs->want) : NULL, "epoch", (json_int_t)fs->epoch);

	if (st) {
		json_object_set_new(o, "used", json_integer((json_int_t)st->used));
		json_object_set_new(o, "size", json_integer((json_int_t)st->size));
		json_object_set_new(o, "status", json_string(st->status));
	}
	return o;
}

static void fs_line(const struct cli_node *n, const struct config_fs *fs, const struct msg_fs_stat_rep *st)
{
	char in_sync[512] = "", used[16] = "-", size[16] = "-";
	size_t len = 0;

	for (size_t i = 0; i < fs->nr_in_sync && len < sizeof(in_sync); i++)
		len += (size_t)snprintf(in_sync + len, sizeof(in_sync) - len, "%s%s", i ? "," : "", name_of(n, fs->in_sync[i]));
	if (st) {
		size_text(st->used, used);
		size_text(st->size, size);
	}
	printf("%-10s %-10s %-10s %-18s %-8s %9s %9s\n", fs->name, fs->path, name_of(n, fs->server), in_sync,
	       name_of(n, fs->want), used, size);
}

static int list(struct cli_node *n, const struct args *a)
{
	json_t *all = json_array();

	if (!a->json)
		printf("%-10s %-10s %-10s %-18s %-8s %9s %9s\n", "NAME", "PATH", "SERVER", "IN-SYNC", "WANTED", "USED", "SIZE");
	for (size_t i = 0; i < n->config->nr_fs; i++) {
		const struct config_fs *fs = &n->config->fs[i];
		_cleanup_free_ struct msg_fs_stat_rep *st = ask_stat(n, fs->server, fs->id);

		if (a->json)
			json_array_append_new(all, fs_json(n, fs, st));
		else
			fs_line(n, fs, st);
	}
	if (a->json) {
		json_dumpf(all, stdout, JSON_INDENT(1));
		puts("");
	}
	json_decref(all);
	return 0;
}

/* ---- move ---- */

static int refused(const struct cli_node *n, const struct config_fs *fs, const char *node, int err)
{
	if (err == -EHOSTDOWN)
		fprintf(stderr, "cfs fs: %s is down: %s stays on %s\n", node, fs->name, name_of(n, fs->server));
	else
		cli_explain("fs", n, err);
	return 1;
}

/* What has to happen before it serves. */
static void announce(const struct cli_node *n, const struct config_fs *fs, const char *node)
{
	const struct config_node *to = config_node_by_name(n->config, node);

	if (config_fs_in_sync(fs, to->id))
		printf("%s: %s has a copy in sync; moving from %s\n", fs->name, node, name_of(n, fs->server));
	else
		printf("%s: %s has no copy in sync: making one (^C leaves it going; cfs fs move %s --cancel ends it)\n", fs->name,
		       node, fs->name);
	fflush(stdout);
}

/* A line when something has changed. */
static void show_progress(const struct cli_node *n, const struct config_fs *fs)
{
	_cleanup_free_ struct msg_fs_stat_rep *there = ask_stat(n, fs->want, fs->id), *here = ask_stat(n, fs->server, fs->id);
	static char last[600];
	char line[600] = "", copied[16];

	if (here && there && there->copied)
		snprintf(line, sizeof(line), "%.500s: %s copied", here->status, size_text(there->copied, copied));
	else if (here)
		snprintf(line, sizeof(line), "%.500s", here->status);
	if (!*line || !strcmp(line, last))
		return;
	strcpy(last, line);
	printf("%s: %s\n", fs->name, line);
	fflush(stdout);
}

static void report(const struct cli_node *n, const struct config_fs *fs, uint32_t was)
{
	_cleanup_free_ struct msg_fs_stat_rep *st = was == fs->server ? NULL : ask_stat(n, was, fs->id);

	if (st && st->pause_ms)
		printf("%s is served by %s (nobody was served for %u ms)\n", fs->name, name_of(n, fs->server), st->pause_ms);
	else
		printf("%s is served by %s\n", fs->name, name_of(n, fs->server));
}

static int follow(struct cli_node *n, uint32_t id, uint32_t node)
{
	const struct config_fs *fs = config_fs_by_id(n->config, id);
	uint32_t was = fs->server;

	for (unsigned ms = 0;; ms += LOOK_MS) {
		int r = refresh(n);

		fs = r < 0 ? NULL : config_fs_by_id(n->config, id);
		if (fs && fs->server == node) {
			report(n, fs, was);
			return 0;
		}
		if (fs && fs->want != node) {
			fprintf(stderr, "cfs fs: something else was wanted meanwhile: %s stays on %s\n", fs->name,
				name_of(n, fs->server));
			return 1;
		}
		if (fs && ms % SHOW_MS == SHOW_MS - LOOK_MS)
			show_progress(n, fs);
		nanosleep(&(struct timespec){ 0, LOOK_MS * 1000000L }, NULL);
	}
}

static int move(struct cli_node *n, const struct args *a)
{
	const struct config_fs *fs = config_fs_by_name(n->config, a->words[1]);
	const struct config_node *to = a->cancel ? NULL : cli_node_find("fs", n, a->words[2]);
	struct msg_fs_want_req req = { 0 };
	int r;

	if (!fs)
		fprintf(stderr, "cfs fs: there is no filesystem %s; cfs fs list has their names\n", a->words[1]);
	if (!fs || (!a->cancel && !to))
		return 1;
	req.fs = fs->id;
	req.node = to ? to->id : 0;
	if (to && to->state != NODE_UP)
		return refused(n, fs, to->name, -EHOSTDOWN);
	if (to && fs->server != to->id)
		announce(n, fs, to->name);
	r = cli_ask_files(n, MSG_fs_want, &req, WANT_MS, NULL);
	if (r < 0)
		return refused(n, fs, to ? to->name : "", r);
	if (to)
		return follow(n, fs->id, to->id);
	printf("%s stays on %s\n", fs->name, name_of(n, fs->server));
	return 0;
}

/* ---- words ---- */

static bool is_right(const struct args *a)
{
	if (!a->nr_words)
		return false;
	if (!strcmp(a->words[0], "list"))
		return a->nr_words == 1 && !a->cancel;
	return !strcmp(a->words[0], "move") && a->nr_words == (a->cancel ? 2 : 3) && !a->json;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'j':
		a->json = true;
		return 0;
	case 'c':
		a->cancel = true;
		return 0;
	case ARGP_KEY_ARG:
		if (a->nr_words == 3)
			argp_error(state, "%s is too much", arg);
		a->words[a->nr_words++] = arg;
		return 0;
	case ARGP_KEY_END:
		if (!is_right(a))
			argp_error(state, "it is list, move NAME NODE or move NAME --cancel");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

int cmd_fs(int argc, char **argv)
{
	static const struct argp_option options[] = {
		{ "json", 'j', NULL, 0, "list: as JSON", 0 },
		{ "cancel", 'c', NULL, 0, "move: whichever node was wanted, it is no more", 0 },
		{ 0 },
	};
	struct args a = { 0 };
	struct cli_node n;
	int r;

	cli_parse(argc, argv, options, parse, "list\nmove NAME NODE\nmove NAME --cancel",
		  "Lists the filesystems, or makes another node serve one while it is in use.\v"
		  "A node without a copy gets one first. Once asked for, a move goes on without this command, until it is done or "
		  "cancelled.",
		  &a);
	if (cli_node_load("fs", &n) < 0)
		return 1;
	r = refresh(&n);
	if (r < 0) {
		cli_explain("fs", &n, r);
		r = 1;
	} else {
		r = strcmp(a.words[0], "list") ? move(&n, &a) : list(&n, &a);
	}
	cli_node_release(&n);
	return r;
}
