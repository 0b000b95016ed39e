/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Declared jobs (cfs job): their definitions, and which nodes may run each of their copies. See
 * docs/design/declared-jobs.md.
 */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_JOB_H
#define CFS_CLUSTER_CONFIG_CONFIG_JOB_H

#include "cluster/config/config.h"
#include "common/ip.h"

enum {
	CONFIG_JOB_LEVEL = 9,
	/* Of the cluster. The ordinary users together get half of each. */
	CONFIG_JOB_COPIES_MAX = 4096,
	CONFIG_JOB_BYTES_MAX = 2 << 20, /* all definitions */
	CONFIG_USER_COPIES_MAX = 32,
	CONFIG_DEFINITION_MAX = 16 << 10,
	CONFIG_JOBS_COMMAND_MAX = 1 << 20,
	COPY_HOLDERS_MAX = 4, /* the source and the target of a move, and two standbys of a pair */
	COPY_REASON_MAX = 200,
	COPY_ID_MAX = 48,
};

/* The values of these four are wire and disk format. */
enum job_wish { JOB_WISH_RUN, JOB_WISH_STOP, JOB_WISH_REMOVE };
enum job_restart { JOB_RESTART_ON_FAILURE, JOB_RESTART_ALWAYS, JOB_RESTART_NEVER };

/* Of the last run. */
enum copy_state {
	COPY_NEW, /* there was none */
	COPY_STARTING,
	COPY_RUNNING, /* its health check has not passed yet */
	COPY_READY,
	COPY_FINISHED, /* with exit status 0 */
	COPY_FAILED,
	COPY_STOPPED, /* by CFS */
	COPY_LOST, /* with its node or its lease */
};

/* What the rules must know about the end of a run, beyond its state. Wire and disk format. */
enum copy_cause {
	COPY_CAUSE_OTHER,
	COPY_CAUSE_NOT_STARTED, /* it has failed before its command began */
	COPY_CAUSE_HOME_DOWN, /* it had moved, and was stopped because it needs its first node */
};

enum copy_news {
	COPY_NEWS_CLAIM, /* the node becomes the only holder, of the next run */
	COPY_NEWS_JOIN, /* it becomes a further holder, as the target of a move or as a standby */
	COPY_NEWS_RUNS, /* the run is on this node now, in `state` */
	COPY_NEWS_END, /* the run has ended in `state`, and the node is no holder any more */
	COPY_NEWS_RELEASE, /* the node is no holder any more; the run is lost with its last one */
};

/* Only a holder may have processes of a copy, and a new run begins only when it has no holder. */
struct config_copy {
	uint32_t run; /* counts its runs */
	uint32_t generation; /* of the job, when the last run began */
	uint8_t state; /* enum copy_state */
	uint8_t is_failing; /* 1: the run is ready, and its last health check has failed */
	uint32_t holders[COPY_HOLDERS_MAX]; /* 0: free */
	uint32_t node, cpid; /* of the last run */
	uint32_t lost_with; /* the node with which the run before that was lost; 0: it was not */
	uint32_t failures; /* runs in a row that ended soon after their start */
	uint32_t restarts; /* runs that followed a failed or lost one, or COPY_CAUSE_HOME_DOWN */
	uint64_t since; /* the date of the state, in seconds since 1970; 0: not known */
	uint64_t occurrence; /* the schedule counts from here (migrate/declared/schedule.h) */
	char addresses[2 * IP_TEXT_MAX]; /* that `auto` has given it; it keeps them */
	char reason[COPY_REASON_MAX]; /* why the last run that failed or was stopped has ended */
	uint8_t cause; /* enum copy_cause, of the same end as `reason` */
};

