/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/unix/daemon/unix_router.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/log.h"
#include "common/process/sock_link.h"
#include "common/unix.h"
#include "migrate/guest/guest.h"

enum {
	REQUEST_MS = 30000,
	PACKETS_AT_ONCE = 16,
	BACKLOG_MAX = 16 << 20, /* of the connection to a node; beyond it, packets are dropped */
};

/* unix_packet.home. An older node takes the last for the second, and says that the end is gone. */
enum recipient { TO_JOB_END, TO_HOME_END, TO_NEW_HOME_END };

struct unix_end {
	struct service *svc;
	struct unix_end_name name;
	struct sock_link link;
	struct relay_control request;
	unix_end_done done; /* NULL: no request is under way */
	void *ctx;
	struct unix_end *next;
};

/* A packet that waits for the connection to its node. */
struct outgoing {
	struct unix_end_name from;
	enum recipient to;
	uint32_t len;
	uint8_t data[];
};

static const char *path_of(const struct service *svc, const struct unix_end_name *name,
			   char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/relays/%s@%" PRIx64 "@%u@%u", svc->conf.run_dir, name->job,
		 name->relay, name->moves, name->node);
	return ret_path;
}

static void send_to_end(const struct unix_end *end, struct relay_control head,
			struct wire_blob data)
{
	struct iovec iov[] = { { &head, sizeof(head) }, { (void *)(uintptr_t)data.p, data.len } };

	sendmsg(end->link.fd, &(struct msghdr){ .msg_iov = iov, .msg_iovlen = 2 }, MSG_NOSIGNAL);
}

/* ---- packets ---- */

/* The job end of an earlier stay may not have exited yet. */
static struct unix_end *find_end(struct service *svc, uint64_t relay, bool is_home)
{
	struct unix_end *end, *found = NULL;

	LL_FOREACH(svc->unix_ends, end)
		if (end->name.relay == relay && !end->name.moves == is_home &&
		    (!found || end->name.moves > found->name.moves))
			found = end;
	return found;
}

static void tell_absent(struct service *svc, const struct msg_unix_absent_req *req, uint32_t tried)
{
	const struct unix_end *end = find_end(svc, req->relay, !req->home);

	if (end)
		send_to_end(end,
			    (struct relay_control){
				    .op = RELAY_ABSENT, .node = req->node, .arg = tried },
			    (struct wire_blob){ 0 });
}

static void reopen(struct service *svc, const struct msg_unix_packet_req *req, uint32_t from)
{
	struct unix_end_name name = { .relay = req->relay, .node = from };
	struct unix_end *end = find_end(svc, req->relay, true);

	if (svc->adopting || machine_is_stopping() || !job_id_is_valid(req->job))
		return;
	snprintf(name.job, sizeof(name.job), "%s", req->job);
	if (end || !unix_end_spawn(svc, &name, &end))
		send_to_end(end, (struct relay_control){ .op = RELAY_REOPEN }, req->data);
}

/* CONN is NULL for a packet from this node. */
static void deliver(struct service *svc, struct rpc_conn *conn,
		    const struct msg_unix_packet_req *req)
{
	uint32_t from = conn ? rpc_conn_peer(conn)->node_id : svc->conf.node_id;
	const struct unix_end *end = find_end(svc, req->relay, req->home);
	struct msg_unix_absent_req absent = { .relay = req->relay, .home = req->home };

	if (req->home == TO_NEW_HOME_END) {
		reopen(svc, req, from);
		return;
	}
	if (end) {
		send_to_end(end, (struct relay_control){ .op = RELAY_PACKET, .node = from },
			    req->data);
		return;
	}
	/* A move that a restart has interrupted may not have its record of the target yet. */
	if (svc->adopting)
		return;
	if (!req->home && !guest_by_id(svc, req->job))
		absent.node = guest_went_to(svc, req->job);
	if (conn)
		rpc_send(conn, MSG_unix_absent, &absent);
	else
		tell_absent(svc, &absent, from);
}

