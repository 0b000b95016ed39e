/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs drain prints about processes. */
#include <pwd.h>
#include <stdio.h>

#include "cli/fs/drain.h"
#include "common/bytes.h"
#include "common/escape.h"

#define DETAILS_MAX 4 /* of one kind; --json has all */

/* The first row that fits says what happens when the node stops. RESTART NULL fits any process. */
static const struct effect {
	const char *kind, *restart, *text;
} effects[] = {
	{ "parent", "tied", "it is KILLED, and not restarted" },
	{ "parent", "standby", "another node takes over" },
	{ "terminal", NULL, "it gets SIGHUP, which ENDS most programs" },
	{ "memory", NULL, "it is KILLED" },
	{ "pipe", "standby", "its output continues in a file cfs-run-*.out" },
	{ "pipe", NULL, "its input ends, and its next output ENDS it by SIGPIPE" },
	{ "socket", NULL, "it loses the network" },
	{ "unix-socket", NULL, "it loses these connections" },
	{ "file", NULL, "it works on copies, or gets I/O errors" },
	{ "directory", NULL, "it cannot open the other files there" },
	{ "parent", NULL, "its exit status is lost" },
};

size_t drain_count(const struct drain *d, const char *state)
{
	const json_t *process;
	size_t i, nr = 0;

	json_array_foreach(d->processes, i, process)
		nr += drain_is(process, "state", state);
	return nr;
}

void drain_show_name(const json_t *process)
{
	const uint32_t uid = drain_number(process, "uid");
	const struct passwd *user = getpwuid(uid);

	printf("  %u (%s, ", drain_number(process, "pid"), drain_text(process, "command"));
	if (user)
		printf("%s)", ESCAPED_PATH(user->pw_name));
	else
		printf("user %u)", uid);
}

static const char *effect_of(const json_t *process, const char *kind)
{
	for (const struct effect *e = effects; e < effects + ARRAY_LEN(effects); e++)
		if (!strcmp(e->kind, kind) &&
		    (!e->restart || drain_is(process, "restart", e->restart)))
			return e->text;
	return "it loses this";
}

/* Prints the line of the kind that the dependency FIRST has, unless an earlier one has it too. */
static void show_kind(const json_t *process, const json_t *depends, size_t first)
{
	const char *kind = drain_text(json_array_get(depends, first), "kind");
	const json_t *one;
	size_t i, nr = 0;

	json_array_foreach(depends, i, one) {
		if (!drain_is(one, "kind", kind))
			continue;
		if (i < first)
			return;
		if (!nr)
			printf("    %s (%s", kind, drain_text(one, "detail"));
		else if (nr <= DETAILS_MAX)
			printf(", %s", nr < DETAILS_MAX ? drain_text(one, "detail") : "...");
		nr++;
	}
	printf("): %s\n", effect_of(process, kind));
}

void drain_show_dependents(const struct drain *d, bool with_away)
{
	const json_t *process;
	size_t i, nr = 0;

	json_array_foreach(d->processes, i, process) {
		const json_t *depends = json_object_get(process, "depends");
		const bool is_away = with_away && drain_is(process, "state", "away");

		if (!json_array_size(depends) ||
		    !(is_away || drain_is(process, "state", "movable")))
			continue;
		if (!nr++)
			printf("%s: warning: these jobs still depend on it. If it stops:\n",
			       d->node.name);
		drain_show_name(process);
		if (is_away)
			printf(" on %s\n", drain_text(process, "node"));
		else
			printf(" after its move\n");
		for (size_t k = 0; k < json_array_size(depends); k++)
			show_kind(process, depends, k);
	}
}

static void show_all(const struct drain *d, const char *state, const char *heading)
{
	const json_t *process, *reason;
	size_t i, k;

	if (drain_count(d, state))
		printf("%s: %s (%zu):\n", d->node.name, heading, drain_count(d, state));
	json_array_foreach(d->processes, i, process) {
		if (!drain_is(process, "state", state))
			continue;
		drain_show_name(process);
		json_array_foreach(json_object_get(process, "reasons"), k, reason)
			printf("%s%s", k ? "\n    " : ": ", json_string_value(reason));
		putchar('\n');
	}
}

void drain_show_result(const struct drain *d)
{
	show_all(d, "movable", "these processes can move");
	show_all(d, "stays", "these processes stay, and end if it stops");
	show_all(d, "failed", "these processes cannot move, and end if it stops");
	fflush(stdout);
}
