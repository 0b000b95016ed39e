/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fetches a file of combine.h from all nodes. The mount reads that of its own node itself. */
#include <errno.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "procfs-cluster/combine/combine.h"
#include "procfs-cluster/mount/show.h"
#include "procfs-cluster/procdir.h"

enum { FILE_MAX = 8 << 20 };

struct fetch {
	struct show *show;
	const struct combine_file *file;
	unsigned pending; /* calls, and one for the start */
	size_t nr;
	struct answer {
		struct fetch *fetch;
		uint32_t node;
		int status;
		char name[16]; /* of a node that has just been removed */
		struct wire_writer text;
	} answers[];
};

static int combine(struct fetch *f)
{
	_cleanup_free_ struct combine_part *parts = calloc(f->nr + 1, sizeof(*parts));
	struct procfs *fs = f->show->fs;
	struct combine_input in = { .parts = parts };

	if (!parts)
		return -ENOMEM;
	for (struct answer *a = f->answers; a < f->answers + f->nr; a++) {
		struct combine_part *p = &parts[in.nr];
		bool is_own = a->node == fs->host->node_id;

		if (is_own && a->status)
			return a->status;
		*p = (struct combine_part){ .node = a->node,
					    .name = show_node_name(fs, a->node, a->name),
					    .text = text_of(a->text.buf, a->text.len) };
		if (is_own)
			in.own = p;
		if (f->file->per_cpu)
			nodes_file(fs->nodes, a->node, NODE_FILE_stat, &p->stat);
		in.nr += !a->status || p->stat.p;
	}
	if (!in.own)
		return -ENOENT;
	if (in.nr == 1)
		return wire_put_bytes(&f->show->out, in.own->text.p, text_len(in.own->text));
	f->file->combine(&in, &f->show->out);
	return 0;
}

static void fetch_unref(struct fetch *f)
{
	struct show *s = f->show;
	int r;

	if (--f->pending)
		return;
	r = combine(f);
	for (size_t i = 0; i < f->nr; i++)
		wire_writer_release(&f->answers[i].text);
	free(f);
	show_end(s, r);
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_proc_path_rep *rep = msg;
	struct answer *a = ctx;

	nodes_heard_in_listing(a->fetch->show->fs->nodes, a->node, status);
	a->status = status ?: wire_put_bytes(&a->text, rep->data.p, rep->data.len);
	fetch_unref(a->fetch);
}

static void ask(struct fetch *f, uint32_t node)
{
	struct answer *a = &f->answers[f->nr++];
	struct show *s = f->show;

	*a = (struct answer){ .fetch = f, .node = node };
	wire_writer_init(&a->text);
	if (node == s->fs->host->node_id) {
		a->status = procdir_read_for(s->fs->proc_fd, s->place.path, s->uid, FILE_MAX,
					     &a->text);
		return;
	}
	f->pending++;
	remote_gather(s->fs->remote, node, MSG_proc_path, &s->req.path, NODES_TIMEOUT_MS, answered,
		      a);
}

static void ask_all(void *ctx)
{
	struct show *s = ctx;
	const struct subtree_host *host = s->fs->host;
	size_t max = host->config(host->ctx)->nr_nodes + 1;
	struct fetch *f = malloc(sizeof(*f) + max * sizeof(f->answers[0]));
	bool has_own = false;

	if (!f) {
		show_end(s, -ENOMEM);
		return;
	}
	*f = (struct fetch){ .show = s, .file = combine_of(s->place.path), .pending = 1 };
	s->req.path = (struct msg_proc_path_req){
		.uid = s->uid, .gid = s->gid, .with_contents = 1, .path = s->place.path
	};
	for (uint32_t id = nodes_next(s->fs->nodes, 0); id; id = nodes_next(s->fs->nodes, id)) {
		has_own |= id == host->node_id;
		ask(f, id);
	}
	if (!has_own)
		ask(f, host->node_id);
	fetch_unref(f);
}

void show_combined(struct show *s)
{
	if (combine_of(s->place.path)->per_cpu)
		nodes_fetch(s->fs->nodes, 1u << NODE_FILE_stat, 0, ask_all, s);
	else
		ask_all(s);
}
