/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the kernel is told of files that others change, by a kernel that takes its time. */
#include "fuse/coherence/pages.h"

#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <errno.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "fuse/coherence/append.h"
#include "fuse/coherence/late_size.h"
#include "fuse/state/request.h"
#include "wire/fileop.h"

enum { INO = 7, TRIES = 3, KERNEL_FD = -7 };

static uv_loop_t loop;
static struct mount m;
static struct fstree t = { .m = &m, .loop = &loop, .fs = 1 };
static struct vnode *in;
static unsigned nr_done;
static _Atomic unsigned nr_stores, nr_unknown; /* so often the kernel has no such inode */
static _Atomic uint64_t stored_size;
static pthread_mutex_t page = PTHREAD_MUTEX_INITIALIZER; /* a READ holds it */

int fuse_session_fd(struct fuse_session *se)
{
	(void)se;
	return KERNEL_FD;
}

ssize_t writev(int fd, const struct iovec *iov, int count)
{
	if (fd != KERNEL_FD)
		return syscall(SYS_writev, fd, iov, count);
	cr_assert_eq(((const struct fuse_notify_store_out *)iov[1].iov_base)->nodeid, INO);
	stored_size = ((const struct fuse_notify_store_out *)iov[1].iov_base)->offset + 1;
	errno = nr_stores++ < nr_unknown ? ENOENT : EFAULT;
	pthread_mutex_lock(&page);
	pthread_mutex_unlock(&page);
	return -1;
}

int fuse_lowlevel_notify_inval_inode(struct fuse_session *se, fuse_ino_t ino, off_t off, off_t len)
{
	(void)se, (void)off, (void)len;
	if (junction_tag_of(ino) != junction_tag(t.fs))
		return 0;
	pthread_mutex_lock(&page);
	pthread_mutex_unlock(&page);
	return 0;
}

static void up(void)
{
	uv_loop_init(&loop);
	m.loop = &loop;
	cr_assert_eq(mailbox_new(&loop, &m.mailbox), 0);
	cr_assert_eq(vnodes_new(&t.vnodes), 0);
	cr_assert_eq(cache_new(16, 16, &t.cache), 0);
	cr_assert_eq(inval_new(NULL, "/", m.mailbox, &m.inval), 0);
	cr_assert_eq(vnode_lookup(t.vnodes, INO), 0);
	in = vnode_find(t.vnodes, INO);
	in->nr_opens = 1;
}

static void down(void)
{
	inval_free(m.inval);
	m.inval = NULL;
	mailbox_free(m.mailbox);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	cache_free(t.cache);
	vnodes_free(t.vnodes);
}

TestSuite(pages, .init = up, .fini = down, .timeout = 240);

static void done(void *ctx)
{
	(void)ctx;
	nr_done++;
}

static void run_for(uint64_t ms)
{
	uint64_t until = uv_hrtime() + ms * 1000000;

	while (uv_hrtime() < until) {
		uv_run(&loop, UV_RUN_NOWAIT);
		uv_sleep(1);
	}
}

static void run_until_done(unsigned n)
{
	while (nr_done < n)
		uv_run(&loop, UV_RUN_ONCE);
}

/* The reply that brings the kernel the inode is written, and the program has not taken it. */
Test(pages, growth_is_told_until_the_kernel_knows_the_file)
{
	nr_unknown = TRIES;
	pages_resized(&t, in, 8, GROWN_TO_SIZE, done, NULL);
	run_until_done(1);
	cr_assert_eq(nr_stores, TRIES + 1);
	cr_assert_eq(in->kernel_size, 8);
}

Test(pages, growth_of_what_the_kernel_forgot_is_told_once)
{
	in->nr_opens = 0;
	in->idle = true; /* the server counts it still */
	in->nr_io = 1;
	vnode_forget(t.vnodes, INO, 1);
	nr_unknown = UINT32_MAX;
	pages_resized(&t, in, 8, GROWN_TO_SIZE, done, NULL);
	run_until_done(1);
	cr_assert_eq(nr_stores, 1);
	cr_assert_eq(in->kernel_size, VNODE_SIZE_UNSURE);
}

