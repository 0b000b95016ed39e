/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/unseen.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/process/tree.h"

#define SETTLE_NS 2000000 /* a read blocks within so much processor time of pinning its pages */
#define PAUSE_US 1000
#define PAUSES_MAX 2000

bool unseen_device_writes(pid_t pid)
{
	_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fdinfo", pid));

	if (d && text_file_number(PROC_PATH("%d/status", pid), "\nVmPin:", 10))
		return true;
	DIR_FOREACH_NUMBER(d, fd) {
		uint64_t flags = text_file_number(PROC_PATH("%d/fdinfo/%d", pid, fd),
						  "\nflags:", 8);

		if (flags & O_DIRECT && (flags & O_ACCMODE) != O_WRONLY)
			return true;
	}
	return false;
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

static void add_buffers_of(struct thread_call call, int mem, struct ranges *pages)
{
	const uint64_t *arg = call.args;
	struct iovec part;

	if (call.nr == SYS_read || call.nr == SYS_pread64)
		add_pages(pages, arg[1], arg[2]);
	if (call.nr != SYS_readv && call.nr != SYS_preadv && call.nr != SYS_preadv2)
		return;
	for (uint64_t i = 0; i < arg[2] && i < UIO_MAXIOV; i++)
		if (peek(mem, arg[1] + i * sizeof(part), &part, sizeof(part)))
			add_pages(pages, (uintptr_t)part.iov_base, part.iov_len);
}

struct runner {
	pid_t tid;
	uint64_t ns; /* its processor time */
	bool is_exact; /* NS has changed once; the kernel updates it only at a tick or switch */
};

static uint64_t run_time(pid_t pid, pid_t tid)
{
	return text_file_number(PROC_PATH("%d/task/%d/schedstat", pid, tid), "", 10);
}

/* False: the thread may have pinned a buffer that is not yet to be seen. */
static bool add_when_settled(pid_t pid, struct runner *thread, int mem, struct ranges *pages)
{
	const struct thread_call call = tree_thread_call(pid, thread->tid);
	const uint64_t ns = call.is_running ? run_time(pid, thread->tid) : 0;

	add_buffers_of(call, mem, pages);
	if (!ns) /* also if the kernel has no schedstat */
		return true;
	if (thread->is_exact)
		return ns >= thread->ns + SETTLE_NS;
	thread->is_exact = thread->ns && ns != thread->ns;
	thread->ns = ns;
	return false;
}

void unseen_read_buffers(pid_t pid, int mem, struct ranges *pages)
{
	_cleanup_dir_ DIR *threads = tree_threads(pid);
	_cleanup_free_ struct runner *runners = NULL;
	size_t nr = 0;

	DIR_FOREACH_NUMBER(threads, tid) {
		struct runner thread = { .tid = tid };

		if (!add_when_settled(pid, &thread, mem, pages) && ARRAY_ADD(runners, nr, thread))
			pages->err = -ENOMEM;
	}
	for (int pauses = 0; nr && pauses < PAUSES_MAX; pauses++) {
		usleep(PAUSE_US);
		for (size_t i = nr; i-- > 0;)
			if (add_when_settled(pid, &runners[i], mem, pages))
				runners[i] = runners[--nr];
	}
	if (nr)
		ranges_add(pages, 0, ADDRESS_END);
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
	add_pages(pages, first, sizeof(head)); /* robust_lists_clear() writes there */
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
	_cleanup_dir_ DIR *threads = tree_threads(pid);

	for (size_t i = 0; i < tids->nr; i++)
		add_pages(pages, tids->v[i].start, tids->v[i].end - tids->v[i].start);
	DIR_FOREACH_NUMBER(threads, tid)
		add_robust_futexes(tid, mem, pages);
}
