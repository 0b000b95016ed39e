/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Inside the file service: one volume is this node's copy of one filesystem and all that goes on with it. Shared by
 * service.c (dispatch), request.c (one file operation), sync.c (fsync), loss.c (copies that lost writes), free.c (space),
 * offload.c (workers), token_io.c (tokens), lock_io.c (locks), repl_io.c (replication), resync.c (making a copy). Loop
 * thread only.
 */
#ifndef CFS_CFSD_VOLUME_H
#define CFS_CFSD_VOLUME_H

#include "cfsd/late.h"
#include "cfsd/lock.h"
#include "cfsd/move.h"
#include "cfsd/repl.h"
#include "cfsd/service.h"
#include "cfsd/session.h"
#include "cfsd/token.h"
#include "common/recent.h"
#include "fs/batch.h"
#include "fs/meta_key.h"
#include "fs/op.h"

struct kept;
struct late_event;
struct quota_job;
struct resync;
struct wish;
struct sync_job;
struct volume;

/* A member that follows us, by the connection it came on. */
struct follower {
	uint32_t node;
	struct rpc_conn *conn;
	struct rpc_req *attach; /* its repl_attach, until the core has decided */
	uint64_t acked;		/* lsn */
	bool copies;		/* everything, and acknowledges nothing before it is through */
	uint64_t free;		/* bytes it could still take at `acked` */
	bool asked;		/* by a ping (sync.c) */
};

/* A member that left for want of room, and what was free here then. */
struct left_full {
	uint32_t node;
	uint64_t here;
};

/* A file operation under way. Owner: v->waiting, v->held, v->locking or v->telling, or the sync job. */
struct request {
	struct volume *v;
	struct rpc_req *rq;
	const struct msg_info *info;
	const void *msg; /* borrowed from rq */
	uint64_t session, seq;
	uint32_t slot;
	bool change;
	void *rep;
	void *record;		       /* the stored reply that rep borrows from, when it is a replay */
	struct wire_writer scratch;    /* what else rep borrows from */
	struct token_stamp stamps[OP_GRANTS_MAX]; /* of the tokens in rep */
	int status;
	uint64_t lsn;		       /* the reply waits until this is committed */
	uint64_t size;		       /* of the file before a change that may make it longer */
	bool watched;		       /* size is known: others have the file open */
	unsigned nr_told;	       /* of them are being told how long it is now */
	uint64_t generation;	       /* of the volume, meanwhile */
	uint64_t no_room_ms;	       /* when there was no room for it first */
	struct quota_id refused;       /* by whose limit */
	uint64_t tried_ms;	       /* it waits for room, and there was none then; 0: it does not */
	struct request *prev, *next;
};

static inline struct op_needs request_needs(const struct request *r)
{
	return op_needs((enum msg_type)r->info->number, r->msg);
}

static inline struct op_outcome request_outcome(const struct request *r)
{
	return op_outcome((enum msg_type)r->info->number, r->msg, r->rep);
}

struct volume {
	struct file_service *svc;
	uint32_t fs;
	char name[CONFIG_NAME_MAX];
	unsigned refs; /* the service's, and one for every job in a worker */
	bool closed;
	struct store *store;
	bool store_broken; /* store_apply() failed: nothing more can be applied before it is opened anew */
	bool distrust;	   /* writes were lost (power, a failed sync): data stamps prove nothing */
	bool sync_failed;  /* and yet served from, until another one serves: nothing that is asked to be durable is */
	bool loss_noted;   /* there was no other one */
	bool is_gone;	   /* what was here was of no use, and is freed */
	unsigned nr_workers; /* that use the store */
	bool recovering;     /* one of them has it for itself */
	uint64_t looked_ms;  /* at this node's disk, */
	uint64_t free;	     /* and so much was free */
	size_t deleted;	     /* keys of the metadata, when that was looked at last */
	uint64_t merge_ms;   /* when the metadata may be merged next, or when that began */
	bool freeing;	     /* one of them frees data of removed inodes, or merges the metadata */
	uint64_t freed_ms;   /* when that began last */
	uint64_t unnamed_ms; /* when an inode lost its last name: who was on the way to it may hold it for a moment */
	uint64_t wanted_ms;  /* when a copy could not begin for one of them; 0: none waits */
	struct repl_log *log;
	struct repl *repl;
	enum repl_role role; /* as last logged */
	uint64_t noted_epoch;
	char in_sync[128];

	bool stepping;		 /* the core's actions are being run */
	struct late_event *late; /* what they have brought about */

