/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Leases and what follows from them: who serves, who is dead, who takes over, who is a member, who votes.
 *
 * Pure cores; every call is told the time (ms of one monotonic clock per node, never going back).
 *
 * The leader's side keeps these rules:
 * - It grants only while it leads for sure: an entry of its own term is applied and a majority answered within an
 *   election timeout (the caller says so in lease_event.sure), and not right after it stood still itself.
 * - It takes a filesystem from a server only when the lease has ended: lease_ms + margin_ms after it last answered the
 *   server's heartbeat, and as long after it began to lead (its predecessor's grants end in that time).
 * - From LEASE_SHORT_LEVEL on, serve_ms takes the place of lease_ms for a silent server whose members still report.
 * - While heartbeats come late, it waits longer than that for a silent node (patience.h).
 * - The lease of a process that has exited ends margin_ms after the proof, when the mounts' caches have expired. The proof is
 *   that no daemon ran on the node at a moment after every grant to it. A heartbeat of the node voids it.
 * - From the moment it proposes to take a filesystem away it grants nothing on it until the epoch has moved on.
 * - Only an in-sync member whose copy is whole is promoted, the one with the longest log; members that are dead, or say
 *   that theirs is not whole, leave the in-sync set with it. A server that says so of itself serves no more and is
 *   replaced at once.
 * - Only when every in-sync member is alive and has said, at this very epoch, that its copy is not whole, what was synced
 *   has to do: the longest copy that was whole before writes were lost (power) serves, alone in the in-sync set. Such a
 *   copy cannot become whole again before the epoch moves on, so what was said stays true until the compare-and-swap.
 * - When most in-sync members are back from a power loss, the others are waited for during TIME_POWER_LOSS_WAIT_MS only.
 * - A dead node that an administrator has given up is not waited for. When all in-sync members are such, the longest copy
 *   of a living member serves though it is stale, and treats what it lacks as lost (stale_epoch).
 *   The same holds for a lost copy whose node reports that its disk is given up.
 * - A node cannot know by itself that it went back in time, so a copy is unconfirmed from the
 *   start of cfsd until it serves or follows. It serves only after another whole in-sync copy, or
 *   else every in-sync member, has reported, and no whole in-sync copy is longer.
 * - The floor of a filesystem is the latest position that any member has reported as committed.
 *   A whole in-sync copy below it is not promoted and is told the floor. The node compares the
 *   floor with its present position, and if it is still below, reports the copy as restored.
 * - A node that the site's quorum bars gets no lease. When its last one has ended, a whole copy on a node that is not
 *   barred takes over.
 * - No survivor is chosen while an in-sync one is still checking its metadata.
 * - A restored copy ranks with the broken ones, and serves only after every member has reported.
 * - If a node knows a configuration or an epoch that the log never reached, the voters went back in
 *   time. The leader pauses, then moves both past those numbers and compares the copies as above.
 *   If the node has a filesystem that the log lacks, the pause does not end.
 * - A node's declared jobs have one longer lease, at the node's job epoch. When it has ended, the leader
 *   proposes jobs_evict, and grants nothing at that epoch from then on.
 *
 * The node's side: a lease is valid until serve_ms after the heartbeat that it answers was *sent*.
 */
#ifndef CFS_CLUSTER_LEASE_H
#define CFS_CLUSTER_LEASE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/config/config.h"
#include "cluster/config/times.h"
#include "cluster/lease/patience.h"

/* Of cluster/config/times.h, unless a test wants others. */
struct cluster_times {
	uint32_t heartbeat_ms, lease_ms, margin_ms, raft_election_ms, raft_heartbeat_ms, server_heartbeat_ms, serve_ms;
};
#define CLUSTER_TIMES_DEFAULT { TIME_HEARTBEAT_MS, TIME_LEASE_MS, TIME_MARGIN_MS, TIME_RAFT_ELECTION_MS, TIME_RAFT_HEARTBEAT_MS, \
				TIME_SERVER_HEARTBEAT_MS, TIME_SERVE_MS }
