/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The shell around the member: its memory, and its connection to the manager. */
#ifndef CFS_SHM_AGENT_MEMBER_IO_H
#define CFS_SHM_AGENT_MEMBER_IO_H

#include "shm/agent/state.h"

/* 0 or -errno. */
int shm_member_io_init(struct shm_agent *a);
/* Connects to the agent's own manager, or else to that on NODE, unless there is a connection. */
void shm_member_io_connect(struct shm_agent *a, uint32_t node);
void shm_member_io_disconnect(struct shm_agent *a);
void shm_member_io_send_heartbeat(struct shm_agent *a);
/*
 * Call it after any events: does a limited amount of the member's work. Returns the time of
 * uv_hrtime(), in microseconds, at which there is more; 0: only after another event.
 */
uint64_t shm_member_io_flush(struct shm_agent *a);

#endif
