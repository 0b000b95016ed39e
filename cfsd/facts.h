/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Answers the questions of cfs doctor about this machine. The reply to `node_facts` has:
 *
 *   version, kernel        of CFS; the kernel's release
 *   fuse, loop, cgroup2    whether /dev/fuse, /dev/loop-control and a mount of cgroup v2 exist
 *   userfaultfd            whether that system call works
 *   capabilities           the effective set of cfsd, as a number
 *   criu_problem           cause and remedy; missing if CRIU is usable
 *   disk                   dir, size, free, inodes, free_inodes; or dir and error
 *   users, groups          name: id, from /etc/passwd and /etc/group; missing if unreadable or
 *                          too long
 *   programs               name: true, for each installed one that containers may need
 *   subuid, subgid         the texts of these files in /etc; missing if unreadable or too long
 *
 * Loop thread only. A worker gathers the facts, because a disk or CRIU may hang.
 */
#ifndef CFS_CFSD_FACTS_H
#define CFS_CFSD_FACTS_H

#include "wire/rpc/rpc.h"

enum { FACTS_WAITING_MAX = 16 };

struct facts {
	uv_loop_t *loop;
	const char *state_dir;
	char *(*find_criu_problem)(void); /* runs on the worker; malloc'ed, or NULL */
	uv_work_t work;
	char *text; /* the worker's result */
	struct rpc_req *waiting[FACTS_WAITING_MAX];
	size_t nr_waiting;
	bool is_released;
};

/* F must stay valid until LOOP has ended. */
void facts_init(struct facts *f, uv_loop_t *loop, struct rpc *rpc, const char *state_dir,
		char *(*find_criu_problem)(void));
/* Call it before the rpc is freed. */
void facts_release(struct facts *f);

#endif