/* From this level on, no node serves for longer than serve_ms. */
#define LEASE_SHORT_LEVEL 9u

/* What a node says of its copy of a filesystem. Wire format. */
enum lease_copy {
	LEASE_COPY_WHOLE = 0,	 /* has everything up to its position */
	LEASE_COPY_SURVIVED = 1, /* was whole until writes were lost (power, a failed sync): has what was synced */
	LEASE_COPY_NONE = 2,	 /* empty, half copied */
	LEASE_COPY_BROKEN = 3,	 /* its disk failed or was full: given up, unless there is nothing better */
};

struct lease_position {
	uint32_t fs;
	uint64_t epoch, lsn;
	uint64_t at; /* the epoch of the configuration it was said under */
	enum lease_copy copy;
	bool full; /* there is no room for more on this disk */
	struct wire_usage usage; /* fs 0: there is nothing to say. It goes to the leader apart from the rest, and seldom (usage.c). */
	/* The history of the copy. Nodes that send the plain `heartbeat` leave it zero. */
	struct wire_logpos committed; /* every whole in-sync copy has come at least this far */
	bool unconfirmed;	      /* it has neither served nor followed since cfsd started */
	bool restored;		      /* it is known to have gone back in time */
	bool was_in_sync;	      /* when `committed` was stored, so it has all synced data */
	bool damaged;		      /* it lacks something that another copy may have */
	bool checking;		      /* It is reading its metadata, and may turn out to be broken. Or it is whole, and has
					 not passed the check before a removal (cfsd/replica/removal_check.h). */
	bool given_up;		      /* its disk has failed, and an administrator accepts the loss */
	bool repaired;		      /* it may lack any change before its position */
	bool owes_sync;		      /* a replica has left, and this one has not synced its metadata since */
};

/* Every whole copy that is in sync at EPOCH has come at least to POS. */
struct lease_floor {
	uint32_t fs;
	uint64_t epoch;
	struct wire_logpos pos;
};

static inline bool logpos_is_before(struct wire_logpos a, struct wire_logpos b)
{
	return a.epoch != b.epoch ? a.epoch < b.epoch : a.lsn < b.lsn;
}

struct lease_grant {
	uint32_t fs;
	uint64_t epoch;
};

/* ---- the leader's side ---- */

struct lease_peer {
	uint32_t id;
	bool heard;	   /* a heartbeat came since we lead */
	bool leaving;	   /* it said goodbye and has no lease */
	uint64_t heard_ms; /* when it was last answered; when we began to lead, if not heard yet */
	uint64_t due_ms;   /* when its next heartbeat should come */
	uint64_t exited_ms; /* when the proof came that its daemon has exited; 0: there is none */
	struct lease_position *pos; /* common/by_id.h */
	size_t nr_pos;
	bool tells_history;	 /* its positions have that part */
	uint64_t unconfirmed_ms; /* since when it reports unconfirmed copies; 0: it has none */
	enum node_state proposed; /* state asked for, and when */
	uint64_t proposed_ms;
	uint64_t voter_proposed_ms, full_proposed_ms, down_since_ms;
	uint64_t job_granted_ms, evict_proposed_ms;
	uint32_t evicted_epoch; /* the job epoch whose end was proposed */
	/* liveness.c */
	uint64_t seen_ms;	/* its last heartbeat or report; 0: none that counts */
	bool said_goodbye;	/* in that one */
	bool needs_heartbeats;
	uint64_t unwatched_ms;	/* when it last needed none */
	uint64_t tree_until_ms; /* when it is down without a further report; 0: heartbeats decide */
};

