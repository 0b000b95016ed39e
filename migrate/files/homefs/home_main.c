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
 *   view     the same for the lower layer of the overlays, if the job works on copies
 *   logs     continues the logs that such a job has open
 *   locks    repeats at home the locks that the kernel keeps to itself
 *   return   gives back what a job has changed that goes on
 *   end      the same for good; what its user should know is written to descriptor 4
 *
 * Two verbs run at home, with the store of tmp_files.h at descriptor 3:
 *
 *   save     takes the jobs' locks (kept_locks.h), closes descriptor 4, saves the files in /tmp of
 *            the users in JOB, a list of uids, and stays to hold the locks
 *   restore  puts the files back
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
#include "migrate/files/overlay/home_view.h"
#include "migrate/process/job_ipc.h"
#include "migrate/files/lock_mirror.h"
#include "migrate/files/overlay/logs.h"
#include "migrate/files/tmp_files.h"

#define KEEP_DIR "/var/tmp"

enum { LAYERS_FD = 3, OTHER_FD = 4 };

static int give(struct private_base *base, struct home_link *link, const char *node, pid_t job,
		bool is_end)
{
	const struct give_back_conf conf = {
		.layers = LAYERS_FD,
		.base = base,
		.call = home_link_call,
		.ctx = link,
		.complete_log = log_complete,
		.keep = is_end ? KEEP_DIR : NULL,
		.node = node,
		.say = fdopen(OTHER_FD, "a"),
		.is_return = is_end && homefs_has(LAYERS_FD, HOMEFS_DIRS),
	};
	int r;

	if (!conf.say)
		return -errno;
	if (is_end) {
		_cleanup_free_ char *notes = NULL;

		job_ipc_report(job, node, conf.say);
		if (homefs_load(LAYERS_FD, HOMEFS_NOTES, &notes) > 0 &&
		    !unlinkat(LAYERS_FD, HOMEFS_NOTES, 0))
			fputs(notes, conf.say);
	}
	r = give_back(&conf);
	fclose(conf.say);
	return r;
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
	link = home_link_new(argv[1], &base.origin);
	if (!strcmp(argv[3], "end"))
		lock_mirror_await_release(LAYERS_FD);
	gives = !strcmp(argv[3], "return") || !strcmp(argv[3], "end");
	if (gives && (lock = private_base_lock(LAYERS_FD)) < 0)
		r = lock;
	else
		r = link ? private_base_open(LAYERS_FD, &base) : -ENOMEM;
	if (!r && gives)
		r = give(&base, link, argv[2], atoi(argv[4]), !strcmp(argv[3], "end"));
	else if (!r && !strcmp(argv[3], "files"))
		r = homefs_serve(&(struct homefs_conf){ OTHER_FD, LAYERS_FD, atoi(argv[4]), argv[2],
							&base.origin, link });
	else if (!r && !strcmp(argv[3], "logs"))
		r = logs_serve(atoi(argv[4]), atoi(argv[5]), LAYERS_FD, &base, link);
	else if (!r && (!strcmp(argv[3], "locks") || !strcmp(argv[3], "early-locks")))
		r = lock_mirror_serve(atoi(argv[4]), homefs_device(atoi(argv[4])), LAYERS_FD, &base,
				      link, &unshared_checks,
				      !strcmp(argv[3], "locks") ? -1 : OTHER_FD);
	else if (!r)
		r = home_view_serve(OTHER_FD, LAYERS_FD, &base, link);
	if (r)
		log_error("home", "%s: %s", argv[3], strerror(-r));
	home_link_free(link);
	return -r;
}
