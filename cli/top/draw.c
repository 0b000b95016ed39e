/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The layout of the screen. A function that is given a line Y returns the next free line. */
#include <curses.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "cli/top/paint.h"
#include "cli/top/sample.h"
#include "cli/top/view.h"
#include "common/bytes.h"

enum {
	OVERVIEW_MIN_LINES = 16, /* A lower screen has the list alone. */
	BAR_MAX = 55,
	IDLE_PERCENT = 10,
	BUSY_PERCENT = 90,
};

/* ---- tables ---- */

struct layout {
	const struct list *list;
	int width[LIST_COLUMNS_MAX];
};

/* The bars, or the command, get the space that the other columns leave. */
static struct layout lay_out(enum list_id id, const json_t *rows, int first, int nr)
{
	const struct list *l = &lists[id];
	struct layout t = { .list = l };
	int spare = COLS - 1, nr_bars = 0;

	for (int i = 0; i < l->nr_columns; i++) {
		const struct column *c = &l->column[i];

		t.width[i] = list_column_width(rows, (size_t)first, (size_t)nr, c);
		if (c->kind == CELL_TEXT)
			t.width[i] = i == l->nr_columns - 1 ? COLS :
							      MIN(t.width[i], MAX(COLS / 5, 12));
		spare -= t.width[i] + 1;
		nr_bars += c->kind == CELL_BAR;
	}
	for (int i = 0; i < l->nr_columns && nr_bars && spare > 0; i++)
		if (l->column[i].kind == CELL_BAR)
			t.width[i] = MIN(t.width[i] + spare / nr_bars, BAR_MAX);
	return t;
}

static int draw_cell(int y, int x, const struct layout *t, int i, enum style style,
		     const char *text)
{
	const enum cell_kind kind = t->list->column[i].kind;
	const int right = kind == CELL_BAR ? (int)strlen("100%") : t->width[i];
	const int indent = kind == CELL_TEXT ? 0 : right - (int)strlen(text);

	return paint_text(y, x + indent, t->width[i], style, text);
}

/* Q, if given, has the column to mark as sorted. */
static void draw_titles(int y, const struct layout *t, enum style style, const struct query *q)
{
	paint_line(y, style);
	for (int i = 0, x = 1; i < t->list->nr_columns; x += t->width[i++] + 1) {
		const int end = draw_cell(y, x, t, i, style, t->list->column[i].title);

		if (q && q->sort == i)
			paint_text(y, end, 1, style,
				   list_is_descending(q) ? paint_symbol("▼", "v") :
							   paint_symbol("▲", "^"));
	}
}

static void draw_row(int y, const struct layout *t, const json_t *row, enum style style)
{
	if (style == STYLE_PLAIN && list_has_problem(row))
		style = STYLE_BAD;
	else if (style == STYLE_PLAIN && field_is(row, "state", "R"))
		style = STYLE_GOOD;
	paint_line(y, style);
	paint_text(y, 0, 1, style, style == STYLE_CURSOR ? ">" : list_has_problem(row) ? "!" : "");
	for (int i = 0, x = 1; i < t->list->nr_columns; x += t->width[i++] + 1) {
		const struct column *c = &t->list->column[i];
		char buf[LIST_CELL_LEN];

		if (c->kind == CELL_BAR && json_is_number(json_object_get(row, c->field)))
			paint_bar(y, x, t->width[i], style, field_number(row, c->field));
		else
			draw_cell(y, x, t, i, style, list_cell(row, c, buf));
	}
}

/* ---- the overview ---- */

static int draw_title(const struct view *v)
{
	const json_t *totals = json_object_get(v->sample, "totals");
	const time_t when = (time_t)field_number(v->sample, "time");
	char clock[16];
	int x;

	paint_line(0, STYLE_HEADER);
	x = paint_format(0, 1, STYLE_HEADER, "cfs top");
	if (v->sample) {
		const int right = COLS - 1 -
				  (int)strftime(clock, sizeof(clock), "%T", localtime(&when));

		x = paint_format(0, x + 3, STYLE_HEADER, "cluster %s: %.0f of %.0f nodes up",
				 field_text(v->sample, "cluster"), field_number(totals, "nodes_up"),
				 field_number(totals, "nodes"));
		if (sample_scope(v->sample))
			x = paint_format(0, x, STYLE_HEADER, ", processes of %zu",
					 json_array_size(sample_scope(v->sample)));
		else
			x = paint_format(0, x, STYLE_HEADER, ", %.0f processes",
					 field_number(totals, "processes"));
		if (x < right)
			paint_text(0, right, COLS, STYLE_HEADER, clock);
	}
	if (!*v->warning)
		return 1;
	paint_format(1, 0, STYLE_BAD, "!%s", v->warning);
	return 2;
}

