/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One JSON object a file. The reader loads everything that can be read, and leaves out (silently: it is called often)
   what cannot: a file of a crashed writer is a temporary one and has another name. */
#include "cluster/local/jobs.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/hash.h"
#include "common/nsec.h"
#include "common/proc.h"

/* Directory times have the grain of the kernel's tick: a change this soon after a look may not show. */
#define GRAIN_NS 100000000ll

static const char jobs_dir[] = "migrate/jobs", away_dir[] = "migrate/away";

static void cleanup_json(json_t **j)
{
	json_decref(*j);
}
#define _cleanup_json_ __attribute__((cleanup(cleanup_json)))

bool job_id_is_valid(const char *id)
{
	size_t len = strlen(id);

	if (!len || len >= JOB_ID_MAX || *id == '.')
		return false;
	for (; *id; id++)
		if (!isalnum((unsigned char)*id) && !strchr("._-", *id))
			return false;
	return true;
}

void job_release(struct job *job)
{
	free(job->pids);
	free(job->times.v);
	*job = (struct job){ 0 };
}

void job_take_times(struct job *job, struct job *old)
{
	free(job->times.v);
	job->times = old->times;
	old->times = (struct job_times){ 0 };
}

void away_release(struct away *away)
{
	free(away->cpids);
	*away = (struct away){ 0 };
}

bool job_is_parent(const struct job *job, uint32_t nspid)
{
	return job->parent.cpid && job->parent.nspid == nspid;
}

uint32_t job_cpid(const struct job *job, unsigned pid_bits, uint32_t node, uint32_t nspid, uint32_t host_pid)
{
	if (job_is_parent(job, nspid))
		return job->parent.cpid;
	for (size_t i = 0; i < job->nr_pids; i++)
		if (job->pids[i].nspid == nspid)
			return job->pids[i].cpid;
	return cpid_make(pid_bits, node, host_pid);
}

static int start_time(pid_t pid, uint64_t *ret_start)
{
	struct proc_stat st;
	int r = proc_stat_read(pid, &st);

	if (r < 0)
		return r;
	*ret_start = st.start_ticks;
	return 0;
}

int job_identify(struct job *job)
{
	struct stat st;
	uint64_t start;
	int r;

	if (stat(PROC_PATH("%d/ns/pid", job->root), &st) < 0)
		return errno == ENOENT ? -ESRCH : -errno;
	r = start_time(job->root, &start);
	if (r < 0)
		return r;
	job->root_start = start;
	job->pidns = st.st_ino;
	return 0;
}

static int path_of(const char *state_dir, const char *sub, const char *id, char ret_path[PATH_MAX])
{
	int n;

	if (!job_id_is_valid(id))
		return -EINVAL;
	n = snprintf(ret_path, PATH_MAX, "%s/%s/%s.json", state_dir, sub, id);
	return n < 0 || n >= PATH_MAX ? -ENAMETOOLONG : 0;
}

/* ---- writing ---- */

static int make_dir(const char *state_dir, const char *sub, char *ret_dir, size_t size)
{
	int n = snprintf(ret_dir, size, "%s/%s", state_dir, sub);

	if (n < 0 || (size_t)n >= size)
		return -ENAMETOOLONG;
	return mkdir(ret_dir, 0755) < 0 && errno != EEXIST ? -errno : 0;
}

static int file_write(const char *state_dir, const char *sub, const char *id, json_t *object)
{
	char dir[4096], name[JOB_ID_MAX + 16];
	_cleanup_free_ char *text = NULL;
	int r;

	if (!job_id_is_valid(id))
		return -EINVAL;
	if (!object)
		return -ENOMEM;
	r = make_dir(state_dir, "migrate", dir, sizeof(dir));
	if (!r)
		r = make_dir(state_dir, sub, dir, sizeof(dir));
	if (r < 0)
		return r;
	snprintf(name, sizeof(name), "%s.json", id);
	text = json_dumps(object, JSON_COMPACT);
	return text ? file_replace(dir, name, text, strlen(text), 0644) : -ENOMEM;
}

static int file_remove(const char *state_dir, const char *sub, const char *id)
{
	char path[PATH_MAX];
	int r = path_of(state_dir, sub, id, path);

	if (r < 0)
		return r;
	return unlink(path) < 0 && errno != ENOENT ? -errno : 0;
}

