/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * st_ino of the files in `.snapshots`. It differs from that of the live file and of other
 * snapshots, or cp and diff would take the two for one. It fits into 53 bits, because JavaScript
 * and other languages keep it in a double. All nodes compute the same number.
 */
#ifndef CFS_FS_SNAPSHOT_NUMBERS_H
#define CFS_FS_SNAPSHOT_NUMBERS_H

#include <stdint.h>

/* For inode INO of filesystem FS. SLOT is the snapshot's, or 0 for the `.snapshots` in directory
 * INO. */
uint64_t snapshot_st_ino(uint32_t fs, uint8_t slot, uint64_t ino);
/* The live number with the slot above it. An inode that does not fit into 53 bits gets this one. */
uint64_t snapshot_wide_st_ino(uint32_t fs, uint8_t slot, uint64_t ino);

#endif
