/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells a disk that fails as a whole from a replica that is damaged. A repair leaves out whatever
 * it cannot read, so during an outage it would destroy a good replica.
 */
#ifndef CFS_CFSD_DISK_PROBE_H
#define CFS_CFSD_DISK_PROBE_H

#include <stdbool.h>

/* A probe makes this file and removes it, but a crash can leave it behind. */
#define DISK_PROBE_FILE "probe"

/* Writes a small file in DIR and reads it back from the disk. -EAGAIN: that gives an I/O error. */
int disk_probe(const char *dir);
/* The same without a log line: 0, -EIO or -EROFS. */
int disk_probe_error(const char *dir);
/* Does the disk of the replica in DIR neither read nor write? A good disk is only read. */
bool disk_probe_is_dead(const char *dir);

#endif
