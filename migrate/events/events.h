/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Events in cfs-migrated: it posts them to this node's cfsd, and runs their hooks. */
#ifndef CFS_MIGRATE_EVENTS_H
#define CFS_MIGRATE_EVENTS_H

#include <limits.h>

#include "cluster/client/event_outbox.h"
#include "migrate/guest/context.h"
#include "migrate/events/hook_queue.h"

struct events {
	struct service *svc;
	char node_name[CONFIG_NAME_MAX], program[PATH_MAX];
	struct hook_queue hooks;
	const struct config *seen; /* the hooks for all changes up to it have been queued */
	struct watched_job *jobs; /* of job_events.c */
	uv_timer_t disk_timer; /* these two are of disk_events.c */
	bool is_disk_filling;
	struct event_outbox outbox; /* to cfsd */
};

/* Sets svc->events, before the loop runs. Returns 0 or -errno. */
int events_start(struct service *svc);
/* Runs the hooks for the changes of svc->config. cfsd records these events itself. */
void events_follow_config(struct service *svc);

/* Starts an event with the field `node`. */
void events_begin(struct service *svc, struct event_draft *d, enum event_kind kind);
void events_record(struct service *svc, const struct event_draft *d);
/*
 * Returns 1 if hooks will run, 0 if there are none, or the error of hook_queue_add(). The error of
 * a request without `done` has been reported.
 */
int events_run_hooks(struct service *svc, const struct hook_request *req);
/* Explains such an error. */
const char *events_hooks_error(int error);

#endif
