/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A replica whose disk has gone back within one boot knows that it has lost writes. */
#include <errno.h>

#include "cfsd/store/boot_note.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/disk/witness.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "tests/lib/store_fixture.h"
#include "tests/lib/tmpdir.h"

enum { INO = 5, BOOT = 7, EPOCH = 3 };

static struct tmpdir dir;
static char path[sizeof(dir.path) + 16];
static struct store *s;
static struct meta *meta;
static struct data *data;

/* Returns whether the store has lost writes. */
static bool open_store(void)
{
	struct witness *w = witness_open(path, dir.path, BOOT);
	bool is_lost = false;

	cr_assert_not_null(w);
	cr_assert_eq(store_open_witnessed(BOOT, w, meta, data, &s), 0);
	cr_assert_eq(copy_state_power_lost(s, &is_lost), 0);
	return is_lost;
}

static bool restart(void)
{
	store_detach(s, &meta, &data);
	return open_store();
}

static void put(const char *byte)
{
	struct txn t = { 0 };

	inode_save(&t, &(struct inode){ .ino = INO, .mode = S_IFREG, .nlink = 1, .size = 1 });
	txn_write(&t, INO, 0, byte, 1);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
}

static void set_up(void)
{
	log_set_level(LOG_LEVEL_NONE);
	tmpdir_make(&dir);
	snprintf(path, sizeof(path), "%s/run/witness", dir.path);
	cr_assert_eq(meta_mem_open(&meta), 0);
	cr_assert_eq(data_mem_open(MIB, &data), 0);
	cr_assert_not(open_store());
	cr_assert_eq(store_format(s, EPOCH, 1000), 0);
	cr_assert_eq(copy_state_note_opened(s), 0);
	put("a");
	cr_assert_eq(store_sync(s, 0), 0);
}

static void tear_down(void)
{
	store_close(s);
	tmpdir_remove(&dir);
}

TestSuite(witness, .init = set_up, .fini = tear_down);

Test(witness, a_kill_is_no_loss)
{
	put("b");
	cr_assert_not(restart());
	cr_assert_not(restart());
}

Test(witness, a_position_that_went_back_is_a_loss_until_it_is_dealt_with)
{
	put("b");
	meta_mem_forget(meta);
	cr_assert(restart());
	cr_assert(restart());
	cr_assert_eq(copy_state_note_opened(s), 0);
	cr_assert_not(restart());
}

Test(witness, a_failed_sync_is_known_although_its_note_is_not_on_the_disk)
{
	cr_assert_eq(copy_state_note_lost(s), 0);
	cr_assert_eq(boot_note_opened(meta), 0);
	cr_assert(restart());
}

Test(witness, a_write_over_a_cut_is_emptied_as_after_a_reboot)
{
	struct txn t = { 0 };
	char byte = 0;

	txn_truncate(&t, INO, 0);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	put("b");
	cr_assert_eq(meta->ops->apply(meta, NULL, 0, true), 0);
	data_mem_forget(data, NULL, NULL);
	witness_note_loss(store_witness(s));
	cr_assert(restart());
	cr_assert_geq(store_read(s, INO, &byte, 1, 0), 0);
	cr_assert_eq(byte, 0);
}

Test(witness, a_closed_replica_has_nothing_to_lose)
{
	witness_note_position(store_witness(s), 1000);
	cr_assert_eq(copy_state_note_closed(s), 0);
	cr_assert_not(restart());
}

/* The replica is closed, and opened again at LSN in BOOT_ID. */
static bool is_continuous_at(uint64_t boot_id, uint64_t lsn)
{
	struct witness *w;
	bool is_continuous;

	witness_end(store_witness(s));
	w = witness_open(path, dir.path, boot_id);
	witness_begin(w, lsn);
	is_continuous = witness_is_continuous(w);
	witness_close(w);
	return is_continuous;
}

Test(witness, a_replica_is_continuous_until_it_goes_back_or_the_machine_boots)
{
	cr_assert_not(is_continuous_at(BOOT, 10));
	witness_note_replicating(store_witness(s));
	cr_assert(is_continuous_at(BOOT, 10));
	cr_assert_not(is_continuous_at(BOOT, 9));
	cr_assert_not(is_continuous_at(BOOT, 9), "a second start must not hide the restore");
	witness_note_replicating(store_witness(s));
	cr_assert_not(is_continuous_at(BOOT + 1, 9));
}
