/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/proc.h"
#include "migrate/files/homefs/data_dirs.h"
#include "migrate/files/homefs/file_server.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/lock_table.h"
#include "migrate/files/lock_depot.h"
#include "migrate/files/watch/watches.h"
#include "tests/lib/emulated.h"

enum { OWNERS = 3, BYTES = 12 };

static bool model_conflicts(int held[OWNERS][BYTES], const struct file_lock *l)
{
	for (uint64_t o = 0; o < OWNERS; o++)
		for (uint64_t i = l->start; i <= l->end && o != l->owner; i++)
			if (l->type != F_UNLCK && held[o][i] != F_UNLCK &&
			    (held[o][i] == F_WRLCK || l->type == F_WRLCK))
				return true;
	return false;
}

/* The bytes that no owner holds are what the home node must release. */
static void check_gaps(const struct lock_table *t, int held[OWNERS][BYTES])
{
	struct file_lock range = { .end = BYTES - 1 }, gap;
	bool is_free[BYTES] = { false };

	for (; lock_table_gap(t, &range, &gap); range.start = gap.end + 1)
		for (uint64_t i = gap.start; i <= gap.end; i++)
			is_free[i] = true;
	for (int i = 0; i < BYTES; i++)
		cr_assert_eq(is_free[i], held[0][i] == F_UNLCK && held[1][i] == F_UNLCK &&
						 held[2][i] == F_UNLCK);
}

Test(homefs, the_lock_table_agrees_with_a_model)
{
	static const int types[] = { F_RDLCK, F_WRLCK, F_UNLCK, F_UNLCK };
	struct lock_table t = { 0 };
	int held[OWNERS][BYTES];
	unsigned seed = 1;

	for (int i = 0; i < OWNERS * BYTES; i++)
		held[i / BYTES][i % BYTES] = F_UNLCK;
	for (int round = 0; round < 5000; round++) {
		struct file_lock l = { .owner = (uint64_t)rand_r(&seed) % OWNERS };

		l.type = types[rand_r(&seed) % 4];
		l.start = (uint64_t)rand_r(&seed) % BYTES;
		l.end = l.start + (uint64_t)rand_r(&seed) % (BYTES - l.start);
		cr_assert_eq(lock_table_conflict(&t, &l) != NULL, model_conflicts(held, &l));
		if (model_conflicts(held, &l))
			continue;
		cr_assert_eq(lock_table_set(&t, &l), 0);
		for (uint64_t i = l.start; i <= l.end; i++)
			held[l.owner][i] = l.type;
		check_gaps(&t, held);
	}
	lock_table_release(&t);
}

#define PARSE(d, text) data_dirs_parse(d, text, sizeof(text))

Test(homefs, a_list_of_directories_has_plain_paths_only)
{
	struct data_dirs d;

	cr_assert_eq(PARSE(&d, "dvar\0ldata//mnt/disk\0xvar/lib/cfs"), 0);
	cr_assert(data_dirs_contain(&d, "var") && data_dirs_contain(&d, "var/log"));
	cr_assert(!data_dirs_contain(&d, "variant") && !data_dirs_contain(&d, "data"));
	cr_assert_eq(PARSE(&d, "d/var"), -EBADMSG);
	cr_assert_eq(PARSE(&d, "dvar/../etc"), -EBADMSG);
	cr_assert_eq(PARSE(&d, "l../x"), -EBADMSG);
	cr_assert_eq(PARSE(&d, "ldata"), -EBADMSG);
	cr_assert_eq(PARSE(&d, "dvar\0"), -EBADMSG);
	cr_assert_eq(data_dirs_parse(&d, "dvar", 4), -EBADMSG);
}

Test(homefs, sqlite_is_known_by_its_locks)
{
	cr_assert(sqlite_is_lock("a.db", SQLITE_PENDING_BYTE, 512));
	cr_assert(sqlite_is_lock("a.db-shm", 128, 1));
	cr_assert(!sqlite_is_lock("a.db", 128, 1));
	cr_assert(!sqlite_is_lock("a.db", SQLITE_PENDING_BYTE, 0));
	cr_assert(!sqlite_is_lock("a.db", SQLITE_PENDING_BYTE, 513));
}

