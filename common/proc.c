/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/nsec.h"

enum { FIRST_READ = 4096 };

const char *proc_path(char *buf, const char *fmt, ...)
{
	int err = errno;
	va_list ap;

	va_start(ap, fmt);
	if (vsnprintf(buf, PROC_PATH_SIZE, fmt, ap) >= PROC_PATH_SIZE)
		*buf = 0;
	va_end(ap);
	errno = err;
	return buf;
}

int proc_load(int dir, const char *path, char **ret_text)
{
	int flags = O_RDONLY | O_CLOEXEC;
	_cleanup_close_ int fd = dir == AT_FDCWD ? open(path, flags) : openat(dir, path, flags);
	_cleanup_free_ char *text = NULL;
	size_t len = 0;

	if (fd < 0)
		return errno == ENOENT ? -ESRCH : -errno;
	/* The kernel formats these files at the first read, so a short read is the end. */
	for (size_t size = FIRST_READ;; size *= 2) {
		char *bigger = realloc(text, size + 1);
		ssize_t n;

		if (!bigger)
			return -ENOMEM;
		text = bigger;
		n = TEMP_FAILURE_RETRY(read(fd, text + len, size - len));
		if (n < 0)
			return -errno;
		len += (size_t)n;
		if (len < size)
			break;
	}
	if (!len)
		return -ESRCH;
	text[len] = 0;
	*ret_text = TAKE_PTR(text);
	return 0;
}

static int load_file_of(pid_t pid, pid_t tid, const char *name, char **ret_text)
{
	if (tid)
		return proc_load(AT_FDCWD, PROC_PATH("%d/task/%d/%s", pid, tid, name), ret_text);
	return proc_load(AT_FDCWD, PROC_PATH("%d/%s", pid, name), ret_text);
}

/* ---- stat ---- */

enum {
	STAT_STATE = 3,
	STAT_PPID = 4,
	STAT_PGRP = 5,
	STAT_SESSION = 6,
	STAT_TTY = 7,
	STAT_TPGID = 8,
	STAT_FLAGS = 9,
	STAT_CHILD_FAULTS = 11,
	STAT_TIMES = 14,
	STAT_NICE = 19,
	STAT_THREADS = 20,
	STAT_START = 22,
	STAT_RSS = 24,
	STAT_PROCESSOR = 39,
	STAT_RT_PRIORITY = 40,
};

/* The kernel prints the name unescaped. No later field has a bracket, so the last one ends it. */
int proc_stat_split(struct text in, struct text *ret_pid, struct text *ret_comm,
		    struct text *ret_rest)
{
	const char *first = memchr(in.p, '(', text_len(in));
	const char *last = memrchr(in.p, ')', text_len(in));
	struct text head = { in.p, first };

	if (!first || !last || last < first || !text_word(&head, ret_pid))
		return -EBADMSG;
	*ret_comm = (struct text){ first, last + 1 };
	*ret_rest = (struct text){ last + 1, in.end };
	return 0;
}

/* The kernel's 32-bit device number has the bits of the minor number in two parts. */
static dev_t decode_device(uint32_t nr)
{
	return makedev(nr >> 8 & 0xfff, (nr & 0xff) | (nr >> 12 & 0xfff00));
}

int proc_stat_parse(struct text in, struct proc_stat *ret_stat)
{
	int64_t field[STAT_RT_PRIORITY + 1] = { 0 };
	struct text pid, comm, rest, state, word;

	if (proc_stat_split(in, &pid, &comm, &rest) < 0 || !text_word(&rest, &state))
		return -EBADMSG;
	for (unsigned i = STAT_STATE + 1; i <= STAT_RT_PRIORITY; i++) {
		if (!text_word(&rest, &word))
			return -EBADMSG;
		/* Only fields that are not used here, such as an unlimited rsslim, do not fit. */
		(void)text_i64(word, &field[i]);
	}
	*ret_stat = (struct proc_stat){
		.state = *state.p,
		.pgrp = (pid_t)field[STAT_PGRP],
		.session = (pid_t)field[STAT_SESSION],
		.tpgid = (pid_t)field[STAT_TPGID],
		.tty = decode_device((uint32_t)field[STAT_TTY]),
		.flags = (uint32_t)field[STAT_FLAGS],
		.child_faults = (uint64_t)field[STAT_CHILD_FAULTS],
		.nice = (int)field[STAT_NICE],
		.start_ticks = (uint64_t)field[STAT_START],
		.processor = (int)field[STAT_PROCESSOR],
		.rt_priority = (unsigned)field[STAT_RT_PRIORITY],
		.ppid = (pid_t)field[STAT_PPID],
		.nr_threads = (unsigned)field[STAT_THREADS],
		.rss_pages = (uint64_t)field[STAT_RSS],
	};
	snprintf(ret_stat->name, sizeof(ret_stat->name), "%.*s", (int)text_len(comm) - 2,
		 comm.p + 1);
	for (int i = 0; i < PROC_TIMES; i++)
		ret_stat->time_ticks[i] = (uint64_t)field[STAT_TIMES + i];
	return 0;
}

int proc_stat_read_thread(pid_t pid, pid_t tid, struct proc_stat *ret_stat)
{
	_cleanup_free_ char *text = NULL;
	int r = load_file_of(pid, tid, "stat", &text);

	return r ? r : proc_stat_parse(text_of(text, strlen(text)), ret_stat);
}

int proc_stat_read(pid_t pid, struct proc_stat *ret_stat)
{
	return proc_stat_read_thread(pid, 0, ret_stat);
}

/* ---- status ---- */

