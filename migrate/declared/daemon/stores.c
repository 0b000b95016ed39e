/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/daemon/stores.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/dir.h"
#include "common/log.h"
#include "common/text_file.h"

#define GARBAGE "garbage-"

/* Removing takes long, and must not meet a new run at the same path. */
static int set_aside(const char *top, const char *path)
{
	char name[32];

	umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
	snprintf(name, sizeof(name), GARBAGE "%016" PRIx64, service_random());
	return rename(path, PATH_JOIN(top, name)) && errno != ENOENT ? -errno : 0;
}

static int make_empty(const char *top, const struct config_job *job, const char *path)
{
	if (mkdir(top, 0711) && errno != EEXIST)
		return -errno;
	if (set_aside(top, path) || mkdir(path, 0700) || chown(path, job->def->uid, job->def->gid))
		return -errno;
	return 0;
}

/* A user must not fill the node's /run, and their Podman works only with a directory there. */
static int limit_size(const struct config_job *job, const char *path)
{
	char options[96];

	snprintf(options, sizeof(options), "size=64m,nr_inodes=16k,mode=700,uid=%u,gid=%u",
		 job->def->uid, job->def->gid);
	return job->def->uid && mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, options) ?
		       -errno :
		       0;
}

int stores_prepare(struct stores *s, const struct config_job *job, uint32_t index,
		   char ret_problem[REASON_MAX])
{
	const char *store = CONTAINER_DIR(CONTAINER_STORES, job, index);
	/* An empty one tells Podman that all its processes have ended. */
	const char *path = CONTAINER_DIR(CONTAINER_RUN_DIRS, job, index);
	int r = make_empty(CONTAINER_RUN_DIRS, job, path) ?: limit_size(job, path);
	struct stat st;

	if (!r && lstat(PATH_JOIN(store, CONTAINER_WHOLE), &st)) {
		path = store;
		r = make_empty(CONTAINER_STORES, job, store);
	}
	if (r)
		snprintf(ret_problem, REASON_MAX, "cannot make %s: %s", path, strerror(-r));
	s->swept_version = 0;
	return r;
}

static bool is_needed(const struct config *c, const char *top, const char *name)
{
	const unsigned long id = strtoul(name, NULL, 10);
	const struct config_job *job = config_job_by_id(c, (uint32_t)id);

	for (uint32_t i = 0; job && i < job->nr_copies; i++)
		if (!strcmp(basename(CONTAINER_DIR(top, job, i)), name) ||
		    config_copy_is_held(&job->copies[i], 0))
			return true;
	/* This node's configuration may be behind. */
	return !id || id > c->last_job_id;
}

static void removed(void *ctx, int status, int signo)
{
	struct stores *s = ctx;

	s->is_removing = false;
	if (status || signo)
		log_warn("job", "cannot remove an old store in " CONTAINER_STORES ": remove its "
				"directories " GARBAGE "* by hand");
	else
		s->swept_version = 0;
}

/* The files are a user's, and rm follows none of the links that they could put there meanwhile. */
static void sweep(struct stores *s, const char *top)
{
	_cleanup_dir_ DIR *dir = opendir(top);
	const struct dirent *e;

	while (dir && !s->is_removing && (e = readdir(dir))) {
		const char *path = PATH_JOIN(top, e->d_name);

		if (strncmp(e->d_name, GARBAGE, strlen(GARBAGE)) == 0)
			s->is_removing =
				spawn_program(s->svc->loop,
					      &(struct spawn_options){
						      "/bin/rm",
						      SPAWN_ARGS("rm", "-rf", "--one-file-system",
								 path),
						      .exited = removed, .ctx = s }) > 0;
		else if (!is_needed(s->svc->config, top, e->d_name) && !set_aside(top, path))
			s->swept_version = 0;
	}
}

void stores_tick(struct stores *s)
{
	if (s->is_removing || s->swept_version == s->svc->config->version)
		return;
	s->swept_version = s->svc->config->version;
	sweep(s, CONTAINER_RUN_DIRS);
	sweep(s, CONTAINER_STORES);
}
