/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/spawn.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdarg.h>
#include <unistd.h>

#include "common/cleanup.h"

struct process {
	uv_process_t handle; /* first */
	void (*exited)(void *ctx, int status, int signo);
};

const char *spawn_number(char *buf, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(buf, SPAWN_NUMBER_SIZE, format, ap);
	va_end(ap);
	return buf;
}

static void on_closed(uv_handle_t *handle)
{
	free(handle);
}

static void on_exited(uv_process_t *handle, int64_t status, int signo)
{
	const struct process *p = (struct process *)handle;

	uv_close((uv_handle_t *)handle, on_closed);
	if (p->exited)
		p->exited(handle->data, (int)status, signo);
}

pid_t spawn_program(uv_loop_t *loop, const struct spawn_options *o)
{
	const size_t nr = o->nr_fds > STDERR_FILENO ? o->nr_fds : STDERR_FILENO + 1;
	_cleanup_free_ uv_stdio_container_t *io = calloc(nr, sizeof(*io));
	const uv_process_options_t options = {
		.exit_cb = on_exited,
		.file = o->path,
		.args = (char **)(uintptr_t)o->args,
		.env = o->env,
		.cwd = o->cwd,
		.flags = o->is_detached ? UV_PROCESS_DETACHED : 0,
		.stdio_count = (int)nr,
		.stdio = io,
	};
	struct process *p = io ? malloc(sizeof(*p)) : NULL;
	int r;

	if (!p)
		return -ENOMEM;
	for (size_t i = 0; i < o->nr_fds; i++)
		if (o->fds[i] >= 0)
			io[i] = (uv_stdio_container_t){ UV_INHERIT_FD, { .fd = o->fds[i] } };
	if (o->output)
		io[STDOUT_FILENO] = (uv_stdio_container_t){
			UV_CREATE_PIPE | UV_WRITABLE_PIPE, { .stream = (uv_stream_t *)o->output }
		};
	r = uv_spawn(loop, &p->handle, &options);
	p->handle.data = o->ctx;
	p->exited = o->exited;
	if (r)
		uv_close((uv_handle_t *)&p->handle, on_closed);
	return r ?: p->handle.pid;
}

pid_t spawn_without_loop(const char *path, const char *const *args, int output, bool is_quiet)
{
	posix_spawn_file_actions_t actions;
	pid_t pid = 0;
	int r = posix_spawn_file_actions_init(&actions);

	if (r)
		return -r;
	r = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
	if (!r && is_quiet)
		r = posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY,
						     0);
	if (!r)
		r = posix_spawn(&pid, path, &actions, NULL, (char **)(uintptr_t)args, environ);
	posix_spawn_file_actions_destroy(&actions);
	return r ? -r : pid;
}
