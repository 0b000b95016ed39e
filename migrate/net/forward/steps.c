/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/steps.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/process/sock_link.h"
#include "common/unix.h"

#define SOCKET_FORMAT "%s/forward/%s" /* the run directory, the name */
#define SOCKET_TYPE (SOCK_SEQPACKET | SOCK_NONBLOCK)

enum { CALL_TIMEOUT_MS = 30000, SEND_TIMEOUT_S = 5 };

struct call {
	struct sock_link link;
	void (*done)(void *ctx, int status);
	void *ctx;
};

int socket_entry_put(struct wire_writer *w, const struct inet_key *key, enum socket_use use)
{
	inet_key_put(w, key);
	return wire_put_u8(w, &(uint8_t){ (uint8_t)use });
}

bool socket_entry_get(struct wire_reader *r, struct inet_key *ret_key, enum socket_use *ret_use)
{
	uint8_t use;

	if (inet_key_get(r, ret_key) || wire_get_u8(r, &use))
		return false;
	*ret_use = use;
	return true;
}

int steps_listen(const char *run_dir, const char *name)
{
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), SOCKET_FORMAT, run_dir, "");
	mkdir(dir, 0700);
	return unix_listen(SOCKET_TYPE, 0, SOMAXCONN, SOCKET_FORMAT, run_dir, name);
}

void steps_unlink(const char *run_dir, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), SOCKET_FORMAT, run_dir, name);
	unlink(path);
}

static void finish(struct call *c, int status)
{
	sock_link_close(&c->link, free);
	c->done(c->ctx, status);
}

static void answered(void *ctx, bool is_broken)
{
	struct call *c = ctx;
	int status;

	(void)is_broken;
	if (recv(c->link.fd, &status, sizeof(status), 0) != sizeof(status))
		status = -ECONNRESET;
	finish(c, status);
}

static void timed_out(void *call)
{
	finish(call, -ETIMEDOUT);
}

/* The step is in a file, because a list of sockets can be larger than a packet. */
static int send_step(int sock, const struct msg_forward_step_req *step, int fd)
{
	_cleanup_close_ int file = memfd_create("cfs-step", MFD_CLOEXEC);
	struct wire_writer w;
	int r = file < 0 ? -errno : 0;

	wire_writer_init(&w);
	r = r ? r : msg_info(MSG_forward_step)->encode_req(&w, step);
	r = r ? r : file_write_all(file, w.buf, w.len, 0);
	wire_writer_release(&w);
	return r ? r : unix_send_fds(sock, "", 1, (int[]){ file, fd }, fd < 0 ? 1 : 2);
}

int steps_call(uv_loop_t *loop, const char *run_dir, const char *name,
	       const struct msg_forward_step_req *step, int fd, void (*done)(void *ctx, int status),
	       void *ctx)
{
	_cleanup_close_ int sock = unix_connect(SOCKET_TYPE, SOCKET_FORMAT, run_dir, name);
	_cleanup_free_ struct call *c = NULL;
	int r = sock < 0 ? sock : send_step(sock, step, fd);

	if (r || !done)
		return r;
	c = malloc(sizeof(*c));
	if (!c)
		return -ENOMEM;
	*c = (struct call){ .done = done, .ctx = ctx };
	r = sock_link_open(&c->link, loop, TAKE_FD(sock), answered, c);
	if (!r)
		sock_link_set_timer(&TAKE_PTR(c)->link, CALL_TIMEOUT_MS, timed_out);
	return r;
}

void steps_answer(int caller, int status)
{
	send(caller, &status, sizeof(status), MSG_NOSIGNAL | MSG_DONTWAIT);
	close(caller);
}

void steps_serve(int listener, steps_fn fn, void *ctx)
{
	const struct timeval patience = { SEND_TIMEOUT_S, 0 };
	int caller = accept4(listener, NULL, NULL, SOCK_CLOEXEC), fds[2] = { -1, -1 };
	_cleanup_free_ uint8_t *bytes = NULL;
	struct msg_forward_step_req step;
	struct stat st;
	char byte;

	if (caller < 0)
		return;
	/* The caller sends right after it has connected. */
	setsockopt(caller, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	if (unix_recv_fds(caller, &byte, 1, 0, fds, 2) == 1 && !fstat(fds[0], &st) &&
	    (bytes = malloc((size_t)st.st_size)) &&
	    pread(fds[0], bytes, (size_t)st.st_size, 0) == st.st_size &&
	    !msg_info(MSG_forward_step)
		     ->decode_req(&(struct wire_reader){ bytes, bytes + st.st_size }, &step))
		fn(ctx, caller, &step, TAKE_FD(fds[1]));
	else
		steps_answer(caller, -EBADMSG);
	cleanup_close_p(&fds[0]);
	cleanup_close_p(&fds[1]);
}
