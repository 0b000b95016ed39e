/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What local*.c share. */
#ifndef CFS_PROCFS_LOCAL_INTERNAL_H
#define CFS_PROCFS_LOCAL_INTERNAL_H

#include "cluster/local/jobs.h"
#include "procfs-cluster/files.h"
#include "procfs-cluster/node/local.h"
#include "procfs-cluster/node/pidmap.h"
#include "procfs-cluster/rewrite.h"
#include "procfs-cluster/scan.h"

#define LOCAL_FILE_MAX (8u << 20)

struct local {
	int proc_fd;
	char *proc_dir;
	uint32_t node;
	unsigned pid_bits;
	uint64_t user_ns; /* the node's */
	struct jobs *jobs;
	struct wire_writer raw;	   /* a file as the kernel has it */
	struct wire_writer cooked; /* the files of one record */
	struct wire_writer thread; /* of one thread */
};

/* What a writer holds, borrowed. */
struct text local_text(const struct wire_writer *w);
/* A file into l->raw. PATHs are below /proc. */
int local_raw(struct local *l, const char *path);
/* The same for a file with PF_BULK. */
int local_raw_bulk(struct local *l, const char *path);
/* What the node's pids are called in the cluster, now. Release the map. */
int local_map(struct local *l, struct pidmap *ret_map);
/* The pid of a process that is here; 0 when it is not. */
uint32_t local_find(struct local *l, const struct pidmap *map, uint32_t cpid);
/* The same for a caller without a map. 0 or -errno. */
int local_find_now(struct local *l, uint32_t cpid, uint32_t *ret_pid);
/* What the node's /proc hides; to be asked once for each request. */
enum proc_hide local_hides(struct local *l);
/* Fills the four ids of RET; its files are root's when its user may not look into it. -ESRCH. Uses l->raw. */
int local_owners(struct local *l, uint32_t pid, struct scan_proc *ret);
/* The same with a STATUS that was read after all other files of the process; without text, it is read now. */
int local_owners_by_status(struct local *l, uint32_t pid, struct text status, struct scan_proc *ret);
/* As local_owners(), but -ESRCH or -EACCES if the node's hidepid option hides the process from the reader UID, GID. */
int local_owners_for(struct local *l, uint32_t pid, uint32_t uid, uint32_t gid, struct scan_proc *ret);
/* May the reader of RQ read a file of PID that has these FLAGS (PF_*)? 0, -EACCES or -ESRCH. */
int local_check_reader(struct local *l, uint32_t pid, const struct local_request *rq, unsigned flags);
/* Finds the process of RQ, and checks the reader as above. */
int local_find_for(struct local *l, const struct local_request *rq, unsigned flags, uint32_t *ret_pid);
/* A file of the kernel onto OUT, its pids rewritten as FLAGS (PF_*) say. */
int local_cook(struct local *l, const char *path, unsigned flags, size_t max, rewrite_map map, void *map_ctx,
	       struct wire_writer *out);
/* The names of the process's directory DIR (fd, fdinfo, task), each ended by NUL. */
int local_list(struct local *l, struct pidmap *map, uint32_t pid, unsigned dir, struct wire_writer *out);
/* The threads of a process, as scans have them. -EFBIG: too many. */
int local_threads(struct local *l, struct pidmap *map, uint32_t pid, struct wire_writer *out);
/* Threads have pids of their own; those of a guest are named as its job says. */
uint32_t local_thread_cpid(struct local *l, const struct pidmap *map, uint32_t pid, uint32_t tid);

#endif