int job_write(const char *state_dir, const struct job *job)
{
	json_t *pids = json_array();
	_cleanup_json_ json_t *object = NULL;

	for (size_t i = 0; i < job->nr_pids; i++)
		json_array_append_new(pids, json_pack("[II]", (json_int_t)job->pids[i].nspid,
							 (json_int_t)job->pids[i].cpid));
	object = json_pack("{ss sI sI si sI sI s[II] so}", "id", job->id, "home", (json_int_t)job->home, "moves",
			   (json_int_t)job->moves, "root", job->root, "root_start", (json_int_t)job->root_start, "pidns", (json_int_t)job->pidns,
			   "parent", (json_int_t)job->parent.nspid, (json_int_t)job->parent.cpid, "pids", pids);
	if (job->times.nr && json_object_set_new(object, "times", job_times_encode(&job->times)))
		return -ENOMEM;
	return file_write(state_dir, jobs_dir, job->id, object);
}

int job_remove(const char *state_dir, const char *id)
{
	return file_remove(state_dir, jobs_dir, id);
}

int away_write(const char *state_dir, const struct away *away)
{
	json_t *cpids = json_array();
	_cleanup_json_ json_t *object = NULL;

	for (size_t i = 0; i < away->nr_cpids; i++)
		json_array_append_new(cpids, json_integer(away->cpids[i]));
	object = json_pack("{ss sI so}", "id", away->id, "node", (json_int_t)away->node, "cpids", cpids);
	return file_write(state_dir, away_dir, away->id, object);
}

int away_remove(const char *state_dir, const char *id)
{
	return file_remove(state_dir, away_dir, id);
}

/* ---- reading ---- */

static int get_u32(const json_t *j, uint32_t *ret)
{
	json_int_t v;

	if (!json_is_integer(j))
		return -EBADMSG;
	v = json_integer_value(j);
	if (v < 0 || v > UINT32_MAX)
		return -EBADMSG;
	*ret = (uint32_t)v;
	return 0;
}

static int get_u64(const json_t *j, uint64_t *ret)
{
	if (!json_is_integer(j) || json_integer_value(j) < 0)
		return -EBADMSG;
	*ret = (uint64_t)json_integer_value(j);
	return 0;
}

static int get_id(const json_t *object, char ret_id[JOB_ID_MAX])
{
	const char *id = json_string_value(json_object_get(object, "id"));

	if (!id || !job_id_is_valid(id))
		return -EBADMSG;
	memcpy(ret_id, id, strlen(id) + 1);
	return 0;
}

static int file_read(const char *state_dir, const char *sub, const char *id, json_t **ret_object)
{
	char path[PATH_MAX];
	json_error_t error;
	json_t *object;
	int r = path_of(state_dir, sub, id, path);

	if (r < 0)
		return r;
	object = json_load_file(path, JSON_REJECT_DUPLICATES, &error);
	if (!object)
		return access(path, F_OK) < 0 ? -errno : -EBADMSG;
	*ret_object = object;
	return 0;
}

static int job_pid_decode(const json_t *pair, struct job_pid *ret_p)
{
	return get_u32(json_array_get(pair, 0), &ret_p->nspid) || get_u32(json_array_get(pair, 1), &ret_p->cpid) ? -EBADMSG : 0;
}

static int job_pids_decode(const json_t *array, struct job *job)
{
	size_t nr = json_array_size(array);

	if (!json_is_array(array) || nr > JOB_PIDS_MAX)
		return -EBADMSG;
	job->pids = calloc(nr ? nr : 1, sizeof(*job->pids));
	if (!job->pids)
		return -ENOMEM;
	for (; job->nr_pids < nr; job->nr_pids++)
		if (job_pid_decode(json_array_get(array, job->nr_pids), &job->pids[job->nr_pids]))
			return -EBADMSG;
	return 0;
}

