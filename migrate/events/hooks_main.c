/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-hooks: lists the hooks of this node, or runs those of one event. It is a program of its own
 * so that a hook on a filesystem that hangs cannot block cfs-migrated, and so that the time limit
 * holds even if cfs-migrated dies. hook_queue.c reads its lines, "STATE PATH [REASON]".
 */
#include <argp.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "cluster/events/event.h"
#include "common/cleanup.h"
#include "common/encoding/json.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/input.h"
#include "common/process/crlf.h"
#include "migrate/events/hook_exec.h"

#define TIMEOUT_NAME "timeout"
#define TIMEOUT_PATH HOOKS_DIR "/" TIMEOUT_NAME

enum { TIMEOUT_DEFAULT_S = 10, TIMEOUT_MAX_S = 600, FILES_TIMEOUT_S = 10 };

struct program {
	const char *event; /* to run; NULL: list */
	json_t *json;
	unsigned timeout_s;
	bool any_ignored, any_failed;
};

static void report(struct program *p, const char *state, const char *path, const char *reason)
{
	char word[1024];

	if (p->json) {
		json_array_append_new(p->json, json_pack("{ss ss ss}", "state", state, "path",
							 ESCAPED_PATH(path), "reason",
							 ESCAPED_PATH(reason)));
		return;
	}
	escape(path, strlen(path), ESCAPE_WORD, word, sizeof(word));
	printf("%-7s %s%s%s\n", state, word, *reason ? " " : "", reason);
	fflush(stdout);
}

static void ignore(struct program *p, const char *path, const char *reason)
{
	p->any_ignored = true;
	report(p, "ignored", path, reason);
}

static void fail(struct program *p, const char *path, const char *reason)
{
	p->any_failed = true;
	report(p, "failed", path, reason);
}

/* Reports a file that exists but cannot be used. */
static bool is_usable(struct program *p, const char *path, mode_t type)
{
	char reason[HOOK_REASON_MAX];
	struct stat st;

	if (lstat(path, &st) < 0 && errno == ENOENT)
		return false;
	if (hook_path_is_trusted(path, type, reason))
		return true;
	ignore(p, path, reason);
	return false;
}

static void read_timeout(struct program *p)
{
	_cleanup_free_ char *text = NULL;
	uint64_t seconds;
	size_t len;

	if (!is_usable(p, TIMEOUT_PATH, S_IFREG))
		return;
	if (file_load(HOOKS_DIR, TIMEOUT_NAME, 64, &text, &len) < 0 ||
	    input_time(text_of(text, len), &seconds) < 0 || !seconds || seconds > TIMEOUT_MAX_S)
		ignore(p, TIMEOUT_PATH, "it must hold a time from 1s to 10min");
	else
		p->timeout_s = (unsigned)seconds;
}

static void visit_dir(struct program *p, const char *dir,
		      void (*visit)(struct program *p, const char *path))
{
	struct dirent **entries = NULL;
	int nr = scandir(dir, &entries, NULL, alphasort);

	if (nr < 0)
		fail(p, dir, strerror(errno));
	for (int i = 0; i < nr; i++) {
		const char *name = entries[i]->d_name;
		char path[PATH_MAX];

		snprintf(path, sizeof(path), "%s/%s", dir, name);
		if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
			visit(p, path);
		free(entries[i]);
	}
	free(entries);
}

static bool run_hook(const struct program *p, const char *path, char ret_reason[HOOK_REASON_MAX])
{
	bool ok;

	alarm(0);
	ok = hook_exec(path, p->timeout_s, ret_reason);
	alarm(FILES_TIMEOUT_S);
	return ok;
}

static void visit_hook(struct program *p, const char *path)
{
	char reason[HOOK_REASON_MAX];
	const char *fault;

	if (p->any_failed && p->event && !strcmp(p->event, event_kind_name(EVENT_PRE_MOVE)))
		return;
	if (!hook_may_run(path, reason))
		ignore(p, path, reason);
	else if (p->event && !run_hook(p, path, reason))
		fail(p, path, reason);
	else if (!p->event && (fault = crlf_check_script(path).text))
		fail(p, path, fault);
	else
		report(p, "ok", path, "");
}

static void visit_event(struct program *p, const char *path)
{
	if (!strcmp(path, TIMEOUT_PATH))
		return;
	if (!event_has_hooks(basename(path)))
		ignore(p, path, "no event has this name; see cfs-hooks(8)");
	else if (is_usable(p, path, S_IFDIR))
		visit_dir(p, path, visit_hook);
}

/* Hooks must not inherit the daemon's priority, or its protection from the OOM killer. */
static int prepare_to_run(const char *event)
{
	_cleanup_close_ int oom = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	if (oom >= 0)
		dprintf(oom, "0");
	setpriority(PRIO_PROCESS, 0, 0);
	umask(022);
	signal(SIGPIPE, SIG_IGN); /* the remaining hooks run even if cfs-migrated has ended */
	return chdir("/") < 0 || setenv("CFS_EVENT", event, 1) < 0 ? -errno : 0;
}

static void run_event(struct program *p)
{
	int r = prepare_to_run(p->event);
	char dir[64];

	snprintf(dir, sizeof(dir), HOOKS_DIR "/%s", p->event);
	if (r < 0)
		fail(p, dir, strerror(-r));
	else
		visit_event(p, dir);
}

const char *argp_program_version = "cfs-hooks (" PACKAGE_NAME ") " PACKAGE_VERSION;

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct program *p = state->input;

	if (key == 'r' && !event_has_hooks(arg))
		argp_error(state, "no hooks run for an event named %s; see cfs-hooks(8)",
			   ESCAPED_PATH(arg));
	else if (key == 'r')
		p->event = arg;
	else if (key == 'j')
		p->json = p->json ? p->json : json_array();
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

int main(int argc, char **argv)
{
	static const struct argp_option options[] = {
		{ "run", 'r', "EVENT", 0, "Run the hooks of EVENT in the current environment", 0 },
		{ "json", 'j', NULL, 0, "As JSON", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = options,
		.parser = parse,
		.doc = "Lists the hooks in " HOOKS_DIR
		       ", and says why a file is ignored.\vSee cfs-hooks(8).",
	};
	struct program p = { .timeout_s = TIMEOUT_DEFAULT_S };

	escape_stderr();
	argp_err_exit_status = 2;
	argp_parse(&argp, crlf_strip_arguments(argc, argv), argv, 0, NULL, &p);
	alarm(FILES_TIMEOUT_S);
	if (is_usable(&p, "/etc/cfs", S_IFDIR) && is_usable(&p, HOOKS_DIR, S_IFDIR)) {
		read_timeout(&p);
		if (p.event)
			run_event(&p);
		else
			visit_dir(&p, HOOKS_DIR, visit_event);
	}
	if (p.json) {
		json_dumpf(p.json, stdout, JSON_INDENT(2));
		putchar('\n');
		json_decref(p.json);
	}
	return p.any_failed || (p.any_ignored && !p.event);
}
