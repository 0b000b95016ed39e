/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs export: lists this node's replicas, or finds one and writes it. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup/export.h"
#include "backup/replica.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/mount_point.h"
#include "cli/lib/mounted.h"
#include "cli/lib/units.h"
#include "cluster/config/junction.h"
#include "cluster/identity/stop_note.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/file_tree.h"
#include "common/text_file.h"

enum { OPT_OBJECTS = 0x100 };
enum { TERMINAL_PROGRESS_MS = 2000, LOG_PROGRESS_MS = 30000 };

struct export_args {
	bool list, json;
	const char *what;
	const char **next_dir; /* in export_source.state_dirs */
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct export_args *args = state->input;

	switch (key) {
	case OPT_OBJECTS:
		if (access(PATH_JOIN(arg, "fs"), R_OK) < 0)
			usage_error(state,
				    "--objects %s: its folder fs cannot be read: name a state "
				    "directory or an added disk",
				    arg);
		*args->next_dir++ = arg;
		return 0;
	case ARGP_KEY_ARG:
		if (args->what)
			usage_error(state,
				    "unexpected argument %s: one archive holds one filesystem",
				    arg);
		args->what = arg;
		return 0;
	case ARGP_KEY_END:
		if (args->list ? args->what != NULL : args->json)
			usage_error(state, "--json needs --list, and --list takes no filesystem");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static int load_config(const char *state_dir, const struct config **slot)
{
	int r = config_file_load(state_dir, slot);

	if (r < 0)
		print_error(
			"cfs export: %s/config cannot be read: %s. Run the command as root on a "
			"node, or name a replica's directory, such as %s/fs/1\n",
			state_dir, strerror(-r), state_dir);
	return r;
}

/* ---- the list ---- */

static void add_row(json_t *rows, const struct config *c, const struct config_fs *fs,
		    enum replica_state state, const struct replica_age *age, bool in_sync)
{
	char name[ESCAPE_SIZE(CONFIG_NAME_MAX)], date[REPLICA_DATE_SIZE];

	if (rows)
		json_array_append_new(rows,
				      json_pack("{s:s, s:i, s:s, s:b, s:o, s:I}", "name",
						escape_name(fs->name, name, sizeof(name)), "id",
						(int)fs->id, "replica", replica_state_name(state),
						"in_sync", in_sync, "last_change",
						age->last_change ? json_integer(age->last_change) :
								   json_null(),
						"config_version", (json_int_t)c->version));
	else
		printf("%-20s %10u  %-10s  %-23s  %s\n", escape_name(fs->name, name, sizeof(name)),
		       fs->id, replica_state_name(state), replica_date(age->last_change, date),
		       in_sync ? "yes" : "no");
}

static int list(const char *state_dir, bool json)
{
	_cleanup_config_ const struct config *c = NULL;
	struct node_identity id = { 0 };
	json_auto_t *rows = json ? json_array() : NULL;
	int r = 0;

	if (load_config(state_dir, &c) < 0 || replica_lock("export", state_dir, true) < 0)
		return 1;
	/* Without an identity no replica is known to be in sync. */
	node_identity_load(state_dir, &id);
	if (!json)
		printf("%-20s %10s  %-10s  %-23s  %s\n", "FILESYSTEM", "ID", "REPLICA",
		       "LAST CHANGE", "IN SYNC");
	for (size_t i = 0; r >= 0 && i < c->nr_fs; i++) {
		const struct config_fs *fs = &c->fs[i];
		struct replica_age age;

		if (!fs->copies)
			continue;
		r = replica_examine("export", state_dir, fs->id, &age);
		if (r >= 0)
			add_row(rows, c, fs, (enum replica_state)r, &age,
				r > REPLICA_INCOMPLETE && (config_fs_in_sync(fs, id.id) ||
							   stop_note_has(state_dir, fs->id)));
	}
	if (rows && r >= 0)
		cli_print_json_as(rows, JSON_INDENT(1));
	if (!json && r >= 0)
		printf("\nIN SYNC is what this node last knew, at configuration version %" PRIu64
		       ". Whatever was written\n"
		       "after it stopped or lost contact is missing here, even if it was synced.\n",
		       c->version);
	return r < 0;
}

/* ---- one replica ---- */

static int find_replica(const char *state_dir, const char *name, uint32_t *ret_fs,
			char ret_dir[PATH_MAX])
{
	_cleanup_config_ const struct config *c = NULL;
	const struct config_fs *fs;
	struct node_identity id;

	if (load_config(state_dir, &c) < 0)
		return -EIO;
	fs = name ? config_fs_by_name(c, name) : config_fs_by_id(c, JUNCTION_ROOT_FS);
	if (!fs || !fs->copies) {
		print_error("cfs export: CFS stores no filesystem %s: cfs export --list shows the "
			    "names\n",
			    name ?: "root");
		return -ENOENT;
	}
	if (replica_dir("export", state_dir, fs->id, ret_dir) < 0)
		return -ENODATA;
	if (access(ret_dir, F_OK) < 0 && errno == ENOENT) {
		print_error("cfs export: this node has no replica of %s: export it on another "
			    "node. cfs export --list shows the replicas of this one\n",
			    fs->name);
		return -ENODATA;
	}
	*ret_fs = fs->id;
	if (node_identity_load(state_dir, &id) < 0 || config_fs_in_sync(fs, id.id))
		return 0;
	if (stop_note_has(state_dir, fs->id))
		print_error("cfs export: the archive shows %s as it was when cfsd stopped here\n",
			    fs->name);
	else
		print_error("cfs export: this node's replica of %s is stale: the cluster went on "
			    "without it, so another node may have later changes\n",
			    fs->name);
	return 0;
}

/* Whether WHAT is meant as a filesystem's path. A replica's directory may lie in the mount too. */
static bool is_in_mount(const char *what)
{
	const size_t len = strlen(MOUNT_POINT);

	return !strncmp(what, MOUNT_POINT, len) && (!what[len] || what[len] == '/') &&
	       access(PATH_JOIN(what, "meta/CURRENT"), F_OK) < 0;
}

static uint32_t id_of_dir(const char *dir)
{
	char path[PATH_MAX];

	return realpath(dir, path) ? (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10) : 0;
}

static void show_progress(struct export *x)
{
	static uint64_t next_ms;
	char done[UNITS_LEN], all[UNITS_LEN], entries[UNITS_LEN], inodes[UNITS_LEN];

	if (monotonic_ms() < next_ms)
		return;
	if (next_ms)
		print_error("cfs export: %s of about %s, %s of about %s files\n",
			    units_size(x->nr_bytes, done), units_size(x->total_bytes, all),
			    units_count(x->nr_entries, entries),
			    units_count(x->total_inodes, inodes));
	next_ms = monotonic_ms() + (isatty(STDERR_FILENO) ? TERMINAL_PROGRESS_MS : LOG_PROGRESS_MS);
}

static int report_result(const struct export *x)
{
	char entries[UNITS_LEN], bytes[UNITS_LEN];

	print_error("cfs export: wrote %s files with %s\n", units_count(x->nr_entries, entries),
		    units_size(x->nr_bytes, bytes));
	if (x->nr_flagged)
		print_error("cfs export: %s of them %s chattr flags, which cfs import restores and "
			    "GNU tar does not\n",
			    units_count(x->nr_flagged, entries),
			    x->nr_flagged == 1 ? "has" : "have");
	if (x->nr_damaged)
		print_error("cfs export: the archive is NOT a complete copy: see the %s "
			    "report%s above, and try another node's replica\n",
			    units_count(x->nr_damaged, entries), x->nr_damaged == 1 ? "" : "s");
	return x->nr_damaged ? 1 : 0;
}

static int export_replica(const struct export_source *source)
{
	struct export x = { .progress = show_progress };

	if (isatty(STDOUT_FILENO)) {
		print_error("cfs export: will not write an archive to a terminal: redirect it to a "
			    "file or a pipe\n");
		return EXIT_USAGE;
	}
	signal(SIGPIPE, SIG_IGN);
	return export_write(source, &x) ? 1 : report_result(&x);
}

/* Returns its wait status. A signal that would end this program ends the child instead. */
static int wait_for(pid_t child, const sigset_t *signals)
{
	int status = 0, signo;

	while (waitpid(child, &status, WNOHANG) == 0) {
		signo = sigwaitinfo(signals, NULL);
		if (signo > 0 && signo != SIGCHLD)
			kill(child, signo);
	}
	return status;
}

/* The child's temporary files are removed here, so that none stay when it is interrupted. */
static int run_child(const struct export_source *source)
{
	_cleanup_free_ char *scratch = file_join(store_readonly_tmpdir(), "cfs-export.XXXXXX");
	sigset_t signals, before;
	int status;
	pid_t child;

	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	sigaddset(&signals, SIGHUP);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGTERM);
	signal(SIGCHLD, SIG_DFL);
	sigprocmask(SIG_BLOCK, &signals, &before);
	if (!scratch || !mkdtemp(scratch)) {
		replica_explain("export", source->dir, -errno);
		return 1;
	}
	child = fork();
	if (!child) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		sigprocmask(SIG_SETMASK, &before, NULL);
		setenv("TMPDIR", scratch, 1);
		_exit(export_replica(source));
	}
	if (child < 0)
		print_error("cfs export: cannot start a process: %s\n", strerror(errno));
	status = child < 0 ? W_EXITCODE(1, 0) : wait_for(child, &signals);
	file_remove_tree(scratch);
	if (WIFSIGNALED(status))
		print_error("cfs export: %s: the archive is incomplete\n",
			    strsignal(WTERMSIG(status)));
	return WIFSIGNALED(status) ? 1 : WEXITSTATUS(status);
}

