/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Before Linux 6.13, and on some filesystems since, all changes within one tick of the clock give a
 * file the same times. So what was read in that tick can be outdated although the times are equal.
 */
#ifndef CFS_MIGRATE_TICKS_H
#define CFS_MIGRATE_TICKS_H

#include <stdbool.h>
#include <stdint.h>

/* The clock that dates files. */
uint64_t ticks_now_ns(void);
/* Could a change after NOW_NS, of ticks_now_ns() on the file's node, leave it this CTIME_NS? */
bool ticks_may_hide_change(uint64_t ctime_ns, uint64_t now_ns);
/* Waits until none could, which takes a tick at most. */
void ticks_wait_out(uint64_t ctime_ns);

#endif
