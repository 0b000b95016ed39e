/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How the mount stays in touch with the server of one filesystem: pure core. No clock, socket or memory allocation;
 * client.c drives it.
 *
 * Life of an operation: submitted -> queued -> sent -> (answered | bounced -> queued again ...) -> finished.
 * An operation that was bounced (the connection went down, or the server is not the server any more) goes out again
 * with the slot and sequence number it was first sent with, so that a server which has executed it answers from its
 * reply record. It comes back into the queue only by its own REPLY event: the transport ends every call exactly once,
 * so an operation is never under way twice from here.
 *
 * When the server cannot be reached, or its connection falls silent, the next try goes by way of another node, and the one
 * after that directly again: so a cut between the two of them alone costs no more than the time to see it. On such a
 * detour it is tried now and then whether the direct way is there again.
 *
 * States:  IDLE (no server known) -> CONNECTING -> OPENING (session) -> READY; WAIT is the pause before the next try.
 */
#ifndef CFS_FUSE_CLIENT_CORE_H
#define CFS_FUSE_CLIENT_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/config/times.h"

#define CORE_SLOTS_MAX 256u
/* So much of contents may be under way in each direction. More waits here, for a connection with too long a backlog is ended. */
#define CORE_WINDOW_BYTES (48u << 20)
#define CORE_BACKOFF_MIN_MS 20u
#define CORE_BACKOFF_MAX_MS 200u
/* So long an answer to session_open is waited for; twice as long each time that it did not come: a server that is busy has
   the earlier ones to deal with, too, with all that they say. */
#define CORE_OPEN_MIN_MS 2000u
#define CORE_OPEN_MAX_MS 32000u
/* The same for a connection: a busy server may need that long for its part of the handshake. */
#define CORE_CONNECT_MIN_MS 1000u
#define CORE_CONNECT_MAX_MS 4000u
/* A server that owes an answer and has sent nothing for this long is asked whether it is there. */
#define CORE_PROBE_AFTER_MS 500u
/* A server that is slow keeps its connection for this long: a new one would cost it a handshake, and others their turn. */
#define CORE_SLOW_MS 15000u
/* On a detour, how often the direct way is tried. */
#define CORE_DIRECT_MS 5000u

enum core_state { CORE_IDLE, CORE_WAIT, CORE_CONNECTING, CORE_OPENING, CORE_READY };

/* Numbers of changes, for exactly once. In memory that outlives the daemon (kept.h). */
struct core_slot {
	uint64_t seq;
	uint64_t ident; /* of the change it was last used for */
	bool busy;
	bool left; /* busy since an earlier daemon, for a change that comes again */
};

enum core_op_state { CORE_OP_NEW, CORE_OP_QUEUED, CORE_OP_SENT, CORE_OP_FINISHED };

/* The core's part of an operation; embedded by its owner, all zero at first but for `change`, `bytes`, `ident`, `again` and `soft_ms`. */
struct core_op {
	struct core_op *prev, *next; /* in one of the core's lists */
	uint64_t number;	     /* order of submission */
	uint64_t submitted_ms, sent_ms;
	uint64_t session; /* count of the session opening it was last sent under; 0: never sent */
	uint64_t seq;	  /* 0 for operations that change nothing */
	uint64_t soft_ms; /* for how long there may be no server until it fails; 0: as all of the mount */
	uint64_t ident;	  /* for a change: the kernel's number of the request; 0: none */
	uint32_t bytes;	  /* of contents that it reads or writes */
	uint32_t slot;
	struct core_slot *holds; /* of the change that this one completes the answer to */
	bool change; /* needs a slot */
	bool again;  /* the kernel asks a second time: an earlier daemon may have sent it */
	bool is_held; /* It is not ready to be sent, and later operations wait behind it, */
	bool overtakes; /* unless they depend on none before them. */
	bool is_reapply;	/* It has the slot behind all others, and the same number there whenever it has the same `ident`. */
	bool has_slot;
	bool given_up; /* whoever wanted it does not any more: it is not sent again */
	enum core_op_state state;
	int status; /* when finished */
};

