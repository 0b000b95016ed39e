/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/collect.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup/replica.h"
#include "cluster/identity/state_dir.h"
#include "cluster/lease/lease.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/process/spawn.h"
#include "common/text_file.h"

/* Beside the folder `fs`, where cfsd does not look. */
#define UNFINISHED "collecting"

/* The folders `fs` of the other nodes' disks. */
struct folders {
	char **paths;
	size_t nr;
};

static void folders_release(struct folders *f)
{
	while (f->nr)
		free(f->paths[--f->nr]);
	free((void *)f->paths);
}

/* ---- finding replicas ---- */

/* An added disk does not name its cluster, so DIR must have a state directory that does. */
static int add_folders(const struct config *c, const char *dir, struct folders *found)
{
	FTS *walk = fts_open((char *[]){ (char *)dir, NULL },
			     FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
	bool has_own = false, has_foreign = false;
	struct node_identity id;
	int r = walk ? 0 : -errno;

	for (FTSENT *e; !r && (e = fts_read(walk));) {
		if (e->fts_info == FTS_NS || e->fts_info == FTS_DNR || e->fts_info == FTS_ERR) {
			r = -e->fts_errno;
		} else if (e->fts_info == FTS_D && e->fts_level && !strcmp(e->fts_name, "fs")) {
			fts_set(walk, e, FTS_SKIP);
			r = ARRAY_ADD(found->paths, found->nr, strdup(e->fts_path));
			r = r ?: found->paths[found->nr - 1] ? 0 : -ENOMEM;
		} else if (e->fts_info == FTS_D && !node_identity_load(e->fts_path, &id)) {
			has_own |= id.cluster_id == c->cluster_id;
			has_foreign |= id.cluster_id != c->cluster_id;
		}
	}
	if (walk)
		fts_close(walk);
	if (r < 0)
		print_error("cfs recover: %s cannot be searched: %s\n", dir, strerror(-r));
	else if (has_foreign || !has_own)
		print_error("cfs recover: %s has %s: name a directory in which you have unpacked "
			    "the archive of another node of %s\n",
			    dir,
			    has_foreign ? "the state of another cluster" : "no state directory",
			    c->name);
	return r ?: has_foreign || !has_own ? -EINVAL : 0;
}

/* 1, 0 if there is none, or -errno with the reason on stderr. */
static int find_best(const struct folders *found, uint32_t fs, char ret_dir[PATH_MAX])
{
	struct wire_logpos newest = { 0 };
	int best = REPLICA_INCOMPLETE;

	for (size_t i = 0; i < found->nr; i++) {
		const char *dir = PATH_JOIN(found->paths[i], SPAWN_NUMBER("%u", fs));
		struct replica_age age = { 0 };
		const int state = access(dir, F_OK) ? REPLICA_ABSENT :
						      replica_examine_dir("recover", dir, &age);
		const bool are_alike = (state == REPLICA_DAMAGED) == (best == REPLICA_DAMAGED);

		if (state < 0)
			return state;
		if (state <= REPLICA_INCOMPLETE)
			continue;
		if (best == REPLICA_INCOMPLETE ||
		    (are_alike && logpos_is_before(newest, age.position)) ||
		    (state > best && (!are_alike || !logpos_is_before(age.position, newest)))) {
			best = state;
			newest = age.position;
			snprintf(ret_dir, PATH_MAX, "%s", dir);
		}
	}
	return best > REPLICA_INCOMPLETE;
}

/* ---- copying ---- */

static int run_cp(const char *from, const char *to)
{
	const pid_t pid = spawn_without_loop("/bin/cp",
					     (const char *[]){ "cp", "-aT", "--", from, to, NULL },
					     STDOUT_FILENO, false);
	int status = 0;

	if (pid < 0)
		return pid;
	if (waitpid(pid, &status, 0) < 0)
		return -errno;
	return status ? -ECANCELED : 0;
}

/* The copy gets its name when it is durable, so that a part of one never passes for a replica. */
static int copy_replica(const char *from, const char *to)
{
	char buf[PATH_MAX], unfinished[PATH_MAX];
	_cleanup_close_ int fd = -1;
	const char *folder;
	int r;

	snprintf(buf, sizeof(buf), "%s", to);
	folder = dirname(buf);
	path_join_into(unfinished, folder, "../" UNFINISHED);
	mkdir(folder, 0700);
	fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	r = fd < 0 ? -errno : file_remove_tree(unfinished) ?: run_cp(from, unfinished);
	if (!r && (syncfs(fd) || rename(unfinished, to) || fsync(fd)))
		r = -errno;
	if (!r)
		return 0;
	print_error("cfs recover: %s was not copied to %s: %s. Remove the cause, and repeat the "
		    "command\n",
		    from, to, r == -ECANCELED ? "cp has failed" : strerror(-r));
	file_remove_tree(unfinished);
	return r;
}

static int collect_one(const char *state_dir, const struct config_fs *fs,
		       const struct folders *found)
{
	char from[PATH_MAX], to[PATH_MAX];
	int r = replica_examine("recover", state_dir, fs->id, &(struct replica_age){ 0 });

	if (r != REPLICA_ABSENT)
		return r < 0 ? r : 0;
	r = find_best(found, fs->id, from);
	if (r <= 0)
		return r;
	r = replica_dir("recover", state_dir, fs->id, to);
	if (r < 0)
		return r;
	printf("Copying %s from %s\n", fs->name, ESCAPED_PATH(from));
	fflush(stdout);
	return copy_replica(from, to);
}

int collect_replicas(const char *state_dir, const struct config *c, const char *const *dirs)
{
	__attribute__((cleanup(folders_release))) struct folders found = { 0 };
	int r = 0;

	for (; !r && *dirs; dirs++)
		r = add_folders(c, *dirs, &found);
	for (size_t i = 0; !r && i < c->nr_fs; i++)
		r = c->fs[i].copies ? collect_one(state_dir, &c->fs[i], &found) : 0;
	return r;
}
