/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * System V objects and POSIX message queues belong to an IPC namespace. Only attached segments move
 * (segment.h). A process knows any other System V object only as a number in its memory, so the
 * plan has to go by evidence of use (plan_ipc.c). Where that misses a use, the job's own namespace
 * (job_ipc.h) makes the call fail, until the job creates an object with that id.
 */
#ifndef CFS_MIGRATE_IPC_H
#define CFS_MIGRATE_IPC_H

#include <limits.h>
#include <stdint.h>
#include <sys/ipc.h>
#include <time.h>

#include "migrate/process/rights.h"
#include "migrate/process/tree.h"

enum ipc_kind { IPC_KIND_MSG, IPC_KIND_SEM, IPC_KIND_SHM };

struct ipc_object {
	enum ipc_kind kind;
	int id;
	struct ipc_perm perm;
	time_t changed_s; /* when it was created, or last set up */
	pid_t user; /* a process of the tree that the kernel has recorded as a user; 0: none */
};

/* Init to zero, release with free(v). */
struct ipc_objects {
	struct ipc_object *v;
	size_t nr;
	bool has_attached; /* some process has attached a segment, perhaps a removed one */
	char posix_queue[NAME_MAX + 1]; /* the name of one; "": none, or not asked for */
};

/* ipc_list.c: the objects in the IPC namespace of the tree's root. 0 or -errno. */
int ipc_list(const struct tree *tree, bool with_posix_queues, struct ipc_objects *objects);

/*
 * Returns what FN returns, or -errno. FN runs in the IPC namespace of process WHERE, in a thread
 * that ends afterwards.
 */
int ipc_run(pid_t where, int (*fn)(void *ctx), void *ctx);

/* Which calls a program may have made. The first two are bits by enum ipc_kind. */
enum ipc_calls {
	IPC_CALLS_MSG = 1 << IPC_KIND_MSG,
	IPC_CALLS_SEM = 1 << IPC_KIND_SEM,
	IPC_CALLS_UNKNOWN = 1 << 3, /* its symbols do not tell, as of a static program */
};

/* Where a process has an ELF file. */
struct ipc_mapping {
	int mem; /* its /proc/PID/mem; -1: only the file is known */
	uint64_t start; /* of the file's first mapping */
	bool is_program;
};

/* ipc_calls.c: by the dynamic symbols of the ELF file FD, a program or a library. */
unsigned ipc_calls_of_file(int fd, const struct ipc_mapping *at);
/* The same for all that process PID has mapped. */
unsigned ipc_calls_of_process(pid_t pid);

struct ipc_process {
	struct rights rights;
	unsigned calls;
	time_t since_s; /* when its tree started */
};

/* plan_ipc.c: might the process know the id, although the kernel has no record of that? Pure. */
bool ipc_may_use(const struct ipc_process *p, const struct ipc_object *o);

#endif
