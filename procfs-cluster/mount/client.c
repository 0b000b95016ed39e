/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The subtree's operations on names. Inode numbers say everything (tree.h), so only the files of mirror.h have an inode
 * table. Names and attributes of a process are valid for a second, fixed ones for long.
 */
#include "procfs-cluster/mount/client.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/config/config_service.h"
#include "cluster/config/config_spread.h"
#include "cluster/local/cpid.h"
#include "procfs-cluster/mount/descriptor.h"
#include "procfs-cluster/mount/dir.h"
#include "procfs-cluster/mount/events_file.h"
#include "procfs-cluster/mount/file.h"
#include "procfs-cluster/mount/follow.h"
#include "procfs-cluster/mount/mirror_ops.h"
#include "procfs-cluster/mount/show.h"

#define IDENT_AGE_MS 1000u
#define LOCAL_TIMEOUT_MS 5000u

/* ---- attributes ---- */

static void reply_entry(fuse_req_t req, const struct tree_node *node, const struct ident *id)
{
	struct fuse_entry_param e;

	dir_entry_param(node, id, &e);
	fuse_reply_entry(req, &e);
}

/* A name that is not there; FOREVER when it never will be. */
static void reply_no_entry(fuse_req_t req, bool forever)
{
	struct fuse_entry_param e = { .entry_timeout = TREE_FIXED_TIMEOUT };

	if (forever)
		fuse_reply_entry(req, &e);
	else
		fuse_reply_err(req, ENOENT);
}

/* ---- lookup, getattr ---- */

struct ask {
	struct procfs *fs;
	fuse_req_t req;
	struct tree_node node;
	bool for_attr;
	uint32_t on_node; /* of a TREE_NODE_PID */
	struct msg_proc_local_req local;
};

static void reply_ident(struct ask *a, int status, const struct ident *id)
{
	struct fuse_entry_param e;

	if (!status && tree_is_process(a->node.id) && dir_hides(a->fs, fuse_req_ctx(a->req), id))
		status = -ESRCH;
	if (status) {
		subtree_reply_err(a->req, status == -ESRCH ? ENOENT : -status);
	} else if (a->node.id == TREE_FD_LINK) {
		descriptor_answer(a->fs, a->req, &a->node, id, a->for_attr);
	} else if (a->for_attr) {
		dir_entry_param(&a->node, id, &e);
		fuse_reply_attr(a->req, &e.attr, e.attr_timeout);
	} else {
		reply_entry(a->req, &a->node, id);
	}
	free(a);
}

static void ask_located(void *ctx, int status, const struct ident *id)
{
	reply_ident(ctx, status, id);
}

/* Answers with the attributes of NODE, whose owner has to be found out when it belongs to a process. */
static void answer_node(struct procfs *fs, fuse_req_t req, const struct tree_node *node, bool for_attr)
{
	const struct snapshot_proc *p = NULL;
	struct ident nobody = { 0 };
	struct ask *a = calloc(1, sizeof(*a));

	if (!a) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	*a = (struct ask){ .fs = fs, .req = req, .node = *node, .for_attr = for_attr };
	if (!tree_is_process(node->id)) {
		reply_ident(a, 0, &nobody);
		return;
	}
	p = scans_find(fs->scans, (uint32_t)fuse_req_ctx(req)->pid, node->cpid);
	if (p)
		reply_ident(a, 0, &p->id);
	else
		locate(fs->locator, node->cpid, IDENT_AGE_MS, ask_located, a);
}

static void plain_resolved(void *ctx, int status, const void *rep)
{
	const struct msg_proc_local_rep *r = rep;
	struct ask *a = ctx;

	if (status) {
		reply_ident(a, status, NULL);
		return;
	}
	a->node.cpid = r->cpid;
	answer_node(a->fs, a->req, &a->node, false);
	free(a);
}

