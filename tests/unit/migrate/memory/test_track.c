/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Rounds of pre-copy on a real process. */
#include <criterion/criterion.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/memory/precopy.h"
#include "migrate/memory/track.h"

#define LEN (8u << 20)

static int wait_for_the_end(void *arg)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (write(*(int *)arg, "r", 1) != 1)
		_exit(1);
	for (;;)
		pause();
}

/* Its child has the same memory, as after vfork(2). */
static pid_t start_pair(uint8_t *memory)
{
	static _Alignas(16) uint8_t stack[256 << 10];
	int ready[2];
	pid_t parent;
	char byte;

	cr_assert(!pipe(ready));
	parent = fork();
	if (!parent) {
		memset(memory, 1, LEN);
		if (clone(wait_for_the_end, stack + sizeof(stack), CLONE_VM | SIGCHLD, &ready[1]) <
		    0)
			_exit(1);
		wait_for_the_end(&ready[1]);
	}
	close(ready[1]);
	cr_assert(read(ready[0], &byte, 1) == 1 && read(ready[0], &byte, 1) == 1);
	return parent;
}

/* The path of cfs-pages. It skips the test if nothing can be tracked here. */
static const char *find_tracker(void)
{
	const char *build = getenv("CFS_BUILDDIR"), *problem = track_kernel_problem();
	static char program[PATH_MAX];

	if (problem || geteuid())
		cr_skip_test("%s", problem ? problem : "needs root");
	snprintf(program, sizeof(program), "%s/migrate/cfs-pages", build ? build : ".");
	return program;
}

Test(track, memory_that_a_child_shares_is_scanned_for_the_parent_only, .timeout = 60)
{
	uint8_t *memory = mmap(NULL, LEN + 2 * PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS,
			       -1, 0);
	struct precopy p = { .program = find_tracker() };

	/* Between guards, so that it is an area of its own. */
	cr_assert(memory != MAP_FAILED &&
		  !mprotect(memory + PAGE_BYTES, LEN, PROT_READ | PROT_WRITE));
	p.root = start_pair(memory + PAGE_BYTES);
	cr_assert_eq(precopy_scan(&p), 0);
	cr_assert_eq(p.nr, 1);
	cr_assert_eq(p.procs[0].track_error, 0);
	cr_assert(ranges_contain(&p.procs[0].unsent, (uintptr_t)memory + PAGE_BYTES));
	precopy_release(&p);
	kill(p.root, SIGKILL);
	waitpid(p.root, NULL, 0);
}

/* ---- mremap(2) ---- */

#define RW (PROT_READ | PROT_WRITE)

/* A child with two written areas and an untouched page, which does as it is told. */
static struct {
	uint8_t *first, *second, *untouched;
	int link;
	struct precopy precopy;
} subject;

static void move(uint8_t *from, size_t len, uint8_t *to)
{
	if (mremap(from, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, to) != to)
		_exit(1);
}

enum { FILL, WRITE, JOIN, REPLACE };

static void obey(int link)
{
	char order;

	while (read(link, &order, 1) == 1) {
		if (order == FILL) {
			memset(subject.first, 1, LEN);
			memset(subject.second, 2, LEN);
		}
		if (order == WRITE)
			subject.first[0]++;
		if (order == JOIN)
			move(subject.untouched, PAGE_BYTES, subject.first + LEN);
		if (order == REPLACE)
			move(subject.second, LEN, subject.first);
		if (write(link, &order, 1) != 1)
			break;
	}
	_exit(0);
}

static void tell(char order)
{
	cr_assert(write(subject.link, &order, 1) == 1 && read(subject.link, &order, 1) == 1);
}

/* Does a new round send this page? */
static bool is_sent(const uint8_t *page)
{
	cr_assert_eq(precopy_scan(&subject.precopy), 0);
	cr_assert(subject.precopy.nr == 1 && !subject.precopy.procs[0].track_error);
	return ranges_contain(&subject.precopy.procs[0].unsent, (uintptr_t)page);
}

static void start_subject(void)
{
	uint8_t *room = mmap(NULL, (size_t)6 * LEN, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int ends[2];

	subject.precopy.program = find_tracker();
	cr_assert(room != MAP_FAILED && !socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
	subject.first = room + LEN;
	subject.second = room + (size_t)3 * LEN;
	subject.untouched = room + (size_t)5 * LEN;
	cr_assert(!mprotect(subject.first, LEN, RW) && !mprotect(subject.second, LEN, RW) &&
		  !mprotect(subject.untouched, PAGE_BYTES, RW));
	subject.precopy.root = fork();
	close(ends[!subject.precopy.root]);
	if (!subject.precopy.root)
		obey(ends[0]);
	subject.link = ends[1];
	tell(FILL);
	cr_assert(is_sent(subject.first));
	cr_assert_not(is_sent(subject.first));
}

static void end_subject(void)
{
	precopy_release(&subject.precopy);
	close(subject.link);
	waitpid(subject.precopy.root, NULL, 0);
}

Test(track, writes_are_seen_after_a_moved_area_has_merged_with_theirs, .timeout = 60)
{
	start_subject();
	tell(JOIN);
	for (int round = 0; round < 2; round++) {
		tell(WRITE);
		cr_assert(is_sent(subject.first), "round %d", round);
	}
	end_subject();
}

Test(track, pages_that_move_onto_sent_ones_are_sent_again, .timeout = 60)
{
	start_subject();
	tell(REPLACE);
	cr_assert(is_sent(subject.first + LEN - PAGE_BYTES));
	cr_assert_not(is_sent(subject.first));
	tell(WRITE);
	cr_assert(is_sent(subject.first));
	end_subject();
}

Test(track, mremap_returns_after_the_end_even_if_the_userfaultfd_has_a_copy, .timeout = 60)
{
	int copy;

	start_subject();
	copy = dup(subject.precopy.procs[0].uffd);
	precopy_release(&subject.precopy);
	tell(REPLACE);
	cr_assert(!close(copy));
	end_subject();
}
