/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What each key does. The help screen in draw.c and cfs-top(1) list the keys. */
#include <curses.h>
#include <limits.h>
#include <string.h>
#include <sys/ttydefaults.h>
#include <utlist.h>

#include "cli/lib/json.h"
#include "cli/top/view.h"
#include "common/escape.h"

enum { ESCAPE = 27, DELETE = 127 };

static json_t *current_row(const struct view *v)
{
	return json_array_get(v->rows, (size_t)v->cursor);
}

static void start(struct view *v, enum action_kind kind, const json_t *process,
		  const char *argument)
{
	struct action *a;
	int r = action_start(kind, (uint32_t)field_number(process, "pid"), argument, &a);
	char text[128];

	if (r < 0) {
		format_line(text, sizeof(text), "Cannot start a thread: %s", strerror(-r));
		view_say(v, true, text);
		return;
	}
	LL_PREPEND(v->actions, a);
}

/* Makes the process under the cursor the subject. False if there is none. */
static bool choose_process(struct view *v)
{
	if (v->list != LIST_PROCESSES || !current_row(v)) {
		view_say(v, true, "Select a process first; the key 1 shows the processes");
		return false;
	}
	view_choose(v, v->cursor);
	json_decref(v->subject);
	v->subject = json_incref(current_row(v));
	return true;
}

/* ---- prompts ---- */

static void open_prompt(struct view *v, enum prompt prompt, const char *text)
{
	v->prompt = prompt;
	memmove(v->input, text, strlen(text) + 1);
}

static void accept_prompt(struct view *v)
{
	if (v->prompt == PROMPT_MOVE) {
		start(v, ACTION_MOVE, v->subject, *v->input ? v->input : "best");
	} else if (v->prompt == PROMPT_SIGNAL) {
		start(v, ACTION_SIGNAL, v->subject, *v->input ? v->input : "TERM");
	} else if (v->prompt == PROMPT_USER) {
		memcpy(v->queries[LIST_PROCESSES].user, v->input, sizeof(v->input));
		view_show(v, LIST_PROCESSES);
	}
}

static void edit_input(struct view *v, int key)
{
	size_t len = strlen(v->input);

	if (key == ESCAPE || key == CTRL('u')) {
		len = 0;
	} else if (key == KEY_BACKSPACE || key == DELETE || key == '\b') {
		/* With the continuation bytes of UTF-8. */
		while (len && (v->input[--len] & 0xc0) == 0x80)
			continue;
	} else if (key >= ' ' && key <= UCHAR_MAX && len + 1 < sizeof(v->input)) {
		v->input[len++] = (char)key;
	}
	v->input[len] = '\0';
}

static void handle_prompt_key(struct view *v, int key)
{
	edit_input(v, key);
	if (v->prompt == PROMPT_FILTER) {
		memcpy(v->queries[v->list].words, v->input, sizeof(v->input));
		view_show(v, v->list);
	}
	if (key == '\n')
		accept_prompt(v);
	if (key == '\n' || key == ESCAPE)
		v->prompt = PROMPT_NONE;
}

/* ---- lists: each handler returns whether it knows the key ---- */

static bool handle_motion(struct view *v, int key)
{
	if (key == KEY_UP || key == KEY_DOWN)
		view_choose(v, v->cursor + (key == KEY_UP ? -1 : 1));
	else if (key == KEY_PPAGE || key == KEY_NPAGE)
		view_choose(v, v->cursor + (key == KEY_PPAGE ? -v->page_rows : v->page_rows));
	else if (key == KEY_HOME)
		view_show(v, v->list);
	else if (key == KEY_END)
		view_choose(v, INT_MAX);
	else if (key == '\t' || key == KEY_BTAB)
		view_show(v, (v->list + (key == '\t' ? 1 : NR_LISTS - 1)) % NR_LISTS);
	else if (key >= '1' && key < '1' + NR_LISTS)
		view_show(v, (enum list_id)(key - '1'));
	else
		return false;
	return true;
}

static void sort_by(struct query *q, int column)
{
	if (column < 0)
		return;
	q->sort = column % lists[q->list].nr_columns;
	q->is_reversed = false;
}

static bool handle_query(struct view *v, int key)
{
	struct query *q = &v->queries[v->list];

	if (key == '>' || key == KEY_RIGHT)
		sort_by(q, q->sort + 1);
	else if (key == '<' || key == KEY_LEFT)
		sort_by(q, q->sort + lists[q->list].nr_columns - 1);
	else if (key == 'P' || key == 'M')
		sort_by(q, list_find_column(q->list, key == 'P' ? "cpu" : "mem"));
	else if (key == 'T' || key == 'N')
		sort_by(q, list_find_column(q->list, key == 'T' ? "time" : "pid"));
	else if (key == 'R')
		q->is_reversed = !q->is_reversed;
	else if (key == '/')
		open_prompt(v, PROMPT_FILTER, q->words);
	else if (key == 'u')
		open_prompt(v, PROMPT_USER, "");
	else if (key == ESCAPE || key == '=')
		*q->words = *q->node = *q->user = '\0';
	else
		return false;
	view_show(v, v->list);
	return true;
}

static void open_row(struct view *v)
{
	const json_t *row = current_row(v);
	char text[400];

	if (row && v->list == LIST_NODES) {
		format_line(v->queries[LIST_PROCESSES].node, LIST_FILTER_LEN, "%s",
			    field_text(row, "name"));
		view_show(v, LIST_PROCESSES);
	} else if (row && v->list == LIST_JOBS) {
		format_line(text, sizeof(text), "%s: %s", field_text(row, "name"),
			    field_text(row, *field_text(row, "reason") ? "reason" : "state"));
		view_say(v, list_has_problem(row), text);
	} else if (v->list == LIST_PROCESSES && choose_process(v)) {
		format_line(text, sizeof(text), "%.0f: %s", field_number(row, "pid"),
			    field_text(row, "command"));
		view_say(v, false, text);
		start(v, ACTION_DETAILS, row, "");
	}
}

static void handle_command(struct view *v, int key)
{
	if (key == 'q' || key == KEY_F(10))
		v->has_quit = true;
	else if (key == '?' || key == 'h' || key == KEY_F(1))
		v->shows_help = true;
	else if (key == ' ')
		v->wants_sample = true;
	else if (key == '\n')
		open_row(v);
	else if ((key == 'm' || key == 'k') && choose_process(v))
		open_prompt(v, key == 'm' ? PROMPT_MOVE : PROMPT_SIGNAL, "");
	else if (key == 'c' && choose_process(v))
		start(v, ACTION_CANCEL, v->subject, "");
}

void view_handle_key(struct view *v, int key)
{
	if (key == KEY_ENTER)
		key = '\n';
	if (key == KEY_RESIZE || key == CTRL('l')) {
		clearok(curscr, true);
	} else if (v->shows_help) {
		v->shows_help = false;
	} else if (v->prompt) {
		handle_prompt_key(v, key);
	} else if (key == ESCAPE && *v->message) {
		*v->message = '\0';
	} else if (handle_motion(v, key)) {
		/* A refusal that arrives while the user scrolls must not vanish unread. */
		if (!v->is_error)
			*v->message = '\0';
	} else {
		*v->message = '\0';
		if (!handle_query(v, key))
			handle_command(v, key);
	}
}
