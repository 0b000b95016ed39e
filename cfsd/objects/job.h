/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the primary's background jobs on objects have in common. */
#ifndef CFS_CFSD_OBJECTS_JOB_H
#define CFS_CFSD_OBJECTS_JOB_H

#include "cfsd/volume/volume.h"
#include "fs/objects/map_edit.h"

enum { JOB_RETRY_MS = 1000, JOB_KEYS = 1024 /* in one step */ };

/* The filesystem's settings; NULL if it was destroyed. */
const struct config_fs *job_settings(const struct volume *v);
/* The pump looks at all jobs before the loop sleeps. */
void job_wake(struct volume *v);
/* The caller repeats it until the configuration shows its effect. */
void job_order(struct volume *v, enum config_cmd type, const void *cmd);

/* c->call is NULL when it has ended, which may be at once. rq->data must stay until then. */
void job_call_start(struct volume *v, struct job_call *c, const struct object_request *rq);
void job_put(struct volume *v, struct job_call *c, const struct wire_object *o, const void *bytes);
void job_call_release(struct job_call *c);

/* A worker brings the bytes of P into memory, so that the loop need not wait for the disk. */
void job_warm(struct volume *v, const struct packing *p, bool *is_running);

/* A setting that says how long data must have been quiet. The simulator shortens it. */
uint64_t job_quiet_ms(uint64_t seconds);
/* Does the rate allow another job? The second counts one. */
bool job_is_allowed(const struct volume *v);
void job_count(struct volume *v, uint64_t bytes);
/* Keeps the result for the status, and logs an error now and then. WHAT follows "cannot". */
void job_report(struct volume *v, const char *what, int status);
/* Why no data volume takes an object: -ENOSPC, or -EHOSTUNREACH if nodes are missing. */
int job_no_volume_error(const struct volume *v);
/* Have all jobs failed for a while? */
bool job_is_stuck(const struct object_service *s);
/* True once a minute. */
bool job_may_log(const struct volume *v, uint64_t *logged_ms);

/* Is the metadata up to LSN durable on all in-sync replicas? If not, it begins a sync. */
bool job_is_durable(struct volume *v, uint64_t lsn);
/* Not while snapshots have pending blocks: the next primary must compare those without a fetch. */
bool job_may_replace_blocks(const struct volume *v);
/* Adds a new stamp for the file to v->txn, or a resync would keep its old backing file. */
int job_stamp(struct volume *v, uint64_t ino);
/* Commits v->txn, unless BUILT is an error. -EIO: a block that it changes needs a repair first. */
int job_commit_txn(struct volume *v, int built);
/* Commits E with what is in v->txn, unless BUILT is an error. */
int job_commit(struct volume *v, struct map_edit *e, int built);
/* O may have been stored, and will never be referenced. */
void job_discard(struct volume *v, const struct wire_object *o);

/* Does a pass run? If not, and PAUSE_MS have passed since the last, it begins one over KIND. */
bool key_pass_begin(struct volume *v, struct key_pass *pass, uint8_t kind, uint64_t pause_ms);
void key_pass_end(struct volume *v, struct key_pass *pass);
/* Steps S, which began at pass->next, and moves the pass behind that key. False: it has ended. */
bool key_pass_next(struct volume *v, struct key_pass *pass, struct view_scan *s);

#endif
