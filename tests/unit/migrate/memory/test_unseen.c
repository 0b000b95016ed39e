/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The buffers that a scan of the page tables cannot trust. */
#include <criterion/criterion.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

#include "migrate/memory/unseen.h"

static _Alignas(1 << 16) uint8_t buffer[1 << 16];

TestSuite(unseen, .timeout = 60);

/* The child shares our processor and has a lower priority, so it is runnable while we look. */
Test(unseen, a_thread_that_is_about_to_block_in_a_read_is_awaited)
{
	struct ranges pages = { 0 };
	int ready[2], go[2], never[2];
	cpu_set_t one;
	pid_t child;
	char byte;

	if (access("/proc/self/schedstat", R_OK) || geteuid())
		cr_skip_test("needs root and /proc/PID/schedstat");
	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	cr_assert(!sched_setaffinity(0, sizeof(one), &one));
	cr_assert(!pipe(ready) && !pipe(go) && !pipe(never));
	child = fork();
	if (!child) {
		close(never[1]);
		sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 });
		_exit(write(ready[1], "r", 1) != 1 || read(go[0], &byte, 1) != 1 ||
		      read(never[0], buffer, sizeof(buffer)) != 0);
	}
	cr_assert(read(ready[0], &byte, 1) == 1 && write(go[1], "g", 1) == 1);
	unseen_read_buffers(child, -1, &pages);
	close(never[1]);
	cr_assert_eq(waitpid(child, NULL, 0), child);
	cr_assert(ranges_contain(&pages, (uintptr_t)buffer));
	ranges_release(&pages);
}
