/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs snapshot: the arguments, and the subcommands that are one request each. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mounted.h"
#include "cli/lib/published.h"
#include "cli/snapshot/retention.h"
#include "cli/snapshot/snapshot.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "fs/snapshot/schedule.h"

enum { OPT_SINCE = 0x200, OPT_FORCE, OPT_HOLD, OPT_OFF, OPT_NO_SPACE, OPT_PERIOD };
enum { ASK_MS = 4000 };

static int create(struct link *l, const struct snapshot_args *a)
{
	char dated[SNAPSHOT_NAME_MAX + 1];
	const char *name = a->nr_names ? a->names[0] : dated;
	const time_t now = time(NULL);
	uint32_t id;
	int r;

	if (!a->force && !retention_check_slots(l, &l->table, 1))
		return 1;
	strftime(dated, sizeof(dated), "%Y-%m-%d-%H%M%S", gmtime_r(&now, &(struct tm){ 0 }));
	r = link_create(l,
			(struct msg_snapshot_control_req){ .name = name,
							   .flags = a->hold * SNAPSHOT_HELD },
			&id);
	if (r < 0)
		return link_explain(l, name, r);
	printf("%s: took the snapshot %s\n", l->name, name);
	retention_warn(l);
	return 0;
}

static int explain_removal(const struct link *l, const char *name, int err)
{
	if (err == -EPERM)
		print_error(
			"cfs snapshot: filesystem %s: %s is held: first run cfs snapshot release "
			"%s %s\n",
			l->name, name, l->name, name);
	else if (err == -EBUSY)
		print_error(
			"cfs snapshot: filesystem %s: the next receive or rollback needs %s: to do "
			"without, first run cfs snapshot writable %s\n",
			l->name, name, l->name);
	else
		link_explain(l, name, err);
	return 1;
}

/* No snapshot is touched unless all names are right. */
static int act_on_each(struct link *l, const struct snapshot_args *a, enum snapshot_action action,
		       const char *done)
{
	int status = 0;

	for (size_t i = 0; i < a->nr_names; i++)
		if (!link_find(l, a->names[i]))
			return 1;
	for (size_t i = 0; i < a->nr_names; i++) {
		int r = link_control(l, (struct msg_snapshot_control_req){
						.action = (uint8_t)action, .name = a->names[i] });

		/* A removal that is repeated after a failover finds the name gone. */
		if (r < 0 && (r != -ENOENT || action != SNAPSHOT_REMOVE))
			status = explain_removal(l, a->names[i], r);
		else
			printf("%s: %s the snapshot %s\n", l->name, done, a->names[i]);
	}
	return status;
}

static int remove_each(struct link *l, const struct snapshot_args *a)
{
	return act_on_each(l, a, SNAPSHOT_REMOVE, "removed");
}

static struct snapshot_table plan_holds(const struct link *l, const struct snapshot_args *a,
					bool is_held)
{
	struct snapshot_table planned = l->table;

	for (size_t i = 0; i < a->nr_names; i++) {
		struct snapshot *s = snapshot_by_name(&planned, a->names[i]);

		if (s)
			s->flags = (uint8_t)(is_held ? s->flags | SNAPSHOT_HELD :
						       s->flags & ~SNAPSHOT_HELD);
	}
	return planned;
}

static int hold(struct link *l, const struct snapshot_args *a)
{
	const struct snapshot_table planned = plan_holds(l, a, true);

	if (!a->force && !retention_check_slots(l, &planned, 0))
		return 1;
	if (act_on_each(l, a, SNAPSHOT_HOLD, "holding"))
		return 1;
	retention_warn(l);
	return 0;
}

static int release(struct link *l, const struct snapshot_args *a)
{
	const struct snapshot_table planned = plan_holds(l, a, false);

	if (!a->force && !retention_check_removals(l, &planned, &l->table))
		return 1;
	return act_on_each(l, a, SNAPSHOT_RELEASE, "released") ?:
		       retention_finish(l, &planned, stdout);
}

