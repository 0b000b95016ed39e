/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs checkpoint PID DIR: the same as writing DIR into /cluster/proc/PID/checkpoint, without the mount. */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "cli/process/goto.h"
#include "common/array.h"
#include "common/escape.h"
#include "common/file_tree.h"
#include "common/input.h"
#include "migrate/client/order.h"
#include "migrate/guest/warnings.h"
#include "wire/snapshot.h"

#define KEEP 5

struct args {
	const char *pid, *dir, *files;
	unsigned every; /* seconds; 0: once */
	unsigned keep;
};

static const struct cli_option options[] = {
	{ "every", 'e', "TIME", 0, "Repeat at this interval until the process exits: 90 (seconds), "
				   "10m, 1h. Each checkpoint gets a subdirectory of DIR, named by "
				   "its time", 0 },
	{ "keep", 'k', "N", 0, "With --every: keep the newest N checkpoints in DIR [5, and all of earlier commands]", 0 },
	{ "files", 'f', "DIR", 0, "Also save this directory of the cluster, so that a restart brings "
				  "back the files in it that the process had closed", 0 },
	{ 0 },
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'e':
		/* A pid has no unit, so only a directory could be mistaken for one. */
		a->every = (unsigned)quantity_time(state, "--every", arg, a->pid && !a->dir);
		return 0;
	case 'k':
		a->keep = (unsigned)quantity_number(state, "--keep", arg, 1, UINT_MAX);
		return 0;
	case 'f':
		if (a->files)
			usage_error(state, "--files is given twice: give one directory that holds both");
		a->files = arg;
		return 0;
	case ARGP_KEY_ARG:
		if (state->arg_num > 1)
			usage_error(state, "unexpected argument %s", arg);
		*(state->arg_num ? &a->dir : &a->pid) = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->dir)
			usage_error(state, "%s is missing", a->pid ? "the directory" : "the pid");
		else if (!*a->dir)
			argp_error(state, "the directory's name is empty");
		if (a->keep && !a->every)
			argp_error(state, "--keep needs --every");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static int save(struct msg_goto_req *req, const char *dir, bool is_first)
{
	const struct order_conf conf = { .verb = "checkpoint", .type = MSG_goto, .request = req,
					 .level = req->files ? SNAPSHOT_LEVEL : 0 };
	char warning[MOVE_WARNING_MAX];
	struct run_answer answer;
	int sock;

	req->save = dir;
	sock = order_ask(&conf, &answer);
	if (sock < 0)
		return answer.error;
	close(sock);
	for (const char *rest = answer.reason; is_first && warnings_next(&rest, warning);)
		print_error("cfs checkpoint: %u is saved, but %s\n", req->cpid, warning);
	return 0;
}

/* ---- again and again ---- */

#define NAME_FORMAT "%Y-%m-%dT%H-%M-%S"
enum { NAME_LEN = 19 };

/* The date in a name that save_each() makes, read as UTC; -1 for any other name. */
static time_t date_of(const char *name)
{
	struct tm tm = { 0 };

	if (strlen(name) != NAME_LEN || strspn(name, "0123456789-T") != NAME_LEN || strptime(name, NAME_FORMAT, &tm) != name + NAME_LEN)
		return -1;
	return timegm(&tm);
}

/* What else is there is somebody's. */
static int is_ours(const struct dirent *e)
{
	return date_of(e->d_name) >= 0;
}

/*
 * The local time, unless DIR has that name or a later one: the names decide what is deleted, and local time goes back when the clock
 * is corrected or daylight saving time ends. Returns whether the name is the local time.
 */
static bool next_name(const char *dir, char ret_name[NAME_LEN + 1])
{
	struct dirent **names;
	int nr = scandir(dir, &names, is_ours, alphasort);
	time_t now = time(NULL), newest = nr > 0 ? date_of(names[nr - 1]->d_name) : -1, date;
	struct tm tm;

	for (int i = 0; i < nr; i++)
		free(names[i]);
	if (nr >= 0)
		free(names);
	now = timegm(localtime(&now));
	date = now > newest ? now : newest + 1;
	strftime(ret_name, NAME_LEN + 1, NAME_FORMAT, gmtime_r(&date, &tm));
	return now >= newest;
}

/* Backup programs name their directories by the time too. */
static bool is_checkpoint(const char *dir, const char *name)
{
	char path[3 * PATH_MAX], title[32] = "";
	FILE *manifest;

	snprintf(path, sizeof(path), "%s/%s/manifest", dir, name);
	manifest = fopen(path, "re");
	if (!manifest)
		return false;
	if (fscanf(manifest, "%31s", title) != 1)
		title[0] = 0;
	fclose(manifest);
	return !strcmp(title, "cfs-checkpoint") || !strcmp(title, "cfs-vm-checkpoint");
}

