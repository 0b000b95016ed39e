/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs quota: who uses how much of the cluster's filesystems, and may. Through the mount, so it needs no key of the node. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mounted.h"
#include "cli/lib/quantity.h"
#include "cli/quota/quota_cluster.h"
#include "cli/quota/quota_file.h"
#include "cli/quota/quota_show.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { OPT_SOFT = 0x200, OPT_FILES, OPT_SOFT_FILES, OPT_DEFAULT_USER, OPT_DEFAULT_GROUP, OPT_FS, OPT_CLUSTER };
enum { COUNTING_US = 200000 }; /* how often it is looked whether all is counted */

struct args {
	const char *action, *value;
	const char *type, *who; /* who: as typed, NULL: all of the type */
	const char *soft, *files, *soft_files, *fs;
	bool json, cluster;
	/* resolved */
	char fs_name[CONFIG_NAME_MAX];
	char id[4 * PATH_MAX];
};

static void choose(struct args *a, struct argp_state *state, const char *type, const char *who)
{
	if (a->type)
		argp_error(state, "give only one of --user, --group, --tree, --default-user and --default-group");
	a->type = type;
	a->who = who;
}

/* "3" could be days as well as seconds. */
static int parse_time(const char *text, uint64_t *ret_s)
{
	struct text t = input_trim(input_of(text));

	return text_len(t) && t.end[-1] >= '0' && t.end[-1] <= '9' ? -EINVAL : units_parse_time(text, ret_s);
}

static bool is_grace(const struct args *a)
{
	return a->action && !strcmp(a->action, "grace");
}