static bool next_u32(struct text *words, uint32_t *ret_value)
{
	struct text word;
	uint64_t v;

	if (!text_word(words, &word) || !text_u64(word, &v) || v > UINT32_MAX)
		return false;
	*ret_value = (uint32_t)v;
	return true;
}

bool proc_next_group(struct text *groups, uint32_t *ret_gid)
{
	return next_u32(groups, ret_gid);
}

/* The last number of the line; RET_COUNT, if given, tells how many it has. */
static pid_t last_number(struct text words, unsigned *ret_count)
{
	unsigned count = 0;
	uint32_t v = 0;

	while (next_u32(&words, &v))
		count++;
	if (ret_count)
		*ret_count = count;
	return (pid_t)v;
}

static void parse_ids(struct text words, uint32_t ret_ids[PROC_IDS])
{
	uint32_t ids[PROC_IDS];

	for (unsigned i = 0; i < PROC_IDS; i++)
		if (!next_u32(&words, &ids[i]))
			return;
	memcpy(ret_ids, ids, sizeof(ids));
}

static uint64_t parse_mask(struct text words)
{
	char digits[17] = "";
	struct text word;

	if (text_word(&words, &word) && text_len(word) < sizeof(digits))
		memcpy(digits, word.p, text_len(word));
	return strtoull(digits, NULL, 16);
}

static void parse_line(struct text key, struct text value, struct proc_status *s)
{
	struct text word;

	if (text_is(key, "State:") && text_word(&value, &word))
		s->state = *word.p;
	else if (text_is(key, "Tgid:"))
		s->tgid = last_number(value, NULL);
	else if (text_is(key, "PPid:"))
		s->ppid = last_number(value, NULL);
	else if (text_is(key, "TracerPid:"))
		s->tracer = last_number(value, NULL);
	else if (text_is(key, "Uid:"))
		parse_ids(value, s->uid);
	else if (text_is(key, "Gid:"))
		parse_ids(value, s->gid);
	else if (text_is(key, "Groups:"))
		s->groups = value;
	else if (text_is(key, "NSpid:"))
		s->nspid = last_number(value, &s->ns_depth);
	else if (text_is(key, "NSpgid:"))
		s->nspgid = last_number(value, NULL);
	else if (text_is(key, "NSsid:"))
		s->nssid = last_number(value, NULL);
	else if (text_is(key, "SigPnd:") || text_is(key, "ShdPnd:"))
		s->sig_pending |= parse_mask(value);
	else if (text_is(key, "SigBlk:"))
		s->sig_blocked = parse_mask(value);
	else if (text_is(key, "SigIgn:"))
		s->sig_ignored = parse_mask(value);
	else if (text_is(key, "CapPrm:"))
		s->cap_permitted = parse_mask(value);
	else if (text_is(key, "CapEff:"))
		s->cap_effective = parse_mask(value);
	else if (text_is(key, "CapBnd:"))
		s->cap_bounding = parse_mask(value);
	else if (text_is(key, "NoNewPrivs:"))
		s->no_new_privs = last_number(value, NULL);
	else if (text_is(key, "Seccomp:"))
		s->seccomp = last_number(value, NULL);
	else if (text_is(key, "Cpus_allowed:"))
		s->cpus_allowed = value;
}

/* The kernel escapes newlines in the name, so the name cannot forge a line. */
struct proc_status proc_status_parse(struct text in)
{
	struct proc_status s = { 0 };
	struct text line, key;

	for (unsigned i = 0; i < PROC_IDS; i++)
		s.uid[i] = s.gid[i] = PROC_NO_ID;
	while (text_line(&in, &line))
		if (text_word(&line, &key))
			parse_line(key, line, &s);
	return s;
}

int proc_status_load(pid_t pid, pid_t tid, struct proc_status *ret_status, char **ret_text)
{
	int r = load_file_of(pid, tid, "status", ret_text);

	if (!r)
		*ret_status = proc_status_parse(text_of(*ret_text, strlen(*ret_text)));
	return r;
}

static struct proc_status parse_numbers(const char *text)
{
	struct proc_status s = proc_status_parse(text_of(text, strlen(text)));

	s.groups = s.cpus_allowed = (struct text){ 0 };
	return s;
}

int proc_status_read_thread(pid_t pid, pid_t tid, struct proc_status *ret_status)
{
	_cleanup_free_ char *text = NULL;
	int r = load_file_of(pid, tid, "status", &text);

	if (!r)
		*ret_status = parse_numbers(text);
	return r;
}

int proc_status_read(pid_t pid, struct proc_status *ret_status)
{
	return proc_status_read_thread(pid, 0, ret_status);
}

int proc_status_read_at(int proc_fd, pid_t pid, struct proc_status *ret_status)
{
	_cleanup_free_ char *text = NULL;
	char path[PROC_PATH_SIZE];
	int r;

	snprintf(path, sizeof(path), "%d/status", pid);
	r = proc_load(proc_fd, path, &text);
	if (!r)
		*ret_status = parse_numbers(text);
	return r;
}

int proc_exe(pid_t pid, char *ret_path, size_t size)
{
	static const char deleted[] = " (deleted)";
	const size_t suffix = sizeof(deleted) - 1;
	ssize_t n = readlink(PROC_PATH("%d/exe", pid), ret_path, size - 1);

	ret_path[n > 0 ? n : 0] = 0;
	if (n < 0)
		return -errno;
	if ((size_t)n > suffix && !strcmp(ret_path + n - suffix, deleted))
		ret_path[(size_t)n - suffix] = 0;
	return 0;
}

uint64_t proc_age_ns(uint64_t start_ticks)
{
	return clock_ns(CLOCK_BOOTTIME) -
	       start_ticks * (uint64_t)(NSEC_PER_SEC / sysconf(_SC_CLK_TCK));
}