static int stat_at(struct file_server *s, int root, const char *path)
{
	const struct msg_home_file_req req = { .op = FILE_STAT, .path = path };
	struct wire_writer out;
	int r;

	wire_writer_init(&out);
	r = file_server_answer(s, root, &req, &out);
	wire_writer_release(&out);
	return r;
}

Test(homefs, the_server_refuses_what_is_no_data_file)
{
	skip_if_emulated("to open the real root directory");

	int root = open("/", O_PATH | O_CLOEXEC);
	struct file_server s = { 0 };

	cr_assert_eq(stat_at(&s, root, "var"), -ENOTCONN);
	s.is_greeted = true;
	cr_assert_eq(stat_at(&s, root, "var"), 0);
	cr_assert_eq(stat_at(&s, root, "var/.."), -EINVAL);
	cr_assert_eq(stat_at(&s, root, "dev/null"), -EINVAL);
	cr_assert_eq(stat_at(&s, root, "proc/version"), -EACCES);
	cr_assert_eq(stat_at(&s, root, "proc/self/cwd"), -ESTALE);
	close(root);
}

/* The job knew the file as "old\\n", and repeats its append of "job\\n". */
static void check_repeated_append(const char *found, const char *expected, uint64_t expected_off,
				  bool expects_doubt)
{
	const struct msg_home_file_req req = { .op = FILE_WRITE,
					       .again = FILE_AGAIN,
					       .handle = 1,
					       .flags = O_APPEND,
					       .off = 4,
					       .data = { "job\n", 4 } };
	struct file_server s = { .is_greeted = true };
	const int fd = memfd_create("log", MFD_CLOEXEC);
	uint64_t off, len, is_in_doubt;
	struct wire_hattr attr;
	struct wire_writer out;
	struct wire_reader rd;
	char text[64] = "";

	cr_assert_eq(write(fd, found, strlen(found)), (ssize_t)strlen(found));
	cr_assert_eq(file_server_adopt(&s, req.handle, fd), 0);
	wire_writer_init(&out);
	cr_assert_eq(file_server_answer(&s, -1, &req, &out), 0);
	cr_assert_gt(pread(fd, text, sizeof(text) - 1, 0), 0);
	cr_assert_str_eq(text, expected);
	rd = (struct wire_reader){ out.buf, out.buf + out.len };
	cr_assert(!wire_get_hattr(&rd, &attr) && !wire_get_hattr(&rd, &attr) &&
		  !wire_get_u64(&rd, &off) && !wire_get_u64(&rd, &len) &&
		  !wire_get_u64(&rd, &is_in_doubt));
	cr_assert(off == expected_off && len == 4 && is_in_doubt == expects_doubt, "%s", found);
	wire_writer_release(&out);
	file_server_release(&s);
}

Test(homefs, an_append_whose_answer_was_lost_happens_once)
{
	check_repeated_append("old\nother\njob\n", "old\nother\njob\n", 10, true);
	check_repeated_append("old\nother\n", "old\nother\njob\n", 10, false);
	check_repeated_append("old\njob\n", "old\njob\n", 4, false);
	check_repeated_append("old\n", "old\njob\n", 4, false);
	check_repeated_append("job\n", "job\njob\n", 4, false);
	check_repeated_append("", "job\n", 0, true);
}

#define BIT(signo) (UINT64_C(1) << ((signo) - 1))
#define IS_FATAL(...) homefs_signals_are_fatal(&(struct homefs_signals){ __VA_ARGS__ })

static int open_again(int fd)
{
	return open(FD_PATH(fd), O_RDWR | O_CLOEXEC);
}

