/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/events/hook_queue.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#include "cluster/local/jobs.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/process/spawn.h"
#include "migrate/events/hook_files.h"
#include "wire/text.h"

enum { VARIABLES_MAX = 32, HOOK_PATH_MAX = 1024 };

struct hook_run {
	struct hook_queue *queue;
	char event[32], job[JOB_ID_MAX];
	uint32_t uid;
	hooks_done done;
	void *ctx;
	struct wire_writer environment; /* each variable ends in a NUL */
	bool is_blocked; /* by an earlier run of its job */
	unsigned nr_open; /* the process and the pipe; 0 before the start */
	uv_pipe_t pipe;
	char output[2048]; /* an incomplete line */
	size_t output_len;
	char exit_problem[96];
	char failed_hook[HOOK_PATH_MAX], reason[HOOK_REASON_MAX];
	struct hook_run *prev, *next;
};

static void start_due(struct hook_queue *q);

/* ---- the environment ---- */

static void put_variable(struct wire_writer *w, struct text key, const char *value)
{
	text_printf(w, "CFS_");
	for (const char *c = key.p; c < key.end; c++)
		text_printf(w, "%c", toupper((unsigned char)*c));
	text_printf(w, "=");
	text_put(w, value, strlen(value) + 1);
}

static int put_environment(struct wire_writer *w, const struct event *e, const char *node_name)
{
	static const char fixed[] =
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
	struct text fields = input_of(e->text), key;
	char value[EVENT_TEXT_MAX];

	text_put(w, fixed, sizeof(fixed));
	put_variable(w, input_of("this_node"), node_name);
	snprintf(value, sizeof(value), "%" PRIu64, e->time_us / 1000000);
	put_variable(w, input_of("time"), value);
	text_word(&fields, &key);
	while (event_next_field(&fields, &key, value))
		put_variable(w, key, value);
	return w->err;
}

/* ---- the outcome ---- */

static void note_failure(struct hook_run *run, const char *hook, const char *reason)
{
	const struct hook_queue_conf *conf = &run->queue->conf;

	if (!run->done)
		conf->problem(conf->ctx, EVENT_HOOK_FAILED, hook, reason);
	if (run->failed_hook[0])
		return;
	snprintf(run->failed_hook, sizeof(run->failed_hook), "%s", hook);
	snprintf(run->reason, sizeof(run->reason), "%s", reason);
}

static void take_line(struct hook_run *run, struct text line)
{
	const struct hook_queue_conf *conf = &run->queue->conf;
	char hook[HOOK_PATH_MAX], reason[HOOK_REASON_MAX];
	struct text state, path;

	if (!text_word(&line, &state) || !text_word(&line, &path))
		return;
	line = input_trim(line);
	snprintf(reason, sizeof(reason), "%.*s", (int)text_len(line), line.p);
	snprintf(hook, sizeof(hook), "%.*s", (int)text_len(path), path.p);
	unescape(hook);
	if (text_is(state, "ignored"))
		conf->problem(conf->ctx, EVENT_HOOK_IGNORED, hook, reason);
	else if (text_is(state, "failed"))
		note_failure(run, hook, reason);
}

static struct hook_run *first_of_job(const struct hook_queue *q, const char *job)
{
	struct hook_run *run = q->runs;

	while (run && strcmp(run->job, job) != 0)
		run = run->next;
	return run;
}

static void run_free(struct hook_run *run)
{
	wire_writer_release(&run->environment);
	free(run);
}

static void part_ended(struct hook_run *run)
{
	struct hook_run *successor;
	struct hook_queue *q = run->queue;
	char dir[64];

	if (--run->nr_open)
		return;
	DL_DELETE(q->runs, run);
	share_give_back(&q->queued, run->uid, 1);
	share_give_back(&q->running, run->uid, 1);
	successor = first_of_job(q, run->job);
	if (successor)
		successor->is_blocked = false;
	snprintf(dir, sizeof(dir), HOOKS_DIR "/%s", run->event);
	if (run->exit_problem[0] && !run->failed_hook[0])
		note_failure(run, dir, run->exit_problem);
	if (run->done)
		run->done(run->ctx, run->failed_hook[0] ? run->failed_hook : NULL, run->reason);
	run_free(run);
	start_due(q);
}

static void handle_closed(uv_handle_t *pipe)
{
	part_ended(pipe->data);
}

