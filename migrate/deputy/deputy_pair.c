/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/deputy_pair.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

#include "cluster/config/config_pair.h"
#include "common/cleanup.h"
#include "migrate/deputy/order.h"
#include "migrate/deputy/restart.h"
#include "migrate/job/chan.h"
#include "wire/errors.h"

enum { PAIR_TIMEOUT_MS = 10 * 60 * 1000, KILL_TIMEOUT_MS = 3000 };

const char *deputy_pair_obstacle(const struct deputy *d, uint32_t node)
{
	if (d->client.config->level < CONFIG_PAIR_LEVEL)
		return PAIR_NEEDS_UPGRADE;
	return restart_next_node(d->client.config, node, node) ?
		       NULL :
		       "--pair needs a second node that is up and not drained: see cfs status";
}

static int call(struct deputy *d, enum msg_type type, const void *req, uint32_t timeout_ms,
		void **ret_rep)
{
	const struct config_node *n = config_node_by_id(d->client.config, follow_node(d->follow));

	if (!n)
		return -EHOSTUNREACH;
	return node_client_call_migrated(&d->client, n, type, req, timeout_ms, ret_rep);
}

static void kill_job(struct deputy *d, const char *job)
{
	const struct msg_job_signal_req req = {
		.job = job, .signo = SIGKILL, .whom = JOB_TO_ALL, .by = d->user
	};
	_cleanup_free_ void *signalled = NULL, *ended = NULL;

	call(d, MSG_job_signal, &req, KILL_TIMEOUT_MS, &signalled);
	call(d, MSG_job_end, &(struct msg_job_end_req){ job }, KILL_TIMEOUT_MS, &ended);
}

int deputy_pair(struct deputy *d, const struct msg_job_start_rep *job, uint32_t epoch_ms,
		char *ret_reason, size_t size)
{
	const bool is_supervised = restart_id_key(job->job) != 0;
	char text[32];
	const struct msg_balance_file_req req = { job->cpid, d->user, "pair", 1, text };
	const struct msg_balance_file_rep *rep;
	_cleanup_free_ void *out = NULL;
	int r;

	snprintf(text, sizeof(text), "on %u", epoch_ms);
	/* The lease of a supervised job is not renewed meanwhile. */
	r = call(d, MSG_balance_file, &req, is_supervised ? RESTART_LEASE_MS / 2 : PAIR_TIMEOUT_MS,
		 &out);
	rep = r ? NULL : out;
	if (rep && rep->error)
		r = wire_status_to_errno((uint16_t)rep->error);
	if (!is_supervised)
		d->has_standby = !r;
	follow_pair(d->follow);
	if (!r || r == -ESRCH || (is_supervised && !rep))
		return 0;
	if (rep && rep->text.len)
		snprintf(ret_reason, size, "the job cannot be paired, and was ended: %.*s",
			 (int)rep->text.len, (const char *)rep->text.p);
	else
		snprintf(ret_reason, size,
			 "the job's node has failed before the job had a standby (%s): see cfs "
			 "status",
			 wire_error_text(r));
	kill_job(d, job->job);
	return -ECANCELED;
}
