/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs fs: filesystems, and which node serves one. The wish for another is in the configuration: the command only shows how it
 * is fulfilled, and may be ended.
 */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/args.h"
#include "cli/ask.h"
#include "cli/cmd.h"
#include "cli/mounted.h"
#include "cli/printable.h"
#include "cli/units.h"
#include "cluster/junction.h"
#include "common/cleanup.h"

enum { ASK_MS = 4000, WANT_MS = 6000, LOOK_MS = 50, STAT_MS = 1000, SHOW_MS = 1000, COPIES_MS = 10000, OWNERS_MS = 30000 };

struct args {
	const char *words[3], *at, *server;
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

/* The one that the words name; NULL after saying that there is none. */
static const struct config_fs *find_fs(const struct cli_node *n, const struct args *a)
{
	const struct config_fs *fs = config_fs_by_name(n->config, a->words[1]);

	if (!fs)
		fprintf(stderr, "cfs fs: there is no filesystem %s; cfs fs list has their names\n", a->words[1]);
	return fs;
}

/* ---- list ---- */

static json_t *names(const struct cli_node *n, const uint32_t *ids, size_t nr)
{
	json_t *a = json_array();

	for (size_t i = 0; i < nr; i++)
		json_array_append_new(a, json_string(name_of(n, ids[i])));
	return a;
}

static const char *ack_of(const struct config_fs *fs)
{
	return fs->ack_copies ? "copies" : "node";
}

static json_t *fs_json(const struct cli_node *n, const struct config_fs *fs, const char *path, const struct msg_fs_stat_rep *st)
{
	json_t *o = json_pack("{s:s, s:o?, s:s?, s:o, s:s?, s:s, s:I}", "name", fs->name, "path", json_string(path), "server",
			      fs->server ? name_of(n, fs->server) : NULL, "in_sync", names(n, fs->in_sync, fs->nr_in_sync),
			      "wanted", fs->want ? name_of(n, fs->want) : NULL, "ack", ack_of(fs), "epoch", (json_int_t)fs->epoch);

	if (st) {
		json_object_set_new(o, "used", json_integer((json_int_t)st->used));
		json_object_set_new(o, "size", json_integer((json_int_t)st->size));
		json_object_set_new(o, "status", json_string(st->status));
	}
	return o;
}

static void fs_line(const struct cli_node *n, const struct config_fs *fs, const char *path, const struct msg_fs_stat_rep *st)
{
	char in_sync[512] = "", used[UNITS_LEN] = "-", size[UNITS_LEN] = "-";
	size_t len = 0;

	for (size_t i = 0; i < fs->nr_in_sync && len < sizeof(in_sync); i++)
		len += (size_t)snprintf(in_sync + len, sizeof(in_sync) - len, "%s%s", i ? "," : "", name_of(n, fs->in_sync[i]));
	if (st) {
		units_size(st->used, used);
		units_size(st->size, size);
	}
	printf("%-10s %-20s %-10s %-18s %-8s %-6s %9s %9s\n", fs->name, path ? path : "-", name_of(n, fs->server), in_sync,
	       name_of(n, fs->want), ack_of(fs), used, size);
}

static int list(struct cli_node *n, const struct args *a)
{
	json_t *all = json_array();

	if (!a->json)
		printf("%-10s %-20s %-10s %-18s %-8s %-6s %9s %9s\n", "NAME", "PATH", "SERVER", "IN-SYNC", "WANTED", "ACK", "DISK-USED",
		       "DISK-SIZE");
	for (size_t i = 0; i < n->config->nr_fs; i++) {
		const struct config_fs *fs = &n->config->fs[i];
		_cleanup_free_ struct msg_fs_stat_rep *st = ask_stat(n, fs->server, fs->id);
		char raw[PATH_MAX], buf[4 * PATH_MAX];
		const char *path = fs->id == JUNCTION_ROOT_FS ? "/" : mounted_path(fs->name, raw) ? NULL : printable(raw, buf, sizeof(buf));

		if (a->json)
			json_array_append_new(all, fs_json(n, fs, path, st));
		else
			fs_line(n, fs, path, st);
	}
	if (a->json) {
		json_dumpf(all, stdout, JSON_INDENT(1));
		puts("");
	}
	json_decref(all);
	return 0;
}

/* ---- create: first in the configuration, then the junction. Each step can be repeated. ---- */

/* A name has to pass as a mount option, too. */
#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

struct place {
	int dir;
	char parent[CONFIG_NAME_MAX]; /* the filesystem that DIR is in */
	struct junction_ioctl junction;
};

/* -EALREADY: the filesystem is there. */
static int open_place(const struct cli_node *n, const struct args *a, struct place *p)
{
	const struct config_fs *fs = config_fs_by_name(n->config, a->words[1]);
	_cleanup_free_ char *head = strdup(a->at), *tail = strdup(a->at);
	const char *dir = dirname(head);
	int r = head && tail ? mounted_fs(dir, p->parent) : -ENOMEM;
	struct stat st;

	if (r < 0)
		return r;
	if (!memccpy(p->junction.name, basename(tail), 0, sizeof(p->junction.name)))
		return -ENAMETOOLONG;
	p->dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (p->dir < 0)
		return -errno;
	if (fstatat(p->dir, p->junction.name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : -errno;
	return fs && st.st_ino == junction_st_ino(fs->id, 1) ? -EALREADY : -EEXIST;
}

/* Of the nodes that are up and have room, the one that serves the fewest; NULL after saying that there is none. */
static const struct config_node *least_busy(const struct config *c)
{
	const struct config_node *best = NULL;
	size_t least = SIZE_MAX;

	for (const struct config_node *node = c->nodes; node < c->nodes + c->nr_nodes; node++) {
		size_t served = 0;

		for (size_t i = 0; i < c->nr_fs; i++)
			served += c->fs[i].server == node->id;
		if (node->state == NODE_UP && !node->disk_full && served < least) {
			best = node;
			least = served;
		}
	}
	if (!best)
		fprintf(stderr, "cfs fs: no node is up and has room for another filesystem: see cfs status\n");
	return best;
}

static void say_exists(const char *name)
{
	fprintf(stderr, "cfs fs: a filesystem %s exists already, for another place: see cfs fs list\n", name);
}

/* Its id, or 0 after saying why not. */
static uint32_t record(const struct cli_node *n, const struct args *a, const char *parent)
{
	const struct config_node *server = a->server ? cli_node_find("fs", n, a->server) : least_busy(n->config);
	const char *name = a->words[1];
	int r = -EINVAL;

	if (server && server->state != NODE_UP)
		fprintf(stderr, "cfs fs: %s is down and cannot serve %s: choose another node\n", server->name, name);
	if (!server || server->state != NODE_UP)
		return 0;
	if (*name && strlen(name) < CONFIG_NAME_MAX && !name[strspn(name, NAME_LETTERS)])
		r = cli_order(n, CMD_fs_make, &(struct cmd_fs_make){ name, parent, server->id, .copies = CONFIG_COPIES });
	if (r == -EEXIST)
		say_exists(name);
	else if (r == -EINVAL)
		fprintf(stderr, "cfs fs: a filesystem cannot be called \"%s\": use up to %d letters, digits, _ and, after the first, . and -\n",
			name, CONFIG_NAME_MAX - 1);
	else if (r == -ENOSPC)
		fprintf(stderr, "cfs fs: %s is one too many: a cluster has up to %u filesystems\n", name, CONFIG_FS_MAX);
	else if (r < 0)
		cli_explain("fs", n, r);
	return r < 0 ? 0 : (uint32_t)r;
}

/* Waits a moment for its copies, so that what is written to it next survives its server. */
static void report_made(struct cli_node *n, const struct args *a, uint32_t id)
{
	size_t wanted = 0;

	for (size_t i = 0; i < n->config->nr_nodes && wanted < CONFIG_COPIES; i++)
		wanted += n->config->nodes[i].state == NODE_UP;
	for (unsigned ms = 0; ms < COPIES_MS && refresh(n) == 0; ms += LOOK_MS) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);

		if (fs && fs->nr_in_sync >= wanted) {
			printf("%s is at %s, served by %s\n", fs->name, a->at, name_of(n, fs->server));
			return;
		}
		nanosleep(&(struct timespec){ 0, LOOK_MS * 1000000L }, NULL);
	}
	printf("%s is at %s, but does not have all its copies yet: see cfs fs list\n", a->words[1], a->at);
}

/* A command that is repeated succeeds, unless it wants another server. */
static int report_there(const struct cli_node *n, const struct args *a)
{
	const char *server = name_of(n, config_fs_by_name(n->config, a->words[1])->server);

	if (a->server && strcmp(a->server, server)) {
		fprintf(stderr, "cfs fs: %s is at %s already, and served by %s: cfs fs move changes that\n", a->words[1], a->at, server);
		return 1;
	}
	printf("%s is at %s already\n", a->words[1], a->at);
	return 0;
}

static int create(struct cli_node *n, const struct args *a)
{
	struct place p = { .dir = -1 };
	int r = open_place(n, a, &p);
	_cleanup_close_ int dir = p.dir;

	if (r == -EALREADY)
		return report_there(n, a);
	if (r == -EXDEV)
		fprintf(stderr, "cfs fs: %s is not in a filesystem of the cluster: name a place below /cluster, which must be mounted\n", a->at);
	else if (r < 0)
		fprintf(stderr, "cfs fs: %s: %s: the place must be a new name in a directory below /cluster\n", a->at, strerror(-r));
	if (r < 0)
		return 1;
	p.junction.fs = record(n, a, p.parent);
	if (!p.junction.fs)
		return 1;
	r = ioctl(dir, JUNCTION_IOCTL_MAKE, &p.junction) < 0 || fsync(dir) < 0 ? -errno : 0;
	if (r == -EALREADY)
		say_exists(a->words[1]);
	else if (r < 0)
		fprintf(stderr, "cfs fs: %s is made, but cannot appear at %s: %s. Repeat the command, with any place in filesystem %s\n",
			a->words[1], a->at, strerror(-r), p.parent);
	else
		report_made(n, a, p.junction.fs);
	return r < 0;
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
	char line[600] = "", copied[UNITS_LEN];

	if (here && there && there->copied)
		snprintf(line, sizeof(line), "%.500s: %s copied", here->status, units_size(there->copied, copied));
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
	const struct config_fs *fs = find_fs(n, a);
	const struct config_node *to = a->cancel ? NULL : cli_node_find("fs", n, a->words[2]);
	struct msg_fs_want_req req = { 0 };
	int r;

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

/* ---- set ---- */

static bool is_unowned(const struct cli_node *n, const struct config_fs *fs)
{
	const struct config_node *server = config_node_by_id(n->config, fs->server);
	struct once_peer peer;

	if (!server)
		return false;
	peer = cli_peer(server, PORT_FILES);
	return once_call(&peer, 1, &n->self, n->tls, MSG_fs_unowned, &(struct msg_fs_unowned_req){ fs->id, fs->epoch }, STAT_MS, NULL) == 0;
}

/* The server recalls what mounts own as soon as it has the new configuration. */
static bool wait_for_owners(struct cli_node *n, uint32_t id)
{
	for (uint64_t end_ns = uv_hrtime() + OWNERS_MS * UINT64_C(1000000); uv_hrtime() < end_ns; refresh(n)) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);

		if (fs && is_unowned(n, fs))
			return true;
		nanosleep(&(struct timespec){ 0, LOOK_MS * 1000000L }, NULL);
	}
	return false;
}

