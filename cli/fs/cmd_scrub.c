/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs scrub: options, the choice of filesystems, and the exit status. */
#include <errno.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/fs/scrub_report.h"
#include "cli/fs/scrub_wait.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mounted.h"
#include "cli/lib/quantity.h"
#include "cli/lib/units.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { OPT_NO_WAIT = 0x200, OPT_STATUS, OPT_STOP, OPT_EVERY };
enum { RATE_MIN = 1 << 20, STATUS_PATIENCE_S = 5, ORDER_PATIENCE_S = 20 };

struct options {
	int mode; /* 0, or one of OPT_* */
	const char *mode_name;
	uint64_t rate; /* 0: not given */
	uint64_t interval_s;
	bool json;
	const char **names;
	size_t nr_names;
};

/* ---- options ---- */

static int parse_rate(const char *text, uint64_t *ret_rate)
{
	return input_rate(input_of(text), ret_rate);
}

static void set_mode(struct argp_state *state, int mode, const char *name)
{
	struct options *o = state->input;

	if (o->mode && o->mode != mode)
		usage_error(state, "%s and %s exclude each other: give one of them", o->mode_name,
			    name);
	o->mode = mode;
	o->mode_name = name;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct options *o = state->input;

	switch (key) {
	case 'r':
		arg = quantity_join(state, arg, parse_rate, 0);
		if (parse_rate(arg, &o->rate) < 0 || o->rate < RATE_MIN || o->rate > INT64_MAX)
			usage_error(state, "--rate %s: %s", arg,
				    input_remedy(input_of(arg),
						 "give the bytes per second, at least 1M"));
		return 0;
	case OPT_NO_WAIT:
		set_mode(state, key, "--no-wait");
		return 0;
	case OPT_STATUS:
		set_mode(state, key, "--status");
		return 0;
	case OPT_STOP:
		set_mode(state, key, "--stop");
		return 0;
	case OPT_EVERY:
		set_mode(state, key, "--every");
		o->interval_s = input_is(input_of(arg), "never") ?
					0 :
					quantity_time(state, "--every", arg, 0);
		return 0;
	case ARGP_KEY_ARG:
		o->names[o->nr_names++] = arg;
		return 0;
	case ARGP_KEY_END:
		if (o->rate && o->mode && o->mode != OPT_NO_WAIT)
			usage_error(state, "--rate is for a scrub that starts or runs: omit %s",
				    o->mode_name);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* ---- the filesystems ---- */

/* Replaces paths by names, which are kept in FOUND. */
static bool take_names(struct options *o, char (*found)[CONFIG_NAME_MAX])
{
	const enum fs_intent intent = o->mode == OPT_EVERY ? FS_CHANGE : FS_INSPECT;

	for (size_t i = 0; i < o->nr_names; i++) {
		o->names[i] = mounted_name("scrub", o->names[i], intent, found[i]);
		if (!o->names[i])
			return false;
	}
	return true;
}

static bool check_names(const struct config *c, const struct options *o)
{
	for (size_t i = 0; i < o->nr_names; i++) {
		const struct config_fs *fs = config_fs_by_name(c, o->names[i]);

		if (!strcmp(o->names[i], CONFIG_ALL_VOLUMES))
			continue;
		if (!fs)
			print_error("cfs scrub: there is no filesystem %s; cfs fs list shows the "
				    "names\n",
				    o->names[i]);
		else if (!fs->copies)
			print_error(
				"cfs scrub: %s is an external filesystem, which has no replicas "
				"in CFS; use the tools of its source\n",
				fs->name);
		if (!fs || !fs->copies)
			return false;
	}
	return true;
}

/* As in struct data_account. A filesystem's interval is its own: others share its data volumes. */
static uint64_t chosen_pools(const struct cli_node *n, const struct options *o)
{
	uint64_t pools = 0;
	DATA_REPORT(data);

	for (size_t i = 0; i < o->nr_names; i++) {
		const struct config_fs *fs = config_fs_by_name(n->config, o->names[i]);

		if (!strcmp(o->names[i], CONFIG_ALL_VOLUMES))
			pools = UINT64_MAX;
		else if (o->mode != OPT_EVERY)
			pools |= data_report_ask(n, fs, &data) ? UINT64_MAX : data.account.pools;
	}
	return pools;
}

static bool is_chosen(const struct config *c, const struct config_fs *fs, const struct options *o)
{
	for (size_t i = 0; i < o->nr_names; i++)
		if (config_fs_by_name(c, o->names[i]) == fs)
			return true;
	return !o->nr_names && fs->copies;
}

/* ---- orders ---- */

/* A running scrub keeps a rate that an administrator has given it. */
static uint64_t rate_for(const struct scrub_run *running, const struct options *o)
{
	if (o->rate || (running->is_automatic && running->rate == SCRUB_RATE_AUTOMATIC))
		return o->rate;
	return running->rate;
}

static void set_action(struct integrity *it, const struct options *o)
{
	if (o->mode == OPT_STOP) {
		it->action = it->running.started_s ? SCRUB_STOP : SCRUB_QUERY;
	} else if (o->mode == OPT_EVERY) {
		it->action = SCRUB_SET_INTERVAL;
		it->value = o->interval_s;
	} else {
		it->action = SCRUB_START;
		it->value = rate_for(&it->running, o);
	}
}

static void confirm(const struct integrity *it, bool was_running, const struct options *o)
{
	char buf[UNITS_LEN];

	if (o->mode == OPT_STOP)
		printf("%s: %s\n", it->name,
		       was_running ? "the scrub is stopped" : "no scrub is running");
	else if (o->mode == OPT_EVERY && !it->interval_s)
		printf("%s: automatic scrubs are off\n", it->name);
	else if (o->mode == OPT_EVERY)
		printf("%s: an automatic scrub starts every %s\n", it->name,
		       units_time(it->interval_s, buf));
	else if (!it->running.started_s)
		printf("%s: the scrub has ended already\n", it->name);
	else if (was_running)
		printf("%s: a scrub is already running, and continues from %u%% at up to %s/s\n",
		       it->name, integrity_percent(it), units_size(it->running.rate, buf));
	else
		printf("%s: scrubbing at up to %s/s\n", it->name,
		       units_size(it->running.rate, buf));
}

static void give_orders(struct scrubs *s, const struct options *o, bool *was_running)
{
	size_t nr_volumes = 0;

	for (size_t i = 0; i < s->nr; i++) {
		was_running[i] = s->list[i].running.started_s;
		if (!*s->watches[i].failure)
			set_action(&s->list[i], o);
	}
	scrubs_ask(s, ORDER_PATIENCE_S);
	for (size_t i = 0; i < s->nr && !o->json; i++)
		if (!*s->watches[i].failure && (!s->list[i].is_data || !nr_volumes++))
			confirm(&s->list[i], was_running[i], o);
	if (nr_volumes > 1)
		printf("%zu more of the data volumes got the same order\n", nr_volumes - 1);
	fflush(stdout);
}

/* ---- the report ---- */

/* A filesystem is only as good as the data volumes that have its bytes. */
static void add_account(const struct scrubs *s, struct integrity *it)
{
	const struct config_fs *fs = config_fs_by_id(s->node->config, it->fs);
	DATA_REPORT(data);

	if (!fs || fs->is_data || it->err)
		return;
	it->has_unchecked_volume = data_report_ask(s->node, fs, &data) < 0;
	it->missing = data.account.missing;
	for (size_t i = 0; i < s->nr; i++) {
		const enum scrub_result result = scrub_result_of(&s->list[i]);

		if (!data_account_at(&data.account, s->list[i].place).bytes)
			continue;
		if (result == SCRUB_RESULT_DAMAGED)
			it->has_damaged_volume = true;
		else if (result != SCRUB_RESULT_CLEAN || *s->watches[i].failure)
			it->has_unchecked_volume = true;
	}
}

/* Such data volumes are only counted. */
static bool is_unremarkable(const struct integrity *it)
{
	return it->is_data && scrub_result_of(it) <= SCRUB_RESULT_NONE &&
	       !it->last.blocks_repaired && !it->last.blocks_uncertain &&
	       !it->running.blocks_uncertain;
}

static void print_unremarkable(const struct scrubs *s)
{
	size_t nr = 0, nr_clean = 0, nr_running = 0;
	char size[UNITS_LEN];
	uint64_t bytes = 0;

	for (size_t i = 0; i < s->nr; i++) {
		if (*s->watches[i].failure || !is_unremarkable(&s->list[i]))
			continue;
		nr++;
		nr_clean += scrub_result_of(&s->list[i]) == SCRUB_RESULT_CLEAN;
		nr_running += s->list[i].running.started_s != 0;
		bytes += s->list[i].last.bytes;
	}
	if (!nr)
		return;
	printf("\ndata volumes: %zu without damage (%s read)", nr_clean, units_size(bytes, size));
	if (nr > nr_clean)
		printf("; %zu not scrubbed yet", nr - nr_clean);
	if (nr_running)
		printf("; %zu being scrubbed", nr_running);
	putchar('\n');
}

/* Returns the exit status. */
static int report(const struct scrubs *s, const struct options *o, struct scrub_paths *paths)
{
	const bool judges = !o->mode || o->mode == OPT_STATUS;
	json_auto_t *rows = json_array(), *volumes = json_array();
	int status = 0;

	for (size_t i = 0; i < s->nr; i++) {
		const struct integrity *it = &s->list[i];
		const char *failure = s->watches[i].failure;
		json_t *row;

		if (judges && !*failure && !it->is_data)
			scrub_paths_find(paths, it);
		else
			scrub_paths_init(paths, it);
		row = scrub_report_json(it, paths);
		json_object_set_new(row, "error", *failure ? json_string(failure) : json_null());
		json_array_append_new(it->is_data ? volumes : rows, row);
		if (*failure) {
			print_error("cfs scrub: %s: %s\n", it->name, failure);
		} else if (judges && !o->json && !is_unremarkable(it)) {
			fputs(i || !o->mode ? "\n" : "", stdout);
			scrub_report_print(stdout, it, paths);
			fflush(stdout);
		}
		status |= *failure || (judges && scrub_result_of(it) != SCRUB_RESULT_CLEAN);
	}
	if (o->json)
		cli_print_json(
			json_pack("{s:O, s:O}", "filesystems", rows, "data_volumes", volumes));
	else if (judges)
		print_unremarkable(s);
	return status;
}

static int run(struct cli_node *n, const struct options *o)
{
	const struct config *c = n->config;
	_cleanup_free_ struct integrity *list = calloc(c->nr_fs, sizeof(*list));
	_cleanup_free_ struct scrub_watch *watches = calloc(c->nr_fs, sizeof(*watches));
	_cleanup_free_ bool *was_running = calloc(c->nr_fs, sizeof(*was_running));
	_cleanup_free_ struct scrub_paths *paths = malloc(sizeof(*paths));
	const uint64_t pools = chosen_pools(n, o);
	struct scrubs s = { n, 0, list, watches };

	if (!list || !watches || !was_running || !paths) {
		print_error("cfs scrub: out of memory\n");
		return 1;
	}
	for (size_t i = 0; i < c->nr_fs; i++)
		if (is_chosen(c, &c->fs[i], o) ||
		    (c->fs[i].is_data && pools >> config_fs_pool(&c->fs[i]) & 1))
			list[s.nr++].fs = c->fs[i].id;
	scrubs_ask(&s, o->mode == OPT_STATUS ? STATUS_PATIENCE_S : ORDER_PATIENCE_S);
	if (!o->mode)
		scrubs_catch_interrupt();
	if (o->mode != OPT_STATUS)
		give_orders(&s, o, was_running);
	if (!o->mode)
		scrubs_wait(&s);
	for (size_t i = 0; i < s.nr; i++)
		add_account(&s, &list[i]);
	return report(&s, o, paths);
}

int cmd_scrub(int argc, char **argv)
{
	_cleanup_free_ const char **names = calloc((size_t)argc, sizeof(*names));
	_cleanup_free_ char(*found)[CONFIG_NAME_MAX] = calloc((size_t)argc, sizeof(*found));
	struct options o = { .names = names };
	const struct cli_option options[] = {
		{ "rate", 'r', "RATE", 0,
		  "Read at most RATE bytes per second from each replica (default 100M)", 0 },
		{ "no-wait", OPT_NO_WAIT, NULL, 0, "Start the scrub and return", 0 },
		{ "status", OPT_STATUS, NULL, 0,
		  "Start nothing; report on the last scrub and a running one", 0 },
		{ "stop", OPT_STOP, NULL, 0, "Stop the running scrub", 0 },
		{ "every", OPT_EVERY, "TIME", 0,
		  "Set the time between automatic scrubs (default 7d), or turn them off with "
		  "\"never\"",
		  0 },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &o.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	if (!names || !found)
		abort();
	cli_parse(argc, argv, options, parse,
		  "Reads all replicas of the filesystems (by default all), compares them with "
		  "their checksums and with each other, and repairs damaged blocks. Checks that "
		  "data volumes and tiers have all parts of the files. Exits with 0 "
		  "only if every replica was read and no damage remains. Ctrl-C leaves the scrub "
		  "running.",
		  &o);
	if (cli_connect("scrub", &n, FS_ASK_MS) < 0 || !take_names(&o, found) ||
	    !check_names(n.config, &o))
		return 1;
	return run(&n, &o);
}