int job_read(const char *state_dir, const char *id, struct job *ret_job)
{
	_cleanup_json_ json_t *object = NULL;
	struct job job = { 0 };
	uint32_t root = 0;
	int r = file_read(state_dir, jobs_dir, id, &object);

	if (r < 0)
		return r;
	if (get_id(object, job.id) || get_u32(json_object_get(object, "home"), &job.home) ||
	    get_u32(json_object_get(object, "moves"), &job.moves) ||
	    get_u32(json_object_get(object, "root"), &root) || root > INT32_MAX ||
	    get_u64(json_object_get(object, "root_start"), &job.root_start) ||
	    get_u64(json_object_get(object, "pidns"), &job.pidns) || job_pid_decode(json_object_get(object, "parent"), &job.parent))
		return -EBADMSG;
	job.root = (pid_t)root;
	r = job_pids_decode(json_object_get(object, "pids"), &job);
	r = r ? r : job_times_decode(json_object_get(object, "times"), &job.times);
	if (r < 0) {
		job_release(&job);
		return r;
	}
	*ret_job = job;
	return 0;
}

int away_read(const char *state_dir, const char *id, struct away *ret_away)
{
	_cleanup_json_ json_t *object = NULL;
	const json_t *array;
	struct away away = { 0 };
	size_t nr;
	int r = file_read(state_dir, away_dir, id, &object);

	if (r < 0)
		return r;
	array = json_object_get(object, "cpids");
	nr = json_array_size(array);
	if (get_id(object, away.id) || get_u32(json_object_get(object, "node"), &away.node) ||
	    !json_is_array(array) || nr > JOB_PIDS_MAX)
		return -EBADMSG;
	away.cpids = calloc(nr ? nr : 1, sizeof(*away.cpids));
	if (!away.cpids)
		return -ENOMEM;
	for (; away.nr_cpids < nr; away.nr_cpids++)
		if (get_u32(json_array_get(array, away.nr_cpids), &away.cpids[away.nr_cpids])) {
			away_release(&away);
			return -EBADMSG;
		}
	*ret_away = away;
	return 0;
}

/* ---- all of a node ---- */

struct job_entry {
	struct job job;
	UT_hash_handle hh; /* by pidns */
};

struct away_entry {
	char job[JOB_ID_MAX]; /* set in one entry of each job, else "" */
	uint32_t cpid, node;
	UT_hash_handle hh; /* by cpid */
};

struct jobs {
	char *state_dir;
	struct job_entry *by_pidns;
	struct away_entry *away;
	struct job_times times;
	int64_t jobs_mtime, away_mtime; /* of what was read; -1: to be read again */
};

static void clear_jobs(struct jobs *jobs)
{
	for (struct job_entry *e = jobs->by_pidns; e; e = e->hh.next)
		job_release(&e->job);
	HASH_FREE_ALL(jobs->by_pidns);
	free(jobs->times.v);
	jobs->times = (struct job_times){ 0 };
}

int jobs_new(const char *state_dir, struct jobs **ret_jobs)
{
	struct jobs *jobs = calloc(1, sizeof(*jobs));

	if (!jobs)
		return -ENOMEM;
	jobs->state_dir = strdup(state_dir);
	if (!jobs->state_dir) {
		free(jobs);
		return -ENOMEM;
	}
	jobs->jobs_mtime = jobs->away_mtime = -1;
	*ret_jobs = jobs;
	return 0;
}

void jobs_free(struct jobs *jobs)
{
	if (!jobs)
		return;
	clear_jobs(jobs);
	HASH_FREE_ALL(jobs->away);
	free(jobs->state_dir);
	free(jobs);
}

static int load_job(struct jobs *jobs, const char *id)
{
	struct job_entry *e = calloc(1, sizeof(*e)), *old;
	uint64_t start;
	int r = e ? job_read(jobs->state_dir, id, &e->job) : -ENOMEM;

	/* A file that outlived its job, a reboot perhaps. */
	if (!r && (start_time(e->job.root, &start) < 0 || start != e->job.root_start))
		r = -ESRCH;
	if (r < 0) {
		if (e)
			job_release(&e->job);
		free(e);
		return r == -ENOMEM ? r : 0;
	}
	HASH_FIND(hh, jobs->by_pidns, &e->job.pidns, sizeof(e->job.pidns), old);
	if (old) {
		HASH_DEL(jobs->by_pidns, old);
		job_release(&old->job);
		free(old);
	}
	HASH_ADD(hh, jobs->by_pidns, job.pidns, sizeof(e->job.pidns), e);
	return job_times_append(&jobs->times, &e->job.times);
}

