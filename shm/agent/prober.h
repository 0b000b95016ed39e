/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tries the locks of the segment's file, on a thread of its own: the agent's slot to renew its
 * lease, the manager's lock while there is no connection, and the slots of silent members.
 */
#ifndef CFS_SHM_AGENT_PROBER_H
#define CFS_SHM_AGENT_PROBER_H

#include "shm/agent/state.h"

/* The thread has this while is_running is set. */
struct shm_probe {
	uint64_t start_ms, last_commit;
	bool seeks_manager;
	uint64_t suspects, ids[SHM_MEMBERS];
	/* The results: */
	uint64_t dead;
	struct shm_manager *manager; /* if this agent has got the manager's lock */
	struct shm_header header; /* otherwise */
};

struct shm_prober {
	struct shm_agent *agent;
	struct worker *thread;
	uv_timer_t pause, lease;
	uint64_t pause_ms, linked_ms;
	bool is_running, has_warned;
	struct shm_probe probe;
};

/* 0 or -errno. */
int shm_prober_init(struct shm_prober *p, struct shm_agent *a);
/* Probes now, and then again after short, growing pauses. */
void shm_prober_hurry(struct shm_prober *p);

#endif
