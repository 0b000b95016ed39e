/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * From /proc: groups and effective capabilities are in `status`. They count over inodes whose owner has a number in the
 * thread's user namespace: `uid_map` and `gid_map` say which, as seen from here. `syscall` has what the thread waits in.
 */
#include "fuse/kernel/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/worker.h"

static void put(struct wire_writer *w, uint32_t v)
{
	wire_put_u32(w, &v);
}

/* Begins a list; its length is filled in by list_end(). */
static size_t list_begin(struct wire_writer *w)
{
	put(w, 0);
	return w->len;
}

static void list_end(struct wire_writer *w, size_t start)
{
	if (!w->err)
		put_le32(w->buf + start - 4, (uint32_t)((w->len - start) / 4));
}

static int put_status(struct wire_writer *w, uint32_t thread)
{
	_cleanup_free_ char *text = NULL;
	struct proc_status s;
	size_t groups;
	uint32_t gid;
	int r = proc_status_load((pid_t)thread, 0, &s, &text);

	if (r)
		return r;
	put(w, (uint32_t)s.cap_effective);
	groups = list_begin(w);
	while (proc_next_group(&s.groups, &gid))
		put(w, gid);
	list_end(w, groups);
	return 0;
}

static int put_map(struct wire_writer *w, uint32_t thread, const char *file)
{
	FILE *f = fopen(PROC_PATH("%" PRIu32 "/%s", thread, file), "re");
	uint32_t inside, here, count;
	size_t start;

	if (!f)
		return -errno;
	start = list_begin(w);
	while (fscanf(f, "%" SCNu32 " %" SCNu32 " %" SCNu32, &inside, &here, &count) == 3) {
		put(w, here);
		put(w, count);
	}
	list_end(w, start);
	fclose(f);
	return 0;
}

int caller_proof(uint32_t thread, struct wire_blob *ret_proof)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = put_status(&w, thread);
	if (!r)
		r = put_map(&w, thread, "uid_map");
	if (!r)
		r = put_map(&w, thread, "gid_map");
	if (!r)
		r = w.err;
	if (r < 0) {
		wire_writer_release(&w);
		return r;
	}
	*ret_proof = (struct wire_blob){ w.buf, (uint32_t)w.len };
	return 0;
}

int caller_read(uint32_t thread, const char *file, char *text, size_t size)
{
	_cleanup_close_ int fd = open(PROC_PATH("%" PRIu32 "/task/%" PRIu32 "/%s", thread, thread, file), O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, text, size - 1);

	if (n < 0)
		return -errno;
	text[n] = 0;
	return 0;
}

/* What follows TAG, with which a line other than the first begins; "" if there is no such line. */
static const char *field_of(const char *text, const char *tag)
{
	const char *at = strstr(text, tag);

	return at ? at + strlen(tag) : "";
}

int caller_system_call(uint32_t thread, struct caller_call *ret_call)
{
	char text[256];
	int r = caller_read(thread, "syscall", text, sizeof(text));

	if (r < 0)
		return r;
	/* The text is "running" until it waits, and has the number -1 when it waits outside of a system call. */
	if (sscanf(text, "%ld %lx %lx %lx %lx %lx %lx %*x %lx", &ret_call->number, &ret_call->args[0], &ret_call->args[1],
		   &ret_call->args[2], &ret_call->args[3], &ret_call->args[4], &ret_call->args[5], &ret_call->pc) < 3)
		return -EAGAIN;
	return ret_call->number < 0 ? -ENODATA : 0;
}

static void *read_writes(void *thread)
{
	char text[256];
	int r = caller_read((uint32_t)(uintptr_t)thread, "io", text, sizeof(text));

	/* A kernel without task accounting has no such file for living threads either. */
	if (r < 0)
		return (void *)(kill((pid_t)(uintptr_t)thread, 0) < 0 ? UINTPTR_MAX : 0);
	return (void *)(uintptr_t)(strtoull(field_of(text, "\nsyscw:"), NULL, 10) + 1);
}

/*
 * Reading `io` or `syscall` blocks while the thread is in execve(2), which closes files and so may wait for
 * the mount. Another thread therefore reads it. After a timeout the reader rests, so that no
 * program can make the loop spend more than a tenth of its time here. NULL: no answer.
 */
static void *read_aside(struct caller_reader *reader, void *(*fn)(void *thread), uint32_t thread)
{
	enum { WAIT_MS = 20, REST_MS = 200, NS_PER_MS = 1000000 };
	struct timespec now, limit;
	uint64_t now_ms;
	void *answer;

	clock_gettime(CLOCK_MONOTONIC, &now);
	now_ms = nsec_of(now) / NS_PER_MS;
	if (now_ms < reader->rest_until_ms)
		return NULL;
	if (reader->late && pthread_tryjoin_np(reader->thread, NULL))
		return NULL;
	reader->late = false;
	if (worker_start_plain(fn, (void *)(uintptr_t)thread, &reader->thread) < 0)
		return NULL;
	limit = nsec_to_timespec(nsec_of(now) + WAIT_MS * NS_PER_MS);
	if (!pthread_clockjoin_np(reader->thread, &answer, CLOCK_MONOTONIC, &limit))
		return answer;
	reader->late = true;
	reader->rest_until_ms = now_ms + REST_MS;
	return NULL;
}

