/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/logs.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/declared/log_file.h"

enum { CHUNK = 64 << 10, POLL_MS = 200 };

struct reader {
	char *path;
	int file; /* negative: there is none yet */
	char prefix[16]; /* of each line, if there are several copies */
	struct wire_writer text; /* read, and not printed yet */
};

/* The owner can put anything there, and root must not read another file for it. */
static int open_log(const char *path, const char *suffix)
{
	_cleanup_close_ int file = -1;
	char name[PATH_MAX + 8];
	struct stat st;

	snprintf(name, sizeof(name), "%s%s", path, suffix);
	file = open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (file < 0 || fstat(file, &st))
		return -errno;
	return S_ISREG(st.st_mode) ? TAKE_FD(file) : -EINVAL;
}

/* Skips what is more than CFS writes to one file. 0 or -errno. */
static int read_rest(int file, struct wire_writer *text)
{
	static char chunk[CHUNK];
	const off_t at = lseek(file, 0, SEEK_CUR), end = lseek(file, 0, SEEK_END);
	ssize_t n;

	lseek(file,
	      end < at				 ? 0 :
	      end - at > 2 * (off_t)LOG_FILE_MAX ? end - LOG_FILE_MAX :
						   at,
	      SEEK_SET);
	while (text->len < 4 * (size_t)LOG_FILE_MAX && (n = read(file, chunk, sizeof(chunk))))
		if (n < 0 || text_put(text, chunk, (size_t)n))
			return n < 0 ? -errno : -ENOMEM;
	return 0;
}

/* A job's output must not command the terminal. Tabs stay, and a line's last CR goes. */
static void print_safely(struct text line)
{
	char safe[ESCAPE_SIZE(1024)];

	line.end -= text_len(line) && line.end[-1] == '\r';
	while (line.p < line.end) {
		const char *tab = memchr(line.p, '\t', text_len(line));
		size_t len = tab ? (size_t)(tab - line.p) : text_len(line);

		if (len > 1024)
			for (len = 1024; len > 1020 && (line.p[len] & 0xc0) == 0x80;)
				len--;
		escape(line.p, len, 0, safe, sizeof(safe));
		fputs(safe, stdout);
		line.p += len;
		if (line.p == tab)
			putchar(*line.p++);
	}
}

static struct text last_lines(struct text all, uint64_t nr)
{
	const char *p = all.end;

	for (; nr && p > all.p; nr--) {
		const char *newline = memrchr(all.p, '\n', (size_t)(p - 1 - all.p));

		p = newline ? newline + 1 : all.p;
	}
	return (struct text){ p, all.end };
}

/* WAITS: an unfinished line is kept for its end, unless it is long. */
static void print_lines(struct reader *r, uint64_t nr, bool waits)
{
	const bool is_terminal = isatty(STDOUT_FILENO);
	struct text rest, line;

	if (!r->text.len)
		return;
	rest = last_lines(text_of(r->text.buf, r->text.len), nr);
	while ((!waits || text_len(rest) > CHUNK || memchr(rest.p, '\n', text_len(rest))) &&
	       text_line(&rest, &line)) {
		fputs(r->prefix, stdout);
		if (is_terminal)
			print_safely(line);
		else
			fwrite(line.p, 1, text_len(line), stdout);
		putchar('\n');
	}
	r->text.len = text_len(rest);
	memmove(r->text.buf, rest.p, r->text.len);
}

static int begin(struct reader *r)
{
	_cleanup_close_ int old = -1;
	struct stat a, b;

	r->file = open_log(r->path, "");
	old = open_log(r->path, LOG_FILE_OLD);
	if (r->file < 0 && r->file != -ENOENT)
		return r->file;
	/* The log may have been renamed between the two. */
	if (old >= 0 && (fstat(old, &a) || fstat(r->file, &b) || a.st_ino != b.st_ino))
		read_rest(old, &r->text);
	return r->file < 0 ? 0 : read_rest(r->file, &r->text);
}

static int read_news(struct reader *r)
{
	struct stat ours, named;
	const bool is_replaced = r->file < 0 || fstat(r->file, &ours) || lstat(r->path, &named) ||
				 ours.st_ino != named.st_ino;
	const int e = r->file < 0 ? 0 : read_rest(r->file, &r->text);

	if (is_replaced) {
		cleanup_close_p(&r->file);
		r->file = open_log(r->path, "");
	}
	return is_replaced ? 0 : e;
}

static bool print_all(struct reader *readers, size_t nr, const struct logs_wish *wish)
{
	for (bool is_first = true; is_first || wish->follows; is_first = false) {
		for (struct reader *r = readers; r < readers + nr; r++) {
			const int e = is_first ? begin(r) : read_news(r);

			if (e) {
				print_error("cfs job: cannot read %s: %s\n", r->path, strerror(-e));
				return false;
			}
			print_lines(r, is_first ? wish->lines : UINT64_MAX, wish->follows);
		}
		if (fflush(stdout))
			return false;
		/* The reader of a pipe has gone. */
		if (wish->follows && poll(&(struct pollfd){ .fd = STDOUT_FILENO }, 1, POLL_MS) > 0)
			break;
	}
	return true;
}

/* Returns the number of copies, or 0 after a message. */
static uint32_t find_log(const struct view *v, const char *word, struct log_file *log)
{
	const struct config_job *job;
	char path[PATH_MAX];
	const char *name;

	if (!view_parse_name(word, &log->owner, &name))
		return 0;
	snprintf(log->job, sizeof(log->job), "%s", name);
	if (!log_file_path(log, path)) {
		print_error("cfs job: the logs are in /cluster: mount it on this node\n");
		return 0;
	}
	if (!config_job_by_name(v->config, log->owner, name) && job_name_is_good(name) &&
	    !access(path, F_OK))
		return log->index + 1;
	job = view_find(v, word);
	if (job && log->index >= job->nr_copies && access(path, F_OK)) {
		print_error("cfs job: --copy %u: %s has %zu\n", log->index + 1, word,
			    job->nr_copies);
		return 0;
	}
	return job ? (uint32_t)job->nr_copies : 0;
}

bool job_logs(const struct view *v, const char *word, const struct logs_wish *wish)
{
	struct log_file log = { .index = wish->copy ? wish->copy - 1 : 0 };
	const uint32_t count = find_log(v, word, &log), nr = wish->copy && count ? 1 : count;
	_cleanup_free_ struct reader *readers = calloc(nr + 1, sizeof(*readers));
	char path[PATH_MAX];
	bool is_good;

	if (!nr || !readers)
		return false;
	for (uint32_t i = 0; i < nr; i++, log.index++) {
		log_file_path(&log, path);
		readers[i] = (struct reader){ strdup(path), -1 };
		if (!readers[i].path)
			abort();
		if (nr > 1)
			snprintf(readers[i].prefix, sizeof(readers[i].prefix), "[%u] ", i + 1);
	}
	is_good = print_all(readers, nr, wish);
	for (uint32_t i = 0; i < nr; i++) {
		free(readers[i].path);
		cleanup_close_p(&readers[i].file);
		wire_writer_release(&readers[i].text);
	}
	return is_good;
}
