/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Making the content of files. A show function fills `out` (of a link: its text; of a directory: names, each ended by
 * NUL) and calls show_end() exactly once, at once or when other nodes have answered.
 */
#ifndef CFS_PROCFS_SHOW_H
#define CFS_PROCFS_SHOW_H

#include "procfs-cluster/mount/failures.h"
#include "procfs-cluster/query/locate.h"
#include "procfs-cluster/mount/mirror.h"
#include "procfs-cluster/sandbox.h"
#include "procfs-cluster/query/scans.h"
#include "procfs-cluster/mount/tree.h"
#include "procfs-cluster/query/summary_cache.h"
#include "wire/message.h"

/* Everything of one mount's /cluster/proc. */
struct procfs {
	const struct subtree_host *host;
	struct remote *remote;
	struct nodes *nodes;
	struct locator *locator;
	struct scans *scans;
	struct summary_cache sums, rows; /* of a large cluster: without the rows, and with them */
	int proc_fd; /* the reader's node */
	struct sandboxes *sandboxes;
	/* Open files and directories, by the numbers that the kernel has for them. Those that an earlier daemon of the mount
	   gave are smaller: what is read through one is made anew. */
	struct file *files;
	struct openings *openings; /* of file.c */
	struct dir *dirs;
	uint64_t last_fh;
	struct failures failures;
	struct events_file *events;
	struct mirror mirror;
	struct worker *link_worker; /* of follow.c, from the first link on */
	bool is_ending;
};

typedef void (*show_done)(void *ctx, int status);

struct show {
	struct procfs *fs;
	struct tree_node node;
	const struct tree_entry *entry;
	uint32_t uid, gid, caller; /* who reads: user, group, thread */
	bool is_barred;		   /* The reader is in a sandbox that shows no process. */
	struct wire_writer out;
	show_done done;
	void *ctx;
	/* of the show functions */
	struct ident id;
	bool located_again;
	bool hide; /* the addresses in stat; what is read alone comes without them */
	union {
		struct msg_proc_read_req read;
		struct msg_proc_local_req local;
		struct msg_proc_path_req path;
		struct msg_quota_list_req quota_list;
		struct msg_quota_check_req quota_check;
		struct msg_junction_path_req junction;
		struct msg_fs_stat_req stat;
	} req;
	void *proof; /* what cred.proof of req points to */
	char path[64];
	/* of show_place() */
	struct mirror_place place;
	bool only_kind; /* The content is not wanted. */
	int kind;	/* enum path_kind */
};

/* Prepares S for the caller of REQ. It is zeroed, but for NODE or PLACE. */
void show_init(struct show *s, struct procfs *fs, fuse_req_t req, show_done done, void *ctx);
/* Takes the place of show_start() for the file at s->place, which may have no inode yet. */
void show_place(struct show *s);
/* The same for a file of combine.h. */
void show_combined(struct show *s);

/* Fills FS, NODE, UID, GID, CALLER and what is done at the end, then starts. S belongs to the caller and lives until DONE;
   show_release() frees the content. */
void show_start(struct show *s);
void show_release(struct show *s);
void show_end(struct show *s, int status);

/* The name of a node, or its number when the configuration has none. */
const char *show_node_name(const struct procfs *fs, uint32_t node, char buf[16]);

void show_process(struct show *s);
void show_below(struct show *s);
void show_thread(struct show *s);
void show_where(struct show *s);
void show_goto(struct show *s);
void show_home(struct show *s);
void show_balance(struct show *s);
void show_control(struct show *s);
void show_error(struct show *s);
void show_errors(struct show *s);
void show_stream(struct show *s);
void show_self(struct show *s);
void show_joined(struct show *s);
void show_sums(struct show *s);
void show_summary(struct show *s);
void show_node_file(struct show *s);
void show_local(struct show *s);
void show_mirror(struct show *s);
void show_link(struct show *s);
void show_top(struct show *s);
void show_text(struct show *s);
void show_quota(struct show *s);
void show_quota_check(struct show *s);
void show_fs_path(struct show *s);
void show_fs_status(struct show *s);
void show_fs_stats(struct show *s);
void show_service(struct show *s);

#endif
