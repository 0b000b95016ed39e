/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The gateway of one job: it runs on the node whose network the job's sockets belong to.
 * gateway.c has the packets and the requests, and gateway_move.c the steps of a move. Below them,
 * gateway_stays.c has the stays, and gateway_ports.c the claims with their shadows.
 */
#ifndef CFS_MIGRATE_GATEWAY_H
#define CFS_MIGRATE_GATEWAY_H

#include "migrate/net/forward/claims.h"
#include "migrate/net/forward/forwarder.h"
#include "migrate/net/forward/shadow.h"
#include "migrate/net/forward/tap.h"
#include "migrate/net/inet_raw.h"

/* A stay lasts until its sockets are gone, so a job can have several. */
struct stay {
	uint64_t id;
	uint32_t node, moves;
	bool is_live;
	bool has_left; /* its processes have moved on */
	struct link link;
	struct port_set ephemeral;
	unsigned nr_ephemeral;
	bool ephemeral_changed; /* since the tunnel was told */
	struct stay *next;
};

struct shadow {
	int fd, family;
	bool is_cover; /* holds the whole port until the connection's own shadow can be made */
	struct claim *claim;
	struct shadow *next; /* UDP sockets that share a port */
};

struct move {
	uint64_t from, to; /* stays; `to` is 0 while no move is under way */
	bool is_return; /* to the gateway's node */
	bool is_part; /* other processes remain in `from` */
	uint64_t abort_at_ms; /* set when the target has given up */
	struct wire_writer kept; /* packets that the locked sockets have dropped */
};

struct gateway {
	struct forwarder *f;
	struct socket_owner owner; /* the job's */
	struct claims claims;
	struct port_set bound; /* as last stored */
	struct stay *stays;
	uint64_t started_at_ms;
	uint64_t released_at_ms; /* of the last claim, by monotonic_ms() */
	struct move move;
	struct tap *tap;
	bool ports_changed; /* since the tap was told */
	unsigned nr_covers;
	struct inet_raw raw;
	int diag, udp_epoll;
	struct peers *peers;
	uv_poll_t udp_poll;
	uv_check_t flush;
	uv_timer_t tick, uncover;
};

/* ---- gateway_stays.c ---- */
struct stay *gateway_stay(const struct gateway *g, uint64_t id);
/* Does the job, or a part of it, run in that stay? ID may be STAY_HERE. */
bool gateway_is_current(const struct gateway *g, uint64_t id);
struct stay *gateway_add_stay(struct gateway *g, uint64_t id, uint32_t node, uint32_t moves);
/* Releases its claims, except those that are moving. */
void gateway_end_stay(struct gateway *g, struct stay *stay);

/* ---- gateway_ports.c; the functions that can fail return 0 or -errno ---- */
int ports_open_shadow(struct gateway *g, struct claim *c, enum shadow_kind kind);
/* Takes FD, also if it fails. */
int ports_add_shadow(struct gateway *g, struct claim *c, int fd);
/* Prepares the job's own UDP sockets, which are the claim's shadows, once the job has left. */
void ports_adopt_udp(struct gateway *g, struct claim *c);
void ports_close_shadows(struct gateway *g, struct claim *c);
/* Replaces the shadow of a connection by a cover, which lets another socket have the connection. */
int ports_cover(struct gateway *g, struct claim *c);
/* Gives a connection its shadow, or else a cover until that is possible. */
int ports_shadow_connection(struct gateway *g, struct claim *c);
/* Starts or stops reading a UDP claim. Meanwhile its datagrams wait in the kernel. */
void ports_watch(struct gateway *g, struct claim *c, bool watch);
void ports_release(struct gateway *g, struct claim *c);
/* A new port for STAY, if its user could bind it here. */
int ports_grant(struct gateway *g, uint64_t stay, const struct inet_key *key);
/* Raises the stay's ephemeral ports to its share, and to WANTED, as far as there are free ones. */
void ports_reserve(struct gateway *g, struct stay *stay, unsigned wanted);
/* Makes the stay's claims match its SOCKETS. DENIED gets those that cannot have their ports. */
void ports_report(struct gateway *g, const struct stay *stay, const struct wire_blob *sockets,
		  struct wire_writer *denied);
/* The well-known ports that other processes of the node have bound. */
void ports_list_taken(struct gateway *g, struct wire_writer *w);
int ports_update_tap(struct gateway *g);

/* ---- gateway_move.c ---- */
/* A step that the stay FROM has passed on, or STAY_HERE. 0 or -errno. */
int move_step(struct gateway *g, uint64_t from, const struct msg_forward_step_req *step);
/* Keeps a copy of a packet for CLAIM if a lock drops it. */
void move_keep(struct gateway *g, const struct claim *claim, const struct inet_packet *packet);
void move_abort(struct gateway *g);

#endif
