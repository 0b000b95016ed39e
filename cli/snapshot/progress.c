/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/progress.h"

#include <uv.h>

#include "cli/lib/bar.h"
#include "cli/lib/units.h"

int progress_put(void *progress, const struct stream_record *rec)
{
	struct progress *p = progress;
	char line[BAR_LINE_MAX], count[UNITS_LEN], size[UNITS_LEN];

	p->nr_inodes += rec->kind == STREAM_attrs || rec->kind == STREAM_remove;
	p->nr_bytes += rec->kind == STREAM_share ? rec->len : rec->data.len;
	if (rec->kind == STREAM_end) {
		bar_clear();
	} else if (uv_hrtime() >= p->shown_ns + (uint64_t)BAR_INTERVAL_MS * 1000000) {
		p->shown_ns = uv_hrtime();
		snprintf(line, sizeof(line), "%s: %s files, %s", p->title,
			 units_count(p->nr_inodes, count), units_size(p->nr_bytes, size));
		bar_show_line(line);
	}
	return p->next.put(p->next.ctx, rec);
}