/* The checkpoints that the command may delete, the oldest first. */
struct series {
	struct series_entry {
		char name[NAME_LEN + 1];
		bool is_inherited; /* from an earlier command */
	} *all;
	size_t nr;
};

static void series_add(struct series *s, const char *name, bool is_inherited)
{
	struct series_entry entry = { .is_inherited = is_inherited };

	memcpy(entry.name, name, NAME_LEN);
	if (ARRAY_ADD(s->all, s->nr, entry))
		abort();
}

/* They may be the only ones of another process, so only --keep lets them go. */
static void find_earlier(const char *dir, bool may_delete, struct series *s)
{
	struct dirent **names;
	int nr = scandir(dir, &names, is_ours, alphasort);

	for (int i = 0; i < nr; i++) {
		if (is_checkpoint(dir, names[i]->d_name))
			series_add(s, names[i]->d_name, true);
		free(names[i]);
	}
	if (nr >= 0)
		free(names);
	if (may_delete || !s->nr)
		return;
	print_error("cfs checkpoint: the earlier checkpoints in %s stay (%zu); give --keep to delete them in turn\n", dir, s->nr);
	s->nr = 0;
}

static void remove_old(const char *dir, unsigned keep, struct series *s)
{
	char path[3 * PATH_MAX];

	while (s->nr > keep) {
		int r;

		snprintf(path, sizeof(path), "%s/%s", dir, s->all->name);
		r = file_remove_tree(path);
		if (r < 0 && r != -ENOENT)
			print_error("cfs checkpoint: cannot delete the old checkpoint %s: %s\n", path, strerror(-r));
		else if (s->all->is_inherited)
			print_error("cfs checkpoint: deleted the earlier checkpoint %s\n", path);
		memmove(s->all, s->all + 1, --s->nr * sizeof(*s->all));
	}
}

/* An older one only goes when a newer one is complete. */
static int save_each(struct msg_goto_req *req, const char *dir, const struct args *a)
{
	char path[3 * PATH_MAX], name[NAME_LEN + 1];
	struct series series = { 0 };
	bool has_warned = false;
	int nr = 0, r;

	if (mkdir(dir, 0700) && errno != EEXIST) {
		print_error("cfs checkpoint: cannot create %s: %s\n", dir, strerror(errno));
		return 1;
	}
	find_earlier(dir, a->keep, &series);
	for (;; sleep(a->every)) {
		if (!next_name(dir, name) && !has_warned) {
			print_error("cfs checkpoint: %s has a checkpoint that is named after a later time, so the new names continue from it\n", dir);
			has_warned = true;
		}
		snprintf(path, sizeof(path), "%s/%s", dir, name);
		r = save(req, path, !nr);
		if (r == -ESRCH)
			break;
		/* What is in the way now may be gone the next time. */
		if (r)
			continue;
		nr++;
		printf("%s\n", path);
		fflush(stdout);
		series_add(&series, name, false);
		remove_old(dir, a->keep ? a->keep : KEEP, &series);
	}
	free(series.all);
	return nr ? 0 : r;
}

int cmd_checkpoint(int argc, char **argv)
{
	struct msg_goto_req req = { .node = "" };
	char cwd[PATH_MAX] = "", dir[2 * PATH_MAX], files[PATH_MAX];
	struct args a = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Saves the process tree of PID (a cluster pid, or a pid of this node) in the new "
		  "directory DIR, and lets the processes continue.\v"
		  "`cfs restart DIR` starts the saved processes, on any node if DIR is in a "
		  "filesystem of the cluster.",
		  &a);
	if (cli_parse_pid("checkpoint", a.pid, &req.cpid) < 0)
		return EXIT_USAGE;
	if (a.files && !(req.files = realpath(a.files, files))) {
		print_error("cfs checkpoint: --files %s: %s\n", a.files, strerror(errno));
		return 1;
	}
	if (a.dir[0] != '/' && !getcwd(cwd, sizeof(cwd))) {
		perror("cfs checkpoint: cannot find the current directory");
		return 1;
	}
	snprintf(dir, sizeof(dir), "%s%s%s", cwd, *cwd ? "/" : "", a.dir);
	input_trim_slashes(dir);
	return (a.every ? save_each(&req, dir, &a) : save(&req, dir, true)) ? 1 : 0;
}
