/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_questions.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/cleanup.h"

struct pids_question {
	int sock;
	uv_poll_t poll;
	pid_t job;
	pids_asked asked;
	void *ctx;
};

static void poll_closed(uv_handle_t *poll)
{
	_cleanup_free_ struct pids_question *q = poll->data;

	close(q->sock);
}

void pids_question_answer(void *q, int answer)
{
	struct pids_question *question = q;

	send(question->sock, &(int32_t){ answer }, sizeof(int32_t), MSG_NOSIGNAL);
	uv_close((uv_handle_t *)&question->poll, poll_closed);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct pids_question *q = poll->data;
	struct home_pids_question text;

	(void)events;
	uv_poll_stop(poll);
	if (!status && recv(q->sock, &text, sizeof(text), 0) == sizeof(text))
		q->asked(q->ctx, q->job, &text, q);
	else
		pids_question_answer(q, 0);
}

void pids_question_accept(uv_loop_t *loop, int listener, pid_t job, pids_asked asked, void *ctx)
{
	_cleanup_close_ int sock = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	struct pids_question *q = sock < 0 ? NULL : malloc(sizeof(*q));

	if (!q)
		return;
	*q = (struct pids_question){
		.sock = TAKE_FD(sock), .job = job, .asked = asked, .ctx = ctx
	};
	uv_poll_init(loop, &q->poll, q->sock);
	q->poll.data = q;
	uv_poll_start(&q->poll, UV_READABLE, on_readable);
}
