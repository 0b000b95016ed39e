/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files `error` and cluster/errors. A user reads only about that user's own writes. */
#include "procfs-cluster/mount/show.h"
#include "wire/text.h"

void show_error(struct show *s)
{
	const struct failure *f;
	size_t cursor = 0;

	while ((f = failures_next(&s->fs->failures, s->uid, time(NULL), &cursor)))
		if (failure_is_beside(f, s->node.id, s->node.cpid))
			text_printf(&s->out, "%s: %s\n", tree_entry(f->file)->name, f->reason);
	show_end(s, 0);
}

void show_errors(struct show *s)
{
	const struct config *c = s->fs->host->config(s->fs->host->ctx);
	const struct failure *f;
	size_t cursor = 0;

	while ((f = failures_next(&s->fs->failures, s->uid, time(NULL), &cursor))) {
		const struct config_fs *fs = config_fs_by_id(c, f->object);

		if (tree_is_process(f->file))
			text_printf(&s->out, "%lld %u/", (long long)f->time, f->object);
		else if (fs)
			text_printf(&s->out, "%lld cluster/cfs/%s/", (long long)f->time, fs->name);
		else
			continue;
		text_printf(&s->out, "%s %s\n", tree_entry(f->file)->name, f->reason);
	}
	show_end(s, 0);
}
