/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The shell around the manager: its connections, its commits, and silent members. */
#ifndef CFS_SHM_AGENT_MANAGER_IO_H
#define CFS_SHM_AGENT_MANAGER_IO_H

#include "shm/agent/state.h"

/* `send` of struct shm_outlet. */
void shm_manager_io_send(void *agent, uint32_t slot, enum msg_type type, const void *msg);
/* Makes the agent the manager. Takes M, which has loaded the file. */
void shm_manager_io_start(struct shm_agent *a, struct shm_manager *m);
/* A message of the agent's own member. */
void shm_manager_io_receive_own(void *agent, enum msg_type type, const void *msg);
/* Call it after any events: closes broken connections, and starts the next commit. */
void shm_manager_io_flush(struct shm_agent *a);

/* The other members that are silent or have no connection. */
uint64_t shm_manager_io_suspects(const struct shm_agent *a);
/* Restarts the time for which members have been silent. */
void shm_manager_io_reset_silence(struct shm_agent *a);
/* Expels the suspect in SLOT if it has lost its lock, or has been silent for too long. */
void shm_manager_io_judge(struct shm_agent *a, uint32_t slot, bool has_lost_lock);

#endif