static void on_packet(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_unix_packet_req *req = msg;

	(void)rq;
	if (req->data.len <= RELAY_DATA_MAX)
		deliver(ctx, conn, req);
}

static void on_absent(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)rq;
	tell_absent(ctx, msg, rpc_conn_peer(conn)->node_id);
}

static struct msg_unix_packet_req packet_of(const struct unix_end_name *from, enum recipient to,
					    struct wire_blob data)
{
	return (struct msg_unix_packet_req){
		.job = from->job, .relay = from->relay, .home = (uint8_t)to, .data = data
	};
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct outgoing *out = ctx;
	struct msg_unix_packet_req req = packet_of(&out->from, out->to,
						   (struct wire_blob){ out->data, out->len });

	if (!status && rpc_conn_backlog(conn) < BACKLOG_MAX)
		rpc_send(conn, MSG_unix_packet, &req);
	free(out);
}

static void route(struct unix_end *end, uint32_t node, enum recipient to, struct wire_blob data)
{
	struct msg_unix_packet_req req = packet_of(&end->name, to, data);
	struct service *svc = end->svc;
	struct outgoing *out;

	if (node == svc->conf.node_id) {
		deliver(svc, NULL, &req);
		return;
	}
	if (config_node_was_removed(svc->config, node)) {
		tell_absent(svc, &(struct msg_unix_absent_req){ req.relay, req.home, 0 }, node);
		return;
	}
	out = malloc(sizeof(*out) + data.len);
	if (!out)
		return;
	*out = (struct outgoing){ end->name, to, data.len };
	memcpy(out->data, data.p, data.len);
	service_connect(svc, node, connected, out);
}

/* ---- one end ---- */

static void answer(struct unix_end *end, int status, struct wire_blob data)
{
	unix_end_done done = TAKE_PTR(end->done);

	if (done)
		done(end->ctx, status, data);
}

static void end_exited(struct unix_end *end)
{
	char path[PATH_MAX];

	unlink(path_of(end->svc, &end->name, path));
	LL_DELETE(end->svc->unix_ends, end);
	answer(end, -ECONNRESET, (struct wire_blob){ 0 });
	sock_link_close(&end->link, free);
}

static void readable(void *ctx, bool is_broken)
{
	static struct {
		struct relay_control head;
		uint8_t data[RELAY_DATA_MAX];
	} in;
	struct unix_end *end = ctx;

	for (int i = 0; i < PACKETS_AT_ONCE || is_broken; i++) {
		ssize_t n = recv(end->link.fd, &in, sizeof(in), 0);
		struct wire_blob data = { in.data, (uint32_t)(n - (ssize_t)sizeof(in.head)) };

		if (n < 0 && errno == EAGAIN && !is_broken)
			return;
		if (n < 0 && errno == ECONNRESET)
			continue;
		if (n < (ssize_t)sizeof(in.head)) {
			end_exited(end);
			return;
		}
		if (in.head.op == RELAY_PACKET)
			route(end, in.head.node, end->name.moves ? TO_HOME_END : TO_JOB_END, data);
		else if (in.head.op == RELAY_REOPEN && end->name.moves)
			route(end, in.head.node, TO_NEW_HOME_END, data);
		else if (in.head.op == end->request.op && in.head.move == end->request.move)
			answer(end, in.head.status, data);
	}
}

static int connect_end(struct service *svc, const struct unix_end_name *name,
		       struct unix_end **ret_end)
{
	char path[PATH_MAX];
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET | SOCK_NONBLOCK, "%s",
						path_of(svc, name, path));
	_cleanup_free_ struct unix_end *end = calloc(1, sizeof(*end));
	int size = RELAY_SOCKET_BUFFER, r;

	if (sock == -ECONNREFUSED)
		unlink(path);
	if (sock < 0 || !end)
		return sock < 0 ? sock : -ENOMEM;
	setsockopt(sock, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
	r = sock_link_open(&end->link, svc->loop, TAKE_FD(sock), readable, end);
	if (r)
		return r;
	end->svc = svc;
	end->name = *name;
	LL_PREPEND(svc->unix_ends, end);
	*ret_end = TAKE_PTR(end);
	return 0;
}

