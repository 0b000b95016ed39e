/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The token manager of one filesystem at its server: who may cache what, and who waits until it is taken back.
 *
 * Pure core. A token (TOKEN_ATTR, TOKEN_DATA, TOKEN_NAMES of wire/fileop.h) lets a session cache that part of an inode;
 * these are shared. TOKEN_STORE, with DATA, lets it change pages without a word: nobody else has DATA or ATTR then. A change
 * conflicts with the tokens of other sessions: it waits, they are revoked, it runs. Nothing new is granted on what
 * somebody waits for, so revokes end.
 *
 * TOKEN_LISTING of a directory is TOKEN_ATTR of all the inodes that were listed under it. The first change of one of them takes it
 * back as a whole, so who has only looked at a directory costs others one revoke, not one for each file.
 *
 * Reads of contents take turns with changes, for their pages must not be without a token: they wait for another's
 * TOKEN_STORE and behind those who wait for DATA, and are granted it in their turn. But a session that is asked to drop
 * its pages is answered at once: it may be unable to before an outstanding READ is answered. Other requests that change
 * nothing never wait.
 *
 * A session that does not answer in time is reported, for the caller to fence it. Tokens of a session that is fenced or
 * without connection are void fresh_ms later.
 *
 * Memory is bounded. From three quarters of max_grants on, the session that has the most is asked for its oldest, one batch after the
 * other; a grant is refused only when the last quarter is used up before the answers come. No call takes longer for there being many grants.
 *
 * A client that loses its server drops what it caches, but it cannot drop what was stored into its pages before some server has
 * taken that. So TOKEN_STORE alone outlives a connection, and a server: the caller notes who has it (`stores`).
 */
#ifndef CFS_CFSD_TOKEN_H
#define CFS_CFSD_TOKEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "fs/ops/op.h"

struct tokens;

struct token_conf {
	uint32_t revoke_ms; /* 1000: to answer a revoke */
	uint32_t fresh_ms;  /* 500: a client that hears nothing from the server trusts its cache no longer than this */
	size_t max_grants;  /* of 104 bytes each; listings have as many inodes, of 72 */
};

enum { TOKEN_BATCH_MAX = 1024, TOKEN_EACH_MAX = 32768 };

/* Tokens of several inodes, none of them TOKEN_STORE. */
struct token_batch {
	uint64_t session;
	uint32_t number;
	size_t nr;
	struct wire_handover of[TOKEN_BATCH_MAX];
};

struct token_events {
	/* Ask SESSION to drop these tokens of INO; token_revoked() when it has. */
	void (*revoke)(void *ctx, uint64_t session, uint64_t ino, uint32_t tokens);
	/* SESSION did not answer in time. */
	void (*fenced)(void *ctx, uint64_t session);
	/* From now on SESSION (0: nobody) has TOKEN_STORE of INO. */
	void (*stores)(void *ctx, uint64_t ino, uint64_t session);
	/* SESSION loses it without having answered: its pages may still come. */
	void (*voided)(void *ctx, uint64_t session, uint64_t ino);
	/* As `revoke` for each of them; token_batch_revoked() when all are dropped. */
	void (*revoke_batch)(void *ctx, const struct token_batch *batch);
};

/* A grant at the time of a reply, to be checked when the reply goes out. */
struct token_stamp {
	uint64_t ino, session, generation;
};

int tokens_new(const struct token_conf *conf, const struct token_events *events, void *ctx, struct tokens **ret_t);
/* Waiting operations are forgotten without being called. No event is told, so any thread may do it; it takes long for many records. */
void tokens_free(struct tokens *t);

/* Grants what of WANT may be granted (0 when somebody waits for it, or without memory) and returns it. */
uint32_t token_grant(struct tokens *t, uint64_t session, uint64_t ino, uint32_t want, uint64_t now_ms,
		     struct token_stamp *ret_stamp);
/* SESSION has owned INO and given itself TOKENS of it: they count as granted. */
void token_adopt(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens, uint64_t now_ms);
/* Does no other session have a token of INO, or wait for one? */
bool token_is_alone(const struct tokens *t, uint64_t session, uint64_t ino);
/* Adds TOKEN_LISTING for the ENTRIES of a readdir reply to the grant that was just made, and returns it; or 0. */
uint32_t token_grant_listing(struct tokens *t, const struct token_stamp *stamp, struct wire_blob entries, uint64_t now_ms);
/* Calls FN for each inode that SESSION's TOKEN_LISTING of DIR stands for. False: they are more than TOKEN_EACH_MAX, and it is not called. */
bool token_each_listed(const struct tokens *t, uint64_t session, uint64_t dir, void (*fn)(void *ctx, uint64_t session, uint64_t ino));
/* Calls FN for each session that may cache the attributes of INO, maybe more than once. */
void token_each_with_attr(const struct tokens *t, uint64_t ino, void (*fn)(void *ctx, uint64_t session), void *ctx);
/* Is the grant still the one that was made? A held reply must not bring a token that was revoked meanwhile. */
uint32_t token_still(const struct tokens *t, const struct token_stamp *stamp);

/*
 * May OP of SESSION (0: nobody's) that conflicts with C[0..n-1] run? true: now. false: later, token_next_ready() tells; revokes
 * were sent.
 */
bool token_acquire(struct tokens *t, uint64_t session, const struct op_conflict *c, size_t n, void *op, uint64_t now_ms);
/* An operation that has waited and may run now; it has its turn until the next call. To be called, until it gives NULL, after the
   functions below. */
void *token_next_ready(struct tokens *t);
/* OP will not run after all. */
void token_cancel(struct tokens *t, void *op);
/* SESSION has dropped them. */
void token_revoked(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens);
void token_batch_revoked(struct tokens *t, uint64_t session, uint32_t number);
/* SESSION has INO open no more, so it cannot store into it. It keeps its other tokens. */
void token_released(struct tokens *t, uint64_t session, uint64_t ino);
/* An earlier server noted that SESSION has TOKEN_STORE of INO. It has as long to come as to answer a revoke. 0 or -ENOMEM. */
int token_restore(struct tokens *t, uint64_t session, uint64_t ino, uint64_t now_ms);
/* It has attached anew, with these inodes open: it keeps the contents of those it may have stored into, and nothing else. */
void token_attach_session(struct tokens *t, uint64_t session, const uint64_t *opens, size_t nr_opens);
/* All its tokens are void: it has ended. */
void token_drop_session(struct tokens *t, uint64_t session);
/* It has lost its connection at NOW: it drops by itself within fresh_ms. */
void token_detach_session(struct tokens *t, uint64_t session, uint64_t now_ms);
void token_tick(struct tokens *t, uint64_t now_ms);
/* False: no deadline is running, and there is nothing to free. */
bool tokens_need_tick(const struct tokens *t);
size_t tokens_count(const struct tokens *t);
/* Grants and listed inodes in memory, with those that have ended and are not freed yet. */
size_t tokens_nr_records(const struct tokens *t);

#endif