struct lease_leader {
	struct cluster_times times;
	uint32_t self;
	bool leading;
	uint64_t last_ms;	/* of the last event: a gap means that we stood still */
	uint64_t since_ms;	/* nothing is taken away before since_ms + lease_ms + margin_ms */
	uint64_t no_grant_until_ms;
	struct patience patience;
	uint64_t version, calm_since_ms; /* of the configuration; when it changed, or a successor was named */
	struct lease_peer *peers; /* common/by_id.h */
	size_t nr_peers;
	struct lease_taking {
		uint32_t fs;
		uint64_t epoch;	      /* taken away from the server of this epoch: no grants on it */
		uint64_t members_ms;  /* when a change of members was proposed, */
		size_t nr_members;    /* which were so many */
		uint64_t granted_ms;  /* when a lease was granted last */
		uint64_t forget_epoch, forget_ms; /* of the last proposal of fs_forget_departed */
		uint64_t absent_ms;   /* of a shard volume: since when none of its replicas is whole; 0: one is */
		struct wire_logpos floor;
		uint64_t lost_epoch;  /* a node knows it, and the log never reached it; 0: none */
	} *taking; /* common/by_id.h */
	size_t nr_taking;
	uint64_t stripes_ms; /* when the stripe sets were looked at */
	struct lease_grant *grants; /* what lease_actions borrows */
	size_t max_grants;
	struct lease_floor *floors; /* the same */
	size_t max_floors;
	struct lease_ahead {
		uint32_t node;	   /* it knows what our log lacks; 0: none does */
		uint32_t fs;	   /* which it has, and the log lacks; 0: none */
		uint64_t version;  /* of its configuration */
		uint64_t until_ms; /* the end of the pause */
	} ahead;
};

enum lease_event_type {
	LEASE_LEAD,	 /* leads, with an entry of its own term applied */
	LEASE_FOLLOW,	 /* does not lead any more */
	LEASE_HEARTBEAT, /* from node (the leader's own too) */
	LEASE_REPORT,	 /* from node, through the tree; it has `leaving` and renews no lease */
	LEASE_EXITED,	 /* no daemon ran on node at some moment since asked_ms */
	LEASE_TICK,	 /* at least every 50 ms while leading */
};

struct lease_event {
	enum lease_event_type type;
	uint64_t now_ms;
	bool sure; /* raft_core_leads(): for grants */
	uint64_t asked_ms; /* LEASE_EXITED */
	/* LEASE_LEAD: unless `node` is 0, it led the term before, and its daemon had exited by then */
	uint64_t exited_ms;
	uint32_t patience_ms; /* LEASE_LEAD: what the last leader has told */
	/* LEASE_HEARTBEAT */
	uint32_t node;
	bool leaving;
	const struct lease_position *pos;
	size_t nr_pos;
	bool tells_history;
	uint64_t config_version; /* the node's */
	uint64_t connected_ms;	 /* when the connection began that the heartbeat came on */
	uint64_t log_index;	 /* the last entry of the leader's log */
	/* LEASE_TICK: who votes by the consensus' committed membership */
	const uint32_t *voters;
	size_t nr_voters;
	/* LEASE_TICK: has the leader a connection that it dialled to NODE? NULL: to every node. */
	bool (*reaches)(void *ctx, uint32_t node);
	void *ctx;
	const struct usages *usages; /* LEASE_TICK: balance.h; may be NULL */
};

#define LEASE_PROPOSALS_MAX 32
#define LEASE_VOTERS_MAX 7

struct lease_actions {
	const struct lease_grant *grants; /* for the answer to a heartbeat; borrowed until the next step */
	size_t nr_grants;
	const struct lease_floor *floors; /* the same, for copies that seem to be below them */
	size_t nr_floors;
	uint32_t job_epoch; /* for the same answer: the lease of the node's declared jobs; 0: none */
	uint32_t patience_ms; /* for the same answer */
	struct wire_writer proposals[LEASE_PROPOSALS_MAX]; /* commands for the log; freed by lease_actions_release() */
	size_t nr_proposals;
	uint32_t voters[LEASE_VOTERS_MAX]; /* LEASE_TICK: who should vote (raft_core's RAFT_EV_MEMBERS) */
	size_t nr_voters;
	uint32_t successor; /* LEASE_TICK: this voter should lead instead; 0: none */
};