static int load_away(struct jobs *jobs, const char *id)
{
	struct away away;
	int r = away_read(jobs->state_dir, id, &away);

	if (r < 0)
		return r == -ENOMEM ? r : 0;
	for (size_t i = 0; i < away.nr_cpids && !r; i++) {
		struct away_entry *e = HASH_LOOKUP(jobs->away, cpid, away.cpids[i]);

		if (e) {
			e->node = away.node;
			continue;
		}
		e = calloc(1, sizeof(*e));
		if (!e) {
			r = -ENOMEM;
			break;
		}
		snprintf(e->job, sizeof(e->job), "%s", id);
		id = "";
		e->cpid = away.cpids[i];
		e->node = away.node;
		HASH_ADD(hh, jobs->away, cpid, sizeof(e->cpid), e);
	}
	away_release(&away);
	return r;
}

static int load_dir(struct jobs *jobs, const char *path, int (*load)(struct jobs *jobs, const char *id))
{
	_cleanup_dir_ DIR *dir = file_open_dir(path);
	int r = 0;

	if (!dir)
		return errno == ENOENT ? 0 : -errno;
	for (const struct dirent *d; !r && (d = dir_next(dir));) {
		char id[JOB_ID_MAX];
		size_t len = strlen(d->d_name);

		if (d->d_name[0] == '.' || len < 6 || len - 5 >= sizeof(id) || strcmp(d->d_name + len - 5, ".json"))
			continue;
		memcpy(id, d->d_name, len - 5);
		id[len - 5] = 0;
		r = load(jobs, id);
	}
	return r;
}

/* Returns 1 when the directory has changed since *MTIME, which then holds what to remember. */
static int dir_changed(const char *path, int64_t *mtime)
{
	struct stat st;
	int64_t seen = 0;

	if (stat(path, &st) == 0)
		seen = (int64_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec;
	else if (errno != ENOENT)
		return -errno;
	if (seen == *mtime)
		return 0;
	*mtime = (int64_t)nsec_now() - seen < GRAIN_NS ? -1 : seen;
	return 1;
}

int jobs_refresh(struct jobs *jobs)
{
	char path[4096];
	int r;

	snprintf(path, sizeof(path), "%s/%s", jobs->state_dir, jobs_dir);
	r = dir_changed(path, &jobs->jobs_mtime);
	if (r > 0) {
		clear_jobs(jobs);
		r = load_dir(jobs, path, load_job);
		job_times_sort(&jobs->times);
	}
	if (r < 0) {
		jobs->jobs_mtime = -1;
		return r;
	}
	snprintf(path, sizeof(path), "%s/%s", jobs->state_dir, away_dir);
	r = dir_changed(path, &jobs->away_mtime);
	if (r > 0) {
		HASH_FREE_ALL(jobs->away);
		r = load_dir(jobs, path, load_away);
	}
	if (r < 0)
		jobs->away_mtime = -1;
	return r < 0 ? r : 0;
}

size_t jobs_count(const struct jobs *jobs)
{
	return HASH_COUNT(jobs->by_pidns);
}

const struct job *jobs_by_pidns(const struct jobs *jobs, uint64_t pidns)
{
	const struct job_entry *e = HASH_LOOKUP(jobs->by_pidns, job.pidns, pidns);

	return e ? &e->job : NULL;
}

const struct job_times *jobs_times(const struct jobs *jobs)
{
	return &jobs->times;
}

uint32_t jobs_away_node(const struct jobs *jobs, uint32_t cpid)
{
	const struct away_entry *e = HASH_LOOKUP(jobs->away, cpid, cpid);

	return e ? e->node : 0;
}

void jobs_each_away(const struct jobs *jobs, void (*fn)(void *ctx, uint32_t cpid), void *ctx)
{
	for (const struct away_entry *e = jobs->away; e; e = e->hh.next)
		fn(ctx, e->cpid);
}

void jobs_each_away_job(const struct jobs *jobs, void (*fn)(void *ctx, const char *id), void *ctx)
{
	for (const struct away_entry *e = jobs->away; e; e = e->hh.next)
		if (e->job[0])
			fn(ctx, e->job);
}