static int set(struct cli_node *n, const struct args *a)
{
	const struct config_fs *fs = find_fs(n, a);
	struct cmd_fs_set_ack req = { .fs = fs ? fs->id : 0, .copies = !strcmp(a->words[2], "ack=copies") };
	int r;

	if (!fs)
		return 1;
	r = cli_order(n, CMD_fs_set_ack, &req);
	if (r < 0) {
		cli_explain("fs", n, r);
		return 1;
	}
	if (req.copies && !wait_for_owners(n, req.fs)) {
		fprintf(stderr, "cfs fs: %s has ack=copies now, but its server has not said that all mounts keep to it: see cfs status, "
				"and repeat the command\n", a->words[1]);
		return 1;
	}
	printf("%s: %s\n", a->words[1], req.copies ? "every change is on all copies before its call returns" :
						    "changes may stay on their node for some milliseconds after their call");
	return 0;
}

/* ---- words ---- */

static void check_words(const struct args *a, const struct argp_state *state)
{
	const char *verb = a->nr_words ? a->words[0] : "";
	bool creates = !strcmp(verb, "create"), lists = !strcmp(verb, "list"), moves = !strcmp(verb, "move"), sets = !strcmp(verb, "set");

	if (!creates && !lists && !moves && !sets)
		argp_error(state, "%s%s: it is list, create, move or set", verb, *verb ? " is unknown" : "say what to do");
	if (!creates && (a->at || a->server))
		argp_error(state, "%s is for create, not for %s", a->at ? "--at" : "--server", verb);
	if (!lists && a->json)
		argp_error(state, "--json is for list, not for %s", verb);
	if (!moves && a->cancel)
		argp_error(state, "--cancel is for move, not for %s", verb);
	if (creates && a->nr_words > 2)
		argp_error(state, "%s is too much: create takes one name, and cfs fs set changes settings afterwards", a->words[2]);
	if (creates && (a->nr_words != 2 || !a->at || !*a->at))
		argp_error(state, "create needs a name and a place: create NAME --at /cluster/PATH");
	if (lists && a->nr_words != 1)
		argp_error(state, "%s is too much: list shows all filesystems", a->words[1]);
	if (moves && a->nr_words != (a->cancel ? 2 : 3))
		argp_error(state, "move needs a filesystem and either a node or --cancel: move NAME NODE");
	if (sets && a->nr_words != 3)
		argp_error(state, "set needs a filesystem and a setting: set NAME ack=copies, or ack=node");
	else if (sets && strcmp(a->words[2], "ack=copies") && strcmp(a->words[2], "ack=node"))
		argp_error(state, "%s cannot be set: it is ack=copies or ack=node", a->words[2]);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'j':
		a->json = true;
		return 0;
	case 'a':
		a->at = arg;
		return 0;
	case 'n':
		a->server = arg;
		return 0;
	case 'c':
		a->cancel = true;
		return 0;
	case ARGP_KEY_ARG:
		if (a->nr_words < 3)
			a->words[a->nr_words] = arg;
		a->nr_words++;
		return 0;
	case ARGP_KEY_END:
		check_words(a, state);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

int cmd_fs(int argc, char **argv)
{
	static const struct argp_option options[] = {
		{ "json", 'j', NULL, 0, "list: as JSON", 0 },
		{ "at", 'a', "PATH", 0, "create: where it appears, a new name below /cluster", 0 },
		{ "server", 'n', "NODE", 0, "create: who serves it (default: the node that serves the fewest)", 0 },
		{ "cancel", 'c', NULL, 0, "move: whichever node was wanted, it is no more", 0 },
		{ 0 },
	};
	struct args a = { 0 };
	struct cli_node n;
	int r;

	cli_parse(argc, argv, options, parse, "list\ncreate NAME --at PATH\nmove NAME NODE\nmove NAME --cancel\nset NAME ack=copies|node",
		  "Lists the filesystems, creates one, makes another node serve one while it is in use, or sets what one promises.\v"
		  "A node without a copy gets one first. Once asked for, a move goes on without this command, until it is done or "
		  "cancelled.\n\n"
		  "With ack=node, the default, the death of a node may cost the last milliseconds of what its own programs changed and did not "
		  "sync. With ack=copies every change is on all copies before its call returns, which is slower.",
		  &a);
	if (cli_node_load("fs", &n) < 0)
		return 1;
	r = refresh(&n);
	if (r < 0) {
		cli_explain("fs", &n, r);
		r = 1;
	} else {
		r = a.at ? create(&n, &a) : !strcmp(a.words[0], "list") ? list(&n, &a) : !strcmp(a.words[0], "set") ? set(&n, &a) : move(&n, &a);
	}
	cli_node_release(&n);
	return r;
}