/* The READ that holds the page may be waiting for the write that the second notice is about. */
Test(pages, growth_does_not_wait_for_earlier_growth)
{
	pthread_mutex_lock(&page);
	pages_resized(&t, in, 8, GROWN_TO_SIZE, done, NULL);
	pages_resized(&t, in, 9, false, done, NULL);
	while (nr_stores < 2)
		run_for(1);
	pthread_mutex_unlock(&page);
	run_until_done(2);
}

/* A stale last page would show zeros up to the new size. */
Test(pages, growth_does_not_overtake_a_drop)
{
	pthread_mutex_lock(&page);
	pages_resized(&t, in, 8, GROWN_TO_SIZE, done, NULL);
	pages_drop(&t, in);
	pages_resized(&t, in, 9, false, done, NULL);
	run_for(30);
	cr_expect_leq(nr_stores, 1);
	pthread_mutex_unlock(&page);
	run_until_done(2);
}

static void grow_behind_a_drop(uint64_t size)
{
	pthread_mutex_lock(&page);
	pages_drop(&t, in);
	pages_resized(&t, in, size, false, done, NULL);
}

Test(pages, late_growth_does_not_undo_a_truncation)
{
	grow_behind_a_drop(9);
	pages_limit_growth(&t, INO, 4, t.last_growth);
	cr_expect_not(pages_may_outgrow(&t, INO, 4));
	pthread_mutex_unlock(&page);
	run_until_done(1);
	cr_assert_eq(stored_size, 4);
}

Test(pages, late_growth_leaves_an_emptied_file_empty)
{
	grow_behind_a_drop(9);
	pages_limit_growth(&t, INO, 0, t.last_growth);
	pthread_mutex_unlock(&page);
	run_until_done(1);
	cr_assert_eq(nr_stores, 0);
}

Test(pages, growth_is_not_lowered_by_an_older_reply_or_another_file)
{
	uint64_t before = t.last_growth;

	grow_behind_a_drop(9);
	pages_limit_growth(&t, INO, 4, before);
	pages_limit_growth(&t, INO + 1, 4, t.last_growth);
	cr_expect(pages_may_outgrow(&t, INO, 4));
	pthread_mutex_unlock(&page);
	run_until_done(1);
	cr_assert_eq(stored_size, 9);
}

Test(pages, growth_that_cannot_be_lowered_leaves_the_size_in_doubt)
{
	pthread_mutex_lock(&page);
	pages_resized(&t, in, 9, false, done, NULL);
	while (!nr_stores)
		run_for(1);
	pages_limit_growth(&t, INO, 4, t.last_growth);
	cr_expect(pages_may_outgrow(&t, INO, 4));
	pthread_mutex_unlock(&page);
	run_until_done(1);
	cr_assert_not(pages_may_outgrow(&t, INO, 4));
}

/* This kernel always reports the size 0, so only the notice stands in the way. */
Test(pages, a_short_read_is_not_answered_below_pending_growth)
{
	struct pages_end end = { 0 };

	grow_behind_a_drop(9);
	cr_assert(pages_cut(&t, in, 4, &end, done, NULL));
	run_until_done(1);
	cr_expect_eq(end.size, 9);
	pthread_mutex_unlock(&page);
	run_until_done(2);
}

Test(pages, a_read_learns_of_growth_after_it_has_checked_the_size)
{
	struct request read = { .t = &t, .ino = INO, .end = { .size = 4, .passes = 1 } };

	m.requests = &read;
	in->nr_io = 1;
	pages_resized(&t, in, 9, false, done, NULL);
	run_until_done(1);
	m.requests = NULL;
	cr_assert_eq(read.end.size, 9);
}

/* The kernel has the size only when the notifier's thread has taken the reply. */
Test(pages, a_size_is_not_relied_on_before_the_question_has_ended)
{
	cr_assert(pages_tell_size(&t, in, 9, done, NULL));
	in->kernel_size = 9; /* as writing that reply does */
	cr_assert(pages_tell_size(&t, in, 9, done, NULL));
	run_until_done(1);
	cr_expect_not(pages_tell_size(&t, in, 9, done, NULL), "questions must not go on for ever");
	run_until_done(2);
}

static void expect_warning(const char *part)
{
	char line[300] = "";

	append_end_moved(&t, in, 9);
	cr_assert(pages_tell_size(&t, in, 9, done, NULL));
	run_until_done(1);
	fclose(stderr);
	cr_assert_not_null(fgets(line, sizeof(line), cr_get_redirected_stderr()));
	cr_assert_not_null(strstr(line, part), "%s", line);
}

