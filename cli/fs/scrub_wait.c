/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/scrub_wait.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "cli/fs/fs.h"
#include "cli/lib/bar.h"
#include "cli/lib/units.h"
#include "cli/process/move_wait.h"
#include "common/clock.h"

enum {
	PAUSE_MIN_MS = 50,
	PAUSE_MAX_MS = 1000,
	FAILOVER_S = 120, /* A scrub is followed for so long without a server. */
	REPAIRS_MS = 3000, /* After a clean scrub, repairs that are under way get so long. */
};

static void give_up(const struct integrity *it, struct scrub_watch *w, bool has_quorum)
{
	char *text = w->failure;
	const size_t size = sizeof(w->failure);
	const char *sequel = w->started_s ? "; the scrub will then continue" : "";

	if (it->err == -ENOENT)
		snprintf(text, size, "the filesystem was destroyed");
	else if (it->err == -ENOSYS)
		snprintf(text, size,
			 "its server %s runs an older version of CFS, which cannot scrub: upgrade "
			 "that node%s",
			 it->server, sequel);
	else if (!has_quorum)
		snprintf(text, size, "the cluster has no quorum: do what cfs status says%s",
			 sequel);
	else if (!*it->server)
		snprintf(text, size, "the filesystem has no server: do what cfs status says%s",
			 sequel);
	else
		snprintf(text, size, "its server %s %s: see cfs status and that node's log%s",
			 it->server, integrity_err_text(it->err), sequel);
}

static bool is_given_up(const struct scrubs *s, size_t i)
{
	return *s->watches[i].failure;
}

/* One round of questions. Returns the number of servers that are still worth waiting for. */
static size_t ask_once(struct scrubs *s, bool has_quorum, unsigned patience_s)
{
	size_t nr_silent = 0;

	/* If this fails, every entry has an error. */
	integrity_ask(s->node, s->node->config, NULL, s->list, s->nr);
	for (size_t i = 0; i < s->nr; i++) {
		struct integrity *it = &s->list[i];
		struct scrub_watch *w = &s->watches[i];

		if (is_given_up(s, i))
			continue;
		if (!it->err || !w->answered_ms)
			w->answered_ms = monotonic_ms();
		if (!it->err)
			continue;
		if (it->err != -ENOENT && it->err != -ENOSYS &&
		    monotonic_ms() < w->answered_ms + patience_s * UINT64_C(1000)) {
			nr_silent++;
			continue;
		}
		give_up(it, w, has_quorum);
		/* What is reported as failed must not happen later. */
		it->action = SCRUB_QUERY;
		it->value = 0;
	}
	return nr_silent;
}

/* A question costs a connection to each node, so a long wait asks less often. */
static void pause_since(uint64_t began_ms)
{
	uint64_t ms = (monotonic_ms() - began_ms) / 4;

	poll(NULL, 0, (int)MIN(MAX(ms, PAUSE_MIN_MS), PAUSE_MAX_MS));
}

void scrubs_ask(struct scrubs *s, unsigned patience_s)
{
	const uint64_t began_ms = monotonic_ms();

	for (bool has_quorum = true; ask_once(s, has_quorum, patience_s);) {
		pause_since(began_ms);
		has_quorum = fs_refresh(s->node) == 0;
	}
}

/* Returns true while the scrub that W waits for has not ended. */
static bool is_pending(const struct integrity *it, struct scrub_watch *w)
{
	if (*w->failure || !w->started_s)
		return false;
	if (it->err || it->running.started_s == w->started_s)
		return true;
	/* A later scrub that has reached its end is as good. Its date may be earlier. */
	if (it->last.started_s != w->started_s && it->last.started_s == w->previous_s)
		snprintf(w->failure, sizeof(w->failure),
			 "the scrub was stopped before its end: run cfs scrub %s to start again",
			 it->name);
	w->started_s = 0;
	return false;
}

/* Returns true if any scrub has not ended. */
static bool show_progress(struct scrubs *s)
{
	char title[CONFIG_NAME_MAX + 32], note[64] = "";
	uint64_t done = 0, left = 0, repaired = 0;
	size_t nr_pending = 0;
	bool lacks_server = false;

	for (size_t i = 0; i < s->nr; i++) {
		const struct integrity *it = &s->list[i];
		const bool is_running = is_pending(it, &s->watches[i]);
		const struct scrub_run *run = is_running ? &it->running : &it->last;

		if (is_given_up(s, i))
			continue;
		done += run->bytes;
		repaired += run->blocks_repaired;
		if (!is_running)
			continue;
		left += MAX(it->bytes_total, run->bytes + run->bytes / 99 + 1) - run->bytes;
		lacks_server |= it->err != 0;
		if (nr_pending++)
			snprintf(title, sizeof(title), "%zu filesystems", nr_pending);
		else
			snprintf(title, sizeof(title), "%s", it->name);
	}
	if (lacks_server)
		snprintf(note, sizeof(note), "waiting for a server");
	else if (repaired)
		snprintf(note, sizeof(note), "%s repaired",
			 units_count(repaired, (char[UNITS_LEN]){ 0 }));
	if (nr_pending)
		bar_show(title, done, left, note);
	return nr_pending;
}

/* A replica may still list blocks that it is about to repair, or that a write has replaced. */
static bool has_only_queued_damage(const struct scrubs *s)
{
	for (size_t i = 0; i < s->nr; i++)
		if (!is_given_up(s, i) && !scrub_run_left_damage(&s->list[i].last) &&
		    integrity_nr_waiting(&s->list[i]))
			return true;
	return false;
}

/* The command has nothing to undo, so it can end at any point. */
static void on_interrupt(int signo)
{
	static const char text[] =
		"\ncfs scrub: a scrub that has started continues in the background: cfs scrub "
		"--status shows it, and cfs scrub --stop ends it\n";

	(void)!write(STDERR_FILENO, text, sizeof(text) - 1);
	raise(signo);
}

void scrubs_catch_interrupt(void)
{
	interrupt_catch_once(on_interrupt);
}

void scrubs_wait(struct scrubs *s)
{
	uint64_t began_ms = monotonic_ms();

	for (size_t i = 0; i < s->nr; i++) {
		s->watches[i].started_s = s->list[i].running.started_s;
		s->watches[i].previous_s = s->list[i].last.started_s;
	}
	while (show_progress(s)) {
		pause_since(began_ms);
		ask_once(s, fs_refresh(s->node) == 0, FAILOVER_S);
	}
	bar_clear();
	interrupt_catch_once(SIG_DFL);
	/* The replicas were asked before the servers, so their counters may be behind. */
	began_ms = monotonic_ms();
	scrubs_ask(s, FAILOVER_S);
	while (has_only_queued_damage(s) && monotonic_ms() < began_ms + REPAIRS_MS) {
		pause_since(began_ms);
		scrubs_ask(s, FAILOVER_S);
	}
}
