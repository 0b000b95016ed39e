/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the locks of absent jobs while their home node has no cfs-migrated, and across its reboot
 * (docs/design/local-files.md). Each holder lists the locks of its depot (lock_depot.h) in the
 * store of tmp_files.h. The next one takes its open files, or after a boot the locks themselves.
 * Blocking, and for root.
 */
#ifndef CFS_MIGRATE_KEPT_LOCKS_H
#define CFS_MIGRATE_KEPT_LOCKS_H

#include <stdbool.h>
#include <stdint.h>

#define KEPT_LOCKS_LEVEL 9 /* An older cfs-migrated would not take them over. */

/* Can a lock on the file FD be taken early in the next boot, for a job of UID? Needs no rights. */
bool kept_locks_are_possible(int fd, uint32_t uid);
/* Makes the caller the holder. Writes nothing without a lock. The number of locks, or -errno. */
int kept_locks_list(int store, bool syncs);
/* Puts the listed locks into the depot, and ends their holder. Logs those that are lost. */
void kept_locks_take(int store);
/* Ends the holder. The list stays for the next boot. */
void kept_locks_end_holder(int store);
/* The caller has taken them for good. */
void kept_locks_remove_list(int store);

#endif
