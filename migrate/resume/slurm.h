/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The Slurm job that this process belongs to, through its environment, squeue and scontrol. */
#ifndef CFS_MIGRATE_RESUME_SLURM_H
#define CFS_MIGRATE_RESUME_SLURM_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { SLURM_NAME_MAX = 64 };

struct slurm_job {
	uint64_t number; /* SLURM_JOB_ID, which Slurm sets for every job */
	char id[48]; /* "12", or "12_3" in an array; "": there is none */
	uint64_t submitted; /* tells jobs with one number apart; 0: squeue has not answered */
	uint64_t began_ns; /* this run, by this node's clock; 0: not known */
	char part[64]; /* tells apart the tasks of an array or a step; "": there is only one */
	uint64_t nr_tasks, rank; /* of the step, under srun; else 0 */
	uint64_t nr_restarts;
	pid_t script; /* the shell that Slurm has started, if that is an ancestor; else 0 */
};

struct slurm_state {
	enum slurm_phase {
		SLURM_UNKNOWN,
		SLURM_RUNNING,
		SLURM_TIMED_OUT,
		SLURM_REQUEUED,
		SLURM_CANCELLED,
		SLURM_ENDING, /* for another reason */
	} phase;
	bool can_requeue;
	bool is_preempted; /* It may still run for its grace time. */
	uint64_t left_s; /* UINT64_MAX: no limit */
	uint64_t used_s; /* by this run; UINT64_MAX: unknown */
	char id[48];
	char partition[SLURM_NAME_MAX], qos[SLURM_NAME_MAX];
	uint64_t number, nr_restarts, submitted;
};

/* A submitter passes its variables on, so they count only if squeue does not answer. */
struct slurm_job slurm_find_job(void);
/* Waits a few seconds at most. */
struct slurm_state slurm_ask(const struct slurm_job *job);
/* Parses squeue's answer to that question, and changes LINE. Pure. */
struct slurm_state slurm_parse(char *line, uint64_t nr_restarts);
/* Has Slurm begun to end the job, which may then run again? */
bool slurm_is_interrupting(const struct slurm_state *job);
/*
 * Slurm 24.11 requeues a job that ends in the grace time of a preemption. If that time runs out, it
 * requeues the job then, and once more at its next end. Slurm 22.05 does neither. Is it such a job?
 */
bool slurm_requeues_at_end(const struct slurm_state *job);
bool slurm_requeue(const struct slurm_state *job);
/* The ids of all jobs that wait or run, each between newlines, to be freed. NULL: no answer. */
char *slurm_list_jobs(void);
/* The name of Slurm's cluster. False: no answer. */
bool slurm_cluster_name(char ret_name[SLURM_NAME_MAX]);
/*
 * How many seconds before the time limit this #SBATCH line asks for a signal; -1 if it asks
 * for none. Pure.
 */
long slurm_warning_seconds(const char *line);
/* Does Slurm keep the job's output files from run to run? */
bool slurm_appends(void);
/* Has PATH the name of the job's --output or --error? */
bool slurm_is_output(const struct slurm_job *job, const char *path);
/* Does the last name of PATH fit that of PATTERN, as sbatch(1) defines it? Pure. */
bool slurm_name_matches(const char *pattern, const char *path);

#endif
