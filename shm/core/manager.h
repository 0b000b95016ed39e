/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The manager of a segment: admits and expels members, and decides what must be in the file before
 * a call is answered. Pure: its user carries the messages and writes the commits.
 */
#ifndef CFS_SHM_CORE_MANAGER_H
#define CFS_SHM_CORE_MANAGER_H

#include "shm/core/directory.h"
#include "shm/core/sync.h"

enum { SHM_COMMIT_PAGES = 1024 };

/* The data must be durable before the versions or the state are written. */
struct shm_commit {
	uint32_t nr_pages;
	uint32_t pages[SHM_COMMIT_PAGES];
	uint64_t versions[SHM_COMMIT_PAGES];
	uint8_t *data;
	const uint8_t *state; /* the changed bytes of struct shm_state */
	size_t state_offset, state_len;
};

/* The commits that make one snapshot of the state durable, with all pages received before it. */
struct shm_round {
	bool is_open;
	uint64_t unsaved_mark, nr_expelled;
	size_t state_offset, state_len;
	struct shm_call *calls;
};

struct shm_manager {
	struct shm_directory directory;
	struct shm_sync sync;
	struct shm_state snapshot;
	uint64_t awaited; /* members of the previous manager that may still have newer pages */
	uint64_t nr_expelled, nr_expelled_saved;
	uint32_t commit_pages; /* at most SHM_COMMIT_PAGES */
	struct shm_round round;
	struct shm_commit commit;
	bool is_committing;
};

/* NULL: out of memory. OUT drops messages to a slot that has no connection. */
struct shm_manager *shm_manager_new(uint32_t nr_pages, struct shm_outlet out);
void shm_manager_free(struct shm_manager *m);
/* Call it after loading sync.state, directory.versions and directory.data from the file. */
void shm_manager_start(struct shm_manager *m);

/* 0: this connection replaces the slot's previous one. -ESTALE: the member was expelled. */
int shm_manager_join(struct shm_manager *m, const struct msg_shm_join_req *join);
/* Any later message of that connection. 0, -EPROTO or -ENOMEM. */
int shm_manager_receive(struct shm_manager *m, uint32_t slot, enum msg_type type, const void *msg);
void shm_manager_disconnect(struct shm_manager *m, uint32_t slot);
/* The member has no connection, and has died or stopped using its pages. */
void shm_manager_expel(struct shm_manager *m, uint32_t slot);

/* What to write now, or NULL. It does not change until shm_manager_committed(). */
const struct shm_commit *shm_manager_next_commit(struct shm_manager *m);
/* NUMBER is the file's count of commits, which the results carry. */
void shm_manager_committed(struct shm_manager *m, uint64_t number);

#endif
