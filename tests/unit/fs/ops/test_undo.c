/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Undo logs at the primary: seeded random changes and rollbacks, conflicts, and limits. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <string.h>

#include "fs/inode/blocks.h"
#include "fs/ops/content.h"
#include "fs/ops/undo_capture.h"
#include "tests/lib/fs_fixture.h"
#include "tests/lib/fs_random.h"

enum { MARKS = 4, MIB = 1 << 20 };

static struct fs_fixture fx;
static struct wire_undo_tag tag;
static union op_reply rep;

/* fs_fixture_run() would object to the space for undo records, and to freeing orphans. */
static int run(enum msg_type type, void *req, bool by_job)
{
	struct wire_undo_tag *field = (struct wire_undo_tag *)op_needs(type, req).undo;
	struct op_env env = fs_fixture_env(&fx);
	int r;

	if (field && by_job)
		*field = tag;
	fx.scratch.len = 0;
	txn_clear(&fx.txn);
	memset(&rep, 0, sizeof(rep));
	r = op_execute(&env, type, req, &rep, &fx.txn);
	fs_fixture_apply(&fx);
	return r;
}

#define TRY(name, ...) run(MSG_##name, &(struct msg_##name##_req){ __VA_ARGS__ }, true)
#define JOB(name, ...) cr_assert_eq(TRY(name, __VA_ARGS__), 0)
#define OTHER(name, ...) cr_assert_eq(FS_RUN(&fx, name, &rep, __VA_ARGS__), 0)

static int control(uint8_t verb, uint64_t number)
{
	int r;

	do
		r = TRY(undo_control, .log = tag.log, .verb = verb, .number = number);
	while (!r && rep.undo_control.more);
	return r;
}

static void begin_log(void)
{
	tag = (struct wire_undo_tag){ tag.log + 1, 1 };
	cr_assert_eq(control(UNDO_OPEN, 0), 0);
}

static void set_up(void)
{
	fs_fixture_init(&fx, 256 << 20);
	fs_fixture_store_only(&fx);
	fx.level = UNDO_LEVEL;
	begin_log();
}

static size_t count_keys(const struct meta_key *from, enum view_span span)
{
	VIEW_SCAN(s, store_view(fx.store), from, span);
	size_t n = 0;

	while (view_next(&s))
		n++;
	return n;
}

static size_t log_keys(void)
{
	return count_keys(KEY_UNDO(tag.log, 0), VIEW_SAME_NUMBER);
}

static void end_log(void)
{
	cr_assert_eq(control(UNDO_REMOVE, 0), 0);
	cr_assert_leq(log_keys(), 1);
	cr_assert_eq(count_keys(KEY_CLAIM(0), VIEW_SAME_KIND), 0);
	cr_assert_eq(count_keys(KEY_ORPHAN(0), VIEW_SAME_KIND), 0);
	fs_fixture_check_keys(&fx);
}

static void tear_down(void)
{
	end_log();
	fs_fixture_release(&fx);
}

TestSuite(undo, .init = set_up, .fini = tear_down);

/* These two return the inode in conflict, or 0. */
static uint64_t check_log(uint64_t mark)
{
	struct msg_undo_check_rep check = { .more = true };

	while (check.more)
		cr_assert_eq(FS_RUN(&fx, undo_check, &check, .log = tag.log, .mark = mark,
				    .cursor = check.cursor),
			     0);
	return check.conflict;
}

static uint64_t roll_back(uint64_t mark)
{
	struct msg_undo_revert_rep step = { .more = true };
	const uint64_t conflict = check_log(mark);

	cr_assert_eq(control(UNDO_FENCE, mark), 0);
	cr_assert_eq(check_log(mark), conflict, "the check before the fence has another result");
	while (step.more && !conflict)
		cr_assert_eq(FS_RUN(&fx, undo_revert, &step, .log = tag.log, .mark = mark,
				    .cursor = step.cursor),
			     0);
	return conflict | step.conflict;
}

static void mix(uint64_t *sum, const void *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		/* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): bytes of initialized numbers */
		*sum = (*sum ^ ((const uint8_t *)p)[i]) * 0x100000001b3;
}

static void mix_inode(uint64_t *sum, const struct inode *in)
{
	const uint64_t fields[] = { in->ino,
				    in->mode,
				    in->nlink,
				    in->uid,
				    in->gid,
				    in->size,
				    in->atime,
				    in->mtime,
				    inode_is_dir(in) ? in->parent : 0 /* of others only a hint */ };
	struct op_env env = fs_fixture_env(&fx);
	static const uint8_t zeros[BLOCK_SIZE];

	mix(sum, fields, sizeof(fields));
	for (uint64_t off = 0;
	     S_ISREG(in->mode) && off < in->size && !blocks_seek(env.view, in, off, false, &off);
	     off += BLOCK_SIZE) {
		uint8_t block[BLOCK_SIZE] = { 0 };

		cr_assert_eq(content_read(&env, in, block,
					  in->size - off < BLOCK_SIZE ? in->size - off : BLOCK_SIZE,
					  off),
			     0);
		if (!memcmp(block, zeros, BLOCK_SIZE))
			continue;
		mix(sum, &off, sizeof(off));
		mix(sum, block, BLOCK_SIZE);
	}
}

