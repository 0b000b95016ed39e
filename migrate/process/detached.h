/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells the jobs that a person has started with nohup, setsid, tmux or screen from login shells,
 * desktops and services. The kernel records none of this, so the decision rests on traits.
 */
#ifndef CFS_MIGRATE_DETACHED_H
#define CFS_MIGRATE_DETACHED_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct detached_traits {
	const char *name, *parent_name; /* as in /proc/PID/comm */
	const char *cgroup; /* its path */
	uint32_t uid;
	bool has_login; /* its loginuid is set */
	bool is_orphan; /* its parent is PID 1 */
	bool has_same_user_as_parent;
	bool leads_session;
	bool has_terminal; /* a controlling one */
	bool ignores_hangup, parent_ignores_hangup;
};

/* Pure. */
bool detached_traits_fit(const struct detached_traits *t);
/* Is PID, which belongs to a person, the first process of such a job? Needs root's rights. */
bool detached_is_job(pid_t pid);

#endif
