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

Test(track, memory_that_a_child_shares_is_scanned_for_the_parent_only, .timeout = 60)
{
	uint8_t *memory = mmap(NULL, LEN + 2 * PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS,
			       -1, 0);
	const char *build = getenv("CFS_BUILDDIR"), *problem = track_kernel_problem();
	char program[PATH_MAX];
	struct precopy p = { .program = program };

	if (problem || geteuid())
		cr_skip_test("%s", problem ? problem : "needs root");
	snprintf(program, sizeof(program), "%s/migrate/cfs-pages", build ? build : ".");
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
