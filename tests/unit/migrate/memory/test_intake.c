/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Batches on their way from /proc/PID/mem into a target's store. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "migrate/memory/intake.h"

#define PID 5
#define NR_PAGES 6

static uint8_t *memory, batch[BATCH_BYTES(65536)];
static struct intake in;
static struct ranges unread;
static int mem, stream[2];

static uint64_t page(size_t nr)
{
	return (uintptr_t)memory + nr * PAGE_BYTES;
}

/* Page N ends with the byte N, so page 0 holds only zeros. */
static void set_up(void)
{
	memory = mmap(NULL, NR_PAGES * PAGE_BYTES, PROT_READ | PROT_WRITE,
		      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	cr_assert_neq(memory, MAP_FAILED);
	for (uint8_t i = 0; i < NR_PAGES; i++)
		memory[(i + 1) * PAGE_BYTES - 1] = i;
	mem = open("/proc/self/mem", O_RDONLY | O_CLOEXEC);
	cr_assert(mem >= 0 && !socketpair(AF_UNIX, SOCK_STREAM, 0, stream));
}

static void tear_down(void)
{
	intake_release(&in);
	ranges_release(&unread);
}

TestSuite(intake, .init = set_up, .fini = tear_down);

static size_t read_pages(size_t first, size_t end)
{
	struct page_list list = { .pid = PID };
	struct range range = { page(first), page(end) };
	uint64_t at = 0;

	page_list_fill(&list, &(struct ranges){ .v = &range, .nr = 1 }, &at);
	return batch_read(mem, &list, batch, &unread);
}

static void send_pages(size_t first, size_t end)
{
	size_t len = read_pages(first, end);

	cr_assert_eq(write(stream[0], batch, len), (ssize_t)len);
}

/* The pages before END exist. */
static void seal(size_t end)
{
	struct range range = { page(0), page(end) };
	struct range_row row = { PID, { .v = &range, .nr = 1 } };
	const char *const names[] = { AREAS_FILE, PAGES_FILE, EXIT_FILE };
	char dir[] = "/tmp/cfs-intake.XXXXXX", path[64];

	cr_assert_eq(write(stream[0], (uint8_t[BATCH_HEAD]){ 0 }, BATCH_HEAD), BATCH_HEAD);
	cr_assert_eq(intake_receive(&in, stream[1]), 0);
	cr_assert(mkdtemp(dir));
	for (int i = 0; i < 3; i++)
		cr_assert_eq(range_table_write(&(struct range_table){ &row, 1 }, dir, names[i]), 0);
	cr_assert_eq(intake_seal(&in, dir), 0);
	for (int i = 0; i < 3; i++) {
		snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
		unlink(path);
	}
	rmdir(dir);
}

/* Its last byte; 0 if it is settled, -1 if it is absent. */
static int stored(size_t nr)
{
	const struct store *store = &intake_find(&in, PID)->store;
	const uint8_t *data;

	if (page_store_run(store, page(nr), 1, &data))
		return data[PAGE_BYTES - 1];
	return page_store_state(store, page(nr)) == PAGE_ABSENT ? -1 : 0;
}

Test(intake, zeros_are_not_sent_and_a_hole_is_reported)
{
	cr_assert_eq(munmap(memory + 2 * PAGE_BYTES, PAGE_BYTES), 0);
	cr_assert_eq(mprotect(memory + 3 * PAGE_BYTES, PAGE_BYTES, PROT_NONE), 0);
	cr_assert_eq(read_pages(0, 4), BATCH_HEAD + 3 * 8 + 2 * PAGE_BYTES);
	cr_assert(ranges_bytes(&unread) == PAGE_BYTES && ranges_contain(&unread, page(2)));
	send_pages(0, 4);
	seal(4);
	cr_assert(stored(0) == 0 && stored(1) == 1 && stored(2) == -1 && stored(3) == 3);
	cr_assert_eq(in.absent, PAGE_BYTES);
}

Test(intake, the_last_round_counts)
{
	send_pages(0, NR_PAGES);
	memory[PAGE_BYTES - 1] = 10;
	memory[2 * PAGE_BYTES - 1] = 0;
	memory[3 * PAGE_BYTES - 1] = 12;
	send_pages(0, 3);
	seal(4);
	cr_assert(stored(0) == 10 && stored(1) == 0 && stored(2) == 12 && stored(3) == 3);
	cr_assert_eq(stored(4), -1);
	cr_assert(in.absent == 0 && in.total == 4 * PAGE_BYTES);
}

Test(intake, a_fetched_page_does_not_replace_one_from_the_pause)
{
	struct page_list absent;
	uint64_t at = 0;

	send_pages(1, 2);
	seal(3);
	intake_list_absent(intake_find(&in, PID), &at, BATCH_PAGES, &absent);
	cr_assert(absent.nr == 2 && absent.address[0] == page(0) && absent.address[1] == page(2));
	memory[2 * PAGE_BYTES - 1] = 99;
	cr_assert_eq(intake_add_fetched(&in, batch, read_pages(0, 4)), 0);
	cr_assert(stored(0) == 0 && stored(1) == 1 && stored(2) == 2 && stored(3) == -1);
	cr_assert_eq(in.absent, 0);
}

Test(intake, a_torn_batch_is_refused)
{
	size_t len = read_pages(1, 3);

	seal(3);
	for (size_t cut = 0; cut < len; cut += cut < 32 ? 1 : 1000)
		cr_assert_eq(intake_add_fetched(&in, batch, cut), -EBADMSG);
	cr_assert_eq(write(stream[0], batch, len - 1), (ssize_t)len - 1);
	close(stream[0]);
	cr_assert_eq(intake_receive(&in, stream[1]), -ECONNRESET);
}