	/* server */
	bool serving;
	uint64_t epoch, first_epoch; /* of serving: now, and when it began without a break */
	uint64_t committed;
	uint64_t generation; /* counts beginnings: late answers to what an earlier one asked are ignored */
	struct sessions *sessions; /* like tokens, told and locks there until the next start that is fresh */
	struct tokens *tokens;
	struct late *late_pages;
	struct recent *refused; /* which quotas refused something lately: it was logged */
	struct recent *told; /* which session was told of an inode lately, by a name of it */
	struct locks *locks;
	struct batch notes; /* of volume_note(), not committed yet */
	struct txn txn; /* of the operation being executed */
	struct request *waiting, *held, *locking, *telling;
	size_t nr_requests;
	struct sync_job *syncs;
	struct quota_job *quota_jobs;
	uint64_t served_ms;	  /* the filesystem's own clock (quota_io.c) when this node */
	uint64_t served_since_ms; /* began to serve */
	uint64_t clock_looked_ms; /* whether it is to be noted */
	uint64_t *reap; /* inodes that were let go */
	size_t nr_reap, cap_reap;
	uint64_t walk_at_ms; /* when it is looked again for something to do to many inodes */
	bool orphans_due; /* leftovers of earlier servers are still to be reaped */
	uint64_t round_at_ms; /* when absent clients are counted again */
	struct follower followers[CONFIG_MEMBERS_MAX];
	size_t nr_followers;
	struct left_full left_full[CONFIG_MEMBERS_MAX];
	size_t nr_left_full;

	/* handing over */
	struct move *move;
	uint64_t nr_moves; /* answers to what was asked for an earlier one are ignored */
	bool move_leaves;  /* this copy is none afterwards, or this node ends */
	uint64_t move_times[MOVE_SWITCH + 1]; /* when each state began; ns */
	bool move_pausing;	/* another one is the server, and has not let us follow yet */
	uint32_t move_pause_ms; /* when this node handed over last, nobody was served for so long */
	int move_status;	/* the last one ended so */
	uint64_t move_at_ms;	/* a wish is not tried again before */
	uint64_t stopped_ms;	/* when this node served last */
	uint64_t asked_ms;	/* whether it could serve next */
	uint64_t expect_ms;	/* it serves as planned: by then the members are here */
	struct kept *kept;

	/* member */
	struct change_call *change; /* asked of the host, not answered */
	struct rpc_conn *source; /* to the server */
	uint32_t source_node, attach_flags;
	struct wire_logpos source_loss; /* of the server's store */
	bool ack_due;
	struct wire_logpos ack_pos;
	uint64_t told_free; /* to the source, with the last acknowledgement; UINT64_MAX: nothing yet */
	const struct msg_repl_record_req *record; /* the one being handled */
	struct rpc_conn *record_conn;
	struct resync *resync;

	struct volume *prev, *next;
};

struct file_service {
	struct file_service_conf conf;
	struct file_service_host host;
	const struct config *config; /* NULL before the first */
	struct volume *volumes;
	uv_timer_t tick;
	uv_check_t after_poll;
	struct service_op *ops; /* contexts of the handlers */
	unsigned open_handles;
	bool stopping;
	bool leaving; /* cfsd is about to end: others shall serve */
	uint64_t leave_until_ms;
	struct wish *wishes; /* of those who wait until they are fulfilled */
	void (*left)(void *ctx);
	void *left_ctx;
};

/* ---- service.c ---- */
struct volume *volume_find(struct file_service *svc, uint32_t fs);
void volume_unref(struct volume *v);
/* Closes the store and opens it as HOW says, or as IF_DAMAGED does. -EBUSY while workers use it. */
int volume_reopen(struct volume *v, enum store_how how, enum store_how if_damaged);
/* Role, epoch, lease: may a request of this epoch be served now? */
bool volume_may_serve(struct volume *v, uint64_t epoch);
/* Asks for the lease again, and tells the core when it has ended or is back. */
void volume_check_lease(struct volume *v);
/* Is what this copy says true now? Asks for the lease, too. */
bool volume_may_answer(const struct volume *v);
/* When role or in-sync set have changed: a line, and what comes with the role. */
void volume_note_role(struct volume *v);
uint64_t volume_now_ms(const struct volume *v);

/* ---- serving: volume.c ---- */
int volume_start(struct volume *v, uint64_t epoch, bool fresh);
void volume_stop(struct volume *v);
/* Whoever waits for others: for tokens, locks, disks, room. */
void volume_refuse_waiting(struct volume *v);
void volume_committed(struct volume *v, uint64_t lsn);
/*
 * Applies, logs, replicates v->txn as the next record; clears it. 0 or -EREMCHG: this node serves no more, or the copy broke
 * and nothing is known. README.md, "Who commits when".
 */
