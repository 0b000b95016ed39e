/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A progress bar on the last line of the terminal at standard error. */
#ifndef CFS_CLI_BAR_H
#define CFS_CLI_BAR_H

#include <stdbool.h>
#include <stdint.h>

enum { BAR_LINE_MAX = 256, BAR_INTERVAL_MS = 200 };

/* False if standard error is no terminal or a dumb one, or if the command is in the background. */
bool bar_is_wanted(void);
/* "TITLE [###   ] 50% 1 GiB left, NOTE", in fewer than COLUMNS characters. Pure. */
void bar_format(const char *title, uint64_t done, uint64_t left, const char *note, unsigned columns,
		char ret_line[BAR_LINE_MAX]);
/* Draws or redraws the bar, if one is wanted. DONE and LEFT are bytes. */
void bar_show(const char *title, uint64_t done, uint64_t left, const char *note);
/* The same for work whose size is not known. */
void bar_show_line(const char *line);
/* Removes the bar, if there is one. Call it before any other output. */
void bar_clear(void);

#endif
