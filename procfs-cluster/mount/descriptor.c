/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/descriptor.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "procfs-cluster/mount/dir.h"

enum { TIMEOUT_MS = 5000 };

struct question {
	struct procfs *fs;
	fuse_req_t req;
	struct tree_node node;
	struct ident id;
	bool for_attr;
	struct msg_proc_link_req msg;
	char path[16];
};

/* After most errors, such as that of an older node, the listing of fd/ says what there is. */
static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_proc_link_rep *rep = msg;
	struct question *q = ctx;
	struct fuse_entry_param e;

	nodes_heard(q->fs->nodes, q->id.node, status);
	dir_entry_param(&q->node, &q->id, &e);
	e.attr_timeout = TREE_PROCESS_TIMEOUT;
	if (!status)
		e.attr.st_mode = S_IFLNK | (rep->mode & ACCESSPERMS);
	if (status == -ENOENT || status == -ECANCELED)
		fuse_reply_err(q->req, -status);
	else if (q->for_attr)
		fuse_reply_attr(q->req, &e.attr, e.attr_timeout);
	else if (status)
		dir_lookup_below(q->fs, q->req, &q->node);
	else
		fuse_reply_entry(q->req, &e);
	free(q);
}

void descriptor_answer(struct procfs *fs, fuse_req_t req, const struct tree_node *node,
		       const struct ident *id, bool for_attr)
{
	uint32_t timeout_ms = nodes_patience(fs->nodes, id->node, TIMEOUT_MS);
	struct question *q = timeout_ms ? malloc(sizeof(*q)) : NULL;
	const struct fuse_ctx *who = fuse_req_ctx(req);

	if (!q) {
		fuse_reply_err(req, timeout_ms ? ENOMEM : EHOSTUNREACH);
		return;
	}
	*q = (struct question){
		.fs = fs, .req = req, .node = *node, .id = *id, .for_attr = for_attr
	};
	snprintf(q->path, sizeof(q->path), "fd/%u", node->number);
	q->msg = (struct msg_proc_link_req){ node->cpid, who->uid, who->gid, q->path };
	if (sandbox_reach(fs->sandboxes, who, node->cpid) != REACH_ALL)
		q->msg.uid = q->msg.gid = SANDBOX_ID;
	remote_call(fs->remote, id->node, MSG_proc_link, &q->msg, timeout_ms, answered, q);
}
