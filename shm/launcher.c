/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/launcher.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/process/child.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/unix.h"
#include "shm/inbox.h"
#include "shm/local.h"

enum { AFTER_EXIT_MS = 1, AFTER_FAILURE_MS = 1000 };

static void on_hand_over(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_hand_over_req *req = msg;
	struct sockaddr_un address = shm_inbox_address(req->recipient, SHM_INBOX_MANAGER);
	_cleanup_close_ int inbox = shm_inbox_connect(&address, SOCK_NONBLOCK);
	_cleanup_close_ int fd = -1;

	(void)ctx, (void)conn;
	if (inbox < 0) {
		rpc_reply(rq, inbox, NULL);
		return;
	}
	fd = rpc_hand_over(rq);
	/* If this fails, the connection closes and the member tries again. */
	if (fd >= 0)
		shm_inbox_send(inbox, SHM_INBOX_MEMBER, fd);
}

static void on_connection(uv_poll_t *poll, int status, int events);

static void watch_listener(uv_timer_t *pause)
{
	struct shm_launcher *l = pause->data;

	if (l->process.data)
		uv_timer_start(pause, watch_listener, AFTER_EXIT_MS, 0);
	else
		uv_poll_start(&l->poll, UV_READABLE, on_connection);
}

static void on_process_closed(uv_handle_t *process)
{
	process->data = NULL;
}

static void forget_process(struct shm_launcher *l, bool has_failed)
{
	uv_close((uv_handle_t *)&l->process, on_process_closed);
	uv_timer_start(&l->pause, watch_listener, has_failed ? AFTER_FAILURE_MS : AFTER_EXIT_MS, 0);
}

static void on_process_exit(uv_process_t *process, int64_t status, int signo)
{
	if (status || (signo && signo != SIGTERM))
		log_warn("shm", "cfs-shmd ended with %s %d; the next open starts it again",
			 signo ? "signal" : "status", signo ?: (int)status);
	forget_process(process->data, status || signo);
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
	struct shm_launcher *l = poll->data;
	char *args[] = { l->program, NULL };
	uv_stdio_container_t stdio[] = {
		[STDERR_FILENO] = { .flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO },
		[SHM_LISTENER_FD] = { .flags = UV_INHERIT_FD, .data.fd = l->listener },
	};
	uv_process_options_t options = {
		.file = l->program,
		.args = args,
		.exit_cb = on_process_exit,
		.stdio = stdio,
		.stdio_count = SHM_LISTENER_FD + 1,
	};
	int r = uv_spawn(poll->loop, &l->process, &options);

	(void)status, (void)events;
	l->process.data = l;
	uv_poll_stop(poll);
	if (r < 0) {
		log_error("shm", "cannot start %s: %s; trying again", l->program, uv_strerror(r));
		forget_process(l, true);
	}
}

static int open_listener(void)
{
	mkdir(RPC_LOCAL_DIR, 0755);
	return unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0666, SOMAXCONN, SHM_SOCKET);
}

void shm_launcher_init(struct shm_launcher *l, uv_loop_t *loop, struct rpc *rpc)
{
	_cleanup_close_ int fd = -1;
	int r;

	*l = (struct shm_launcher){ .listener = -1 };
	if (child_find("cfs-shmd", "shm", l->program, sizeof(l->program)) < 0) {
		log_warn("shm", "cfs-shmd is not installed: this node cannot use shared memory");
		return;
	}
	fd = open_listener();
	r = fd < 0 ? fd : uv_poll_init(loop, &l->poll, fd);
	if (r < 0) {
		log_warn("shm", "cannot listen on %s (%s): this node cannot use shared memory",
			 SHM_SOCKET, strerror(-r));
		return;
	}
	l->listener = TAKE_FD(fd);
	uv_timer_init(loop, &l->pause);
	l->poll.data = l->pause.data = l;
	watch_listener(&l->pause);
	rpc_handle(rpc, MSG_hand_over, on_hand_over, NULL);
}

void shm_launcher_release(struct shm_launcher *l)
{
	if (l->listener < 0)
		return;
	if (uv_is_active((uv_handle_t *)&l->process)) {
		uv_process_kill(&l->process, SIGTERM);
		uv_close((uv_handle_t *)&l->process, NULL);
	}
	uv_close((uv_handle_t *)&l->poll, NULL);
	uv_close((uv_handle_t *)&l->pause, NULL);
	close(l->listener);
}
