/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Two directories stand for the root of a job's home and for its layers; give_back() asks home_answer() without a wire between them. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/nsec.h"
#include "migrate/files/give_back.h"
#include "migrate/process/rights.h"
#include "tests/lib/tmpdir.h"
#include "tests/lib/emulated.h"

static struct wire_pfile file(const char *path, uint32_t mode, uint64_t version)
{
	return (struct wire_pfile){ .path = path, .link = "", .mode = mode, .ino = 7, .nlink = 1, .ctime = version };
}

Test(private, what_comes_back)
{
	const struct wire_pfile no = { 0 }, a = file("tmp/x", S_IFREG, 1), b = file("tmp/x", S_IFREG, 2), c = file("tmp/x", S_IFREG, 3),
				dir = file("tmp/x", S_IFDIR, 1), hers = { .mode = S_IFDIR, .uid = 5 };
	const struct {
		const struct wire_pfile *base, *now, *home;
		enum put_back how;
	} cases[] = {
		{ &no, &a, &no, PUT_NEW },	 { &no, &a, &a, PUT_NOTHING },	   { &no, &a, &b, PUT_BESIDE },	  { &a, &b, &a, PUT_REPLACE },
		{ &a, &b, &b, PUT_APPEND },	 { &a, &b, &c, PUT_BESIDE },	   { &a, &b, &no, PUT_NEW },	  { &a, &no, &a, PUT_REMOVE },
		{ &a, &no, &b, PUT_NOTHING },	 { &a, &no, &no, PUT_NOTHING },	   { &no, &no, &a, PUT_NOTHING }, { &no, &dir, &a, PUT_BESIDE },
		{ &dir, &no, &dir, PUT_REMOVE }, { &no, &dir, &dir, PUT_NOTHING }, { &a, &dir, &a, PUT_BESIDE },  { &no, &dir, &hers, PUT_BESIDE },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_expect_eq(put_back_of(cases[i].base, cases[i].now, cases[i].home, cases[i].now == cases[i].home ? LIKE_EQUAL : LIKE_OTHER),
			     cases[i].how, "case %zu", i);
	cr_expect_eq(put_back_of(&a, &b, &c, LIKE_BEGINNING), PUT_APPEND);
	cr_expect_eq(put_back_of(&no, &b, &c, LIKE_BEGINNING), PUT_BESIDE);
}

Test(private, what_was_removed)
{
	struct wire_pfile layers[] = { file("tmp", S_IFDIR, 0),		 file("tmp/anew", S_IFDIR, 0), file("tmp/anew/sub", S_IFDIR, 0),
				       file("tmp/whiteout", S_IFCHR, 0), file("tmp/file", S_IFREG, 0) };
	const struct {
		struct wire_pfile base;
		enum removal when;
	} cases[] = {
		{ file("tmp/only-seen", S_IFREG, 0), REMOVED_NOT },   { file("tmp/file", S_IFLNK, 0), REMOVED_NOT },
		{ file("tmp/whiteout", S_IFDIR, 0), REMOVED_LAST },   { file("tmp/whiteout/a/b", S_IFREG, 0), REMOVED_LAST },
		{ file("tmp/anew", S_IFDIR, 0), REMOVED_NOT },	      { file("tmp/anew", S_IFREG, 0), REMOVED_FIRST },
		{ file("tmp/anew/sub/x", S_IFREG, 0), REMOVED_NOT }, { file("tmp/file/x", S_IFREG, 0), REMOVED_FIRST },
		{ { .path = "tmp/taken", .mode = S_IFREG, .mark = 1 }, REMOVED_LAST },
	};
	_cleanup_files_ struct private_file *now = NULL;

	for (size_t i = 0; i < sizeof(layers) / sizeof(layers[0]); i++)
		cr_assert_eq(private_set(&now, &layers[i]), 0);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		cr_expect_eq(removal_of(now, &cases[i].base), cases[i].when, "case %zu", i);
}

Test(private, names_lead_nowhere_else)
{
	static const char *const good[] = { "tmp", "tmp/a", "dev/shm/a/b", "tmp/..a/.b/...", "home/eva" },
				 *const bad[] = { "", "tmp/", "/tmp/a", "etc/passwd", "tmp/../etc/passwd", "tmp/a/..", "tmp//a", "tmp/./a", "tmpx/a",
						  "dev/sda", "tmp/a/" };

	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		cr_expect_geq(private_dir_of(good[i]), 0, "%s", good[i]);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		cr_expect_eq(private_dir_of(bad[i]), -EINVAL, "%s", bad[i]);
}

/* ---- there and back ---- */

static struct {
	struct tmpdir dir;
	struct rights user;
	struct home home;
	int layers, nr_calls, lose_call;
	struct private_base base;
	char said[4096];
	const char *before_second_call; /* a command */
} w;

#define SH(where, script) cr_assert_eq(system("set -e; cd " where "; " script), 0, "in " where ": %s", script)
#define AT_HOME(script) SH("home/tmp", script)
#define IN_JOB(script) SH("layers/tmp", script)

static void setup(void)
{
	tmpdir_make(&w.dir);
	cr_assert_eq(chdir(w.dir.path), 0);
	umask(022);
	SH(".", "mkdir -p home/tmp home/etc layers keep; chmod 1777 home/tmp");
	w.home = (struct home){ .root = open("home", O_PATH), .spool = SPOOL_NONE };
	w.layers = open("layers", O_PATH);
	w.user = (struct rights){ .uid = getuid(), .gid = getgid() };
	w.base.fd = -1;
}

static void teardown(void)
{
	private_base_release(&w.base);
	home_release(&w.home);
	SH(".", "chmod -R u+rwX .");
	tmpdir_remove(&w.dir);
}

TestSuite(merge, .init = setup, .fini = teardown);

/* The job leaves with all that home has. */
static void leave(void)
{
	_cleanup_files_ struct private_file *files = NULL;
	_cleanup_close_ int archive = memfd_create("archive", 0);

	cr_assert_eq(private_read_layers(w.home.root, &files), 0);
	private_sort(&files);
	cr_assert_eq(private_pack(w.home.root, files, archive), 0);
	cr_assert_eq(private_unpack(w.layers, archive, 07777), 0);
	cr_assert_eq(private_base_write(w.layers, &(struct wire_origin){ .within = "", .uid = w.user.uid, .gid = w.user.gid }, files), 0);
	cr_assert_eq(private_base_open(w.layers, &w.base), 0);
}

struct question {
	enum msg_type type;
	const void *req;
	struct wire_reader *data;
};

/* With a connection home loses its spool, and is asked again. */
static int answer(void *ctx)
{
	struct question *q = ctx;

	if (w.nr_calls == 1 && w.before_second_call)
		cr_assert_eq(system(w.before_second_call), 0);
	if (++w.nr_calls == w.lose_call) {
		home_answer(&w.home, q->type, q->req, q->data);
		spool_release(&w.home.spool);
	}
	return home_answer(&w.home, q->type, q->req, q->data);
}

static int call(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data)
{
	struct question q = { type, req, ret_data };

	(void)ctx;
	return w.user.uid == getuid() ? answer(&q) : rights_use(&w.user, answer, &q);
}

static const char *come_back(const char *keep)
{
	const struct give_back_conf conf = {
		.layers = w.layers, .base = &w.base, .call = call, .keep = keep, .node = "node2", .say = fmemopen(w.said, sizeof(w.said), "w+"),
	};

	w.nr_calls = 0;
	cr_assert_eq(give_back(&conf), 0);
	fclose(conf.say);
	return w.said;
}

Test(merge, files_travel_as_they_are_and_unchanged_ones_do_not_come_back)
{
	if (getuid())
		cr_skip_test("needs root");
	AT_HOME("mkdir -m 750 d; echo a >d/a; ln d/a b; ln -s d/a l; mkfifo p; truncate -s 1T holes; echo end >>holes; touch empty");
	leave();
	SH(".", "list() { cd $1; find tmp -type d -printf '%p %m\\n' -o -printf '%p %y %m %n %s %T@ %l\\n' | sort; }; "
		"test \"$(list home)\" = \"$(list layers)\"");
	IN_JOB("test b -ef d/a; test $(cat l) = a; test $(tail -c 4 holes) = end");
	cr_expect_str_eq(come_back("keep"), "");
	cr_expect_eq(w.nr_calls, 0);
}

/* Before Linux 6.13, a second change within the tick would get the same time. */
Test(merge, a_file_is_copied_only_after_the_tick_of_its_last_change)
{
	_cleanup_close_ int fd = open("home/tmp/f", O_WRONLY | O_CREAT, 0644), archive = memfd_create("archive", 0);
	struct stat st;

	for (int i = 0; i < 10; i++) {
		_cleanup_files_ struct private_file *files = NULL;

		cr_assert(write(fd, "x", 1) == 1 && !fstat(fd, &st));
		cr_assert(!private_read_layers(w.home.root, &files) && !private_pack(w.home.root, files, archive));
		cr_assert_gt(clock_ns(CLOCK_REALTIME_COARSE), nsec_of(st.st_ctim), "round %d", i);
	}
}

Test(merge, changes_come_back)
{
	AT_HOME("mkdir gone to-file; for f in same-date log gone/f to-file/f to-dir; do echo 1 >$f; done; stat -c %i log >../ino");
	leave();
	IN_JOB("echo 2 >x; touch -r same-date x; mv x same-date; echo 2 >>log; rm -r gone to-file to-dir; echo 2 >to-file; mkdir to-dir; "
	       "echo 2 >to-dir/f; chmod 4755 to-dir/f; chmod 555 to-dir; ln -s log l");
	cr_expect_str_eq(come_back("keep"), "/tmp/to-dir/f is copied back without its set-ID bits, ACLs and extended attributes: set them again\n");
	AT_HOME("diff -r . ../../layers/tmp; test $(stat -c %i log) = $(cat ../ino); test $(stat --printf %a to-dir to-dir/f) = 555755");
	cr_expect_str_eq(come_back("keep"), "");
	cr_expect_eq(w.nr_calls, 0, "the second time there is nothing to do");
}

Test(merge, no_version_is_lost)
{
	AT_HOME("echo 1 >f; echo 1 >removed; echo earlier >f.cfs");
	leave();
	IN_JOB("echo j >f; rm removed");
	AT_HOME("touch -r f ../date; echo h >f; touch -r ../date f; echo h >>removed");
	cr_expect_str_eq(come_back(NULL), "");
	AT_HOME("test ! -e f.cfs.2");
	cr_expect_str_eq(come_back("keep"), "/tmp/f was changed on the home node too: the process's version is saved as /tmp/f.cfs.2\n");
	AT_HOME("test \"$(echo $(cat f f.cfs f.cfs.2 removed))\" = 'h earlier j 1 h'");
}

Test(merge, a_connection_may_break_at_any_call)
{
	AT_HOME("echo 1 >f");
	leave();
	for (w.lose_call = 1; w.lose_call <= 4; w.lose_call++) {
		IN_JOB("head -c 600k /dev/urandom >f");
		cr_expect_str_eq(come_back("keep"), "");
		cr_expect_geq(w.nr_calls, w.lose_call);
		AT_HOME("diff -r . ../../layers/tmp");
	}
}

Test(merge, no_acl_is_inherited_on_the_way)
{
	skip_if_emulated("real user ids");

	AT_HOME("mkdir d; echo secret >d/f; chmod 640 d/f; setfacl -d -m u:1234:rwx d");
	leave();
	IN_JOB("getfacl -n d | grep -q 1234; ! getfacl -n d/f | grep 1234");
}

Test(merge, a_path_that_is_too_long_costs_no_other_file)
{
	leave();
	IN_JOB("echo 1 >result; mkdir d; for i in $(seq 20); do mkdir y; mv d y/$(printf %0250d 0); mv y d; done");
	cr_expect(strstr(come_back("keep"), "are not copied back"));
	AT_HOME("test -s result; rm -r d ../../layers/tmp/d");
}

Test(merge, no_link_is_followed)
{
	AT_HOME("mkdir d");
	leave();
	IN_JOB("echo stolen >d/passwd");
	AT_HOME("rmdir d; ln -s ../etc d");
	cr_expect(strstr(come_back("keep"), "/tmp/d.cfs"));
	AT_HOME("test ! -e ../etc/passwd; test -s d.cfs/passwd");
}

Test(merge, with_the_rights_of_its_user)
{
	if (getuid())
		cr_skip_test("needs root");
	w.user = (struct rights){ .uid = 65534, .gid = 65534 };
	AT_HOME("mkdir roots; for f in roots/closed roots/open open secret own; do echo 1 >$f; done; chmod 666 open roots/open; chmod 600 secret; "
		"chown 65534 own");
	leave();
	IN_JOB("for f in roots/* open; do echo 2 >$f; done; mv secret leaked; mv own roots/own");
	cr_expect(strstr(come_back("keep"), "/tmp/roots/closed is not copied back to the home node: Permission denied\n"), "%s", w.said);
	cr_expect(strstr(w.said, "are kept on node2 in keep/cfs-kept-"));
	AT_HOME("test \"$(echo $(cat roots/* open own))\" = '1 2 2 1'; test $(stat -c %u open) = 0; test ! -e leaked");
	SH("keep/*", "test $(cat tmp/roots/closed) = 2; test $(stat --printf %u:%a, . tmp/leaked) = 65534:700,0:600,");
}