/* A plain pid means what it means to the reader, on the reader's node. */
static void lookup_plain(struct procfs *fs, fuse_req_t req, uint32_t pid)
{
	struct ask *a = pid ? calloc(1, sizeof(*a)) : NULL;

	if (!a) {
		fuse_reply_err(req, pid ? ENOMEM : ENOENT);
		return;
	}
	*a = (struct ask){ .fs = fs, .req = req, .node = { .id = TREE_PID, .plain = true, .number = pid } };
	a->local = (struct msg_proc_local_req){ .pid = pid, .caller = (uint32_t)fuse_req_ctx(req)->pid };
	remote_call(fs->remote, fs->host->node_id, MSG_proc_local, &a->local, LOCAL_TIMEOUT_MS, plain_resolved, a);
}

static void found_on_node(void *ctx, int status, const struct ident *id)
{
	struct ask *a = ctx;

	reply_ident(a, !status && id->node != a->on_node ? -ESRCH : status, id);
}

/* Below nodes/NAME, a plain pid is one of that node. */
static void lookup_on_node(struct procfs *fs, fuse_req_t req, uint32_t node, uint32_t pid)
{
	uint32_t cpid = cpid_is_cluster(fs->host->pid_bits, pid) ? pid : cpid_make(fs->host->pid_bits, node, pid);
	const struct snapshot_proc *p = scans_find(fs->scans, (uint32_t)fuse_req_ctx(req)->pid, cpid);
	struct ask *a = calloc(1, sizeof(*a));

	if (!a) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	*a = (struct ask){ .fs = fs, .req = req, .node = { .id = TREE_NODE_PID, .cpid = cpid }, .on_node = node };
	if (p)
		found_on_node(a, 0, &p->id);
	else
		locate(fs->locator, cpid, IDENT_AGE_MS, found_on_node, a);
}

static void lookup_number(struct procfs *fs, fuse_req_t req, const struct tree_node *parent, const struct tree_entry *e,
			  uint32_t number)
{
	struct tree_node node = { .id = e->id, .plain = parent->plain, .cpid = parent->cpid };

	if (e->id == TREE_NODE_PID) {
		lookup_on_node(fs, req, parent->cpid, number);
	} else if (e->id == TREE_PID && number == 1 && scans_wants_root(fs->scans, (uint32_t)fuse_req_ctx(req)->pid)) {
		answer_node(fs, req, &(struct tree_node){ .id = TREE_TOP }, false);
	} else if (e->id == TREE_PID && !cpid_is_cluster(fs->host->pid_bits, number)) {
		lookup_plain(fs, req, number);
	} else if (e->id == TREE_PID) {
		node.cpid = number;
		answer_node(fs, req, &node, false);
	} else {
		node.number = e->id == TREE_TID ? cpid_pid(fs->host->pid_bits, number) : number;
		if (node.number > TREE_NUMBER_MAX)
			fuse_reply_err(req, ENOENT);
		else if (e->id == TREE_KERNEL_PID || e->id == TREE_FD_LINK)
			answer_node(fs, req, &node, false);
		else
			dir_lookup_below(fs, req, &node);
	}
}

/* Of the configuration. */
static void lookup_named(struct procfs *fs, fuse_req_t req, enum tree_id id, const char *name)
{
	const struct config *c = fs->host->config(fs->host->ctx);
	const struct config_node *n = id == TREE_NODE ? config_node_by_name(c, name) : NULL;
	const struct config_fs *f = id == TREE_FS ? config_visible_fs(c, name) : NULL;
	const struct config_service *s = id == TREE_SERVICE ? config_service_by_name(c, name) : NULL;
	struct tree_node node = { .id = id, .cpid = n ? n->id : f ? f->id : s ? s->id : 0 };

	if (node.cpid)
		answer_node(fs, req, &node, false);
	else
		fuse_reply_err(req, ENOENT);
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent_ino, const char *name)
{
	struct procfs *fs = subtree_ctx(req);
	struct tree_node parent, node;
	const struct tree_entry *e, *many;
	struct mirror_place place;
	uint32_t number;
	int r;

	if (tree_node_of(parent_ino, &parent) < 0) {
		fuse_reply_err(req, ESTALE);
		return;
	}
	e = tree_child(parent.id, name);
	many = e ? NULL : tree_child_of_many(parent.id);
	if (e) {
		node = (struct tree_node){ e->id, parent.plain, parent.cpid, parent.number };
		answer_node(fs, req, &node, false);
	} else if (many && *many->name == '#' && !tree_number(name, &number)) {
		lookup_number(fs, req, &parent, many, number);
	} else if (!(r = mirror_place_of(&fs->mirror, &parent, &place))) {
		mirror_op_lookup(fs, req, &place, name);
	} else if (r != -ENOENT) {
		fuse_reply_err(req, -r);
	} else if (!many || *many->name == '#') {
		reply_no_entry(req, true);
	} else {
		lookup_named(fs, req, many->id, name);
	}
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct tree_node node;

	(void)fi;
	if (tree_node_of(ino, &node) < 0)
		fuse_reply_err(req, ESTALE);
	else if (node.id == TREE_STAND_IN)
		mirror_op_getattr(subtree_ctx(req), req, &node);
	else
		answer_node(subtree_ctx(req), req, &node, true);
}

