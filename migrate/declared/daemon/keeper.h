/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A keeper carries out the agent's verdicts on one stay (migrate/declared/agent.h): it starts,
 * checks and stops the run, and notes how it has ended. It outlives the run's guest until the
 * cluster knows of the end.
 */
#ifndef CFS_MIGRATE_DECLARED_DAEMON_KEEPER_H
#define CFS_MIGRATE_DECLARED_DAEMON_KEEPER_H

#include "migrate/declared/agent.h"
#include "migrate/declared/command.h"
#include "migrate/declared/daemon/node_lease.h"
#include "migrate/declared/daemon/output.h"
#include "migrate/declared/daemon/stores.h"

/* All that this node has of declared jobs. */
struct declared {
	struct service *svc;
	struct agent agent;
	struct stay *stays; /* each is a keeper's */
	struct node_lease lease;
	struct worker *writer; /* of the logs; NULL until the first */
	struct worker *resolver; /* asks the name service; NULL until the first question */
	uv_timer_t timer;
	uv_timer_cb step; /* NULL until the jobs of an earlier cfs-migrated are known */
	unsigned nr_moving; /* by keeper_move() */
	struct stores stores;
	uint64_t settled_stamp; /* node_list_stamp() when no list had to change */
	bool is_renewing; /* a change of node lists is under way */
};

struct keeper {
	struct stay stay;
	struct declared *all;
	struct guest *guest; /* NULL: none yet, gone, or this node is only the standby */
	uint64_t pair_term; /* of a standby; else 0 */
	unsigned refs;
	bool is_listed; /* as a standby, in this step */
	bool is_admitted;
	struct target *target; /* the move whose stage it holds; NULL: none */
	bool is_killed;
	bool has_started; /* its command; cfs-unit may have steps to run first */
	bool is_daemon; /* its first process has exited with 0, and has left others */
	struct unit unit;
	struct account account;
	bool has_seen_account; /* on this node */
	uint64_t unit_revision, account_revision, pair_revision; /* of the job, when last applied */
	uint64_t lookup_revision; /* for which the account is being looked up; 0: it is not */
	struct output *output; /* NULL: none yet */

	/* Until it runs. */
	char id[COPY_ID_MAX];
	struct command *command;
	bool awaits_account; /* and has no guest yet */
	uint32_t claim_epoch; /* of the lease under which it was claimed */

	/* Times are uv_now(); 0: not due. */
	uv_timer_t timer;
	uint64_t running_ms, exit_ms, check_at_ms, signal_at_ms, stop_ms, kill_at_ms, account_at_ms;
	bool is_checking;
	unsigned nr_failed_checks;

	/* keeper_moves.c */
	bool is_moving, has_asked_for_sockets;
	uint64_t move_at_ms, home_down_ms;
};

static inline struct keeper *keeper_of(struct stay *stay)
{
	return (struct keeper *)stay;
}

/* Steps the agent soon. */
void keeper_wake_agent(struct declared *all);
struct keeper *keeper_new(struct declared *all, struct copy_id id, enum stay_state state);
/* Takes it off the list. It has no guest. */
void keeper_drop(struct keeper *k);
void keeper_unref(struct keeper *k);
/* NULL if it has been removed. */
const struct config_job *keeper_job(const struct keeper *k);

/* For a claim that the agent has won. */
void keeper_start(struct declared *all, struct copy_id id);
/* Before each step: brings the stay up to date. */
void keeper_refresh(struct keeper *k);
/* Ties the run to the node's lease. */
void keeper_admit(struct keeper *k);
/* Asks the run to end, and kills it if it does not. Its end is then STATE, for that reason. */
void keeper_stop(struct keeper *k, enum copy_state state, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void keeper_kill(struct keeper *k);
void keeper_guest_gone(struct keeper *k);

/* ---- keeper_moves.c ---- */

/* For the verdict STAY_MOVE: moves the run, or else stops it, so that it starts elsewhere. */
void keeper_move(struct keeper *k);
/* Restarts a run that has moved and needs its former node, which is down. */
void keeper_watch_home(struct keeper *k);

#endif