static void on_ended(void *ctx, int status, int signo)
{
	struct hook_run *run = ctx;
	size_t size = sizeof(run->exit_problem);

	if (signo == SIGALRM)
		snprintf(run->exit_problem, size, "the filesystem of the hooks does not answer");
	else if (signo)
		snprintf(run->exit_problem, size, "cfs-hooks was killed by signal %d", signo);
	else if (status && run->event[0])
		snprintf(run->exit_problem, size, "cfs-hooks exited with status %d", status);
	part_ended(run);
}

static void give_buffer(uv_handle_t *pipe, size_t suggested, uv_buf_t *ret_buf)
{
	struct hook_run *run = pipe->data;

	(void)suggested;
	*ret_buf = uv_buf_init(run->output + run->output_len,
			       (unsigned)(sizeof(run->output) - run->output_len));
}

static void on_output(uv_stream_t *pipe, ssize_t len, const uv_buf_t *buf)
{
	struct hook_run *run = pipe->data;
	const char *end;

	(void)buf;
	if (len < 0) {
		uv_close((uv_handle_t *)pipe, handle_closed);
		return;
	}
	run->output_len += (size_t)len;
	while ((end = memchr(run->output, '\n', run->output_len))) {
		take_line(run, (struct text){ run->output, end });
		run->output_len -= (size_t)(end + 1 - run->output);
		memmove(run->output, end + 1, run->output_len);
	}
}

/* ---- the start ---- */

static pid_t spawn(struct hook_run *run)
{
	char *variables[VARIABLES_MAX + 1] = { 0 };
	const struct spawn_options options = {
		run->queue->conf.program,
		SPAWN_ARGS("cfs-hooks", run->event[0] ? "--run" : NULL, run->event),
		SPAWN_FDS(-1, -1, STDERR_FILENO),
		.output = &run->pipe,
		.env = variables,
		.is_detached = true,
		.exited = on_ended,
		.ctx = run,
	};

	for (size_t at = 0, i = 0; at < run->environment.len && i < VARIABLES_MAX; i++) {
		variables[i] = (char *)run->environment.buf + at;
		at += strlen(variables[i]) + 1;
	}
	return spawn_program(run->queue->conf.loop, &options);
}

static void start(struct hook_run *run)
{
	int r;

	share_take(&run->queue->running, run->uid, 1);
	uv_pipe_init(run->queue->conf.loop, &run->pipe, 0);
	run->pipe.data = run;
	r = spawn(run);
	run->nr_open = r < 0 ? 1 : 2;
	if (r < 0)
		snprintf(run->exit_problem, sizeof(run->exit_problem), "cannot start cfs-hooks: %s",
			 strerror(-r));
	if (r < 0 || uv_read_start((uv_stream_t *)&run->pipe, give_buffer, on_output) < 0)
		uv_close((uv_handle_t *)&run->pipe, handle_closed);
}

/* The hooks of nodes and filesystems run one at a time anyway, and never wait for those of jobs. */
static void start_due(struct hook_queue *q)
{
	struct hook_run *run;

	DL_FOREACH(q->runs, run)
		if (!run->nr_open && !run->is_blocked &&
		    (!run->job[0] || share_may_take(&q->running, run->uid, 1)))
			start(run);
}

void hook_queue_init(struct hook_queue *q, const struct hook_queue_conf *conf)
{
	*q = (struct hook_queue){
		.conf = *conf,
		.queued.max = HOOK_RUNS_MAX,
		.running.max = HOOK_RUNS_AT_ONCE,
	};
}

int hook_queue_add(struct hook_queue *q, const struct hook_request *req)
{
	struct hook_run *run;

	if (!share_may_take(&q->queued, req->uid, 1))
		return -EAGAIN;
	run = malloc(sizeof(*run));
	if (!run)
		return -ENOMEM;
	*run = (struct hook_run){ .queue = q, .uid = req->uid, .done = req->done, .ctx = req->ctx };
	if (req->event &&
	    put_environment(&run->environment, &req->event->event, q->conf.node_name) < 0) {
		run_free(run);
		return -ENOMEM;
	}
	if (req->event)
		snprintf(run->event, sizeof(run->event), "%s", event_kind_name(req->event->kind));
	snprintf(run->job, sizeof(run->job), "%s", req->job);
	run->is_blocked = first_of_job(q, run->job) != NULL;
	share_take(&q->queued, run->uid, 1);
	DL_APPEND(q->runs, run);
	start_due(q);
	return 0;
}
