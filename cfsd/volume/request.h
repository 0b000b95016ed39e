/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A message that only the server can answer, from its coming until the answer; and the queues that it waits in. */
#ifndef CFS_CFSD_REQUEST_H
#define CFS_CFSD_REQUEST_H

#include "cfsd/volume/volume.h"

/* What acquire() sees to before a request runs. Each includes those before it. */
enum request_needs {
	NEEDS_SERVER,	 /* this node serves */
	NEEDS_ADMISSION, /* and does not drain for a move */
	NEEDS_SESSION,	 /* the connection speaks for the session in the message's ophdr */
	NEEDS_ROW,	 /* what its row of ops.def says: a slot, tokens, room and quota */
};

/* A row of the table in service.c. A message is either a request, which passes acquire() and is `run`, or `handle`d as it comes. */
struct message_kind {
	enum msg_type type;
	enum request_needs needs;
	void (*run)(struct request *r);
	void (*handle)(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg);
};

struct request {
	struct volume *v;
	const struct message_kind *kind;
	unsigned refs;	    /* one until it is answered, and one for every errand */
	struct rpc_req *rq; /* NULL: answered */
	void (*finish)(struct volume *v, int status); /* instead of rq, for the primary's own sync; NULL once it is called */
	const void *msg;    /* borrowed from rq */
	struct op_needs needs;
	uint64_t session;
	bool admitted, has_slot;
	bool counted;	   /* it has given its session a hold or taken one, which no slot keeps from happening twice */
	bool bars_tenures; /* in WAIT_OWNERS: it waits for all of them */
	enum request_wait wait;
	uint64_t until_ms;   /* of WAIT_MOVE and WAIT_READER */
	uint64_t no_room_ms; /* when there was no room or quota for it first */
	uint64_t missing_ms; /* when it first needed bytes that this copy has lost */
	uint64_t first_look_ms; /* quota_io_awaits_removed() */
	uint64_t orphan;     /* the removed file for which it has last waited in WAIT_USAGE */
	uint64_t ticket;     /* This was the last ask for a cap when it lacked one first. */
	struct save_progress saved;
	struct fetched_parts fetched;
	bool has_synced; /* by sync_start_and_retry() */
	bool was_read;
	struct reading *reading; /* that has filled `rep`, and is not accepted yet; freed with it */

	int status;
	void *rep;
	struct wire_writer scratch;		  /* what rep borrows from */
	void *own;				  /* more of that, or what its errands need; freed with it */
	char *text;				  /* likewise, if `own` is needed for a sync */
	struct token_stamp stamps[OP_GRANTS_MAX]; /* of the tokens in rep */
	uint64_t lsn;				  /* the answer waits until this is committed */
	bool watched;				  /* others have the file open that it may resize, */
	uint64_t size;				  /* which was so long before */
	unsigned nr_told;			  /* so many of them are being told how long it is now */
	struct request *prev, *next;
};

static inline bool request_is_answered(const struct request *r)
{
	return !r->rq && !r->finish;
}

/* A request waits so long for the next server: longer than any move takes, shorter than `df` waits. */
enum { REQUEST_KEEP_MS = 1500 };

/* NULL: there is no memory, and RQ was told to ask again. */
struct request *request_begin(struct volume *v, const struct message_kind *kind, struct rpc_req *rq, const void *msg);
void request_unref(struct request *r);
/* Moves R to the end of that queue. */
void request_wait(struct request *r, enum request_wait wait);
/* All of that queue pass acquire() again. */
void request_retry_all(struct volume *v, enum request_wait wait);
/* R waits until this node serves, and is refused after MS. */
void request_keep(struct request *r, uint32_t ms);
/* May R still wait for room or quota that is about to be given back? */
bool request_is_patient(struct request *r);
/* R has changed nothing, so the same change may come again. */
void request_free_slot(struct request *r);
/* Ends R and leaves the answer to the caller. */
struct rpc_req *request_take(struct request *r);
/* Answers with an error that says nothing about the filesystem, and so needs no lease. */
void request_refuse(struct request *r, int status);

#endif
