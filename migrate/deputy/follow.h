/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Being at the other end of a job: its output, input, signals and exit status, wherever it moves. So cfs-deputy does it, for a process that stays at
 * home in the place of the job's first one.
 *
 * The job's output is a stream with offsets, fetched by job_read (which waits until there is news); input goes by
 * job_write. When the job moves, the node it left says where to, after its last byte was fetched; when a node does not
 * answer, the others are asked. On the loop's thread; one request of each kind under way.
 */
#ifndef CFS_MIGRATE_FOLLOW_H
#define CFS_MIGRATE_FOLLOW_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "cluster/config/config.h"
#include "wire/message.h"
#include "wire/rpc/rpc.h"

struct follow;

struct follow_events {
	/* Of follow_start(). STATUS is not 0: nobody answered, REP is NULL. */
	void (*started)(void *ctx, int status, const struct msg_job_start_rep *rep);
	/* It ended, with STATUS as of wait(2), and its private files are here. OUTPUT_LOST: not all of its output could be written. */
	void (*over)(void *ctx, int status, bool output_lost);
	/* No member of its first process's group runs any more. Before OVER if they end together; may be repeated. */
	void (*group_ended)(void *ctx);
	/* After OVER: so have all its children, and what they left in private files is here, too. NULL: nobody waits for that. */
	void (*emptied)(void *ctx);
	/* No node knows it; TEXT says more. */
	void (*lost)(void *ctx, const char *text);
	/* Its first process was stopped by signal SIGNO; 0: it goes on. May be NULL. */
	void (*stopped)(void *ctx, int signo);
	/* Its terminal has these settings now (job_tty.h). NULL: it has none that is of interest. */
	void (*settings)(void *ctx, const struct wire_blob *settings);
	/* Something that whoever began all this should know. */
	void (*say)(void *ctx, const char *text);
};

struct follow_conf {
	uv_loop_t *loop;
	struct rpc *rpc;
	uint32_t home; /* this node */
	const char *state_dir;
	const struct config **config; /* of the cluster; read anew from STATE_DIR, by LOAD_CONFIG, whenever the job has to be looked for */
	int (*load_config)(const char *state_dir, const struct config **slot);
	int fd[3];	       /* where the job's standard streams begin and end; -1: it has no such stream of ours */
	int typed;	       /* what is typed at its terminal, when that is not its standard input; -1 */
	int screen;	       /* that terminal, for its output when pipes take both other streams; -1 */
	const struct follow_events *events;
	void *ctx;
};

/* For as long as the program runs. NULL: no memory. */
struct follow *follow_new(const struct follow_conf *conf);
/* Starts a job on NODE. START must live until it is answered. */
void follow_start(struct follow *f, uint32_t node, const struct msg_job_start_req *start);
/* Before follow_start(): the job gets ADDRESSES, as in job_start_ip. They live as long as START. */
void follow_want_addresses(struct follow *f, const char *addresses);
/* The job is one of cfs run --pair. */
void follow_pair(struct follow *f);
/* JOB exists, and was on NODE a moment ago. */
void follow_job(struct follow *f, uint32_t node, const char *job);
/* Keeps SIG (all but its job) until the job has it, for it may be on its way somewhere; the order stays. */
void follow_signal(struct follow *f, const struct msg_job_signal_req *sig);
/* During follow_events.over: its children have ended too. */
bool follow_is_emptied(const struct follow *f);
/* The caller is about to close FD, which may be one of follow_conf.fd: its number is not used again. */
void follow_forget_fd(struct follow *f, int fd);
/* The terminal has another size. */
void follow_resize(struct follow *f, uint16_t rows, uint16_t cols);
/* The terminal is hung up, so the job's terminal is hung up too, on whichever node it runs. */
void follow_hang_up(struct follow *f);

/* ---- for a supervisor (supervisor.h), which follows one job after the other ---- */

struct follow_supervision {
	/* Before `started`: the job's list of allowed nodes. */
	void (*allowed)(void *ctx, const struct wire_blob *list);
	/* In place of follow_events.started. */
	void (*started)(void *ctx, int status, const struct msg_job_start_rep *rep);
	/* The first process has ended; may be repeated. follow_accept_end() or follow_drop_job() must follow. */
	void (*exited)(void *ctx, int status);
	/* Of follow_signal(). */
	void (*signalled)(void *ctx, int signo);
};

/* From now on a job is never given up as lost. REPLAYS: each job gets the standard input from its beginning. */
void follow_supervise(struct follow *f, const struct follow_supervision *hooks, void *ctx, bool replays);
/* As follow_start(), but sends REQUEST, which holds START. Not while follow_is_writing(). */
void follow_start_supervised(struct follow *f, uint32_t node, const struct msg_job_start_req *start,
			     const struct msg_job_start_supervised_req *request);
/* As follow_job(), for a job whose streams another deputy has relayed so far. */
void follow_adopt(struct follow *f, uint32_t node, const char *job);
/* Where the job is, or is looked for. */
uint32_t follow_node(const struct follow *f);
bool follow_is_writing(const struct follow *f);
/* Why the streams cannot serve another job, for the user; NULL: they can. */
const char *follow_restart_obstacle(const struct follow *f);
/* Stops following the job, and reports nothing. */
void follow_drop_job(struct follow *f);
/* Reports the end of the job through follow_events. */
void follow_accept_end(struct follow *f);
/* The same after follow_drop_job(), with STATUS as of wait(2). */
void follow_end(struct follow *f, int status);

#endif
