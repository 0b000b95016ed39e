/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node's membership in the cluster: its thread keeps consensus, heartbeats and leases, away from the file service's
 * disk waits. Everybody else on the node reads the configuration and asks for changes through here.
 *
 * Thread: cluster_start() makes one with a loop of its own (real-time priority and locked memory where allowed).
 * Callbacks are posted to the mailbox given at start, so they run on the user's loop. Functions are called on the
 * user's loop unless marked [any thread].
 */
#ifndef CFS_CLUSTER_CLUSTER_H
#define CFS_CLUSTER_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/config/config_storage.h"
#include "cluster/lease/lease.h" /* struct cluster_times, struct lease_position */
#include "common/mailbox.h"

struct cluster;
struct node_identity;

struct cluster_conf {
	const char *state_dir; /* /var/lib/cfs */
	struct cluster_times times; /* zeros: the defaults */
	struct site_quorum_source site_quorum;
	/* May be NULL. On the cluster thread: the node may run its declared jobs until then. */
	void (*renew_job_lease)(uint32_t epoch, uint64_t until_ms);
	/* May be NULL. On a worker: the space for replicas. False: that of the state directory. */
	bool (*measure_disks)(void *disks, struct wire_usage ret_by_class[NR_CLASSES]);
	/* May be NULL. On the cluster thread: how long the disk of the state directory has not answered. */
	uint64_t (*state_hang_ms)(void *disks);
	void *disks;
};

struct cluster_events {
	/* A newer configuration (config_ref() keeps it). The first comes soon after start, from disk. */
	void (*config)(void *ctx, const struct config *c);
	/* The lease on FS has begun, or was lost (expired, or the epoch moved on): ask cluster_lease_valid(), and serve or stop. */
	void (*lease)(void *ctx, uint32_t fs);
};

/* The node must have been made by `cfs init` or `cfs join`. 0; -ENOENT: neither was done; -EPROTONOSUPPORT: state
   directory of a newer version; other -errno. */
int cluster_start(const struct cluster_conf *conf, struct mailbox *mb, const struct cluster_events *events, void *ctx,
		  struct cluster **ret_cluster);
/*
 * Says goodbye: the node gives its leases up, so the user must have stopped serving before. Waits for others to take over
 * what it serves and for another to lead (below a second), and to have the only vote if this node has it (below four). No
 * callback comes after this, also of pending changes.
 */
void cluster_stop(struct cluster *cl);

uint32_t cluster_node_id(const struct cluster *cl);
uint64_t cluster_id(const struct cluster *cl);
/* Name, host, base port (cluster/identity/state_dir.h); borrowed. */
const struct node_identity *cluster_identity(const struct cluster *cl);

/* [any thread] True while this node may serve FS at EPOCH: it is the recorded server and its lease has not run out. */
bool cluster_lease_valid(struct cluster *cl, uint32_t fs, uint64_t epoch);
/* [any thread] For how long a node may be silent because heartbeats come late (cluster/lease/patience.h). */
uint32_t cluster_patience_ms(const struct cluster *cl);
/* [any thread] How far this node's copy has come, and what it is worth; goes out with heartbeats and decides who is
   promoted. */
void cluster_report_position(struct cluster *cl, const struct lease_position *pos);
/* [any thread] The floor (cluster/lease/lease.h) that the leader has told for FS at EPOCH; zeros: none. */
struct wire_logpos cluster_floor(struct cluster *cl, uint32_t fs, uint64_t epoch);
/* [any thread] This node has no copy of FS any more. */
void cluster_forget_position(struct cluster *cl, uint32_t fs);
/*
 * [any thread] Is the configuration of this VERSION at least as new as any that an earlier process here has known? After a crash a node
 * begins with an old one, and passes through those that followed. When that is not known yet it is found out, and the configuration told again.
 */
bool cluster_is_current(struct cluster *cl, uint64_t version);

/*
 * [any thread] In a large cluster (cluster/config/tree_shape.h), sends this node's LOAD to the leader, once and without a
 * guarantee. It has at most CLUSTER_LOAD_MAX bytes, which only the caller understands.
 */
#define CLUSTER_LOAD_MAX 1024u
void cluster_report_load(struct cluster *cl, const struct wire_blob *load);
/* [any thread] On the leader, calls FN with the latest load of each node, in the order of their ids. */
typedef void (*cluster_load_fn)(void *ctx, uint32_t node, uint64_t age_ms, const struct wire_blob *load);
void cluster_each_load(struct cluster *cl, cluster_load_fn fn, void *ctx);

/* STATUS 0, or -EAGAIN: epoch was not EXPECTED (read the configuration again), -EHOSTUNREACH: no quorum in time. */
typedef void (*cluster_done)(void *ctx, int status);
/* Compare-and-swap of FS: if its epoch is EXPECTED it becomes EXPECTED + 1 with this server and in-sync set. */
void cluster_fs_change(struct cluster *cl, uint32_t fs, uint64_t expected, uint32_t server, const uint32_t *in_sync,
		       size_t nr_in_sync, cluster_done done, void *ctx);
/* An administrator wants NODE to serve FS (0: whoever does), if its epoch is EXPECTED. */
void cluster_fs_want(struct cluster *cl, uint32_t fs, uint64_t expected, uint32_t node, cluster_done done, void *ctx);
/* An administrator's COMMAND, encoded; it is copied. */
void cluster_order(struct cluster *cl, const struct wire_blob *command, cluster_done done, void *ctx);

#endif
