/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When the server of the root filesystem answers an ask for a share of a pool (fs/quota/pool.h), and when it recalls first. Pure core.
 *
 * A round recalls from all filesystems that hold a share. Their answers are of different moments, and usage may have fallen here
 * and risen there in between. But after one whole round nothing can rise until the next grant, so what a second round adds up was all
 * in use at the moment between the two. Only then is anybody refused, or does a grace begin.
 */
#ifndef CFS_CFSD_LEDGER_H
#define CFS_CFSD_LEDGER_H

#include <uthash.h>

#include "fs/quota/pool.h"

struct account_recall {
	uint32_t fs;
	enum { RECALL_SENT, RECALL_ANSWERED, RECALL_FAILED } state;
	uint64_t taken[QUOTA_AMOUNTS];
};

/* A pool has one while somebody asks for it, or a round is due. */
struct account {
	struct quota_id id;
	uint64_t nr_rounds;		/* So many have begun. */
	struct account_recall *recalls; /* These are the running round's, sorted by filesystem, as far as the pool lacks their answers. */
	size_t nr_recalls;
	bool is_running;
	bool is_due;	    /* A round is to begin, whether somebody asks or not. */
	bool is_spoiled;    /* The round is a probe, or something was granted during it. */
	uint32_t silent;    /* This filesystem has not answered in the last round; 0: all have. */
	uint32_t probed;    /* The last round has asked only this filesystem, which was silent before; 0: it was a whole one. */
	uint64_t whole_ms;  /* The last whole one began then. */
	unsigned nr_clean;  /* So many rounds in a row were whole, and nothing was granted since the first of them began. */
	uint64_t set_lsn;   /* This was the pool's when the last round began. */
	uint64_t rest_ms;   /* No round begins before, */
	uint64_t rest_lsn;  /* nor before the grant with this record has left; 0: it has. */
	bool is_asked;	    /* An ask was left waiting when they were looked at last. */
	UT_hash_handle hh;
};

/* All zero at first. */
struct ledger {
	struct account *accounts;
	bool has_news;	    /* The pump has something to do here. */
	uint64_t count_ms;  /* By the filesystem's clock the pools are looked through then for those that are not in force, */
	uint64_t sweep_ms;  /* and then for those whose soft limit is exceeded. */
};

enum ledger_verdict {
	LEDGER_WAIT,
	LEDGER_ROUND, /* It waits, and a round is to begin. */
	LEDGER_GRANT,
	LEDGER_EXACT, /* The shares are what is used: it gets what there is, and is told that this is all. */
};

void ledger_release(struct ledger *l);
/* NULL: no memory. */
struct account *ledger_open(struct ledger *l, struct quota_id id);
/* Records up to COMMITTED are answered. Accounts that nobody needs go. */
void ledger_tick(struct ledger *l, uint64_t committed, uint64_t now_ms);

/* What becomes of an ask that came when SINCE rounds had begun. CLOCK_MS is the filesystem's clock. */
enum ledger_verdict account_judge(const struct account *a, const struct pool *p, bool in_force, const struct pool_ask *ask, uint64_t since,
				  uint64_t clock_ms);
/* The answer leaves when the record LSN is committed. */
void account_granted(struct account *a, uint64_t lsn);

/* False: a round may not begin now. */
bool account_begin(struct account *a, const struct pool *p, uint64_t now_ms);
/* FS is to be recalled in this round. False: there is no memory, and it counts as silent. */
bool account_recall(struct account *a, uint32_t fs);
/* TAKEN is NULL if the call has failed. */
void account_answered(struct account *a, uint32_t fs, const uint64_t taken[QUOTA_AMOUNTS]);
/* Puts the answers that have come into P, and ends the round with the last. True: that has made its shares what is used. */
bool account_collect(struct account *a, struct pool *p, uint64_t now_ms);

#endif
