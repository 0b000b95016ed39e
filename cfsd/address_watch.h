/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replaces the node's address when the machine has lost it for good, as after a new DHCP lease. */
#ifndef CFS_CFSD_ADDRESS_WATCH_H
#define CFS_CFSD_ADDRESS_WATCH_H

#include "cfsd/cfsd.h"

/* An address that is missing for less time may only be late. */
enum { ADDRESS_PATIENCE_MS = 30000 };

struct address_watch {
	struct cfsd *cfsd;
	void (*replaced)(struct cfsd *cfsd);
	uv_timer_t timer;
	unsigned missing_ms;
};

/* For a running cfsd. Calls REPLACED once, when another address has taken the place of its own. */
void address_watch_init(struct address_watch *w, struct cfsd *cfsd,
			void (*replaced)(struct cfsd *cfsd));
void address_watch_release(struct address_watch *w);

/*
 * While the cluster thread does not run: gives ID, and the file `node`, the address that has taken
 * the place of its own. Logs that, and if TELLS also why it cannot. 0 or -errno.
 */
int address_replace(const char *state_dir, struct node_identity *id, bool tells);

#endif
