/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The times of the lease contract, in ms. The leader, a server, its members and the mounts each keep one side of it, by their
 * own clocks. No answer is ever stale because of the order that is asserted here, so a time of the contract stands nowhere else.
 */
#ifndef CFS_CLUSTER_TIMES_H
#define CFS_CLUSTER_TIMES_H

#include <assert.h>

enum {
	/* The voters. */
	TIME_RAFT_HEARTBEAT_MS = 40,
	TIME_RAFT_ELECTION_MS = 200,
	TIME_NEW_LEADER_MS = 1000,     /* a command waits this long for a handover or an election, split votes included */
	TIME_REPLACE_VOTER_MS = 30000, /* a voter dead this long is replaced when another node is there */

	/* The leader and a server. */
	TIME_HEARTBEAT_MS = 100, /* a node asks for its leases this often */
	TIME_SERVER_HEARTBEAT_MS = 50, /* and a server this often */
	TIME_SERVE_MS = 300,	 /* a server may serve this long after it sent a heartbeat that was answered */
	TIME_LEASE_MS = 500,	 /* one of a version below level 9 may so long; and so long a node counts as alive */
	TIME_MARGIN_MS = 100,	 /* the leader waits this long beyond a lease before it promotes another */
	TIME_PATIENCE_MAX_MS = 2500, /* while heartbeats come late, a node may be silent for up to this long (cluster/lease/patience.h) */

	/* After most replicas have lost power, the leader waits this long for the others, which may have unsynced changes. */
	TIME_POWER_LOSS_WAIT_MS = 60000,

	/* The leader and a node that runs declared jobs. Their end costs more than a failover, and cfsd can restart within the lease. */
	TIME_JOB_LEASE_MS = 3000,
	TIME_JOB_MARGIN_MS = 300, /* for the node to kill them */

	/* The tree of a large cluster. No lease depends on these. */
	TIME_ANNOUNCE_MS = 1000,     /* the leader announces the configuration, and nodes report, this often */
	TIME_PARENT_SILENT_MS = 1350, /* a node leaves a parent that has sent nothing for this long */
	TIME_CONTACT_MS = 3000,	     /* an announcement counts this long as contact with the quorum */
	TIME_TREE_DOWN_MS = 8000,    /* a node that has not reported for this long is down */

	/* A server and its members. */
	TIME_MEMBER_ANSWER_MS = 500, /* a member that owes an answer is let go when its machine is silent for this long */
	TIME_MEMBER_SLOW_MS = 5000,  /* or after this long, when only its daemon is */
	TIME_BULK_SILENT_MS = 3000,  /* data volumes fill the links, so a connection to a node that is up may stall this long */
	TIME_BULK_SLOW_MS = 12000,   /* they also fill the disks, so a daemon may stall this long; a mount waits 15 s for an object */
	TIME_ATTACH_MS = 700,	     /* a new server waits this long for the in-sync members */

	/* A server and its mounts. */
	TIME_FRESH_MS = 80,	  /* a mount uses its caches this long after it sent a request that was answered */
	TIME_LATE_MS = 60,	  /* where its mount cannot wait for it, a woken thread takes a reply within this time (fuse/coherence/loans.h) */
	TIME_STALE_MS = 100,	  /* a server that has stopped waits this long before it lets another begin */
	TIME_SILENCE_MS = 500,	  /* a server waits this long before it takes the tokens of a mount that it has cut off */
	TIME_DROP_PAGES_MS = 500, /* a mount tries this long to drop the pages of a file */
	TIME_REVOKE_MS = 1000,	  /* a mount has this long to answer a revoke or a recall */
	TIME_OWNER_DOWN_MS = 1500, /* who needs what a mount owns waits this long for it to connect again, if its node is down */
	TIME_OWNER_AWAY_MS = 5000, /* and this long if its node is up: its daemon may be starting again */
	TIME_WALK_MS = 1000,	  /* this long after a look-up has told of an inode, a system call may be on its way to it */
};

static_assert(3 * TIME_RAFT_HEARTBEAT_MS < TIME_RAFT_ELECTION_MS, "two lost messages do not start an election");
static_assert(3 * TIME_HEARTBEAT_MS < TIME_LEASE_MS, "a lease outlasts two lost heartbeats");
static_assert(TIME_SERVER_HEARTBEAT_MS + TIME_RAFT_ELECTION_MS < TIME_SERVE_MS, "a lease outlasts a quick election");
static_assert(TIME_SERVE_MS <= TIME_LEASE_MS, "an older leader waits long enough");
static_assert(TIME_ANNOUNCE_MS + TIME_CONTACT_MS + 2 * TIME_PARENT_SILENT_MS < TIME_TREE_DOWN_MS,
	      "a node whose parent is cut off has time to try two others");
static_assert(TIME_PATIENCE_MAX_MS < TIME_JOB_LEASE_MS, "a dead node's files are served again before its jobs start elsewhere");
static_assert(TIME_MEMBER_ANSWER_MS < TIME_MEMBER_SLOW_MS, "a dead member is let go before a slow one");
static_assert(TIME_MEMBER_ANSWER_MS < TIME_ATTACH_MS, "a member has more time to connect than to answer");
static_assert(TIME_FRESH_MS < TIME_STALE_MS, "the difference is for clocks that run at different speeds");
static_assert(TIME_STALE_MS <= TIME_MARGIN_MS, "what was answered at the very end of a lease is stale before another serves");
static_assert(TIME_STALE_MS <= TIME_SILENCE_MS, "a mount that is cut off stops using its tokens before they are taken");
static_assert(TIME_FRESH_MS + TIME_LATE_MS <= TIME_SILENCE_MS, "so does the kernel of a mount whose daemon is stopped");
static_assert(TIME_SILENCE_MS <= TIME_OWNER_DOWN_MS, "a mount has stopped changing what it owns before that is taken from it");
static_assert(TIME_DROP_PAGES_MS < TIME_REVOKE_MS, "a busy mount answers before it is cut off");

#endif