static int start_program(struct service *svc, const struct unix_end_name *name, int listener)
{
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-unix", name->job, SPAWN_NUMBER("%" PRIx64, name->relay),
			   SPAWN_NUMBER("%u", name->moves), SPAWN_NUMBER("%u", name->node)),
		SPAWN_FDS(-1, -1, STDERR_FILENO, [RELAY_LISTENER_FD] = listener),
		.is_detached = true,
	};
	pid_t pid = service_spawn(svc, o);

	return pid < 0 ? pid : 0;
}

int unix_end_spawn(struct service *svc, const struct unix_end_name *name, struct unix_end **ret_end)
{
	char path[PATH_MAX];
	_cleanup_close_ int listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0, 4, "%s",
						   path_of(svc, name, path));
	int r;

	if (listener < 0)
		return listener;
	/* Connect first: the end exits when this connection closes, but not if it never comes. */
	r = connect_end(svc, name, ret_end);
	return r ? r : start_program(svc, name, listener);
}

struct unix_end *unix_end_next(struct service *svc, const char *job, struct unix_end *after)
{
	struct unix_end *end = after ? after->next : svc->unix_ends;

	while (end && strcmp(end->name.job, job) != 0)
		end = end->next;
	return end;
}

const struct unix_end_name *unix_end_name(const struct unix_end *end)
{
	return &end->name;
}

/* Does nothing if the request has been answered. */
static void timed_out(void *end)
{
	answer(end, -ETIMEDOUT, (struct wire_blob){ 0 });
}

int unix_end_call(struct unix_end *end, const struct relay_control *request, const int *fds,
		  size_t nr_fds, unix_end_done done, void *ctx)
{
	int r = end->done ? -EBUSY :
			    unix_send_fds(end->link.fd, request, sizeof(*request), fds, nr_fds);

	if (r)
		return r == -EPIPE ? -ECONNRESET : r;
	end->request = *request;
	end->done = done;
	end->ctx = ctx;
	sock_link_set_timer(&end->link, REQUEST_MS, timed_out);
	return 0;
}

void unix_ends_tell(struct service *svc, const char *job, uint64_t move, bool commit)
{
	const struct relay_control verdict = { .op = commit ? RELAY_COMMIT : RELAY_ABORT,
					       .move = move };

	for (struct unix_end *end = NULL; (end = unix_end_next(svc, job, end));)
		send_to_end(end, verdict, (struct wire_blob){ 0 });
}

/* ---- the start ---- */

static bool parse_name(char *text, struct unix_end_name *ret_name)
{
	const char *job = strsep(&text, "@"), *relay = strsep(&text, "@"),
		   *moves = strsep(&text, "@");

	if (!text || !job_id_is_valid(job))
		return false;
	snprintf(ret_name->job, sizeof(ret_name->job), "%.*s", (int)JOB_ID_MAX - 1, job);
	ret_name->relay = strtoull(relay, NULL, 16);
	ret_name->moves = (uint32_t)strtoul(moves, NULL, 10);
	ret_name->node = (uint32_t)strtoul(text, NULL, 10);
	return true;
}

void unix_router_start(struct service *svc)
{
	_cleanup_dir_ DIR *dir = NULL;
	char path[PATH_MAX];

	rpc_handle(svc->rpc, MSG_unix_packet, on_packet, svc);
	rpc_handle(svc->rpc, MSG_unix_absent, on_absent, svc);
	snprintf(path, sizeof(path), "%s/relays", svc->conf.run_dir);
	mkdir(path, 0700);
	dir = opendir(path);
	if (!dir)
		log_warn("migrate", "processes with Unix sockets cannot move: %s: %s", path,
			 strerror(errno));
	DIR_FOREACH(dir, entry) {
		struct unix_end_name name;
		struct unix_end *end;

		snprintf(path, sizeof(path), "%s", entry->d_name);
		if (parse_name(path, &name))
			connect_end(svc, &name, &end);
	}
}
