/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The state of cfs-migrated, and the helpers that all its parts use. There is one struct service
 * per node; it belongs to the thread that runs the event loop.
 */
#ifndef CFS_MIGRATE_CONTEXT_H
#define CFS_MIGRATE_CONTEXT_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "cluster/client/confwatch.h"
#include "cluster/client/peers.h"
#include "cluster/client/tree_port.h"
#include "cluster/config/config.h"
#include "cluster/local/jobs.h"
#include "common/process/spawn.h"
#include "migrate/dump/criu_version.h"
#include "wire/rpc/rpc.h"

struct asking;
struct decisions;
struct declared;
struct digests;
struct guarded;
struct guest;
struct guest_addresses;
struct guest_events;
struct hold;
struct load;
struct node_loads;
struct pairs;
struct pids_service;
struct process_balancer;
struct service;
struct source;
struct standby;
struct target;
struct unix_end;
struct visitor;

#define REASON_MAX 1024

struct service_conf {
	const char *state_dir; /* /var/lib/cfs */
	const char *run_dir; /* /run/cfs: sockets of jobs, images (on tmpfs) */
	const char *programs; /* the directory of cfs-job and cfs-deputy */
	const char *cfs_type; /* "fuse.cfs" */
	uint32_t node_id;
	unsigned pid_bits; /* cluster/local/cpid.h */
	const struct confwatch *watch; /* where the nodes are, and the way to this node's cfsd */
};

enum { GUARDS_MAX = 16 };

/* A handler that was registered with quorum_handle(). */
struct guard {
	struct service *svc;
	enum msg_type type;
	rpc_handler handler;
};

struct service {
	uv_loop_t *loop;
	struct rpc *rpc;
	struct service_conf conf;
	char images_dir[128], jobs_dir[128]; /* below the run directory: sun_path is short */
	const struct config *config;
	struct guard guards[GUARDS_MAX];
	size_t nr_guards;
	struct guarded *guarded;
	struct jobs *registry;
	struct peers *peers;
	struct tree_port tree;
	struct guest *guests;
	const struct guest_events *guest_events;
	struct guest_addresses *addresses;
	struct source *sources;
	struct target *targets;
	struct load *loads;
	struct hold *holds;
	struct process_balancer *balancer;
	struct node_loads *node_loads;
	struct decisions *decisions;
	struct standby *standbys;
	struct pairs *pairs;
	struct declared *declared;
	uint64_t away_check_at; /* uv_now() of the next one */
	struct visitor *visitors;
	bool has_watched_writers; /* since it started (migrate/files/writers.h) */
	struct unix_end *unix_ends;
	struct digests *digests;
	struct events *events;
	struct criu_probe criu;
	int door_fd;
	uv_poll_t door;
	struct asking *asking;
	uv_timer_t tick;
	unsigned ticks_since_job_end;
	size_t adopting; /* cfs-jobs that have not said yet what they are */
	struct pids_service *pids;
};

const struct config_node *service_node(struct service *svc, uint32_t id);
/* The name of a node for messages to users. */
const char *service_node_name(struct service *svc, uint32_t id);
/* peers_get() of NODE's cfs-migrated. */
void service_connect(struct service *svc, uint32_t node, peers_done done, void *ctx);
/* Connects and calls. REQ may go on return. DONE may be NULL, and may be called before return. */
void service_call(struct service *svc, uint32_t node, enum msg_type type, const void *req,
		  uint32_t timeout_ms, rpc_done done, void *ctx);
/* For a request to all nodes: a large cluster uses tree_call(). REQ must live until DONE. */
void service_gather(struct service *svc, uint32_t node, enum msg_type type, const void *req,
		    uint32_t timeout_ms, rpc_done done, void *ctx);
/* Proposes a configuration command. DONE gets its result, unless -errno is returned. */
int service_order(struct service *svc, enum config_cmd type, const void *cmd, rpc_done done,
		  void *ctx);
/* spawn_program() of the helper that args[0] names, which is installed beside cfs-migrated. */
pid_t service_spawn(const struct service *svc, struct spawn_options o);
uint64_t service_random(void);
#define LOG_WHERE_MAX 400
/* Keeps CRIU's log LOG in IMAGES_PATH of a move that failed; RET: " (log: NODE:PATH)", or "" when
 * it cannot. */
void service_keep_log(struct service *svc, const char *images_path, const char *log, uint32_t cpid,
		      char ret_where[LOG_WHERE_MAX]);

#endif
