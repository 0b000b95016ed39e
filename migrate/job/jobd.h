/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The state of cfs-job, and its replies. job_main.c has the loop, and calls job_streams.c and
 * job_signals.c. The request that is being served is `in`.
 */
#ifndef CFS_MIGRATE_JOB_JOBD_H
#define CFS_MIGRATE_JOB_JOBD_H

#include <string.h>

#include "common/cleanup.h"
#include "common/mounts.h"
#include "migrate/job/job_pair.h"
#include "migrate/job/job_parent.h"

struct jobd {
	int listener, sigfd, conn;
	const char *path;
	enum job_state state;
	pid_t root;
	pid_t group; /* the root's, as last seen: it may outlive the root */
	struct job_parent parent;
	bool waited; /* somebody wants the exit status */
	int stopped_by; /* the signal, while the root is stopped; 0 */
	bool exited; /* the root has ended, with status */
	int status;
	bool exit_awaited, exit_told; /* JOB_AWAIT_EXIT */
	uint32_t exit_seq;
	bool has_address; /* JOB_NET_OWN_ADDRESS */
	bool is_vm;
	bool told_gone; /* who follows it knows that nothing more comes */
	bool children; /* there are any */
	time_t ended_at; /* now_s() when the state became ENDED or AWAY, 0: not yet */
	int criu_sock; /* our copy of the restore's RPC socket while it is held; -1 */
	int job_ends[3]; /* the job's ends of its pipes until CRIU has them; -1 */
	int *criu_files; /* of JOB_CRIU_FILE, until the next CRIU inherits them */
	size_t nr_criu_files;
	int pages_guard; /* while cfs-pages fills the job's memory; -1 */
	int pids; /* of JOB_PIDS; -1 */
	uint64_t lease_until; /* of JOB_LEASE; 0: it needs none */
	int node_lease; /* of JOB_NODE_LEASE; -1 */
	int lease_alarm; /* of JOB_LEASE_ALARM; -1 */
	bool is_check; /* It is not PID 1, and runs in the namespaces of another job. */
	int supervisor; /* of JOB_SUPERVISOR; -1 */
	struct wire_writer reports; /* that it has not got yet */
	unsigned nr_questions; /* that it has not answered yet */
	uint32_t question_seq;
	bool awaits_answer, has_last_reports;
	struct job_pair pair;
	struct relay relay;
	int layers; /* -1: the job has not moved */
	struct job_tty tty; /* when it came from one, or was given one */
	uint8_t keep[JOB_STREAM_CHUNK];
	uint32_t keep_len;
	struct mounts before; /* as they were before do_links() changed them */
	struct job_packet read_rq, write_rq[JOB_INPUTS]; /* parked requests; op 0: none */
	struct job_packet in, out;
};

static inline struct relay_in *input(struct jobd *j, enum job_input which)
{
	return which == JOB_TYPED ? &j->relay.typed : &j->relay.in;
}

/* Whoever does not take its answers asks again on a new connection. */
static inline void drop_conn(struct jobd *j)
{
	close(TAKE_FD(j->conn));
	j->exit_awaited = j->awaits_answer = false;
	j->read_rq.op = j->write_rq[JOB_STDIN].op = j->write_rq[JOB_TYPED].op = 0;
}

static inline void reply_fd(struct jobd *j, const struct job_packet *rq, int status, int fd)
{
	j->out.op = rq->op;
	j->out.seq = rq->seq;
	j->out.reply = 1;
	j->out.status = status;
	if (j->conn >= 0 && chan_send(j->conn, &j->out, fd) < 0)
		drop_conn(j);
}

static inline void reply_begin(struct jobd *j)
{
	memset(&j->out, 0, offsetof(struct job_packet, data));
}

static inline void reply_status(struct jobd *j, const struct job_packet *rq, int status)
{
	reply_begin(j);
	reply_fd(j, rq, status, -1);
}

/* ---- job_streams.c ---- */

/* JOB_READ, JOB_WRITE, JOB_PIPES and JOB_LEAVE. Each replies itself, now or later. */
void streams_read(struct jobd *j);
void streams_write(struct jobd *j);
void streams_open(struct jobd *j);
void streams_leave(struct jobd *j);
/* JOB_TTY. 0 or -errno. */
int streams_set_tty(struct jobd *j);

void streams_serve_read(struct jobd *j);
void streams_serve_write(struct jobd *j);
/* The descriptor to poll, or -1. */
int streams_to_pull(const struct jobd *j, const struct relay_out *o);
int streams_to_push(const struct jobd *j, const struct relay_in *in);
int streams_tty_to_pull(const struct jobd *j);
/* Until standard error has MAX bytes waiting. */
void streams_pull_tty(struct jobd *j, size_t max);
void streams_pull(const struct jobd *j, struct relay_out *o);
/* Both are about the output. */
bool streams_empty(const struct jobd *j);
bool streams_ended(const struct jobd *j);

/* ---- job_supervisor.c ---- */

/* JOB_SUPERVISOR. Takes *FD. 0 or -errno. */
int supervisor_attach(struct jobd *j, int *fd);
/* JOB_ASK_SUPERVISOR. Replies itself, now or later. */
void supervisor_ask(struct jobd *j, int fd);
/* For poll(2). */
short supervisor_events(const struct jobd *j);
void supervisor_serve(struct jobd *j);
/* The supervisor must have the last reports before the exit status. */
bool supervisor_is_behind(const struct jobd *j);

/* ---- job_signals.c ---- */

/* JOB_SIGNAL and JOB_HANGUP. 0 or -errno. */
int signals_send(struct jobd *j);
int signals_hang_up(struct jobd *j);
/* Before cfs-job ends: waits until cfs-pids has the signals that the job has sent to processes at
 * home. */
void signals_flush(const struct jobd *j);
/* Does the root's group have a member other than the root? */
bool signals_group_has_others(const struct jobd *j);

#endif