static int make_writable(struct link *l, const struct snapshot_args *a)
{
	const struct snapshot *base = snapshot_by_id(&l->table, l->table.base);
	struct snapshot_table planned = l->table;
	int r;

	if (l->table.mode == SNAPSHOT_RESTORING && !a->force) {
		print_error("cfs snapshot: filesystem %s: a receive or a rollback is unfinished, "
			    "so its "
			    "files are of no single moment: %s%s %s, or give --force\n",
			    l->name, base ? "run cfs snapshot rollback " : "receive again into ",
			    l->name, base ? base->name : "");
		return 1;
	}
	planned.base = 0;
	if (!a->force && !retention_check_removals(l, &planned, &l->table))
		return 1;
	r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_MAKE_WRITABLE });
	if (r < 0)
		return link_explain(l, "", r);
	printf("%s is writable\n", l->name);
	return retention_finish(l, &planned, stdout);
}

static const struct verb {
	const char *name;
	int (*run)(struct link *l, const struct snapshot_args *a);
	size_t min_names, max_names;
	const char *options; /* that apply, besides the periods of `schedule` */
	enum fs_intent intent;
} verbs[] = {
	{ "list", NULL, 0, 0, "--json --no-space", FS_INSPECT },
	{ "create", create, 0, 1, "--hold --force", FS_INSPECT },
	{ "remove", remove_each, 1, SIZE_MAX, "", FS_CHANGE },
	{ "hold", hold, 1, SIZE_MAX, "--force", FS_INSPECT },
	{ "release", release, 1, SIZE_MAX, "--force", FS_CHANGE },
	{ "schedule", snapshot_schedule, 0, 0, "--json --off --daily --force", FS_CHANGE },
	{ "diff", snapshot_diff, 1, 2, "--json", FS_INSPECT },
	{ "rollback", snapshot_rollback, 1, 1, "", FS_CHANGE },
	{ "send", snapshot_send, 1, 1, "--since", FS_CHANGE },
	{ "receive", snapshot_receive, 0, 0, "--force", FS_CHANGE },
	{ "writable", make_writable, 0, 0, "--force", FS_CHANGE },
};

static const struct verb *verb_of(const struct snapshot_args *a)
{
	for (size_t i = 0; a->verb && i < ARRAY_LEN(verbs); i++)
		if (!strcmp(verbs[i].name, a->verb))
			return &verbs[i];
	return &verbs[0];
}

/* ---- FILESYSTEM@SNAPSHOT ---- */

/* The @ that ends the filesystem, or NULL. A snapshot's name may have further ones. */
static char *find_at(const char *word)
{
	return strchr(strrchr(word, '/') ?: word, '@');
}

static void take_filesystem(struct snapshot_args *a, char *word)
{
	char *at = find_at(word);

	a->fs = word;
	if (!at || at == word || (mounted_is_path(word) && !lstat(word, &(struct stat){ 0 })))
		return;
	*at = 0;
	a->names[a->nr_names++] = at + 1;
	a->is_joined = true;
}

/* Splits DIR/.snapshots/NAME, if that is what stands for the filesystem. */
static void take_snapshot_path(struct snapshot_args *a, char *word)
{
	static const char dir[] = ".snapshots/";
	const size_t dir_len = strlen(dir);
	char *end = word + strlen(word), *name, *start;

	while (end > word && end[-1] == '/')
		end--;
	for (name = end; name > word && name[-1] != '/';)
		name--;
	if ((size_t)(name - word) < dir_len)
		return;
	start = name - dir_len;
	if (strncmp(start, dir, dir_len) != 0 || (start > word && start[-1] != '/'))
		return;
	*end = *start = 0;
	a->fs = *word ? word : ".";
	a->names[a->nr_names++] = name;
	a->is_joined = true;
}

/*
 * Takes the filesystem off a further NAME. After a filesystem by itself, a snapshot that has the
 * whole NAME comes first. False after a message.
 */