int volume_commit_txn(struct volume *v);
/* Notes for the next server what a session holds (VAL NULL: no more). It is committed at the next tick, at the latest. */
void volume_note(struct volume *v, const struct meta_key *k, const void *val, size_t len);
/* Comes before an answer that relies on a note. -EREMCHG: they cannot be committed now, and stay. */
int volume_commit_notes(struct volume *v);
void volume_env(struct volume *v, struct wire_writer *scratch, struct op_env *ret_env);
/* Does any session have it open, as far as is known yet? */
bool volume_is_open(struct volume *v, uint64_t ino);
/* Frees what nobody holds open any more. */
void volume_reap(struct volume *v);
/* The next part of what is to be done to many inodes (walk.h), if there is anything. */
void volume_walk(struct volume *v);
/* Forgets sessions, tokens and locks. */
void volume_forget(struct volume *v);
/* SESSION does not answer: it has to attach again. */
void volume_fence(struct volume *v, uint64_t session);

/* ---- absence.c ---- */
/* Sessions and their slots as the store has them. */
int volume_restore_sessions(struct volume *v);
/* Ends one for good, here and in the store. 0 or -EREMCHG: it is as it was. */
int volume_end_session(struct volume *v, uint64_t id);
/* As many are known as may be: one whose client is away, if there is one, makes room. 0, -ENFILE, -EREMCHG. */
int volume_make_place(struct volume *v);
/* Adds to v->txn, if there is need, that a session's client is here. */
int volume_note_session(struct volume *v, uint64_t id);
/* From time to time: who is away is counted, who was for too long is forgotten. */
void volume_count_absence(struct volume *v);

/* ---- room_io.c ---- */
/* For struct room: what may still be written, here and on every member that a commit waits for. CTX: the volume. */
int volume_space(void *ctx, struct room_left *ret_left);
uint64_t volume_free_here(const struct volume *v);
/* Members that have no room for BYTES leave, when the others have plenty. 1: one did; 0: none; -EREMCHG: it is this one, and
   another shall serve. */
int volume_make_way(struct volume *v, uint64_t bytes);
/* NODE wants to follow and has so much free: does a copy fit there? */
bool volume_fits(struct volume *v, uint32_t node, uint64_t their_free);
/* One that is not waited for is let go before it is full to the brim. */
void volume_check_follower(struct volume *v, const struct follower *f);
/* At a member: is there more or less room than the server knows of? */
bool volume_has_news_of_room(struct volume *v);
/* This node's disk; for the leader, and `cfs status`. */
bool volume_is_full(struct volume *v);

/* ---- request.c ---- */
void request_handle(struct file_service *svc, const struct msg_info *info, struct rpc_conn *conn, struct rpc_req *rq,
		    const void *msg);
/* One of another kind, for an answer that request_finish() keeps back as long as it must; r->record is freed with it. */
struct request *request_begin(struct volume *v, enum msg_type type, struct rpc_req *rq, const void *msg);
/* The tokens it waited for are free. */
void request_ready(struct request *r);
/* STATUS and r->rep go out when everything up to now is committed. */
void request_finish(struct request *r, int status);
/* Answers at once and frees. Without the lease the answer is -EREMCHG, whatever STATUS is. */
void request_reply(struct request *r, int status);
/* Answered, and nobody is being told of it any more. */
void request_forget(struct request *r);
int session_open_handle(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const struct msg_session_open_req *m);
int session_close_handle(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			 const struct msg_session_close_req *m);

/* ---- sync.c ---- */
/* Takes R over: replied when everything is durable on all. */
void sync_start(struct request *r, uint64_t ino);
/* Commits or the configuration moved on. */
void sync_check(struct volume *v);
void sync_stop(struct volume *v);
/* Lets members go that somebody waits for and that are silent. */
void sync_listen(struct volume *v);
/* A member that joins makes what it has durable; SYNCED tells the core. */
void sync_member(struct volume *v, uint32_t node, uint64_t lsn);
/* A member is asked to make its copy durable. */
void sync_serve(struct volume *v, struct rpc_req *rq, const struct msg_repl_sync_req *m);

/* ---- loss.c ---- */
/* What a worker had to say about the disk: a copy that lost writes is given up. */
void loss_check(struct volume *v, int status);
/* A copy that cannot be made durable, or not be read everywhere, is given up as soon as another one can serve. */
void loss_hand_over(struct volume *v);
/* One that nobody counts on any more takes no room. */
void loss_free_copy(struct volume *v);

/* ---- free.c ---- */
/* Now and then: data of what was removed, truncated or punched away goes, when that can be made durable. */
void free_removed(struct volume *v);
/* The next step of it, whenever, in a worker; then DONE. 1; 0: there is none, or -errno: DONE is not called. */
int free_step(struct volume *v, void (*done)(void *ctx, int status), void *ctx);
/* There is no room for R, a change. True: something was removed lately, so it is tried again; R is in v->waiting. */
bool free_wait(struct request *r);
/* R is tried again soon, and is in v->waiting until then; false: it was, for long enough. */
bool free_retry(struct request *r);
void free_try_again(struct volume *v);

