/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/control.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/local/cpid.h"
#include "tests/lib/procfs_world.h"
#include "wire/errors.h"

static struct world w;
static struct procfs fs;
static uint32_t lives_on; /* the one process */
static int answer;	  /* of proc_control */
static bool leaves;	  /* just before it is asked for the first time */
static unsigned asked;
static char verb[300], argument[300];
static uint32_t uid;

static void handle_where(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct msg_proc_where_rep rep = { .node = lives_on, .pid = 7 };

	(void)ctx;
	(void)conn;
	(void)msg;
	rpc_reply(rq, lives_on ? 0 : -ESRCH, &rep);
}

static void handle_control(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_proc_control_req *m = msg;

	(void)conn;
	asked++;
	if (leaves) {
		leaves = false;
		lives_on = 2;
	}
	snprintf(verb, sizeof(verb), "%s", m->verb);
	snprintf(argument, sizeof(argument), "%s", m->argument);
	uid = m->uid;
	rpc_reply(rq, (uintptr_t)ctx == lives_on ? answer : -ESRCH, NULL);
}

static void setup(void)
{
	world_init(&w, 3, 0);
	w.config.nodes[2].state = NODE_DOWN;
	for (uintptr_t id = 1; id <= 3; id++) {
		rpc_handle(w.nodes[id].rpc, MSG_proc_where, handle_where, (void *)id);
		rpc_handle(w.nodes[id].rpc, MSG_proc_control, handle_control, (void *)id);
	}
	fs.host = &w.host;
	fs.proc_fd = open("/proc", O_PATH | O_CLOEXEC);
	fs.sandboxes = sandboxes_new(&w.host, fs.proc_fd);
	cr_assert_eq(remote_new(&w.host, &fs.remote), 0);
	cr_assert_eq(nodes_new(&w.host, fs.remote, &fs.nodes), 0);
	cr_assert_eq(locator_new(&w.host, fs.remote, fs.nodes, &fs.locator), 0);
	cr_assert_eq(scans_new(&w.host, fs.remote, fs.nodes, -1, &fs.scans), 0);
	lives_on = 1;
}

static void teardown(void)
{
	world_disconnect(&w);
	remote_free(fs.remote);
	scans_free(fs.scans);
	locator_free(fs.locator);
	nodes_free(fs.nodes);
	failures_release(&fs.failures);
	sandboxes_free(fs.sandboxes);
	close(fs.proc_fd);
	cr_assert_eq(world_release(&w), 0);
}

TestSuite(control, .init = setup, .fini = teardown);

Test(control, what_goto_takes)
{
	static const struct {
		const char *text, *target;
		int status;
	} cases[] = {
		{ "node2\n", "node2", 0 },	{ "node2", "node2", 0 },	{ "  node2 \n", "node2", 0 },
		{ "2\n", "node2", 0 },		{ "home\n", "home", 0 },	{ "", NULL, -EINVAL },
		{ "\n", NULL, -EINVAL },	{ "node9\n", NULL, -EINVAL },	{ "9\n", NULL, -EINVAL },
		{ "node2 x\n", NULL, -EINVAL }, { "node2\nx", NULL, -EINVAL },	{ "node", NULL, -EINVAL },
		{ "-1\n", NULL, -EINVAL },	{ "0\n", NULL, -EINVAL },	{ "4294967298\n", NULL, -EINVAL },
		{ "node3\n", NULL, -EHOSTUNREACH }, { "NODE2.example.org\r\n", "node2", 0 }, { "Home\r\n", "home", 0 },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		char target[CONFIG_NAME_MAX] = "untouched";

		cr_expect_eq(control_parse_goto(&w.config, cases[i].text, strlen(cases[i].text), target), cases[i].status,
			     "%s", cases[i].text);
		cr_expect_str_eq(target, cases[i].target ? cases[i].target : "untouched");
	}
}

Test(control, what_signal_takes)
{
	static const struct {
		const char *text, *number;
	} cases[] = {
		{ "15\n", "15" }, { "TERM", "15" }, { "SIGTERM\n", "15" }, { "sigkill", "9" },	{ " hup \n", "1" }, { "0", "0" },
		{ "64", "64" },	  { "65", NULL },    { "-9", NULL },	     { "SIG", NULL },	{ "", NULL },	     { "TERM HUP", NULL },
		{ "TERMINATE", NULL },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		char number[CONFIG_NAME_MAX] = "untouched";

		cr_expect_eq(control_parse_signal(cases[i].text, strlen(cases[i].text), number), cases[i].number ? 0 : -EINVAL, "%s",
			     cases[i].text);
		cr_expect_str_eq(number, cases[i].number ? cases[i].number : "untouched");
	}
}

Test(control, what_nice_takes)
{
	static const struct {
		const char *text, *number;
	} cases[] = {
		{ "5\n", "5" },	    { "-3", "-3" },	 { "0", "0" },	  { "99", "19" },   { "-2147483648", "-20" },
		{ "", NULL },	    { "\n", NULL },	 { "5 6", NULL }, { "low", NULL }, { "5x", NULL },
		{ "123456789012345678901234", "19" }, { " +5\r\n", "5" }, { "--5", NULL },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		char number[CONFIG_NAME_MAX] = "untouched";

		cr_expect_eq(control_parse_nice(cases[i].text, strlen(cases[i].text), number), cases[i].number ? 0 : -EINVAL, "%s",
			     cases[i].text);
		cr_expect_str_eq(number, cases[i].number ? cases[i].number : "untouched");
	}
}

struct outcome {
	int done, status;
};

static void done(void *ctx, int status)
{
	struct outcome *o = ctx;

	o->done++;
	o->status = status;
}

