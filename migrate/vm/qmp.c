/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/qmp.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/unix.h"
#include "wire/text.h"

struct qmp {
	uv_poll_t poll;
	int sock;
	const struct qmp_events *events;
	void *ctx;
	json_int_t id; /* an answer to an earlier cfs-migrated has another one */
	size_t nr_awaited;
	json_t *results;
	char error[256];
	size_t len;
	char input[QMP_LINE_MAX];
};

static void take_answer(struct qmp *q, const json_t *message)
{
	const json_t *error = json_object_get(message, "error");
	json_auto_t *results = NULL;
	char text[sizeof(q->error)];

	if (error && !*q->error)
		format_line(q->error, sizeof(q->error), "QEMU: %s",
			    json_string_value(json_object_get(error, "desc")) ?: "unknown error");
	json_array_append(q->results, json_object_get(message, "return") ?: json_null());
	if (--q->nr_awaited)
		return;
	/* The callback may send the next batch. */
	results = TAKE_PTR(q->results);
	memcpy(text, q->error, sizeof(text));
	q->events->answered(q->ctx, results, *text ? text : NULL);
}

/* The rest of a line for an earlier connection is no JSON, and is skipped. */
static void take_line(struct qmp *q, size_t len)
{
	json_auto_t *message = json_loadb(q->input, len, 0, NULL);

	q->len -= len;
	memmove(q->input, q->input + len, q->len);
	if (json_object_get(message, "event"))
		q->events->changed(q->ctx, message);
	else if (q->nr_awaited && json_integer_value(json_object_get(message, "id")) == q->id)
		take_answer(q, message);
}

static void readable(uv_poll_t *poll, int status, int events)
{
	struct qmp *q = poll->data;
	const size_t space = sizeof(q->input) - q->len;
	const ssize_t n = status || !space ? 0 : read(q->sock, q->input + q->len, space);
	const char *end;

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		uv_poll_stop(poll);
		q->events->closed(q->ctx);
		return;
	}
	q->len += (size_t)n;
	while (!uv_is_closing((uv_handle_t *)poll) && (end = memchr(q->input, '\n', q->len)))
		take_line(q, (size_t)(end - q->input) + 1);
}

int qmp_new(uv_loop_t *loop, int sock, const struct qmp_events *events, void *ctx,
	    struct qmp **ret_qmp)
{
	struct qmp *q = calloc(1, sizeof(*q));
	int r = q ? uv_poll_init(loop, &q->poll, sock) : -ENOMEM;

	if (r) {
		free(q);
		close(sock);
		return r;
	}
	q->poll.data = q;
	q->sock = sock;
	q->events = events;
	q->ctx = ctx;
	q->id = (json_int_t)uv_hrtime();
	uv_poll_start(&q->poll, UV_READABLE, readable);
	*ret_qmp = q;
	return 0;
}

static void poll_closed(uv_handle_t *poll)
{
	struct qmp *q = poll->data;

	close(q->sock);
	json_decref(q->results);
	free(q);
}

void qmp_free(struct qmp *q)
{
	if (q)
		uv_close((uv_handle_t *)&q->poll, poll_closed);
}

void qmp_send(struct qmp *q, const char *commands, int fd)
{
	struct wire_writer w = { 0 };

	q->results = json_array();
	*q->error = 0;
	for (const char *end; (end = strchr(commands, '\n')); commands = end + 1) {
		text_printf(&w, "{%.*s,\"id\":%" JSON_INTEGER_FORMAT "}", (int)(end - commands),
			    commands, q->id);
		q->nr_awaited++;
	}
	/* A batch always fits into the socket, because QEMU has read the one before. */
	if (w.err || unix_send_fds(q->sock, w.buf, w.len, &fd, fd >= 0))
		shutdown(q->sock, SHUT_RDWR);
	wire_writer_release(&w);
}
