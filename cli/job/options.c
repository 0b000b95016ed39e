/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/options.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

#define KEY(id) (OPTION_KEY + UNIT_##id)

const struct cli_option job_options[] = {
	{ NULL, 0, NULL, 0, "For add and set. An empty value restores the default:", 1 },
	{ "description", KEY(DESCRIPTION), "TEXT", 0, "What the job is for" },
	{ "user", KEY(USER), "USER", 0, "Run it as USER; only for root" },
	{ "dir", KEY(DIRECTORY), "DIRECTORY", 0, "Its working directory [the current one]" },
	{ "env", KEY(ENVIRONMENT), "NAME[=VALUE]", 0,
	  "Set a variable; it inherits only PATH, LANG and TZ" },
	{ "unset-env", OPTION_UNSET_ENV, "NAME", 0, "Remove a variable" },
	{ "restart", KEY(RESTART), "WHEN", 0,
	  "on-failure, always or no [on-failure; with a schedule, no]" },
	{ "check", KEY(CHECK), "COMMAND", 0,
	  "A shell command that succeeds while the job is healthy" },
	{ "check-interval", KEY(CHECK_INTERVAL), "TIME", 0, "The time between two checks [5s]" },
	{ "check-timeout", KEY(CHECK_TIMEOUT), "TIME", 0, "A check that takes longer fails [5s]" },
	{ "ip", KEY(ADDRESS), "ADDRESS|auto", 0, "Give it an address of its own; see cfs ip" },
	{ "balance", KEY(BALANCE), NULL, 0, "Let it move by itself to where it runs faster" },
	{ "no-balance", OPTION_NO_BALANCE, NULL, 0, "Undo --balance" },
	{ "pair", KEY(PAIR), NULL, 0, "Keep a standby that continues it if its node dies" },
	{ "no-pair", OPTION_NO_PAIR, NULL, 0, "Undo --pair" },
	{ "epoch", KEY(EPOCH), "MS", 0, "With --pair: how often the standby is updated [500]" },
	{ "nodes", KEY(NODES), "NODE,...", 0, "Run it only on these nodes" },
	{ "after", KEY(AFTER), "JOB,...", 0, "Start it only when these jobs are ready" },
	{ "apart", KEY(APART), "JOB,...", 0, "Never run it on a node with one of these jobs" },
	{ "count", KEY(COUNT), "N", 0, "Run N copies [1]" },
	{ "every", KEY(EVERY), "TIME", 0, "Run it once in the whole cluster every TIME" },
	{ "calendar", KEY(CALENDAR), "WHEN", 0,
	  "The same at a calendar time, such as daily, \"Mon 03:00\" or \"0 3 * * 1\"" },
	{ "property", OPTION_PROPERTY, "KEY=VALUE", 0,
	  "Set any key of cfs-job(5), such as MemoryMax=2G" },
	{ "allow-external", KEY(EXTERNAL), NULL, 0,
	  "Accept a command such as docker run, whose work CFS cannot end" },
	{ NULL, 0, NULL, 0, "Containers:", 2 },
	{ "image", KEY(IMAGE), "IMAGE", 0,
	  "Run this image with Podman: a name in a registry, or an archive in /cluster" },
	{ "volume", KEY(VOLUME), "SOURCE:PATH", 0, "Mount the directory SOURCE in the container" },
	{ "publish", KEY(PUBLISH), "PORT:INNER", 0, "Forward PORT to the container's port INNER" },
	{ "compose", KEY(COMPOSE), "FILE", 0, "Run the containers of a Compose file in /cluster" },
	{ NULL, 0, NULL, 0, "Virtual machines, as for cfs run; see cfs-vm(7):", 3 },
	{ "vm", KEY(DISK), NULL, 0, "Boot DISK, an image in /cluster, in place of a command" },
	{ "memory", KEY(MEMORY), "SIZE", 0, "The guest's memory [1G]" },
	{ "cpus", KEY(CPUS), "N", 0, "The guest's processors [1]" },
	{ "machine", KEY(MACHINE), "TYPE", 0, "QEMU's machine type" },
	{ "format", KEY(FORMAT), "raw|qcow2", 0, "The format of DISK [by its name]" },
	{ "kernel", KEY(KERNEL), "FILE", 0, "Boot this Linux kernel" },
	{ "initrd", KEY(INITRD), "FILE", 0, "The initial RAM disk for --kernel" },
	{ "append", KEY(APPEND), "TEXT", 0, "The command line for --kernel" },
	{ "accel", KEY(ACCEL), "kvm|tcg", 0, "Use KVM, or emulate the processor" },
	{ "migration", KEY(MIGRATION), "live|stop", 0, "How a move copies the memory" },
	{ NULL, 0, NULL, 0, "Other options:", 4 },
	{ "json", OPTION_JSON, NULL, 0, "list, show: print JSON" },
	{ "file", OPTION_FILE, NULL, 0,
	  "show: print the definition as a unit file; set: read it from standard input" },
	{ "follow", OPTION_FOLLOW, NULL, 0, "logs: keep printing new output" },
	{ "lines", OPTION_LINES, "N", 0, "logs: begin with the last N lines [all; with -f, 10]" },
	{ "copy", OPTION_COPY, "N", 0, "logs, podman: only this copy" },
	{ "prune", OPTION_PRUNE, NULL, 0, "apply: remove your jobs that no FILE has" },
	{ "dry-run", OPTION_DRY_RUN, NULL, 0, "apply: only show what would change" },
	{ "wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
	  "add, set, start, restart, apply: fail unless the jobs are ready within TIME [5min]" },
	{ 0 },
};

