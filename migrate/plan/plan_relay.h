/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The descriptors of a tree that a relay serves after a move (docs/design/unix-sockets.md): Unix
 * sockets that listen or have their peer outside the tree, and what clients have passed over them.
 */
#ifndef CFS_MIGRATE_PLAN_RELAY_H
#define CFS_MIGRATE_PLAN_RELAY_H

#include <inttypes.h>
#include <sys/stat.h>

#include "migrate/process/tree.h"

struct objects;
struct plan_conf;
struct reasons;

#define RELAYED_MAX 2000 /* in one move */
#define RELAYED_KEY "fd[%" PRIx64 ":%" PRIx64 "]" /* CRIU's name for one: device and inode */
/* This bit of the mode marks the pipes and terminals that a relay has made, and the sockets
   that it listens for at home. */
#define RELAYED_MARK S_ISVTX

enum relayed_kind { RELAYED_LISTENER = 1, RELAYED_CONNECTION, RELAYED_PIPE, RELAYED_TERMINAL };

/* cfs-unix reads these from a file, so the layout stays. */
struct relayed_fd {
	uint64_t dev, ino;
	uint32_t peer; /* as in struct unix_sock */
	uint32_t backlog;
	int32_t pid, fd; /* one of its holders */
	uint8_t kind;
	bool is_stdio; /* other processes may share it */
	bool signals_clients; /* its program sends signals to the processes that connect */
	bool is_taken; /* by a relay */
	uint32_t unused;
};

/* Starts zeroed; release with free(v). */
struct relayed_fds {
	struct relayed_fd *v;
	size_t nr;
};

/* Lists each such file once. 0 or -errno. */
int plan_relay_list(const struct tree *tree, struct relayed_fds *list);
/*
 * Marks those among the objects that a relay serves, and adds reasons where it cannot. Terminals
 * and pipes of that kind are removed from the objects. 0 or -errno.
 */
int objects_check_relayed(struct objects *o, const struct plan_conf *conf, pid_t root,
			  struct reasons *reasons);
/* True if PID runs cfs-unix. */
bool plan_is_relay(pid_t pid);
/* If SOCK is a stand-in, the node that has the real socket; else 0. */
uint32_t plan_relay_node(int sock);
/* Has a job bound SOCK away from home, and does a relay listen for it there? */
bool plan_relay_is_bound_away(int sock);
/* Does the program of PID send signals to the processes that connect to it? */
bool plan_relay_signals_clients(pid_t pid);

#endif
