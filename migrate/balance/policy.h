/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The decisions of process balancing. Pure: docs/design/balancing.md gives the reasons, and
 * tests/sim/balance_sim.c drives it.
 */
#ifndef CFS_MIGRATE_BALANCE_POLICY_H
#define CFS_MIGRATE_BALANCE_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	POLICY_SAMPLE_MS = 1000,
	POLICY_WINDOW = 4, /* seconds of samples that count */
	POLICY_STAY_MS = 30000, /* after a move */
	POLICY_PEERS = 32, /* a larger cluster is sampled at random */
	POLICY_RESERVATIONS = 1024,
};

struct node_load {
	uint32_t id;
	uint32_t millicpus; /* thousandths of a processor; not 0 */
	uint32_t speed; /* of one processor; only ratios count; not 0 */
	uint32_t runnable; /* threads now */
	uint32_t lowest, highest; /* the same within the window */
	uint64_t free_bytes, total_bytes;
	uint32_t jobs; /* busy or not */
};

/* What a process tree asks of a node. */
struct demand {
	uint32_t threads;
	uint64_t bytes;
};

/* ---- a node's own load ---- */

/* Room for a tree that the samples do not show yet. */
struct reservation {
	uint32_t cpid; /* 0 for a new job */
	struct demand demand;
	uint64_t until_ms; /* the first sample from then on ends it */
};

/* Starts zeroed. */
struct load_meter {
	struct node_load latest;
	struct {
		uint64_t second;
		uint32_t lowest, highest;
	} window[POLICY_WINDOW];
	struct reservation reservations[POLICY_RESERVATIONS];
	size_t nr_reservations;
};

/* SAMPLE needs no `lowest` and `highest`. AT_MS is when its measurement began. */
void load_meter_sample(struct load_meter *m, const struct node_load *sample, uint64_t at_ms);
/* After a move: a burst must not hide that only REMAINING threads were there all the time. */
void load_meter_depart(struct load_meter *m, uint32_t remaining);
/* The latest sample, with the reservations as if they had arrived. */
struct node_load load_meter_read(const struct load_meter *m);
/* Refuses if the load has risen above HIGHEST, on which the source decided, or memory is short. */
bool load_meter_admits(const struct load_meter *m, struct demand d, uint32_t highest);
/* False if there are too many. */
bool load_meter_reserve(struct load_meter *m, const struct reservation *r);
void node_load_add(struct node_load *n, struct demand d);

/* ---- automatic moves ---- */

/* What the policy remembers of a tree while it runs on this node. */
struct tree_history {
	uint64_t busy_since_ms; /* 0: it is idle */
	uint64_t not_before_ms;
	uint32_t threads[POLICY_WINDOW]; /* by second */
	unsigned failures;
	uint64_t refusers; /* bit (id % 64) of each node to which a move has failed */
};

struct tree_history tree_history_new(uint64_t now_ms, bool has_moved);
void tree_history_sample(struct tree_history *h, uint32_t threads, uint64_t now_ms);
void tree_history_fail(struct tree_history *h, uint32_t target, uint64_t now_ms);

struct candidate {
	size_t index; /* for the caller */
	const struct tree_history *history;
	uint64_t bytes;
	uint32_t rank; /* among trees that gain by a move, the lowest rank goes first */
	const uint32_t *allowed; /* ids of nodes; NULL: all */
	size_t nr_allowed;
};

struct proposed_move {
	size_t candidate;
	struct node_load target;
	struct demand demand;
	bool is_for_memory;
	bool overshoots; /* it overloads the target instead, so any other move goes first */
	uint32_t remaining; /* threads on the source */
	double speedup;
};

/* False if no load of another node could make the tree move now. */
bool policy_may_move(const struct node_load *self, const struct tree_history *h, uint64_t now_ms);
bool policy_allows(const uint32_t *allowed, size_t nr_allowed, uint32_t node);
/* Picks at most one move from SELF to one of PEERS. */
bool policy_propose(const struct node_load *self, const struct node_load *peers, size_t nr_peers,
		    const struct candidate *candidates, size_t nr_candidates, uint64_t now_ms,
		    struct proposed_move *ret);

/* ---- the node `best` ---- */

/*
 * The node of NODES on which D runs fastest. Ties go to the lowest load, the fewest jobs, and SELF.
 * NULL: none has the memory.
 */
const struct node_load *policy_best(const struct node_load *nodes, size_t nr, uint32_t self,
				    struct demand d);

#endif
