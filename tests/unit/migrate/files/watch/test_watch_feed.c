/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/nsec.h"
#include "migrate/files/watch/watch_feed.h"

static char path[] = "/tmp/cfs-feed-XXXXXX";
static int dir;
static struct watch_feed *feed;

static void set_up(void)
{
	cr_assert(mkdtemp(path));
	dir = open(path, O_PATH | O_CLOEXEC);
	cr_assert_eq(watch_feed_new(7, &feed), 0);
	cr_assert_gt(watch_feed_add(feed, dir, IN_CREATE), 0);
}

static void tear_down(void)
{
	watch_feed_close(feed, true);
	for (char name[] = "a"; *name <= 'c'; ++*name)
		unlinkat(dir, name, 0);
	close(dir);
	rmdir(path);
}

TestSuite(watch_feed, .init = set_up, .fini = tear_down);

static void create(const char *name)
{
	cr_assert_eq(mknodat(dir, name, S_IFREG | 0600, 0), 0);
}

/*
 * The events from OFF on must have NAMES, a letter each, and '!' for WATCH_OVERTAKEN. Returns the
 * offset behind them.
 */
static uint64_t expect(uint64_t off, const char *names)
{
	struct wire_writer out;
	struct wire_reader events;
	struct watch_event e;

	wire_writer_init(&out);
	cr_assert_eq(watch_feed_read(feed, off, &out), 0);
	events = wire_reader_of(&(struct wire_blob){ out.buf, (uint32_t)out.len });
	while (watch_event_get(&events, &e))
		cr_assert_eq(e.mask == WATCH_OVERTAKEN ? '!' : *e.name, *names++);
	cr_assert_str_empty(names);
	off += out.len;
	wire_writer_release(&out);
	return off;
}

Test(watch_feed, events_stay_until_they_are_confirmed)
{
	struct wire_writer out = { 0 };
	uint64_t off;

	create("a");
	off = expect(0, "a");
	watch_feed_close(feed, false);
	create("b");
	cr_assert_eq(watch_feed_open(8, &feed), -ESRCH);
	cr_assert_eq(watch_feed_open(7, &feed), 0);
	expect(0, "ab");
	off = expect(off, "b");
	cr_assert_eq(watch_feed_read(feed, 0, &out), -EINVAL);
	cr_assert_eq(watch_feed_read(feed, off + 1, &out), -EINVAL);
}

Test(watch_feed, only_the_events_of_the_own_operation_are_left_out)
{
	struct watch_own own = { .mask = IN_CREATE };

	create("a");
	cr_assert(!watch_own_begin(feed, &(struct watch_own){ .mask = IN_MODIFY }));
	cr_assert(watch_own_begin(feed, &own));
	watch_own_add_entry(&own, dir, "b");
	create("b");
	create("c");
	watch_own_end(feed, &own);
	expect(0, "a!c");
	cr_assert_eq(watch_feed_position(feed).nr_own, 1);
}

Test(watch_feed, an_own_operation_does_not_overtake_fetched_events)
{
	struct watch_own own = { .mask = IN_CREATE };

	create("a");
	expect(0, "a");
	cr_assert(watch_own_begin(feed, &own));
	watch_own_add_entry(&own, dir, "b");
	create("b");
	watch_own_end(feed, &own);
	expect(0, "a");
}

Test(watch_feed, a_job_that_returns_gets_its_watch_descriptors)
{
	const struct watch w = { .instance = 3, .wd = 41, .mask = IN_CREATE, .path = path };
	int root = open("/", O_PATH | O_CLOEXEC), instance;
	struct inotify_event got[4];
	struct watch_feed *next;
	struct wire_writer list;

	wire_writer_init(&list);
	watch_put(&list, &w);
	cr_assert_eq(watch_feed_prepare(9, root,
					(struct wire_reader){ list.buf, list.buf + list.len - 1 },
					true, &next),
		     -EBADMSG);
	cr_assert_eq(watch_feed_prepare(9, root,
					(struct wire_reader){ list.buf, list.buf + list.len }, true,
					&next),
		     0);
	create("a");
	cr_assert_eq(watch_feed_instance(9, 0), -ESRCH);
	instance = watch_feed_instance(9, 3);
	cr_assert_gt(read(instance, got, sizeof(got)), 0);
	cr_assert(got->wd == 41 && got->mask == IN_CREATE);
	watch_feed_close(next, true);
	wire_writer_release(&list);
	close(instance);
	close(root);
}

Test(watch_feed, a_change_shows_in_the_times)
{
	struct stat st;

	create("a");
	cr_assert_eq(fstatat(dir, "a", &st, 0), 0);
	cr_assert(watch_has_changed(dir, nsec_of(st.st_ctim) - 1, UINT64_MAX));
	cr_assert(!watch_has_changed(dir, nsec_now(), UINT64_MAX));
}