static void draw_other_nodes(int y, const json_t *nodes, size_t first)
{
	size_t nr_failed = 0, nr_busy = 0, nr_idle = 0;
	int x = paint_format(y, 1, STYLE_PLAIN, "%zu more nodes: ", json_array_size(nodes) - first);

	for (size_t i = first; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);
		const json_t *cpu = json_object_get(node, "cpu_percent");

		nr_failed += list_has_problem(node);
		nr_busy += json_number_value(cpu) >= BUSY_PERCENT;
		nr_idle += json_is_number(cpu) && json_number_value(cpu) < IDLE_PERCENT;
	}
	if (nr_failed)
		x = paint_format(y, x, STYLE_BAD, "%zu not up, ", nr_failed);
	paint_format(y, x, STYLE_PLAIN, "%zu busy, %zu idle; the key 2 lists all", nr_busy,
		     nr_idle);
}

/* The totals and up to NR_LINES of nodes. If not all fit: the failed, the busiest, a summary. */
static int draw_nodes(int y, const json_t *sample, int nr_lines)
{
	const int nr_nodes = (int)json_array_size(json_object_get(sample, "nodes"));
	const bool all_fit = nr_nodes <= nr_lines;
	const int nr_rows = all_fit ? 1 + nr_nodes : MAX(nr_lines, 1);
	const struct query q = { .list = LIST_NODES,
				 .sort = list_find_column(LIST_NODES, all_fit ? "node" : "cpu") };
	json_auto_t *rows = list_select(sample, &q);
	struct layout t;

	json_array_insert_new(rows, 0, list_total_row(sample));
	t = lay_out(LIST_NODES, rows, 0, nr_rows);
	draw_titles(y++, &t, STYLE_FAINT, NULL);
	for (int i = 0; i < nr_rows; i++)
		draw_row(y++, &t, json_array_get(rows, (size_t)i), i ? STYLE_PLAIN : STYLE_STRONG);
	if (!all_fit && nr_lines)
		draw_other_nodes(y++, rows, (size_t)nr_rows);
	return y;
}

static int draw_filesystems_in_state(int y, int x, const json_t *all, const char *state)
{
	const char *name = NULL;
	const json_t *fs;
	size_t i, nr = 0;

	json_array_foreach(all, i, fs) {
		if (field_is(fs, "state", state) && !nr++)
			name = field_text(fs, "name");
	}
	if (!nr)
		return x;
	paint_text(y, 0, 1, STYLE_BAD, "!");
	return paint_format(y, x, STYLE_BAD, "%zu %s (%s%s), ", nr, state, name,
			    nr > 1 ? ", ..." : "");
}

static int draw_filesystems(int y, const json_t *sample)
{
	const json_t *all = json_object_get(sample, "filesystems");
	const json_t *totals = json_object_get(sample, "totals");
	const size_t nr = json_array_size(all);
	int x = paint_format(y, 1, STYLE_STRONG, "%zu filesystem%s: ", nr, nr == 1 ? "" : "s");
	const int after_unserved = draw_filesystems_in_state(y, x, all, "no-server");
	const char *caveat = after_unserved > x ? "at least " : "";
	char size[UNITS_LEN];

	x = draw_filesystems_in_state(y, after_unserved, all, "degraded");
	paint_format(y, x, STYLE_PLAIN, "%s%s used, %.0f requests/s", caveat,
		     units_size((uint64_t)field_number(totals, "filesystem_bytes"), size),
		     field_number(totals, "requests_per_second"));
	return y + 1;
}

