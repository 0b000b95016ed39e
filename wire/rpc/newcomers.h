/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections that have not said who they are, by the host they come from: who has to go when there are too many of them.
 * Pure; every call takes the same time, however many there are.
 */
#ifndef CFS_WIRE_NEWCOMERS_H
#define CFS_WIRE_NEWCOMERS_H

#include <stdint.h>

enum { NEWCOMERS_MAX = 256 };

struct newcomer_host;

struct newcomer {
	struct newcomer_host *host; /* NULL: in no crowd */
	struct newcomer *prev, *next; /* of the same host, the oldest first */
};

struct newcomers {
	unsigned nr;
	unsigned most; /* that one host has */
	struct newcomer_host *hosts; /* uthash by address */
	struct newcomer_host *by_nr[NEWCOMERS_MAX + 1]; /* the hosts that have so many */
};

/* ADDRESS: "host:port", as streams have it. `most` must be below NEWCOMERS_MAX. 0 or -ENOMEM. */
int newcomers_add(struct newcomers *crowd, struct newcomer *n, const char *address);
void newcomers_remove(struct newcomers *crowd, struct newcomer *n);
/* The oldest one of a host that has the most: who fills the places pays for it. NULL: nobody is there. */
struct newcomer *newcomers_worst(const struct newcomers *crowd);

#endif