/* ---- quota_io.c ---- */
/* The filesystem's own clock (fs/quota.h) goes on here. */
int quota_io_start(struct volume *v, bool fresh);
void quota_io_stop(struct volume *v);
uint64_t quota_io_clock(const struct volume *v);
void quota_io_tick(struct volume *v);
/* R is refused by a limit. True: something of the same user, group or tree is about to go, so it is tried again. */
bool quota_wait(struct request *r);
/* Takes over R, a quota_list or quota_check that is allowed: a worker makes the answer. */
void quota_io_answer(struct request *r);

/* ---- offload.c ---- */
/* Calls FN in a worker, then DONE on the loop. 0 or -errno: neither is called. */
int offload(struct volume *v, int (*fn)(struct store *s, void *ctx), void (*done)(void *ctx, int status), void *ctx);

/* ---- token_io.c ---- */
extern const struct token_events token_io_events;
/* Grants what the reply of a successful operation may bring along, and notes the stamps. 0 or -EREMCHG. */
int token_io_grant(struct request *r);
/* Takes up a note of an earlier server. CTX: the volume. */
int token_io_restore(void *ctx, const void *key, size_t klen, const void *val, size_t vlen);
int token_io_restore_late(void *ctx, const void *key, size_t klen, const void *val, size_t vlen);
/* SESSION is here again, or has ended: no later server gets its old pages. */
void token_io_not_away(struct volume *v, uint64_t session);
/* Takes out of the reply what does not hold any more (or never did: no_stamps). */
void token_io_check(struct request *r);

/* ---- lock_io.c ---- */
void lock_io_handle(struct file_service *svc);
/* Does what the lock core wants done: at the end of every turn of the loop, and when serving ends. */
void lock_io_run(struct volume *v);
/* A note of an earlier server. */
int lock_io_restore(struct volume *v, const void *key, size_t klen);
/* The session is here with what it holds; ret_lost: packed le64 inodes whose locks it has lost. */
int lock_io_attach(struct volume *v, const struct msg_session_open_req *m, struct wire_writer *ret_lost);
void lock_io_detach(struct volume *v, uint64_t session);
void lock_io_end(struct volume *v, uint64_t session);
/* The session has the file open no more. */
void lock_io_released(struct volume *v, uint64_t session, uint64_t ino);
void lock_io_tick(struct volume *v);
/* Those who wait for a lock wait elsewhere. */
void lock_io_refuse(struct volume *v);

/* ---- grown.c ---- */
/* Before a change is executed. */
void grown_watch(struct request *r);
/* It was executed before, by an earlier server maybe: nobody knows whom that one told. */
void grown_replayed(struct request *r);
/* It is about to be answered. True: others are told first that their file is longer, then request_reply() comes again. */
bool grown_tell(struct request *r);
/* Who still waits for that is asked again by the next server: a mount may be unable to tell its kernel before that one has
   answered a READ. */
void grown_refuse(struct volume *v);

/* ---- repl_io.c ---- */
/* Tells the core, runs its actions. now_ms is filled in. */
void volume_step(struct volume *v, const struct repl_event *ev);
/* NULL: none of that node. */
struct follower *repl_io_follower(struct volume *v, uint32_t node);
/* The cluster takes its node for well, and its machine answers: what does not come is only slow. */
bool repl_io_is_there(struct volume *v, const struct follower *f);
/* Tells the core of those that owe an acknowledgement. */
void repl_io_listen(struct volume *v);
void repl_io_conn_down(struct volume *v, struct rpc_conn *conn);
void repl_io_attach(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const struct msg_repl_attach_req *m);
void repl_io_ack(struct volume *v, struct rpc_conn *conn, const struct msg_repl_ack_req *m);
void repl_io_record(struct volume *v, struct rpc_conn *conn, const struct msg_repl_record_req *m);
void repl_io_send_ack(struct volume *v);
void repl_io_stop(struct volume *v);

/* ---- recover.c ---- */
/* Makes the store fit to be served from at EPOCH although writes were lost; RECOVERED tells the core. */
void recover_start(struct volume *v, uint64_t epoch);

/* ---- resync.c, copy_serve.c ---- */
/* Copies everything from the server at CONN; records after POS will be spooled. 0 or -errno. */
int resync_start(struct volume *v, struct rpc_conn *conn, uint64_t epoch, struct wire_logpos pos);
int resync_spool(struct volume *v, const struct msg_repl_record_req *m);
void resync_abort(struct volume *v);
/* How far the copy in the making is; 0: none is made. */
uint64_t resync_bytes(const struct volume *v);
void resync_serve_keys(struct volume *v, struct rpc_req *rq, const struct msg_copy_keys_req *m);
void resync_serve_data(struct volume *v, struct rpc_req *rq, const struct msg_copy_data_req *m);

#endif
