/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/clocks/offsets.h"
#include "migrate/clocks/site.h"
#include "migrate/clocks/symbols.h"

#define MATCH(code) site_match((const uint8_t *)(code), sizeof(code) - 1, SITE_CLOCK_GETTIME)

#ifdef __aarch64__
#define MOV "\x28\x0e\x80\xd2"
#define SVC "\x01\0\0\xd4"

Test(site, allows_only_moves_that_keep_the_number)
{
	cr_assert_eq(MATCH(MOV SVC), 8);
	cr_assert_eq(MATCH(MOV "\xe0\x03\x02\xaa\x00\x7c\x40\x93" SVC), 16);
	cr_assert_eq(MATCH(MOV "\xe8\x03\x02\xaa" SVC), 0, "mov x8, x2");
	cr_assert_eq(MATCH(MOV "\x20\0\0\xf9" SVC), 0, "a store");
	cr_assert_eq(MATCH(MOV "\xe0\x03\x02\xaa\x01"), 0);
	cr_assert_eq(MATCH("\x48\x0e\x80\xd2" SVC), 0);
}
#else
#define MOV "\xb8\xe4\0\0\0"
#define SYSCALL "\x0f\x05"

Test(site, allows_only_moves_that_keep_the_number)
{
	cr_assert_eq(MATCH(MOV SYSCALL), 7);
	cr_assert_eq(MATCH(MOV "\x44\x89\xd7\x4c\x89\xce" SYSCALL), 13);
	cr_assert_eq(MATCH(MOV "\x48\x63\xff" SYSCALL), 10);
	cr_assert_eq(MATCH(MOV "\x89\xf8" SYSCALL), 0, "mov %%edi, %%eax");
	cr_assert_eq(MATCH(MOV "\x89\x07" SYSCALL), 0, "a store");
	cr_assert_eq(MATCH(MOV "\x89\xd7\x0f"), 0);
	cr_assert_eq(MATCH("\xb8\xe5\0\0\0" SYSCALL), 0);
}
#endif

static uint64_t gap_above_libc(const char *more_maps)
{
	_cleanup_close_ int fd = memfd_create("maps", MFD_CLOEXEC);
	struct space s = { .mem = -1 };
	uint64_t gap;

	cr_assert_gt(dprintf(fd, "%s%s",
			     "7f0000026000-7f0000100000 r-xp 00026000 08:01 7  /lib/libc.so.6 "
			     "(deleted)\n",
			     more_maps),
		     0);
	cr_assert_eq(space_read_maps(&s, FD_PATH(fd)), 0);
	cr_assert_eq(s.libc, 0x7f0000000000);
	gap = space_find_gap(&s, s.libc);
	space_release(&s);
	return gap;
}

Test(space, leaves_holes_heap_and_stack_alone)
{
	cr_assert_eq(gap_above_libc("7f0000500000-7f0000600000 rw-p 00000000 00:00 0 \n"
				    "7ffc00000000-7ffc00021000 rw-p 00000000 00:00 0  [stack]\n"),
		     0x7f0000600000 + (uint64_t)getpagesize());
	cr_assert_eq(gap_above_libc("7f0000100000-7f0000200000 rw-p 00000000 00:00 0  [heap]\n"),
		     0);
	cr_assert_eq(gap_above_libc("7f0000900000-7ffffffff000 rw-p 00000000 00:00 0  [stack]\n"),
		     0);
	cr_assert_eq(gap_above_libc("7f0000100000-7f0100000000 rw-p 00000000 00:00 0 \n"), 0);
}

Test(symbols, agree_with_the_dynamic_linker)
{
	struct symbols lib;
	struct function f;
	struct space s;

	cr_assert_eq(space_open(&s, getpid()), 0);
	cr_assert_eq(symbols_open(&lib, &s, s.libc), 0);
	cr_assert_eq(symbols_find(&lib, "times", &f), 0);
	cr_assert_eq(f.address, (uintptr_t)dlsym(dlopen("libc.so.6", RTLD_LAZY), "times"));
	cr_assert_eq(symbols_find(&lib, "no_such_function", &f), -ENOEXEC);
	cr_assert_eq(symbols_open(&lib, &s, s.libc + 4096), -ENOEXEC);
	space_release(&s);
}

Test(offsets, add_the_stay_and_leave_out_the_restore)
{
	static struct hook_table old = { .generation = 4,
					 .nr_threads = 2,
					 .ticks = { 50 },
					 .process = { 7, 1000, 20, 30 },
					 .threads = { { 8, 5 }, { 7, 9 } } };
	static struct hook_table new;
	struct sample originals[] = {
		{ .id = 7, .run_ns = 1203000000, .ticks = { 100, 20 } },
		{ .id = 7, .flags = SAMPLE_THREAD, .run_ns = 600 },
	};
	const struct sample copies[] = {
		{ .id = 7, .run_ns = 13000000, .ticks = { 0, 1 } },
		{ .id = 7, .flags = SAMPLE_THREAD, .run_ns = 100 },
	};
	const struct samples source = { originals, 2 };

	offsets_advance(&(struct clock_move){ &source, copies, 1 }, &old, &new);
	cr_assert_eq(new.generation, 5);
	cr_assert_eq(new.process.run_ns, 1190001000);
	cr_assert_eq(new.process.user_us, 1003020);
	cr_assert_eq(new.process.system_us, 193030);
	cr_assert_eq(new.children.user_us, 0);
	cr_assert_eq(new.ticks[PROC_TIME_USER], 150);
	cr_assert_eq(new.nr_threads, 1);
	cr_assert_eq(new.threads[0].run_ns, 509);
}
