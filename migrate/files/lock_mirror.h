/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Repeats at home the locks of a moved job that the kernel keeps to itself: those on directories
 * and FIFOs in data directories (homefs.h), and those in /dev/shm and in system directories.
 *
 * Nothing can intercept them. So cfs-home polls the job's descriptors, and the home node takes the
 * same locks on its own files (home_locks.h).
 *
 * A poll comes too late for a lock that another process wants. So when the job opens such a file
 * (lock_opens.h), the mirror *reserves* its lock at home for a moment. While home refuses, the
 * mirror itself holds the lock in the job's kernel, as a *shadow* of the holder at home. If a poll
 * finds two holders nevertheless, the mirror kills the job.
 */
#ifndef CFS_MIGRATE_LOCK_MIRROR_H
#define CFS_MIGRATE_LOCK_MIRROR_H

#include "migrate/files/home.h"

struct tree;

struct mirror_check {
	struct mirror *mirror;
	uint64_t homefs;
	struct home_link *link;
};

struct mirror_checks {
	/* Such a record lock is not repeated, because the job has its own copy of the contents. */
	bool (*guards_contents)(const char *path, uint64_t start, uint64_t len);
	/* With each poll that finds that the job has run. TREE begins with its cfs-job. */
	void (*job)(const struct mirror_check *check, const struct tree *tree);
	/* Every few seconds. */
	void (*process)(const struct mirror_check *check, pid_t pid);
};

/* Logs TEXT, and writes it to the process's standard error. INO is the file that it is about. */
void mirror_warn(const struct mirror_check *check, pid_t pid, uint64_t ino, const char *text);
/* Also true for all files after too many warnings. */
bool mirror_has_warned(const struct mirror_check *check, uint64_t ino);

/*
 * Runs until JOB, the job's cfs-job, has ended. HOMEFS is the device of its data directories.
 * ANSWER gets a byte if home takes all the locks that the job has now.
 * Returns 0 or -errno, and 0 at once if the job has a mirror already.
 */
int lock_mirror_serve(pid_t job, uint64_t homefs, int layers, struct home_link *link,
		      const struct mirror_checks *checks, int answer);
/* Waits briefly until home has released the job's locks, so that its successor can take them. */
void lock_mirror_await_release(int layers);

#endif
