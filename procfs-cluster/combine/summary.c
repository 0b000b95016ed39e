/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/combine/summary.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/by_id.h"
#include "procfs-cluster/files.h"
#include "wire/text.h"

enum { NODE_CPUS_MAX = 8192 /* the kernel's limit */, TICKS_SIZE = CPU_COLUMNS * 21 + 1 };

static struct wire_reader reader_of(const struct wire_blob *b)
{
	return (struct wire_reader){ b->p, (const uint8_t *)b->p + b->len };
}

static int get_node(struct wire_reader *r, struct figures *f)
{
	if (figures_get(r, f) < 0 || !f->v[FIGURE_CPUS] || f->v[FIGURE_CPUS] > NODE_CPUS_MAX)
		return -EBADMSG;
	return 0;
}

int summary_add(struct figures *sums, struct wire_writer *rows, uint32_t node, uint64_t age_ms,
		const struct wire_blob *record)
{
	struct wire_reader r = reader_of(record);
	struct figures f;

	if (get_node(&r, &f) < 0)
		return -EBADMSG;
	figures_age(&f, age_ms);
	figures_add(sums, &f);
	wire_put_u32(rows, &node);
	return figures_put(rows, &f, FIGURES_PER_NODE);
}

static int get_row(struct wire_reader *r, struct wire_writer *array)
{
	struct summary_row row = { 0 };
	struct figures f;

	if (wire_get_u32(r, &row.id) < 0 || get_node(r, &f) < 0)
		return -EBADMSG;
	memcpy(row.version, f.version, sizeof(row.version));
	memcpy(row.v, f.v, sizeof(row.v));
	return wire_put_bytes(array, &row, sizeof(row));
}

int summary_decode(const struct msg_proc_summary_rep *rep, struct summary *ret)
{
	struct wire_reader sums = reader_of(&rep->sums), rows = reader_of(&rep->rows);
	struct summary s = { .nr_missing = rep->nr_missing };
	struct wire_writer array = { 0 };
	int r = figures_get(&sums, &s.sums);

	while (!r && rows.p != rows.end)
		r = get_row(&rows, &array);
	s.rows = (struct summary_row *)array.buf;
	s.nr_rows = array.len / sizeof(*s.rows);
	if (r < 0 || (s.nr_rows && !BY_ID_SORT(s.rows, s.nr_rows))) {
		summary_release(&s);
		return r ?: -EBADMSG;
	}
	for (size_t i = 1; i < s.nr_rows; i++)
		s.rows[i].first_cpu = s.rows[i - 1].first_cpu +
				      (uint32_t)s.rows[i - 1].v[FIGURE_CPUS];
	*ret = s;
	return 0;
}

void summary_release(struct summary *s)
{
	free(s->rows);
	*s = (struct summary){ 0 };
}

const struct summary_row *summary_find(const struct summary *s, uint32_t node)
{
	return BY_ID_FIND(s->rows, s->nr_rows, node);
}

static void format_ticks(const uint64_t *v, uint64_t divisor, char ret[TICKS_SIZE])
{
	for (unsigned i = 0; i < CPU_COLUMNS; i++)
		ret += sprintf(ret, " %" PRIu64, v[FIGURE_TICKS + i] / divisor);
}

/* A record has no room for single processors, so each gets the mean of its node. */
static void show_cpus(const struct summary *s, struct wire_writer *out)
{
	char ticks[TICKS_SIZE];

	format_ticks(s->sums.v, 1, ticks);
	text_printf(out, "cpu %s\n", ticks);
	for (size_t i = 0; i < s->nr_rows; i++) {
		const struct summary_row *row = &s->rows[i];

		format_ticks(row->v, row->v[FIGURE_CPUS], ticks);
		for (uint32_t cpu = 0; cpu < row->v[FIGURE_CPUS]; cpu++)
			text_printf(out, "cpu%u%s\n", row->first_cpu + cpu, ticks);
	}
}

int summary_show(const struct summary *s, unsigned file, struct wire_writer *out)
{
	if (file == NODE_FILE_stat)
		show_cpus(s, out);
	return figures_show(&s->sums, file, out);
}
