/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The limits of cgroups that hold a process, as text to take along: a line "name value" for each, with the kernel's names
 * and values. What a group shares with others is given as a whole: nobody gets more than he could have had.
 */
#ifndef CFS_MIGRATE_LIMITS_H
#define CFS_MIGRATE_LIMITS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define LIMITS_LEN 1024
#define LIMIT_NAME_LEN 32

/* Of each limit the least of the cgroup DIR and all above it, up to TOP, or else of PID's groups of v1 (0: none). "": none. */
void limits_read(const char *top, const char *dir, pid_t pid, char ret_text[LIMITS_LEN]);
/* The same of process PID. 0; -errno: it has a cgroup, but what holds it there cannot be said. */
int cgroup_limits(pid_t pid, char ret_text[LIMITS_LEN]);
/*
 * A process outside the tree of ROOT that shares one of its limits, and the name of that; 0: none. A group that also holds the caller
 * limits the node, and is left out. Blocking.
 */
pid_t limits_find_sharer(pid_t root, char ret_name[LIMIT_NAME_LEN]);
/* The name of a limit on processes that PID has reached, or NULL. Blocking. */
const char *limits_forbid_fork(pid_t pid);
/* One of them has a limit for a disk (io.max): that says nothing about the disks of another node. */
bool limits_have_disk(const char *top, const char *dir);
/* Puts the limit NAME into TEXT, unless that has a lower one. PERIOD is 1 except for cpu.max. */
void limits_tighten(char text[LIMITS_LEN], const char *name, uint64_t amount, uint64_t period);
/* Can DIR have them? 0, -EBADMSG, -ENOENT and the name of the first that it cannot. PID, unless it is 0, joins the groups of v1 that are needed. */
int limits_prepare(const char *dir, pid_t pid, const char *text, char ret_name[LIMIT_NAME_LEN]);
/* Sets them. 0 or -errno, and the name of the one that could not be set. */
int limits_write(const char *dir, const char *text, char ret_name[LIMIT_NAME_LEN]);
/* Has the kernel killed a process of DIR for its memory limit, and not because the whole node had no memory? */
bool limits_memory_was_exceeded(const char *dir);

#endif
