/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What all show functions share. It calls none of them. */
#include "procfs-cluster/mount/show.h"

#include <stdio.h>

void show_release(struct show *s)
{
	wire_writer_release(&s->out);
}

void show_end(struct show *s, int status)
{
	s->done(s->ctx, status ? status : s->out.err);
}

const char *show_node_name(const struct procfs *fs, uint32_t node, char buf[16])
{
	const struct config *c = fs->host->config(fs->host->ctx);
	const struct config_node *n = c ? config_node_by_id(c, node) : NULL;

	if (n)
		return n->name;
	snprintf(buf, 16, "%u", node);
	return buf;
}
