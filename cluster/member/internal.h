/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shared by the files of the cluster thread only (cluster.c and those it drives). */
#ifndef CFS_CLUSTER_INTERNAL_H
#define CFS_CLUSTER_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "cluster/feed/address_hints.h"
#include "cluster/lease/balance.h"
#include "cluster/lease/director.h"
#include "cluster/lease/spreader.h"
#include "cluster/member/cluster.h"
#include "cluster/member/keys.h"
#include "cluster/member/propose.h"
#include "cluster/member/usage.h"
#include "cluster/raft/raft_core.h"
#include "cluster/raft/raft_store.h"
#include "cluster/identity/state_dir.h"
#include "cluster/client/voices.h"
#include "cluster/tree/overlay.h"
#include "wire/rpc/rpc.h"
#include "wire/tls/tls.h"

enum {
	CLUSTER_TICK_MS = 20,	     /* links, proposals, leases that end */
	CLUSTER_IDLE_TICK_MS = 2000, /* the same on a node that only follows the tree */
	CLUSTER_LEAD_TICK_MS = 40,   /* the leader's duties */
	CLUSTER_POLL_HOLD_MS = 2000, /* how long config_get waits for news */
	CLUSTER_PROPOSE_MS = 3000,   /* how long a proposal looks for a quorum */
};

/* A connection we keep to another node. */
struct link {
	struct link *next;
	struct cluster *cl;
	uint32_t node; /* 0: slot is free */
	struct rpc_conn *conn;
	struct node_address address; /* that was dialled last */
	bool up;
	uint64_t dial_ms; /* not before */
	uint32_t backoff_ms;
	uint64_t wanted_ms; /* when it was needed last */
	uint64_t in_seq; /* the newest accepted connection that brought consensus messages (G13) */
};

struct held_send {
	struct held_send *next;
	uint32_t to;
	size_t len;
	void *data;
};

/* Someone waits for a newer configuration. */
struct poll {
	struct poll *prev, *next;
	struct rpc_req *rq;
	uint64_t known, base, until_ms;
};

/* addresses.c */
struct addresses {
	struct address_hints hints;
	struct node_address peer; /* of cfs up --peer; port 0: none */
	/* Short connections: to the peer, to this node's recorded address, and to each node in turn. */
	struct address_visit {
		struct cluster *cl;
		struct rpc_conn *conn;
	} to_peer, to_former, to_next;
	enum { TWIN_UNKNOWN, TWIN_ABSENT, TWIN_PRESENT } twin; /* a copy of this node, at its recorded address */
	size_t turn;
	uint64_t round_ms, leader_visit_ms; /* the next ones */
	bool had_moved, is_recording;
};

enum { CLUSTER_LEASE_CHAINS = 256 };

struct cluster {
	atomic_int refs; /* the user, the thread, letters on their way to the user */
	struct node_identity id;
	struct cluster_times times;
	char *state_dir, *tls_dir;

	/* the user's thread */
	struct mailbox *user_mb;
	const struct cluster_events *events;
	void *ctx;
	bool stopped;

	/* Any thread reads these without a lock. Only the cluster thread writes, and it never moves or removes an entry. */
	struct cluster_lease {
		uint32_t fs;
		_Atomic uint64_t epoch, until_ms;
		struct cluster_lease *next;
	} *_Atomic leases[CLUSTER_LEASE_CHAINS]; /* hashed by filesystem */
	_Atomic uint32_t patience_ms;		 /* as the leader has told it last */

	/* Any thread asks whether the configuration is the newest; the cluster thread answers with a version that has been (0: none yet). */
	atomic_bool current_wanted;
	_Atomic uint64_t current_version;
	bool catching_up;
	uint64_t led_ms; /* when this node last led, or else when it started */

	/* any thread, under the lock; by filesystem (common/by_id.h) */
	pthread_mutex_t lock;
	struct lease_position *pos;
	size_t nr_pos;
	struct lease_floor *floors; /* of the last answer to a heartbeat */
	size_t nr_floors;