Test(pages, a_size_that_the_kernel_keeps_ignoring_is_logged, .init = cr_redirect_stderr)
{
	in->nr_writes = 1;
	expect_warning("takes no new size");
}

/* This test's mount point is no FUSE mount, so the question never comes back. */
Test(pages, a_size_that_does_not_reach_a_detached_mount_is_logged, .init = cr_redirect_stderr)
{
	expect_warning("was detached");
}

/* A reply with this time stays untaken until the test says otherwise. */
static const uint64_t NEVER_MS = UINT64_MAX / 2;

static void expect_wait_for_thread(void)
{
	run_for(30);
	cr_expect_eq(nr_done + nr_stores, 0);
	in->late.until_ms = 0;
	run_until_done(1);
}

Test(pages, growth_waits_for_a_late_setattr)
{
	late_size_set(in, 0, 4, NEVER_MS);
	pages_resized(&t, in, 9, false, done, NULL);
	expect_wait_for_thread();
	cr_assert_eq(stored_size, 9);
}

Test(pages, a_truncation_waits_for_a_late_setattr)
{
	late_size_set(in, 0, 9, NEVER_MS);
	pages_resized(&t, in, 4, true, done, NULL);
	expect_wait_for_thread();
}

Test(pages, a_truncation_waits_for_a_late_write)
{
	late_size_raise(in, 0, 9, NEVER_MS);
	pages_resized(&t, in, 4, true, done, NULL);
	expect_wait_for_thread();
}

Test(pages, a_short_read_waits_for_a_late_write)
{
	struct pages_end end = { 0 };

	late_size_raise(in, 0, 9, NEVER_MS);
	cr_assert(pages_cut(&t, in, 4, &end, done, NULL));
	expect_wait_for_thread();
}

Test(pages, growth_does_not_wait_for_a_late_write)
{
	late_size_raise(in, 0, 4, NEVER_MS);
	pages_resized(&t, in, 9, false, done, NULL);
	run_until_done(1);
}

Test(pages, a_series_of_setattrs_does_not_hold_a_question_back)
{
	late_size_set(in, 0, 9, NEVER_MS);
	cr_assert(pages_tell_size(&t, in, 4, done, NULL));
	while (!nr_done) {
		late_size_set(in, 0, 4, NEVER_MS);
		run_for(1);
	}
}

Test(pages, a_thread_does_not_wait_for_its_own_truncation)
{
	late_size_set(in, (uint32_t)gettid(), 9, NEVER_MS);
	in->kernel_size = 9;
	late_size_heard(in, (uint32_t)gettid());
	cr_assert_not(pages_tell_size(&t, in, 9, done, NULL));
}

/* The kernel may ignore the new attributes, and read(2) would then use the old pages. */
Test(pages, attributes_wait_for_the_drop_that_a_write_has_put_off)
{
	pthread_mutex_lock(&page);
	pages_write_begins(in);
	pages_revoke(&t, in, TOKEN_DATA, done, NULL);
	in->nr_writes--;
	cr_expect_eq(nr_done, 1);
	pthread_mutex_unlock(&page);
	cr_assert(pages_tell_size(&t, in, in->kernel_size, done, NULL));
	run_until_done(2);
	cr_assert_not(in->dropping);
	cr_assert_not(pages_tell_size(&t, in, in->kernel_size, done, NULL));
}

Test(pages, a_reader_that_keeps_losing_its_pages_gets_time_for_them)
{
	unsigned nr = 0;

	in->nr_io = 1;
	for (bool is_spared = false; !is_spared; run_until_done(nr)) {
		cr_assert_lt(nr++, 5);
		pages_revoke(&t, in, TOKEN_DATA | TOKEN_STORE, done, NULL);
		pages_filled(&t, in, false);
		is_spared = !in->dropping;
		cr_assert_eq(nr_done, nr - 1, "no revoke is answered before the pages are dropped");
	}
	cr_assert_gt(nr, 1, "an ordinary revoke is not delayed");
}

