/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state of the interactive form. keys.c changes it, and draw.c shows it. */
#ifndef CFS_CLI_TOP_VIEW_H
#define CFS_CLI_TOP_VIEW_H

#include "cli/top/action.h"
#include "cli/top/list.h"

enum prompt { PROMPT_NONE, PROMPT_FILTER, PROMPT_USER, PROMPT_MOVE, PROMPT_SIGNAL };

struct view {
	json_t *sample; /* NULL until the first has arrived */
	char warning[256]; /* why the sample is not current */

	enum list_id list;
	struct query queries[NR_LISTS];
	json_t *rows; /* of that list */
	int cursor, first_row, page_rows;
	json_t *followed; /* the key of the row that the user has chosen, or NULL */

	enum prompt prompt;
	char input[LIST_FILTER_LEN];
	json_t *subject; /* the row under the cursor when the prompt opened */

	struct action *actions; /* that are running, the newest first */
	char message[2 * ACTION_RESULT_LEN];
	bool is_error, shows_help, has_quit, wants_sample;
};

/* Selects the rows again, after the sample or a query has changed. */
void view_update(struct view *v);
/* Puts the cursor on ROW, or on the nearest one. It then follows that row when the order changes.
 */
void view_choose(struct view *v, int row);
/* Shows LIST from its top. */
void view_show(struct view *v, enum list_id list);
/* Adds TEXT to the message, which stays until a key removes it. */
void view_say(struct view *v, bool is_error, const char *text);

/* KEY is a result of getch(). */
void view_handle_key(struct view *v, int key);
void view_draw(struct view *v);

#endif
