/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Answers ARP or neighbour discovery for an address, and announces it. The daemon does that and not
 * the kernel, so that the answers end with the lease whatever happens to the daemon.
 */
#ifndef CFS_VIP_RESPONDER_H
#define CFS_VIP_RESPONDER_H

#include <uv.h>

#include "common/net/rtnl.h"

struct responder;

/* It answers nothing yet. 0 or -errno. */
int responder_new(uv_loop_t *loop, const struct rtnl_link *link, const struct ip *ip,
		  struct responder **ret_responder);
/* NULL is fine. */
void responder_free(struct responder *r);
/* In every pass: it answers until UNTIL_MS of monotonic_ms(), and renews the kernel's lease. */
void responder_step(struct responder *r, uint64_t until_ms);
/* Has another host claimed the address in the last minute? */
bool responder_has_rival(const struct responder *r, uint8_t ret_mac[MAC_LEN]);

#endif
