/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A process and all its descendants, as /proc shows them at one moment. */
#ifndef CFS_MIGRATE_TREE_H
#define CFS_MIGRATE_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/dir.h"

struct tree_proc {
	pid_t pid;	/* as we see it */
	pid_t nspid;	/* in its own pid namespace */
	uint64_t start; /* field 22 of stat(5): with the pid, names the process for good */
	char state;
};

struct tree {
	size_t nr;
	struct tree_proc *procs; /* the root first */
};

void tree_init(struct tree *t);
void tree_release(struct tree *t);
#define _cleanup_tree_ __attribute__((cleanup(tree_release)))
/* Reads the tree of ROOT. 0, -ESRCH: no such process, -ENOMEM. A process that ends meanwhile is left out. */
int tree_read(struct tree *t, pid_t root);
bool tree_has(const struct tree *t, pid_t pid);
/* The processor time of its processes on this node. While it stays the same, none of them has done anything. */
uint64_t tree_run_ns(const struct tree *t);
/* The same for one process; 0 if it is gone. */
uint64_t tree_process_run_ns(pid_t pid);
/* Fills one. 0 or -ESRCH. */
int tree_proc_read(pid_t pid, struct tree_proc *ret_proc);
/* True if PID is gone, or is a zombie without other threads. */
bool tree_has_ended(pid_t pid);
/* Number of the namespace NAME ("pid", "mnt") of PID; 0 when it cannot be read. */
uint64_t tree_namespace(pid_t pid, const char *name);
/* The process of thread TID; 0: it is gone. */
pid_t tree_process_of(pid_t tid);
/* 0: it is gone. */
pid_t tree_parent(pid_t pid);
/* True if the file of the program that PID runs has the base name NAME. */
bool tree_runs(pid_t pid, const char *name);
/* True if PID runs cfs-stub, and so only stands for a process elsewhere. */
bool tree_is_stub(pid_t pid);
/* True if PID runs cfs-forward, which has thousands of descriptors, or cfs-pids, which has thousands of processes. */
bool tree_shares_no_files(pid_t pid);
/* Who traces PID; 0: nobody. */
pid_t tree_tracer(pid_t pid);
/* True while a move or a checkpoint keeps PID from running: CRIU traces it, or its cgroup is frozen. */
bool tree_is_held(pid_t pid);
/* The device number of its controlling terminal; 0: it has none. */
uint64_t tree_terminal(pid_t pid);
/* If the root's terminal has another group of the tree in the foreground: its id in their pid namespace. Else 0. */
pid_t tree_foreground_job(const struct tree *t);

/* The threads of PID, for DIR_FOREACH_NUMBER(). NULL, with errno set, on failure. */
DIR *tree_threads(pid_t pid);
/* True if PID has more than one. */
bool tree_has_threads(pid_t pid);

struct thread_call {
	long nr; /* -1: the thread is running, is in no system call, or is gone */
	uint64_t args[3];
	bool is_running; /* or waiting for a processor */
};

/* The system call in which a thread waits. */
struct thread_call tree_thread_call(pid_t pid, pid_t tid);

/* A set of pids; init to zero. */
struct pids {
	size_t nr;
	pid_t *pids;
};

/* Adds all numbers that the tree takes in its own pid namespace: of processes, threads, groups, sessions. 0 or -ENOMEM. */
int tree_pids(const struct tree *t, struct pids *pids);
/* Is NUMBER the group or session of a process, and not the root's? The one who restores the tree has to make a leader of that number. */
bool tree_has_leader(const struct tree *t, pid_t number);
/* The number after which the longest run is free: where new pids may be taken without meeting these. Sorts them. */
pid_t pids_widest_gap(struct pids *pids);
void pids_release(struct pids *pids);

#endif
