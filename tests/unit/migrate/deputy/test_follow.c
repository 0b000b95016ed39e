/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Following a job on a mock node that answers every request at once, as the test tells it to. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "cluster/client/doors.h"
#include "migrate/job/chan.h"
#include "migrate/deputy/follow.h"
#include "tests/unit/wire/rpc/rpc_fixture.h"

enum { WATCH_MS = 500, FEW_REQUESTS = 30 };

/* Static, because a follower lives as long as its program. */
static struct {
	struct net net;
	struct config_node node;
	struct config config;
	const struct config *slot;
	struct follow *follow;
	struct msg_job_read_rep news;
	int write_status;
	unsigned nr_reads, nr_unread, nr_writes, nr_said;
} t;

static void on_read(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_read_req *req = msg;

	(void)ctx;
	(void)conn;
	t.nr_reads++;
	t.nr_unread += req->out_off == JOB_UNREAD;
	rpc_reply(rq, 0, &t.news);
}

static void on_write(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx;
	(void)conn;
	(void)msg;
	t.nr_writes++;
	rpc_reply(rq, t.write_status, &(struct msg_job_write_rep){ 0 });
}

static void say(void *ctx, const char *text)
{
	(void)ctx;
	(void)text;
	t.nr_said++;
}

static int keep_config(const char *state_dir, const struct config **slot)
{
	(void)state_dir;
	(void)slot;
	return 0;
}

static void begin(int in, int out)
{
	static const struct follow_events events = { .say = say };

	net_init(&t.net, false);
	rmdir(t.net.dir);
	rpc_handle(t.net.server.rpc, MSG_job_read, on_read, NULL);
	rpc_handle(t.net.server.rpc, MSG_job_write, on_write, NULL);
	t.node = (struct config_node){ .id = 1, .host = "127.0.0.1" };
	t.node.port = (uint16_t)(t.net.port - PORT_MIGRATE);
	t.config = (struct config){ .nodes = &t.node, .nr_nodes = 1 };
	t.slot = &t.config;
	t.follow = follow_new(&(struct follow_conf){
		.loop = &t.net.loop,
		.rpc = t.net.client.rpc,
		.config = &t.slot,
		.load_config = keep_config,
		.fd = { in, out, -1 },
		.typed = -1,
		.screen = -1,
		.events = &events,
	});
	cr_assert_not_null(t.follow);
	follow_job(t.follow, 1, "job");
}

/* A slow machine only makes the count smaller. */
static void expect_few_but_steady(const unsigned *requests)
{
	cr_assert(run_until(&t.net, requests, 1));
	run_for(&t.net, WATCH_MS);
	cr_expect_lt(*requests, FEW_REQUESTS);
	cr_expect(run_until(&t.net, requests, *requests + 1), "it has stopped asking");
}

Test(follow, output_without_a_descriptor_is_declined, .timeout = 240)
{
	t.news.out = (struct wire_blob){ "text", 4 };
	begin(-1, -1);
	cr_expect(run_until(&t.net, &t.nr_unread, 1));
	expect_few_but_steady(&t.nr_reads);
}

Test(follow, output_at_a_wrong_offset_is_no_busy_loop, .timeout = 240)
{
	t.news.out = (struct wire_blob){ "text", 4 };
	t.news.out_off = 100;
	begin(-1, open("/dev/null", O_WRONLY));
	expect_few_but_steady(&t.nr_reads);
}

Test(follow, a_node_that_points_to_itself_is_no_busy_loop, .timeout = 240)
{
	t.news = (struct msg_job_read_rep){ .flags = JOB_GONE, .node = 1 };
	begin(-1, -1);
	expect_few_but_steady(&t.nr_reads);
}

Test(follow, input_that_is_not_taken_is_no_busy_loop, .timeout = 240)
{
	begin(open("/dev/zero", O_RDONLY), -1);
	expect_few_but_steady(&t.nr_writes);
}

Test(follow, a_refused_end_of_input_is_sent_again, .timeout = 240)
{
	t.write_status = -EBUSY;
	begin(open("/dev/null", O_RDONLY), -1);
	expect_few_but_steady(&t.nr_writes);
}

Test(follow, a_forgotten_descriptor_is_not_written_to, .timeout = 240)
{
	int fds[2];
	char c;

	cr_assert_eq(pipe2(fds, O_NONBLOCK), 0);
	t.news.out = (struct wire_blob){ "text", 4 };
	begin(-1, fds[1]);
	follow_forget_fd(t.follow, fds[1]);
	cr_expect(run_until(&t.net, &t.nr_unread, 1));
	cr_expect_eq(read(fds[0], &c, 1), -1);
	cr_expect_eq(t.nr_said, 0);
}
