/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs backup: the arguments, and the list. */
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/backup.h"
#include "cli/backup/catalog.h"
#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "cli/lib/units.h"

enum { OPT_NAME = 0x200, OPT_KEEP, OPT_SNAPSHOT, OPT_FILES_ONLY, OPT_RSH };

static bool is(const struct backup_args *a, const char *verb)
{
	return !strcmp(a->verb ?: "list", verb);
}

static void check(const struct backup_args *a, const struct argp_state *state)
{
	const char *host = a->site.host;

	if ((a->keep && !is(a, "send")) || (a->json && !is(a, "list")) ||
	    ((a->snapshot || a->files_only) && !is(a, "restore")) ||
	    (a->name && !is(a, "send") && !is(a, "restore")))
		usage_error(state, "an option is not for this subcommand: see cfs backup %s --help",
			    a->verb ?: "list");
	if (!host && (is(a, "send") || is(a, "restore") || a->site.rsh))
		argp_error(state, "the host is missing: name a node of the second site");
	if (host && (!*host || *host == '-'))
		usage_error(state, "'%s' is no host: give a name as ssh takes it", host);
	if (a->site.rsh && !*a->site.rsh)
		argp_error(state, "--rsh is empty: give a command such as 'ssh -p 2222'");
	if (a->name && !catalog_name_is_good(a->name))
		usage_error(state, "--name %s: use up to %d letters, digits, _ and -", a->name,
			    CONFIG_NAME_MAX - 1);
	if (is(a, "serve") && isatty(STDIN_FILENO))
		argp_error(state, "serve is not for a terminal: run cfs backup send on the cluster "
				  "that is to be backed up");
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct backup_args *a = state->input;

	if (key == OPT_KEEP)
		a->keep = (unsigned)quantity_number(state, "--keep", arg, 1, BACKUP_KEEP_MAX);
	else if (key == ARGP_KEY_ARG && !a->verb)
		a->verb = arg;
	else if (key == ARGP_KEY_ARG && !a->site.host && !is(a, "serve"))
		a->site.host = arg;
	else if (key == ARGP_KEY_END)
		check(a, state);
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

static void print_table(const json_t *rows)
{
	const int name_width = field_width(rows, "name", "NAME");
	const int snapshot_width = field_width(rows, "snapshot", "SNAPSHOT");
	const json_t *row;
	char date[UNITS_LEN];
	size_t i;

	if (!json_array_size(rows)) {
		puts("There are no backups.");
		return;
	}
	printf("%-*s  %-*s  %-19s  FILESYSTEMS\n", name_width, "NAME", snapshot_width, "SNAPSHOT",
	       "CREATED");
	json_array_foreach(rows, i, row)
		printf("%-*s  %-*s  %-19s  %zu%s\n", name_width, field_text(row, "name"),
		       snapshot_width, field_text(row, "snapshot"),
		       units_date((time_t)field_integer(row, "created"), true, date),
		       json_array_size(json_object_get(row, "filesystems")),
		       json_is_true(json_object_get(row, "complete")) ? "" : "  INCOMPLETE");
}

static int show(json_t *taken, const struct backup_args *a)
{
	json_auto_t *list = taken;

	if (list && a->json)
		cli_print_json(json_incref(list));
	else if (list)
		print_table(json_object_get(list, "backups"));
	return !list;
}

int cmd_backup(int argc, char **argv)
{
	struct backup_args a = { 0 };
	const struct cli_option options[] = {
		{ "name", OPT_NAME, "NAME", 0,
		  "What the second site calls these backups [send: the cluster's name]",
		  .text = &a.name },
		{ "keep", OPT_KEEP, "COUNT", 0, "How many backups the second site keeps [7]" },
		{ "snapshot", OPT_SNAPSHOT, "SNAPSHOT", 0, "Restore this backup [the newest]",
		  .text = &a.snapshot },
		{ "files-only", OPT_FILES_ONLY, NULL, 0,
		  "Restore no jobs, addresses, targets or external filesystems, as for a drill",
		  .flag = &a.files_only },
		{ "rsh", OPT_RSH, "COMMAND", 0, "The remote shell, with its options [ssh]",
		  .text = &a.site.rsh },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Sends all filesystems and the cluster's settings to a second site, and brings "
		  "them back into a new cluster.\v"
		  "HOST is a node of another cluster, which may be a single machine. Root must be "
		  "able to log in there with ssh. After the first backup, only changes are sent.",
		  &a);
	signal(SIGPIPE, SIG_IGN);
	if (is(&a, "list") && a.site.host) {
		SITE_SCOPE(site, a.site);

		return show(site_ask(&site, json_pack("{ss}", "action", "list")), &a);
	}
	if (cli_connect("backup", &n, BACKUP_ASK_MS) < 0)
		return 1;
	if (is(&a, "send"))
		return backup_send(&n, &a);
	if (is(&a, "restore"))
		return backup_restore(&n, &a);
	return is(&a, "serve") ? backup_serve(&n) : show(backup_list_own(&n), &a);
}
