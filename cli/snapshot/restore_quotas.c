/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/restore_quotas.h"

#include <stdio.h>

#include "cli/lib/units.h"
#include "common/escape.h"
#include "fs/stream/tree_quotas.h"

static void print_limits(const struct wire_quota *q)
{
	const struct {
		const char *kind;
		uint64_t value;
		bool is_files;
	} limits[] = { { "", q->hard_blocks, false },
		       { "soft ", q->soft_blocks, false },
		       { "", q->hard_inodes, true },
		       { "soft ", q->soft_inodes, true } };
	const char *separator = ": ";
	char text[UNITS_LEN];

	for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
		if (!limits[i].value || limits[i].value == QUOTA_UNLIMITED)
			continue;
		printf("%s%s", separator, limits[i].kind);
		if (limits[i].is_files)
			printf("%s files", units_count(limits[i].value, text));
		else
			fputs(units_size(limits[i].value * QUOTA_BLOCK, text), stdout);
		separator = ", ";
	}
	putchar('\n');
}

static void report(void *ctx, enum tree_outcome outcome, const struct wire_quota *q)
{
	const char *fs = ctx;

	if (outcome == TREE_UNKNOWN || outcome == TREE_TOO_DEEP) {
		print_error("cfs snapshot: warning: filesystem %s: %s had a tree quota and now has "
			    "none, because %s: set it with cfs quota set --tree\n",
			    fs, q->path,
			    outcome == TREE_UNKNOWN ? "its limits were not recorded" :
						      "its path is too long");
		return;
	}
	printf("%s: the tree quota of %s %s", fs, ESCAPED_PATH(q->path),
	       outcome == TREE_RESTORED ? "is in force again" : "has ended with the directory");
	print_limits(q);
}

int restore_quotas(const struct fs_calls *calls, const char *fs, const struct snapshot *s)
{
	return s ? tree_quotas_restore(calls, s->id, report, (void *)fs) : 0;
}
