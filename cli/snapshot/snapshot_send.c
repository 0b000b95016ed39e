/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs snapshot send */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/bar.h"
#include "cli/snapshot/progress.h"
#include "cli/snapshot/snapshot.h"
#include "common/escape.h"
#include "fs/stream/send.h"

static const struct snapshot *find_trusted(const struct link *l, const char *name)
{
	const struct snapshot *s = link_find(l, name);

	if (!s || !(s->flags & SNAPSHOT_IN_DOUBT))
		return s;
	print_error("cfs snapshot: filesystem %s: a repair may have lost a part of %s: take a new "
		    "snapshot, and send it whole\n",
		    l->name, name);
	return NULL;
}

int snapshot_send(struct link *l, const struct snapshot_args *a)
{
	const struct snapshot *s = find_trusted(l, a->names[0]),
			      *base = s && a->since ? find_trusted(l, a->since) : NULL;
	struct stream out = { .file = stdout };
	struct progress p = { .title = "sending", .next = { stream_write, &out } };
	int r;

	if (!s || (a->since && !base))
		return 1;
	if (base && base->id >= s->id) {
		print_error("cfs snapshot: filesystem %s: %s is not older than %s: give an older "
			    "snapshot to --since\n",
			    l->name, base->name, s->name);
		return 1;
	}
	if (isatty(STDOUT_FILENO)) {
		print_error(
			"cfs snapshot: the stream is not for a terminal: pipe it to cfs snapshot "
			"receive, or redirect it to a file\n");
		return 1;
	}
	r = stream_write(&out, &(struct stream_record){ .kind = STREAM_begin,
							.guid = s->guid,
							.base_guid = base ? base->guid : 0,
							.time_s = s->time_s,
							.name = s->name,
							.base_name = base ? base->name : "" });
	if (!r)
		r = stream_send(&l->calls, base ? base->id : SNAPSHOT_EMPTY, s->id, 0,
				&(struct stream_sink){ progress_put, &p });
	stream_release(&out);
	if (r >= 0 || !ferror(stdout))
		return r < 0 ? link_explain(l, s->name, r) : 0;
	bar_clear();
	print_error("cfs snapshot: cannot write the stream: %s\n", strerror(-r));
	clearerr(stdout);
	return 1;
}
