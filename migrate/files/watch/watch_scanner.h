/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that finds the job's inotify watches in /proc, since the kernel does not tell FUSE of
 * them. The main thread cannot: /proc waits for a process in execve(2), which may wait for it.
 */
#ifndef CFS_MIGRATE_WATCH_SCANNER_H
#define CFS_MIGRATE_WATCH_SCANNER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* All watches of one file on the job's homefs. */
struct scanned_file {
	uint64_t node;
	uint64_t wds; /* a sum that changes when a watch is replaced */
	uint32_t mask;
	pid_t pid; /* one of the watchers */
};

struct scan {
	struct scanned_file *v; /* allocated; sorted by node */
	size_t nr;
	uint64_t before_ms; /* a watch that was not in the last result is younger than this time */
};

enum scan_urgency {
	SCAN_SOON, /* in a moment, if the thread has time to spare */
	SCAN_IF_CHEAP, /* now, unless it has used up its share of the time; waits briefly */
	SCAN_NOW, /* waits longer */
};

struct watch_scanner;

/* JOB is the cfs-job. 0 or -errno. */
int watch_scanner_new(pid_t job, struct watch_scanner **ret_scanner);
/* S may be NULL. */
void watch_scanner_free(struct watch_scanner *s);
/* Makes the first scan, for the watches on the device DEV. */
void watch_scanner_begin(struct watch_scanner *s, uint64_t dev);
void watch_scanner_ask(struct watch_scanner *s, enum scan_urgency urgency);
/* False: nothing has changed since the last result. A change sends the filesystem a request. */
bool watch_scanner_take(struct watch_scanner *s, struct scan *ret_scan);
/* Makes the next scan count as a change. */
void watch_scanner_forget(struct watch_scanner *s);
bool watch_scanner_has_seen_inotify(const struct watch_scanner *s);
/* NULL: it is not watched. */
const struct scanned_file *scan_find(const struct scan *scan, uint64_t node);

#endif
