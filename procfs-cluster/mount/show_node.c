/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files of nodes, of all of them together, and of the reader's own. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/local/cpid.h"
#include "common/cleanup.h"
#include "procfs-cluster/combine/aggregate.h"
#include "procfs-cluster/combine/combine.h"
#include "procfs-cluster/mount/show.h"
#include "procfs-cluster/procdir.h"

#define LOCAL_FILE_MAX (8u << 20)

/* Parts by ascending node id; for version the reader's node comes first. */
static void joined_fetched(void *ctx)
{
	struct show *s = ctx;
	const struct config *c = s->fs->host->config(s->fs->host->ctx);
	_cleanup_free_ struct aggregate_part *parts = calloc(1 + (c ? c->nr_nodes : 0), sizeof(*parts));
	unsigned file = s->entry->arg;
	size_t nr = 0;

	if (!parts) {
		show_end(s, -ENOMEM);
		return;
	}
	if (file == NODE_FILE_version && nodes_file(s->fs->nodes, s->fs->host->node_id, file, &parts[nr].text))
		nr++;
	for (uint32_t id = nodes_next(s->fs->nodes, 0); id; id = nodes_next(s->fs->nodes, id))
		if (nodes_file(s->fs->nodes, id, file, &parts[nr].text))
			nr++;
	show_end(s, nr ? aggregate_of(file)(parts, nr, &s->out) : -EHOSTUNREACH);
}

void show_joined(struct show *s)
{
	if (nodes_are_many(s->fs->nodes) && figures_cover(s->entry->arg))
		show_sums(s);
	else
		nodes_fetch(s->fs->nodes, 1u << s->entry->arg, 0, joined_fetched, s);
}

static void node_fetched(void *ctx)
{
	struct show *s = ctx;
	struct text t;

	if (nodes_file(s->fs->nodes, s->node.cpid, s->entry->arg, &t))
		show_end(s, text_put(&s->out, t.p, text_len(t)));
	else
		show_end(s, -EHOSTUNREACH);
}

void show_node_file(struct show *s)
{
	nodes_fetch(s->fs->nodes, 1u << s->entry->arg, s->node.cpid, node_fetched, s);
}

void show_local(struct show *s)
{
	tree_path(s->node.id, s->place.path, sizeof(s->place.path));
	if (combine_of(s->place.path))
		show_combined(s);
	else
		show_end(s, procdir_read_for(s->fs->proc_fd, s->place.path, s->uid, LOCAL_FILE_MAX, &s->out));
}

void show_link(struct show *s)
{
	if (s->node.id == TREE_NODE_PID)
		text_printf(&s->out, "../../%u", s->node.cpid);
	else if (s->node.id == TREE_NODE_SELF)
		text_printf(&s->out, "%u", cpid_make(s->fs->host->pid_bits, s->node.cpid, 1));
	else if (s->node.id == TREE_KERNEL_PID)
		text_printf(&s->out, "/proc/%u", s->node.number);
	else
		text_printf(&s->out, "%s%s", s->node.id == TREE_KERNEL_SELF ? "/proc/" : "../../", s->entry->name);
	show_end(s, 0);
}

/* A sleeping process without a parent, named after the cluster. */
void show_top(struct show *s)
{
	enum { FIELDS_AFTER_STATE = 49 };
	const char *name = s->fs->host->config(s->fs->host->ctx)->name;

	if (s->node.id == TREE_TOP_CMDLINE) {
		show_end(s, text_put(&s->out, name, strlen(name) + 1));
		return;
	}
	text_printf(&s->out, "1 (%s) S", name);
	for (int i = 0; i < FIELDS_AFTER_STATE; i++)
		text_put(&s->out, " 0", 2);
	show_end(s, text_put(&s->out, "\n", 1));
}

static void put_members(const struct config *c, struct wire_writer *out)
{
	for (size_t i = 0; i < c->nr_nodes; i++)
		text_printf(out, "%u %s %s %s %u\n", c->nodes[i].id, c->nodes[i].name, node_state_name(c->nodes[i].state),
			    c->nodes[i].host, c->nodes[i].port);
}

/* Above every cluster pid there is: programs make their columns as wide as this. */
static uint32_t pid_max(const struct config *c)
{
	uint32_t top = 1;

	for (size_t i = 0; i < c->nr_nodes; i++)
		top = c->nodes[i].id > top ? c->nodes[i].id : top;
	return (top < config_max_node_id(c) ? cpid_make(c->pid_bits, top + 1, 0) : INT32_MAX);
}

