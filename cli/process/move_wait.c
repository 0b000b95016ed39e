/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/move_wait.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "cli/lib/bar.h"
#include "cli/lib/json.h"
#include "common/bytes.h"
#include "common/clock.h"
#include "common/escape.h"
#include "migrate/deputy/order.h"

static volatile sig_atomic_t was_interrupted;

static void on_interrupt(int signo)
{
	(void)signo;
	was_interrupted = 1;
}

void interrupt_catch_once(void (*handler)(int))
{
	const struct sigaction action = { .sa_handler = handler, .sa_flags = (int)SA_RESETHAND };
	struct sigaction old;

	if (!sigaction(SIGINT, NULL, &old) && old.sa_handler != SIG_IGN)
		sigaction(SIGINT, &action, NULL);
}

void move_wait_catch_interrupt(void)
{
	interrupt_catch_once(on_interrupt);
}

bool move_wait_was_interrupted(void)
{
	return was_interrupted;
}

void move_wait_exit_interrupted(void)
{
	fflush(stdout);
	raise(SIGINT);
	exit(128 + SIGINT);
}

void move_wait_print_line(const struct move_wait *w, json_t *fields)
{
	json_auto_t *line = json_copy(w->line);

	json_object_update_new(line, fields);
	cli_print_json_as(line, 0);
	fflush(stdout);
}

static void show_progress(const struct move_wait *w, const struct goto_news *news)
{
	static const struct {
		const char *phase, *note;
	} notes[] = {
		{ "check", "checking" },  { "copy", "paused" },	  { "restore", "restoring" },
		{ "commit", "resuming" }, { "abort", "undoing" }, { "fetch", "fetching" },
	};
	char note[32] = "";

	if (!strcmp(news->phase, "none") || !w->title || was_interrupted)
		return;
	if (w->line) {
		move_wait_print_line(w, json_pack("{ss sI sI}", "phase", news->phase, "sent",
						  (json_int_t)news->sent, "left",
						  (json_int_t)news->left));
		return;
	}
	if (!strcmp(news->phase, "precopy"))
		snprintf(note, sizeof(note), "round %u", news->round);
	for (size_t i = 0; i < ARRAY_LEN(notes); i++)
		if (!strcmp(news->phase, notes[i].phase))
			snprintf(note, sizeof(note), "%s", notes[i].note);
	bar_show(w->title, news->sent, news->left, note);
}

static void add_dependency(struct move_wait *w, char *line)
{
	const char *kind = strsep(&line, " "), *node = strsep(&line, " ");

	json_array_append_new(w->depends,
			      json_pack("{ss ss ss}", "kind", kind, "node", node ? node : "",
					"detail", ESCAPED_PATH(line ? line : "")));
}

static void take_news(struct move_wait *w, struct goto_news *news)
{
	switch (news->kind) {
	case GOTO_NEWS_PROGRESS:
		show_progress(w, news);
		break;
	case GOTO_NEWS_DEPENDENCY:
		add_dependency(w, news->line);
		break;
	default:
		break;
	}
}

static void request(int sock, enum goto_request what)
{
	send(sock, &(uint8_t){ (uint8_t)what }, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* False: the next packet is the answer, or there is none. */
static bool read_news(struct move_wait *w, int sock)
{
	struct goto_news news;
	ssize_t size = recv(sock, &news, sizeof(news), MSG_PEEK | MSG_TRUNC);

	/* The deputy has ended without reading a request, and its answer is still there. */
	if (size < 0 && errno == ECONNRESET)
		return true;
	if (size != sizeof(news))
		return false;
	if (recv(sock, &news, sizeof(news), 0) == sizeof(news))
		take_news(w, &news);
	return true;
}

void move_wait(void *ctx, int sock)
{
	struct pollfd from_deputy = { .fd = sock, .events = POLLIN };
	struct move_wait *w = ctx;
	bool has_cancelled = false;
	int nr_ready;

	do {
		const bool is_overdue = w->deadline_ms && monotonic_ms() >= w->deadline_ms;

		if ((was_interrupted || is_overdue) && !has_cancelled) {
			bar_clear();
			request(sock, GOTO_REQUEST_CANCEL);
			has_cancelled = true;
		}
		nr_ready = poll(&from_deputy, 1, BAR_INTERVAL_MS);
		if (!nr_ready && w->title && (w->line || bar_is_wanted()))
			request(sock, GOTO_REQUEST_PROGRESS);
	} while (nr_ready <= 0 || read_news(w, sock));
	bar_clear();
}
