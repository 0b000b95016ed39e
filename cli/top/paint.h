/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Puts text and bars on the screen. All text passes here, and cannot leave its cell. */
#ifndef CFS_CLI_TOP_PAINT_H
#define CFS_CLI_TOP_PAINT_H

#include <stdbool.h>
#include <stddef.h>

enum style {
	STYLE_PLAIN,
	STYLE_STRONG,
	STYLE_FAINT,
	STYLE_ACCENT,
	STYLE_GOOD,
	STYLE_WARNING,
	STYLE_BAD,
	STYLE_HEADER,
	STYLE_CURSOR,
	NR_STYLES,
};

/* Call it once, after newterm(). Without it the styles use bold and reverse only. */
void paint_start_colors(void);
/* The first on a terminal with UTF-8, and otherwise the second. */
const char *paint_symbol(const char *utf8, const char *ascii);

void paint_line(int y, enum style style);
/* Uses up to WIDTH columns, and marks the end of text that is cut. Returns the next column. */
int paint_text(int y, int x, int width, enum style style, const char *text);
int paint_format(int y, int x, enum style style, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
/* A bar and its figure. STYLE_CURSOR replaces the bar's colors. */
void paint_bar(int y, int x, int width, enum style style, double percent);
/* The number of bytes of TEXT that make its first line, when it is wrapped at WIDTH. */
size_t paint_wrap(const char *text, int width);

#endif
