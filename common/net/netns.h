/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Network namespaces, used from outside. A socket or an open file of /proc/sys/net belongs for ever
 * to the namespace in which it was opened, so the calling thread enters the namespace only for that
 * call. Any thread may do this.
 */
#ifndef CFS_COMMON_NETNS_H
#define CFS_COMMON_NETNS_H

#include <stdbool.h>
#include <sys/types.h>

/* In place of a namespace's descriptor: the caller's own namespace. It is no -errno. */
#define NETNS_HERE (-4096)

/* A new, empty namespace with the node's settings for sockets. A descriptor, or -errno. */
int netns_new(void);
/* The namespace of a process. A descriptor, or -errno. */
int netns_of(pid_t pid);
/* Is PID in another namespace than the caller? */
bool netns_is_other(pid_t pid);

/* Calls FN inside NS. Returns its result, or -errno. A negative NS other than NETNS_HERE is
 * returned. */
int netns_run(int ns, int (*fn)(void *ctx), void *ctx);
/* socket(2) and open(2) inside NS, with close-on-exec. A descriptor, or -errno. */
int netns_socket(int ns, int domain, int type, int protocol);
int netns_open(int ns, const char *path, int flags);
/* Writes VALUE to /proc/sys/net/NAME of NS. 0 or -errno. */
int netns_set(int ns, const char *name, const char *value);

#endif
