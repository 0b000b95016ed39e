/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Notices that a disk hangs. A thread writes one block to it every few seconds, and other threads
 * can ask how long that write has been waiting. The watch lasts as long as the process, because a
 * thread that waits for a dead disk cannot be ended.
 */
#ifndef CFS_CFSD_HANG_WATCH_H
#define CFS_CFSD_HANG_WATCH_H

#include <stdatomic.h>
#include <stdint.h>

struct hang_watch {
	char *dir;
	_Atomic uint64_t began_ms; /* of the write that is under way; 0: there is none */
};

/* Watches the disk of DIR. 0 or -errno. */
int hang_watch_start(struct hang_watch *w, const char *dir);
/* Any thread. It never blocks. */
uint64_t hang_watch_waited_ms(const struct hang_watch *w);

#endif
