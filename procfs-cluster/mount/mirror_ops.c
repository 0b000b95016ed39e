/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/mirror_ops.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "procfs-cluster/mount/dir.h"
#include "procfs-cluster/stand_in.h"

struct lookup {
	struct show show;
	fuse_req_t req;
};

static void reply_entry(struct procfs *fs, fuse_req_t req, const struct tree_node *node,
			const struct mirror_place *place, const struct fuse_entry_param *e)
{
	int r = mirror_hold(&fs->mirror, node, place);

	if (r < 0)
		fuse_reply_err(req, -r);
	else if (fuse_reply_entry(req, e) < 0)
		mirror_forget(&fs->mirror, e->ino, 1);
}

static void looked_up(void *ctx, int status)
{
	struct lookup *l = ctx;
	struct fuse_entry_param e;
	struct tree_node node;

	if (!status)
		status = mirror_node(&l->show.place, l->show.kind, &node);
	if (status) {
		subtree_reply_err(l->req, status == -ESRCH ? ENOENT : -status);
	} else {
		dir_entry_param(&node, &(struct ident){ 0 }, &e);
		reply_entry(l->show.fs, l->req, &node, &l->show.place, &e);
	}
	show_release(&l->show);
	free(l);
}

/* Without a timeout, the kernel forgets a stand-in as soon as nothing uses it. */
static void lookup_stand_in(struct procfs *fs, fuse_req_t req, const struct mirror_place *place)
{
	struct fuse_entry_param e = { .generation = 1, .attr_timeout = TREE_FIXED_TIMEOUT };
	struct tree_node node;
	struct stand_in s;

	if (stand_in_parse(place->path, &s) < 0 || mirror_node(place, 0, &node) < 0) {
		fuse_reply_err(req, ENOENT);
		return;
	}
	e.ino = tree_ino(&node);
	stand_in_stat(&s, &e.attr);
	reply_entry(fs, req, &node, place, &e);
}

void mirror_op_lookup(struct procfs *fs, fuse_req_t req, const struct mirror_place *dir,
		      const char *name)
{
	struct mirror_place place = *dir;
	struct lookup *l;

	if (mirror_descend(&place, name) < 0) {
		fuse_reply_err(req, ENAMETOOLONG);
		return;
	}
	if (place.scope == MIRROR_STAND_IN) {
		lookup_stand_in(fs, req, &place);
		return;
	}
	l = calloc(1, sizeof(*l));
	if (!l) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	l->req = req;
	l->show.place = place;
	show_init(&l->show, fs, req, looked_up, l);
	l->show.only_kind = true;
	show_place(&l->show);
}

static int stand_in_of(const struct procfs *fs, const struct tree_node *node, struct stand_in *ret)
{
	struct mirror_place place;

	return mirror_place_of(&fs->mirror, node, &place) ?: stand_in_parse(place.path, ret);
}

void mirror_op_getattr(struct procfs *fs, fuse_req_t req, const struct tree_node *node)
{
	struct stand_in s;
	struct stat st;

	if (stand_in_of(fs, node, &s) != 0) {
		fuse_reply_err(req, ESTALE);
		return;
	}
	stand_in_stat(&s, &st);
	fuse_reply_attr(req, &st, TREE_FIXED_TIMEOUT);
}

void mirror_op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t count)
{
	struct procfs *fs = subtree_ctx(req);

	mirror_forget(&fs->mirror, ino, count);
	fuse_reply_none(req);
}

/* lsof asks for the protocol of a socket that is not in its own node's tables. */
void mirror_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct tree_node node;
	struct stand_in s;

	if (strcmp(name, "system.sockprotoname") != 0 || tree_node_of(ino, &node) < 0 ||
	    node.id != TREE_STAND_IN || stand_in_of(subtree_ctx(req), &node, &s) != 0 ||
	    !s.protocol[0])
		fuse_reply_err(req, EOPNOTSUPP);
	else if (!size)
		fuse_reply_xattr(req, strlen(s.protocol) + 1);
	else if (size <= strlen(s.protocol))
		fuse_reply_err(req, ERANGE);
	else
		fuse_reply_buf(req, s.protocol, strlen(s.protocol) + 1);
}
