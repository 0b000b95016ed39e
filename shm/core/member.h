/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One node's side of a segment: which pages its processes may use, and their open calls. It keeps
 * a private copy of every page that it has seen, from which a new manager recovers. Pure: the
 * time is an argument, and all effects go through struct shm_member_ops.
 */
#ifndef CFS_SHM_CORE_MEMBER_H
#define CFS_SHM_CORE_MEMBER_H

#include "shm/core/protocol.h"

/* A page stays this long after it arrives, so that the process can use it. */
enum { SHM_STAY_US = 250 };

/* None of these may call back. The memory operations act on all processes of the member. */
struct shm_member_ops {
	void (*send)(void *ctx, enum msg_type type, const void *msg);
	void (*done)(void *ctx, uint64_t process, uint64_t tag, int status, uint32_t deaths);
	void (*map)(void *ctx, uint32_t page, const void *data, bool is_writable);
	void (*set_writable)(void *ctx, uint32_t page, bool is_writable);
	void (*read)(void *ctx, uint32_t page, void *ret_data);
	void (*unmap)(void *ctx, uint32_t first, uint32_t count);
};

struct shm_member_conf {
	uint64_t id; /* random, and not 0 */
	uint32_t slot, node, nr_pages;
	const struct shm_member_ops *ops;
	void *ctx;
};

struct shm_member;

/* NULL: out of memory. */
struct shm_member *shm_member_new(const struct shm_member_conf *conf);
void shm_member_free(struct shm_member *m);

void shm_member_connect(struct shm_member *m, uint64_t now_us);
/* Takes all pages from the processes, which then wait for the next connection. */
void shm_member_disconnect(struct shm_member *m);
/* 0; -ESTALE: this member was expelled; -EPROTO. */
int shm_member_receive(struct shm_member *m, enum msg_type type, const void *msg, uint64_t now_us);

/* True: the page is there already. Otherwise `map` or `set_writable` follows. */
bool shm_member_fault(struct shm_member *m, uint32_t page, enum shm_access access);
/* `done` follows. SHM_OP_DETACH cancels the process's other calls. 0 or -ENOMEM. */
int shm_member_call(struct shm_member *m, uint64_t process, const struct shm_request *request);

/* Sends at most one page or call of those that wait. False: there was nothing to do. */
bool shm_member_send_next(struct shm_member *m);
/* Gives up recalled pages whose stay is over. Returns when to call it again; 0: no need. */
uint64_t shm_member_expire(struct shm_member *m, uint64_t now_us);

#endif
