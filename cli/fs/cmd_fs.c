/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs: the words of its verbs, which are in fs_*.c. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cli/grammar/synopsis.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/fs/fs.h"
#include "cli/lib/mounted.h"
#include "cli/lib/quantity.h"
#include "cli/lib/published.h"
#include "cli/lib/spread_mode.h"
#include "common/cleanup.h"
#include "common/input.h"

struct verb;

struct words {
	struct fs_args a;
	const struct verb *verb;
	const struct cli_option *options;
	char given[UCHAR_MAX]; /* keys of options */
	char *on;
};

/* ---- what is wrong with the words of a verb, beyond their number ---- */

static void check_type(const struct fs_args *a, const struct argp_state *state)
{
	bool is_shared = !strcmp(a->type, "shared");

	if (!is_shared && strcmp(a->type, "cfs"))
		usage_error(state, "%s is not a valid --type: use cfs or shared. The mount type of "
				   "an external filesystem goes into --source", a->type);
	if (is_shared && !a->share.source)
		argp_error(state, "an external filesystem needs a source: --source TYPE:WHAT, such as nfs:server:/export");
	if (is_shared && (a->copies || a->on || a->server))
		argp_error(state, "an external filesystem has no replicas and no server in CFS: leave out --copies, --on and --server");
	if (is_shared && a->spread)
		argp_error(state, "an external filesystem cannot spread: leave out --spread");
	if (!is_shared && (a->share.source || *a->share.options || *a->share.before || *a->share.after))
		argp_error(state, "--source, --options, --before and --after are for --type shared");
}

static void check_create(struct fs_args *a, const struct argp_state *state)
{
	if (!a->at || !*a->at || !a->nr_words)
		argp_error(state, "create needs a name and a path: create NAME --at /cluster/PATH");
	if (a->nr_words > 1)
		usage_error(state, "unexpected argument %s: create takes one name, and cfs fs set changes settings afterwards", a->words[1]);
	if (a->spread && !spread_mode_parse(a->spread, &(uint64_t){ 0 }))
		usage_error(state, "%s is not a valid --spread: use on, off or auto", a->spread);
	check_type(a, state);
}

static void check_move(struct fs_args *a, const struct argp_state *state)
{
	if (a->cancel ? a->nr_words != 1 : a->nr_words < 2)
		argp_error(state, "move needs a filesystem and either a node or --cancel: move NAME... NODE");
}

static bool is_add_or_remove(const char *word)
{
	return !strcmp(word, "add") || !strcmp(word, "remove");
}

/* The name may come first, too. */
static void check_copies(struct fs_args *a, const struct argp_state *state)
{
	char *first = a->words[0];

	if (is_add_or_remove(first))
		return;
	if (!is_add_or_remove(a->words[1]))
		argp_error(state, "copies needs add or remove: copies add|remove NAME NODE");
	a->words[0] = a->words[1];
	a->words[1] = first;
}

static void check_set(struct fs_args *a, const struct argp_state *state)
{
	static const char usual[] = "use ack=copies or ack=node, copies=1 to 8, spread=on, off or auto, spread-after=TIME, "
				    "tier=NAME|none, cold-after=TIME, class= or data-class=ssd, hdd, any or auto, pack=on, off or auto, "
				    "pack-after=TIME, code=K+M (K from 2 to 12, M from 1 to 4), auto or off, code-after=TIME, "
				    "or rate=SIZE (at least 1M), rate=none or rate=default";

	for (unsigned i = 1; i < a->nr_words; i++)
		if (!fs_setting_is_good(a->words[i]))
			usage_error(state, "%s is not a valid setting: %s", a->words[i],
				    strncmp(a->words[i], "rate=", 5) ? usual : input_remedy(input_of(a->words[i] + 5), usual));
}

static void check_policy(struct fs_args *a, const struct argp_state *state)
{
	if (a->nr_words && strcmp(a->words[0], "auto") && strcmp(a->words[0], "manual"))
		usage_error(state, "%s is not a policy: use auto or manual", a->words[0]);
}

static void check_rebuild(struct fs_args *a, const struct argp_state *state)
{
	uint64_t seconds;

	if (a->nr_words && fs_rebuild_parse(a->words[0], &seconds) < 0)
		usage_error(state, "%s is not a valid time: %s", a->words[0],
			    input_remedy(input_of(a->words[0]), "use a time above 0 such as 30m or 2h, never, or default"));
}