uint64_t caller_writes(struct caller_reader *reader, uint32_t thread)
{
	uintptr_t count = (uintptr_t)read_aside(reader, read_writes, thread);

	return count == UINTPTR_MAX ? UINT64_MAX : count;
}

static int describe_write(const struct caller_call *call)
{
	enum { NOAPPEND = 0x20 }; /* RWF_NOAPPEND of Linux 6.9 */
	/* The numbers of 32-bit programs. */
#ifdef __aarch64__
	enum { WRITEV32 = 146, PWRITEV32 = 362, PWRITEV2_32 = 393 };
#else
	enum { WRITEV32 = 146, PWRITEV32 = 334, PWRITEV2_32 = 379 };
#endif
	int pieces = call->args[2] && call->args[2] <= UIO_MAXIOV ? (int)call->args[2] : 1;

	switch (call->number) {
	case SYS_pwritev2:
	case PWRITEV2_32:
		return pieces << CALLER_PIECES_SHIFT | (call->args[5] & RWF_APPEND ? CALLER_APPENDS : 0) |
		       (call->args[5] & NOAPPEND ? CALLER_IN_PLACE : 0);
	case SYS_writev:
	case SYS_pwritev:
	case WRITEV32:
	case PWRITEV32:
		return pieces << CALLER_PIECES_SHIFT;
	case SYS_io_submit:
	case SYS_io_uring_enter:
		return -ENODATA;
	default:
		return 1 << CALLER_PIECES_SHIFT;
	}
}

/* A worker of io_uring shows the call of the thread that has made it, or none. */
static bool is_ring_worker(uint32_t thread, const struct caller_call *call)
{
	char name[32];

	return !call->pc && !caller_read(thread, "comm", name, sizeof(name)) && !strncmp(name, "iou-", 4);
}

/* The result is never 0. */
static void *read_write_call(void *thread)
{
	struct caller_call call = { 0 };
	int r = caller_system_call((uint32_t)(uintptr_t)thread, &call);

	if (!r && is_ring_worker((uint32_t)(uintptr_t)thread, &call))
		r = -ENODATA;
	return (void *)(intptr_t)(r < 0 ? r : describe_write(&call));
}

int caller_write_call(struct caller_reader *reader, uint32_t thread)
{
	void *answer;

	if (!thread)
		return -ESRCH;
	answer = reader ? read_aside(reader, read_write_call, thread) : read_write_call((void *)(uintptr_t)thread);
	return answer ? (int)(intptr_t)answer : -EBUSY;
}

void caller_reader_release(struct caller_reader *reader)
{
	if (reader->late)
		pthread_detach(reader->thread);
	reader->late = false;
}

bool caller_is_killed(uint32_t thread)
{
	struct proc_status s;

	return !proc_status_read_thread((pid_t)thread, (pid_t)thread, &s) && s.sig_pending & 1u << (SIGKILL - 1);
}

bool caller_is_gone(uint32_t thread)
{
	return kill((pid_t)thread, 0) < 0 && errno == ESRCH;
}

/* The letter of ps(1); 0: cannot be told. Reading `stat` would wait for a thread in execve(2), which may wait for us. */
static char state_of(uint32_t thread)
{
	struct proc_status s;
	int r = proc_status_read_thread((pid_t)thread, (pid_t)thread, &s);

	if (r)
		return r == -ESRCH ? 'X' : 0;
	return s.state;
}

uint64_t caller_run_ns(uint32_t thread)
{
	char text[96];

	return caller_read(thread, "schedstat", text, sizeof(text)) < 0 ? 0 : strtoull(text, NULL, 10) + 1;
}

/* The reply made it runnable. So it has gone on if it sleeps again, or has run a hundred times as long as a reply takes. */
bool caller_went_on(uint32_t thread, bool may_sleep, uint64_t *mark)
{
	enum { ENOUGH_NS = 500000 };
	char state = state_of(thread);
	uint64_t ns;

	if (state && state != 'R' && !(state == 'D' && may_sleep))
		return true;
	ns = caller_run_ns(thread);
	if (!*mark)
		*mark = ns;
	return ns >= *mark + ENOUGH_NS;
}

uint64_t caller_tick_ns(void)
{
	struct timespec tick;
	char self[16] = "";

	/* The /proc of another namespace shows other threads under the numbers that requests have. */
	if (readlink("/proc/self", self, sizeof(self) - 1) < 0 || atoi(self) != getpid() || !caller_run_ns((uint32_t)getpid()))
		return 0;
	return clock_getres(CLOCK_MONOTONIC_COARSE, &tick) < 0 ? 0 : (uint64_t)tick.tv_nsec;
}
