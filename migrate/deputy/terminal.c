/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/job/job_tty.h"
#include "migrate/deputy/stdio.h"

#define LOOK_MS 200 /* nobody tells when a job in the background has its turn again */

struct terminal {
	struct terminal_conf conf;
	int input; /* our end; -1: the input has ended */
	uv_poll_t poll;
	uv_timer_t look;
	bool in_front;
	uint8_t settings[JOB_TTY_SETTINGS]; /* that the job wants */
	bool has_settings;
};

static bool is_in_front(const struct terminal *t)
{
	struct proc_stat st;

	return !proc_stat_read(t->conf.member, &st) && st.pgrp == st.tpgid;
}

static void apply(struct terminal *t)
{
	if (t->has_settings && t->in_front)
		job_tty_set(t->conf.tty, t->settings, sizeof(t->settings));
}

static void on_typed(uv_poll_t *p, int status, int events);

static void on_look(uv_timer_t *timer)
{
	terminal_look(timer->data);
}

static void look_later(struct terminal *t)
{
	t->in_front = false;
	uv_poll_stop(&t->poll);
	uv_timer_start(&t->look, on_look, LOOK_MS, 0);
}

static void look_at_size(struct terminal *t)
{
	struct winsize size;

	if (ioctl(t->conf.tty, TIOCGWINSZ, &size) == 0 && size.ws_row)
		t->conf.resized(t->conf.ctx, size.ws_row, size.ws_col);
}

static bool is_hung_up(const struct terminal *t)
{
	struct pollfd p = { .fd = t->conf.tty };

	return poll(&p, 1, 0) > 0 && p.revents & POLLHUP;
}

static void end_input(struct terminal *t)
{
	uv_poll_stop(&t->poll);
	if (t->input >= 0)
		close(TAKE_FD(t->input));
}

void terminal_look(struct terminal *t)
{
	/* First, because a terminal that is hung up has no foreground group. */
	if (is_hung_up(t)) {
		end_input(t);
		t->conf.hung_up(t->conf.ctx);
		return;
	}
	if (!is_in_front(t)) {
		look_later(t);
		return;
	}
	if (!t->in_front) {
		t->in_front = true;
		apply(t);
	}
	if (t->input >= 0)
		uv_poll_start(&t->poll, UV_READABLE, on_typed);
	look_at_size(t);
}

/* The end of the input is a character of the job's terminal, too. */
static ssize_t read_typed(const struct terminal *t, char *buf, size_t size)
{
	ssize_t n = stdio_read(t->conf.tty, buf, size);
	struct termios now;

	if (n == 0 && !t->conf.plain && tcgetattr(t->conf.tty, &now) == 0)
		buf[n++] = (char)now.c_cc[VEOF];
	return n;
}

static void on_typed(uv_poll_t *p, int status, int events)
{
	struct terminal *t = p->data;
	struct pollfd room = { t->input, POLLOUT, 0 };
	char buf[PIPE_BUF];
	ssize_t n;

	(void)status;
	(void)events;
	/* It is for the shell; or the job does not read: later. */
	if (!is_in_front(t) || poll(&room, 1, 0) <= 0) {
		look_later(t);
		return;
	}
	n = read_typed(t, buf, sizeof(buf));
	/* SIGWINCH comes by way of the stub, so keys that were typed after it can be here first. */
	look_at_size(t);
	if (n > 0 && write(t->input, buf, (size_t)n) == n)
		return;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	end_input(t);
	terminal_look(t);
}

int terminal_new(const struct terminal_conf *conf, struct terminal **ret_terminal, int *ret_input)
{
	struct terminal *t = calloc(1, sizeof(*t));
	int fds[2], r;

	if (!t || pipe2(fds, O_CLOEXEC)) {
		free(t);
		return -ENOMEM;
	}
	t->conf = *conf;
	t->input = fds[1];
	r = stdio_poll_init(conf->loop, &t->poll, conf->tty, EPOLLIN);
	if (r) {
		close(fds[0]);
		close(fds[1]);
		free(t);
		return r;
	}
	uv_timer_init(conf->loop, &t->look);
	t->poll.data = t->look.data = t;
	*ret_terminal = t;
	*ret_input = fds[0];
	return 0;
}

void terminal_set(struct terminal *t, const struct wire_blob *settings)
{
	if (settings->len != sizeof(t->settings))
		return;
	memcpy(t->settings, settings->p, sizeof(t->settings));
	t->has_settings = true;
	apply(t);
}
