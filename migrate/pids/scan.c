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
#include "migrate/process/own_programs.h"

#define KERNEL_THREAD_FLAG 0x00200000u

enum {
	YOUNG_MS = 2000,
	ROUNDS = 32, /* an older process is read again once in so many: it may change its user */
};

/* A stub stands for a user's process, and the cfs command is one. */
static bool is_helper(const char *name)
{
	return own_programs_have(name) && strcmp(name, "cfs") != 0 && strcmp(name, "cfs-stub") != 0;
}

int home_process_read(uint32_t pid, struct home_process *ret_process)
{
	struct proc_status status;
	struct proc_stat stat;
	int r = proc_stat_read((pid_t)pid, &stat);

	if (!r)
		r = proc_status_read((pid_t)pid, &status);
	if (r)
		return r;
	*ret_process = (struct home_process){
		.pid = pid,
		.uid = status.uid[PROC_ID_REAL],
		.saved_uid = status.uid[PROC_ID_SAVED],
		.is_minor = stat.flags & KERNEL_THREAD_FLAG || status.ns_depth > 1 ||
			    is_helper(stat.name),
		.start_ticks = stat.start_ticks,
	};
	return 0;
}

/* A pid's next process has another inode number in /proc. */
static int look_at(const struct home_scan *scan, uint32_t pid, uint64_t inode, uint64_t now_ms,
		   struct home_process *ret_process)
{
	const struct home_process *old = BY_ID_FIND(scan->view.v, scan->view.nr, pid);
	int r;

	if (old && old->inode == inode && !old->is_young && (pid + scan->round) % ROUNDS) {
		*ret_process = *old;
		return 0;
	}
	r = home_process_read(pid, ret_process);
	if (r)
		return r;
	ret_process->inode = inode;
	ret_process->seen_ms = old && old->start_ticks == ret_process->start_ticks ? old->seen_ms :
										     now_ms;
	ret_process->is_young = now_ms - ret_process->seen_ms < YOUNG_MS;
	return 0;
}

static bool are_alike(const struct home_process *a, const struct home_process *b)
{
	return a->pid == b->pid && a->start_ticks == b->start_ticks && a->uid == b->uid &&
	       a->saved_uid == b->saved_uid && a->is_minor == b->is_minor &&
	       a->is_young == b->is_young;
}

static int read_boot(struct home_view *view)
{
	char id[BOOT_ID_LEN];
	int r = view->boot ? 0 : boot_id(id);

	if (r || view->boot)
		return r;
	for (size_t i = 0; i < sizeof(id); i++)
		view->boot = view->boot * 1000003 + (unsigned char)id[i];
	return 0;
}

int home_scan_refresh(struct home_scan *scan)
{
	_cleanup_dir_ DIR *proc = file_open_dir("/proc");
	_cleanup_free_ struct home_process *v = NULL;
	int r = proc ? read_boot(&scan->view) : -errno;
	const uint64_t now_ms = monotonic_ms();
	const struct dirent *e;
	bool has_changed;
	size_t nr = 0;

	scan->round++;
	while (!r && (r = file_next_entry(proc, &e)) > 0) {
		const uint32_t pid = (uint32_t)strtoul(e->d_name, NULL, 10);
		struct home_process p;

		r = pid > 1 ? look_at(scan, pid, e->d_ino, now_ms, &p) : -ESRCH;
		if (!r)
			r = ARRAY_ADD(v, nr, p);
		else if (r == -ESRCH)
			r = 0;
	}
	if (r)
		return r;
	BY_ID_SORT(v, nr);
	has_changed = nr != scan->view.nr;
	for (size_t i = 0; i < nr && !has_changed; i++)
		has_changed = !are_alike(&v[i], &scan->view.v[i]);
	free(scan->view.v);
	scan->view.v = TAKE_PTR(v);
	scan->view.nr = nr;
	return has_changed;
}
