/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The clients of one filesystem at its server: sessions, their slots (exactly once), what they hold open.
 *
 * Pure core: time is passed in, nothing is stored here. What must survive the server is in the store, in the same txn
 * as what it belongs to: C| (a session exists) and R| (the reply of the last change of a slot). A new server restores
 * both and learns the rest from the clients, who re-assert what they hold open when they attach.
 *
 * Life of a session: new -> attached <-> detached -> expired (its opens are forgotten; the reply records stay, for a
 * client that comes back late) -> closed.
 */
#ifndef CFS_CFSD_SESSION_H
#define CFS_CFSD_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SESSION_SLOTS 65u /* The last is only for changes that a mount repeats after a fence. */
#define SESSIONS_MAX 16384u
/* Below this cluster level a server of 19acdda may take over, and it cannot handle more sessions. */
#define SESSIONS_MAX_LEVEL 8u
#define SESSIONS_MAX_OLD 1024u
/* Inodes it may open. A mount shares them out among its users (fuse/cache/vnode.h). */
#define SESSION_OPENS_MAX (1u << 18)

/* Parts of expire_ms: servers may follow each other faster than that, and each goes on waiting where the last one ended. */
#define SESSION_PARTS 6u

struct sessions;

struct session_conf {
	uint32_t expire_ms; /* 30000: a session detached for so long holds nothing open any more */
	uint32_t linger_ms; /* 1000: longer than a path is walked, even on a busy machine */
};

/* What cfsd/core/orphans.h needs to know of a session's kernel. */
struct session_kernel {
	uint64_t known_below; /* It cannot have heard of inodes from this number on. */
	uint64_t round, asked_ms; /* of the question that its mount has not answered; round 0: none */
};

enum session_slot_state {
	SESSION_NEW,	 /* execute it */
	SESSION_BUSY,	 /* being executed */
	SESSION_REPLIED, /* done: the reply is in its record */
};

/* Called for an inode that nobody holds open any more. */
typedef void (*session_let_go)(void *ctx, uint64_t ino);

int sessions_new(const struct session_conf *conf, session_let_go let_go, void *ctx, struct sessions **ret_s);
void sessions_free(struct sessions *s);
/* The limit for new sessions; at first SESSIONS_MAX. */
void sessions_set_max(struct sessions *s, unsigned max);

/* A session found in the store at start of serving. AWAY_MS: for how long its client had been away when it expired; 0: it had
   not, and has from NOW as much of expire_ms as PARTS of it, which earlier servers waited, leave to come. */
int session_restore(struct sessions *s, uint64_t id, uint64_t away_ms, unsigned parts, uint64_t now_ms);
/* Its slot's last change, found in the store. Unknown sessions are ignored. */
void session_restore_slot(struct sessions *s, uint64_t id, uint32_t slot, uint64_t seq);

/*
 * CONN (any pointer, compared only) speaks for session ID from now on; OPENS replace what it held. They are never too many:
 * it was allowed to open them, and a release may have been under way. 1: it is new, 0: it was known, -ENFILE: too many
 * sessions, -EINVAL: no session number, -ENOMEM; then nothing has changed.
 */
int session_attach(struct sessions *s, uint64_t id, const void *conn, const uint64_t *opens, size_t nr_opens);
/* The connection is gone, for every session it spoke for. */
void session_detach(struct sessions *s, const void *conn, uint64_t now_ms);
/* Ends it for good. -ENOENT. */
int session_close(struct sessions *s, uint64_t id);
/* Puts it out though its connection lives (a revoke was not answered): it has to attach again. */
void session_fence(struct sessions *s, uint64_t id, uint64_t now_ms);
/* It may hold open what it has never said. If it is away, that is as after session_restore(). */
void session_await(struct sessions *s, uint64_t id);
/* Expires what is due. */
void session_tick(struct sessions *s, uint64_t now_ms);
/* False: no deadline is running. */
bool sessions_need_tick(const struct sessions *s);
/* One that has expired and was not named here since; 0: none. The next server shall not wait for it again. */
uint64_t session_note_expired(struct sessions *s);
/* One that was waited for by another part since it was named here; 0: none. */
uint64_t session_note_awaited(struct sessions *s, uint64_t now_ms, unsigned *ret_parts);

