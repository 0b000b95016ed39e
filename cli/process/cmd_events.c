/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs events: shows and follows the file cluster/events. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mounted.h"
#include "cli/lib/units.h"
#include "cluster/events/event.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/encoding/json.h"
#include "common/escape.h"
#include "common/input.h"

enum {
	POLL_MS = 2000, /* a restarted mount daemon does not know who polls */
	PAUSE_MS = 200, /* after an earlier release's daemon, the kernel calls every file ready */
};

struct listing {
	bool follow, json, only_new;
	size_t nr_printed;
};

static json_t *json_of_field(struct text key, const char *value)
{
	static const char *const numbers[] = { "pid",	 "uid",	    "by",   "status",
					       "signal", "node_id", "count" };
	int64_t n;

	for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
		if (text_is(key, numbers[i]) && text_i64(input_of(value), &n))
			return json_integer(n);
	return json_string(ESCAPED_PATH(value));
}

static void print_json(const struct listing *l, double when, struct text name, struct text fields)
{
	json_t *event = json_pack("{sf ss%}", "time", when, "event", name.p, text_len(name));
	char value[EVENT_TEXT_MAX];
	struct text key;

	while (event_next_field(&fields, &key, value))
		json_object_setn_new(event, key.p, text_len(key), json_of_field(key, value));
	if (!l->follow)
		fputs(l->nr_printed ? ",\n  " : "\n  ", stdout);
	json_dumpf(event, stdout, JSON_REAL_PRECISION(13));
	if (l->follow)
		putchar('\n');
	json_decref(event);
}

static void print_text(time_t when, struct text name, struct text fields)
{
	char date[UNITS_LEN];

	printf("%s %-15.*s %.*s\n", units_date(when, true, date), (int)text_len(name), name.p,
	       (int)text_len(fields), fields.p);
}

static void print_line(struct listing *l, const char *line)
{
	char *rest;
	double when = strtod(line, &rest);
	struct text fields = input_trim(input_of(rest)), name;

	if (!text_word(&fields, &name))
		return;
	/* A node that cannot be asked matters for the new events too. */
	if (l->only_new && !text_is(name, event_kind_name(EVENT_UNREACHABLE)) &&
	    !text_is(name, event_kind_name(EVENT_REACHABLE)))
		return;
	if (l->json)
		print_json(l, when, name, fields);
	else
		print_text((time_t)when, name, input_trim(fields));
	l->nr_printed++;
}

/* Returns 1 if the file had any lines, 0 if it had none, or -errno. */
static int print_available(struct listing *l, FILE *f)
{
	_cleanup_free_ char *line = NULL;
	size_t size = 0;
	int any = 0;

	clearerr(f);
	for (; getline(&line, &size, f) > 0; any = 1)
		print_line(l, line);
	return ferror(f) ? -errno : any;
}

/* Ends when the output is closed, so that `cfs events -f | grep -m1 ...` ends at once. */
static int follow(struct listing *l, FILE *f)
{
	struct pollfd fds[] = { { .fd = fileno(f), .events = POLLIN }, { .fd = STDOUT_FILENO } };
	int r = 0;

	l->only_new = false;
	while (r >= 0 && fflush(stdout) == 0) {
		if (poll(fds, ARRAY_LEN(fds), POLL_MS) < 0 && errno != EINTR)
			return -errno;
		if (fds[1].revents)
			break;
		r = print_available(l, f);
		if (!r && fds[0].revents)
			poll(NULL, 0, PAUSE_MS);
	}
	return r;
}

static int show(struct listing *l)
{
	char dir[PATH_MAX], path[PATH_MAX + 16];
	int r = mounted_control(dir);
	FILE *f;

	if (r < 0)
		return r;
	snprintf(path, sizeof(path), "%s/../events", dir);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	if (l->json && !l->follow)
		putchar('[');
	r = print_available(l, f);
	if (r >= 0 && l->follow)
		r = follow(l, f);
	else if (r >= 0 && l->json)
		puts("\n]");
	fclose(f);
	return r;
}

static const char *explain(int error)
{
	if (error == -ENODEV)
		return "the cluster is not mounted on this machine";
	if (error == -ENOENT)
		return "the mount's daemon is of an earlier release; mount.fuse.cfs(8) says how to "
		       "replace it";
	if (error == -EMFILE)
		return "too many programs are reading them on this node; end some of yours";
	return strerror(-error);
}

int cmd_events(int argc, char **argv)
{
	struct listing l = { 0 };
	const struct cli_option options[] = {
		{ "follow", 'f', NULL, 0, "Keep printing events as they happen",
		  .flag = &l.follow },
		{ "new", 'n', NULL, 0, "Like --follow, but without the past events",
		  .flag = &l.only_new },
		{ "json", 'j', NULL, 0, "As a JSON array; when following, one object a line",
		  .flag = &l.json },
		{ 0 },
	};
	int r;

	cli_parse(argc, argv, options, NULL,
		  "Shows the recent events of the cluster's jobs, nodes and filesystems.\vThe "
		  "newest event comes last.",
		  NULL);
	l.follow |= l.only_new;
	r = show(&l);
	if (r < 0)
		print_error("cfs events: cannot read the events: %s\n", explain(r));
	return r < 0;
}
