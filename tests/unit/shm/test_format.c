/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A segment's file is checked before it is believed. */
#include <criterion/criterion.h>
#include <errno.h>
#include <sys/mman.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "shm/format.h"

static int read_header(struct shm_header header, uint64_t file_size)
{
	_cleanup_close_ int fd = memfd_create("segment", 0);

	cr_assert_eq(file_write_all(fd, &header, sizeof(header), 0), 0);
	cr_assert_eq(ftruncate(fd, (off_t)file_size), 0);
	return shm_header_read(fd, &header);
}

static struct shm_header header_of(uint64_t size)
{
	return (struct shm_header){ .magic = SHM_MAGIC, .format = SHM_FORMAT, .size = size };
}

Test(format, layout_is_fixed)
{
	cr_assert_eq(sizeof(struct shm_state), 33800);
	cr_assert_eq(shm_file_size(1), 73811);
	cr_assert_eq(shm_data_offset(SHM_SIZE_MAX), 65536 + (8 << 20));
}

Test(format, header)
{
	cr_assert_eq(read_header(header_of(1), shm_file_size(1)), 0);
	cr_assert_eq(read_header(header_of(SHM_SIZE_MAX), shm_file_size(SHM_SIZE_MAX)), 0);
	cr_assert_eq(read_header(header_of(1), 8), -EMEDIUMTYPE);
	cr_assert_eq(read_header((struct shm_header){ 1 }, SHM_PAGE), -EMEDIUMTYPE);
	cr_assert_eq(read_header((struct shm_header){ SHM_MAGIC, 2 }, SHM_PAGE), -EPROTONOSUPPORT);
	cr_assert_eq(read_header(header_of(1), shm_file_size(1) - 1), -EUCLEAN);
	cr_assert_eq(read_header(header_of(0), shm_file_size(0)), -EUCLEAN);
	cr_assert_eq(read_header(header_of(UINT64_MAX), shm_file_size(UINT64_MAX)), -EUCLEAN);
}

Test(format, state_with_an_index_out_of_range)
{
	struct shm_state state = { .mutexes[7].holder = SHM_PROCESSES };

	cr_assert(shm_state_is_valid(&state));
	state.mutexes[7].holder++;
	cr_assert_not(shm_state_is_valid(&state));
	state = (struct shm_state){ .processes[7].slot = SHM_MEMBERS };
	cr_assert_not(shm_state_is_valid(&state));
}
