/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <unistd.h>

#include "common/file.h"
#include "migrate/events/hook_exec.h"
#include "migrate/events/hook_queue.h"
#include "tests/lib/tmpdir.h"

static struct tmpdir dir;
static char reason[HOOK_REASON_MAX];

static void start(void)
{
	tmpdir_make(&dir);
	cr_assert_eq(chdir(dir.path), 0);
}

static void finish(void)
{
	tmpdir_remove(&dir);
}

TestSuite(hooks, .init = start, .fini = finish);

static const char *path_of(const char *name)
{
	static char path[128];

	snprintf(path, sizeof(path), "%s/%s", dir.path, name);
	return path;
}

static const char *script(const char *name, const char *text)
{
	cr_assert_eq(file_replace(dir.path, name, text, strlen(text), 0755), 0);
	return path_of(name);
}

static void expect_ignored(const char *name, const char *why)
{
	cr_assert_not(hook_may_run(path_of(name), reason), "%s may run", name);
	cr_assert_not_null(strstr(reason, why), "%s: %s", name, reason);
}

Test(hooks, only_what_root_alone_can_change_may_run)
{
	if (geteuid())
		cr_skip_test("needs root");
	cr_assert(!mkdir("d", 0755) && !rename(script("f", "true"), "d/f"));
	cr_assert(!symlink("d/../d/f", "near") && !symlink(path_of("near"), "far"));
	cr_assert(hook_may_run(path_of("far"), reason), "%s", reason);

	cr_assert_eq(chmod("d/f", 0644), 0);
	expect_ignored("far", "not executable");
	cr_assert_eq(chmod("d/f", 0775), 0);
	expect_ignored("far", "d/f: its group or others can write");
	cr_assert_eq(chown("d/f", 1000, 0), 0);
	expect_ignored("far", "d/f: root does not own");
	cr_assert(!chown("d/f", 0, 0) && !chmod("d/f", 0755) && !chmod("d", 01777));
	expect_ignored("far", "can write to its directory");
	cr_assert_not(hook_path_is_trusted(path_of("d"), S_IFDIR, reason));
	cr_assert_eq(chmod("d", 0757), 0);
	expect_ignored("far", "/d: its group or others can write");
	cr_assert_eq(chown("d", 1000, 0), 0);
	expect_ignored("far", "/d: root does not own");
	cr_assert_eq(lchown("near", 1000, 0), 0);
	expect_ignored("far", "/near: root does not own");

	cr_assert(!symlink("loop", "loop") && !symlink("no", "dangling") && !mkfifo("fifo", 0755));
	expect_ignored("loop", strerror(ELOOP));
	expect_ignored("dangling", strerror(ENOENT));
	expect_ignored("fifo", "not a regular file");
	script("a.dpkg-old", "true");
	expect_ignored("a.dpkg-old", "backup");
}

static void expect_failure(const char *text, unsigned timeout_s, const char *why)
{
	cr_assert_not(hook_exec(script("hook", text), timeout_s, reason));
	cr_assert_not_null(strstr(reason, why), "%s", reason);
}

Test(hooks, a_failure_is_explained_in_one_line)
{
	cr_assert(hook_exec(script("hook", "echo fine"), 600, reason));
	expect_failure("echo a; printf 'b\\033\\n' >&2; exit 3", 600, "a b\\033 (exit status 3)");
	expect_failure("kill -9 $$", 600, "killed by signal 9");
	expect_failure("#!/no/such/shell\n", 600, "its interpreter cannot be executed");
	expect_failure("seq 100000; exit 1", 600, "(exit status 1)");
	expect_failure("trap '' TERM; sleep 600", 1, "time limit of 1 s");
}

static struct hook_queue queue;
static uv_loop_t loop;
static unsigned nr_done;

static void count(void *ctx, const char *hook, const char *why)
{
	(void)ctx;
	nr_done++;
	if (hook)
		snprintf(reason, sizeof(reason), "%s: %s", hook, why);
}

static void start_queue(const char *program)
{
	uv_loop_init(&loop);
	hook_queue_init(&queue, &(struct hook_queue_conf){
					.loop = &loop, .program = program, .node_name = "n" });
}

static void run_queue(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
}

static int enqueue(const char *job, uint32_t uid, const char *command)
{
	struct event_draft d;

	event_begin(&d, EVENT_JOB_START);
	event_add(&d, "command", command);
	return hook_queue_add(&queue, &(struct hook_request){ &d, job, uid, count, NULL });
}

Test(hooks, the_runs_of_a_job_keep_their_order)
{
	start_queue(script(
		"p", "#!/bin/sh\nprintf %s \"$CFS_COMMAND\" >>log; echo failed x \"$(cat log)\""));
	cr_assert(!enqueue("j", 0, "a ") && !enqueue("j", 0, "$(b)") && !enqueue("j", 0, "c"));
	cr_assert_eq(queue.running.nr, 1);
	run_queue();
	cr_assert_str_eq(reason, "x: a $(b)c");
}

Test(hooks, a_user_cannot_pile_up_runs_or_hold_up_others)
{
	char job[16];

	start_queue("/bin/true");
	for (int i = 0; i < HOOK_RUNS_MAX / 2; i++) {
		snprintf(job, sizeof(job), "%d", i);
		cr_assert_eq(enqueue(job, 1000, ""), 0);
	}
	cr_assert_eq(enqueue("more", 1000, ""), -EAGAIN);
	cr_assert_eq(queue.running.nr, HOOK_RUNS_AT_ONCE / 2);
	cr_assert_eq(enqueue("other", 1001, ""), 0);
	cr_assert_eq(queue.running.nr, HOOK_RUNS_AT_ONCE / 2 + 1);
	run_queue();
	cr_assert_eq(nr_done, HOOK_RUNS_MAX / 2 + 1);
	cr_assert_str_eq(reason, "");
}

Test(hooks, a_missing_runner_counts_as_a_failure)
{
	start_queue(path_of("missing"));
	cr_assert_eq(enqueue("j", 0, ""), 0);
	cr_assert_eq(nr_done, 0);
	run_queue();
	cr_assert_not_null(strstr(reason, "cannot start cfs-hooks"));
}
