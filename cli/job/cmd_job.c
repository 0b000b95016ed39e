/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs job: jobs that are declared once, and that the cluster keeps running. */
#include <stdio.h>
#include <sys/param.h>

#include "cli/job/files.h"
#include "cli/job/logs.h"
#include "cli/job/options.h"
#include "cli/job/podman.h"
#include "cli/job/show.h"
#include "cli/job/wait.h"
#include "cli/lib/changed.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum action { LIST, SHOW, LOGS, PODMAN, ADD, SET, APPLY, START, RESTART, STOP, REMOVE, NO_ACTION };
static const char *const action_names[] = { "list",  "show",  "logs",	 "podman", "add",   "set",
					    "apply", "start", "restart", "stop",   "remove" };

enum { WAIT_S = 300, GLANCE_S = 2, END_SLACK_S = 30, FOLLOW_LINES = 10, CHANGE_TRIES = 3 };

struct args {
	enum action action;
	const char **words; /* names or files */
	size_t nr_words;
	struct job_settings settings;
	struct logs_wish logs;
	uint64_t wait_s;
	bool json, file, prune, dry_run, has_lines;
};

/* ---- arguments ---- */

/* Other nouns take count=3, which here would replace the job's command. */
static void refuse_setting(struct argp_state *state, const char *word)
{
	const size_t len = strcspn(word, "=/");

	if (!state->quoted && word[len] == '=')
		usage_error(state,
			    "%s would become the job's command: give a setting as an option, such "
			    "as --count 3, and a command after --",
			    word);
}

static void take_word(struct argp_state *state, const char *word, struct args *a)
{
	if (a->action == NO_ACTION) {
		for (a->action = LIST; a->action < REMOVE; a->action++)
			if (!strcmp(word, action_names[a->action]))
				return;
	} else if ((a->action == ADD || a->action == SET) && a->nr_words) {
		if (a->action == SET && !job_settings_find(&a->settings, UNIT_DISK))
			refuse_setting(state, word);
		/* All from here on is the command's. */
		a->settings.command = &state->argv[state->next - 1];
		state->next = state->argc;
	} else if (a->action == PODMAN && a->nr_words) {
		a->settings.command = &state->argv[state->next - 1];
		state->next = state->argc;
	} else if (a->action == LIST || (a->action <= LOGS && a->nr_words)) {
		usage_error(state, "unexpected argument %s", word);
	} else if (a->action == ADD && state->quoted) {
		usage_error(state, "the name is missing: give cfs job add NAME -- COMMAND");
	} else if (ARRAY_ADD(a->words, a->nr_words, word)) {
		abort();
	}
}

static void refuse_unless(struct argp_state *state, bool is_given, int option, bool fits,
			  const char *actions)
{
	if (is_given && !fits)
		usage_error(state, "--%s is only for %s", job_option_name(option), actions);
}

