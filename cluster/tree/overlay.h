/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One node of the tree (docs/design/scaling.md). Announcements and deltas come from its parent and
 * go on to its children; the nodes' reports travel the other way.
 *
 * Pure core: the driver tells it the time, and acts for it through the operations, which must not
 * call back into it. The driver calls overlay_step() after every other call.
 */
#ifndef CFS_CLUSTER_TREE_OVERLAY_H
#define CFS_CLUSTER_TREE_OVERLAY_H

#include "cluster/feed/config_feed.h"
#include "cluster/tree/announcer.h"
#include "cluster/tree/uplink.h"

struct overlay_ops {
	/* Closes the connection to the parent, and opens one to NODE unless that is 0. */
	void (*connect)(void *ctx, uint32_t node);
	void (*send_report)(void *ctx, const struct msg_tree_report_req *m);
	/* CONN is what came with the child's reports. False: the message was not sent. */
	bool (*send_update)(void *ctx, void *conn, const struct msg_tree_update_req *m);
	bool (*verify)(void *ctx, const struct config_node *voter,
		       const struct wire_announcement *a, const struct wire_voter_signature *s);
	/* Appends this node's `node_report`. */
	void (*describe_self)(void *ctx, struct wire_writer *w);
	/* On the leader: a report has arrived; ask the voters to sign. */
	void (*gathered)(void *ctx, const struct wire_node_report *report);
	void (*ask_voters)(void *ctx, struct announcer *a);
};

/* What the node knows without the tree. */
struct overlay_view {
	uint64_t now_ms;
	const struct config *config;
	uint32_t leader; /* from Raft or from a majority of the voters; 0: unknown */
	uint64_t term; /* in which this node leads; 0: it does not */
};

struct overlay {
	const struct overlay_ops *ops;
	void *ctx;
	struct announcer announcer;
	struct uplink uplink;
	uint32_t dialled;
	bool is_connected, must_subscribe;
	bool needs_heartbeats; /* by the configuration */

	struct config_cursor cursor;
	struct config_feed feed;
	struct wire_announcement latest; /* of the feed's head */
	struct wire_writer signatures;
	uint64_t latest_ms, contact_until_ms;
	unsigned nr_doubts; /* announcements in a row that were refused or behind */
	uint64_t doubt_until_ms;

	struct overlay_child {
		uint32_t node;
		void *conn;
		uint64_t base, heard_ms;
	} *children; /* common/by_id.h */
	size_t nr_children;
	uint64_t broadcast_ms;

	struct wire_writer reports; /* that wait to go up together */
	uint64_t flush_ms, own_report_ms; /* when each is due */
};

void overlay_init(struct overlay *o, uint32_t self, const struct overlay_ops *ops, void *ctx);
void overlay_release(struct overlay *o);
/* Does what is due or what the view demands. Returns the time of the next step, or UINT64_MAX. */
uint64_t overlay_step(struct overlay *o, const struct overlay_view *v);

void overlay_parent_up(struct overlay *o);
void overlay_parent_down(struct overlay *o, uint64_t now_ms);
/* NULL, or a configuration that the quorum vouches for. The node may have a newer one. */
const struct config *overlay_update(struct overlay *o, const struct overlay_view *v,
				    const struct msg_tree_update_req *m);
void overlay_report(struct overlay *o, const struct overlay_view *v, uint32_t child, void *conn,
		    const struct msg_tree_report_req *m);
void overlay_child_down(struct overlay *o, uint32_t child, const void *conn);
/* The next step sends this node's report. */
void overlay_report_now(struct overlay *o);

/* The leader by a recent announcement; 0: there is no contact with the quorum. */
uint32_t overlay_leader(const struct overlay *o, uint64_t now_ms);
/* True if the tree is not enough for this node, so that it must talk to the voters itself. */
bool overlay_needs_voters(const struct overlay *o, uint64_t now_ms);

#endif
