/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/leased_jobs.h"

#include <string.h>
#include <sys/stat.h>

#include "cluster/config/config_job.h"
#include "cluster/local/pidns.h"
#include "common/bytes.h"
#include "common/proc.h"

static bool has_lease(const struct job *job)
{
	return copy_id_parse(job->id).job ||
	       !strncmp(job->id, JOB_ID_RESTARTS, strlen(JOB_ID_RESTARTS));
}

static uint32_t find_job(struct leased_jobs *l, const char *state_dir, uint32_t thread)
{
	const uint64_t ns = pidns_outermost(thread);
	const struct job *job;

	if (!ns || (!l->jobs && jobs_new(state_dir, &l->jobs) < 0) || jobs_refresh(l->jobs) < 0)
		return 0;
	job = jobs_by_pidns(l->jobs, ns);
	return job && has_lease(job) ? (uint32_t)job->root : 0;
}

uint32_t leased_job_of(struct leased_jobs *l, const char *state_dir, uint32_t thread)
{
	typeof(*l->known) *k = &l->known[thread % ARRAY_LEN(l->known)];

	if (state_dir && k->thread != thread)
		*k = (typeof(*k)){ thread, find_job(l, state_dir, thread) };
	return k->job;
}

/* PID 1 stays until the job's other processes have their answers from this mount, but it has left
 * its namespaces by then. */
bool leased_job_has_ended(uint32_t job)
{
	struct stat st;

	return stat(PROC_PATH("%u/ns/mnt", job), &st) < 0;
}

void leased_jobs_release(struct leased_jobs *l)
{
	jobs_free(l->jobs);
	*l = (struct leased_jobs){ 0 };
}
