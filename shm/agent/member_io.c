/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/member_io.h"

#include <sys/random.h>

#include "shm/agent/clients.h"
#include "shm/agent/manager_io.h"

enum { STEPS_MAX = 256, BACKLOG_MAX = 1 << 20, BACKLOG_WAIT_US = 500 };

static uint64_t now_us(void)
{
	return uv_hrtime() / 1000;
}

/* ---- struct shm_member_ops ---- */

static void send_message(void *agent, enum msg_type type, const void *msg)
{
	struct shm_agent *a = agent;

	if (a->manager)
		shm_segment_require(&a->segment, message_queue_push(&a->to_manager, type, msg),
				    "queue a message");
	else if (!a->is_link_broken)
		a->is_link_broken = rpc_send(a->link, type, msg) < 0;
}

static void map_page(void *agent, uint32_t page, const void *data, bool is_writable)
{
	struct shm_agent *a = agent;

	shm_segment_require(&a->segment, shm_memory_map(&a->memory, page, data, is_writable),
			    "map a page");
}

static void set_writable(void *agent, uint32_t page, bool is_writable)
{
	struct shm_agent *a = agent;

	shm_segment_require(&a->segment, shm_memory_set_writable(&a->memory, page, is_writable),
			    "protect a page");
}

static void read_page(void *agent, uint32_t page, void *ret_data)
{
	struct shm_agent *a = agent;

	shm_segment_require(&a->segment,
			    shm_read_exact(a->memory.fd, ret_data, SHM_PAGE, shm_bytes(page)),
			    "read a page");
}

static void unmap_pages(void *agent, uint32_t first, uint32_t count)
{
	struct shm_agent *a = agent;

	shm_segment_require(&a->segment, shm_memory_unmap(&a->memory, first, count),
			    "unmap a page");
}

/* ---- the connection ---- */

static void receive(void *agent, enum msg_type type, const void *msg)
{
	struct shm_agent *a = agent;
	int r = shm_member_receive(a->member, type, msg, now_us());

	shm_segment_require(&a->segment, r, r == -ESTALE ? SHM_REJOIN : "follow its manager");
	if (type == MSG_shm_result)
		a->last_commit = ((const struct msg_shm_result_req *)msg)->commit;
}

static void on_message(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct shm_route *route = ctx;

	(void)rq;
	if (conn == route->agent->link)
		receive(route->agent, route->type, msg);
}

void shm_member_io_disconnect(struct shm_agent *a)
{
	rpc_conn_close(a->link);
	a->link = NULL;
	a->needs_probe |= a->is_linked;
	a->is_linked = a->is_link_broken = false;
	shm_member_disconnect(a->member);
	message_queue_clear(&a->to_manager);
	message_queue_clear(&a->to_member);
	if (a->manager)
		shm_manager_disconnect(a->manager, a->segment.slot);
}

static void on_up(void *agent, struct rpc_conn *conn)
{
	struct shm_agent *a = agent;

	(void)conn;
	a->is_linked = true;
	shm_member_connect(a->member, now_us());
}

static void on_down(void *agent, struct rpc_conn *conn, int err)
{
	struct shm_agent *a = agent;

	(void)conn;
	a->link = NULL;
	a->link_error = err;
	shm_member_io_disconnect(a);
}

void shm_member_io_connect(struct shm_agent *a, uint32_t node)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	const struct config_node *n = config_node_by_id(confwatch_config(a->watch), node);

	if (a->link && !a->is_linked && node != a->link_node)
		shm_member_io_disconnect(a);
	if (a->link || a->is_linked)
		return;
	a->link_node = node;
	if (a->manager)
		on_up(a, NULL);
	else if (!n || rpc_connect_handed(a->client.rpc, n->host, (uint16_t)(n->port + PORT_FILES),
					  node, a->segment.file.inode, SHM_TIMEOUT_MS, &events, a,
					  &a->link) < 0)
		a->link_error = -EHOSTUNREACH;
}

static void on_heartbeat(void *agent, int status, const void *rep)
{
	struct shm_agent *a = agent;

	(void)rep;
	if (status && status != -ECANCELED && a->link)
		a->is_link_broken = true;
}

void shm_member_io_send_heartbeat(struct shm_agent *a)
{
	if (a->link && a->is_linked &&
	    rpc_call(a->link, MSG_shm_heartbeat, &(struct msg_shm_heartbeat_req){}, SHM_TIMEOUT_MS,
		     on_heartbeat, a) < 0)
		a->is_link_broken = true;
}

static bool deliver_own(struct shm_agent *a)
{
	return message_queue_pop(&a->to_manager, shm_manager_io_receive_own, a) ||
	       message_queue_pop(&a->to_member, receive, a);
}

uint64_t shm_member_io_flush(struct shm_agent *a)
{
	for (unsigned i = 0; i < STEPS_MAX; i++) {
		uint64_t due_us = shm_member_expire(a->member, now_us());

		if (a->is_link_broken)
			shm_member_io_disconnect(a);
		if (a->link && a->is_linked && rpc_conn_backlog(a->link) > BACKLOG_MAX)
			return now_us() + BACKLOG_WAIT_US;
		if (!deliver_own(a) && !shm_member_send_next(a->member))
			return due_us;
	}
	return now_us();
}

int shm_member_io_init(struct shm_agent *a)
{
	static const struct shm_member_ops ops = {
		send_message, shm_clients_reply, map_page, set_writable, read_page, unmap_pages,
	};
	struct shm_member_conf conf = {
		.slot = a->segment.slot,
		.node = a->client.id.id,
		.nr_pages = shm_pages(a->segment.file.size),
		.ops = &ops,
		.ctx = a,
	};

	if (getrandom(&conf.id, sizeof(conf.id), 0) < 0)
		return -errno;
	conf.id |= 1;
	shm_agent_route(a, MSG_shm_grant, on_message);
	shm_agent_route(a, MSG_shm_recall, on_message);
	shm_agent_route(a, MSG_shm_result, on_message);
	shm_agent_route(a, MSG_shm_expelled, on_message);
	a->member = shm_member_new(&conf);
	return a->member ? shm_memory_init(&a->memory, conf.nr_pages) : -ENOMEM;
}