	/* loads.c: any thread, under the lock */
	struct wire_writer own_load; /* not sent yet */
	struct node_load {
		uint32_t node, len;
		uint64_t at_ms;
		void *bytes;
	} *loads; /* the leader's; common/by_id.h */
	size_t nr_loads;

	/* the cluster thread */
	pthread_t thread;
	uv_sem_t started;
	int start_status;
	uv_loop_t loop;
	struct mailbox *mb;
	struct tls_identity *tls;
	struct rpc *rpc;
	uv_timer_t tick, raft_timer, heartbeat_timer;
	const struct config *config; /* the newest known */
	struct config *applied; /* the state machine of the log; never handed on */

	struct raft_store *store;
	struct raft_core *core;
	unsigned raft_depth;	   /* inside a step of the core */
	unsigned hold_completions; /* the list of proposals is being walked */
	unsigned nr_unsynced_votes;	   /* hard states on their way to the disk */
	struct held_send *held, **held_tail; /* wait for those */
	uint64_t disk_first, disk_last;	   /* entries in the store */
	struct proposal *proposals;
	bool log_restored; /* the log's directory is a copy, and is not marked as ours again yet */

	/* tree_io.c */
	struct overlay overlay;
	uv_timer_t tree_timer;
	struct rpc_conn *parent_conn;
	struct tls_signer *signer;

	/* pace.c */
	uv_timer_cb on_tick; /* NULL before the start and after the end */
	bool is_direct;	     /* it keeps links to the voters, and sends heartbeats */
	uint64_t direct_since_ms, direct_until_ms;
	struct deferred *deferred;

	void (*renew_job_lease)(uint32_t epoch, uint64_t until_ms);
	bool (*measure_disks)(void *disks, struct wire_usage ret_by_class[NR_CLASSES]);
	uint64_t (*state_hang_ms)(void *disks);
	void *disks;

	/* site_quorum_io.c */
	struct {
		struct site_quorum_source source;
		enum site_quorum state; /* at the last tick */
		uint64_t propose_ms;	/* not before */
	} site;

	/* sole_voter.c */
	struct rpc_conn *compare_conn;
	uint64_t compare_ms; /* the next attempt; UINT64_MAX: none is needed */

	struct addresses addresses;
	struct link *links; /* kept to the end, for calls under way point to them; free ones are used again */
	uint64_t next_seq; /* of accepted connections */

	struct worker *worker;
	struct key_keeper keys;
	uint64_t clock_s, clock_ms; /* the cluster's clock (config.h) was at so many seconds at that time of ours */
	bool clock_proposed;
	unsigned nr_joining; /* joins in progress */
	struct port_prober *prober; /* made for the first probe */
	bool told_removed;	/* that this node was removed: others have said so */

	struct lease_leader lease_leader;
	struct lease_node lease_node;
	struct director_leader directors;
	struct voices voices; /* who leads, and what is decided, as others say */
	bool made_voter;      /* by the log, and the configuration has not said it yet */
	uint64_t log_leader_ms; /* when the log last knew who leads */
	uint64_t sure_ms;	/* when this node last knew it by any means */
	bool told_stranded, told_ahead;
	struct link *asked; /* last, while nobody was known to lead */
	uint64_t leader_heard_ms;
	uint64_t lead_tick_ms, ca_key_ms, exit_hurry_ms;

	/* usage.c */
	uint64_t usage_ms;	/* when it is told next */
	struct wire_usage disk[NR_CLASSES]; /* this node's, as the worker saw it last */
	bool measuring;
	struct usage_of {
		uint32_t node;
		uint64_t at_ms;
		struct wire_writer rows;
	} *usages; /* the leader's; common/by_id.h */
	size_t nr_usages;
	struct balancer balancer;
	struct spreader spreader;
	struct usages spread_usages; /* as the spreader saw them last */
	bool spreader_waits, spreader_is_due; /* its order is on the way; has been applied */