static const struct verb {
	const char *name;
	unsigned least, most; /* words */
	void (*check)(struct fs_args *a, const struct argp_state *state);
	int (*run)(struct cli_node *n, const struct fs_args *a);
	enum { NO_FS, FS_FIRST, FS_SECOND, FS_BEFORE_NODE } names; /* the words that name existing filesystems */
	enum fs_intent intent;
} verbs[] = {
	{ "list", 0, 0, NULL, fs_list },
	{ "volumes", 0, 0, NULL, fs_volumes },
	{ "show", 1, 1, NULL, fs_show, FS_FIRST, FS_INSPECT },
	{ "create", 0, UINT_MAX, check_create, fs_create },
	{ "rename", 2, 2, NULL, fs_rename, FS_FIRST, FS_CHANGE },
	{ "destroy", 1, 1, NULL, fs_destroy, FS_FIRST, FS_CHANGE },
	{ "copies", 3, 3, check_copies, fs_copies, FS_SECOND, FS_CHANGE },
	{ "move", 0, UINT_MAX, check_move, fs_move, FS_BEFORE_NODE, FS_CHANGE },
	{ "set", 2, UINT_MAX, check_set, fs_set, FS_FIRST, FS_CHANGE },
	{ "balance", 0, 0, NULL, fs_balance },
	{ "policy", 0, 1, check_policy, fs_policy },
	{ "rebuild-after", 0, 1, check_rebuild, fs_rebuild_after },
	{ "witness", 1, 1, NULL, fs_witness },
	{ "give-up", 1, 1, NULL, fs_give_up },
	{ "acknowledge-loss", 1, 1, NULL, fs_acknowledge_loss, FS_FIRST, FS_CHANGE },
	{ "lost-files", 1, 1, NULL, fs_lost_files, FS_FIRST, FS_INSPECT },
};

static void check_words(struct words *w, const struct argp_state *state)
{
	const struct verb *v = w->verb;
	const struct grammar_row *row;
	char usage[GRAMMAR_TEXT_MAX];

	if (!v) {
		argp_error(state, "the subcommand is missing, such as list");
		return;
	}
	row = grammar_find_sub(grammar_find("fs"), v->name);
	synopsis_form(row, 0, usage);
	for (const struct cli_option *o = w->options; o->name; o++)
		if (strchr(w->given, o->key) && !synopsis_names(row->synopsis, o->name))
			usage_error(state, "--%s does not apply to %s", o->name, v->name);
	if (w->a.nr_words < v->least)
		usage_error(state, "an argument is missing: %s %s", v->name, usage);
	if (w->a.nr_words > v->most)
		usage_error(state, "unexpected argument %s: %s %s", w->a.words[v->most], v->name, usage);
	if (v->check)
		v->check(&w->a, state);
}

static void add_nodes(struct words *w, const char *nodes, const struct argp_state *state)
{
	struct text list = input_of(nodes), first;
	char *more;

	if (!input_item(&list, &first))
		argp_error(state, "--on needs the names of nodes");
	if (asprintf(&more, "%s,%s", w->on ? w->on : "", nodes) < 0)
		abort();
	free(w->on);
	w->a.on = w->on = more;
}

static int parse_setting(const char *text, uint64_t *ret_unused)
{
	*ret_unused = 0;
	return fs_setting_is_good(text) ? 0 : -EINVAL;
}

