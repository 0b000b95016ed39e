/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives an empty job its addresses: chooses, claims and probes them, and makes its link. */
#ifndef CFS_MIGRATE_ADDRESS_ACQUIRE_H
#define CFS_MIGRATE_ADDRESS_ACQUIRE_H

#include "migrate/net/guest/guest_address.h"

struct address_wish {
	const char *addresses; /* "auto", or as for job_ips_parse() */
	struct wire_cred user;
	struct wire_u32s groups;
	/* Of a job that moves here, and has the addresses already; NULL for a new job. */
	const uint8_t *mac;
};

/* REASON NULL: the job is in its namespace, and its link is muted. Else a sentence for the user. */
typedef void (*address_acquired)(void *ctx, const char *reason);

/* DONE is called once, perhaps before this returns. WISH is copied. */
void address_acquire(struct guest *g, const struct address_wish *wish, address_acquired done,
		     void *ctx);
/* Could a job with these addresses run on this node? If not, the reason is why. */
bool address_fits_node(struct service *svc, const struct job_ips *ips, char ret_reason[REASON_MAX]);
/* Closes a packet socket in a worker, because the kernel waits for an RCU grace period. */
void address_close_later(uv_loop_t *loop, int sock);

#endif
