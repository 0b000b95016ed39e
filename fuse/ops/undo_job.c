/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/undo_job.h"

#include <fcntl.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"

enum { PID_MASK = (1 << 23) - 1 };

struct undo_job *undo_job_find(const struct mount *m, uint64_t log)
{
	struct undo_job *job;

	LL_SEARCH_SCALAR(m->undo_jobs, job, log, log);
	return job;
}

int undo_job_of_thread(const struct mount *m, uint32_t thread, struct undo_job **ret_job)
{
	struct undo_job *job;

	LL_FOREACH(m->undo_jobs, job) {
		int r = pidns_contains(&job->ns, thread);

		if (r < 0)
			return r;
		if (r)
			break;
	}
	*ret_job = job;
	return 0;
}

struct undo_part *undo_job_find_part(struct undo_job *job, uint32_t fs)
{
	for (size_t i = 0; i < job->nr_parts; i++)
		if (job->parts[i].fs == fs)
			return &job->parts[i];
	return NULL;
}

static int append_part(struct undo_job *job, uint32_t fs)
{
	if (job->nr_parts == UNDO_FILESYSTEMS_MAX)
		return -E2BIG;
	job->parts[job->nr_parts++] = (struct undo_part){ .fs = fs, .used = job->mark };
	return 0;
}

/* The next daemon must not register again: a resent change keeps its slot only if it does not wait.
 */
int undo_job_add_part(struct undo_job *job, const struct fstree *t)
{
	if (undo_job_find_part(job, t->fs))
		return 0;
	if (write(job->state_fd, &t->kept->session, sizeof(uint64_t)) < 0)
		return -errno;
	return append_part(job, t->fs);
}

static int read_state(const struct mount *m, struct undo_job *job)
{
	struct undo_state state;
	uint64_t session;
	int r;

	/* If the file is still being written, UNDO_ATTACH follows. */
	if (read(job->state_fd, &state, sizeof(state)) != sizeof(state))
		return -ENOENT;
	job->mark = state.mark;
	job->pid = (uint32_t)state.pid;
	r = pidns_open(job->pid, &job->ns);
	if (r == -ENOENT || (!r && job->ns.ino != state.pidns))
		return -ESRCH;
	for (const struct undo_job *other = m->undo_jobs; !r && other; other = other->next)
		if (other->ns.ino == job->ns.ino)
			return -EEXIST;
	while (!r && read(job->state_fd, &session, sizeof(session)) == sizeof(session))
		for (const struct fstree *t = m->trees; t; t = t->next)
			if (t->kept->session == session)
				r = append_part(job, t->fs);
	return r;
}

int undo_job_load(struct mount *m, uint64_t log)
{
	struct undo_job *job;
	int r;

	if (undo_job_find(m, log))
		return 0;
	job = malloc(sizeof(*job));
	if (!job)
		return -ENOMEM;
	*job = (struct undo_job){ .log = log,
				  .ns.fd = -1,
				  .state_fd = undo_state_open(log, O_RDWR | O_APPEND) };
	r = job->state_fd < 0 ? job->state_fd : read_state(m, job);
	LL_PREPEND(m->undo_jobs, job);
	if (r < 0)
		undo_job_free(m, job);
	if (r == -ESRCH)
		undo_state_remove(log);
	return r;
}

int undo_job_load_all(struct mount *m)
{
	_cleanup_dir_ DIR *dir = file_open_dir(UNDO_DIR);
	const struct dirent *e;
	int r;

	if (!dir)
		return errno == ENOENT ? 0 : -errno;
	while ((r = file_next_entry(dir, &e)) > 0) {
		r = undo_job_load(m, strtoull(e->d_name, NULL, 16));
		if (r < 0 && r != -ENOENT && r != -ESRCH && r != -EEXIST)
			break;
	}
	return r;
}

void undo_job_free(struct mount *m, struct undo_job *job)
{
	LL_DELETE(m->undo_jobs, job);
	cleanup_close_p(&job->ns.fd);
	cleanup_close_p(&job->state_fd);
	free(job);
}

/* PID 1 is the last process of a namespace to go, and a process writes its pages back at its exit.
 */
void undo_job_sweep(struct mount *m)
{
	struct undo_job *job, *next;

	LL_FOREACH_SAFE(m->undo_jobs, job, next) {
		if (job->has_lost && !pidns_contains(&job->ns, job->pid)) {
			undo_state_remove(job->log);
			undo_job_free(m, job);
		}
	}
}

/* ---- mapped files ---- */

void undo_job_adopt(const struct undo_job *job, struct vnode *in)
{
	if (in && in->kept)
		in->kept->mapping_job = job->pid & PID_MASK;
}

void undo_job_note_open(const struct request *rq, struct vnode *in)
{
	struct undo_job *job = NULL;

	undo_job_of_thread(rq->t->m, request_thread(rq), &job);
	if (!in->nr_mappable)
		in->kept->mapping_job = in->kept->others_may_map = 0;
	if (!job || (in->nr_mappable && in->kept->mapping_job != job->pid))
		in->kept->others_may_map = 1;
	if (job)
		undo_job_adopt(job, in);
}

struct undo_job *undo_job_of_pages(const struct request *rq, bool *ret_is_uncertain)
{
	const struct kept_inode *k = vnode_find(rq->t->vnodes, rq->ino)->kept;
	struct undo_job *job;

	if (!k)
		return NULL;
	LL_SEARCH_SCALAR(rq->t->m->undo_jobs, job, pid, k->mapping_job);
	*ret_is_uncertain = k->others_may_map;
	return job;
}