/* A checksum of all that a rollback restores. */
static uint64_t state(void)
{
	VIEW_SCAN(s, store_view(fx.store), KEY_DENTRY(0, ""), VIEW_TO_END);
	uint64_t sum = 0;
	struct inode in;

	while (view_next(&s)) {
		char kind = *(const char *)s.at.key;

		if (!strchr("DITX", kind) || inode_load(s.view, s.number, &in) < 0 || !in.nlink)
			continue;
		mix(&sum, s.at.key, s.at.klen);
		if (kind == META_INODE)
			mix_inode(&sum, &in);
		else
			mix(&sum, s.at.val, s.at.vlen);
	}
	return sum;
}

static void change_at_random(struct fs_random *g, bool by_job)
{
	for (int i = 0; i < 150; i++) {
		union op_request req;
		enum msg_type type = fs_random_request(g, &req);

		fs_random_note(g, type, run(type, &req, by_job), &rep);
	}
}

/* CFS_OP_SEEDS=N runs more of them. */
Test(undo, random_changes_are_reverted)
{
	const char *more = getenv("CFS_OP_SEEDS");
	struct fs_random g = { 0 };
	unsigned nr_changed = 0;

	for (uint64_t seed = 1; seed <= (more ? strtoull(more, NULL, 10) : 50); seed++) {
		uint64_t states[MARKS + 1], target = 1 + seed % MARKS;

		tear_down();
		set_up();
		g = (struct fs_random){ .state = seed };
		change_at_random(&g, false);
		for (tag.mark = 1; tag.mark <= MARKS; tag.mark++) {
			states[tag.mark] = state();
			change_at_random(&g, true);
			if (tag.mark <= target && fs_random_below(&g, 2))
				cr_assert_eq(control(UNDO_FORGET, tag.mark), 0);
		}
		nr_changed += state() != states[target];
		cr_assert_eq(roll_back(target), 0, "seed %lu", seed);
		cr_assert_eq(state(), states[target], "seed %lu", seed);
		fs_fixture_check_standby(&fx);
	}
	cr_assert_gt(nr_changed, 40);
}

static uint64_t make_file(const char *name, uint64_t mib)
{
	static char bytes[MIB];
	uint64_t ino;

	OTHER(create, .parent = INODE_ROOT, .entry = name, .mode = 0600);
	ino = rep.create.attr.ino;
	OTHER(write, .ino = ino, .data = { "secret", 6 });
	for (uint64_t i = 0; i < mib; i++)
		OTHER(write, .ino = ino, .off = i * MIB,
		      .data = { memset(bytes, (int)i + 1, MIB), MIB });
	return ino;
}

static void expect_conflict(const char *path)
{
	uint64_t before = state(), ino = roll_back(1);

	OTHER(undo_path, .log = tag.log, .ino = ino);
	cr_assert_str_eq(rep.undo_path.path, path);
	cr_assert_eq(state(), before);
}

Test(undo, a_write_between_the_jobs_is_a_conflict)
{
	uint64_t ino = make_file("f", 0);

	JOB(write, .ino = ino, .data = { "a", 1 });
	OTHER(write, .ino = ino, .data = { "b", 1 });
	JOB(write, .ino = ino, .data = { "c", 1 });
	expect_conflict("f");
}

Test(undo, set_user_id_does_not_return_to_other_contents)
{
	uint64_t ino = make_file("f", 0), mtime;

	OTHER(setattr, .ino = ino, .valid = SETATTR_MODE, .mode = 04777);
	JOB(write, .ino = ino, .flags = WRITE_KILL_PRIV, .data = { "a", 1 });
	mtime = rep.write.attr.mtime;
	OTHER(write, .ino = ino, .off = 1, .data = { "b", 1 });
	OTHER(setattr, .ino = ino, .valid = SETATTR_MTIME, .mtime = mtime);
	expect_conflict("f");
}

Test(undo, the_mode_returns_before_the_contents)
{
	uint64_t ino = make_file("f", 0);

	JOB(write, .ino = ino, .data = { "public", 6 });
	JOB(setattr, .ino = ino, .valid = SETATTR_MODE, .mode = 0644);
	cr_assert_eq(control(UNDO_FENCE, 1), 0);
	OTHER(undo_revert, .log = tag.log, .mark = 1, .cursor = ino);
	cr_assert_eq(rep.undo_revert.attr.mode, S_IFREG | 0600);
}