static void check_arguments(struct argp_state *state, struct args *a)
{
	const enum action is = a->action = a->action == NO_ACTION ? LIST : a->action;

	if (is != LIST && !a->nr_words)
		usage_error(state, "%s needs %s", action_names[is],
			    is == APPLY ? "a unit file" : "the name of a job");
	refuse_unless(state, a->settings.nr, a->settings.nr ? a->settings.v[0].option : 0,
		      is == ADD || is == SET, "add and set");
	refuse_unless(state, a->json, OPTION_JSON, is <= SHOW && !a->file,
		      "list, and show without --file");
	refuse_unless(state, a->file, OPTION_FILE, is == SHOW || is == SET, "show and set");
	if (is == SET && a->file && (a->settings.nr || a->settings.command))
		usage_error(state,
			    "--file replaces the whole definition: put all changes into the file");
	refuse_unless(state, a->logs.follows, OPTION_FOLLOW, is == LOGS, "logs");
	refuse_unless(state, a->has_lines, OPTION_LINES, is == LOGS, "logs");
	refuse_unless(state, a->logs.copy, OPTION_COPY, is == LOGS || is == PODMAN,
		      "logs and podman");
	refuse_unless(state, a->prune, OPTION_PRUNE, is == APPLY, "apply");
	refuse_unless(state, a->dry_run, OPTION_DRY_RUN, is == APPLY, "apply");
	refuse_unless(state, a->wait_s, OPTION_WAIT, is >= ADD, "commands that change jobs");
	if (is == PODMAN && !a->settings.command)
		usage_error(state, "podman needs a command after the job's name, such as ps");
	if (is == SET && !a->file && !a->settings.nr && !a->settings.command)
		usage_error(state, "set needs an option or a command to change");
	if (!a->has_lines)
		a->logs.lines = a->logs.follows ? FOLLOW_LINES : UINT64_MAX;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	a->json |= key == OPTION_JSON;
	a->file |= key == OPTION_FILE;
	a->prune |= key == OPTION_PRUNE;
	a->dry_run |= key == OPTION_DRY_RUN;
	a->logs.follows |= key == OPTION_FOLLOW;
	a->has_lines |= key == OPTION_LINES;
	if (job_option_sets_key(key) &&
	    ARRAY_ADD(a->settings.v, a->settings.nr, (struct job_setting){ key, arg }))
		abort();
	if (key == OPTION_LINES)
		a->logs.lines = quantity_number(state, "--lines", arg, 0, UINT32_MAX);
	else if (key == OPTION_COPY)
		a->logs.copy = (uint32_t)quantity_number(state, "--copy", arg, 1,
							 CONFIG_JOB_COPIES_MAX);
	else if (key == OPTION_WAIT && !arg && state->next < state->argc &&
		 !input_time(input_of(state->argv[state->next]), &a->wait_s))
		argp_error(state, "the time of --wait needs an equals sign: write --wait=%s",
			   state->argv[state->next]);
	else if (key == OPTION_WAIT)
		a->wait_s = arg ? quantity_time(state, "--wait", arg, state->argc) : WAIT_S;
	else if (key == ARGP_KEY_ARG)
		take_word(state, arg, a);
	else if (key == ARGP_KEY_END)
		check_arguments(state, a);
	else if (!key || !job_option_name(key))
		return ARGP_ERR_UNKNOWN;
	return 0;
}

/* ---- changes ---- */

struct change {
	struct wire_writer bytes;
	uint32_t *ids; /* of the jobs to wait for */
	size_t nr_ids;
	uint64_t end_s; /* their runs may take so long to end */
};

static void watch(struct change *change, const struct config_job *job)
{
	_cleanup_unit_ struct unit u = { 0 };

	if (!job || ARRAY_ADD(change->ids, change->nr_ids, job->id))
		return;
	unit_parse_job(&u, job, NULL);
	change->end_s =
		MAX(change->end_s,
		    (unit_number(&u, UNIT_STOP_TIMEOUT, UNIT_STOP_TIMEOUT_S) + END_SLACK_S) *
			    (job->wish == JOB_WISH_RUN ? job->nr_copies : 1));
}

static bool await(struct view *v, const struct change *change, const struct args *a)
{
	const bool ends_runs = a->action >= RESTART || a->prune;

	if (a->wait_s)
		return job_wait(v, change->ids, change->nr_ids, GOAL_READY, a->wait_s);
	if (ends_runs && !job_wait(v, change->ids, change->nr_ids, GOAL_ENDED, change->end_s))
		return false;
	return !isatty(STDERR_FILENO) ||
	       job_wait(v, change->ids, change->nr_ids, GOAL_GLANCE, GLANCE_S);
}