const char *job_option_name(int option)
{
	for (const struct cli_option *o = job_options; o->doc; o++)
		if (o->key == option)
			return o->name;
	return NULL;
}

void job_print_error(const char *file, const struct unit_error *e)
{
	const bool has_key = e->key < UNIT_KEYS;
	const char *option = has_key && !file ? job_option_name(OPTION_KEY + (int)e->key) : NULL;
	char place[PATH_MAX + 16] = "";

	if (file)
		snprintf(place, sizeof(place), e->line ? "%s:%u: " : "%s: ", file, e->line);
	if (option)
		print_error("cfs job: --%s: %s\n", option, e->text);
	else if (has_key && (file || e->key != UNIT_EXEC_START))
		print_error("cfs job: %s%s: %s\n", place, unit_key_name(e->key), e->text);
	else
		print_error("cfs job: %s%s\n", place, e->text);
}

/* ---- options as keys ---- */

struct editor {
	struct unit *unit;
	struct unit_error error;
	bool is_set[UNIT_KEYS];
	enum unit_key variables; /* the key that --env sets */
};

static bool set_variable(struct editor *e, const char *text)
{
	_cleanup_free_ char *assignment = NULL;

	if (!*text || strchr(text, '='))
		return unit_set(e->unit, e->variables, text, &e->error);
	if (!getenv(text) || asprintf(&assignment, "%s=%s", text, getenv(text)) < 0)
		return unit_fail(e->unit, UNIT_ENVIRONMENT, &e->error,
				 "%.80s is not set here: give NAME=VALUE", text);
	return unit_set(e->unit, e->variables, assignment, &e->error);
}

/* The first option replaces the list, and further ones add to it. */
static bool set_list(struct editor *e, enum unit_key key, const char *text)
{
	struct text rest = input_of(text), item;
	bool is_good = e->is_set[key] || unit_set(e->unit, key, "", &e->error);

	if (!unit_takes_commas(key))
		return is_good && unit_set_line(e->unit, key, text, &e->error);
	while (is_good && input_item(&rest, &item)) {
		_cleanup_free_ char *word = strndup(item.p, text_len(item));

		is_good = unit_set(e->unit, key, word ?: "?", &e->error);
	}
	return is_good;
}

static bool set_path(struct editor *e, enum unit_key key, const char *path)
{
	char absolute[PATH_MAX];

	if (*path && *path != '/' && !realpath(path, absolute))
		return unit_fail(e->unit, key, &e->error, "%.200s: %s", path, strerror(errno));
	return unit_set(e->unit, key, *path && *path != '/' ? absolute : path, &e->error);
}

static void clear(struct editor *e, enum unit_key first, enum unit_key last)
{
	for (enum unit_key key = first; key <= last; key++)
		if (!e->is_set[key])
			e->unit->values[key].len = 0;
}

static bool set_key(struct editor *e, enum unit_key key, const char *value)
{
	_cleanup_free_ char *trimmed = NULL;
	const struct text t = input_trim(input_of(value));
	bool is_good;

	if (key == UNIT_ENVIRONMENT)
		return set_variable(e, value);
	trimmed = strndup(t.p, text_len(t));
	if (key == UNIT_DIRECTORY || key == UNIT_DISK || key == UNIT_KERNEL || key == UNIT_INITRD ||
	    key == UNIT_COMPOSE)
		is_good = set_path(e, key, value);
	else if (key == UNIT_INNER_ENVIRONMENT)
		is_good = unit_set(e->unit, key, value, &e->error);
	else if (unit_is_list(key))
		is_good = set_list(e, key, value);
	else
		is_good = unit_set_line(e->unit, key, trimmed ?: value, &e->error);
	e->is_set[key] = true;
	/* What depends on a setting goes with it. */
	if (key == UNIT_CALENDAR || key == UNIT_EVERY)
		clear(e, UNIT_CALENDAR, UNIT_EVERY);
	if ((key == UNIT_IMAGE || key == UNIT_COMPOSE) && text_len(t))
		clear(e, UNIT_EXEC_START, UNIT_EXEC_START);
	if ((key == UNIT_IMAGE && !text_len(t)) || (key == UNIT_COMPOSE && text_len(t)))
		clear(e, UNIT_IMAGE, UNIT_PODMAN_ARGUMENTS);
	if (key == UNIT_IMAGE && text_len(t))
		clear(e, UNIT_COMPOSE, UNIT_COMPOSE);
	if (key == UNIT_PAIR && !unit_number(e->unit, key, 0))
		clear(e, UNIT_EPOCH, UNIT_EPOCH);
	if (key == UNIT_CHECK && !text_len(t))
		clear(e, UNIT_CHECK_INTERVAL, UNIT_CHECK_FAILURES);
	return is_good;
}