Test(undo, a_name_that_is_taken_again_is_a_conflict)
{
	make_file("f", 0);
	JOB(unlink, .parent = INODE_ROOT, .entry = "f");
	JOB(create, .parent = INODE_ROOT, .entry = "later");
	make_file("f", 0);
	expect_conflict("f");
}

Test(undo, a_file_in_the_jobs_new_directory_is_a_conflict)
{
	JOB(mknod, .parent = INODE_ROOT, .entry = "d", .mode = S_IFDIR | 0777);
	const uint64_t dir = rep.mknod.attr.ino;

	JOB(mknod, .parent = dir, .entry = "a", .mode = S_IFDIR | 0777);
	cr_assert_eq(check_log(1), 0);
	OTHER(create, .parent = dir, .entry = "f");
	JOB(create, .parent = dir, .entry = "later");
	cr_assert_eq(check_log(1), dir, "only the rollback would find the conflict");
	expect_conflict("d");
}

Test(undo, pages_of_uncertain_origin_are_a_conflict)
{
	uint64_t ino = make_file("f", 0);

	JOB(write, .ino = ino, .data = { "a", 1 });
	tag.is_uncertain = true;
	JOB(write, .ino = ino, .flags = WRITE_PAGES, .data = { "b", 1 });
	expect_conflict("f");
}

Test(undo, other_names_of_a_directory_stay)
{
	uint64_t ino;

	JOB(mknod, .parent = INODE_ROOT, .entry = "job", .mode = S_IFDIR);
	ino = make_file("other", 0);
	cr_assert_eq(roll_back(1), 0);
	OTHER(lookup, .parent = INODE_ROOT, .entry = "other");
	cr_assert_eq(rep.lookup.attr.ino, ino);
	cr_assert_eq(count_keys(KEY_DENTRY(0, ""), VIEW_SAME_KIND), 1);
}

Test(undo, a_removed_file_stays_until_its_mark_is_forgotten)
{
	uint64_t ino = make_file("f", 0);

	JOB(unlink, .parent = INODE_ROOT, .entry = "f");
	cr_assert_eq(fs_fixture_reap(&fx, ino), -ENOENT);
	cr_assert_eq(control(UNDO_FORGET, 1), 0);
	OTHER(getattr, .ino = ino);
	cr_assert_eq(control(UNDO_FORGET, 2), 0);
	cr_assert_eq(TRY(getattr, .ino = ino), -ESTALE);
	cr_assert_eq(control(UNDO_FENCE, 1), -ERANGE);
}

Test(undo, only_a_fence_outlives_the_log)
{
	end_log();
	JOB(create, .parent = INODE_ROOT, .entry = "f");
	cr_assert_eq(log_keys(), 0);
	begin_log();
	cr_assert_eq(roll_back(1), 0);
	end_log();
	cr_assert_eq(TRY(unlink, .parent = INODE_ROOT, .entry = "f"), UNDO_FENCED);
	cr_assert_eq(control(UNDO_OPEN, 0), UNDO_FENCED);
	cr_assert_eq(control(UNDO_REGISTER, 2), UNDO_FENCED);
}

Test(undo, appends_share_one_record)
{
	uint64_t ino = make_file("f", 0);

	for (int i = 0; i < 100; i++)
		JOB(write, .ino = ino, .flags = WRITE_APPEND, .data = { "line\n", 5 });
	cr_assert_eq(log_keys(), 2);
}

Test(undo, a_large_sparse_file_is_truncated_in_few_steps)
{
	uint64_t ino = make_file("f", 5), before;
	int steps = 0;

	OTHER(setattr, .ino = ino, .valid = SETATTR_SIZE, .size = UINT64_C(1) << 40);
	before = state();
	cr_assert_eq(TRY(fallocate, .ino = ino, .mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
			 .len = 5 << 20),
		     UNDO_TOO_LARGE);
	do
		JOB(setattr, .ino = ino, .valid = SETATTR_SIZE, .size = 3);
	while (++steps < 40 && rep.setattr.attr.size > 3);
	cr_assert_eq(rep.setattr.attr.size, 3);
	cr_assert_eq(roll_back(1), 0);
	cr_assert_eq(state(), before);
}

Test(undo, a_full_log_refuses_before_anything_is_lost)
{
	uint64_t ino = make_file("f", 3), before = state();
	static const char zeros[2 << 20];
	struct undo_header log;

	cr_assert_eq(undo_header_load(store_view(fx.store), tag.log, &log), 0);
	log.bytes = UNDO_BYTES_MAX - sizeof(zeros);
	txn_clear(&fx.txn);
	undo_header_save(&fx.txn, &log);
	fs_fixture_apply(&fx);
	cr_assert_eq(TRY(setattr, .ino = ino, .valid = SETATTR_SIZE), UNDO_FULL);
	cr_assert_eq(TRY(write, .ino = ino, .data = { zeros, sizeof(zeros) }), UNDO_FULL);
	cr_assert_eq(state(), before);
}
