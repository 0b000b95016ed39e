/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state of an agent, which its files share. Only the loop's thread changes it. */
#ifndef CFS_SHM_AGENT_STATE_H
#define CFS_SHM_AGENT_STATE_H

#include "cluster/client/confwatch.h"
#include "cluster/client/node_client.h"
#include "common/worker.h"
#include "shm/agent/memory.h"
#include "shm/agent/segment.h"
#include "shm/core/manager.h"
#include "shm/core/member.h"
#include "shm/core/message_queue.h"

enum {
	SHM_HEARTBEAT_MS = 500,
	/*
	 * A mount confirms a lock for 2 s after it last heard from the server, and the server keeps
	 * the lock for 5 s. So a confirmed lock lasts longer than this.
	 */
	SHM_LEASE_MS = 2500,
	/* The manager tries the lock of a member that is silent this long. */
	SHM_SUSPECT_MS = 1500,
	SHM_TIMEOUT_MS = 4000, /* A member gives up a connection, and with it all pages. */
};

/* The manager's connection to one member. */
struct shm_peer {
	struct rpc_conn *conn;
	uint64_t heard_ms;
	bool is_broken; /* a message was lost */
};

/* For shm_segment_require(). */
#define SHM_REJOIN "rejoin, because the other nodes have continued without this one"

/* The context of a handler that serves several messages. */
struct shm_route {
	struct shm_agent *agent;
	enum msg_type type;
};

struct shm_agent {
	struct shm_segment segment;
	uv_loop_t loop;
	struct node_client client; /* `watch` has the configuration */
	struct shm_route routes[256]; /* by the low byte of the type */
	struct confwatch *watch;
	uint64_t lease_ms; /* until when its file locks are certain */
	bool needs_probe; /* A connection has ended, so its other end may have died. */

	struct shm_memory memory;
	struct shm_client *clients;
	uint64_t last_client;

	struct shm_member *member;
	uint64_t last_commit; /* that a result has reported */
	struct rpc_conn *link; /* to a manager in another process */
	bool is_linked, is_link_broken;
	uint32_t link_node;
	int link_error; /* of the last attempt */
	struct message_queue to_manager, to_member; /* if the manager is in this process */

	struct shm_manager *manager; /* NULL: another agent is the manager */
	struct shm_peer peers[SHM_MEMBERS];
	struct worker *writer;
};

static inline void shm_agent_route(struct shm_agent *a, enum msg_type type, rpc_handler handler)
{
	a->routes[type & 0xff] = (struct shm_route){ a, type };
	rpc_handle(a->client.rpc, type, handler, &a->routes[type & 0xff]);
}

#endif