/* In --files 100 000, the second word is not the limit for bytes. */
static char *take_count(struct argp_state *state, char *arg)
{
	const char *next = state->next < state->argc ? state->argv[state->next] : "";

	if (input_is_split_number(input_of(arg), input_of(next)))
		usage_error(state, "%s %s: write the number without blanks, or give the size a unit", arg, next);
	return quantity_join(state, arg, units_parse_count, 0);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'u':
		choose(a, state, "user", arg);
		return 0;
	case 'g':
		choose(a, state, "group", arg);
		return 0;
	case 't':
		choose(a, state, "tree", arg);
		return 0;
	case OPT_DEFAULT_USER:
		choose(a, state, "user", NULL);
		return 0;
	case OPT_DEFAULT_GROUP:
		choose(a, state, "group", NULL);
		return 0;
	case OPT_SOFT:
		a->soft = quantity_join(state, arg, units_parse_size, 0);
		return 0;
	case OPT_FILES:
		/* In grace --files 2d 12h, the second word is the period for bytes. */
		a->files = is_grace(a) ? quantity_join(state, arg, parse_time, !a->value) :
					 take_count(state, arg);
		return 0;
	case OPT_SOFT_FILES:
		a->soft_files = take_count(state, arg);
		return 0;
	case ARGP_KEY_ARG:
		if (a->value)
			usage_error(state, "unexpected argument %s: write it like set --user alice 10G, or grace 3d", arg);
		if (a->action)
			a->value = quantity_join(state, arg, is_grace(a) ? parse_time : units_parse_size, 0);
		else
			a->action = arg;
		return 0;
	case ARGP_KEY_NO_ARGS:
		argp_error(state, "the subcommand is missing, such as show");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* Both return the exit status. */
static int fail(const char *what, const char *why)
{
	print_error("cfs quota: %s: %s\n", what, why);
	return 1;
}

static int refuse(const char *what, const char *why)
{
	fail(what, why);
	return EXIT_USAGE;
}

/* ---- whose ---- */

/* By name, or by number: of one that this machine does not know, too. */
static int find_id(const char *type, const char *who, char *buf, size_t size)
{
	const struct passwd *pw = !strcmp(type, "user") ? getpwnam(who) : NULL;
	const struct group *gr = !strcmp(type, "group") ? getgrnam(who) : NULL;
	uint64_t id = 0;

	if (!pw && !gr && input_number(input_of(who), 0, UINT32_MAX - 1, &id) < 0) {
		print_error("cfs quota: there is no %s %s on this machine\n", type, who);
		return -ENOENT;
	}
	if (pw || gr)
		snprintf(buf, size, "%u", pw ? pw->pw_uid : gr->gr_gid);
	else
		snprintf(buf, size, "%u", (unsigned)id);
	return 0;
}

/* Fills id and fs_name. */
static int resolve(struct args *a)
{
	int r;

	snprintf(a->fs_name, sizeof(a->fs_name), "%s", a->cluster ? QUOTA_ALL_FS : a->fs ? a->fs : "root");
	if (!a->who) {
		snprintf(a->id, sizeof(a->id), "default");
		return 0;
	}
	if (strcmp(a->type, "tree"))
		return find_id(a->type, a->who, a->id, sizeof(a->id));
	r = quota_locate(a->who, a->fs_name, a->id);
	if (r < 0 || !a->fs || !strcmp(a->fs, a->fs_name))
		return r;
	print_error("cfs quota: %s is in filesystem %s, not in %s: leave --fs out\n", a->who, a->fs_name, a->fs);
	return -EXDEV;
}

/* ---- set, grace ---- */

/* "none" ends a limit of one's own. 0, or the exit status. */
static int put_limit(char *line, const char *text, int (*unit)(const char *text, uint64_t *ret), const char *example)
{
	uint64_t n;
	int r;

	line += strlen(line);
	if (!text)
		strcpy(line, " -");
	else if (input_is(input_of(text), "none"))
		strcpy(line, " 0");
	else if (input_is(input_of(text), "unlimited"))
		strcpy(line, " unlimited");
	else if ((r = unit(text, &n)) == -ERANGE)
		return refuse(text, unit == parse_time ? UNITS_TIME_TOO_LONG : "the number is too large; for no limit use unlimited");
	else if (r < 0)
		return refuse(text, input_remedy(input_of(text), example));
	else
		sprintf(line, " %llu", (unsigned long long)n);
	return 0;
}

/* Whether both are given as numbers, and the soft limit would never be reached. */
static bool is_above(const char *soft, const char *hard, int (*unit)(const char *text, uint64_t *ret))
{
	uint64_t s, h;

	return soft && hard && !unit(soft, &s) && !unit(hard, &h) && s > h;
}

static int explain(const struct args *a, int err)
{
	const char *who = a->who ? a->who : "default";

	if (err == -ENODEV)
		return 1;
	if (err == -EPERM || err == -EACCES)
		return fail(who, "only root sets limits");
	if (err == -EOPNOTSUPP)
		return fail(a->fs_name, "CFS keeps no quota for an external filesystem; use the tools of its source");
	if (err == -ENODATA)
		return fail(who, "no tree quota is set on this directory");
	if (err == -EINVAL)
		return fail(who, strcmp(a->id, "0") ? "the server rejects this limit as invalid" : "root cannot have limits");
	return fail(who, strerror(-err));
}

static void print_result(const struct args *a, const struct quota_line *l)
{
	char used[UNITS_LEN], files[UNITS_LEN], limit[UNITS_LEN];
	const struct quota_sum *b = &l->bytes, *f = &l->files;

	if (a->cluster)
		printf("%s in the whole cluster: ", a->who);
	else if (strcmp(a->type, "tree"))
		printf("%s in filesystem %s: ", a->who ? a->who : "default", a->fs_name);
	else
		printf("%s: ", ESCAPED_PATH(a->who));
	if (!l->id && !strcmp(a->type, "tree")) {
		printf("no limit any more\n");
		return;
	}
	if (!quota_has_limits(l))
		printf("no limit, ");
	if (b->hard)
		printf("%s, ", units_size(b->hard, limit));
	if (b->soft)
		printf("soft %s, ", units_size(b->soft, limit));
	if (f->hard)
		printf("%s files, ", units_count(f->hard, limit));
	if (f->soft)
		printf("soft %s files, ", units_count(f->soft, limit));
	if (a->who)
		printf("holding %s in %s file%s\n", units_size(b->used, used), units_count(f->used, files), f->used == 1 ? "" : "s");
	else
		printf("the default for each limit that a %s lacks\n", a->type);
}

/* What was in a tree before is counted while it is in use: who set its limit waits to hear what it holds. */
static int read_counted(const struct args *a, struct quota_lines *ret_lines)
{
	bool wait = a->type && !strcmp(a->type, "tree") && a->who;
	int r = a->cluster ? quota_cluster_read(a->type, a->id, ret_lines) : quota_read(a->fs_name, ret_lines);

	while (!r && wait && ret_lines->counting) {
		quota_lines_release(ret_lines);
		usleep(COUNTING_US);
		r = quota_read(a->fs_name, ret_lines);
	}
	return r;
}

/* Returns the exit status. */
static int print_grace(const struct args *a, const struct quota_line *l)
{
	uint64_t bytes = l->bytes.grace_s, files = l->files.grace_s;
	char buf[UNITS_LEN], whose[ESCAPE_SIZE(PATH_MAX) + 2 * CONFIG_NAME_MAX];

	if (a->cluster)
		snprintf(whose, sizeof(whose), "%s in the whole cluster", ESCAPED_PATH(a->who));
	else if (a->who)
		snprintf(whose, sizeof(whose), "%s in filesystem %s", ESCAPED_PATH(a->who), a->fs_name);
	else
		snprintf(whose, sizeof(whose), "filesystem %s", a->fs_name);
	if (a->who && bytes == UINT64_MAX && files == UINT64_MAX)
		return fail(a->who, "no soft limit is exceeded, so there is no grace period to change: nothing was done");
	if (bytes != UINT64_MAX)
		printf("%s: soft limits may be exceeded for %s\n", whose, units_time(bytes, buf));
	if (files != UINT64_MAX && files != bytes)
		printf("%s: soft limits of files may be exceeded for %s\n", whose, units_time(files, buf));
	return 0;
}

static int say_result(const struct args *a, bool grace)
{
	const struct quota_line none = { .bytes.grace_s = UINT64_MAX, .files.grace_s = UINT64_MAX }, *l;
	struct quota_lines lines;
	int status = 0;

	if (read_counted(a, &lines) < 0)
		return 1;
	l = quota_find(&lines, a->fs_name, a->type, a->id);
	l = l ? l : &none;
	if (l->is_pending)
		status = fail(a->who, "the limit is set, but not in force until the server of every filesystem has received it: see cfs status");
	else if (grace)
		status = print_grace(a, l);
	else
		print_result(a, l);
	quota_lines_release(&lines);
	return status;
}

static int write_line(const struct args *a, const char *line)
{
	return a->cluster ? quota_cluster_write(line) : quota_write(a->fs_name, line);
}

static int set(struct args *a)
{
	static const char size[] = "not a size: give a number of bytes, a size such as 10G, none or unlimited",
			  count[] = "not a number of files: give a number such as 500 or 100k, none or unlimited";
	char line[sizeof(a->id) + 256];
	int r;

	if (!a->type)
		return refuse("set", "specify whose limit to set: --user, --group, --tree, --default-user or --default-group");
	if (!a->value && !a->soft && !a->files && !a->soft_files)
		return refuse("set", "the limit is missing: 10G, --soft 8G, --files 100k or --soft-files 80k; none removes a limit");
	if (is_above(a->soft, a->value, units_parse_size) || is_above(a->soft_files, a->files, units_parse_count))
		return refuse("set", "the soft limit is above the hard one, so it would never be reached");
	r = resolve(a);
	if (r < 0)
		return 1;
	snprintf(line, sizeof(line), "%s%s %s", a->cluster ? "cluster-" : "", a->type, a->id);
	if (put_limit(line, a->soft, units_parse_size, size) || put_limit(line, a->value, units_parse_size, size) ||
	    put_limit(line, a->soft_files, units_parse_count, count) || put_limit(line, a->files, units_parse_count, count))
		return EXIT_USAGE;
	r = write_line(a, line);
	return r < 0 ? explain(a, r) : say_result(a, false);
}

static int remove_limits(struct args *a)
{
	if (!a->type)
		return refuse("remove", "specify whose limits to remove: --user, --group, --tree, --default-user or --default-group");
	if (a->soft || a->files || a->soft_files)
		return refuse("remove", "this removes all limits; to remove one, set it to none");
	a->value = a->soft = a->files = a->soft_files = "none";
	return set(a);
}

static int grace(struct args *a)
{
	static const char *const types[] = { "user", "group", "tree" };
	static const char time[] = "a time has a unit, like 7d, 1d12h or 90s, and is not 0";
	char line[sizeof(a->id) + 256];
	bool all = !a->type;
	int r;

	if (!a->value && !a->files)
		return refuse("grace", "the grace period is missing: give a time such as 7d");
	if (a->soft || a->soft_files)
		return refuse("grace", "this sets no limit: give --soft and --soft-files to cfs quota set");
	r = all ? 0 : resolve(a);
	for (int i = 0; !r && i < (all ? 3 : 1); i++) {
		if (all) {
			a->type = types[i];
			r = resolve(a);
		}
		snprintf(line, sizeof(line), "grace %s%s %s", a->cluster ? "cluster-" : "", a->type, a->id);
		if (put_limit(line, a->value, parse_time, time) ||
		    put_limit(line, a->files ? a->files : a->value, parse_time, time))
			return EXIT_USAGE;
		r = write_line(a, line);
		if (r < 0)
			return explain(a, r);
	}
	return r < 0 ? 1 : say_result(a, true);
}

/* ---- show, report, check ---- */

/* Whether a line is about who runs the command: himself, a group of his, a tree that he can enter. */
static bool is_ours(const struct quota_line *l)
{
	gid_t groups[1024];
	int n = getgroups(1024, groups);
	unsigned long id = strtoul(l->id, NULL, 10);

	if (!strcmp(l->id, "default"))
		return false;
	if (!strcmp(l->type, "user"))
		return id == geteuid();
	if (!strcmp(l->type, "tree") || id == getegid())
		return true;
	while (n-- > 0)
		if (groups[n] == id)
			return true;
	return false;
}

/* Keeps what is asked for: of one whose name is given, of who asks, or (ALL) everything. */
static void select_lines(struct quota_lines *l, const struct args *a, bool all)
{
	size_t nr = 0;

	for (size_t i = 0; i < l->nr; i++) {
		struct quota_line *q = &l->of[i];
		bool keep = a->type ? !strcmp(q->type, a->type) && !strcmp(q->id, a->id) :
			    all	    ? strcmp(q->id, "default") || quota_has_limits(q) :
				      is_ours(q);

		/* One filesystem alone does not tell what is used of a limit for the cluster. */
		if (keep && (quota_is_of_cluster(q) ? !a->fs : !a->cluster))
			l->of[nr++] = *q;
		else {
			free(q->id);
			free(q->path);
		}
	}
	l->nr = nr;
}

static int show(struct args *a, bool all)
{
	struct quota_lines lines;
	char self[16];
	int status = 0;

	if (a->type && resolve(a) < 0)
		return 1;
	if (quota_read_answering(a->type && !strcmp(a->type, "tree") && a->who ? a->fs_name : a->fs, &lines) < 0)
		return 1;
	if (a->who && !strcmp(a->type, "tree"))
		quota_name_hidden(&lines, a->who);
	quota_name_hidden(&lines, ".");
	quota_name_hidden(&lines, getenv("HOME"));
	snprintf(self, sizeof(self), "%u", geteuid());
	if (a->who && strcmp(a->type, "tree"))
		quota_add_unused(&lines, a->type, a->id);
	else if (!a->type && !all)
		quota_add_unused(&lines, "user", self);
	if (quota_cluster_sum(&lines, a->cluster) < 0)
		status = fail(a->action, strerror(ENOMEM));
	select_lines(&lines, a, all);
	if (all)
		quota_sort(&lines);
	if (a->who && !lines.nr && !lines.is_partial)
		status = fail(a->who, !strcmp(a->type, "tree") ? "no tree quota is set on this directory" :
				      geteuid()		       ? "nothing is used, or you are not allowed to see this usage" :
								 "nothing is used, and there is no limit");
	if (a->json || !status)
		(a->json ? quota_show_json : quota_show_table)(&lines);
	fflush(stdout);
	if (lines.is_partial)
		status = fail(a->action, "only the filesystems that answer are shown and summed");
	quota_lines_release(&lines);
	return status;
}

static int check(const struct args *a)
{
	_cleanup_free_ char *text = NULL;
	const char *fs = a->fs ? a->fs : "root";
	int r = quota_read_check(fs, &text);

	if (r < 0)
		return 1;
	if (a->json) {
		quota_show_wrong_json(fs, text);
		return *text != '\0';
	}
	if (!*text) {
		printf("%s: the recorded usage matches the files\n", fs);
		return 0;
	}
	printf("%s: the recorded usage is wrong; each line has type, id, recorded bytes and files, and actual bytes and files:\n%s", fs, text);
	return 1;
}

static bool is_change(const struct args *a)
{
	return !strcmp(a->action, "set") || is_grace(a) || !strcmp(a->action, "remove");
}

/* 0, or the exit status. */
static int check_cluster(const struct args *a)
{
	if (a->fs)
		return refuse("--cluster", "this option covers all filesystems together: leave --fs out");
	if (!strcmp(a->action, "check"))
		return refuse("--cluster", "each filesystem is checked separately: use --fs");
	if (a->type && !strcmp(a->type, "tree"))
		return refuse("--cluster", "a tree lies in one filesystem: leave --cluster out");
	if (a->type && !a->who)
		return refuse("--cluster", "defaults hold for one filesystem: use --fs, or name a user or group");
	if (is_change(a) && !a->type)
		return refuse("--cluster", "specify --user or --group; the default grace period is set without --cluster");
	return 0;
}

int cmd_quota(int argc, char **argv)
{
	static const char doc[] =
		"Shows the disk usage of users, groups and directory trees, and sets their limits.\v"
		"The LIMIT none makes the default apply. With a SUBJECT, grace sets the time that remains now.";
	struct args a = { 0 };
	char fs[CONFIG_NAME_MAX];
	const struct cli_option options[] = {
		{ NULL, 0, NULL, 0, "SUBJECT is one of:", 1 },
		{ "user", 'u', "USER", 0, "A user, by name or number", 1 },
		{ "group", 'g', "GROUP", 0, "A group", 1 },
		{ "tree", 't', "DIR", 0, "A directory with all that is below it", 1 },
		{ "default-user", OPT_DEFAULT_USER, NULL, 0, "The default for each limit that a user lacks", 1 },
		{ "default-group", OPT_DEFAULT_GROUP, NULL, 0, "The default for each limit that a group lacks", 1 },
		{ NULL, 0, NULL, 0, "Limits, besides the hard LIMIT on bytes (10G):", 2 },
		{ "soft", OPT_SOFT, "LIMIT", 0, "Soft limit on bytes, which may be exceeded for the grace period", 2 },
		{ "files", OPT_FILES, "LIMIT", 0, "Hard limit on files (100k); with grace: the grace period for files", 2 },
		{ "soft-files", OPT_SOFT_FILES, "LIMIT", 0, "Soft limit on files", 2 },
		{ NULL, 0, NULL, 0, "Other options:", 3 },
		{ "fs", OPT_FS, "NAME", 0, "A filesystem, by name or path [set, grace, check: root; show, report: all]", 3, .text = &a.fs },
		{ "cluster", OPT_CLUSTER, NULL, 0, "All filesystems together, for a user or a group", 3, .flag = &a.cluster },
		{ "json", 'j', NULL, 0, "show, report, check: as JSON", 3, .flag = &a.json },
		{ 0 },
	};

	cli_parse(argc, argv, options, parse, doc, &a);
	if (a.cluster && check_cluster(&a))
		return EXIT_USAGE;
	if (a.fs && !(a.fs = mounted_name("quota", a.fs, is_change(&a) ? FS_CHANGE : FS_INSPECT, fs)))
		return 1;
	if (!strcmp(a.action, "set"))
		return set(&a);
	if (!strcmp(a.action, "grace"))
		return grace(&a);
	if (a.value)
		return refuse(a.value, "unexpected argument: select a quota with --user, --group or --tree");
	if (!strcmp(a.action, "show") || !strcmp(a.action, "report"))
		return show(&a, a.action[0] == 'r');
	if (!strcmp(a.action, "remove"))
		return remove_limits(&a);
	return a.type ? refuse("check", "a check covers a whole filesystem: use --fs instead of a user, group or tree") : check(&a);
}
