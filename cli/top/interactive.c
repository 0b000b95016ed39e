/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The main loop of cfs top on a terminal. It waits for keys only; threads wait for the cluster. */
#include <curses.h>
#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>
#include <utlist.h>

#include "cli/lib/cluster_proc.h"
#include "cli/top/paint.h"
#include "cli/top/rates.h"
#include "cli/top/sample.h"
#include "cli/top/sampler.h"
#include "cli/top/top.h"
#include "cli/top/view.h"
#include "common/clock.h"
#include "common/escape.h"

enum { TICK_MS = 100, ESCAPE_DELAY_MS = 50, SLOW_SAMPLE_MS = 3000 };

struct schedule {
	uint64_t delay_ms;
	struct sampler *sampler; /* NULL between two samples */
	uint64_t started_ms, due_ms;
};

static void show_sample(struct view *v, json_t *sample)
{
	rates_add(sample, v->sample);
	json_decref(v->sample);
	v->sample = sample;
	*v->warning = '\0';
	view_update(v);
}

static void advance_sampling(struct schedule *s, struct view *v)
{
	const uint64_t now = monotonic_ms();
	json_t *sample = NULL;
	int r = 0;

	/* Rates over a very short time would be noise. */
	if (v->wants_sample)
		s->due_ms = MIN(s->due_ms, s->started_ms + SAMPLE_FIRST_DELAY_MS);
	if (s->sampler) {
		r = sampler_finish(s->sampler, &sample);
	} else if (now >= s->due_ms) {
		v->wants_sample = false;
		s->started_ms = now;
		r = sampler_start(&v->queries[LIST_PROCESSES], &s->sampler);
	}
	if (r) {
		/* However large the cluster is, the mount is left alone for half of the time. */
		s->due_ms = s->started_ms + MAX(s->delay_ms, 2 * (now - s->started_ms));
		s->sampler = NULL;
		v->wants_sample |= !v->sample;
	}
	if (r > 0)
		show_sample(v, sample);
	else if (r < 0)
		format_line(v->warning, sizeof(v->warning), "Not current: %s",
			    cluster_proc_strerror(r));
	else if (s->sampler && now - s->started_ms >= SLOW_SAMPLE_MS)
		format_line(v->warning, sizeof(v->warning),
			    "Not current: waiting for /cluster/proc for %u s",
			    (unsigned)((now - s->started_ms) / 1000));
}

static void collect_actions(struct view *v)
{
	struct action **link = &v->actions, *a;

	while ((a = *link)) {
		if (!action_has_ended(a)) {
			link = &a->next;
			continue;
		}
		view_say(v, a->has_failed, a->result);
		v->wants_sample = true;
		*link = a->next;
		free(a);
	}
}

static int wait_for_key(const struct schedule *s, const struct view *v)
{
	const uint64_t now = monotonic_ms();

	if (s->sampler || v->actions || v->wants_sample)
		timeout(TICK_MS);
	else
		timeout(s->due_ms > now ? (int)(s->due_ms - now) : 0);
	return getch();
}

/* If SIGHUP is ignored, getch() fails at once and for ever. */
static bool has_hung_up(void)
{
	return poll(&(struct pollfd){ .fd = STDIN_FILENO }, 1, 0) > 0;
}

static bool start_terminal(bool no_color)
{
	setlocale(LC_CTYPE, "");
	if (!newterm(NULL, stdout, stdin))
		return false;
	if (!tigetstr("cup")) {
		endwin();
		return false;
	}
	cbreak();
	noecho();
	keypad(stdscr, true);
	if (!getenv("ESCDELAY"))
		set_escdelay(ESCAPE_DELAY_MS);
	if (!no_color)
		paint_start_colors();
	return true;
}

/* Threads that still wait for the cluster keep their memory, and end with the program. */
static void finish(struct view *v)
{
	const struct action *a;

	endwin();
	*v->message = '\0';
	collect_actions(v);
	if (*v->message && v->is_error)
		fprintf(stderr, "cfs top: %s\n", v->message);
	LL_FOREACH(v->actions, a) {
		if (a->kind == ACTION_MOVE)
			print_error("cfs top: the move of %u to %s has not ended yet; see "
				    "/cluster/proc/%u/progress\n",
				    a->pid, a->argument, a->pid);
		else if (a->kind == ACTION_SIGNAL)
			print_error("cfs top: signal %s may not have reached %u\n", a->argument,
				    a->pid);
	}
	json_decref(v->sample);
	json_decref(v->rows);
	json_decref(v->followed);
	json_decref(v->subject);
}

int top_interactive(const struct top_options *o)
{
	struct view v = {
		.queries = { o->processes,
			     { .list = LIST_NODES },
			     { .list = LIST_FILESYSTEMS },
			     { .list = LIST_JOBS } },
	};
	struct schedule s = { .delay_ms = o->delay_ms };

	if (!start_terminal(o->no_color)) {
		print_error("cfs top: cannot draw on a terminal of type \"%s\": set TERM, or use "
			    "--batch\n",
			    getenv("TERM") ? getenv("TERM") : "");
		return 1;
	}
	/* The actions need the exit status of their children. */
	signal(SIGCHLD, SIG_DFL);
	while (!v.has_quit && !has_hung_up()) {
		int key;

		collect_actions(&v);
		advance_sampling(&s, &v);
		view_draw(&v);
		key = wait_for_key(&s, &v);
		if (key != ERR)
			view_handle_key(&v, key);
	}
	/* An action that was typed together with q needs a moment to begin. */
	if (v.actions)
		napms(5 * TICK_MS);
	finish(&v);
	return 0;
}
