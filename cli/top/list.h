/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The lists of a sample: their columns, order and filter. Pure. */
#ifndef CFS_CLI_TOP_LIST_H
#define CFS_CLI_TOP_LIST_H

#include <stdbool.h>

#include "common/encoding/json.h"

enum list_id { LIST_PROCESSES, LIST_NODES, LIST_FILESYSTEMS, LIST_JOBS, NR_LISTS };
enum { LIST_COLUMNS_MAX = 10, LIST_CELL_LEN = 32, LIST_FILTER_LEN = 128 };

enum cell_kind {
	CELL_TEXT,
	CELL_ID,
	/* These sort with the largest first: */
	CELL_INTEGER,
	CELL_LOAD,
	CELL_PERCENT,
	CELL_BAR,
	CELL_SIZE,
	CELL_TIME,
};

struct column {
	const char *title, *field;
	enum cell_kind kind;
	int min_width;
};

struct list {
	const char *title, *field;
	const char *key; /* the field that identifies a row */
	const struct column *column;
	int nr_columns;
};

extern const struct list lists[NR_LISTS];

/* Which rows to show, and in which order. An empty string allows all rows. */
struct query {
	enum list_id list;
	int sort; /* a column */
	bool is_reversed;
	char words[LIST_FILTER_LEN]; /* each must occur in a text column or in the pid */
	char node[LIST_FILTER_LEN];
	char user[LIST_FILTER_LEN]; /* a name or a uid */
	bool wants_all; /* of a large cluster too */
};

/* The column with TITLE, in any letter case and with or without its "%"; or -1. */
int list_find_column(enum list_id list, const char *title);
/* A new array of the rows of SAMPLE that Q selects. Rows with a problem always come first. */
json_t *list_select(const json_t *sample, const struct query *q);
bool list_is_descending(const struct query *q);
bool list_has_problem(const json_t *row);
/* The totals of SAMPLE as a new row for the list of nodes. */
json_t *list_total_row(const json_t *sample);

/* The text of a cell, which is in BUF or in ROW. */
const char *list_cell(const json_t *row, const struct column *c, char buf[LIST_CELL_LEN]);
/* The width that C needs for up to NR of ROWS, from FIRST on. */
int list_column_width(const json_t *rows, size_t first, size_t nr, const struct column *c);

#endif
