/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The level and the program's start are the only file-scope state in the project besides the fault table (style rule). */
#include "common/log.h"

#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "common/escape.h"
#include "common/input.h"
#include "common/log_journal.h"

static const char *const level_names[] = { "error", "warn", "info", "debug" };
static const int priorities[] = { LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG };
enum { NOT_SET = -2, LINE_LEN = 2048 };
static atomic_int log_level = NOT_SET;
static atomic_int copy_fd = -1;
/* The journal's stream, as JOURNAL_STREAM names it; inode 0: there is none. */
static atomic_ullong journal_dev, journal_ino;

static int level_from_env(void)
{
	const char *env = getenv("CFS_LOG");

	for (int i = 0; env && i <= LOG_LEVEL_DEBUG; i++)
		if (input_is(input_of(env), level_names[i]))
			return i;
	return LOG_LEVEL_INFO;
}

void log_set_level(enum log_level level)
{
	atomic_store(&log_level, (int)level);
}

/* Before main(), because a thread that logs must not read the environment while another changes it. */
__attribute__((constructor)) static void journal_from_env(void)
{
	const char *env = getenv("JOURNAL_STREAM");
	char *end;

	if (!env)
		return;
	atomic_store(&journal_dev, strtoull(env, &end, 10));
	if (*end == ':')
		atomic_store(&journal_ino, strtoull(end + 1, NULL, 10));
}

void log_set_journal(int fd)
{
	char value[48];
	struct stat st;

	if (fstat(fd, &st) < 0)
		return;
	snprintf(value, sizeof(value), "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
	setenv("JOURNAL_STREAM", value, 1);
	journal_from_env();
}

/* The variable is inherited by programs whose output goes elsewhere, so the descriptor decides. */
static bool is_journal(int fd)
{
	unsigned long long ino = atomic_load(&journal_ino);
	struct stat st;

	return ino && fstat(fd, &st) == 0 && st.st_ino == ino && st.st_dev == atomic_load(&journal_dev);
}

/* The journal records the time itself, and takes the priority from a prefix: sd-daemon(3). */
static size_t format_head(int fd, enum log_level level, const char *part, char line[LINE_LEN])
{
	struct timespec now;
	struct tm tm;
	size_t n;

	if (is_journal(fd))
		return (size_t)snprintf(line, LINE_LEN, "<%d>%s: ", priorities[level], part);
	clock_gettime(CLOCK_REALTIME, &now);
	gmtime_r(&now.tv_sec, &tm);
	n = strftime(line, LINE_LEN, "%Y-%m-%dT%H:%M:%S", &tm);
	return n + (size_t)snprintf(line + n, LINE_LEN - n, ".%03ldZ %-5s %s: ", now.tv_nsec / 1000000,
				    level_names[level], part);
}

/* One write: lines of several threads and processes on one stderr do not mix. */
static void put_line(int fd, enum log_level level, const char *part, const char *text)
{
	char line[LINE_LEN];
	size_t n = format_head(fd, level, part, line);

	/* The text may come from a user, or from anybody who can reach a port. */
	n += escape(text, strlen(text), 0, line + n, sizeof(line) - n - 1);
	line[n++] = '\n';
	if (write(fd, line, n) < 0)
		return;
}

static bool has_room(int fd)
{
	return poll(&(struct pollfd){ .fd = fd, .events = POLLOUT }, 1, 0) != 0;
}

/* A collector that stands still must not make a node look dead. What is lost is counted, and told when there is room again. */
static void put_on_stderr(enum log_level level, const char *part, const char *text)
{
	static atomic_uint lost;
	char notice[80];
	unsigned n;

	if (!has_room(STDERR_FILENO)) {
		atomic_fetch_add(&lost, 1);
		return;
	}
	n = atomic_exchange(&lost, 0);
	if (n) {
		snprintf(notice, sizeof(notice), "%u log lines are lost: the reader of the log was too slow", n);
		put_line(STDERR_FILENO, LOG_LEVEL_WARN, "log", notice);
	}
	put_line(STDERR_FILENO, level, part, text);
}

void log_copy_to(int fd)
{
	atomic_store(&copy_fd, fd);
}

void log_write(enum log_level level, const char *part, const char *fmt, ...)
{
	char text[LINE_LEN];
	va_list ap;
	int max = atomic_load(&log_level), copy = atomic_load(&copy_fd);

	if (max == NOT_SET)
		atomic_store(&log_level, max = level_from_env());
	if ((int)level > max)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	put_on_stderr(level, part, text);
	if (copy >= 0 && has_room(copy))
		put_line(copy, level, part, text);
}