static int draw_jobs(int y, const json_t *sample)
{
	const json_t *all = json_object_get(sample, "jobs"), *job;
	const size_t nr = json_array_size(all);
	const char *name = NULL;
	size_t i, nr_down = 0;
	bool has_degraded = false;
	int x;

	if (!nr)
		return y;
	json_array_foreach(all, i, job) {
		has_degraded |= list_has_problem(job) && field_number(job, "running") > 0;
		if (list_has_problem(job) && !nr_down++)
			name = field_text(job, "name");
	}
	x = paint_format(y, 1, STYLE_STRONG, "%zu declared job%s: ", nr, nr == 1 ? "" : "s");
	if (nr_down) {
		paint_text(y, 0, 1, STYLE_BAD, "!");
		paint_format(y, x, STYLE_BAD, "%zu down%s (%s%s)", nr_down,
			     has_degraded ? " or degraded" : "", name, nr_down > 1 ? ", ..." : "");
	} else {
		paint_text(y, x, COLS, STYLE_PLAIN, "none down");
	}
	return y + 1;
}

/* ---- the list ---- */

static void draw_tabs(int y, const struct view *v)
{
	const struct query *q = &v->queries[v->list];
	int x = 0;

	for (unsigned i = 0; i < NR_LISTS; i++)
		x = paint_format(y, x, i == v->list ? STYLE_ACCENT : STYLE_FAINT,
				 i == v->list ? "[%u %s]" : " %u %s ", i + 1, lists[i].title);
	if (*q->words || *q->node || *q->user)
		x = paint_format(y, x + 2, STYLE_WARNING, "only %zu", json_array_size(v->rows));
	if (*q->node)
		x = paint_format(y, x, STYLE_WARNING, " on %s", q->node);
	if (*q->user)
		x = paint_format(y, x, STYLE_WARNING, " of %s", q->user);
	if (*q->words)
		paint_format(y, x, STYLE_WARNING, " with \"%s\"", q->words);
}

static void draw_list(int y, int end, struct view *v)
{
	const int nr_rows = (int)json_array_size(v->rows);
	struct layout t;

	v->page_rows = MAX(end - y - 2, 1);
	v->first_row = MIN(v->first_row, MIN(v->cursor, nr_rows - v->page_rows));
	v->first_row = MAX(v->first_row, MAX(0, v->cursor - v->page_rows + 1));
	t = lay_out(v->list, v->rows, v->first_row, v->page_rows);
	draw_tabs(y++, v);
	draw_titles(y++, &t, STYLE_HEADER, &v->queries[v->list]);
	if (json_is_null(json_object_get(v->sample, lists[v->list].field)))
		paint_text(y, 1, COLS, STYLE_WARNING, "Not known: cfs job list says why");
	for (int i = v->first_row; i < nr_rows && y < end; i++)
		draw_row(y++, &t, json_array_get(v->rows, (size_t)i),
			 i == v->cursor ? STYLE_CURSOR : STYLE_PLAIN);
}

/* ---- the bottom of the screen ---- */

static const char *next_line(const char *text)
{
	text += paint_wrap(text, COLS - 2);
	return text + (*text == ' ' || *text == '\n');
}

/* The height of the message with the rule above it. */
static int message_height(const struct view *v)
{
	int height = *v->message != '\0';

	for (const char *p = v->message; *p && height < LINES - 3; p = next_line(p))
		height++;
	return height;
}

static void draw_message(int y, int end, const struct view *v)
{
	for (int x = 0; x < COLS && y < end; x++)
		paint_text(y, x, 1, STYLE_FAINT, paint_symbol("─", "-"));
	for (const char *p = v->message; ++y < end; p = next_line(p)) {
		paint_line(y, STYLE_PLAIN);
		paint_format(y, 1, v->is_error ? STYLE_BAD : STYLE_PLAIN, "%.*s%s",
			     (int)paint_wrap(p, COLS - 2), p,
			     y == end - 1 && *next_line(p) ? " ..." : "");
	}
}

static void draw_action(int y, const struct action *a)
{
	int x, nr_others = 0;

	paint_line(y, STYLE_PLAIN);
	if (a->kind == ACTION_MOVE) {
		x = paint_format(y, 1, STYLE_ACCENT, "Moving %u to %s: %d%% sent; c cancels",
				 a->pid, a->argument, (int)a->percent);
	} else {
		x = paint_format(y, 1, STYLE_ACCENT, "Waiting for the node of %u", a->pid);
	}
	while ((a = a->next))
		nr_others++;
	if (nr_others)
		paint_format(y, x, STYLE_PLAIN, " (and %d more)", nr_others);
}

