/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>

#include "cfsd/disk/key_journal.h"
#include "cfsd/store/meta.h"
#include "tests/lib/mem.h"

#define POS(epoch, lsn) ((struct wire_logpos){ epoch, lsn })

static struct key_journal journal = { .is_on = true };
static struct fs_view view;
static struct meta *meta;

static void up(void)
{
	cr_assert_eq(meta_mem_open(&meta), 0);
	view = meta_view(meta);
}

static void down(void)
{
	key_journal_release(&journal);
	meta->ops->close(meta);
}

TestSuite(key_journal, .init = up, .fini = down);

/* The batch changes the inode whose number is its last lsn, and a key S. */
static void add(struct wire_logpos prev, struct wire_logpos pos)
{
	BATCH_SCOPE(changes);
	BATCH_SCOPE(b);

	batch_put_key(&changes, KEY_INODE(pos.lsn), "value", 5);
	batch_put_key(&changes, KEY_SYSTEM("any"), "", 0);
	cr_assert_eq(key_journal_add(&journal, prev, pos,
				     (struct wire_blob){ changes.buf, (uint32_t)changes.len }, &b),
		     0);
	cr_assert_eq(meta_commit(meta, &b, false), 0);
}

/* The number of keys, or -errno. */
static int count(struct wire_logpos from, struct wire_logpos until)
{
	struct batch_item it;
	BATCH_SCOPE(keys);
	int nr = key_journal_read(&view, &from, until, SIZE_MAX, &keys);

	for (size_t at = 0; nr >= 0 && batch_next(keys.buf, keys.len, &at, &it) > 0;)
		nr++;
	return nr;
}

Test(key_journal, lists_only_from_positions_of_its_own_history)
{
	add(POS(1, 1), POS(1, 2));
	add(POS(1, 2), POS(1, 5));
	add(POS(1, 5), POS(2, 6));
	add(POS(2, 6), POS(2, 7));
	cr_assert_eq(count(POS(1, 1), POS(2, 7)), 4);
	cr_assert_eq(count(POS(1, 3), POS(2, 7)), 3, "within a batch of several records");
	cr_assert_eq(count(POS(1, 5), POS(2, 6)), 1);
	cr_assert_eq(count(POS(2, 7), POS(2, 7)), 0);
	cr_assert_eq(count(POS(1, 6), POS(2, 7)), -ENODATA, "an uncommitted record of epoch 1");
	cr_assert_eq(count(POS(0, 0), POS(2, 7)), -ENODATA);
}

Test(key_journal, a_missing_entry_breaks_the_chain)
{
	add(POS(1, 1), POS(1, 2));
	add(POS(1, 3), POS(1, 4));
	cr_assert_eq(count(POS(1, 1), POS(1, 4)), -ENODATA);
	cr_assert_eq(count(POS(1, 3), POS(1, 4)), 1);
	cr_assert_eq(count(POS(1, 3), POS(1, 5)), -ENODATA);
}

Test(key_journal, a_recovery_has_none_of_the_positions_that_it_skips)
{
	const uint64_t inodes[] = { 7, 8 };
	BATCH_SCOPE(b);

	cr_assert_eq(key_journal_add_recovery(&journal, POS(1, 2), POS(1, 1000), inodes, 2, &b), 0);
	cr_assert_eq(meta_commit(meta, &b, false), 0);
	cr_assert_eq(count(POS(1, 2), POS(1, 1000)), 2);
	cr_assert_eq(count(POS(1, 3), POS(1, 1000)), -ENODATA);
}

static void trim(struct journal_trim *t)
{
	BATCH_SCOPE(b);

	cr_assert_eq(key_journal_trim(&view, t, &b), 0);
	cr_assert_eq(meta_commit(meta, &b, false), 0);
}

Test(key_journal, is_trimmed_by_age_and_by_size_also_after_a_restart)
{
	struct journal_trim t;
	uint64_t entry;

	for (uint64_t lsn = 1; lsn <= 100; lsn++)
		add(POS(1, lsn - 1), POS(1, lsn));
	entry = journal.end / 100;
	journal.end = 0;
	cr_assert_eq(key_journal_load(&journal, &view, POS(1, 100)), 0);
	t = (struct journal_trim){ journal.start, journal.end, 1000 * entry, 10 * entry, 20 };
	trim(&t);
	cr_assert_eq(count(POS(1, 20), POS(1, 100)), 80);
	cr_assert_eq(count(POS(1, 19), POS(1, 100)), -ENODATA);
	t.max_bytes = 50 * entry;
	trim(&t);
	cr_assert_eq(t.end - t.start.offset, 50 * entry);
	t.expired_lsn = 100;
	trim(&t);
	cr_assert_eq(count(POS(1, 90), POS(1, 100)), 10, "some entries always stay");
	cr_assert_eq(count(POS(1, 89), POS(1, 100)), -ENODATA);
}
