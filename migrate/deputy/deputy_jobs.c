/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/deputy_jobs.h"

#include <errno.h>
#include <pwd.h>
#include <sys/mman.h>
#include <sys/random.h>

#include "cluster/config/config_job.h"
#include "cluster/config/times.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/file.h"
#include "wire/rpc/once.h"

enum { ORDER_TIMEOUT_MS = 20000, STATUS_TIMEOUT_MS = 10000, PAUSE_MS = 20 };

static int call_cfsd(const struct node_client *c, enum msg_type type, const void *req,
		     uint32_t timeout_ms, void **ret_rep)
{
	const struct once_peer own = { c->id.host, (uint16_t)(c->id.port + PORT_CLUSTER),
				       config_key_of(c->config, c->id.id), c->id.other_hosts };

	return once_call(&own, 1, &c->self, c->tls, type, req, timeout_ms, ret_rep);
}

/* A healthy cluster has no leader during a handover or an election. */
static int ask_status(const struct node_client *c, void **ret_rep)
{
	for (const uint64_t end_ms = monotonic_ms() + TIME_NEW_LEADER_MS;; uv_sleep(PAUSE_MS)) {
		_cleanup_free_ void *rep = NULL;
		const int r = call_cfsd(c, MSG_status, &(struct msg_status_req){},
					STATUS_TIMEOUT_MS, &rep);

		if (r)
			return r;
		if (((struct msg_status_rep *)rep)->quorum || monotonic_ms() >= end_ms) {
			*ret_rep = TAKE_PTR(rep);
			return 0;
		}
	}
}

/* In place of what the definition says about its user. */
static int put_confined(struct wire_writer *w, struct wire_job_change change,
			const struct msg_job_start_req *caller)
{
	struct wire_reader rd = wire_reader_of(&change.definition);
	struct wire_writer bytes = { 0 };
	struct wire_job_definition def;
	int r;

	if (change.owner != caller->cred.uid)
		return -EPERM;
	if (!change.definition.len)
		return wire_put_job_change(w, &change);
	/* Without its account, a job would outlast that. */
	if (wire_get_job_definition(&rd, &def) || (!def.account.len && getpwuid(caller->cred.uid)))
		return -EINVAL;
	def.uid = caller->cred.uid;
	def.gid = caller->cred.gid;
	def.groups = caller->groups;
	def.limits = caller->limits;
	def.inherited = caller->inherited;
	r = wire_put_job_definition(&bytes, &def);
	change.definition = wire_blob_of(&bytes);
	r = r ?: wire_put_job_change(w, &change);
	wire_writer_release(&bytes);
	return r;
}

static int propose(const struct node_client *client, const struct msg_job_start_req *caller,
		   const struct wire_blob *changes)
{
	struct wire_writer confined = { 0 }, command = { 0 };
	struct wire_reader rd = wire_reader_of(changes);
	struct cmd_jobs_change cmd = { .changes = *changes };
	struct wire_job_change change;
	int r = getrandom(&cmd.revision, sizeof(cmd.revision), 0) < 0 ? -errno : 0;

	while (!r && caller->cred.uid && rd.p != rd.end)
		r = wire_get_job_change(&rd, &change) ?: put_confined(&confined, change, caller);
	if (caller->cred.uid)
		cmd.changes = wire_blob_of(&confined);
	r = r ?: config_cmd_encode(&command, CMD_jobs_change, &cmd);
	if (!r && command.len > CONFIG_JOBS_COMMAND_MAX)
		r = -E2BIG;
	r = r	  ?:
		    call_cfsd(client, MSG_order, &(struct msg_order_req){ wire_blob_of(&command) },
			      ORDER_TIMEOUT_MS, NULL);
	wire_writer_release(&confined);
	wire_writer_release(&command);
	return r;
}

/* It names what goes in, so that a new part of the configuration stays hidden. */
static int write_view(const struct config *c, uint32_t uid)
{
	_cleanup_free_ struct config_job *jobs = calloc(c->nr_jobs + 1, sizeof(*jobs));
	struct config view = { .version = c->version,
			       .level = c->level,
			       .next_node_id = c->next_node_id,
			       .pid_bits = c->pid_bits,
			       .nodes = c->nodes,
			       .nr_nodes = c->nr_nodes,
			       .fs = c->fs,
			       .nr_fs = c->nr_fs,
			       .ranges = c->ranges,
			       .nr_ranges = c->nr_ranges,
			       .jobs = jobs,
			       .last_job_id = c->last_job_id };
	_cleanup_close_ int file = memfd_create("jobs", MFD_CLOEXEC);
	_cleanup_free_ void *bytes = NULL;
	size_t len;
	int r;

	if (file < 0 || !jobs)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_jobs; i++)
		if (!uid || c->jobs[i].owner == uid)
			jobs[view.nr_jobs++] = c->jobs[i];
	r = config_encode(&view, &bytes, &len) ?: file_write_all(file, bytes, len, 0);
	return r ?: TAKE_FD(file);
}

int deputy_jobs(const struct node_client *client, const struct msg_job_start_req *caller,
		const struct wire_blob *changes, bool *ret_has_quorum)
{
	_cleanup_config_ const struct config *c = NULL;
	_cleanup_free_ void *reply = NULL;
	const struct msg_status_rep *status;
	int r = changes->len ? propose(client, caller, changes) : 0;

	r = r ?: ask_status(client, &reply);
	if (r)
		return r;
	status = reply;
	*ret_has_quorum = status->quorum;
	return config_decode(status->config.p, status->config.len, &c) ?:
		       write_view(c, caller->cred.uid);
}