static int write_to(enum tree_id id, const char *text)
{
	struct tree_node node = { .id = id, .cpid = cpid_make(CPID_BITS_ALL, 1, 7) };
	struct outcome o = { 0 };
	struct control *c;

	control_write(&fs, &node, &(struct fuse_ctx){ 1000, 1000, getpid() }, text, strlen(text), done, &o, &c);
	world_run(&w, &o.done, 60000);
	cr_assert_eq(o.done, 1);
	return o.status;
}

Test(control, goes_to_the_node_where_it_is)
{
	cr_assert_eq(write_to(TREE_GOTO, "node2\n"), 0);
	cr_assert_eq(asked, 1u);
	cr_assert_str_eq(verb, "goto");
	cr_assert_str_eq(argument, "node2");
	cr_assert_eq(uid, 1000u);
}

Test(control, follows_one_that_has_just_left)
{
	leaves = true;
	cr_assert_eq(write_to(TREE_GOTO, "home"), 0);
	cr_assert_eq(asked, 2u);
}

static void back(uv_timer_t *timer)
{
	(void)timer;
	if (asked)
		answer = 0;
}

/* It is stopped for a move: what was sent now would not go along. */
Test(control, a_signal_waits_for_the_end_of_a_move)
{
	static uv_timer_t timer;

	answer = -EAGAIN;
	uv_timer_init(&w.loop, &timer);
	uv_timer_start(&timer, back, 50, 50);
	cr_assert_eq(write_to(TREE_SIGNAL, "TERM\n"), 0);
	cr_assert_gt(asked, 1u);
	cr_assert_str_eq(verb, "signal");
	cr_assert_str_eq(argument, "15");
	uv_close((uv_handle_t *)&timer, NULL);
}

Test(control, tells_why_not)
{
	static const int errors[] = { -EPERM, -EBUSY, -EOPNOTSUPP, -ETIMEDOUT, -EHOSTUNREACH };

	for (size_t i = 0; i < sizeof(errors) / sizeof(*errors); i++) {
		answer = errors[i];
		cr_expect_eq(write_to(TREE_GOTO, "node2\n"), errors[i]);
	}
	asked = 0;
	cr_assert_eq(write_to(TREE_GOTO, "nowhere\n"), -EINVAL);
	cr_assert_eq(write_to(TREE_GOTO, "node3\n"), -EHOSTUNREACH);
	cr_assert_eq(write_to(TREE_WHERE, "node2\n"), -EACCES);
	cr_assert_eq(asked, 0u);
	lives_on = 0;
	cr_assert_eq(write_to(TREE_GOTO, "node2\n"), -ESRCH);
}

static void handle_explained(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx;
	(void)conn;
	(void)msg;
	rpc_reply(rq, 0, &(struct msg_proc_control_explained_rep){ wire_status_from_errno(-EOPNOTSUPP), "device a\ndevice b\n" });
}

/* Without that handler, the node is like one of an earlier release. */
Test(control, records_the_reason_that_the_node_gives_or_its_own)
{
	answer = -EOPNOTSUPP;
	cr_assert_eq(write_to(TREE_GOTO, "node2\n"), -EOPNOTSUPP);
	cr_assert_str_eq(fs.failures.v[0]->reason, "\"node2\": the process cannot move; its file cantmove says why");
	rpc_handle(w.nodes[1].rpc, MSG_proc_control_explained, handle_explained, NULL);
	cr_assert_eq(write_to(TREE_GOTO, "node2\n"), -EOPNOTSUPP);
	cr_assert_str_eq(fs.failures.v[0]->reason, "\"node2\": device a; device b");
	cr_assert(asked == 1 && fs.failures.nr == 1 && fs.failures.v[0]->uid == 1000);
}

Test(control, a_writer_that_does_not_wait)
{
	struct tree_node node = { .id = TREE_GOTO, .cpid = cpid_make(CPID_BITS_ALL, 1, 7) };
	struct outcome o = { 0 };
	struct control *c;

	control_write(&fs, &node, &(struct fuse_ctx){ 0, 0, getpid() }, "node2", 5, done, &o, &c);
	cr_assert_not_null(c);
	control_abandon(c);
	while (!asked)
		uv_run(&w.loop, UV_RUN_ONCE);
	world_run(&w, &o.done, 100);
	cr_assert_eq(o.done, 0);
}

/* ---- who serves a filesystem ---- */

static struct msg_fs_want_req wish;

static void handle_want(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx;
	(void)conn;
	wish = *(const struct msg_fs_want_req *)msg;
	rpc_reply(rq, answer, NULL);
}

Test(control, a_filesystem_gets_another_server)
{
	rpc_handle(w.nodes[1].rpc, MSG_fs_want, handle_want, NULL);
	cr_assert_eq(write_to(TREE_FS_SERVER, "node2\n"), 0);
	cr_assert(wish.fs == cpid_make(CPID_BITS_ALL, 1, 7) && wish.node == 2 && wish.wait, "the number of the row");
	answer = -ECANCELED;
	cr_assert_eq(write_to(TREE_FS_SERVER, "node1\n"), -ECANCELED);
	wish.node = 0;
	cr_assert_eq(write_to(TREE_FS_SERVER, "node3\n"), -EHOSTDOWN);
	cr_assert_eq(write_to(TREE_FS_SERVER, "home\n"), -EINVAL);
	cr_assert_eq(write_to(TREE_FS_SERVER, "node9\n"), -EINVAL);
	cr_assert_eq(wish.node, 0u, "nobody was asked");
	cr_assert_eq(write_to(TREE_FS_STATUS, "node1\n"), -EACCES);
}
