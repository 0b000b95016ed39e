/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whose rights a show function uses. */
#include "procfs-cluster/mount/show.h"

/* 0: S is about no process. */
static uint32_t process_of(const struct show *s)
{
	struct mirror_place place = s->place;

	if (tree_is_mirrored(s->node.id) && mirror_place_of(&s->fs->mirror, &s->node, &place) < 0)
		return 0;
	if (place.scope == MIRROR_PROCESS)
		return place.id;
	return tree_is_process(s->node.id) ? s->node.cpid : 0;
}

static void confine(struct show *s, const struct fuse_ctx *who)
{
	const uint32_t cpid = process_of(s);
	enum sandbox_reach reach = REACH_ALL;

	if (cpid)
		reach = (tree_is_public(s->node.id) ? sandbox_recent_reach :
						      sandbox_reach)(s->fs->sandboxes, who, cpid);
	if (reach != REACH_ALL)
		s->uid = s->gid = SANDBOX_ID;
	s->is_barred = reach == REACH_NOTHING;
}

void show_init(struct show *s, struct procfs *fs, fuse_req_t req, show_done done, void *ctx)
{
	const struct fuse_ctx *who = fuse_req_ctx(req);

	s->fs = fs;
	s->uid = who->uid;
	s->gid = who->gid;
	s->caller = (uint32_t)who->pid;
	s->done = done;
	s->ctx = ctx;
	wire_writer_init(&s->out);
	confine(s, who);
}
