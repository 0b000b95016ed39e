/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A real process changes its mappings while it gets only the pages that it touches. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/unix.h"
#include "migrate/memory/fill.h"
#include "migrate/memory/job_threads.h"
#include "migrate/process/tree.h"

#define NR_PAGES 4096
#define PART (32 * PAGE_BYTES) /* a fault places half of it */
#define NR_PARTS (NR_PAGES * PAGE_BYTES / PART)
#define NR_THREADS 4
#define RW (PROT_READ | PROT_WRITE)
#define PRIVATE (MAP_PRIVATE | MAP_ANONYMOUS)
#define EVENTS \
	(UFFD_FEATURE_EVENT_FORK | UFFD_FEATURE_EVENT_REMAP | UFFD_FEATURE_EVENT_REMOVE | \
	 UFFD_FEATURE_EVENT_UNMAP)

static uint8_t *memory;
static long awaited_call; /* the filler starts when the process waits in this one; 0: at once */

TestSuite(fill, .timeout = 120);

/* ---- the process ---- */

#define MUST(condition) \
	do { \
		if (!(condition)) \
			_exit(1 + __LINE__ % 255); \
	} while (0)

static uint8_t *part(size_t nr)
{
	return memory + nr * PART;
}

/* Each page begins with the address that it had at first. ORIGIN NULL: zeros. */
static bool holds(const uint8_t *at, const uint8_t *origin, size_t len)
{
	for (size_t i = 0; i < len; i += PAGE_BYTES)
		if (*(const uint64_t *)(const void *)(at + i) !=
		    (origin ? (uintptr_t)origin + i : 0))
			return false;
	return true;
}

static void in_child(void (*fn)(void), void (*meanwhile)(void))
{
	pid_t child = fork();
	int status;

	if (!child) {
		fn();
		_exit(0);
	}
	if (meanwhile)
		meanwhile();
	MUST(waitpid(child, &status, 0) == child && WIFEXITED(status));
	if (WEXITSTATUS(status))
		_exit(WEXITSTATUS(status));
}

static int open_uffd(void)
{
	int uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC | O_NONBLOCK);

	if (uffd < 0 || !ioctl(uffd, UFFDIO_API, &(struct uffdio_api){ UFFD_API, EVENTS }))
		return uffd;
	close(uffd);
	return -1;
}

static _Noreturn void be_restored(int sock, void (*scene)(void))
{
	struct uffdio_register reg = { .range = { (uintptr_t)memory, NR_PAGES * PAGE_BYTES },
				       .mode = UFFDIO_REGISTER_MODE_MISSING };
	int uffd = open_uffd();

	MUST(!ioctl(uffd, UFFDIO_REGISTER, &reg) && !unix_send_fds(sock, "u", 1, &uffd, 1));
	close(uffd);
	scene();
	_exit(0);
}

/* ---- its filler ---- */

struct run {
	pid_t child;
	int error; /* of the fill */
};

static void on_done(void *ctx, int status)
{
	struct run *run = ctx;

	run->error = status;
	kill(run->child, SIGKILL);
}

static void on_ended(uv_poll_t *poll, int status, int events)
{
	(void)status;
	(void)events;
	uv_stop(poll->loop);
}

static void store_pages(struct intake_process *proc)
{
	uint64_t start = (uintptr_t)memory, end = start + NR_PAGES * PAGE_BYTES;

	ranges_add(&proc->areas, start, end);
	ranges_add(&proc->pages, start, end);
	for (uint64_t at = start; at < end; at += PAGE_BYTES)
		memcpy(page_store_put(&proc->store, at), &at, sizeof(at));
}

static void fill_until_the_end(struct run *run, int uffd)
{
	struct intake in = { .procs = calloc(1, sizeof(*in.procs)) };
	int pidfd = unix_pidfd_open(run->child);
	struct guard_queue guard;
	struct fill *fill;
	uv_poll_t ended;
	uv_loop_t loop;

	cr_assert(in.procs && !uv_loop_init(&loop) && !guard_pair(&guard));
	in.procs->pid = (uint32_t)run->child;
	store_pages(in.procs);
	fill = fill_new(&(struct fill_conf){ &loop, &in, &guard, getpid(), NULL, on_done, run });
	cr_assert(fill && !fill_add_process(fill, in.procs->pid, uffd));
	cr_assert(!uv_poll_init(&loop, &ended, pidfd));
	uv_poll_start(&ended, UV_READABLE, on_ended);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_close((uv_handle_t *)&ended, NULL);
	fill_free(fill);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	intake_release(&in);
}

