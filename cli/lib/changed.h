/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shows what a `set` command has changed, also where one setting has replaced or ended another. */
#ifndef CFS_CLI_LIB_CHANGED_H
#define CFS_CLI_LIB_CHANGED_H

/*
 * BEFORE and AFTER have one setting on each line. Prints the lines that only one of them has,
 * behind "NAME: was" or "NAME: now". Empty lines and [headings] do not count. Returns how many it
 * printed.
 */
unsigned changed_print(const char *name, const char *before, const char *after);

#endif
