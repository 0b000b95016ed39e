/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Scans of all nodes: started when a process opens the directory, one request per node. What that process reads of other
 * processes comes from there as long as it has the directory open, and for a second more. Everybody else asks.
 * Thread: the loop's.
 */
#ifndef CFS_PROCFS_SCANS_H
#define CFS_PROCFS_SCANS_H

#include "procfs-cluster/query/nodes.h"
#include "procfs-cluster/query/snapshot.h"

struct scans;

/* PROC_FD: the node's /proc; borrowed. */
int scans_new(const struct subtree_host *host, struct remote *remote, struct nodes *nodes, int proc_fd,
	      struct scans **ret_s);
void scans_free(struct scans *s);

/* S: to be given to scans_close() (also before SCANS_DONE was called: then it will not be). */
struct scan;
typedef void (*scans_done)(void *ctx, struct scan *scan, struct snapshot *snapshot);
/* Starts one for CALLER (the thread that opens the directory). DONE, perhaps before return: SNAPSHOT is the scan's.
   It covers the processes of NODE, or those of all nodes if NODE is 0. */
int scans_open(struct scans *s, uint32_t caller, uint32_t node, scans_done done, void *ctx);
void scans_close(struct scan *scan);

/* The process as a scan saw it that CALLER may go by; NULL: there is none, ask. */
struct snapshot_proc *scans_find(struct scans *s, uint32_t caller, uint32_t cpid);

/*
 * True while CALLER has the directory open and is pstree. That program prints only what descends from a listed process 1, so it
 * gets one, as the parent of every node's init.
 */
bool scans_wants_root(struct scans *s, uint32_t caller);

/* STATUS 0 and the text (borrowed until return), the error of this file, -EAGAIN: it is not part of scans, read it
   alone; -ESRCH: the node does not answer any more. */
typedef void (*scans_read_done)(void *ctx, int status, struct text text);
/* A file of what scans_find() found. A kind that the scan lacks is fetched for all processes of the node at once, and
   comes with the next scans of the same program. */
void scans_read(struct scans *s, uint32_t caller, uint32_t cpid, unsigned file, scans_read_done done, void *ctx);

/* Something has moved: what was seen is not to be gone by any more, but by who has the directory open. */
void scans_expire(struct scans *s);

#endif