/* All is taken back while one file is: neither is answered before its pages are gone. */
Test(pages, second_revoke_does_not_answer_the_first)
{
	pthread_mutex_lock(&page);
	pages_revoke(&t, in, TOKEN_DATA, done, NULL);
	pages_revoke(&t, in, TOKEN_DATA | TOKEN_STORE, done, NULL);
	run_for(30);
	cr_assert_eq(nr_done, 0);
	pthread_mutex_unlock(&page);
	run_until_done(2);
	cr_assert_eq(nr_done, 2);
	cr_assert_null(in->revoke);
}

/* Runs until a revoke is answered, with a change of the file every few milliseconds. */
static void change_until_done(uint32_t write_flags)
{
	while (!nr_done) {
		vnode_changed(in, 0);
		pages_write_sent(&t, INO, write_flags & WRITE_PAGES);
		run_for(5);
	}
}

/* The server would not wait either, and fence the mount. */
Test(pages, changes_do_not_put_off_a_revoke_without_stores)
{
	pthread_mutex_lock(&page);
	pages_revoke(&t, in, TOKEN_DATA, done, NULL);
	change_until_done(WRITE_PAGES);
	cr_assert(in->dropping);
	pthread_mutex_unlock(&page);
}

Test(pages, only_write_back_puts_off_a_revoke_of_stores)
{
	pthread_mutex_lock(&page);
	pages_revoke(&t, in, TOKEN_DATA | TOKEN_STORE, done, NULL);
	change_until_done(0);
	cr_assert(in->dropping);
	pthread_mutex_unlock(&page);
}

Test(pages, write_back_puts_off_a_revoke_of_stores_but_no_recall)
{
	pthread_mutex_lock(&page);
	pages_revoke(&t, in, TOKEN_DATA | TOKEN_STORE, done, NULL);
	pages_recall(&t, in, done, NULL);
	change_until_done(WRITE_PAGES);
	cr_assert_eq(nr_done, 1);
	pthread_mutex_unlock(&page);
	run_until_done(2);
}

Test(pages, a_write_does_not_give_away_stores)
{
	pthread_mutex_lock(&page);
	pages_write_begins(in);
	pages_revoke(&t, in, TOKEN_DATA | TOKEN_STORE, done, NULL);
	pages_write_begins(in);
	cr_expect_eq(nr_done, 0);
	pthread_mutex_unlock(&page);
	run_until_done(1);
}

static void late(void *is_late)
{
	*(bool *)is_late = true;
	nr_done++;
}

static bool says_renewed(void)
{
	union op_request msg = { .read = { .ino = INO, .flags = READ_RENEWED } };

	pages_note_renewed(&t, &(struct client_op){ .type = MSG_read, .req = &msg });
	return msg.read.flags & READ_RENEWED;
}

Test(pages, the_server_hears_of_pages_that_outlast_a_revoke)
{
	bool is_late = false;

	in->nr_mappable = 1;
	pthread_mutex_lock(&page);
	pages_revoke_or_late(&t, in, TOKEN_DATA | TOKEN_STORE, done, late, &is_late);
	run_until_done(1);
	cr_expect(is_late);
	cr_expect_not(says_renewed());
	pthread_mutex_unlock(&page);
	while (in->dropping)
		run_for(1);
	cr_assert(says_renewed());
}

Test(pages, a_write_through_the_pages_does_not_end_a_record)
{
	append_part_begins(&t, in, &(struct append_part){ .off = 1, .len = FILE_IO_MAX - 1 });
	pages_write_begins(in);
	pages_revoke(&t, in, TOKEN_DATA | TOKEN_STORE, done, NULL);
	while (in->dropping)
		run_for(1);
	cr_assert_eq(nr_done, 0);
	append_part_ends(&t, in, false);
	pages_record_ended(in);
	cr_assert_eq(nr_done, 1);
}

Test(pages, a_tree_does_not_wait_for_the_notifications_of_another)
{
	enum { FILES = 100 };

	pthread_mutex_lock(&page);
	for (uint64_t i = 0; i < FILES; i++)
		inval_pages(m.inval, fstree_fuse_ino(&t, INO + i), done, NULL);
	inval_pages(m.inval, junction_st_ino(t.fs + 1, INO), done, NULL);
	run_until_done(1);
	pthread_mutex_unlock(&page);
	run_until_done(FILES + 1);
}
