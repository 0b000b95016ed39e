/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs import: restores an archive of cfs export or of tar. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "backup/import.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/escape.h"

static error_t parse(int key, char *arg, struct argp_state *state)
{
	char **dir = state->input;

	if (key == ARGP_KEY_ARG && *dir)
		usage_error(state,
			    "unexpected argument %s: the archive is read from standard input", arg);
	else if (key == ARGP_KEY_ARG)
		*dir = arg;
	else if (key == ARGP_KEY_NO_ARGS)
		usage_error(state, "name the directory to restore into");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

static int report(struct import_result result, bool is_dry_run)
{
	char count[UNITS_LEN], bytes[UNITS_LEN], newer[UNITS_LEN];

	fflush(stdout);
	if (result.nr_replaced || is_dry_run)
		print_error("cfs import: existing files that %s replaced: %s; newer than the "
			    "archive's: %s\n",
			    is_dry_run ? "would be" : "were",
			    units_count(result.nr_replaced, count),
			    units_count(result.nr_newer, newer));
	if (is_dry_run)
		return result.nr_failures ? 1 : 0;
	print_error("cfs import: restored %s files with %s\n",
		    units_count(result.nr_entries, count), units_size(result.nr_bytes, bytes));
	if (result.nr_failures)
		print_error("cfs import: the restore is NOT complete: see the %s report%s above\n",
			    units_count(result.nr_failures, count),
			    result.nr_failures == 1 ? "" : "s");
	return result.nr_failures ? 1 : 0;
}

int cmd_import(int argc, char **argv)
{
	_cleanup_close_ int top = -1;
	bool is_dry_run = false;
	const struct cli_option options[] = {
		{ "dry-run", 'n', NULL, 0, "only name the files that would be replaced",
		  .flag = &is_dry_run },
		{ 0 },
	};
	char *dir = NULL;

	cli_parse(argc, argv, options, parse,
		  "Restores an archive of cfs export or of GNU tar into DIRECTORY, with all "
		  "attributes.\vDIRECTORY must exist, and gets the attributes of the archive's top "
		  "directory. Files of the same names are replaced.",
		  &dir);
	if (isatty(STDIN_FILENO)) {
		print_error("cfs import: will not read an archive from a terminal: redirect the "
			    "input from a file or a pipe\n");
		return EXIT_USAGE;
	}
	if (geteuid()) {
		print_error("cfs import: only root can restore owners: run the command as root\n");
		return 1;
	}
	top = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (top < 0) {
		print_error("cfs import: %s: %s%s\n", ESCAPED_PATH(dir), strerror(errno),
			    errno == ENOENT ? ": create it with cfs fs create or mkdir" : "");
		return 1;
	}
	return report(import_archive(stdin, top, is_dry_run), is_dry_run);
}