void lease_leader_init(struct lease_leader *l, uint32_t self, const struct cluster_times *times);
void lease_leader_release(struct lease_leader *l);
/* C: the configuration as applied by the leader. OUT is overwritten. */
void lease_leader_step(struct lease_leader *l, const struct lease_event *ev, const struct config *c,
		       struct lease_actions *out);
void lease_actions_release(struct lease_actions *a);
/* The leader thinks that NODE is alive. */
bool lease_leader_alive(const struct lease_leader *l, uint32_t node, uint64_t now_ms);
/* It has proof that the daemon of NODE has exited, and the lease would still run otherwise. */
bool lease_leader_saw_exit(const struct lease_leader *l, uint32_t node, uint64_t now_ms);
/* The connection to NODE is lost. Its copies count as unconfirmed until it reports again, for it may return from a backup. */
void lease_leader_doubt(struct lease_leader *l, uint32_t node);

/* ---- the node's side ---- */

struct lease_node {
	uint32_t self;
	uint32_t lease_ms;
	struct lease_held {
		uint32_t fs;
		uint64_t epoch;	   /* as granted */
		uint64_t until_ms; /* exclusive */
		uint64_t ahead_epoch, ahead_until_ms; /* granted at an epoch that we may not know yet */
		bool reported;	   /* valid at the last lease_node_news() */
	} *held; /* common/by_id.h */
	size_t nr_held;
};

void lease_node_init(struct lease_node *n, uint32_t self, const struct cluster_times *times);
void lease_node_release(struct lease_node *n);
/* The answer to the heartbeat sent at SENT_MS. */
void lease_node_granted(struct lease_node *n, uint64_t sent_ms, const struct lease_grant *grants, size_t nr_grants);
/* Gives all up (goodbye). */
void lease_node_drop(struct lease_node *n);
/*
 * May this node serve FS at EPOCH now? It is the server of C's record at this epoch and holds a lease granted at this
 * epoch or, unexpired, at an earlier one: nobody else was promoted in between, or it would have ended.
 */
bool lease_node_valid(const struct lease_node *n, const struct config *c, uint32_t fs, uint64_t epoch, uint64_t now_ms);
/* Until when it may (0: not now); what cluster_lease_valid() is answered from. */
uint64_t lease_node_until(const struct lease_node *n, const struct config *c, uint32_t fs);
/* A filesystem whose lease has begun or ended since it was last named here; 0: there is no further one. */
uint32_t lease_node_news(struct lease_node *n, const struct config *c, uint64_t now_ms);

/* ---- on the wire: lease_wire.c ---- */

enum { LEASE_POSITION_LEN = 30, LEASE_GRANT_LEN = 12, LEASE_HISTORY_LEN = 17, LEASE_FLOOR_LEN = 28 };

/* Into BUF, NR entries long; the blob borrows it. */
struct wire_blob lease_pack_positions(const struct lease_position *pos, size_t nr, uint8_t *buf);
struct wire_blob lease_pack_grants(const struct lease_grant *grants, size_t nr, uint8_t *buf);
/* 0 and the entries, for the caller to free(); -EBADMSG, -ENOMEM. */
int lease_unpack_positions(const struct wire_blob *b, struct lease_position **ret, size_t *ret_nr);
int lease_unpack_grants(const struct wire_blob *b, struct lease_grant **ret, size_t *ret_nr);
struct wire_blob lease_pack_floors(const struct lease_floor *floors, size_t nr, uint8_t *buf);
int lease_unpack_floors(const struct wire_blob *b, struct lease_floor **ret, size_t *ret_nr);
/* One entry for each position, in their order. Unpacking completes POS; 0 or -EBADMSG. */
struct wire_blob lease_pack_histories(const struct lease_position *pos, size_t nr, uint8_t *buf);
int lease_unpack_histories(const struct wire_blob *b, struct lease_position *pos, size_t nr);

#endif
