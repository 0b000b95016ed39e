/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files that a large cluster makes from the leader's summary. */
#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "procfs-cluster/files.h"
#include "procfs-cluster/mount/show.h"
#include "wire/text.h"

static void put_sums(void *ctx, const struct summary *summary)
{
	struct show *s = ctx;

	show_end(s, summary ? summary_show(summary, s->entry->arg, &s->out) : -EHOSTUNREACH);
}

void show_sums(struct show *s)
{
	struct summary_cache *cache = s->entry->arg == NODE_FILE_stat ? &s->fs->rows : &s->fs->sums;

	summary_cache_get(cache, SUMMARY_FRESH_MS, put_sums, s);
}

static void put_figures(const uint64_t *v, struct wire_writer *out)
{
	const uint64_t kib = v[FIGURE_MEMORY_KIB];

	text_printf(out, "%" PRIu64 " %.1f %.2f ", v[FIGURE_CPUS],
		    (double)v[FIGURE_BUSY_PERMILLE] / 10,
		    (double)v[FIGURE_LOADS] / 100 / (double)v[FIGURE_CPUS]);
	text_printf(out, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", kib << 10,
		    (kib - MIN(kib, v[FIGURE_AVAILABLE_KIB])) << 10,
		    figures_busy_ticks(&v[FIGURE_TICKS]), figures_total_ticks(&v[FIGURE_TICKS]));
}

static void put_rows(void *ctx, const struct summary *summary)
{
	struct show *s = ctx;
	const struct config *c = s->fs->host->config(s->fs->host->ctx);

	for (size_t i = 0; summary && i < c->nr_nodes; i++) {
		const struct summary_row *row = summary_find(summary, c->nodes[i].id);

		text_printf(&s->out, "%s %d ", c->nodes[i].name, c->nodes[i].use == NODE_DRAINED);
		if (row && nodes_is_running(s->fs->nodes, row->id))
			put_figures(row->v, &s->out);
		else
			text_printf(&s->out, "- - - - - - -\n");
	}
	show_end(s, summary ? 0 : -EHOSTUNREACH);
}

void show_summary(struct show *s)
{
	text_printf(&s->out, "node drained cpus cpu_percent load memory_bytes memory_used_bytes "
			     "busy_ticks total_ticks\n");
	if (nodes_are_many(s->fs->nodes))
		summary_cache_get(&s->fs->rows, SUMMARY_FRESH_MS, put_rows, s);
	else
		show_end(s, 0);
}
