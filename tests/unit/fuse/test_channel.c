/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the channel does for libfuse, with a socket in the place of /dev/fuse. */
#include "fuse/channel.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <linux/fuse.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define HAS_SYNCFS (1u << (43 - 32))

static uv_loop_t loop;
static struct channel *channel;
static int kernel;
static unsigned nr_syncs_of_all, nr_syncs_of_one;
static fuse_req_t waiting;

static void on_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	(void)ino, (void)datasync, (void)fi;
	++*(channel_syncs_all(channel) ? &nr_syncs_of_all : &nr_syncs_of_one);
	fuse_reply_err(req, 0);
}

static void on_readlink(fuse_req_t req, fuse_ino_t ino)
{
	(void)ino;
	waiting = req;
}

static void count_waits(void *nr_waits, const struct channel_request *rq)
{
	*(unsigned *)nr_waits += rq->follows_wait;
}

static void setup(void)
{
	static const struct fuse_lowlevel_ops ops = { .fsyncdir = on_fsyncdir, .readlink = on_readlink };
	int fds[2];

	cr_assert_eq(uv_loop_init(&loop), 0);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fds), 0);
	kernel = fds[0];
	cr_assert_eq(channel_new(&(struct channel_conf){ .loop = &loop, .fd = fds[1], .ops = &ops, .user = &channel }, &channel), 0);
}

static void teardown(void)
{
	channel_free(channel);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	close(kernel);
}

TestSuite(channel, .init = setup, .fini = teardown, .timeout = 30);

/* Returns the number of the request. */
static uint64_t send_request(uint32_t opcode, void *arg, size_t len)
{
	static uint64_t unique;
	struct fuse_in_header in = { .len = (uint32_t)(sizeof(in) + len), .opcode = opcode, .unique = unique += 2, .nodeid = FUSE_ROOT_ID };

	cr_assert_eq(writev(kernel, (struct iovec[]){ { &in, sizeof(in) }, { arg, len } }, 2), in.len);
	uv_run(&loop, UV_RUN_NOWAIT);
	return unique;
}

/* The answer has to be a success of OUT_LEN bytes. */
static void ask(uint32_t opcode, void *arg, size_t len, void *out, size_t out_len)
{
	uint64_t unique = send_request(opcode, arg, len);
	struct fuse_out_header head;

	cr_assert_eq(readv(kernel, (struct iovec[]){ { &head, sizeof(head) }, { out, out_len } }, 2), (ssize_t)(sizeof(head) + out_len));
	cr_assert(head.unique == unique && head.error == 0);
}

static struct fuse_init_out init(uint32_t flags2)
{
	struct fuse_init_in in = { .major = 7, .minor = 47, .flags = FUSE_INIT_EXT, .flags2 = flags2 };
	struct fuse_init_out out;

	ask(FUSE_INIT, &in, sizeof(in), &out, sizeof(out));
	return out;
}

Test(channel, asks_for_syncfs_where_it_is_offered)
{
	struct fuse_init_out out = init(HAS_SYNCFS);

	cr_assert(out.flags & FUSE_INIT_EXT && out.flags2 & HAS_SYNCFS);
}

Test(channel, does_not_ask_for_it_elsewhere)
{
	cr_assert_not(init(0).flags2 & HAS_SYNCFS);
}

Test(channel, tells_its_watcher_which_requests_had_to_wait)
{
	struct fuse_fsync_in fsync = { 0 };
	unsigned nr_waits = 0;

	init(0);
	channel_watch(channel, count_waits, &nr_waits);
	ask(FUSE_FSYNCDIR, &fsync, sizeof(fsync), NULL, 0);
	send_request(FUSE_FORGET, &(struct fuse_forget_in){ 1 }, sizeof(struct fuse_forget_in));
	send_request(FUSE_READLINK, NULL, 0);
	cr_assert_eq(nr_waits, 0);
	fuse_reply_err(waiting, EIO);
	send_request(FUSE_FSYNCDIR, &fsync, sizeof(fsync));
	send_request(FUSE_FSYNCDIR, &fsync, sizeof(fsync));
	cr_assert_eq(nr_waits, 1);
}

Test(channel, tells_syncfs_from_the_fsync_of_the_root)
{
	init(HAS_SYNCFS);
	ask(FUSE_SYNCFS, &(struct fuse_syncfs_in){ 0 }, sizeof(struct fuse_syncfs_in), NULL, 0);
	cr_assert(nr_syncs_of_all == 1 && nr_syncs_of_one == 0);
	ask(FUSE_FSYNCDIR, &(struct fuse_fsync_in){ 0 }, sizeof(struct fuse_fsync_in), NULL, 0);
	cr_assert(nr_syncs_of_all == 1 && nr_syncs_of_one == 1);
}