static bool shorten_name(const struct link *l, const struct snapshot_args *a, const char **name)
{
	const char *at = find_at(*name), *fs;
	_cleanup_free_ char *start = at ? strndup(*name, (size_t)(at - *name)) : NULL;
	const bool exists = snapshot_by_name(&l->table, *name);
	char buf[CONFIG_NAME_MAX];

	if (!start || (exists && !a->is_joined))
		return true;
	fs = *start ? mounted_name("snapshot", start, FS_INSPECT, buf) : l->name;
	if (fs && !strcmp(fs, l->name)) {
		*name = at + 1;
	} else if (fs && !exists && config_fs_by_name(l->node->config, fs)) {
		print_error("cfs snapshot: %s is not of the filesystem %s: give snapshots of one "
			    "filesystem at a time\n",
			    *name, l->name);
		return false;
	}
	return fs;
}

/* A new name loses only its own filesystem, since any other word before an @ may be meant. */
static const char *shorten_new_name(const struct link *l, const char *name)
{
	const size_t len = strlen(l->name);

	if (strncmp(name, l->name, len) != 0 || name[len] != '@' ||
	    !snapshot_name_is_valid(name + len + 1) || snapshot_by_name(&l->table, name))
		return name;
	return name + len + 1;
}

static bool shorten_names(const struct link *l, struct snapshot_args *a)
{
	if (verb_of(a)->run == create && a->nr_names && !a->is_joined)
		a->names[0] = shorten_new_name(l, a->names[0]);
	for (size_t i = a->is_joined; verb_of(a)->min_names && i < a->nr_names; i++)
		if (!shorten_name(l, a, &a->names[i]))
			return false;
	return !a->since || shorten_name(l, a, &a->since);
}

/* ---- the command line ---- */

/* MAY_BE_JOINED: a filesystem may precede it, with an @. */
static void check_name(const struct argp_state *state, const char *name, bool may_be_joined)
{
	const char *at = may_be_joined ? find_at(name) : NULL;

	if (!snapshot_name_is_valid(name) && !(at && snapshot_name_is_valid(at + 1)))
		usage_error(
			state,
			"'%s' is no name of a snapshot: use up to %d letters, digits and .:@_+-, "
			"and do not begin with a dot or a dash",
			name, SNAPSHOT_NAME_MAX);
}

static void check_options(const struct argp_state *state, const struct snapshot_args *a)
{
	const struct {
		const char *name;
		bool is_given;
	} given[] = { { "--json", a->json },	   { "--no-space", a->no_space },
		      { "--hold", a->hold },	   { "--off", a->off },
		      { "--since", a->since },	   { "--force", a->force },
		      { "--daily", a->has_counts } };
	const struct verb *verb = verb_of(a);

	for (size_t i = 0; i < ARRAY_LEN(given); i++)
		if (given[i].is_given && !strstr(verb->options, given[i].name))
			usage_error(state, "%s is not for cfs snapshot %s",
				    i + 1 < ARRAY_LEN(given) ? given[i].name : "a period",
				    verb->name);
	if (a->off && a->has_counts)
		usage_error(state, "--off and a period exclude each other: give one of them");
}

static void check_words(const struct argp_state *state, const struct snapshot_args *a)
{
	const struct verb *verb = verb_of(a);
	const size_t max_names = verb->run ? verb->max_names : a->is_joined;
	uint64_t sum = 0;

	if (verb->run && !a->fs)
		usage_error(state, "the filesystem is missing");
	if (a->nr_names < verb->min_names)
		usage_error(state, "the snapshot's name is missing, after the filesystem");
	if (a->is_joined && !max_names)
		usage_error(state, "%s takes a filesystem, and no snapshot: leave out @%s",
			    verb->name, a->names[0]);
	if (a->nr_names > max_names)
		usage_error(state, "'%s' is one argument too many", a->names[max_names]);
	for (size_t i = 0; i < a->nr_names; i++)
		check_name(state, a->names[i], verb->min_names && i >= a->is_joined);
	if (a->since)
		check_name(state, a->since, true);
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		sum += a->keep[i];
	if (sum > SNAPSHOT_KEEP_MAX)
		usage_error(state,
			    "a schedule keeps at most %d snapshots in all: give lower counts",
			    SNAPSHOT_KEEP_MAX);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct snapshot_args *a = state->input;
	uint64_t count;

	if (key >= OPT_PERIOD && key < OPT_PERIOD + SNAPSHOT_PERIODS) {
		if (input_number(input_of(arg), 0, SNAPSHOT_KEEP_MAX, &count) < 0)
			usage_error(state, "--%s %s: give how many to keep, from 0 to %d",
				    snapshot_period_names[key - OPT_PERIOD], arg,
				    SNAPSHOT_KEEP_MAX);
		a->keep[key - OPT_PERIOD] = (uint32_t)count;
		a->is_named[key - OPT_PERIOD] = true;
		a->has_counts = true;
	} else if (key == ARGP_KEY_ARG && !a->verb) {
		a->verb = arg;
	} else if (key == ARGP_KEY_ARG && !a->fs) {
		take_filesystem(a, arg);
	} else if (key == ARGP_KEY_ARG) {
		a->names[a->nr_names++] = arg;
	} else if (key == ARGP_KEY_END) {
		if (a->fs && !a->nr_names && verb_of(a)->min_names)
			take_snapshot_path(a, (char *)a->fs);
		check_words(state, a);
		check_options(state, a);
	} else {
		return ARGP_ERR_UNKNOWN;
	}
	return 0;
}