struct config_job {
	uint32_t id; /* never reused */
	uint32_t owner;
	char name[CONFIG_NAME_MAX]; /* each user has their own names */
	uint64_t revision; /* random, and new with each change */
	uint32_t generation; /* a copy of an earlier one begins a new run */
	uint8_t wish; /* enum job_wish; a removed job stays until no copy has a holder */
	const struct wire_job_definition *def; /* shared between configurations */
	struct config_copy *copies; /* def->count, and more while those still have holders */
	size_t nr_copies;
};

/* One run of one copy. INDEX counts from 0; users see it counted from 1. */
struct copy_id {
	uint32_t job, index, run;
};

static inline bool copy_id_equals(struct copy_id a, struct copy_id b)
{
	return a.job == b.job && a.index == b.index && a.run == b.run;
}

/* The id of the run among the jobs of cfs-migrated (cluster/local/jobs.h). Returns RET_TEXT. */
const char *copy_id_format(struct copy_id id, char ret_text[COPY_ID_MAX]);
/* Its `job` is 0 if TEXT is the id of another kind of job. */
struct copy_id copy_id_parse(const char *text);

/* The epoch of the node's lease for declared jobs. Never 0. */
static inline uint32_t config_job_epoch(const struct config_node *n)
{
	return n->nr_evictions + 1;
}

static inline bool config_job_is_scheduled(const struct wire_job_definition *def)
{
	return def->every_s || *def->calendar;
}

static inline bool config_copy_is_active(const struct config_copy *copy)
{
	return copy->state >= COPY_STARTING && copy->state <= COPY_READY;
}

/* These return NULL if there is none. */
const struct config_job *config_job_by_id(const struct config *c, uint32_t id);
const struct config_job *config_job_by_name(const struct config *c, uint32_t owner,
					    const char *name);
/* Whatever its run is by now. */
const struct config_copy *config_copy_by_id(const struct config *c, struct copy_id id);
/* The job of the copy that has IP, or will have it again. That copy is not EXCEPT. */
const struct config_job *config_job_at(const struct config *c, const struct ip *ip,
				       struct copy_id except);

/* With NODE 0: by any node. */
bool config_copy_is_held(const struct config_copy *copy, uint32_t node);
/* Is the copy meant to exist and to run? */
bool config_copy_is_wanted(const struct config_job *job, uint32_t index);
/* Does the definition let the job run on NODE? */
bool config_job_allows(const struct config_job *job, uint32_t node);
/* Must the copies of A and B be on different nodes? They may be the same job. */
bool config_jobs_are_apart(const struct config_job *a, const struct config_job *b);
/* The job of a copy on NODE from which this copy must stay apart, or NULL. */
const struct config_job *config_copy_rival(const struct config *c, const struct config_job *job,
					   uint32_t index, uint32_t node);
/* Would COPY_NEWS_JOIN succeed? */
bool config_copy_may_join(const struct config *c, struct copy_id id, uint32_t node);
/* Is NAME one of LIST, whose words are separated by blanks? */
bool job_names_have(const char *list, const char *name);
/* Letters, digits, "_", "." and "-", of which the last two cannot come first. */
bool job_name_is_good(const char *name);
/* "ready", "lost" and so on. */
/* The bytes that DEF was made from. */
struct wire_blob job_definition_bytes(const struct wire_job_definition *def);

/* For the other files of this folder. */
/* Replaces what SLOT holds, on success only. 0, -EINVAL or -ENOMEM. */
int job_definition_set(const struct wire_job_definition **slot, const struct wire_blob *bytes);
/* Overwrites the jobs of TO without freeing them. After -ENOMEM they must still be freed. */
int config_jobs_copy(struct config *to, const struct config *from);
void config_jobs_free(struct config *c);
void config_jobs_put(struct wire_writer *w, const struct config *c);
int config_jobs_get(struct wire_reader *r, struct config *c);
void config_copy_release(struct config_copy *copy, uint32_t node, uint64_t date);
/* Drops the holders that are no nodes and what is removed, and counts the copies of each node. */
void config_jobs_prune(struct config *c);

#endif
