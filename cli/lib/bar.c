/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/bar.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/lib/units.h"
#include "common/escape.h"

#define ERASE_REST "\033[K"

enum { CELLS = 20, DEFAULT_COLUMNS = 80 };

static bool is_shown;

bool bar_is_wanted(void)
{
	const char *term = getenv("TERM");

	return tcgetpgrp(STDERR_FILENO) == getpgrp() && !(term && !strcmp(term, "dumb"));
}

void bar_format(const char *title, uint64_t done, uint64_t left, const char *note, unsigned columns,
		char ret_line[BAR_LINE_MAX])
{
	const double share = done ? (double)done / ((double)done + (double)left) : 0;
	const size_t filled = (size_t)(share * CELLS);
	char cells[CELLS + 1] = "", size[UNITS_LEN];

	memset(cells, ' ', CELLS);
	memset(cells, '#', filled);
	format_line(ret_line, columns < BAR_LINE_MAX ? columns : BAR_LINE_MAX,
		    "%s [%s] %3d%% %s left%s%s", title, cells, (int)(share * 100),
		    units_size(left, size), *note ? ", " : "", note);
}

/* The bar bypasses stdio, whose stderr escapes control characters. */
static unsigned nr_columns(void)
{
	struct winsize size;

	return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) || !size.ws_col ? DEFAULT_COLUMNS :
									 size.ws_col;
}

void bar_show_line(const char *line)
{
	if (!bar_is_wanted())
		return;
	dprintf(STDERR_FILENO, "\r%.*s" ERASE_REST, (int)nr_columns() - 1, line);
	is_shown = true;
}

void bar_show(const char *title, uint64_t done, uint64_t left, const char *note)
{
	char line[BAR_LINE_MAX];

	bar_format(title, done, left, note, nr_columns(), line);
	bar_show_line(line);
}

void bar_clear(void)
{
	if (is_shown && bar_is_wanted())
		dprintf(STDERR_FILENO, "\r" ERASE_REST);
	is_shown = false;
}