static int put_fs(const struct show *s, const struct config *c, struct wire_writer *out)
{
	const struct config_fs *f = config_fs_by_id(c, s->node.cpid);
	char buf[16];

	if (!f)
		return -ENOENT;
	return text_printf(out, "%s\n", f->server ? show_node_name(s->fs, f->server, buf) : "none");
}

static int put_copies(const struct show *s, const struct config *c, struct wire_writer *out)
{
	const struct config_fs *f = config_fs_by_id(c, s->node.cpid);
	char buf[16];

	for (size_t i = 0; f && i < f->nr_members; i++)
		text_printf(out, "%s %s%s\n", show_node_name(s->fs, f->members[i], buf), config_fs_copy_state(c, f, f->members[i]),
			    config_fs_is_leaving(c, f, f->members[i]) ? " leaving" : "");
	return f ? out->err : -ENOENT;
}

void show_text(struct show *s)
{
	const struct config *c = s->fs->host->config(s->fs->host->ctx);
	const struct config_node *n;
	int r = 0;

	switch (s->entry->arg) {
	case SHOW_TEXT_MOUNTS:
		r = text_printf(&s->out, "self/mounts");
		break;
	case SHOW_TEXT_PID_MAX:
		r = text_printf(&s->out, "%u\n", pid_max(c));
		break;
	case SHOW_TEXT_NODE_STATE:
		n = config_node_by_id(c, s->node.cpid);
		r = n ? text_printf(&s->out, "%s\n", node_state_name(n->state)) : -ENOENT;
		break;
	case SHOW_TEXT_CLUSTER_NAME:
		r = text_printf(&s->out, "%s\n", c->name);
		break;
	case SHOW_TEXT_MEMBERS:
		put_members(c, &s->out);
		break;
	case SHOW_TEXT_PID_BITS:
		r = text_printf(&s->out, "%u\n", s->fs->host->pid_bits);
		break;
	case SHOW_TEXT_NODENUM:
		r = text_printf(&s->out, "%u\n", s->fs->host->node_id);
		break;
	case SHOW_TEXT_FS_SERVER:
		r = put_fs(s, c, &s->out);
		break;
	case SHOW_TEXT_FS_COPIES:
		r = put_copies(s, c, &s->out);
		break;
	}
	show_end(s, r);
}

/* ---- filesystems ---- */

enum { STATUS_MS = 1000 };

static void own_node_told(void *ctx, int status, const void *rep_)
{
	const struct msg_fs_stat_rep *rep = rep_;
	struct show *s = ctx;

	show_end(s, status < 0 ? status : text_printf(&s->out, "no answer from its server: %s\n", rep->status));
}

/* The server knows most; without its answer this node says what it knows. */
static void server_told(void *ctx, int status, const void *rep_)
{
	const struct msg_fs_stat_rep *rep = rep_;
	struct show *s = ctx;

	if (status < 0)
		remote_call(s->fs->remote, s->fs->host->node_id, MSG_fs_stat, &s->req.stat, STATUS_MS, own_node_told, s);
	else
		show_end(s, text_printf(&s->out, "%s\n", rep->status));
}

static void stats_told(void *ctx, int status, const void *rep_)
{
	const struct msg_fs_stat_rep *rep = rep_;
	struct show *s = ctx;
	char buf[16];

	if (status < 0 || !rep->usage.files) {
		show_end(s, status == -ENOENT ? status : -EHOSTDOWN);
		return;
	}
	text_printf(&s->out, "bytes %" PRIu64 "\nfiles %" PRIu64 "\nrequests_per_second %" PRIu32 "\n", rep->usage.bytes, rep->usage.files, rep->usage.load);
	text_printf(&s->out, "caller %s\ncaller_percent %u\n", rep->usage.caller ? show_node_name(s->fs, rep->usage.caller, buf) : "none",
		    rep->usage.caller_percent);
	show_end(s, text_printf(&s->out, "disk_used %" PRIu64 "\ndisk_size %" PRIu64 "\nepoch %" PRIu64 "\n", rep->used, rep->size, rep->epoch));
}

static void ask_server(struct show *s, rpc_done done)
{
	const struct config_fs *f = config_fs_by_id(s->fs->host->config(s->fs->host->ctx), s->node.cpid);

	if (!f) {
		show_end(s, -ENOENT);
		return;
	}
	s->req.stat.fs = f->id;
	remote_call(s->fs->remote, f->server ? f->server : s->fs->host->node_id, MSG_fs_stat, &s->req.stat, STATUS_MS, done, s);
}

void show_fs_status(struct show *s)
{
	ask_server(s, server_told);
}

void show_fs_stats(struct show *s)
{
	ask_server(s, stats_told);
}
