/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A cluster of thousands of nodes. Every node runs the product's cores: the tree, deltas, leader
 * confirmation and the codecs, and on the voters Raft, the configuration's commands and the
 * leader's decisions. The drivers around them, the network and the signatures are models.
 */
#ifndef CFS_TESTS_SIM_SCALE_SCALE_H
#define CFS_TESTS_SIM_SCALE_SCALE_H

#include "cluster/client/voices.h"
#include "cluster/lease/lease.h"
#include "cluster/tree/overlay.h"
#include "tests/sim/raft_disk.h"

#define SECOND (1000 * MS)

struct traffic {
	uint64_t messages, bytes; /* sent and received */
};

/* Of a node that has taken part in Raft. */
struct voter {
	uint32_t proc;
	struct raft_disk *disk;
	struct raft_core *core;
	struct config *applied;
	struct lease_leader leases;
	struct config_feed feed;
	uint64_t lead_tick_ms;
};

struct node {
	uint32_t id;
	bool is_up, is_cut_off;
	bool is_healthy; /* it has been UP and reachable since the phase began */
	uint64_t boots, link_busy_until;
	struct traffic traffic;
	const struct config *config; /* survives a reboot */
	struct voter *voter;

	struct overlay overlay;
	uint64_t step_at;
	struct node *parent;
	uint64_t dials, parent_boots; /* they name the connection to the parent */

	struct voices voices;
	struct config_cursor cursor;
	uint64_t direct_until; /* 0: it sends no heartbeats */
};

struct packet {
	struct node *from, *to;
	enum msg_type type;
	bool is_reply;
	uint64_t tag; /* the connection, or what the caller remembers of a call */
};

extern struct scale {
	struct world world;
	uint64_t seed;
	struct node *nodes; /* by id */
	uint32_t nr_nodes;
	const struct config *committed;
	uint64_t *commit_times; /* by version: when the first change from there on was committed */
	uint64_t slowest_news; /* from a commit until a healthy node had it */
	size_t most_children; /* of a node that does not vote */
} sim;

#define EACH_NODE(n) for (struct node *n = sim.nodes + 1; (n) <= sim.nodes + sim.nr_nodes; (n)++)

static inline uint64_t now_ms(void)
{
	return sim.world.now / MS;
}

/* main.c */
void fail(const char *fmt, ...) __attribute__((noreturn, format(printf, 1, 2)));
#define require(holds, ...) ((holds) ? (void)0 : fail(__VA_ARGS__))

/* network.c */
typedef void (*node_fn)(struct node *n, uint64_t arg);
/* Not called if the node dies first. */
void node_after(struct node *n, uint64_t delay_us, node_fn fn, uint64_t arg);
bool network_connects(const struct node *a, const struct node *b);
void network_send(struct packet p, const void *msg);
void network_reply(const struct packet *to, const void *msg);
void network_count_handshake(struct node *a, struct node *b);

/* node.c */
void node_start(struct node *n);
void node_kill(struct node *n);
void node_receive(const struct packet *p, const void *msg);
void node_adopt(struct node *n, const struct config *c);
bool node_votes(const struct node *n);

/* voter.c */
void voter_found_cluster(struct node *n);
void voter_start(struct node *n);
void voter_kill(struct node *n);
void voter_receive(struct node *n, uint32_t from, const struct wire_blob *message);
bool voter_leads(const struct node *n);
/* In which N leads; 0: it does not. */
uint64_t voter_term(const struct node *n);
/* The leader; NULL: there is none. */
struct node *voter_leader(void);
/* Submits a command, if there is a leader. */
void voter_submit(enum config_cmd type, const void *cmd);
#define SUBMIT(name, ...) voter_submit(CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

/* images.c */
/* The shared configuration that equals C; borrowed. */
const struct config_image *images_share(const struct config *c);
/* Frees those that no node has. */
void images_collect(void);

#endif