static void take_word(struct words *w, char *word, struct argp_state *state)
{
	/* Behind the filesystem's name, words are further nodes of --on. */
	if (w->verb && w->on && w->a.nr_words) {
		add_nodes(w, word, state);
	} else if (w->verb) {
		if (w->verb->run == fs_set)
			word = quantity_join(state, word, parse_setting, 0);
		else if (w->verb->run == fs_rebuild_after)
			word = quantity_join(state, word, fs_rebuild_parse, 0);
		w->a.words[w->a.nr_words++] = word;
	} else {
		for (w->verb = verbs; strcmp(w->verb->name, word);)
			w->verb++;
	}
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct words *w = state->input;

	for (const struct cli_option *o = w->options; o->name; o++)
		if (o->key == key && !strchr(w->given, key))
			w->given[strlen(w->given)] = (char)key;
	switch (key) {
	case 'o':
		add_nodes(w, arg, state);
		return 0;
	case 'k':
		w->a.copies = (unsigned)quantity_number(state, "--copies", arg, 1, CONFIG_MEMBERS_MAX);
		return 0;
	case ARGP_KEY_ARG:
		take_word(w, arg, state);
		return 0;
	case ARGP_KEY_END:
		check_words(w, state);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* Replaces the paths of filesystems by their names, which are kept in NAMES. */
static bool take_names(struct words *w, char (*names)[CONFIG_NAME_MAX])
{
	const struct verb *v = w->verb;
	const unsigned first = v->names == FS_SECOND;
	const unsigned end = v->names == FS_BEFORE_NODE ? w->a.nr_words - !w->a.cancel : first + (v->names != NO_FS);

	for (unsigned i = first; i < end; i++) {
		w->a.words[i] = (char *)mounted_name("fs", w->a.words[i], v->intent, names[i]);
		if (!w->a.words[i])
			return false;
	}
	return true;
}

int cmd_fs(int argc, char **argv)
{
	_cleanup_free_ char **list = calloc((size_t)argc, sizeof(*list));
	_cleanup_free_ char (*names)[CONFIG_NAME_MAX] = calloc((size_t)argc, sizeof(*names));
	struct words w = { .a = { .words = list, .type = "cfs", .share = { .options = "", .before = "", .after = "" } } };
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "list, show, volumes, balance, policy, rebuild-after: as JSON", .flag = &w.a.json },
		{ "at", 'a', "PATH", 0, "create: where the filesystem appears, a new name below /cluster", .text = &w.a.at },
		{ "copies", 'k', "N", 0, "create: the number of replicas, 1 to 8 (default: 3, or one on each node of --on)", 0 },
		{ "on", 'o', "NODE,...", 0, "create: the nodes that get replicas (default: the nodes that have the fewest)", 0 },
		{ "server", 'n', "NODE", 0, "create: the node that serves the filesystem (default: the node that serves the fewest)", .text = &w.a.server },
		{ "spread", 'p', "MODE", 0, "create: whether large files spread over all disks: on, off or auto (default)", .text = &w.a.spread },
		{ "type", 't', "TYPE", 0, "create: cfs (default), or shared: an external filesystem, which every node mounts", .text = &w.a.type },
		{ "source", 'S', "TYPE:WHAT", 0, "create, shared: what to mount, as nfs:server:/export", .text = &w.a.share.source },
		{ "options", 'O', "LIST", 0, "create, shared: options of mount(8), without passwords", .text = &w.a.share.options },
		{ "before", 'B', "COMMAND", 0, "create, shared: run on each node before the mount", .text = &w.a.share.before },
		{ "after", 'E', "COMMAND", 0, "create, shared: run on each node after the unmount", .text = &w.a.share.after },
		{ "force", 'f', NULL, 0, "destroy: even if the filesystem has files or snapshots", .flag = &w.a.force },
		{ "yes", 'y', NULL, 0, "destroy, give-up: do not ask", .flag = &w.a.yes },
		{ "cancel", 'c', NULL, 0, "move: cancel the pending move", .flag = &w.a.cancel },
		{ "apply", 'A', NULL, 0, "balance: make the moves", .flag = &w.a.apply },
		{ "undo", 'u', NULL, 0, "witness: let the node store replicas again", .flag = &w.a.undo },
		{ "no-wait", 'W', NULL, 0, "move, copies, set, balance, witness: return at once; the work continues in the background", .flag = &w.a.no_wait },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };
	int r;

	if (!list || !names)
		return 1;
	w.options = options;
	cli_parse(argc, argv, options, parse,
		  "Creates and destroys the filesystems of the cluster, and chooses their replicas "
		  "and servers while they are in use.\v"
		  "The path of a filesystem, such as /cluster/home, can stand for its NAME.\n"
		  "SETTING is ack=copies|node, copies=N, rate=SIZE, spread=on|off|auto, spread-after=TIME, "
		  "tier=NAME|none, cold-after=TIME, class=ssd|hdd|any|auto, data-class=ssd|hdd|any|auto, "
		  "pack=on|off|auto, pack-after=TIME, code=K+M|auto|off or code-after=TIME.\n"
		  "A command that copies or moves shows its progress. The work continues if the "
		  "command is interrupted. To empty a node, use cfs node drain.",
		  &w);
	if (w.verb->run == fs_list && published_is_needed())
		return fs_list_published(&w.a);
	r = cli_connect("fs", &n, FS_ASK_MS) || !take_names(&w, names) || w.verb->run(&n, &w.a);
	free(w.on);
	return r;
}
