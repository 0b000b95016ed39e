/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Answers the questions of cfs doctor about this machine. The reply to `node_facts` has:
 *
 *   version, kernel        of CFS; the kernel's release
 *   cgroup2                whether a mount of cgroup v2 exists
 *   fuse, loop_devices     whether /dev/fuse and /dev/loop-control can be opened
 *   userfaultfd            whether that system call works
 *   write_tracking         whether memory can be copied while its process runs; null without
 *                          userfaultfd
 *   append_mapping         whether a file that is open for appending can be mapped shared; null if
 *                          cfsd cannot mount
 *   mounts_without_sync    the directories of the mounts that have no loop device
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
	const char *(*find_tracking_problem)(void); /* runs on the worker; NULL: none */
	uv_work_t work;
	char *text; /* the worker's result */
	struct rpc_req *waiting[FACTS_WAITING_MAX];
	size_t nr_waiting;
	bool is_released;
};

/* F must stay valid until LOOP has ended. */
void facts_init(struct facts *f, uv_loop_t *loop, struct rpc *rpc, const char *state_dir,
		char *(*find_criu_problem)(void), const char *(*find_tracking_problem)(void));
/* Call it before the rpc is freed. */
void facts_release(struct facts *f);

#endif