enum core_event_kind {
	CORE_EV_CONFIG,	   /* server (0: none) and epoch from the configuration */
	CORE_EV_GONE,	   /* the filesystem was destroyed: all operations end with -ESTALE from now on */
	CORE_EV_UP,	   /* the connection asked for by CORE_CONNECT is up */
	CORE_EV_DOWN,	   /* it could not be made, or is gone; its calls have ended before */
	CORE_EV_OPENED,	   /* session_open ended: status, epoch, slots */
	CORE_EV_LOST,	   /* the server says that the session is not open there any more */
	CORE_EV_SUBMIT,	   /* op is new */
	CORE_EV_REPLY,	   /* the call of op ended with status */
	CORE_EV_INTERRUPT, /* whoever wants op is being killed */
	CORE_EV_PROBED,	   /* the ping asked for by CORE_PROBE ended with status */
	CORE_EV_SLOW,	   /* or it has timed out, though the server's machine has acknowledged it */
	CORE_EV_DIRECT,	   /* the direct way asked about by CORE_TRY is there */
	CORE_EV_TICK,
};

struct core_event {
	enum core_event_kind kind;
	struct core_op *op;
	int status;
	uint32_t server;
	uint64_t epoch;
	uint32_t slots;
};

/* What the driver has to do after a step, in this order; then core_take() until NULL, core_finished() until NULL. */
enum core_flag {
	CORE_LOST = 1 << 0,	  /* the session is not open now: nothing granted under it holds */
	CORE_DISCONNECT = 1 << 1, /* close the connection or the attempt: no UP or DOWN of it afterwards */
	CORE_CONNECT = 1 << 2,	  /* to `node`, within `connect_ms`; `detour`: by way of another one */
	CORE_OPEN = 1 << 3,	  /* send session_open with `epoch`, and wait `open_ms` for the answer */
	CORE_OPENED = 1 << 4,	  /* the session is open */
	CORE_PROBE = 1 << 5,	  /* ping the server */
	CORE_REFRESH = 1 << 6,	  /* somebody may know a newer configuration: ask */
	CORE_TRY = 1 << 7,	  /* can `node` be reached directly? */
};

struct core_update {
	unsigned int flags;
	uint32_t node;
	bool detour;
	uint64_t epoch;
	uint32_t connect_ms, open_ms;
};

struct client_core {
	enum core_state state;
	uint64_t soft_ms; /* 0: wait for ever; else -EIO for what could not be sent for this long */

	bool gone;
	bool is_paused;	 /* Only operations that overtake are sent. */
	uint32_t server; /* of the configuration */
	uint64_t epoch;
	uint32_t node; /* of the connection or attempt; 0 without */
	bool conn_up;
	bool detour;	       /* this connection or attempt, or the next one, goes by way of another node */
	uint64_t direct_at;    /* when the direct way is to be tried */
	uint64_t session_epoch; /* what operations carry */
	uint64_t session;	/* counts openings */

	uint32_t backoff_ms, connect_ms, open_ms;
	uint64_t retry_at, heard_ms, fresh_ms;
	uint64_t lost_ms; /* since when the session is not open, or when it last was not */
	bool probing;

	uint64_t last_number;
	struct core_op *queue, *sent, *finished; /* utlist; queue and sent in order of number */
	uint64_t sent_bytes[2];			 /* of reads, and of changes */

	uint32_t nr_slots;
	struct core_slot *slots, own_slots[CORE_SLOTS_MAX];
	struct core_slot *ending; /* of the operation that core_finished() gave last */
};

void core_init(struct client_core *c, uint64_t soft_ms);
/* SLOTS are used from now on, and go on where they are: a change that the kernel asks for again gets the numbers it was
   sent with. */
void core_inherit(struct client_core *c, struct core_slot *slots);
/* No more such changes will come. */
void core_caught_up(struct client_core *c);
void core_step(struct client_core *c, const struct core_event *ev, uint64_t now_ms, struct core_update *ret_update);
/* The next operation to send, now in state SENT with slot, seq and epoch (session_epoch) decided; NULL: none for now. */
struct core_op *core_take(struct client_core *c, uint64_t now_ms);
/* The next operation that is finished and the owner's again; NULL: none. Its slot is free after the next call: whoever asked
   was answered by then. */
struct core_op *core_finished(struct client_core *c);
/* When a TICK is wanted, UINT64_MAX: not before something else happens. */
uint64_t core_deadline(const struct client_core *c);
/* May what is held under tokens still be used at NOW? */
bool core_is_fresh(const struct client_core *c, uint64_t now_ms);
/* Is the session open, and was the newest answered request sent less than MS before NOW? */
bool core_heard_within(const struct client_core *c, uint64_t ms, uint64_t now_ms);
/* Errors that say nothing about the operation, only about who was asked or how: ask (again). */
bool core_status_bounces(int status);

#endif