/* Returns the error of the fill, which kills the process. Without one, SCENE must succeed. */
static int play(void (*scene)(void))
{
	int pair[2], uffd = open_uffd(), status;
	struct run run = { 0 };
	char byte;

	if (uffd < 0)
		cr_skip_test("needs userfaultfd and CAP_SYS_PTRACE");
	close(uffd);
	memory = mmap(NULL, NR_PAGES * PAGE_BYTES, RW, PRIVATE, -1, 0);
	cr_assert(memory != MAP_FAILED && !socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair));
	run.child = fork();
	if (!run.child)
		be_restored(pair[1], scene);
	close(pair[1]);
	uffd = -1;
	unix_recv_fds(pair[0], &byte, 1, 0, &uffd, 1);
	cr_assert_geq(uffd, 0);
	while (awaited_call && tree_thread_call(run.child, run.child).nr != awaited_call)
		usleep(1000);
	fill_until_the_end(&run, uffd);
	cr_assert_eq(waitpid(run.child, &status, 0), run.child);
	cr_assert(run.error || !status, "the scene ended with status %#x", status);
	return run.error;
}

/* ---- forks ---- */

static void check_second_wipe(void)
{
	MUST(holds(part(1), NULL, PART) && holds(part(3), NULL, PART));
	MUST(holds(part(4), part(4), PART));
}

static void check_wipe(void)
{
	MUST(!madvise(part(3), PART, MADV_WIPEONFORK));
	in_child(check_second_wipe, NULL);
	MUST(holds(part(1), NULL, PART) && holds(part(2), part(2), 2 * PART));
}

static void change_the_advice(void)
{
	MUST(!madvise(part(1), PART, MADV_KEEPONFORK) && !madvise(part(2), PART, MADV_WIPEONFORK));
}

static void wipe(void)
{
	MUST(!madvise(part(1), PART, MADV_WIPEONFORK));
	in_child(check_wipe, change_the_advice);
	MUST(holds(part(0), part(0), 5 * PART));
}

Test(fill, children_get_zeros_where_the_advice_at_the_fork_says_so)
{
	cr_assert_eq(play(wipe), 0);
}

/* Reading another thread's event wakes the thread that forks, which is runnable until it has run.
 */
Test(fill, the_advice_of_a_runnable_parent_is_found)
{
	uint8_t *area = mmap(NULL, PART, RW, PRIVATE, -1, 0);
	int uffd = open_uffd(), ready[2], results[2];
	struct ranges found[2] = { 0 };
	pid_t parent;

	if (uffd < 0)
		cr_skip_test("needs userfaultfd with fork events");
	close(uffd);
	cr_assert(area != MAP_FAILED && !pipe(ready));
	parent = fork();
	cr_assert_geq(parent, 0);
	if (!parent) {
		struct uffdio_register reg = { .range = { (uintptr_t)area, PART },
					       .mode = UFFDIO_REGISTER_MODE_MISSING };

		alarm(120);
		MUST(!ioctl(open_uffd(), UFFDIO_REGISTER, &reg));
		MUST(!madvise(area, PART, MADV_WIPEONFORK) && write(ready[1], "r", 1) == 1);
		for (;;)
			sched_yield();
	}
	close(ready[1]);
	cr_assert_eq(read(ready[0], &(char){ 0 }, 1), 1);
	close(ready[0]);
	/* As a later child, and as a restored process. */
	for (int i = 0; i < 2; i++)
		results[i] = job_threads_uninherited(getpid(), &(struct intake){ 0 },
						     i ? (uint32_t)parent : 0, &found[i]);
	kill(parent, SIGKILL);
	waitpid(parent, NULL, 0);
	for (int i = 0; i < 2; i++) {
		cr_assert_eq(results[i], 0);
		cr_assert_eq(found[i].nr, 1);
		cr_assert_eq(found[i].v[0].start, (uintptr_t)area);
		cr_assert_eq(found[i].v[0].end, (uintptr_t)area + PART);
		ranges_release(&found[i]);
	}
}

static void grow_into_the_gap(void)
{
	MUST(mremap(part(0), PART, 2 * PART, 0) == part(0));
	MUST(holds(part(0), part(0), PART) && holds(part(1), NULL, PART));
}

static void leave_out(void)
{
	MUST(!madvise(part(1), PART, MADV_DONTFORK));
	in_child(grow_into_the_gap, NULL);
	MUST(holds(part(1), part(1), PART));
}

Test(fill, a_child_gets_nothing_of_an_area_that_it_did_not_inherit)
{
	cr_assert_eq(play(leave_out), 0);
}

/* ---- moves ---- */