static bool set_property(struct editor *e, const char *text)
{
	const struct text name = text_of(text, strcspn(text, "="));
	const enum unit_key key = unit_key_called(name);

	if (*name.end && key < UNIT_KEYS && key != UNIT_EXEC_START && key != UNIT_NAME)
		return set_key(e, key, name.end + 1);
	return unit_fail(e->unit, UNIT_KEYS, &e->error,
			 "--property %.80s: give KEY=VALUE, with a key of cfs-job(5) other than "
			 "ExecStart and Name",
			 text);
}

static bool apply_one(struct editor *e, const struct job_setting *s)
{
	switch (s->option) {
	case KEY(DISK):
		return true;
	case OPTION_NO_BALANCE:
		return set_key(e, UNIT_BALANCE, "");
	case OPTION_NO_PAIR:
		return set_key(e, UNIT_PAIR, "");
	case OPTION_UNSET_ENV:
		if (strchr(s->value, '='))
			return unit_fail(e->unit, UNIT_KEYS, &e->error,
					 "--unset-env %.80s: give only the name", s->value);
		words_assign(&e->unit->values[e->variables], s->value);
		return true;
	case OPTION_PROPERTY:
		return set_property(e, s->value);
	default:
		return set_key(e, (enum unit_key)(s->option - OPTION_KEY), s->value ?: "yes");
	}
}

static bool set_command(struct editor *e, char **command, bool is_vm)
{
	struct wire_writer *list =
		&e->unit->values[unit_text(e->unit, UNIT_IMAGE) ? UNIT_ARGUMENTS : UNIT_EXEC_START];

	list->len = 0;
	if (is_vm && command[1])
		return unit_fail(e->unit, UNIT_DISK, &e->error,
				 "it takes one disk: put the options before %.80s", *command);
	if (is_vm)
		return set_key(e, UNIT_DISK, *command);
	clear(e, UNIT_DISK, UNIT_MIGRATION);
	for (; *command; command++)
		words_add_literal(list, *command);
	return true;
}

const struct job_setting *job_settings_find(const struct job_settings *settings, enum unit_key key)
{
	for (size_t i = settings->nr; i-- > 0;)
		if (settings->v[i].option == OPTION_KEY + (int)key)
			return &settings->v[i];
	return NULL;
}

bool job_settings_apply(const struct job_settings *settings, struct unit *u)
{
	const struct job_setting *image = job_settings_find(settings, UNIT_IMAGE);
	const bool has_image = image ? *image->value : unit_text(u, UNIT_IMAGE) != NULL;
	struct editor e = { u, .variables = has_image ? UNIT_INNER_ENVIRONMENT : UNIT_ENVIRONMENT };
	bool is_good = true, is_vm = false;

	for (size_t i = 0; i < settings->nr && is_good; i++) {
		is_vm |= settings->v[i].option == KEY(DISK);
		is_good = apply_one(&e, &settings->v[i]);
	}
	if (is_good && is_vm && !settings->command)
		is_good = unit_fail(u, UNIT_DISK, &e.error, "the disk is missing");
	if (is_good && settings->command)
		is_good = set_command(&e, settings->command, is_vm);
	if (is_good && unit_check(u, &e.error))
		return true;
	job_print_error(NULL, &e.error);
	return false;
}

bool job_settings_inherit(const struct job_settings *settings, struct unit *u)
{
	static const char *const variables[] = { "PATH", "LANG", "TZ" };
	const mode_t mask = umask(0);
	struct editor e = { u, .variables = UNIT_ENVIRONMENT };
	char text[8];

	umask(mask);
	snprintf(text, sizeof(text), "%04o", mask);
	if (mask != 022)
		set_key(&e, UNIT_UMASK, text);
	for (size_t i = 0; i < ARRAY_LEN(variables); i++)
		set_variable(&e, variables[i]);
	if (job_settings_find(settings, UNIT_IMAGE) || job_settings_find(settings, UNIT_COMPOSE) ||
	    set_path(&e, UNIT_DIRECTORY, "."))
		return true;
	print_error("cfs job: the current directory cannot be the job's: %s\n", e.error.text);
	return false;
}
