/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The parsers of /proc/PID/stat and /proc/PID/status. A process chooses its own name, which may
 * contain blanks, brackets and newlines, so no other code takes these two files apart.
 */
#ifndef CFS_COMMON_PROC_H
#define CFS_COMMON_PROC_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/text.h"

/* Paths that are valid until the enclosing block ends: PROC_PATH("%d/fd/%d", pid, fd). */
#define PROC_PATH(...) proc_path((char[PROC_PATH_SIZE]){ 0 }, "/proc/" __VA_ARGS__)
#define FD_PATH(fd) PROC_PATH("self/fd/%d", fd)

/* The nanoseconds since the start of a process, which stat(5) gives as START_TICKS. */
uint64_t proc_age_ns(uint64_t start_ticks);

enum { PROC_PATH_SIZE = 128 };
/* For the macros. Keeps errno. A path that does not fit becomes "", which names no file. */
const char *proc_path(char *buf, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/*
 * Reads a whole file of /proc, given as for openat(2). *RET_TEXT is malloc'ed and ends in a NUL.
 * Returns 0, -ESRCH if the process is gone, or another -errno.
 */
int proc_load(int dir, const char *path, char **ret_text);

/*
 * The path of the program that PID runs. It stays the same when an upgrade replaces that file.
 * Returns 0, or -errno with an empty path.
 */
int proc_exe(pid_t pid, char *ret_path, size_t size);

/* ---- stat: see proc_pid_stat(5) ---- */

enum { PROC_TIME_USER, PROC_TIME_SYSTEM, PROC_TIME_CHILD_USER, PROC_TIME_CHILD_SYSTEM, PROC_TIMES };

struct proc_stat {
	char state;
	pid_t pgrp, session;
	pid_t tpgid; /* the terminal's foreground process group; -1 without a terminal */
	dev_t tty; /* 0 without a terminal */
	uint32_t flags;
	uint64_t child_faults; /* the minor faults of the children that it has waited for */
	uint64_t time_ticks[PROC_TIMES];
	int nice;
	uint64_t start_ticks;
	int processor;
	unsigned rt_priority;
	pid_t ppid;
	unsigned nr_threads;
	uint64_t rss_pages;
	char name[16]; /* as the process chose it: not escaped */
};

/* Splits the text into the pid, the name with its brackets, and fields 3 and up. 0 or -EBADMSG. */
int proc_stat_split(struct text in, struct text *ret_pid, struct text *ret_comm,
		    struct text *ret_rest);
int proc_stat_parse(struct text in, struct proc_stat *ret_stat);
int proc_stat_read(pid_t pid, struct proc_stat *ret_stat);
int proc_stat_read_thread(pid_t pid, pid_t tid, struct proc_stat *ret_stat);

/* ---- status: see proc_pid_status(5) ---- */

enum { PROC_ID_REAL, PROC_ID_EFFECTIVE, PROC_ID_SAVED, PROC_ID_FS, PROC_IDS };
#define PROC_NO_ID UINT32_MAX

/* A line that is missing or malformed leaves 0, and PROC_NO_ID for users and groups. */
struct proc_status {
	char state;
	pid_t tgid, ppid, tracer;
	uint32_t uid[PROC_IDS], gid[PROC_IDS];
	pid_t nspid, nspgid, nssid; /* in the innermost pid namespace */
	unsigned ns_depth; /* the number of pid namespaces in the NSpid line */
	uint64_t sig_pending; /* for the thread or for its whole process */
	uint64_t sig_blocked, sig_ignored;
	uint64_t cap_permitted, cap_effective, cap_bounding;
	bool no_new_privs, seccomp;
	/* These point into the parsed text. The proc_status_read functions leave them empty. */
	struct text groups, cpus_allowed;
};

struct proc_status proc_status_parse(struct text in);
/* Takes the next group off a copy of proc_status.groups; false at the end. */
bool proc_next_group(struct text *groups, uint32_t *ret_gid);

/* With the members that point into the text; the caller frees *RET_TEXT. TID 0: the process. */
int proc_status_load(pid_t pid, pid_t tid, struct proc_status *ret_status, char **ret_text);
int proc_status_read(pid_t pid, struct proc_status *ret_status);
int proc_status_read_thread(pid_t pid, pid_t tid, struct proc_status *ret_status);
/* PID in another mount of proc, which is open as PROC_FD. */
int proc_status_read_at(int proc_fd, pid_t pid, struct proc_status *ret_status);

#endif
