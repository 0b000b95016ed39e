/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Timers of a restored process that CRIU leaves standing: a periodic timerfd that had expired and was not read yet says
 * that nothing remains of its period, and is restored as one that was disarmed (seen with CRIU 4.2; its issue 3162).
 */
#ifndef CFS_MIGRATE_TIMERS_H
#define CFS_MIGRATE_TIMERS_H

#include <stdint.h>
#include <sys/types.h>

/* Starts those of PID, which is stopped, again. */
void timers_rearm(pid_t pid);

/*
 * Calls FN for each absolute timerfd on the wall clock that is armed or has unread ticks. DEADLINE_NS is its first unread expiry, since
 * 1970. A result other than 0 ends the walk, and is returned.
 */
int timers_each_deadline(pid_t pid, int (*fn)(void *ctx, int fd, uint64_t deadline_ns), void *ctx);
/* Gives such a timer of a stopped process its deadline. The kernel counts the ticks since then anew. 0 or -errno. */
int timers_set_deadline(pid_t pid, int fd, uint64_t deadline_ns);

#endif
