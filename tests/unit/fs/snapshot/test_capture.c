/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Snapshots keep the old values of keys, and nothing of keys that have come and gone. */
#include <criterion/criterion.h>
#include <errno.h>

#include "cfsd/store/meta.h"
#include "fs/snapshot/capture.h"
#include "tests/lib/mem.h"

enum { NAMES = 4, SNAPSHOTS = 6, ROUNDS = 40 };

static struct meta *meta;
static struct fs_view live;
static struct snapshot_table table;
static const struct snapshots all = { &live, &table };
/* The value of each name in each snapshot and now; 0: it is absent. */
static uint8_t values[SNAPSHOTS + 1][NAMES], *const now = values[SNAPSHOTS];

static void set_up(void)
{
	cr_assert_eq(meta_mem_open(&meta), 0);
	live = meta_view(meta);
}

static void tear_down(void)
{
	meta->ops->close(meta);
}

TestSuite(capture, .init = set_up, .fini = tear_down);

static struct meta_key key_of(size_t name)
{
	return *KEY_DENTRY(INODE_ROOT, ((char[]){ (char)('a' + name), 0 }));
}

static void take_snapshot(void)
{
	memcpy(values[table.nr], now, NAMES);
	table.all[table.nr] = (struct snapshot){ .id = (uint32_t)table.nr + 1,
						 .state = SNAPSHOT_READY,
						 .next_ino = 100 };
	table.nr++;
}

static void add_change(struct batch *changes, size_t name, uint8_t value)
{
	const struct meta_key key = key_of(name);

	now[name] = value;
	if (value)
		batch_put_key(changes, &key, &value, 1);
	else
		batch_del_key(changes, &key);
}

static void commit(struct batch *changes)
{
	BATCH_SCOPE(versions);

	cr_assert_eq(capture_keys(&all, changes, &(size_t){ 0 }, &versions), 0);
	cr_assert_eq(capture_forget_temporary(&all, changes, &versions), 0);
	cr_assert_eq(meta_commit(meta, changes, false), 0);
	cr_assert_eq(meta_commit(meta, &versions, false), 0);
}

static void check_name(size_t name)
{
	const struct meta_key key = key_of(name);
	VIEW_VALUE(newest);

	for (size_t i = 0; i < table.nr; i++) {
		VIEW_VALUE(val);
		const int r = version_get(&all, &table.all[i], &key, &val);

		cr_assert_eq(r, values[i][name] ? 0 : -ENOENT);
		cr_assert(r || *(uint8_t *)val.p == values[i][name]);
	}
	if (!now[name] && !values[table.nr - 1][name])
		cr_assert_eq(version_load(&live, &key, (uint32_t)table.nr, &newest), 0);
}

Test(capture, temporary_names_leave_no_versions_and_snapshots_stay_whole)
{
	unsigned seed = 1;

	for (int round = 0; round < SNAPSHOTS * ROUNDS; round++) {
		BATCH_SCOPE(changes);

		if (round % ROUNDS == 0)
			take_snapshot();
		for (int n = rand_r(&seed) % 5; n >= 0; n--) {
			const size_t name = (size_t)rand_r(&seed) % NAMES;

			add_change(&changes, name, (uint8_t)(rand_r(&seed) % 2 ? round + 1 : 0));
		}
		commit(&changes);
		for (size_t name = 0; name < NAMES; name++)
			check_name(name);
	}
}