/* Replaces a path by the filesystem's name, which is kept in BUF. */
static bool take_name(struct snapshot_args *a, char buf[CONFIG_NAME_MAX])
{
	const bool only_shows = verb_of(a)->run == snapshot_schedule && !a->has_counts && !a->off;

	if (!a->fs || !mounted_is_path(a->fs))
		return true;
	a->path = a->fs;
	a->fs = mounted_name("snapshot", a->path, only_shows ? FS_INSPECT : verb_of(a)->intent,
			     buf);
	return a->fs;
}

int cmd_snapshot(int argc, char **argv)
{
	_cleanup_free_ const char **names = calloc((size_t)argc, sizeof(*names));
	struct snapshot_args a = { .names = names };
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "list, schedule, diff: as JSON", .flag = &a.json },
		{ "no-space", OPT_NO_SPACE, NULL, 0,
		  "list: do not add up the space, which takes time after many changes",
		  .flag = &a.no_space },
		{ "hold", OPT_HOLD, NULL, 0, "create: hold it at once", .flag = &a.hold },
		{ "minutely", OPT_PERIOD + SNAPSHOT_MINUTELY, "COUNT", 0,
		  "schedule: keep one of each of the last COUNT minutes", 0 },
		{ "hourly", OPT_PERIOD + SNAPSHOT_HOURLY, "COUNT", 0, "The same for hours", 0 },
		{ "daily", OPT_PERIOD + SNAPSHOT_DAILY, "COUNT", 0, "The same for days", 0 },
		{ "weekly", OPT_PERIOD + SNAPSHOT_WEEKLY, "COUNT", 0, "The same for weeks", 0 },
		{ "monthly", OPT_PERIOD + SNAPSHOT_MONTHLY, "COUNT", 0, "The same for months", 0 },
		{ "off", OPT_OFF, NULL, 0, "schedule: take and remove no more", .flag = &a.off },
		{ "since", OPT_SINCE, "SNAPSHOT", 0, "send: only what has changed since that one",
		  .text = &a.since },
		{ "force", OPT_FORCE, NULL, 0,
		  "receive: roll local changes back first; writable: accept an unfinished restore; "
		  "create, hold, release, schedule: accept that scheduled snapshots go",
		  .flag = &a.force },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };
	char fs[CONFIG_NAME_MAX];
	LINK_SCOPE(l);

	if (!names)
		abort();
	cli_parse(argc, argv, options, parse,
		  "Takes, schedules, compares, restores and copies snapshots of a filesystem.\v"
		  "FILESYSTEM is a name or a path, and home@tue is short for home tue. "
		  "Users find their old files in the unlisted .snapshots of each directory.",
		  &a);
	if (!verb_of(&a)->run && published_is_needed())
		return take_name(&a, fs) ? snapshot_list_own(&a) : 1;
	if (cli_connect("snapshot", &n, ASK_MS) < 0 || !take_name(&a, fs))
		return 1;
	if (!verb_of(&a)->run)
		return snapshot_list(&n, &a);
	if (link_open(&n, a.fs, &l) < 0 || !shorten_names(l, &a))
		return 1;
	return verb_of(&a)->run(l, &a);
}
