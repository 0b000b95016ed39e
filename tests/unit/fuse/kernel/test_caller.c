/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/bytes.h"
#include "fuse/kernel/caller.h"
#include "tests/lib/emulated.h"

/* This process, as it proves itself. */
Test(caller, proof_of_a_thread)
{
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct caps[2];
	gid_t groups[100];
	int n = getgroups(100, groups);
	struct wire_blob proof;
	const uint8_t *p;

	cr_assert_eq(syscall(SYS_capget, &head, caps), 0);
	cr_assert_eq(caller_proof((uint32_t)getpid(), &proof), 0);
	p = proof.p;
	cr_assert_eq(get_le32(p), caps[0].effective);
	cr_assert_eq(get_le32(p + 4), (uint32_t)n);
	for (int i = 0; i < n; i++)
		cr_assert_eq(get_le32(p + 8 + 4 * i), groups[i]);
	p += 8 + 4 * n;
	cr_assert_geq(get_le32(p), 2, "some range of users");
	cr_assert_eq(get_le32(p) % 2, 0);
	p += 4 + 4 * get_le32(p);
	cr_assert_geq(get_le32(p), 2, "some range of groups");
	p += 4 + 4 * get_le32(p);
	cr_assert_eq(p, (const uint8_t *)proof.p + proof.len);
	free((void *)proof.p);
}

Test(caller, nobody)
{
	struct wire_blob proof;

	cr_assert_lt(caller_proof(0, &proof), 0);
}

Test(caller, a_runnable_thread_has_gone_on_only_when_it_has_run, .timeout = 240)
{
	uint64_t mark = 0;

	if (!caller_tick_ns())
		cr_skip_test("this /proc cannot tell");
	cr_assert(!caller_went_on((uint32_t)gettid(), false, &mark));
	while (!caller_went_on((uint32_t)gettid(), false, &mark))
		;
	cr_assert(caller_went_on(INT32_MAX, false, &(uint64_t){ 0 }), "there is no such thread");
}

/* A busy machine makes the reader late, and then it does not tell. */
static uint64_t writes_of(struct caller_reader *reader, uint32_t thread)
{
	uint64_t n;

	while (!(n = caller_writes(reader, thread)))
		usleep(1000);
	return n;
}

Test(caller, finished_writes_are_counted, .timeout = 240)
{
	struct caller_reader reader = { 0 };
	int fd = open("/dev/null", O_WRONLY);
	uint64_t before;

	if (access("/proc/self/io", R_OK) < 0)
		cr_skip_test("needs /proc/PID/io");
	before = writes_of(&reader, (uint32_t)gettid());
	cr_assert_eq(write(fd, "", 1), 1);
	cr_assert_eq(writes_of(&reader, (uint32_t)gettid()), before + 1);
	cr_assert_eq(writes_of(&reader, INT32_MAX), UINT64_MAX, "there is no such thread");
	close(fd);
}

static long system_call_of(uint32_t thread)
{
	struct caller_call call;
	int r = caller_system_call(thread, &call);

	return r < 0 ? r : call.number;
}

Test(caller, the_system_call_is_known_only_of_who_waits, .timeout = 240)
{
	skip_if_emulated("its own call numbers in /proc");

	int fds[2];
	pid_t child;

	cr_assert_eq(pipe2(fds, O_NONBLOCK), 0);
	child = fork();
	if (!child) {
		while (read(fds[0], &(char){ 0 }, 1) < 0)
			;
		fcntl(fds[0], F_SETFL, 0);
		_exit(read(fds[0], &(char){ 0 }, 1) < 0);
	}
	cr_expect_eq(system_call_of((uint32_t)gettid()), SYS_read, "that is how it looks at itself");
	while (system_call_of((uint32_t)child) != -EAGAIN)
		;
	cr_expect_eq(write(fds[1], "", 1), 1);
	while (system_call_of((uint32_t)child) != SYS_read)
		;
	cr_expect_eq(write(fds[1], "", 1), 1);
	cr_assert_eq(waitpid(child, NULL, 0), child);
	cr_assert_eq(system_call_of((uint32_t)child), -ENOENT);
}
