/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The pending signals that the copy gets from CRIU's images. The original still has them, and must
 * not forward them as a stub.
 */
#ifndef CFS_MIGRATE_DUMP_SAVED_SIGNALS_H
#define CFS_MIGRATE_DUMP_SAVED_SIGNALS_H

#include <signal.h>
#include <sys/types.h>

#include "migrate/images.pb-c.h"

/* The kernel's: the C library's SIGRTMIN leaves out the signals that it uses itself. */
#define FIRST_REALTIME_SIGNAL 32

/* A malformed entry gives signal 0. */
siginfo_t saved_signals_get(const SignalQueueEntry *queue, size_t index);
/*
 * Adds to COUNTS, by number, the signals of the first thread of NSPID and the real-time signals of
 * the process. A standard signal to the process is left out: the kernel may have merged a newer one
 * into it, which must not be lost. 0 or -errno.
 */
int saved_signals_count(const char *images, pid_t nspid, unsigned counts[NSIG]);

#endif
