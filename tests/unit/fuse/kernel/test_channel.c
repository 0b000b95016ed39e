/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the channel does for libfuse, with a socket in the place of /dev/fuse. */
#include "fuse/kernel/channel.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fuse/kernel/handshake.h"

enum { MAX_IO = 1 << 20 };

static uv_loop_t loop;
static struct channel *channel;
static int kernel;
static unsigned nr_syncs_of_all, nr_syncs_of_one, nr_statfs, nr_releases;
static fuse_req_t waiting;
static uint64_t waiting_unique;

/* libfuse 3.18.3 refuses this, so the channel must not need it, whichever version it is linked with. */
int refuse_custom_io(void) __asm__("fuse_session_custom_io");
int refuse_custom_io(void)
{
	return -ENOTSUP;
}

static void on_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	(void)ino, (void)datasync, (void)fi;
	++*(channel_syncs_all(channel) ? &nr_syncs_of_all : &nr_syncs_of_one);
	fuse_reply_err(req, 0);
}

static void queue_request(uint32_t opcode, uint32_t thread)
{
	struct {
		struct fuse_in_header head;
		struct fuse_release_in arg;
	} in = { .head = { .len = sizeof(in), .opcode = opcode, .unique = 1000, .pid = thread } };

	cr_assert_eq(write(kernel, &in, sizeof(in)), sizeof(in));
}

/* Its caller asks again at once, but thread 1 does not. */
static void on_statfs(fuse_req_t req, fuse_ino_t ino)
{
	uint32_t thread = (uint32_t)fuse_req_ctx(req)->pid;

	(void)ino;
	nr_statfs++;
	fuse_reply_none(req);
	if (thread != 1)
		queue_request(FUSE_STATFS, thread);
}

static void on_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino, (void)fi;
	nr_releases++;
	fuse_reply_none(req);
}

static void on_readlink(fuse_req_t req, fuse_ino_t ino)
{
	(void)ino;
	waiting = req;
	waiting_unique = channel_unique(channel);
}

static bool is_unanswered(void *user, uint64_t unique)
{
	(void)user;
	return unique == waiting_unique;
}

static void count_waits(void *nr_waits, const struct channel_request *rq)
{
	*(unsigned *)nr_waits += rq->follows_wait;
}

static void setup(void)
{
	static const struct fuse_lowlevel_ops ops = { .fsyncdir = on_fsyncdir, .readlink = on_readlink,
						      .statfs = on_statfs, .release = on_release };
	struct channel_conf conf = { .loop = &loop, .ops = &ops, .max_io = MAX_IO, .is_unanswered = is_unanswered };
	int fds[2];

	cr_assert_eq(uv_loop_init(&loop), 0);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fds), 0);
	kernel = fds[0];
	conf.fd = fds[1];
	cr_assert_eq(channel_new(&conf, &channel), 0);
}

static void teardown(void)
{
	channel_free(channel);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	close(kernel);
}

TestSuite(channel, .init = setup, .fini = teardown, .timeout = 240);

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

/* The kernel takes the first answer, and refuses libfuse's. */
static struct fuse_init_out init_of_length(uint64_t flags, size_t len)
{
	struct fuse_init_in in = { .major = 7, .minor = 45, .flags = (uint32_t)flags, .flags2 = (uint32_t)(flags >> 32) };
	struct fuse_init_out out;
	struct fuse_out_header second;

	ask(FUSE_INIT, &in, len, &out, sizeof(out));
	cr_assert(read(kernel, &second, sizeof(second)) == sizeof(second) && second.error == 0);
	return out;
}

static struct fuse_init_out init(uint64_t flags)
{
	return init_of_length(flags | FUSE_INIT_EXT, sizeof(struct fuse_init_in));
}

Test(channel, asks_for_what_libfuse_would_not)
{
	const uint32_t needed = FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS | FUSE_INIT_EXT | FUSE_MAX_PAGES;
	struct fuse_init_out out = init(UINT64_MAX);

	cr_assert_eq(out.flags & needed, needed);
	cr_assert_not(out.flags & (FUSE_ATOMIC_O_TRUNC | FUSE_WRITEBACK_CACHE | FUSE_HANDLE_KILLPRIV | FUSE_SETXATTR_EXT));
	cr_assert_not(out.flags & HANDSHAKE_ACLS || channel_has_acls(channel), "only on request");
	cr_assert(out.max_write == MAX_IO && out.max_pages == MAX_IO / getpagesize());
	cr_assert(channel_maps_direct(channel) && channel_expires_names(channel));
}

/* A later kernel may give any meaning to a bit that no release defines. */
Test(channel, asks_for_no_unknown_flag)
{
	cr_assert_eq(init(UINT64_MAX).flags2, FUSE_DIRECT_IO_ALLOW_MMAP >> 32);
}

Test(channel, asks_for_nothing_that_is_not_offered)
{
	struct fuse_init_out out = init(FUSE_ASYNC_READ);

	cr_assert(out.flags == (FUSE_ASYNC_READ | FUSE_INIT_EXT) && out.flags2 == 0);
	cr_assert_not(channel_maps_direct(channel) || channel_expires_names(channel));
}

Test(channel, takes_the_short_init_of_an_old_kernel)
{
	struct fuse_init_out out = init_of_length(FUSE_HANDLE_KILLPRIV_V2, offsetof(struct fuse_init_in, flags2));

	cr_assert(out.flags == FUSE_HANDLE_KILLPRIV_V2 && out.flags2 == 0);
	ask(FUSE_FSYNCDIR, &(struct fuse_fsync_in){ 0 }, sizeof(struct fuse_fsync_in), NULL, 0);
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
	init(0);
	ask(FUSE_SYNCFS, &(struct fuse_syncfs_in){ 0 }, sizeof(struct fuse_syncfs_in), NULL, 0);
	cr_assert(nr_syncs_of_all == 1 && nr_syncs_of_one == 0);
	ask(FUSE_FSYNCDIR, &(struct fuse_fsync_in){ 0 }, sizeof(struct fuse_fsync_in), NULL, 0);
	cr_assert(nr_syncs_of_all == 1 && nr_syncs_of_one == 1);
}

Test(channel, takes_what_is_queued_though_the_queue_never_gets_empty)
{
	init(0);
	for (uint32_t thread = 1; thread <= 9; thread++) {
		queue_request(FUSE_STATFS, thread);
		queue_request(FUSE_RELEASE, 2);
	}
	channel_take_queued(channel);
	cr_assert_eq(nr_releases, 9);
	cr_assert_lt(nr_statfs, 100);
}