/* Opening a control file with > truncates it, which changes nothing. */
static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set, struct fuse_file_info *fi)
{
	struct tree_node node;

	(void)attr;
	(void)fi;
	if (tree_node_of(ino, &node) < 0)
		fuse_reply_err(req, ESTALE);
	else if (to_set & (FUSE_SET_ATTR_MODE | FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID))
		fuse_reply_err(req, EPERM);
	else if (!(tree_entry(node.id)->mode & 0222))
		fuse_reply_err(req, EACCES);
	else
		answer_node(subtree_ctx(req), req, &node, true);
}

/* ---- the whole ---- */

static void op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct statvfs st = { .f_bsize = 4096, .f_frsize = 4096, .f_namemax = 255 };

	(void)ino;
	fuse_reply_statfs(req, &st);
}

static const struct fuse_lowlevel_ops procfs_ops = {
	.lookup = op_lookup,
	.forget = mirror_op_forget,
	.getattr = op_getattr,
	.getxattr = mirror_op_getxattr,
	.setattr = op_setattr,
	.readlink = file_readlink,
	.open = file_open,
	.read = file_read,
	.write = file_write,
	.release = file_release,
	.opendir = dir_open,
	.readdir = dir_read,
	.readdirplus = dir_readplus,
	.releasedir = dir_release,
	.statfs = op_statfs,
};

int procfs_new(const struct subtree_host *host, struct procfs **ret_fs, struct subtree *ret_subtree)
{
	struct procfs *fs = calloc(1, sizeof(*fs));
	int r;

	if (!fs)
		return -ENOMEM;
	fs->host = host;
	fs->last_fh = uv_hrtime();
	fs->proc_fd = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	r = fs->proc_fd < 0 ? -errno : remote_new(host, &fs->remote);
	if (!r && !(fs->sandboxes = sandboxes_new(host, fs->proc_fd)))
		r = -ENOMEM;
	if (!r)
		r = file_openings_new(fs);
	if (!r)
		r = events_file_new(fs);
	if (!r)
		r = nodes_new(host, fs->remote, &fs->nodes);
	if (!r)
		r = locator_new(host, fs->remote, fs->nodes, &fs->locator);
	if (!r)
		r = scans_new(host, fs->remote, fs->nodes, fs->proc_fd, &fs->scans);
	if (r < 0) {
		procfs_free(fs);
		return r;
	}
	fs->sums = (struct summary_cache){ remote_host(fs->remote), host->node_id };
	fs->rows = (struct summary_cache){ remote_host(fs->remote), host->node_id, .with_rows = true };
	*ret_subtree = (struct subtree){ .ops = procfs_ops, .ctx = fs };
	events_file_attach(fs->events, &ret_subtree->ops);
	*ret_fs = fs;
	return 0;
}

void procfs_free(struct procfs *fs)
{
	if (!fs)
		return;
	file_openings_free(fs->openings);
	follow_release(fs);
	remote_free(fs->remote);
	events_file_free(fs->events);
	scans_free(fs->scans);
	locator_free(fs->locator);
	nodes_free(fs->nodes);
	summary_cache_release(&fs->sums);
	summary_cache_release(&fs->rows);
	failures_release(&fs->failures);
	mirror_release(&fs->mirror);
	sandboxes_free(fs->sandboxes);
	if (fs->proc_fd >= 0)
		close(fs->proc_fd);
	free(fs);
}
