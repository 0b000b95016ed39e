/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/events/job_events.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/mounts.h"
#include "common/proc.h"

struct watched_job {
	struct guest *guest;
	struct job_identity identity;
	pid_t pid; /* of its first process on this node; 0: not known */
	uint32_t new_cpid; /* for a job restarted from a checkpoint, whose guest has none */
	bool owes_exit;
	struct watched_job *next;
};

/* ---- who a job is ---- */

/* The kernel lists the option only if it is not off. */
static bool proc_hides_processes(void)
{
	_cleanup_mounts_ struct mounts m = { 0 };
	const struct mounts_entry *proc = mounts_read(&m, 0) ? NULL : mounts_at(&m, "/proc");

	return !proc || strstr(proc->options, "hidepid=");
}

struct job_identity job_identity_read(pid_t pid)
{
	struct job_identity id = { .is_hidden = proc_hides_processes() };
	_cleanup_free_ char *comm = NULL;
	_cleanup_close_ int dir = -1;
	struct proc_status status;
	struct stat st;

	dir = open(PROC_PATH("%d", pid), O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (dir < 0 || proc_status_read(pid, &status) || proc_load(dir, "comm", &comm) ||
	    fstatat(dir, "fd", &st, 0) < 0)
		return id;
	id.is_known = true;
	id.uid = status.uid[PROC_ID_REAL];
	id.inspector = st.st_uid == id.uid && !status.cap_permitted ? id.uid : 0;
	snprintf(id.command, sizeof(id.command), "%.*s", (int)strlen(comm) - 1, comm);
	return id;
}

void job_event_begin(struct service *svc, const struct job_event *e, struct event_draft *d)
{
	events_begin(svc, d, e->kind);
	event_add_number(d, "pid", e->cpid);
	if (e->identity->is_known) {
		event_add_number(d, "uid", e->identity->uid);
		event_add(d, "command", e->identity->command);
	}
	if (e->from) {
		event_add(d, "from", service_node_name(svc, e->from));
		event_add(d, "to", service_node_name(svc, e->to));
	}
	event_add(d, "home", service_node_name(svc, e->home));
	event_restrict(d, e->identity->inspector, e->identity->is_hidden);
	event_add(d, "job", e->job);
}

/* ---- its life ---- */

static struct watched_job *find_job(const struct guest *g)
{
	struct watched_job *w;

	LL_SEARCH_SCALAR(g->svc->events->jobs, w, guest, g);
	return w;
}

static struct watched_job *watch_job(struct guest *g)
{
	struct watched_job *w = find_job(g);

	if (w)
		return w;
	w = calloc(1, sizeof(*w));
	if (!w) {
		log_error("events", "out of memory: job %s gets no events and no hooks", g->job.id);
		return NULL;
	}
	w->guest = g;
	LL_PREPEND(g->svc->events->jobs, w);
	return w;
}

static void begin(const struct watched_job *w, enum event_kind kind, uint32_t from,
		  struct event_draft *d)
{
	const struct guest *g = w->guest;
	const struct job_event e = {
		.kind = kind,
		.job = g->job.id,
		.cpid = g->cpid ? g->cpid : w->new_cpid,
		.home = g->job.home,
		.from = from,
		.to = g->svc->conf.node_id,
		.identity = &w->identity,
	};

	job_event_begin(g->svc, &e, d);
}

static void publish(const struct watched_job *w, struct event_draft *d)
{
	const struct guest *g = w->guest;
	const struct hook_request hooks = { .event = d, .job = g->job.id, .uid = w->identity.uid };

	events_record(g->svc, d);
	if (w->pid)
		event_add_number(d, "local_pid", (uint64_t)w->pid);
	events_run_hooks(g->svc, &hooks);
}

/* WAIT_STATUS is negative if it is not known. */
static void publish_exit(struct watched_job *w, int wait_status)
{
	struct event_draft d;

	w->owes_exit = false;
	w->pid = 0;
	begin(w, EVENT_JOB_EXIT, 0, &d);
	if (wait_status < 0)
		event_add(&d, "reason", "cfs-job ended without reporting an exit status");
	else if (WIFSIGNALED(wait_status))
		event_add_number(&d, "signal", (uint64_t)WTERMSIG(wait_status));
	else
		event_add_number(&d, "status", (uint64_t)WEXITSTATUS(wait_status));
	publish(w, &d);
}

static void exited(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct watched_job *w = ctx;

	(void)fd;
	if (!status)
		publish_exit(w, (int)rep->args.wait_status);
	else if (status == -EALREADY)
		w->owes_exit = false;
}

/* If this fails, as with the cfs-job of an earlier release, job_events_gone() reports the exit. */
static void await_exit(struct watched_job *w)
{
	w->owes_exit = true;
	jobctl_ask(w->guest->jc, JOB_AWAIT_EXIT, NULL, -1, exited, w);
}

void job_events_starting(struct guest *g, const struct msg_job_start_req *req)
{
	_cleanup_free_ char *program = req->argv.len ? strndup(req->argv.p, req->argv.len) : NULL;
	struct watched_job *w = watch_job(g);

	if (!w)
		return;
	w->identity = (struct job_identity){
		.is_known = true,
		.is_hidden = proc_hides_processes(),
		.uid = req->cred.uid,
		.inspector = req->cred.uid,
	};
	snprintf(w->identity.command, sizeof(w->identity.command), "%s",
		 program ? basename(program) : "");
}

void job_events_restored(struct guest *g)
{
	struct watched_job *w = watch_job(g);

	if (!w)
		return;
	w->pid = guest_first_process(g);
	w->identity = job_identity_read(w->pid);
	if (w->pid)
		w->new_cpid = job_cpid(&g->job, g->svc->conf.pid_bits, g->svc->conf.node_id,
				       (uint32_t)g->root, (uint32_t)w->pid);
}

void job_events_running(struct guest *g, uint32_t from)
{
	struct watched_job *w = find_job(g);
	struct event_draft d;

	if (!w)
		return;
	if (!w->pid)
		w->pid = guest_first_process(g);
	begin(w, from ? EVENT_POST_MOVE : EVENT_JOB_START, from, &d);
	publish(w, &d);
	await_exit(w);
}

void job_events_warn(struct guest *g, const char *text)
{
	const struct watched_job *w;
	struct event_draft d;

	job_events_restored(g);
	w = find_job(g);
	if (!w)
		return;
	begin(w, EVENT_MOVE_WARNING, 0, &d);
	event_add(&d, "reason", text);
	events_record(g->svc, &d);
}

void job_events_gone(struct guest *g)
{
	struct watched_job *w = find_job(g);

	if (!w)
		return;
	if (w->owes_exit && !g->went_to)
		publish_exit(w, -1);
	LL_DELETE(g->svc->events->jobs, w);
	free(w);
}

void job_events_adopt(struct service *svc)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g) {
		struct watched_job *w = g->running && !find_job(g) ? watch_job(g) : NULL;

		if (w) {
			job_events_restored(g);
			await_exit(w);
		}
	}
}