	struct config_feed feed;     /* for those who ask this node */
	struct config_cursor cursor; /* for what this node asks the leader */
	atomic_uint nr_unsaved;	     /* configurations that wait for the worker */
	struct poll *polls;
	size_t nr_polls;
	bool polling;
	uint64_t poll_ms; /* ask again not before */

	uint64_t vouched_ms; /* the last answer to status_direct; at first the start */
	bool ends_silently, is_withdrawn;
	bool leaving, goodbye_said, files_gone, transferring;
	bool vote_goes; /* the leader's: another node shall vote in its place */
	uint64_t leave_until_ms, transfer_ms;
};

/* ---- state.c ---- */
uint64_t cluster_now_ms(void);
struct cluster *cluster_ref(struct cluster *cl);
void cluster_unref(struct cluster *cl);
/* [worker] DONE runs on the cluster thread, without fail. */
void cluster_bring_back(struct cluster *cl, void (*done)(void *arg), void *arg);

/* ---- trust.c ---- */
/* 0 when unknown. */
uint32_t cluster_leader(const struct cluster *cl);
/* What others may build on: of a voter what it knows itself, not what it was told. */
uint32_t cluster_leader_to_tell(const struct cluster *cl);
/* This node follows the consensus, whoever speaks in it. Others take part as far as the leader wants them to. */
bool cluster_votes(const struct cluster *cl);
/* By its own log, which may not have heard that it votes no more; or by the configuration, which comes after the log. */
bool cluster_votes_by_log(const struct cluster *cl, size_t *ret_nr_voters);
bool cluster_votes_by_configuration(const struct cluster *cl);
/* Whose word counts has changed. */
void cluster_note_voters(struct cluster *cl);
/* Who is said to lead, for a long time now, but by too few to be believed; 0: nobody. */
uint32_t cluster_stranded_from(const struct cluster *cl);
void trust_tick(struct cluster *cl, uint64_t now);

/* ---- pace.c ---- */
/* A tick follows in the next turn of the loop; or within CLUSTER_TICK_MS, on a node that is direct. */
void pace_tick_now(struct cluster *cl);
void pace_tick_soon(struct cluster *cl);
/* Makes this node direct for a while. */
void pace_need_voters(struct cluster *cl);
/* The same for a request. True: its handler gets RQ again when the leader has been found. */
bool pace_defer(struct cluster *cl, struct rpc_req *rq);
/* At the end of each tick. */
void pace_tick(struct cluster *cl, uint64_t now);
void pace_stop(struct cluster *cl);

/* ---- tree_io.c ---- */
void tree_io_start(struct cluster *cl);
void tree_io_step(struct cluster *cl);
void tree_io_stop(struct cluster *cl);

/* ---- raft_io.c ---- */
int raft_io_open(struct cluster *cl);
int raft_io_start(struct cluster *cl);
void raft_io_stop(struct cluster *cl);
/* INDEX and TERM of the entry; -EREMCHG, -EAGAIN. */
int raft_io_submit(struct cluster *cl, const void *cmd, size_t len, uint64_t *ret_index, uint64_t *ret_term);
void raft_io_members(struct cluster *cl, const uint32_t *ids, size_t nr);
int raft_io_transfer(struct cluster *cl, uint32_t to); /* 0: to any voter */
void raft_io_exited(struct cluster *cl, uint32_t node, uint64_t asked_ms);
void raft_io_serve(struct cluster *cl);
/* Drops the log. The new one begins with SNAPSHOT at TERM, or is empty if its index is 0. */
void raft_io_replace_log(struct cluster *cl, uint64_t term, const struct raft_core_snapshot *snapshot);

/* ---- site_quorum_io.c ---- */
void site_quorum_tick(struct cluster *cl, uint64_t now);

/* Both must agree: leases are dropped only when a tick sees a change, and a tick may be late. */
static inline bool site_quorum_may_serve(const struct cluster *cl)
{
	return site_quorum_allows(cl->site.state) && site_quorum_allows(site_quorum_get(&cl->site.source));
}

