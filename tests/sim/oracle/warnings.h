/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of which CFS has warned that it serves bytes that fail their checksums. */
#ifndef CFS_TESTS_SIM_ORACLE_WARNINGS_H
#define CFS_TESTS_SIM_ORACLE_WARNINGS_H

#include <stdbool.h>
#include <stdint.h>

/* A node has posted the event fs-uncertain-blocks. */
void warnings_note_event(void);
/* A program has logged this warning. */
void warnings_note_line(const char *text);
/* Was the event posted, and does a log name the inode? */
bool warnings_name(uint64_t ino);

#endif
