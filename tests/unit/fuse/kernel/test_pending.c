/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The requests that outlive a daemon, with a real /dev/fuse: only the kernel knows the answered. */
#include "fuse/kernel/pending.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "fuse/kernel/syncdev.h"

enum { REQUEST_MAX = 64 << 10, CALLERS = 100 };

static int device, memory, root;
static struct pending *pending;
static struct fuse_in_header *in;
static pthread_t callers[CALLERS];

static void answer(uint64_t unique, int error)
{
	struct fuse_out_header out = { sizeof(out), -error, unique };

	cr_assert_eq(write(device, &out, sizeof(out)), sizeof(out));
}

static void answer_init(void)
{
	struct {
		struct fuse_out_header head;
		struct fuse_init_out arg;
	} out = { .arg = { .major = FUSE_KERNEL_VERSION, .minor = 31, .max_write = 4096 } };

	cr_assert(read(device, in, REQUEST_MAX) > 0 && in->opcode == FUSE_INIT);
	out.head = (struct fuse_out_header){ sizeof(out), 0, in->unique };
	cr_assert_eq(write(device, &out, sizeof(out)), sizeof(out));
}

static void restart(void)
{
	pending_free(pending);
	cr_assert_eq(pending_new(memory, device, REQUEST_MAX, &pending), 0);
}

static void mount_file(void)
{
	device = open("/dev/fuse", O_RDWR);
	root = device < 0 ? -1 : syncdev_mount_backing(device);
	if (root < 0)
		cr_skip_test("needs root and /dev/fuse");
	memory = memfd_create("pending", 0);
	in = malloc(REQUEST_MAX);
	answer_init();
	restart();
}

static void teardown(void)
{
	pending_free(pending);
	free(in);
}

TestSuite(pending, .fini = teardown, .timeout = 240);

static void *call(void *arg)
{
	struct statfs st;

	*(int *)arg = fstatfs(root, &st) < 0 ? errno : 0;
	return NULL;
}

static uint64_t next_request(uint32_t opcode, bool expect_again)
{
	bool is_again;

	cr_assert_geq(pending_read(pending, in, &is_again), (ssize_t)sizeof(*in));
	cr_assert_eq(in->opcode, opcode);
	cr_assert_eq(is_again, expect_again);
	return in->unique;
}

Test(pending, repeats_exactly_the_unanswered_requests_in_their_order)
{
	uint64_t uniques[CALLERS];
	int errors[CALLERS];
	struct stat st;

	mount_file();
	for (int i = 0; i < CALLERS; i++) {
		cr_assert_eq(pthread_create(&callers[i], NULL, call, &errors[i]), 0);
		uniques[i] = next_request(FUSE_STATFS, false);
		if (i % 3 == 1)
			answer(uniques[i], EDOM);
	}
	for (int round = 0; round < 2; round++) {
		restart();
		for (int i = 0; i < CALLERS; i++)
			if (i % 3 != 1)
				cr_assert_eq(next_request(FUSE_STATFS, true), uniques[i]);
		cr_assert_not(pending_has_left(pending));
	}
	for (int i = 0; i < CALLERS; i++) {
		if (i % 3 != 1)
			answer(uniques[i], ERANGE);
		pthread_join(callers[i], NULL);
		cr_assert_eq(errors[i], i % 3 == 1 ? EDOM : ERANGE);
	}
	cr_assert_not(pending_trim(pending) || pending_has_copies(pending));
	cr_assert(!fstat(memory, &st) && st.st_blocks * 512 <= REQUEST_MAX, "only slot 0 stays");
	restart();
	cr_assert_not(pending_has_left(pending));
}

static void ignore(int number)
{
	(void)number;
}

Test(pending, gets_an_interrupt_again_that_the_earlier_daemon_had_read)
{
	uint64_t unique;
	int error;

	mount_file();
	signal(SIGUSR1, ignore);
	cr_assert_eq(pthread_create(&callers[0], NULL, call, &error), 0);
	unique = next_request(FUSE_STATFS, false);
	pthread_kill(callers[0], SIGUSR1);
	next_request(FUSE_INTERRUPT, false);
	restart();
	cr_assert_eq(next_request(FUSE_STATFS, true), unique);
	next_request(FUSE_INTERRUPT, false);
	answer(unique, EINTR);
	pthread_join(callers[0], NULL);
	cr_assert_eq(error, EINTR);
}
