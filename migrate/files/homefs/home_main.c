/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-home: the line between a job that moved and the files of its home (home.h). Started by
 * cfs-migrated, whose loop must not wait for another node's disk, and which it outlives. The job's
 * layers are at descriptor 3.
 *
 *   cfs-home STATE-DIR NODE VERB JOB FIRST
 *
 * JOB is the pid of the job's cfs-job, and FIRST that of its first process in there. The verbs:
 *
 *   files    serves home's data directories on the FUSE mount at descriptor 4
 *   locks    repeats at home the locks that the kernel keeps to itself; answers on descriptor 4
 *   end      gives back the job's copies; what its user should know is written to descriptor 4
 *
 * Two verbs run at home, with the store of tmp_files.h at descriptor 3:
 *
 *   save     takes the jobs' locks (kept_locks.h), closes descriptor 4, saves the files in /tmp of
 *            the users in JOB, a list of uids, and stays to hold the locks
 *   restore  puts the files back
 *
 * Another one runs there for a saved job, whose first process is JOB and whose author is FIRST:
 *
 *   writers  watches the files that descriptor 3 names (writers.h)
 *
 * cfs-away.service runs two more:
 *
 *   boot     puts the files back, takes the locks, and leaves a process that holds them
 *   release  ends the process that holds them
 */
#include <errno.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>

#include "common/cleanup.h"
#include "common/process/daemon.h"
#include "common/log.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/homefs/serve.h"
#include "migrate/files/homefs/unshared.h"
#include "migrate/files/give_back.h"
#include "migrate/files/kept_locks.h"
#include "migrate/process/job_ipc.h"
#include "migrate/files/lock_mirror.h"
#include "migrate/files/tmp_files.h"
#include "migrate/files/writers.h"

enum { LAYERS_FD = 3, OTHER_FD = 4 };

static int give(struct private_base *base, struct home_link *link, const char *node, pid_t job)
{
	const struct give_back_conf conf = {
		.layers = LAYERS_FD,
		.base = base,
		.call = home_link_call,
		.ctx = link,
		.keep = PRIVATE_KEEP_DIR,
		.node = node,
		.say = fdopen(OTHER_FD, "a"),
	};
	_cleanup_free_ char *notes = NULL;
	int r;

	if (!conf.say)
		return -errno;
	job_ipc_report(job, node, conf.say);
	if (homefs_load(LAYERS_FD, HOMEFS_NOTES, &notes) > 0 &&
	    !unlinkat(LAYERS_FD, HOMEFS_NOTES, 0))
		fputs(notes, conf.say);
	r = give_back(&conf);
	fclose(conf.say);
	return r;
}

static int watch_writers(pid_t first, const char *author)
{
	_cleanup_free_ char *paths = NULL;
	const ssize_t len = private_load(LAYERS_FD, &paths);

	return len < 0 ? (int)len :
			 writers_watch((uint32_t)strtoul(author, NULL, 10), first, paths,
				       (size_t)len);
}

static int keep_tmp_files(int store, const char *verb, char *list)
{
	_cleanup_free_ uint32_t *uids = calloc(strlen(list) + 1, sizeof(*uids));
	_cleanup_close_ int root = private_root(getpid());
	size_t nr = 0;
	int r = uids ? 0 : -ENOMEM;

	for (const char *uid; !r && (uid = strsep(&list, ",")) && *uid;)
		uids[nr++] = (uint32_t)strtoul(uid, NULL, 10);
	if (!r)
		r = !strcmp(verb, "save") ? tmp_files_save(root, store, uids, nr) :
					    tmp_files_restore(root, store);
	if (r)
		log_error("home", "cannot %s the files in /tmp of the jobs that are away: %s", verb,
			  strerror(-r));
	return r;
}

static bool list_locks(int store)
{
	const int r = kept_locks_list(store, true);

	if (r < 0)
		log_error("home", "cannot keep the locks of the jobs that are away: %s",
			  strerror(-r));
	return r > 0;
}

/* The next cfs-migrated waits for the store, and ends this process. */
static _Noreturn void hold_locks(int store)
{
	close(store);
	for (;;)
		pause();
}

static int save(char *uids)
{
	bool has_locks;
	int r;

	kept_locks_take(LAYERS_FD);
	close(OTHER_FD);
	has_locks = list_locks(LAYERS_FD);
	r = keep_tmp_files(LAYERS_FD, "save", uids);
	if (has_locks)
		hold_locks(LAYERS_FD);
	return r;
}

static int boot(int store)
{
	pid_t child;
	int r = flock(store, LOCK_EX) ? -errno : 0;

	if (!r && !tmp_files_are_of_this_boot(store))
		keep_tmp_files(store, "restore", (char[]){ "" });
	if (!r)
		kept_locks_take(store);
	child = r ? 1 : fork();
	if (!child && list_locks(store))
		hold_locks(store);
	return child < 0 ? -errno : r;
}

static int serve_unit(const char *state_dir, const char *verb)
{
	_cleanup_close_ int store = tmp_files_open_store(state_dir);

	if (store < 0)
		return errno == ENOENT ? 0 : -errno;
	if (!strcmp(verb, "boot"))
		return boot(store);
	kept_locks_end_holder(store);
	return 0;
}

/* The exit status is an errno. */
int main(int argc, char **argv)
{
	_cleanup_base_ struct private_base base = { .fd = -1 };
	_cleanup_close_ int lock = -1;
	struct home_link *link;
	bool gives;
	int r;

	if (argc != 6) {
		fprintf(stderr,
			"cfs-home: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	setpriority(PRIO_PROCESS, 0, 0);
	daemon_raise_file_limit();
	if (!strcmp(argv[3], "save"))
		return -save(argv[4]);
	if (!strcmp(argv[3], "restore"))
		return -keep_tmp_files(LAYERS_FD, argv[3], argv[4]);
	if (!strcmp(argv[3], "boot") || !strcmp(argv[3], "release"))
		return -serve_unit(argv[1], argv[3]);
	if (!strcmp(argv[3], "writers"))
		return -watch_writers(atoi(argv[4]), argv[5]);
	link = home_link_new(argv[1], &base.origin);
	gives = !strcmp(argv[3], "end");
	if (gives)
		lock_mirror_await_release(LAYERS_FD);
	if (gives && (lock = private_base_lock(LAYERS_FD)) < 0)
		r = lock;
	else
		r = link ? private_base_open(LAYERS_FD, &base) : -ENOMEM;
	if (!r && gives)
		r = give(&base, link, argv[2], atoi(argv[4]));
	else if (!r && !strcmp(argv[3], "files"))
		r = homefs_serve(&(struct homefs_conf){ OTHER_FD, LAYERS_FD, atoi(argv[4]), argv[2],
							&base.origin, link });
	else if (!r)
		r = lock_mirror_serve(atoi(argv[4]), homefs_device(atoi(argv[4])), LAYERS_FD, link,
				      &unshared_checks, OTHER_FD);
	if (r)
		log_error("home", "%s: %s", argv[3], strerror(-r));
	home_link_free(link);
	return -r;
}
