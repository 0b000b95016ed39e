/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lines of reasons: each cause once, however many processes and threads it concerns, and what to do about it. Pure. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/plan/plan.h"

#define EXAMPLES 3 /* of files, say, that are refused for the same reason */
#define MORE_MAX 32 /* of " (and 4294967295 more)" */

void reasons_add(struct reasons *r, const char *fmt, ...)
{
	char raw[4352], line[sizeof(raw)], *bigger;
	size_t len;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(raw, sizeof(raw), fmt, ap);
	va_end(ap);
	len = escape(raw, strlen(raw), 0, line, sizeof(line) - 1);
	line[len++] = '\n';
	line[len] = 0;
	bigger = realloc(r->text, r->len + len + 1);
	if (!bigger) {
		r->err = -ENOMEM;
		return;
	}
	memcpy(bigger + r->len, line, len + 1);
	r->text = bigger;
	r->len += len;
}

/* The length of a word that is only a number; 0: it is none. */
static size_t number_at(const char *p)
{
	size_t n = strspn(p, "0123456789");

	return n && strchr(" :,\n", p[n]) ? n : 0;
}

/* The same but for numbers standing alone: pids, threads, descriptors. */
static bool is_same_cause(const char *a, const char *b)
{
	for (bool word = true;; a++, b++) {
		size_t na = word ? number_at(a) : 0, nb = word ? number_at(b) : 0;

		a += na;
		b += nb;
		if (!na != !nb || *a != *b)
			return false;
		if (*a == '\n')
			return true;
		word = *a == ' ';
	}
}

struct cause {
	const char *line;
	unsigned nr;
};

static bool has_same_name(const char *a, const char *b)
{
	size_t n = strcspn(a, " \n");

	return n == strcspn(b, " \n") && !memcmp(a, b, n);
}

/* Where LINE belongs to; NULL: it is a cause of its own. */
static struct cause *find_cause(struct cause *causes, size_t nr, const char *line)
{
	struct cause *last = NULL;
	size_t alike = 0;

	for (size_t i = 0; i < nr; i++) {
		if (is_same_cause(causes[i].line, line))
			return &causes[i];
		if (has_same_name(causes[i].line, line)) {
			last = &causes[i];
			alike++;
		}
	}
	return alike < EXAMPLES ? NULL : last;
}

void reasons_fold(struct reasons *r)
{
	size_t lines = 0, nr = 0, len = 0;
	_cleanup_free_ struct cause *causes = NULL;
	char *text;

	for (const char *p = r->text; p && *p; p = strchr(p, '\n') + 1)
		lines++;
	if (lines < 2)
		return;
	causes = calloc(lines, sizeof(*causes));
	text = malloc(r->len + lines * MORE_MAX + 1);
	if (!causes || !text) {
		free(text);
		return; /* long is better than nothing */
	}
	for (const char *p = r->text; *p; p = strchr(p, '\n') + 1) {
		struct cause *c = find_cause(causes, nr, p);

		if (!c)
			(c = &causes[nr++])->line = p;
		c->nr++;
	}
	for (size_t i = 0; i < nr; i++) {
		size_t n = strcspn(causes[i].line, "\n");

		memcpy(text + len, causes[i].line, n);
		len += n;
		if (causes[i].nr > 1)
			len += (size_t)snprintf(text + len, MORE_MAX, " (and %u more)", causes[i].nr - 1);
		text[len++] = '\n';
	}
	text[len] = 0;
	free(r->text);
	r->text = text;
	r->len = len;
}

#define MOVE_BOTH "move a parent of both"
#define SYSV_STAYS "System V objects cannot move, so wait until it is removed, or use ipcrm if it is left over"
#define STAYS_ON_NODE "wait until it is closed, or start the program on the other node with cfs run"
#define OF_NODE "move the programs that you started instead"