/* ---- sole_voter.c ---- */
void sole_voter_tick(struct cluster *cl, uint64_t now);

/* ---- addresses.c ---- */
void addresses_tick(struct cluster *cl, uint64_t now);
void addresses_serve(struct cluster *cl);

/* ---- exits.c ---- */
void exits_serve(struct cluster *cl);

/* ---- level.c ---- */
/* The level that CMD raises the cluster to; 0 if it is another command. */
unsigned level_of_command(const void *cmd, size_t len);
/* False if this node leads, and its log raises the level beyond what the peer of CONN supports. */
bool level_may_replicate_to(const struct cluster *cl, const struct rpc_conn *conn);
void level_serve(struct cluster *cl);

/* ---- links.c ---- */
struct link *link_of(struct cluster *cl, uint32_t node);
/* The connection to NODE, NULL when it is not up. */
struct rpc_conn *link_conn(struct cluster *cl, uint32_t node);
/* The leader's, or when it is unknown one after the other of those that are up; NULL: none is. */
struct link *link_to_ask(struct cluster *cl);
void links_tick(struct cluster *cl, uint64_t now);
void links_stop(struct cluster *cl);
extern const struct rpc_conn_events links_accept_events;

/* ---- heartbeat.c ---- */
void heartbeat_start(struct cluster *cl);
void heartbeat_lead(struct cluster *cl, bool leads);
void heartbeat_tick(struct cluster *cl, uint64_t now);
/* The leases, as any thread may ask for them. */
void heartbeat_publish(struct cluster *cl);
/* [any thread] When the published lease on FS at EPOCH ends; 0: there is none. */
uint64_t heartbeat_lease_end(struct cluster *cl, uint32_t fs, uint64_t epoch);
/* If this node waits for a lease the next one goes out in MS. */
void heartbeat_hurry(struct cluster *cl, uint32_t ms);
/* Sends one now; LEAVING says goodbye. */
void heartbeat_send(struct cluster *cl);
void heartbeat_serve(struct cluster *cl);

/* ---- loads.c ---- */
/* This node's load, for the caller to release; empty if there is no new one. */
struct wire_writer loads_take_own(struct cluster *cl);
void loads_note(struct cluster *cl, uint32_t node, const struct wire_blob *load);

/* ---- services.c ---- */
void services_tick(struct cluster *cl);
void services_serve(struct cluster *cl);

/* ---- config_io.c ---- */
/* Takes C, which is to be believed, when it is newer: tells everybody who waits. */
void config_adopt(struct cluster *cl, const struct config *c);
/* Posts the newest to the user. */
void config_tell(struct cluster *cl);
/* The configuration in a reply to a request with the base of `cursor`; borrowed. NULL: none. */
const struct config_image *config_from_reply(struct cluster *cl, const struct wire_blob *whole, const struct wire_blob *deltas);
void config_poll_tick(struct cluster *cl, uint64_t now);
void config_fetch(struct cluster *cl); /* from the leader, at once */
void config_io_stop(struct cluster *cl);
void config_serve(struct cluster *cl);
/* The leader was heard from within a lease, and knew no newer configuration than ours. */
bool cluster_has_quorum(const struct cluster *cl);

/* ---- port_probe_io.c ---- */
void port_probe_serve(struct cluster *cl);

/* ---- join.c ---- */
int join_load(struct cluster *cl); /* before the thread runs */
void join_serve(struct cluster *cl);
/* 0: the token is known, unused and not too old. -EKEYREJECTED, -EKEYEXPIRED. */
int join_check_token(struct cluster *cl, const struct wire_blob *secret);
/* 0, or -EADDRNOTAVAIL: the other nodes could never connect to it. */
int join_check_address(const struct cluster *cl, const char *host, uint16_t port);
void join_tick(struct cluster *cl, uint64_t now); /* a voter gets itself the CA's key */

#endif
