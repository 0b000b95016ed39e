/* SPDX-License-Identifier: GPL-2.0-or-later */
#define NCURSES_WIDECHAR 1
#include "cli/top/paint.h"

#include <curses.h>
#include <langinfo.h>
#include <math.h>
#include <string.h>
#include <sys/param.h>
#include <wchar.h>

#include "common/escape.h"

enum { DEFAULT_COLOR = -1, WARNING_PERCENT = 70, BAD_PERCENT = 90 };

static const struct {
	short foreground, background;
	attr_t with_color, without_color;
} styles[NR_STYLES] = {
	[STYLE_PLAIN] = { DEFAULT_COLOR, DEFAULT_COLOR, A_NORMAL, A_NORMAL },
	[STYLE_STRONG] = { DEFAULT_COLOR, DEFAULT_COLOR, A_BOLD, A_BOLD },
	[STYLE_FAINT] = { DEFAULT_COLOR, DEFAULT_COLOR, A_DIM, A_NORMAL },
	[STYLE_ACCENT] = { COLOR_CYAN, DEFAULT_COLOR, A_BOLD, A_BOLD },
	[STYLE_GOOD] = { COLOR_GREEN, DEFAULT_COLOR, A_NORMAL, A_NORMAL },
	[STYLE_WARNING] = { COLOR_YELLOW, DEFAULT_COLOR, A_NORMAL, A_NORMAL },
	[STYLE_BAD] = { COLOR_RED, DEFAULT_COLOR, A_BOLD, A_BOLD },
	[STYLE_HEADER] = { COLOR_WHITE, COLOR_BLUE, A_BOLD, A_BOLD | A_UNDERLINE },
	[STYLE_CURSOR] = { COLOR_BLACK, COLOR_CYAN, A_NORMAL, A_REVERSE },
};

void paint_start_colors(void)
{
	if (!has_colors() || start_color() == ERR)
		return;
	use_default_colors();
	for (int i = 1; i < NR_STYLES; i++)
		init_pair((short)i, styles[i].foreground, styles[i].background);
}

static void set_style(enum style style)
{
	if (COLORS)
		attr_set(styles[style].with_color, (short)style, NULL);
	else
		attr_set(styles[style].without_color, 0, NULL);
}

const char *paint_symbol(const char *utf8, const char *ascii)
{
	return strcmp(nl_langinfo(CODESET), "UTF-8") ? ascii : utf8;
}

void paint_line(int y, enum style style)
{
	set_style(style);
	mvhline(y, 0, ' ', COLS);
}

/*
 * Takes one character off *TEXT. One without a width becomes "?": that covers control characters,
 * and those that reverse the direction of the line or pile up on a neighbour.
 */
static wchar_t next_character(const char **text)
{
	wchar_t c;
	const size_t len = mbrtowc(&c, *text, strnlen(*text, MB_LEN_MAX), &(mbstate_t){ 0 });
	const bool is_valid = len <= MB_LEN_MAX;

	*text += is_valid ? len : 1;
	return is_valid && wcwidth(c) > 0 ? c : L'?';
}

int paint_text(int y, int x, int width, enum style style, const char *text)
{
	const int end = MIN(x + width, COLS);

	set_style(style);
	while (*text && x < end) {
		const wchar_t c = next_character(&text);

		if (x + wcwidth(c) + (*text != '\0') > end) {
			mvaddstr(y, x, paint_symbol("…", "+"));
			return end;
		}
		mvaddnwstr(y, x, &c, 1);
		x += wcwidth(c);
	}
	return x;
}

int paint_format(int y, int x, enum style style, const char *fmt, ...)
{
	char text[4096];
	va_list ap;

	va_start(ap, fmt);
	vformat_line(text, sizeof(text), fmt, ap);
	va_end(ap);
	return paint_text(y, x, COLS, style, text);
}

void paint_bar(int y, int x, int width, enum style style, double percent)
{
	const int start = paint_format(y, x, style, "%3.0f%%", percent) + 1;
	const int nr_cells = x + width - start, nr_full = (int)lround(percent * nr_cells / 100);
	enum style full = percent < WARNING_PERCENT ? STYLE_GOOD : STYLE_WARNING;
	enum style empty = STYLE_FAINT;

	if (percent >= BAD_PERCENT)
		full = STYLE_BAD;
	if (style == STYLE_CURSOR)
		full = empty = style;
	for (int i = 0; i < nr_cells; i++)
		paint_text(y, start + i, 1, i < nr_full ? full : empty,
			   i < nr_full ? paint_symbol("■", "#") : paint_symbol("·", "."));
}

size_t paint_wrap(const char *text, int width)
{
	const char *p = text, *blank = NULL;

	while (*p && *p != '\n') {
		const char *start = p;

		if (*p == ' ')
			blank = p;
		width -= wcwidth(next_character(&p));
		if (width < 0 && start > text)
			return (size_t)((blank ? blank : start) - text);
	}
	return (size_t)(p - text);
}
