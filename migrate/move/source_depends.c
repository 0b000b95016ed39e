/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/source_depends.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/proc.h"
#include "migrate/guest/guest.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/move/transfer.h"

static const char *const stream_names[] = { "standard input", "standard output", "standard error" };

/* ---- files ---- */

struct file_walk {
	struct depends *depends;
	struct plan_devs devs;
};

static int add_file(void *ctx, const struct held *h)
{
	struct file_walk *w = ctx;

	/* An unlinked file travels with the tree. */
	if (h->nlink && plan_is_private(&w->devs, h))
		depends_add(w->depends, "file", DEPENDS_HOME, "%s", h->link);
	return 0;
}

static int is_same_pipe(void *ctx, const struct held *h)
{
	const struct held *pipe = ctx;

	return h->dev == pipe->dev && h->ino == pipe->ino;
}

struct stream_walk {
	const struct plan_conf *conf;
	struct held pipe; /* of cfs-job */
};

static int add_stream(void *ctx, const struct held *h)
{
	struct stream_walk *w = ctx;
	const int stream = (h->flags & O_ACCMODE) == O_RDONLY ? 0 : h->fd == 2 ? 2 : 1;

	if (!is_same_pipe(&w->pipe, h))
		return 0;
	depends_add(w->conf->depends, "pipe", DEPENDS_READER, "%s", stream_names[stream]);
	return 1;
}

/* A shell keeps its streams at other numbers during a redirection, and a child may have the last
 * copy. */
static void add_hidden_streams(const struct plan_conf *conf, const struct tree *tree)
{
	_cleanup_dir_ DIR *fds = opendir(PROC_PATH("%d/fd", conf->relay));
	struct stream_walk w = { .conf = conf };
	struct held std;

	DIR_FOREACH_NUMBER(fds, fd) {
		bool is_found = !held_fd(conf->relay, fd, &w.pipe) || !S_ISFIFO(w.pipe.mode);

		for (int i = 0; i < 3 && !is_found; i++)
			is_found = held_fd(tree->procs[0].pid, i, &std) &&
				   is_same_pipe(&w.pipe, &std);
		for (size_t i = 0; i < tree->nr && !is_found; i++)
			is_found = held_fds(tree->procs[i].pid, add_stream, &w);
	}
}

void source_depends_add_files(const struct plan_conf *conf, const struct tree *tree)
{
	struct file_walk w = { .depends = conf->depends };

	plan_devs_of_tree(tree, conf->cfs_type, false, &w.devs);
	for (size_t i = 0; i < tree->nr; i++)
		held_all(tree->procs[i].pid, add_file, &w);
	if (conf->relay)
		add_hidden_streams(conf, tree);
}

/* ---- what a deputy relays ---- */

static void add_terminal(struct depends *d, uint32_t node)
{
	depends_add(d, "terminal", node, "controlling terminal");
}

/* The tree's root will leave a stub and a deputy on this node. */
static void add_for_new_stub(struct service *svc, const struct source_params *p,
			     const uint64_t pipes[3])
{
	const uint32_t here = svc->conf.node_id;
	struct tree_proc parent;

	if (plan_tty_streams(p->root))
		add_terminal(p->depends, here);
	for (int i = 0; i < 3; i++)
		if (pipes[i])
			depends_add(p->depends, "pipe", here, "%s", stream_names[i]);
	if (tree_proc_read(tree_parent(p->root), &parent) || parent.nspid <= 1)
		return;
	depends_add(p->depends, "parent", here, "process %u",
		    p->guest ? job_cpid(&p->guest->job, svc->conf.pid_bits, here,
					(uint32_t)parent.nspid, (uint32_t)parent.pid) :
			       cpid_make(svc->conf.pid_bits, here, (uint32_t)parent.pid));
}

/* What the job's cfs-job exchanges with a deputy. With cfs run --node, that one is not at the job's
 * home. */
static void add_for_job(struct service *svc, const struct source_params *p, bool is_first)
{
	struct guest *g = p->guest;
	const uint32_t node = g->reader ? rpc_conn_peer(g->reader)->node_id : g->job.home;
	const pid_t first = guest_find_cpid(svc, g->cpid, &g);
	struct held fd;

	if (!p->guest->waited)
		return;
	for (size_t i = 0; i < p->depends->nr; i++)
		if (p->depends->v[i].node == DEPENDS_READER)
			p->depends->v[i].node = node;
	if (first && plan_tty_streams(first) && tree_terminal(first) == tree_terminal(p->root))
		add_terminal(p->depends, node);
	for (int i = 0; i < 3; i++)
		if (held_fd(p->root, i, &fd) && S_ISFIFO(fd.mode) &&
		    held_fds(p->guest->job.root, is_same_pipe, &fd))
			depends_add(p->depends, "pipe", node, "%s", stream_names[i]);
	if (is_first && p->guest->job.parent.cpid)
		depends_add(p->depends, "parent", node, "process %u", p->guest->job.parent.cpid);
	else if (is_first && (!p->guest->goes_on ||
			      (guest_is_of_run(p->guest) && !guest_has_address(p->guest))))
		depends_add(p->depends, "parent", node, "the stub that waits for the job");
}

void source_depends_add(struct service *svc, const struct source_params *p, const struct tree *tree,
			const uint64_t pipes[3])
{
	const bool is_first = p->guest && tree->procs[0].nspid == p->guest->root;

	if (p->guest)
		add_for_job(svc, p, is_first);
	if (!p->guest || (p->dry && !is_first))
		add_for_new_stub(svc, p, pipes);
	transfers_depends(svc, p, tree);
	for (size_t i = 0; i < p->depends->nr; i++)
		if (p->depends->v[i].node == DEPENDS_HOME)
			p->depends->v[i].node = p->guest ? p->guest->job.home : svc->conf.node_id;
}

/* ---- as text ---- */

char *source_depends_format(struct service *svc, const struct depends *d, uint32_t target,
			    bool is_brief)
{
	char *text = NULL;
	size_t len;
	FILE *f = d->err ? NULL : open_memstream(&text, &len);

	if (!f)
		return NULL;
	for (size_t i = 0; i < d->nr; i++) {
		const struct dependency *one = &d->v[i];

		if (one->node == target || one->node == DEPENDS_READER)
			continue;
		if (service_node(svc, one->node))
			fprintf(f, "%s %s", one->kind, service_node_name(svc, one->node));
		else
			fprintf(f, "%s %u", one->kind, one->node);
		if (!is_brief)
			fprintf(f, " %s", one->detail);
		if (!is_brief && one->has_more)
			fputs(" (and more)", f);
		fputc('\n', f);
	}
	if (fclose(f) == 0)
		return text;
	free(text);
	return NULL;
}
