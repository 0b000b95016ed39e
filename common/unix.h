/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unix sockets, and descriptors that cross between processes: over a socket or through a pidfd. */
#ifndef CFS_COMMON_UNIX_H
#define CFS_COMMON_UNIX_H

#include <signal.h>
#include <stddef.h>
#include <sys/types.h>

/*
 * These two return a close-on-exec socket of TYPE, as for socket(2), or -errno. The format gives
 * the path; -ENAMETOOLONG if it does not fit an address.
 */
int unix_connect(int type, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Replaces what has that name. With MODE 0, the umask decides who may connect. */
int unix_listen(int type, mode_t mode, int backlog, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));

enum { UNIX_FDS_MAX = 4 }; /* in one packet */

/* Sends one packet with NR_FDS descriptors, which may be 0. No SIGPIPE. Returns 0 or -errno. */
int unix_send_fds(int sock, const void *buf, size_t len, const int *fds, size_t nr_fds);
/*
 * Receives one packet; FLAGS are those of recvmsg(2). Returns its length or -errno. Sets all
 * MAX_FDS elements of RET_FDS: first the received descriptors, which are close-on-exec, then -1.
 * The kernel closes the descriptors that do not fit.
 */
ssize_t unix_recv_fds(int sock, void *buf, size_t len, int flags, int *ret_fds, size_t max_fds);

/*
 * The system calls of these names, without flags: on failure they return -1 and set errno. glibc
 * has wrappers only from 2.36 on, and the prefix avoids a clash with them.
 */
int unix_pidfd_open(pid_t pid);
int unix_pidfd_getfd(int pidfd, int fd);
int unix_pidfd_send_signal(int pidfd, int signo, siginfo_t *info);

#endif
