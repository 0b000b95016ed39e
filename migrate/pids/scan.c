/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/scan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/array.h"
#include "common/boot.h"
#include "common/by_id.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/process/own_programs.h"

#define KERNEL_THREAD_FLAG 0x00200000u
#define BEFORE_EXEC_FLAG 0x00000040u

enum {
	YOUNG_MS = 2000,
	ROUNDS = 32, /* an older process is read again once in so many: it may change its name */
	OUTDATED_MS = 4000, /* after such a gap between two scans, all are read again */
};

/* A stub stands for a user's process, and the cfs command is one. CRIU is our child. */
static bool is_helper(const struct proc_stat *stat)
{
	return stat->ppid == getpid() ||
	       (own_programs_have(stat->name) && strcmp(stat->name, "cfs") != 0 &&
		strcmp(stat->name, "cfs-stub") != 0);
}

static uint64_t mix(uint64_t hash, const void *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		hash = hash * 1000003 + ((const unsigned char *)bytes)[i];
	return hash;
}

/* The text of status counts context switches, so it changes whenever the process has run. */
static struct pid_looks looks_of(const struct proc_stat *stat, const struct proc_status *status,
				 const char *status_text)
{
	const uint32_t traits[] = { (uint32_t)stat->ppid, (uint32_t)stat->pgrp,
				    stat->flags & BEFORE_EXEC_FLAG, stat->state == 'Z',
				    stat->state == 'T' };
	uint64_t identity = mix(0, stat->name, strlen(stat->name));
	const uint64_t activity = mix(0, stat->time_ticks, sizeof(stat->time_ticks));

	identity = mix(identity, traits, sizeof(traits));
	identity = mix(identity, status->uid, sizeof(status->uid));
	return (struct pid_looks){ (uint32_t)identity ?: 1,
				   (uint32_t)mix(activity, status_text, strlen(status_text)) };
}

int home_process_read(uint32_t pid, struct home_process *ret_process)
{
	_cleanup_free_ char *text = NULL;
	struct proc_status status;
	struct proc_stat stat;
	bool is_ours;
	int r = proc_stat_read((pid_t)pid, &stat);

	if (!r)
		r = proc_status_load((pid_t)pid, 0, &status, &text);
	if (r || status.tgid != (pid_t)pid)
		return r ? r : -ESRCH;
	is_ours = stat.flags & KERNEL_THREAD_FLAG || is_helper(&stat);
	*ret_process = (struct home_process){
		.pid = pid,
		.uid = status.uid[PROC_ID_REAL],
		.saved_uid = status.uid[PROC_ID_SAVED],
		.is_minor = is_ours || status.ns_depth > 1,
		.is_nested = !is_ours && status.ns_depth > 1,
		.is_young = proc_age_ns(stat.start_ticks) / 1000000 < YOUNG_MS,
		.start_ticks = stat.start_ticks,
		.looks = looks_of(&stat, &status, text),
	};
	return 0;
}

/* A pid's next process has another inode number in /proc. */
static int look_at(const struct home_scan *scan, uint32_t pid, uint64_t inode, bool is_outdated,
		   struct home_process *ret_process)
{
	const struct home_process *old = BY_ID_FIND(scan->view.v, scan->view.nr, pid);
	int r;

	if (old && old->inode == inode && !old->is_young && !is_outdated &&
	    (pid + scan->round) % ROUNDS) {
		*ret_process = *old;
		return 0;
	}
	r = home_process_read(pid, ret_process);
	if (!r)
		ret_process->inode = inode;
	return r;
}

static bool are_alike(const struct home_process *a, const struct home_process *b)
{
	return a->pid == b->pid && a->start_ticks == b->start_ticks && a->uid == b->uid &&
	       a->saved_uid == b->saved_uid && a->is_minor == b->is_minor &&
	       a->looks.identity == b->looks.identity;
}

int home_scan_read_boot(struct home_scan *scan)
{
	char id[BOOT_ID_LEN];
	const int r = scan->view.boot ? 0 : boot_id(id);

	if (!r && !scan->view.boot)
		scan->view.boot = mix(0, id, sizeof(id));
	return r;
}

/* Before the list is read. Returns true if the kernel has handed out pids lately. */
static bool read_last_pid(struct home_view *view, bool is_outdated)
{
	const uint32_t before = view->settled_pid;

	view->now_ticks = boot_time_ms() * (uint64_t)sysconf(_SC_CLK_TCK) / 1000;
	view->settled_pid = view->last_pid;
	view->last_pid = (uint32_t)text_file_number("/proc/sys/kernel/ns_last_pid", "", 10);
	if (is_outdated) {
		view->settled_pid = view->last_pid;
		view->pid_max = (uint32_t)text_file_number("/proc/sys/kernel/pid_max", "", 10);
	}
	return view->last_pid != before;
}

int home_scan_refresh(struct home_scan *scan)
{
	_cleanup_dir_ DIR *proc = file_open_dir("/proc");
	_cleanup_free_ struct home_process *v = NULL;
	int r = proc ? home_scan_read_boot(scan) : -errno;
	const uint64_t now_ms = monotonic_ms();
	const bool is_outdated = !scan->scanned_ms || now_ms > scan->scanned_ms + OUTDATED_MS;
	bool has_changed = read_last_pid(&scan->view, is_outdated);
	const struct dirent *e;
	size_t nr = 0;

	scan->round++;
	while (!r && (r = file_next_entry(proc, &e)) > 0) {
		const uint32_t pid = (uint32_t)strtoul(e->d_name, NULL, 10);
		struct home_process p;

		r = pid > 1 ? look_at(scan, pid, e->d_ino, is_outdated, &p) : -ESRCH;
		if (!r)
			r = ARRAY_ADD(v, nr, p);
		else if (r == -ESRCH)
			r = 0;
	}
	if (r)
		return r;
	BY_ID_SORT(v, nr);
	scan->scanned_ms = now_ms;
	has_changed |= nr != scan->view.nr;
	for (size_t i = 0; i < nr && !has_changed; i++)
		has_changed = !are_alike(&v[i], &scan->view.v[i]);
	free(scan->view.v);
	scan->view.v = TAKE_PTR(v);
	scan->view.nr = nr;
	return has_changed;
}
