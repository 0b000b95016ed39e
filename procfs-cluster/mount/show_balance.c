/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of cluster/ that this node's cfs-migrated makes: loads, fastnode and others. */
#include "procfs-cluster/mount/show.h"

enum { TIMEOUT_MS = 12000 };

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_proc_read_rep *rep = msg;
	struct show *s = ctx;

	show_end(s, status ?: wire_put_bytes(&s->out, rep->data.p, rep->data.len));
}

void show_balance(struct show *s)
{
	s->req.read =
		(struct msg_proc_read_req){ .uid = s->uid, .gid = s->gid, .path = s->entry->name };
	remote_call(s->fs->remote, s->fs->host->node_id, MSG_proc_read, &s->req.read, TIMEOUT_MS,
		    answered, s);
}