static void print_changes(const struct config_job *old, const struct unit *u)
{
	_cleanup_free_ char *before = strndup(old->def->unit.p, old->def->unit.len);
	struct wire_writer after = { 0 };

	unit_format(u, &after);
	if (!before || wire_put_bytes(&after, "", 1) < 0)
		abort();
	if (!changed_print(old->name, before, (const char *)after.buf))
		printf("%s has these settings already\n", old->name);
	wire_writer_release(&after);
}

static bool declare(struct view *v, struct declaration *all, size_t nr, const struct args *a,
		    struct change *change)
{
	_cleanup_config_ const struct config *before = config_ref(v->config);

	if (!declare_jobs(before, all, nr, a->prune, &change->bytes) ||
	    (!a->dry_run && change->bytes.len && !view_change(v, &change->bytes)))
		return false;
	for (const struct config_job *job = before->jobs; job < before->jobs + before->nr_jobs;
	     job++) {
		if (!a->prune || !declare_lacks(all, nr, job))
			continue;
		printf("%s: %sremoved\n", job->name, a->dry_run ? "would be " : "");
		watch(change, job);
	}
	for (const struct declaration *d = all; d < all + nr; d++) {
		const char *name = unit_text(&d->unit, UNIT_NAME);

		if (a->action == APPLY)
			printf("%s: %s%s\n", name, a->dry_run ? "would be " : "", d->outcome);
		if (a->action == SET)
			print_changes(config_job_by_name(before, d->owner, name), &d->unit);
		watch(change, config_job_by_name(v->config, d->owner, name));
	}
	fflush(stdout);
	return a->dry_run || await(v, change, a);
}

static bool prepare_new(const struct view *v, const char *name, struct declaration *d)
{
	const struct config_job *job = config_job_by_name(v->config, geteuid(), name);
	struct unit_error error;

	d->owner = geteuid();
	if (job && job->wish != JOB_WISH_REMOVE) {
		print_error("cfs job: there is a job %s already: change it with cfs job set\n",
			    name);
		return false;
	}
	if (unit_set(&d->unit, UNIT_NAME, *name ? name : "\"\"", &error))
		return true;
	print_error("cfs job: %s\n", error.text);
	return false;
}

static bool add_or_set(struct view *v, const struct args *a, struct unit *inherited,
		       struct change *change)
{
	const struct config_job *job = a->action == SET ? view_find(v, a->words[0]) : NULL;
	struct declaration d = { *inherited, job ? job->owner : 0, .renews_image = true };
	bool is_good;

	*inherited = (struct unit){ 0 };
	if (job && job->wish == JOB_WISH_REMOVE) {
		print_error("cfs job: %s is being removed: cancel that with cfs job stop first\n",
			    JOB_LABEL(job));
		job = NULL;
	}
	is_good = a->action == ADD ? prepare_new(v, a->words[0], &d) :
				     job &&
					     (a->file ? job_files_read_replacement(job, &d) :
							view_unit(v, job, &d.unit)) &&
					     unit_set(&d.unit, UNIT_NAME, job->name,
						      &(struct unit_error){ 0 });
	is_good = is_good && job_settings_apply(&a->settings, &d.unit);
	/* A schedule goes by the node's time zone. */
	unsetenv("TZ");
	is_good = is_good && declare(v, &d, 1, a, change);
	unit_release(&d.unit);
	return is_good;
}

static bool apply(struct view *v, const struct args *a, struct change *change)
{
	struct job_files files = { 0 };
	const bool is_good = job_files_read(&files, a->words, a->nr_words) &&
			     declare(v, files.v, files.nr, a, change);

	job_files_release(&files);
	return is_good;
}

static bool is_watched(const struct change *change, uint32_t id)
{
	for (size_t i = 0; i < change->nr_ids; i++)
		if (change->ids[i] == id)
			return true;
	return false;
}