Test(homefs, an_offered_lock_goes_only_to_its_move_and_outlives_the_offer)
{
	int holder = memfd_create("lock", MFD_CLOEXEC), other = open_again(holder);
	int unrelated = memfd_create("lock", MFD_CLOEXEC), claimed;

	cr_assert_eq(flock(holder, LOCK_EX), 0);
	cr_assert_eq(lock_depot_offer(7, &(struct locked_file){ .fd = holder, .is_flock = true },
				      0),
		     0);
	cr_expect_eq(lock_depot_claim(8, other, true), -ENOENT);
	cr_expect_eq(lock_depot_claim(7, other, false), -ENOENT);
	cr_expect_eq(lock_depot_claim(7, unrelated, true), -ENOENT);
	claimed = lock_depot_claim(7, other, true);
	lock_depot_withdraw(holder);
	close(holder);
	cr_expect_eq(lock_depot_claim(7, other, true), -ENOENT);
	cr_expect_eq(flock(other, LOCK_SH | LOCK_NB), -1);
	close(claimed);
	cr_expect_eq(flock(other, LOCK_SH | LOCK_NB), 0);
}

Test(homefs, an_owed_lock_is_taken_only_if_the_move_pays)
{
	int heir = memfd_create("lock", MFD_CLOEXEC), other = open_again(heir);

	for (int pays = 0; pays < 2; pays++) {
		struct flock found = { .l_type = F_RDLCK };

		cr_assert_eq(lock_depot_reserve(7, heir), 0);
		cr_expect(lock_depot_await(7, other));
		cr_assert_eq(lock_depot_owe(7, heir, &(struct held_lock){ .start = 5, .len = 10 }),
			     0);
		cr_assert_eq(lock_depot_settle(7, pays), 0);
		cr_expect_not(lock_depot_await(0, other));
		cr_assert_eq(fcntl(other, F_OFD_GETLK, &found), 0);
		cr_expect_eq(found.l_type, pays ? F_WRLCK : F_UNLCK);
		cr_expect_eq(found.l_start, pays ? 5 : 0);
	}
}

Test(homefs, only_a_fatal_signal_ends_a_wait)
{
	cr_assert(IS_FATAL(.pending = BIT(SIGKILL)));
	cr_assert(IS_FATAL(.pending = BIT(SIGQUIT) | BIT(SIGCHLD), .caught = BIT(SIGCHLD)));
	cr_assert(!IS_FATAL(.pending = BIT(SIGTERM), .caught = BIT(SIGTERM)));
	cr_assert(!IS_FATAL(.pending = BIT(SIGTERM), .blocked = BIT(SIGTERM)));
	cr_assert(!IS_FATAL(.pending = BIT(SIGSTOP) | BIT(SIGWINCH)));
}

Test(homefs, a_file_that_was_put_back_after_a_reboot_is_the_same)
{
	const struct wire_hattr known = { .mode = S_IFREG, .uid = 7, .size = 10, .mtime = 100 };
	struct wire_hattr found = known;

	cr_assert(homefs_is_successor("var/log/a", &known, &found));
	found.size++;
	found.mtime++;
	cr_assert(homefs_is_successor("tmp/a", &known, &found));
	cr_assert(!homefs_is_successor("var/log/a", &known, &found));
	cr_assert(!homefs_is_successor("tmp/a", &found, &known));
	found.uid++;
	cr_assert(!homefs_is_successor("tmp/a", &known, &found));
}

Test(homefs, a_watch_is_read_from_fdinfo)
{
	struct watch w;

	cr_assert(!watch_parse("ino:\t1057", &w));
	cr_assert(watch_parse("inotify wd:1 ino:1f sdev:800013 mask:100 ignored_mask:0 "
			      "fhandle-bytes:2 fhandle-type:81 f_handle:7e0c",
			      &w));
	cr_assert(w.dev == makedev(8, 0x13) && w.ino == 0x1f && w.handle_type == 0x81);
	cr_assert(w.wd == 1 && w.mask == IN_CREATE);
	cr_assert(w.handle_len == 2 && w.handle[0] == 0x7e && w.handle[1] == 0x0c);
}
