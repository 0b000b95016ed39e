/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/command.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

enum { VARIABLES_MAX = 8 };

struct command {
	uv_process_t process;
	uv_timer_t timer;
	unsigned nr_handles;
	command_done done; /* NULL: it was called, or is not to be */
	void *ctx;
};

static void on_closed(uv_handle_t *handle)
{
	struct command *c = handle->data;

	if (!--c->nr_handles)
		free(c);
}

static void close_handles(struct command *c)
{
	uv_close((uv_handle_t *)&c->process, on_closed);
	uv_close((uv_handle_t *)&c->timer, on_closed);
}

static void tell(struct command *c, const char *failure)
{
	command_done done = c->done;

	c->done = NULL;
	if (done)
		done(c->ctx, failure);
}

static void on_ended(uv_process_t *process, int64_t status, int signo)
{
	struct command *c = process->data;
	char failure[48];

	snprintf(failure, sizeof(failure),
		 signo ? "was killed by signal %d%s" : "ended with status %d%s",
		 signo ?: (int)status, status == 127 ? " (command not found)" : "");
	tell(c, status || signo ? failure : NULL);
	close_handles(c);
}

/* Says so at once: a command that waits for a dead disk or mount may not end even by SIGKILL. */
static void on_timeout(uv_timer_t *timer)
{
	struct command *c = timer->data;

	kill(-c->process.pid, SIGKILL);
	tell(c, "did not end in time");
}

int command_start(uv_loop_t *loop, const char *text, char *const *variables, uint64_t timeout_ms,
		  command_done done, void *ctx, struct command **ret_command)
{
	char shell[] = "/bin/sh", option[] = "-c";
	char path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
	char *args[] = { shell, option, (char *)text, NULL };
	char *env[VARIABLES_MAX + 2] = { path };
	uv_process_options_t options = { .exit_cb = on_ended,
					 .file = args[0],
					 .args = args,
					 .env = env,
					 .cwd = "/",
					 .flags = UV_PROCESS_DETACHED };
	struct command *c = malloc(sizeof(*c));
	int r;

	if (!c)
		return -ENOMEM;
	for (size_t i = 0; i < VARIABLES_MAX && variables[i]; i++)
		env[i + 1] = variables[i];
	*c = (struct command){ .nr_handles = 2, .done = done, .ctx = ctx };
	uv_timer_init(loop, &c->timer);
	r = uv_spawn(loop, &c->process, &options);
	c->process.data = c->timer.data = c;
	if (r) {
		close_handles(c);
		return r;
	}
	/* It has inherited the daemon's high priority. */
	setpriority(PRIO_PGRP, (id_t)c->process.pid, 0);
	uv_timer_start(&c->timer, on_timeout, timeout_ms, 0);
	*ret_command = c;
	return 0;
}

void command_cancel(struct command *c)
{
	if (!c)
		return;
	c->done = NULL;
	kill(-c->process.pid, SIGKILL);
}
