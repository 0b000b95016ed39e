/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The decisions of cfs run --restart (docs/design/restarts.md). Pure; each time is in milliseconds
 * of the caller's own clock.
 */
#ifndef CFS_MIGRATE_RESTART_H
#define CFS_MIGRATE_RESTART_H

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

#include "cluster/config/config.h"
#include "cluster/local/jobs.h"

enum {
	RESTARTS_DEFAULT = 5,
	RESTARTS_MAX = 1000000,

	RESTART_BEAT_MS = 1000, /* the supervisor contacts the job's node and the standby */
	RESTART_LEASE_MS = 20000, /* a job runs this long without its supervisor */
	RESTART_MARGIN_MS = 1000, /* for clocks that run at different speeds */
	RESTART_KILL_MS = 1000, /* cfs-job checks the lease this often */
	RESTART_DELAY_MIN_MS = 1000,
	RESTART_DELAY_MAX_MS = 60000,
	RESTART_HANGUP_MS = 10000, /* a job that ends this soon after SIGHUP has obeyed it */

	STANDBY_DOUBT_MS = 5000, /* the supervisor acts this long without standby and quorum */
	STANDBY_DOWN_MS = 6000, /* a takeover needs the supervisor's node down for this long */
	STANDBY_TAKEOVER_MS = 8000, /* and no heartbeat for this long */
	STANDBY_EXPIRY_MS = 14000, /* a standby that has not taken over by now never will */
};

static_assert(STANDBY_DOUBT_MS + RESTART_MARGIN_MS <= STANDBY_DOWN_MS,
	      "a supervisor stops before its standby takes over");
static_assert(STANDBY_EXPIRY_MS + 3 * RESTART_BEAT_MS < RESTART_LEASE_MS,
	      "a job outlasts a takeover");

/* ---- job ids: all runs of one command share KEY, and COUNT is the number of the restart ---- */

void restart_id_format(uint64_t key, uint32_t count, bool is_paired, char ret_id[JOB_ID_MAX]);
/* Its supervisor expects takeovers. No other supervised job may be paired. */
bool restart_id_is_paired(const char *id);
/* 0 if ID is not the id of a supervised job. */
uint64_t restart_id_key(const char *id);

/* ---- whether, when and where to restart ---- */

struct restart_policy {
	uint32_t limit, count;
	uint64_t ignored; /* the signals that cfs run was started to ignore, as a mask */
	uint64_t passed; /* the signals that cfs run has passed to the current run */
	int stop_signal; /* the user has asked the job to end; 0: not yet */
	uint64_t hangup_until;
	uint32_t failures; /* for restart_delay_ms() */
};

void restart_note_signal(struct restart_policy *p, int signo, uint64_t now);
/* The signal by which the user has ended the restarts, or 0. */
int restart_stop_signal(const struct restart_policy *p, uint64_t now);
/* STATUS is that of wait(2). */
bool restart_is_failure(const struct restart_policy *p, int status, uint64_t now);
/* The delay before a restart that follows so many short runs in a row. */
uint32_t restart_delay_ms(uint32_t failures);
/* Counts a restart after a run of RAN_MS, and returns the delay before it. */
uint32_t restart_count(struct restart_policy *p, uint64_t ran_ms);
/* The next node after AFTER that is up and not drained; AFTER itself comes last. 0: none. */
uint32_t restart_next_node(const struct config *c, uint32_t after, uint32_t excluded);

/* ---- the supervisor's view of its standby ---- */

struct standby_view {
	bool is_armed; /* the standby may take over */
	uint64_t heard_at; /* its last answer */
	uint64_t safe_at; /* no takeover had begun by this time */
};

void standby_view_answered(struct standby_view *v, uint64_t asked_at, uint64_t now);
/* The supervisor's node had contact with the quorum at AT. */
void standby_view_had_quorum(struct standby_view *v, uint64_t at);
/* The standby may have taken over. Only its answer ends this state. */
bool standby_view_is_in_doubt(const struct standby_view *v, uint64_t now);
/* The standby has not taken over, and has dropped its record. */
bool standby_view_has_expired(const struct standby_view *v, uint64_t now);

/* ---- the standby's view of the supervisor ---- */

struct standby_watch {
	bool is_armed;
	bool has_ended; /* the supervisor's node says so */
	uint64_t stamp; /* the time of the last answer that the supervisor has received */
	uint64_t up_at; /* the supervisor's node was last known to be up */
};

enum standby_verdict { STANDBY_WAIT, STANDBY_ASK_NODE, STANDBY_TAKE_OVER, STANDBY_DROP };

enum standby_verdict standby_watch_judge(const struct standby_watch *w, uint64_t now);

#endif
