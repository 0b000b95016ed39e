/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/events/events.h"

#include <errno.h>
#include <stdio.h>

#include "cluster/events/config_events.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "migrate/events/hook_files.h"

/* In the run directory: `seen`, so that a restarted daemon runs the hooks that it has missed. */
#define SEEN_FILE "hooks.seen"

void events_begin(struct service *svc, struct event_draft *d, enum event_kind kind)
{
	event_begin(d, kind);
	event_add(d, "node", svc->events->node_name);
}

void events_record(struct service *svc, const struct event_draft *d)
{
	event_outbox_add(&svc->events->outbox, &d->event);
}

/* ---- hooks ---- */

static void report_problem(void *svc, enum event_kind kind, const char *hook, const char *reason)
{
	struct event_draft d;

	log_warn("hooks", "%s %s: %s", hook, kind == EVENT_HOOK_IGNORED ? "is ignored" : "failed",
		 reason);
	events_begin(svc, &d, kind);
	event_restrict(&d, 0, true);
	event_add(&d, "hook", hook);
	event_add(&d, "reason", reason);
	events_record(svc, &d);
}

const char *events_hooks_error(int error)
{
	return error == -EAGAIN ? "too many hooks are waiting to run" : strerror(-error);
}

int events_run_hooks(struct service *svc, const struct hook_request *req)
{
	const char *name = req->event ? event_kind_name(req->event->kind) : "";
	char dir[64], reason[HOOK_REASON_MAX];
	int r;

	if (!hooks_may_exist(name))
		return 0;
	r = hook_queue_add(&svc->events->hooks, req);
	if (r < 0 && !req->done) {
		snprintf(dir, sizeof(dir), HOOKS_DIR "/%s", name);
		snprintf(reason, sizeof(reason), "%s; skipped for %.300s", events_hooks_error(r),
			 req->event ? req->event->text : "the check");
		report_problem(svc, EVENT_HOOK_FAILED, dir, reason);
	}
	return r < 0 ? r : 1;
}

/* ---- nodes and filesystems ---- */

static void store_seen(const struct events *ev)
{
	const char *dir = ev->svc->conf.run_dir;
	_cleanup_free_ void *bytes = NULL;
	size_t len;
	int r = config_encode(ev->seen, &bytes, &len);

	if (!r)
		r = file_replace(dir, SEEN_FILE, bytes, len, 0600);
	if (r < 0)
		log_warn("hooks",
			 "cannot write %s/" SEEN_FILE ", so a restart may repeat hooks: %s", dir,
			 strerror(-r));
}

/* False if no cfs-migrated has run for this cluster since the machine booted. */
static bool load_seen(struct events *ev)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;

	return !file_load(ev->svc->conf.run_dir, SEEN_FILE, WIRE_BLOB_MAX, &bytes, &len) &&
	       !config_decode(bytes, len, &ev->seen) &&
	       ev->seen->cluster_id == ev->svc->config->cluster_id;
}

static void on_change(void *svc, const struct event_draft *d)
{
	events_run_hooks(svc, &(struct hook_request){ .event = d, .job = "" });
}

void events_follow_config(struct service *svc)
{
	if (config_events_follow(&svc->events->seen, svc->config, on_change, svc))
		store_seen(svc->events);
}

/* cfsd has recorded these events itself, except the outbox's notice of a loss. */
static void on_post(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_events_post_req *req = msg;
	struct wire_reader rd = wire_reader_of(&req->events);
	struct service *svc = ctx;
	struct event_draft d = { 0 };
	int r = rpc_conn_peer(conn)->node_id == svc->conf.node_id ? 0 : -EPERM;

	while (!r && rd.p != rd.end && (r = event_decode(&rd, &d.event)) == 0) {
		d.kind = event_kind_of(&d.event);
		if (d.kind == EVENT_LOST)
			events_record(svc, &d);
		else if (d.kind != EVENT_KINDS)
			on_change(svc, &d);
	}
	rpc_reply(rq, r, NULL);
}

/* ---- start ---- */

static void catch_up(struct events *ev)
{
	bool is_restart = load_seen(ev);
	struct event_draft d;

	if (is_restart) {
		events_begin(ev->svc, &d, EVENT_LOST);
		event_add(&d, "reason", "cfs-migrated was restarted, and may have missed events");
		events_record(ev->svc, &d);
	}
	/* The version goes back if the node's state is restored from a backup. */
	if (!is_restart || ev->seen->version > ev->svc->config->version) {
		config_set(&ev->seen, ev->svc->config);
		store_seen(ev);
	}
	events_follow_config(ev->svc);
}

int events_start(struct service *svc)
{
	const struct event_outbox_conf to_cfsd = { svc->loop, svc->rpc, &svc->config,
						   svc->conf.node_id, PORT_FILES };
	struct events *ev = calloc(1, sizeof(*ev));
	int r = ev ? event_outbox_init(&ev->outbox, &to_cfsd) : -ENOMEM;

	if (r < 0) {
		free(ev);
		return r;
	}
	svc->events = ev;
	ev->svc = svc;
	snprintf(ev->node_name, sizeof(ev->node_name), "%s",
		 service_node_name(svc, svc->conf.node_id));
	snprintf(ev->program, sizeof(ev->program), "%s/cfs-hooks", svc->conf.programs);
	hook_queue_init(&ev->hooks,
			&(struct hook_queue_conf){ svc->loop, ev->program, ev->node_name,
						   report_problem, svc });
	rpc_handle(svc->rpc, MSG_events_post, on_post, svc);
	events_run_hooks(svc, &(struct hook_request){ .job = "" });
	catch_up(ev);
	return 0;
}
