/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/leftovers.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/text_file.h"
#include "migrate/deputy/order.h"
#include "migrate/resume/file_table.h"
#include "migrate/resume/identity.h"

static uint64_t size_of(char *dir)
{
	FTS *tree = fts_open((char *[]){ dir, NULL }, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR,
			     NULL);
	uint64_t bytes = 0;

	for (const FTSENT *e; tree && (e = fts_read(tree));)
		if (e->fts_info == FTS_F)
			bytes += 512 * (uint64_t)e->fts_statp->st_blocks;
	if (tree)
		fts_close(tree);
	return bytes;
}

struct search {
	char *jobs; /* of slurm_list_jobs() */
	time_t asked;
	char cluster[SLURM_NAME_MAX];
};

/* NAME is what follows the prefix of a default name, or NULL. */
static enum leftover_state state_of(struct search *s, const struct leftover *l, const char *name,
				    const char *cluster, const struct stat *lock)
{
	char line[64];

	if (resume_dir_is_locked(l->path))
		return LEFTOVER_RUNNING;
	if (name && !strncmp(name, "old-", strlen("old-")))
		return LEFTOVER_ABANDONED;
	if (!*l->job)
		return LEFTOVER_STOPPED;
	/* A long search can meet a job that is younger than the list. */
	if (!s->asked || (s->jobs && lock->st_mtime >= s->asked)) {
		free(s->jobs);
		s->asked = time(NULL);
		s->jobs = slurm_list_jobs();
		slurm_cluster_name(s->cluster);
	}
	snprintf(line, sizeof(line), "\n%s\n", l->job);
	if (!s->jobs || (*cluster && strcmp(cluster, s->cluster) != 0))
		return LEFTOVER_UNKNOWN;
	if (strstr(s->jobs, line))
		return LEFTOVER_WAITING;
	return name ? LEFTOVER_ABANDONED : LEFTOVER_STOPPED;
}

static bool visit(struct search *s, const char *path, bool is_named,
		  void (*fn)(void *ctx, const struct leftover *l), void *ctx)
{
	struct resume_owner owner;
	struct leftover l = { path, owner.id, .is_named = is_named };
	char real[PATH_MAX];
	const char *name;
	struct stat lock, st;

	if (lstat(PATH_JOIN(l.path, RESUME_LOCK_FILE), &lock) || !S_ISREG(lock.st_mode) ||
	    !realpath(l.path, real))
		return false;
	name = basename(real) + (*basename(real) == '.');
	name = strncmp(name, RESUME_DIR_PREFIX, strlen(RESUME_DIR_PREFIX)) ?
		       NULL :
		       name + strlen(RESUME_DIR_PREFIX);
	owner = identity_owner(l.path);
	/* Version 0.3.0 has the id only in the name. */
	if (!*owner.id && name)
		sscanf(name, "%47[0-9_]", owner.id);
	if (!stat(PATH_JOIN(l.path, "checkpoint"), &st) ||
	    !stat(PATH_JOIN(l.path, "previous"), &st))
		l.saved = st.st_mtime;
	l.bytes = size_of(real);
	l.state = state_of(s, &l, name, owner.cluster, &lock);
	fn(ctx, &l);
	return true;
}

/* The file `command` has the directory's own path, and then the job's working directory. */
static bool has_worked_in(const char *path, const char *dir)
{
	_cleanup_free_ char *text = NULL;
	size_t len;

	return !file_load(path, "command", ORDER_SIZE_MAX, &text, &len) && strlen(text) < len &&
	       path_is_within(text + strlen(text) + 1, dir);
}

/* The jobs that work in TOP may have their directories above it. */
static void visit_above(struct search *s, const char *top,
			void (*fn)(void *ctx, const struct leftover *l), void *ctx)
{
	char real[PATH_MAX], above[PATH_MAX];

	for (strcpy(above, realpath(top, real) ?: ""); *above && job_file_go_up(above);) {
		_cleanup_dir_ DIR *dir = opendir(above);

		DIR_FOREACH(dir, e)
			if (!strncmp(e->d_name, NAME_REPORTS_HIDDEN, strlen(NAME_REPORTS_HIDDEN)) &&
			    has_worked_in(PATH_JOIN(above, e->d_name), real))
				visit(s, PATH_JOIN(above, e->d_name), false, fn, ctx);
	}
}

int leftovers_find(char *top, void (*fn)(void *ctx, const struct leftover *l), void *ctx)
{
	_cleanup_close_ int dir = open(top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int flags = FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_NOSTAT;
	FTS *tree = dir < 0 ? NULL : fts_open((char *[]){ top, NULL }, flags, NULL);
	struct search s = { 0 };

	if (!tree)
		return -errno;
	for (FTSENT *e; (e = fts_read(tree));) {
		if (e->fts_info != FTS_D)
			continue;
		/* That is /proc or /cluster/proc. */
		if ((!strcmp(e->fts_name, "proc") &&
		     !access(PATH_JOIN(e->fts_path, "loadavg"), F_OK)) ||
		    visit(&s, e->fts_path, !e->fts_level, fn, ctx))
			fts_set(tree, e, FTS_SKIP);
	}
	fts_close(tree);
	visit_above(&s, top, fn, ctx);
	free(s.jobs);
	return 0;
}

static int remove_as_owner(struct resume_dir *d)
{
	_cleanup_close_ int lock = openat(d->fd, RESUME_LOCK_FILE,
					  O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB))
		return errno == EWOULDBLOCK ? -EBUSY : -errno;
	d->lock = TAKE_FD(lock);
	file_remove_tree(PATH_JOIN(d->path, "cut"));
	resume_dir_remove(d);
	return resume_dir_checkpoint(d) && !access(d->path, F_OK) ? -EACCES : 0;
}

/* The owner could turn a directory into a link meanwhile, so root does not use its own rights. */
int leftover_remove(const char *path)
{
	_cleanup_close_ int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct resume_dir d = { .fd = dir };
	struct stat st;
	int r;

	if (dir < 0 || fstat(dir, &st) || !realpath(path, d.path))
		return -errno;
	setfsgid(st.st_gid);
	setfsuid(st.st_uid);
	r = remove_as_owner(&d);
	setfsuid(geteuid());
	setfsgid(getegid());
	return r;
}
