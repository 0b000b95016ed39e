/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which moves would spread the filesystems better. `cfs fs balance` shows them, and the leader makes them if it may. There are three reasons:
 *
 *   disk      a node's disk is nearly full, and another has plenty of room: a copy goes there
 *   locality  nearly all requests of a busy filesystem come from one node: that one serves it, unless it would be the busiest by far
 *   load      the busiest server gives a filesystem away, when its receiver stays a fifth below what the giver had
 *
 * The margins keep each from undoing another, and a plan moves no filesystem twice. Data volumes are left to spreader.h. Pure core.
 */
#ifndef CFS_CLUSTER_BALANCE_H
#define CFS_CLUSTER_BALANCE_H

#include "cluster/config/config_storage.h"

struct placement;

enum { BALANCE_REASON_MAX = 320 };

/* What nodes have told of their disks and filesystems. */
struct usages {
	struct wire_usage *v; /* sorted; the holder frees it */
	size_t nr;
};

/* Of packed `usage`. 0, -EBADMSG or -ENOMEM. */
int usages_unpack(const struct wire_blob *rows, struct usages *ret_all);
/* What NODE has said of FS (0: of its disk); NULL: nothing. */
const struct wire_usage *usages_find(const struct usages *all, uint32_t fs, uint32_t node);
/* A node with several classes of disks also has a row for each. No filesystem has such an id. */
#define USAGE_OF_CLASS(disk_class) (UINT32_MAX - (disk_class))
/* The sums over N's disks of that class; NULL: it has none, or has not said. */
const struct wire_usage *usages_of_disks(const struct usages *all, const struct config_node *n, enum disk_class disk_class);
/* Those that can take replicas; 0 also if N is down or stores nothing. */
unsigned usages_nr_disks(const struct usages *all, const struct config_node *n, enum disk_class disk_class);
uint64_t usages_free(const struct usages *all, const struct config_node *n, enum disk_class disk_class);
/* Can they take a replica of BYTES, and keep a reserve? */
bool usages_has_room(const struct usages *all, const struct config_node *n, enum disk_class disk_class, uint64_t bytes);
/* The roomiest node of the right class for FROM's replica of FS, with at most MATES others in its rack; 0: none. */
uint32_t usages_find_target(const struct usages *all, const struct placement *p, const struct config_fs *fs, uint32_t from,
			    uint64_t bytes, unsigned mates);

struct balance_move {
	enum balance_why { BALANCE_DISK, BALANCE_LOCALITY, BALANCE_LOAD } why; /* For the first the copy moves, else the server. */
	uint32_t fs, from, to;
	char reason[BALANCE_REASON_MAX]; /* one sentence */
};

/* Up to MAX moves, the most urgent first: their number, or -ENOMEM. Filesystems that are being repaired or moved are left alone. */
int balance_plan(const struct config *c, const struct usages *all, struct balance_move *ret_moves, size_t max);
/* A filesystem that lacks a copy or is being moved; NULL: there is none. */
const struct config_fs *balance_unsettled(const struct config *c);

/* ---- by itself ---- */

/* A move is made when it has been proposed for so long without a break, and its filesystem is then left alone for so long. */
enum { BALANCE_STEADY_MS = 60000, BALANCE_REST_MS = 600000 };

/* All zero at first. */
struct balancer {
	uint32_t fs, to;	    /* what is proposed, */
	uint64_t since_ms, last_ms; /* since when, and when it was last */
	struct {
		uint32_t fs;
		uint64_t until_ms;
	} resting[BALANCE_REST_MS / BALANCE_STEADY_MS];
	size_t nr_made;
};

/* To be asked about once a second. True: RET_MOVE is to be made now. That is never so while any filesystem is unsettled. */
bool balancer_step(struct balancer *b, const struct config *c, const struct usages *all, uint64_t now_ms, struct balance_move *ret_move);

#endif