static const struct {
	const char *name, *advice;
} advices[] = {
	{ "address", "a job with an address moves only as a whole, so run its programs in the foreground and move its first process" },
	{ "attached", "detach screen with screen -d, and attach it again after the move" },
	{ "cgroup", "put the whole tree into one cgroup with a plain name and no io.max" },
	{ "chroot", "start the program without chroot" },
	{ "daemon", OF_NODE },
	{ "eventfd", MOVE_BOTH },
	{ "eventpoll", MOVE_BOTH },
	{ "ext-unix-socket", "wait until it is closed, or move a parent of all processes that use it" },
	{ "fifo", "create it in /tmp, and move a parent of all processes that have it open" },
	{ "foreign-lock", "wait until it is unlocked, or put the file on one of the cluster's own filesystems" },
	{ "gone-file", "wait until the process closes it, or restart the program" },
	{ "init", OF_NODE },
	{ "inotify", MOVE_BOTH },
	{ "kernel-file", "try again when it is closed, or start the program on the other node with cfs run" },
	{ "kernel-thread", OF_NODE },
	{ "local-file", "put it on /cluster" },
	{ "local-lock", "wait until it is unlocked, or lock a regular file on /cluster instead" },
	{ "locked", "write 0 to its file lock" },
	{ "mount", "open the file on the node where the process runs, for example by a redirection there" },
	{ "namespace", "start it outside of the container or sandbox" },
	{ "pidfd", MOVE_BOTH },
	{ "pipe", MOVE_BOTH },
	{ "posix-queue", "message queues cannot move, so wait until it is closed and removed" },
	{ "ptraced", "detach the debugger" },
	{ "session", "start it with setsid" },
	{ "shared-file", MOVE_BOTH ", or put it on /cluster" },
	{ "shared-map", MOVE_BOTH },
	{ "shared-memory", MOVE_BOTH },
	{ "shared-offset", MOVE_BOTH ", or let each process open the file itself" },
	{ "stub", "wait until that process has ended" },
	{ "sysv-msg", SYSV_STAYS },
	{ "sysv-sem", SYSV_STAYS },
	{ "sysv-shm", "a segment moves only with a tree that has created and attached it, and has all its users" },
	{ "timerfd", MOVE_BOTH },
	{ "tty", "close it, or move a parent of all processes that use either end" },
	{ "vfork", "try again" },
	{ "zombie-leader", "make the main thread wait for the other threads" },
};

static const char *advice_for(const char *line)
{
	if (has_same_name("socket", line) && strstr(line, " mptcp"))
		return "of MPTCP only listeners move, so wait until it is closed, or start a Go program with GODEBUG=multipathtcp=0";
	if (has_same_name("tty", line) && strstr(line, " output stopped"))
		return "press Ctrl-Q in that terminal";
	if (has_same_name("ext-unix-socket", line) && !strstr(line, " process "))
		return STAYS_ON_NODE;
	for (size_t i = 0; i < sizeof(advices) / sizeof(advices[0]); i++)
		if (has_same_name(advices[i].name, line))
			return advices[i].advice;
	/* Sockets, devices and the kernel's other objects, which bring their own names, belong to their node. */
	return STAYS_ON_NODE;
}

static bool has_advice(const char *line)
{
	return strstr(line, " put it on /cluster") || strstr(line, ": try again") || has_same_name("criu", line);
}

void reasons_advise(struct reasons *r)
{
	_cleanup_free_ char *text = TAKE_PTR(r->text);
	char *rest = text, *line;

	r->len = 0;
	while ((line = strsep(&rest, "\n")) && *line) {
		if (has_advice(line))
			reasons_add(r, "%s", line);
		else
			reasons_add(r, "%s: %s", line, advice_for(line));
	}
}

void reasons_clip(char *text, size_t size)
{
	static const char more[] = "...: more in cantmove\n";
	size_t end = size - sizeof(more);

	if (strlen(text) < size)
		return;
	while (end > 0 && text[end - 1] != '\n')
		end--;
	memcpy(text + end, more, sizeof(more));
}
