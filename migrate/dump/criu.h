/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU, driven through the protocol of `criu swrk`: one SOCK_SEQPACKET packet is one protobuf message (rpc.proto).
 *
 * A conversation serves one dump or one restore. CRIU stops at hooks and waits for criu_ack(): between the hook
 * CRIU_HOOK_POST_DUMP and its answer the dumped processes are stopped; between CRIU_HOOK_PRE_RESUME and its answer the
 * restored ones exist completely and do not run. Everything is called, and calls back, on the loop's thread.
 *
 * When our end of the socket is closed (also by our death), a dump at its hook puts the processes back. A restore at
 * PRE_RESUME would go on: there somebody else must hold a copy of our end (cfs-job does).
 */
#ifndef CFS_MIGRATE_CRIU_H
#define CFS_MIGRATE_CRIU_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>
#include <uv.h>

struct criu;

enum criu_hook {
	CRIU_HOOK_OTHER, /* answered by criu.c itself */
	CRIU_HOOK_PRE_DUMP,
	CRIU_HOOK_STOPPED, /* all of the tree, for a dump; nothing was looked at yet */
	CRIU_HOOK_POST_DUMP,
	CRIU_HOOK_PRE_RESTORE, /* from here on it looks up names of the tree's files */
	CRIU_HOOK_POST_RESTORE,
	CRIU_HOOK_PRE_RESUME,
	CRIU_HOOK_POST_RESUME,
};

struct criu_events {
	/* CRIU waits at HOOK until criu_ack(). PID: of the restored root in CRIU's pid namespace, 0 where not known. */
	void (*hook)(void *ctx, enum criu_hook hook, pid_t pid);
	/* The conversation is over: 0, or -EREMOTEIO with CRIU's own words for it, -ECONNRESET when CRIU is gone. The
	   struct criu still belongs to the user. */
	void (*done)(void *ctx, int status, const char *reason);
};

struct criu_inherit {
	char *key; /* "pipe:[4711]" as in /proc/PID/fd */
	int fd;		 /* number in CRIU's own descriptor table */
};

/* What differs from one dump or restore to the next. Init to zero. */
struct criu_options {
	struct criu_inherit *inherit;
	size_t nr_inherit;
	char **external;
	size_t nr_external;
	bool tcp_established;
	bool has_large_ghosts; /* A removed file that is still open may have 4 GiB, and not only 64 MiB. */
	bool is_epoch; /* The dump logs little, and leaves out connections that were not accepted yet. */
	int error; /* -ENOMEM: an addition has failed, so criu_dump() or criu_restore() will */
};

/* The restore uses FD in place of the file KEY, which is copied. */
void criu_options_inherit(struct criu_options *o, const char *key, int fd);
/* As CRIU's --external KEY. KEY is copied. */
void criu_options_external(struct criu_options *o, const char *key);
void criu_options_release(struct criu_options *o);

/* Takes SOCK over (also on failure). 0 or -errno. */
int criu_new(uv_loop_t *loop, int sock, const struct criu_events *events, void *ctx, struct criu **ret_criu);
/* Closes the socket; no callback follows. NULL is fine. */
void criu_free(struct criu *criu);

/* Both return 0 or -errno and report through the events. IMAGES_DIR is a path that CRIU can open; logs go there. LEAVE: what was dumped
   well is left with a SIGSTOP, and not killed. */
int criu_dump(struct criu *criu, const char *images_dir, pid_t pid, bool leave, const struct criu_options *options);
int criu_restore(struct criu *criu, const char *images_dir, const struct criu_options *options);
/* The conversation is one that somebody else began, and CRIU waits at a hook of it. */
void criu_adopt(struct criu *criu);
/* At CRIU_HOOK_STOPPED: as criu_options_external(), for what is known only now. It goes with the answer. */
void criu_add_external(struct criu *criu, const char *key);
/* Answers the hook CRIU waits at. OK false makes a dump put the processes back, a restore kill them. */
int criu_ack(struct criu *criu, bool ok);

#endif
