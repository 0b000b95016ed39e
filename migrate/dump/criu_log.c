/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/criu_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/nsec.h"
#include "common/text_file.h"

#define LOGS_KEPT 20

const char *criu_log_text(const char *line)
{
	const char *p = strstr(line, "Error (");

	if (!p)
		return line;
	p = strstr(p, "): ");
	return p ? p + 3 : line;
}

/* Errors after which CRIU goes on as if nothing had been; seen in the logs of moves that worked. */
static bool is_harmless(const char *text)
{
	static const char *const harmless[] = { "rlimit: Can't setup RLIMIT_NOFILE" };

	for (size_t i = 0; i < sizeof(harmless) / sizeof(harmless[0]); i++)
		if (!strncmp(text, harmless[i], strlen(harmless[i])))
			return true;
	return false;
}

/* CRIU opens files by name, some time after CFS has checked those names. */
static bool explain_missing_file(const char *text, char *ret_text, size_t size)
{
	static const char head[] = "Can't open file ";
	const char *end = strstr(text, " on restore: No such file or directory");

	if (!end || strncmp(text, head, strlen(head)))
		return false;
	text += strlen(head);
	snprintf(ret_text, size, "/%.*s was renamed or removed: put it back if need be, and try again", (int)(end - text), text);
	return true;
}

bool criu_log_reason(const char *path, char *ret_text, size_t size)
{
	TEXT_FILE_FOREACH(path, '\n', f) {
		if (!strstr(f.line, "Error (") || is_harmless(criu_log_text(f.line)))
			continue;
		if (!explain_missing_file(criu_log_text(f.line), ret_text, size))
			snprintf(ret_text, size, "%s", criu_log_text(f.line));
		return true;
	}
	return false;
}

/* The log whose time is furthest from now: one from the future was written before the clock was set back. */
static void remove_oldest(int dir)
{
	_cleanup_dir_ DIR *d = dir_from_fd(dup(dir));
	char oldest[NAME_MAX + 1] = "";
	uint64_t now = nsec_now(), greatest = 0, age;
	struct stat st;
	int nr = 0;

	DIR_FOREACH(d, e) {
		if (fstatat(dir, e->d_name, &st, 0) || !S_ISREG(st.st_mode))
			continue;
		age = (uint64_t)llabs((long long)(now - nsec_of(st.st_mtim)));
		if (!nr++ || age > greatest) {
			greatest = age;
			strcpy(oldest, e->d_name);
		}
	}
	if (nr > LOGS_KEPT)
		unlinkat(dir, oldest, 0);
}

int criu_log_keep(const char *path, const char *dir, const char *name)
{
	_cleanup_close_ int in = open(path, O_RDONLY | O_CLOEXEC), at = -1, out = -1;
	ssize_t n;

	if (in < 0 || (mkdir(dir, 0700) && errno != EEXIST))
		return -errno;
	at = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	out = at < 0 ? -1 : openat(at, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (out < 0)
		return -errno;
	while ((n = sendfile(out, in, NULL, 1 << 20)) > 0)
		;
	if (n < 0)
		return -errno;
	remove_oldest(at);
	return 0;
}
