/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/start/start.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/events/job_events.h"
#include "migrate/job/message_file.h"
#include "migrate/vm/launch.h"
#include "wire/errors.h"

struct start {
	struct service *svc;
	struct start_params p;
	bool has_job; /* otherwise one with that id is somebody else's */
};

static const char *own_name(const struct start *s)
{
	return service_node_name(s->svc, s->svc->conf.node_id);
}

static void finish(struct start *s, int error, const char *text, uint32_t cpid)
{
	struct guest *g = error ? guest_by_id(s->svc, s->p.id) : NULL;

	if (g && s->has_job)
		guest_kill(g);
	s->p.done(s->p.ctx, error, text, cpid);
	free(s);
}

static void fail_to_start(struct start *s, int error)
{
	char text[REASON_MAX];

	snprintf(text, sizeof(text), "the job cannot be started on %s: %s", own_name(s),
		 wire_error_text(error));
	finish(s, -ECANCELED, text, 0);
}

/* cfs run knows a command that cannot be run by the error, so all other causes have ECANCELED. */
static void fail_at_path(struct start *s, int error, const struct job_packet *rep)
{
	const char *path = (const char *)rep->data;
	const bool is_command = rep->args.exec.is_command;
	char text[REASON_MAX];

	if (!is_command && error == -ENOENT)
		snprintf(text, sizeof(text), "%.*s does not exist on %s", REASON_MAX / 2, path,
			 own_name(s));
	else
		snprintf(text, sizeof(text), "%.*s: %s", REASON_MAX / 2, path, strerror(-error));
	finish(s, is_command ? error : -ECANCELED, text, 0);
}

static const char *addresses_of(const struct guest *g, char ret_text[JOB_IPS_TEXT_MAX])
{
	const struct guest_address *address = guest_address_of(g);

	return address ? job_ips_format(&address->ips, ret_text) : "";
}

static int record(struct guest *g, pid_t root, uint32_t cpid)
{
	uint8_t pair[8];
	int r;

	put_le32(pair, (uint32_t)root);
	put_le32(pair + 4, cpid);
	g->root = root;
	g->cpid = cpid;
	g->running = g->waited = true;
	r = guest_set_pids(g, &(struct wire_blob){ pair, sizeof(pair) });
	guest_keep(g, 0, 0, guest_warn_if_not_kept, NULL);
	return r ?: guest_publish(g);
}

static void run(struct start *s, struct guest *g, pid_t root)
{
	/* cfs-job gave it the same number in both namespaces, or else we name it by its own. */
	const uint32_t cpid = cpid_make(s->svc->conf.pid_bits, s->svc->conf.node_id,
					(uint32_t)root);
	char name[LIMIT_NAME_LEN], text[REASON_MAX];
	int r = *s->p.request.limits || g->caller.pid ? guest_limit(g, s->p.request.limits, name) :
							0;

	if (r) {
		snprintf(text, sizeof(text), "the cgroup limit %s cannot be applied on %s: %s",
			 name, own_name(s), strerror(-r));
		finish(s, -ECANCELED, text, 0);
		return;
	}
	r = record(g, root, cpid);
	if (r) {
		finish(s, r, "cannot record the job on the node that runs it", 0);
		return;
	}
	job_events_running(g, 0);
	finish(s, 0, addresses_of(g, text), cpid);
}

static void executed(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct start *s = ctx;
	struct guest *g = guest_by_id(s->svc, s->p.id);

	(void)fd;
	if (status && rep && rep->len[0])
		fail_at_path(s, status, rep);
	else if (status || !g)
		fail_to_start(s, status ?: -ECHILD);
	else if (s->p.checked)
		finish(s, 0, "", 0);
	else
		run(s, g, (pid_t)rep->args.exec.pid);
}

static void execute(struct start *s, struct guest *g)
{
	_cleanup_close_ int request = -1;
	char text[REASON_MAX];
	int r = s->p.complete ? s->p.complete(s->p.ctx, addresses_of(g, text), &s->p.request) : 0;

	if (!r && vm_spec_is_command(&s->p.request.argv)) {
		if (!vm_boot(g, &s->p.request, executed, s, text))
			finish(s, -ECANCELED, text, 0);
		return;
	}
	request = r ?: message_file(MSG_job_start, &s->p.request, s->svc->config->level);
	r = request < 0 ? request :
			  jobctl_ask(g->jc, JOB_EXEC, JOB_ARGS(.exec.pid = g->job.root + 1),
				     request, executed, s);
	if (r)
		fail_to_start(s, r);
}

static void got_address(void *ctx, const char *reason)
{
	struct start *s = ctx;
	struct guest *g = guest_by_id(s->svc, s->p.id);
	struct guest_address *address = guest_address_of(g);

	if (reason || !address) {
		finish(s, -ECANCELED, reason ?: "the job ended before it had its address", 0);
		return;
	}
	guest_address_serve(address);
	execute(s, g);
}

/* Before an instruction of the job has run. Its cfs-job is under them until then, too. */
static bool apply_limits(struct guest *g, const char *limits, char ret_reason[REASON_MAX])
{
	char name[LIMIT_NAME_LEN] = "";
	int r;

	if (!guest_check_limits(g, limits, ret_reason))
		return false;
	r = *limits ? limits_write(g->cgroup, limits, name) : 0;
	if (r)
		snprintf(ret_reason, REASON_MAX,
			 "the cgroup limit %s cannot be applied on the target: %s", name,
			 strerror(-r));
	return !r;
}

void start_job(struct service *svc, const struct start_params *params)
{
	const struct tree_proc caller = { .pid = (pid_t)params->request.caller,
					  .start = params->request.caller_start };
	struct start *s = malloc(sizeof(*s));
	char reason[REASON_MAX];
	struct guest *g;
	int r;

	if (!s) {
		params->done(params->ctx, -ECANCELED, "the node is out of memory", 0);
		return;
	}
	*s = (struct start){ svc, *params };
	r = params->checked ? guest_spawn_check(params->checked, params->id, &g) :
			      guest_spawn(svc, params->id, svc->conf.node_id, 0, caller.pid, &g);
	if (r) {
		fail_to_start(s, r);
		return;
	}
	s->has_job = true;
	if (!guest_bind(g, caller, reason) || !apply_limits(g, params->request.limits, reason)) {
		finish(s, -ECANCELED, reason, 0);
		return;
	}
	g->starting_since = uv_now(svc->loop);
	if (!params->checked)
		job_events_starting(g, &params->request);
	params->spawned(params->ctx, g);
	if (params->address.addresses)
		address_acquire(g, &s->p.address, got_address, s);
	else
		execute(s, g);
}
