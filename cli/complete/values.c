/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/complete/values.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/lib/mount_point.h"
#include "common/bytes.h"
#include "common/cleanup.h"

/* A cluster that does not answer must not block the user's shell. */
enum { LISTING_S = 2 };

void values_offer(struct partial typed, const char *value)
{
	const char *start = typed.word + typed.skip;

	if (!strncmp(value, start, strlen(start)))
		printf("%.*s%s\n", (int)typed.skip, typed.word, value);
}

/* ---- listings ---- */

/* Prints a table: a heading, and rows that begin with a name. ARGS are for cfs. */
static void print_listing(const char *const args[2])
{
	const struct dirent *entry;
	DIR *proc;

	if (args) {
		execl("/proc/self/exe", "cfs", args[0], args[1], (char *)NULL);
		return;
	}
	proc = opendir(MOUNT_POINT "/proc");
	dprintf(STDOUT_FILENO, "PID\n");
	while (proc && (entry = readdir(proc)))
		if (isdigit((unsigned char)entry->d_name[0]))
			dprintf(STDOUT_FILENO, "%s\n", entry->d_name);
	if (proc)
		closedir(proc);
}

static void offer_first_column(struct partial typed, FILE *table)
{
	_cleanup_free_ char *line = NULL;
	size_t size = 0;

	for (bool is_heading = true; getline(&line, &size, table) > 1; is_heading = false) {
		line[strcspn(line, " \n")] = 0;
		if (!is_heading && *line)
			values_offer(typed, line);
	}
}

/* ARGS is NULL for the processes. */
static void offer_listing(struct partial typed, const char *const args[2])
{
	FILE *table;
	int fds[2];
	pid_t child;

	if (pipe2(fds, O_CLOEXEC) < 0)
		return;
	child = fork();
	if (!child) {
		dup2(fds[1], STDOUT_FILENO);
		alarm(LISTING_S);
		print_listing(args);
		_exit(0);
	}
	close(fds[1]);
	table = fdopen(fds[0], "r");
	if (table) {
		offer_first_column(typed, table);
		fclose(table);
	} else {
		close(fds[0]);
	}
	if (child > 0)
		waitpid(child, NULL, 0);
}

void values_offer_names(struct partial typed, const char *noun)
{
	offer_listing(typed, (const char *[]){ noun, "list" });
}

/* ---- placeholders ---- */

static void offer_pids(struct partial typed)
{
	offer_listing(typed, NULL);
}

static void offer_replicas(struct partial typed)
{
	offer_listing(typed, (const char *[]){ "export", "--list" });
}

static void offer_snapshots(struct partial typed)
{
	offer_listing(typed, (const char *[]){ "snapshot", "--no-space" });
}

static void offer_users(struct partial typed)
{
	for (const struct passwd *user; (user = getpwent());)
		values_offer(typed, user->pw_name);
	endpwent();
}

static void offer_groups(struct partial typed)
{
	for (const struct group *group; (group = getgrent());)
		values_offer(typed, group->gr_name);
	endgrent();
}

static void offer_variables(struct partial typed)
{
	char name[GRAMMAR_TEXT_MAX];

	for (char **variable = environ; *variable; variable++) {
		snprintf(name, sizeof(name), "%.*s", (int)strcspn(*variable, "=\n"), *variable);
		values_offer(typed, name);
	}
}

static const struct placeholder {
	const char *name, *noun, *request;
	void (*offer)(struct partial typed);
} placeholders[] = {
	{ "NODE", .noun = "node" },
	{ "FILESYSTEM", .noun = "fs" },
	{ "SNAPSHOT", .offer = offer_snapshots },
	{ "JOB", .noun = "job" },
	{ "ID", .noun = "token" },
	{ "PID", .offer = offer_pids },
	{ "REPLICA", .offer = offer_replicas },
	{ "USER", .offer = offer_users },
	{ "GROUP", .offer = offer_groups },
	{ "VARIABLE", .offer = offer_variables },
	{ "FILE", .request = ":files" },
	{ "PATH", .request = ":files" },
	{ "DISK", .request = ":files" },
	{ "DIR", .request = ":directories" },
	{ "DIRECTORY", .request = ":directories" },
	{ "COMMAND", .request = ":commands" },
	{ "PROGRAM", .request = ":commands" },
};

static void offer_placeholder(struct partial typed, const char *name)
{
	for (size_t i = 0; i < ARRAY_LEN(placeholders); i++) {
		const struct placeholder *p = &placeholders[i];

		if (strcmp(p->name, name) != 0)
			continue;
		if (p->noun)
			values_offer_names(typed, p->noun);
		else if (p->offer)
			p->offer(typed);
		else
			puts(p->request);
	}
}

static void offer_alternative(struct partial typed, char *name)
{
	const char *comma = strrchr(typed.word + typed.skip, ',');
	char *list = strstr(name, ",...");

	if (list)
		*list = 0;
	if (list && comma)
		typed.skip = (size_t)(comma + 1 - typed.word);
	if (isupper((unsigned char)*name))
		offer_placeholder(typed, name);
	else if (*name != '-')
		values_offer(typed, name);
}

void values_offer_spec(struct partial typed, const struct grammar_row *command, const char *spec)
{
	char names[GRAMMAR_TEXT_MAX], values[GRAMMAR_TEXT_MAX];

	snprintf(names, sizeof(names), "%s", spec);
	for (char *rest = names, *name; (name = strsep(&rest, "|"));) {
		const char *replacement = command ? grammar_values(command, name) : NULL;

		snprintf(values, sizeof(values), "%s", replacement ?: name);
		for (char *others = values, *value; (value = strsep(&others, "|"));)
			offer_alternative(typed, value);
	}
}
