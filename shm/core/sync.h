/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The manager's processes, mutexes and barriers. A member repeats its open calls on each new
 * connection, so the state must show for every operation whether it has already taken effect.
 */
#ifndef CFS_SHM_CORE_SYNC_H
#define CFS_SHM_CORE_SYNC_H

#include "shm/core/protocol.h"

struct shm_call {
	struct msg_shm_call_req msg;
	struct msg_shm_result_req result;
	uint32_t slot;
	struct shm_process_entry *process;
	struct shm_call *prev, *next;
};

struct shm_sync {
	struct shm_state state;
	struct shm_call *waiting;
	struct shm_call *finished; /* The user sends their results once `state` is durable. */
	bool is_recovering; /* `state` may list processes that died before this manager started */
};

/* 0 or -ENOMEM. */
int shm_sync_call(struct shm_sync *s, uint32_t slot, const struct msg_shm_call_req *msg);
/* During recovery an attach gets no result, because its number of deaths could be too low. */
void shm_sync_set_recovering(struct shm_sync *s, bool is_recovering);
/* All processes of SLOT have died. */
void shm_sync_expel(struct shm_sync *s, uint32_t slot);
/* Removes what refers to no member or process: a power loss can tear a write of the state. */
void shm_sync_repair(struct shm_sync *s);
/* Frees the calls in LIST that came from a set of SLOTS. */
void shm_calls_drop(struct shm_call **list, uint64_t slots);

#endif