static void draw_prompt(int y, const struct view *v)
{
	const double pid = field_number(v->subject, "pid");
	const char *name = field_text(v->subject, "name");
	int x;

	if (v->prompt == PROMPT_MOVE)
		x = paint_format(y, 1, STYLE_ACCENT, "Move %.0f (%.20s) to node [best]: ", pid,
				 name);
	else if (v->prompt == PROMPT_SIGNAL)
		x = paint_format(y, 1, STYLE_ACCENT, "Send %.0f (%.20s) signal [TERM]: ", pid,
				 name);
	else
		x = paint_format(y, 1, STYLE_ACCENT,
				 v->prompt == PROMPT_USER ? "User [all]: " : "Filter: ");
	x = paint_text(y, x, COLS, STYLE_PLAIN, v->input);
	move(y, MIN(x, COLS - 1));
}

static void draw_keys(int y, enum list_id list)
{
	static const struct {
		const char *key, *label;
		enum list_id only; /* NR_LISTS: in all lists */
	} keys[] = {
		{ "q", "quit", NR_LISTS },
		{ "?", "help", NR_LISTS },
		{ "Tab", "list", NR_LISTS },
		{ "<>", "sort", NR_LISTS },
		{ "/", "filter", NR_LISTS },
		{ "m", "move", LIST_PROCESSES },
		{ "k", "signal", LIST_PROCESSES },
		{ "Enter", "details", LIST_PROCESSES },
		{ "Enter", "its processes", LIST_NODES },
		{ "Enter", "why", LIST_JOBS },
	};
	int x = 1;

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		if (keys[i].only != NR_LISTS && keys[i].only != list)
			continue;
		x = paint_text(y, x, COLS, STYLE_ACCENT, keys[i].key) + 1;
		x = paint_text(y, x, COLS, STYLE_PLAIN, keys[i].label) + 2;
	}
}

static void draw_help(int y)
{
	static const char *const help[][2] = {
		{ "1 2 3 4 Tab", "list the processes, nodes, filesystems or declared jobs" },
		{ "Up Down", "select a row; also PgUp, PgDn, Home and End" },
		{ "< > Left Right", "sort by the previous or the next column" },
		{ "P M T N", "sort by processor use, memory, time or pid" },
		{ "R", "reverse the order" },
		{ "/", "show only the rows that contain some words" },
		{ "u", "show only the processes of a user" },
		{ "Esc =", "show all rows again" },
		{ "Enter", "show the details of a process, or the processes of a node" },
		{ "m", "move the process and its children to a node, home or best" },
		{ "c", "cancel the move of the process" },
		{ "k", "send a signal to the process" },
		{ "Space", "refresh now" },
		{ "q", "quit; moves go on" },
	};

	for (size_t i = 0; i < ARRAY_LEN(help); i++) {
		paint_text(++y, 2, COLS, STYLE_ACCENT, help[i][0]);
		paint_text(y, 18, COLS, STYLE_PLAIN, help[i][1]);
	}
	paint_text(y + 2, 2, COLS, STYLE_FAINT, "Any key returns to the list. More: man cfs-top");
}

/* ---- the whole ---- */

/* What is drawn later covers the list if the screen is too low for everything. */
static void draw_body(int y, struct view *v)
{
	const int last = LINES - 1, action = last - (v->actions != NULL);
	const int message = action - message_height(v);

	if (v->sample && LINES >= OVERVIEW_MIN_LINES) {
		y = draw_nodes(y, v->sample, v->list == LIST_NODES ? 0 : LINES / 3 - 2);
		y = draw_filesystems(y, v->sample);
		y = draw_jobs(y, v->sample) + 1;
	}
	if (v->sample)
		draw_list(y, message, v);
	else
		paint_text(y + 1, 1, COLS, STYLE_FAINT, "Reading /cluster/proc");
	draw_message(message, action, v);
	if (v->actions)
		draw_action(action, v->actions);
	paint_line(last, STYLE_PLAIN);
	if (v->prompt)
		draw_prompt(last, v);
	else
		draw_keys(last, v->list);
}

void view_draw(struct view *v)
{
	erase();
	if (v->shows_help)
		draw_help(draw_title(v));
	else
		draw_body(draw_title(v), v);
	curs_set(v->prompt != PROMPT_NONE);
	refresh();
}
