/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The standby's copy of the pages. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "migrate/memory/batch.h"
#include "migrate/pair/replica.h"

#define FIRST UINT64_C(0x7f0000000000)
enum { PID = 5 };

static struct replica replica;
static uint8_t batch[BATCH_BYTES(65536)];

static void release(void)
{
	replica_release(&replica);
}

TestSuite(replica, .fini = release);

/* A page for each letter of PAGES, which fills it. '0' is a page of zeros, and '.' none. */
static size_t make_batch(const char *pages)
{
	struct page_list list = { .pid = PID };
	size_t len;

	for (size_t i = 0; pages[i]; i++)
		if (pages[i] != '.')
			list.address[list.nr++] = FIRST + i * PAGE_BYTES +
						  (pages[i] == '0' ? BATCH_ZERO : 0);
	len = page_list_encode(&list, batch);
	for (; *pages; pages++) {
		if (*pages == '.' || *pages == '0')
			continue;
		memset(batch + len, *pages, PAGE_BYTES);
		len += PAGE_BYTES;
	}
	return len;
}

static int store(const char *pages)
{
	return replica_store(&replica, batch, make_batch(pages));
}

static int keep(uint64_t from, uint64_t to)
{
	struct range range = { FIRST + from * PAGE_BYTES, FIRST + to * PAGE_BYTES };
	struct wire_writer list = { 0 };
	int r;

	replica_list_add(&list, PID, &(struct ranges){ &range, 1 });
	r = replica_keep_only(&replica, &(struct wire_blob){ list.buf, (uint32_t)list.len });
	wire_writer_release(&list);
	return r;
}

Test(replica, has_the_last_version_of_the_pages_that_exist)
{
	static uint8_t taken[BATCH_BYTES(65536)];
	size_t len;

	cr_assert(!store("abcd0f") && !store("..0.E") && !keep(1, 5));
	len = make_batch(".b0dE");
	cr_assert_eq(replica_take_batch(&replica, taken), (ssize_t)len);
	cr_assert_arr_eq(taken, batch, len);
	cr_assert_eq(replica_take_batch(&replica, taken), 0);
}

Test(replica, a_missing_page_is_an_error)
{
	cr_assert_eq(keep(0, 1), -ENODATA);
	cr_assert(!store("abc") && !keep(0, 2));
	cr_assert_eq(keep(0, 3), -ENODATA);
}

Test(replica, a_truncated_batch_is_an_error)
{
	cr_assert_eq(replica_store(&replica, batch, make_batch("ab") - 1), -EBADMSG);
}
