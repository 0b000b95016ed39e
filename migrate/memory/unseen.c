/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/unseen.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/proc.h"

static DIR *open_proc_dir(pid_t pid, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	return file_open_dir(path);
}

/* The next entry of D that is a number; -1 at the end. */
static int next_number(DIR *d)
{
	const struct dirent *e;

	while (d && file_next_entry(d, &e) > 0)
		if (e->d_name[0] != '.')
			return (int)strtol(e->d_name, NULL, 10);
	return -1;
}

static unsigned long field_of(int dir, const char *path, const char *key, int base)
{
	_cleanup_free_ char *text = NULL;
	const char *at = proc_load(dir, path, &text) ? NULL : strstr(text, key);

	return at ? strtoul(at + strlen(key), NULL, base) : 0;
}

bool unseen_device_writes(pid_t pid)
{
	DIR *d = open_proc_dir(pid, "fdinfo");
	char name[32];
	bool found;

	if (!d)
		return false;
	found = field_of(dirfd(d), "../status", "\nVmPin:", 10);
	for (int fd; !found && (fd = next_number(d)) >= 0;) {
		unsigned long flags;

		snprintf(name, sizeof(name), "%d", fd);
		flags = field_of(dirfd(d), name, "\nflags:", 8);
		found = flags & O_DIRECT && (flags & O_ACCMODE) != O_WRONLY;
	}
	closedir(d);
	return found;
}

static void add_pages(struct ranges *pages, uint64_t start, uint64_t len)
{
	if (start < ADDRESS_END && len < ADDRESS_END)
		ranges_add(pages, start & ~(PAGE_BYTES - 1),
			   (start + len + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1));
}

static bool peek(int mem, uint64_t address, void *buf, size_t len)
{
	return pread(mem, buf, len, (off_t)address) == (ssize_t)len;
}

/* CALL is the text of /proc/PID/syscall. */
static void add_buffers_of(const char *call, int mem, struct ranges *pages)
{
	uint64_t arg[3];
	struct iovec part;
	char *rest;
	long nr = strtol(call, &rest, 10);

	if (rest == call)
		return;
	for (int i = 0; i < 3; i++)
		arg[i] = strtoull(rest, &rest, 16);
	if (nr == SYS_read || nr == SYS_pread64)
		add_pages(pages, arg[1], arg[2]);
	if (nr != SYS_readv && nr != SYS_preadv && nr != SYS_preadv2)
		return;
	for (uint64_t i = 0; i < arg[2] && i < UIO_MAXIOV; i++)
		if (peek(mem, arg[1] + i * sizeof(part), &part, sizeof(part)))
			add_pages(pages, (uintptr_t)part.iov_base, part.iov_len);
}

void unseen_read_buffers(pid_t pid, int mem, struct ranges *pages)
{
	DIR *d = open_proc_dir(pid, "task");

	for (int tid; (tid = next_number(d)) >= 0;) {
		_cleanup_free_ char *call = NULL;
		char path[32];

		snprintf(path, sizeof(path), "%d/syscall", tid);
		if (!proc_load(dirfd(d), path, &call))
			add_buffers_of(call, mem, pages);
	}
	if (d)
		closedir(d);
}

static void add_robust_futexes(pid_t tid, int mem, struct ranges *pages)
{
	const uint64_t is_pi = 1; /* the lowest bit of a link */
	struct robust_list_head head;
	uint64_t first = 0, entry, offset;
	size_t len;

	if (syscall(SYS_get_robust_list, tid, &first, &len) ||
	    !peek(mem, first, &head, sizeof(head)))
		return;
	offset = (uint64_t)head.futex_offset;
	if (head.list_op_pending)
		add_pages(pages, ((uintptr_t)head.list_op_pending & ~is_pi) + offset, 4);
	entry = (uintptr_t)head.list.next & ~is_pi;
	for (int i = 0; i < ROBUST_LIST_LIMIT && entry != first; i++) {
		add_pages(pages, entry + offset, 4);
		if (!peek(mem, entry, &entry, sizeof(entry)))
			break;
		entry &= ~is_pi;
	}
}

void unseen_exit_writes(pid_t pid, int mem, const struct ranges *tids, struct ranges *pages)
{
	DIR *d = open_proc_dir(pid, "task");

	for (size_t i = 0; i < tids->nr; i++)
		add_pages(pages, tids->v[i].start, tids->v[i].end - tids->v[i].start);
	for (int tid; (tid = next_number(d)) >= 0;)
		add_robust_futexes(tid, mem, pages);
	if (d)
		closedir(d);
}