int cmd_export(int argc, char **argv)
{
	_cleanup_free_ const char **dirs = (const char **)calloc((size_t)argc + 2, sizeof(*dirs));
	struct export_args args = { 0 };
	const struct cli_option options[] = {
		{ "list", 'l', NULL, 0, "list this node's replicas and their state",
		  .flag = &args.list },
		{ "json", 'j', NULL, 0, "print that list as JSON", .flag = &args.json },
		{ "objects", OPT_OBJECTS, "DIR", 0,
		  "also look for spread files' parts in this state directory or disk", 0 },
		{ 0 },
	};
	const char *state_dir;
	char dir[PATH_MAX], above[PATH_MAX + 8], name[CONFIG_NAME_MAX];
	struct export_source source = { .dir = dir, .state_dirs = dirs };

	if (!dirs)
		abort();
	args.next_dir = dirs + 1;
	cli_parse(argc, argv, options, parse,
		  "Writes the files of one replica on this machine to standard output, as a tar "
		  "archive. Needs no cluster. Stop cfsd first.\v"
		  "The default is the root filesystem. An argument with a slash is a replica's "
		  "directory. The replica is not changed.",
		  &args);
	state_dir = state_dir_choose(NULL);
	if (args.list)
		return list(state_dir, args.json);
	if (args.what && is_in_mount(args.what)) {
		args.what = mounted_name("export", args.what, FS_CHANGE, name);
		if (!args.what)
			return 1;
	}
	if (args.what && strchr(args.what, '/')) {
		snprintf(dir, sizeof(dir), "%s", args.what);
		snprintf(above, sizeof(above), "%s/../..", dir);
		source.fs = id_of_dir(dir);
		state_dir = above;
	} else if (find_replica(state_dir, args.what, &source.fs, dir) < 0) {
		return 1;
	}
	dirs[0] = state_dir;
	return run_child(&source);
}