/* Every attached session, in no order. FN may not change any. */
void sessions_each(const struct sessions *s, void (*fn)(void *ctx, uint64_t id), void *ctx);
/* Every session that has not expired. */
void sessions_each_kernel(const struct sessions *s, void (*fn)(void *ctx, uint64_t id, bool is_attached, struct session_kernel *k), void *ctx);
/* NULL: there is no such session. */
struct session_kernel *session_kernel(const struct sessions *s, uint64_t id);
/* Every attached session that holds INO open. */
void sessions_each_holder(const struct sessions *s, uint64_t ino, void (*fn)(void *ctx, uint64_t id), void *ctx);
/* Does an attached session other than ID hold INO open? */
bool session_others_hold(const struct sessions *s, uint64_t id, uint64_t ino);
/* Those that CONN speaks for: the count, at most MAX. */
size_t sessions_of_conn(const struct sessions *s, const void *conn, uint64_t *ret_ids, size_t max);
/* Does CONN speak for it? */
bool session_speaks(const struct sessions *s, uint64_t id, const void *conn);
/* Of those that have expired the one that has been away for longest; 0: none. */
uint64_t session_longest_away(const struct sessions *s);
bool session_is_known(const struct sessions *s, uint64_t id);
/* Who speaks for it now; NULL: nobody. */
const void *session_conn(const struct sessions *s, uint64_t id);

/*
 * A change arrives in a slot. 0 and the state; SESSION_NEW makes the slot busy until session_slot_done() or
 * session_slot_abort(). -EREMCHG: no such session, or an earlier change is still busy; -EINVAL: no such slot, or seq is
 * older than the slot's last.
 */
int session_slot_begin(struct sessions *s, uint64_t id, uint32_t slot, uint64_t seq, enum session_slot_state *ret_state);
/* Executed, its reply record is in the store. */
void session_slot_done(struct sessions *s, uint64_t id, uint32_t slot);
/* Not executed, or failed without a trace: the same seq may come again. */
void session_slot_abort(struct sessions *s, uint64_t id, uint32_t slot);

/* -EREMCHG: no such session, -ENFILE: it holds SESSION_OPENS_MAX others, -ENOMEM. */
int session_hold(struct sessions *s, uint64_t id, uint64_t ino);
/* One hold less; more releases than holds are harmless. */
void session_release(struct sessions *s, uint64_t id, uint64_t ino);
/* How often it does. */
uint64_t session_holds(const struct sessions *s, uint64_t id, uint64_t ino);
/* Its mount does not have the inode open for writing while that has this count of changes. 0 takes that back. */
void session_note_unwritten(struct sessions *s, uint64_t id, uint64_t ino, uint64_t change);
/* Does it hold the inode, without such a note? */
bool session_may_write(const struct sessions *s, uint64_t id, uint64_t ino, uint64_t change);
/* Does any session? */
bool session_is_open(const struct sessions *s, uint64_t ino);
/* Does nobody else hold it, nor does it linger? */
bool session_is_alone(const struct sessions *s, uint64_t id, uint64_t ino);
/* Does nobody hold it but session_linger()? */
bool session_only_lingers(const struct sessions *s, uint64_t ino);
/*
 * An inode whose last name goes at NOW stays for a moment (linger_ms): somebody was told of it by that name, and is on
 * the way to use it by its number. -ENOMEM.
 */
int session_linger(struct sessions *s, uint64_t ino, uint64_t now_ms);
/* Lets each inode linger that the session holds and IS_REMOVED names. -ENOMEM. */
int session_linger_removed(struct sessions *s, uint64_t id, bool (*is_removed)(void *ctx, uint64_t ino), void *ctx, uint64_t now_ms);

/*
 * A connection outlasts a machine that has lost power. So an attached session counts as absent for
 * the first SESSION_DOUBT_MS in which IS_DOWN says that its node is down: TCP ends the connection
 * sooner than that if the mount is really gone. This looks at every session, so call it only when
 * the answers of IS_DOWN may have changed.
 */
#define SESSION_DOUBT_MS 15000u
void sessions_doubt(struct sessions *s, bool (*is_down)(void *ctx, const void *conn), void *ctx,
		    uint64_t now_ms);
/* Is any session absent and not expired yet? */
bool sessions_any_absent(const struct sessions *s);
/* Is the orphan INO kept only because an absent session has it open, or may have? */
bool session_only_absent_hold(const struct sessions *s, uint64_t ino);

/* Has every restored or awaited session attached or expired? Before, an orphan may be held by one that has not said so yet. */
bool sessions_settled(const struct sessions *s);
size_t sessions_count(const struct sessions *s); /* attached ones */

#endif
