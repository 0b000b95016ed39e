/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The processes of an agent: their requests and page faults. */
#ifndef CFS_SHM_AGENT_CLIENTS_H
#define CFS_SHM_AGENT_CLIENTS_H

#include "shm/agent/state.h"

/* Takes the CONNECTION of a process that was admitted. */
void shm_clients_add(struct shm_agent *a, int connection);
/* `done` of struct shm_member_ops. */
void shm_clients_reply(void *agent, uint64_t process, uint64_t tag, int status, uint32_t deaths);

#endif
