/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The events of the jobs on this node: start, arrival and exit. */
#ifndef CFS_MIGRATE_JOB_EVENTS_H
#define CFS_MIGRATE_JOB_EVENTS_H

#include "migrate/events/events.h"
#include "migrate/guest/guest.h"

/* What events say about a job's first process. It is kept, because the process may be gone. */
struct job_identity {
	bool is_known;
	bool is_hidden; /* this node's /proc hides processes from other users */
	uint32_t uid;
	uint32_t inspector; /* the user who may read its /proc/PID/fd; 0: only root */
	char command[16];
};

struct job_event {
	enum event_kind kind;
	const char *job;
	uint32_t cpid, home;
	uint32_t from, to; /* of a move, or 0 */
	const struct job_identity *identity;
};

/* PID 0, or a process that is gone, gives an identity that is not known. */
struct job_identity job_identity_read(pid_t pid);
/* Only the job's user and root see the fields that the caller adds. */
void job_event_begin(struct service *svc, const struct job_event *e, struct event_draft *d);

/* One of these two is called before the processes of G run. */
void job_events_starting(struct guest *g, const struct msg_job_start_req *req);
void job_events_restored(struct guest *g);
/* G runs. It has moved here from node FROM, or has started here if FROM is 0. */
void job_events_running(struct guest *g, uint32_t from);
/* Records a warning about the move that has just restored G. */
void job_events_warn(struct guest *g, const char *text);
/* G is about to be freed. */
void job_events_gone(struct guest *g);
/* Watches the jobs that an earlier cfs-migrated has left. */
void job_events_adopt(struct service *svc);

#endif
