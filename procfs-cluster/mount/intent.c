/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/intent.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"

/* The numbers in a line of /proc/PID/syscall. */
enum { FIELD_ARGS = 1, FIELD_STACK = 7, FIELD_PC, FIELDS };

static const struct call {
	uint64_t number;
	bool is_32_bit;
	enum intent intent;
	unsigned path_arg;
} calls[] = {
	{ SYS_readlinkat, false, INTENT_READ, 1 },
	{ SYS_newfstatat, false, INTENT_STAT, 1 },
	{ SYS_statx, false, INTENT_STAT, 1 },
	{ SYS_getxattr, false, INTENT_STAT, 0 },
#if defined(__x86_64__)
	{ SYS_readlink, false, INTENT_READ, 0 },
	{ SYS_stat, false, INTENT_STAT, 0 },
	{ 85, true, INTENT_READ, 0 }, /* readlink */
	{ 305, true, INTENT_READ, 1 }, /* readlinkat */
#elif defined(__aarch64__)
	{ 85, true, INTENT_READ, 0 },
	{ 332, true, INTENT_READ, 1 },
#endif
};

enum intent intent_of_call(const char *line, uint64_t *ret_path)
{
	uint64_t fields[FIELDS];
	bool is_32_bit;

	if (!strncmp(line, "running", 7))
		return INTENT_NOT_YET;
	for (size_t i = 0; i < FIELDS; i++) {
		char *end;

		fields[i] = strtoull(line, &end, 0);
		/* A thread of the kernel, such as one of io_uring, is in no system call. */
		if (end == line)
			return i ? INTENT_FOLLOW : INTENT_UNKNOWN;
		line = end;
	}
	is_32_bit = !((fields[FIELD_STACK] | fields[FIELD_PC]) >> 32);
	for (size_t i = 0; i < ARRAY_LEN(calls); i++)
		if (calls[i].number == fields[0] && calls[i].is_32_bit == is_32_bit) {
			*ret_path = fields[FIELD_ARGS + calls[i].path_arg];
			return calls[i].intent;
		}
	return INTENT_FOLLOW;
}

static bool is_name(struct text t, const char *name)
{
	return t.p && text_is(t, name);
}

/* In PID/root/root the link is the first of the two. In /root/proc/PID/root it is the second. */
bool intent_path_ends_at(const char *path, const char *name)
{
	struct text before = { 0 }, last = { 0 };
	bool is_number = *name >= '0' && *name <= '9';

	for (const char *p = path; *p; p = last.end + (*last.end == '/')) {
		if (is_name(last, name) &&
		    (is_number ? is_name(before, "fd") : !is_name(before, "")))
			return false;
		before = last;
		last = text_of(p, strcspn(p, "/"));
	}
	return !*path || (is_name(last, name) && !*last.end);
}

enum intent intent_of(int proc_fd, uint32_t thread, const char *name)
{
	_cleanup_free_ char *line = NULL;
	_cleanup_close_ int memory = -1;
	char file[32], path[PATH_MAX];
	uint64_t address = 0;
	enum intent intent;
	ssize_t n;

	snprintf(file, sizeof(file), "%u/syscall", thread);
	if (proc_load(proc_fd, file, &line) < 0)
		return INTENT_UNKNOWN;
	intent = intent_of_call(line, &address);
	if (intent != INTENT_READ && intent != INTENT_STAT)
		return intent;
	snprintf(file, sizeof(file), "%u/mem", thread);
	memory = openat(proc_fd, file, O_RDONLY | O_CLOEXEC);
	/* The second page may not be the caller's, or may have to be read from a disk. */
	for (size_t len = 0; memory >= 0 && len < sizeof(path); len += (size_t)n) {
		size_t size = PATH_MAX - (address + len) % PATH_MAX;

		n = pread(memory, path + len, size < sizeof(path) - len ? size : sizeof(path) - len,
			  (off_t)(address + len));
		if (n <= 0)
			break;
		if (memchr(path + len, 0, (size_t)n))
			return intent_path_ends_at(path, name) ? intent : INTENT_FOLLOW;
	}
	return INTENT_UNKNOWN;
}