static void move(uint8_t *from, uint8_t *to)
{
	MUST(mremap(from, PART, PART, MREMAP_MAYMOVE | MREMAP_FIXED, to) == to);
}

/* The reports are those of a crossing, but the piece is really gone. */
static void grow_over_what_has_just_left(void)
{
	for (size_t i = 0; i < NR_PARTS; i += 4) {
		if (i % 8)
			MUST(holds(part(i + 2), part(i + 2), PAGE_BYTES));
		move(part(i + 2), part(i + 1));
		move(part(i + 1), part(i + 3));
		MUST(mremap(part(i), PART, 2 * PART, 0) == part(i));
		MUST(holds(part(i + 1), NULL, PART) && holds(part(i + 3), part(i + 2), PART));
	}
}

Test(fill, an_area_gets_zeros_where_it_grows_over_the_place_of_another)
{
	cr_assert_eq(play(grow_over_what_has_just_left), 0);
}

static _Atomic pid_t discarder;

static void *discard_a_part(void *unused)
{
	discarder = gettid();
	MUST(!madvise(part(1), PART, MADV_DONTNEED));
	pause();
	return unused;
}

static void check_another_part(void)
{
	MUST(holds(part(2), part(2), PART));
}

static void fork_during_a_discard(void)
{
	pthread_t thread;

	MUST(!pthread_create(&thread, NULL, discard_a_part, NULL));
	while (!discarder || tree_thread_call(getpid(), discarder).nr != SYS_madvise)
		usleep(1000);
	in_child(check_another_part, NULL);
}

Test(fill, a_fork_that_races_with_a_discard_ends_the_job)
{
	awaited_call = SYS_clone;
	cr_assert_eq(play(fork_during_a_discard), -ENOTUNIQ);
}

static void fork_after_a_discard(void)
{
	pthread_t thread;

	MUST(!pthread_create(&thread, NULL, discard_a_part, NULL));
	while (!discarder || tree_thread_call(getpid(), discarder).nr == SYS_madvise ||
	       tree_thread_call(getpid(), discarder).nr < 0)
		usleep(1000);
	check_another_part(); /* a fault, which is served only when no report is outstanding */
	in_child(check_another_part, NULL);
}

Test(fill, a_fork_after_a_discard_succeeds)
{
	cr_assert_eq(play(fork_after_a_discard), 0);
}

static void *rest(void *unused)
{
	pause();
	return unused;
}

static void check_what_was_freed(void)
{
	for (uint8_t *at = part(1); at < part(2); at += PAGE_BYTES)
		MUST(!*(uint64_t *)at);
	check_another_part();
}

/* On one processor, the filler runs only while this thread waits for a report to be read. */
static void discard_and_fork_beside_a_thread(void)
{
	pthread_t thread;

	MUST(!pthread_create(&thread, NULL, rest, NULL));
	sched_setscheduler(0, SCHED_FIFO | SCHED_RESET_ON_FORK, &(struct sched_param){ 1 });
	MUST(!madvise(part(1), PART, MADV_DONTNEED));
	in_child(check_what_was_freed, NULL);
}

Test(fill, a_thread_may_fork_right_after_its_own_discard)
{
	cpu_set_t one = { 0 };

	CPU_SET((unsigned)sched_getcpu(), &one);
	cr_assert_eq(sched_setaffinity(0, sizeof(one), &one), 0);
	cr_assert_eq(play(discard_and_fork_beside_a_thread), 0);
}

/* As realloc(3) and free(3) do with large blocks. The kernel reuses each hole at once. */
static void *grow_and_unmap(void *first)
{
	for (uint8_t *origin = first; origin < part(NR_PARTS); origin += NR_THREADS * PART) {
		uint8_t *at = origin;

		MUST(holds(at, origin, PAGE_BYTES));
		for (size_t len = PART; len < 8 * PART; len *= 2) {
			at = mremap(at, len, 2 * len, MREMAP_MAYMOVE);
			MUST(at != MAP_FAILED);
		}
		MUST(holds(at, origin, PART) && holds(at + PART, NULL, PART));
		MUST(!munmap(at, 8 * PART));
	}
	return NULL;
}

static void grow_in_threads(void)
{
	pthread_t threads[NR_THREADS];

	for (size_t i = 0; i < NR_THREADS; i++)
		MUST(!pthread_create(&threads[i], NULL, grow_and_unmap, part(i)));
	for (size_t i = 0; i < NR_THREADS; i++)
		MUST(!pthread_join(threads[i], NULL));
}

Test(fill, threads_grow_and_unmap_areas_at_once)
{
	cr_assert_eq(play(grow_in_threads), 0);
}