static bool may_remove(const struct config *c, const struct config_job *job,
		       const struct change *change)
{
	for (const struct config_job *other = c->jobs; other < c->jobs + c->nr_jobs; other++) {
		if (other->owner != job->owner || other->wish == JOB_WISH_REMOVE ||
		    !job_names_have(other->def->after, job->name) || is_watched(change, other->id))
			continue;
		print_error("cfs job: %s starts after %s: remove it too, or change its --after\n",
			    JOB_LABEL(other), job->name);
		return false;
	}
	return true;
}

static void put_wish(const struct config_job *job, enum action action, struct wire_writer *bytes)
{
	struct wire_job_change change = { job->owner, job->name, job->revision };

	change.wish = action == REMOVE ? JOB_WISH_REMOVE :
		      action == STOP   ? JOB_WISH_STOP :
					 JOB_WISH_RUN;
	change.restarts = action == RESTART;
	/* The times that have passed while it was stopped do not count. */
	if (config_job_is_scheduled(job->def) && job->wish != JOB_WISH_RUN)
		change.schedule_from = schedule_now(job->def, wall_clock_now());
	wire_put_job_change(bytes, &change);
}

static bool control(struct view *v, const struct args *a, struct change *change)
{
	for (size_t i = 0; i < a->nr_words; i++) {
		const struct config_job *job = view_find(v, a->words[i]);

		if (!job)
			return false;
		if (!is_watched(change, job->id))
			watch(change, job);
	}
	for (size_t i = 0; i < change->nr_ids; i++) {
		const struct config_job *job = config_job_by_id(v->config, change->ids[i]);

		if (a->action == REMOVE && !may_remove(v->config, job, change))
			return false;
		put_wish(job, a->action, &change->bytes);
	}
	return view_change(v, &change->bytes) && await(v, change, a);
}

/* ---- the command ---- */

static bool run(struct view *v, const struct args *a, struct change *change)
{
	_cleanup_unit_ struct unit inherited = { 0 };
	const struct config_job *job;

	if (!view_load(v))
		return false;
	if (a->action >= ADD && !v->has_quorum) {
		print_error("cfs job: this node has no contact with the quorum: see cfs status\n");
		return false;
	}
	if (a->action == ADD || a->action == SET)
		return (a->action == SET || job_settings_inherit(&a->settings, &inherited)) &&
		       add_or_set(v, a, &inherited, change);
	unsetenv("TZ");
	if (a->action >= APPLY)
		return a->action == APPLY ? apply(v, a, change) : control(v, a, change);
	if (a->action == LOGS)
		return job_logs(v, a->words[0], &a->logs);
	if (a->action == LIST) {
		job_list(v, a->json);
		return true;
	}
	job = view_find(v, a->words[0]);
	if (job && a->action == PODMAN) {
		job_podman(v, job, a->logs.copy, a->settings.command);
		return false;
	}
	return job && (a->file ? job_show_file(v, job) : job_show(v, job, a->json));
}

int cmd_job(int argc, char **argv)
{
	struct args a = { NO_ACTION };
	struct change change = { 0 };
	struct view v = { 0 };
	bool is_good = false;

	cli_parse(argc, argv, job_options, parse,
		  "Declares jobs that the cluster keeps running: after a failure, the death of a "
		  "node, or a power cut. Two runs of a job never overlap.\v"
		  "The output goes to a log in /cluster. Each user has their own jobs; root names "
		  "those of others as USER/NAME. FILE is a unit file as cfs job show --file prints "
		  "it; see cfs-job(5).",
		  &a);
	/* A node that is renamed changes definitions too. A file may be one that cannot be read
	 * twice. */
	for (int i = 1; i == 1 || v.is_outdated; i++) {
		v.may_retry = i < CHANGE_TRIES && a.action != APPLY && !a.file;
		v.is_outdated = false;
		change.bytes.len = change.nr_ids = 0;
		is_good = run(&v, &a, &change);
	}
	config_unref(v.config);
	wire_writer_release(&change.bytes);
	free(change.ids);
	free((void *)a.words);
	free(a.settings.v);
	return !is_good;
}
