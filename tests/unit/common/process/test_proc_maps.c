/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The reader of maps and smaps, on prepared text and on real processes. */
#include "common/process/proc_maps.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <sys/mman.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "tests/lib/emulated.h"

static struct proc_map open_text(const char *text)
{
	_cleanup_close_ int fd = memfd_create("maps", MFD_CLOEXEC);

	cr_assert_geq(dprintf(fd, "%s", text), 0);
	return proc_maps_open(FD_PATH(fd));
}

Test(proc_maps, fields_and_names)
{
	_cleanup_proc_maps_ struct proc_map map = open_text(
		"7f00-8f00 r-xp 0002a000 103:1f 4711       /a  b/c 1 (deleted)\n"
		"9000-a000 rw-s 00000000 00:00 0 \n"
		"ffffffffff600000-ffffffffff601000 --xp 00000000 00:00 0  [vsyscall]\n");

	cr_assert(proc_maps_next(&map));
	cr_assert(map.start == 0x7f00 && map.end == 0x8f00 && map.offset == 0x2a000);
	cr_assert(map.dev == makedev(0x103, 0x1f) && map.ino == 4711);
	cr_assert_str_eq(map.mode, "r-xp");
	cr_assert_str_eq(map.name, "/a  b/c 1 (deleted)");
	cr_assert(proc_maps_next(&map));
	cr_assert_str_eq(map.mode, "rw-s");
	cr_assert_str_eq(map.name, "");
	cr_assert(proc_maps_next(&map));
	cr_assert_eq(map.start, 0xffffffffff600000);
	cr_assert_not(proc_maps_next(&map));
	cr_assert_eq(map.err, 0);
}

Test(proc_maps, a_long_name_is_one_mapping)
{
	enum { LEN = 100000 };
	_cleanup_proc_maps_ struct proc_map map = { 0 };
	_cleanup_free_ char *text = NULL;

	cr_assert_gt(asprintf(&text, "1000-2000 r--p 0 08:01 7 /%*s\n", LEN,
			      "3000-4000 rw-s 0 08:01 8"),
		     0);
	map = open_text(text);
	cr_assert(proc_maps_next(&map));
	cr_assert_eq(strlen(map.name), 1 + LEN);
	cr_assert_not(proc_maps_next(&map));
	cr_assert_eq(map.err, 0);
}

Test(proc_maps, smaps_adds_sizes_and_flags)
{
	_cleanup_proc_maps_ struct proc_map map = open_text(
		"1000-2000 rw-p 00000000 00:00 0  [heap]\n"
		"Rss: 12 kB\nShared_Clean: 1 kB\nShared_Dirty: 2 kB\nSwap: 4 kB\nSwapPss: 64 kB\n"
		"VmFlags: rd wr \n"
		"a000-b000 rw-p 00000000 00:00 0 \nRss: 8 kB\nVmFlags: lo \n");

	cr_assert(proc_smaps_next(&map));
	cr_assert_str_eq(map.name, "[heap]");
	cr_assert(map.rss_bytes == 12 << 10 && map.shared_bytes == 3 << 10 &&
		  map.swap_bytes == 4 << 10);
	cr_assert_str_eq(map.flags, " rd wr ");
	cr_assert(proc_smaps_next(&map));
	cr_assert(map.start == 0xa000 && map.rss_bytes == 8 << 10 && !map.swap_bytes);
	cr_assert_not(proc_smaps_next(&map));
	cr_assert_eq(map.err, 0);
}

static int error_of(struct proc_map map)
{
	cr_assert_not(proc_maps_next(&map));
	cr_assert_not(proc_maps_next(&map));
	proc_maps_close(&map);
	return map.err;
}

Test(proc_maps, errors)
{
	pid_t child = fork();
	siginfo_t info;

	if (!child)
		_exit(0);
	cr_assert_eq(waitid(P_PID, (id_t)child, &info, WEXITED | WNOWAIT), 0);
	cr_assert_eq(error_of(proc_maps_open(PROC_PATH("%d/maps", child))), -ESRCH);
	cr_assert_eq(waitpid(child, NULL, 0), child);
	cr_assert_eq(error_of(proc_maps_open(PROC_PATH("%d/maps", child))), -ENOENT);
	cr_assert_eq(error_of(open_text("1000-2000 rw-p\n")), -EBADMSG);
}

/* The kernel gives out about a page of text with each read. */
Test(proc_maps, finds_all_of_many_mappings)
{
	skip_if_emulated("the kernel's own maps");

	enum { NR = 500 };
	_cleanup_close_ int fd = memfd_create("two words", MFD_CLOEXEC);
	size_t found = 0;

	for (int i = 0; i < NR; i++)
		cr_assert_neq(mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0), MAP_FAILED);
	PROC_MAPS_FOREACH(getpid(), map)
		found += !strcmp(map.name, "/memfd:two words (deleted)");
	cr_assert_eq(found, NR);
}
