/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Files of processes. From a scan where there is one the reader may go by, else: locate -> read on the node where it
 * runs -> once more from the start when it had just left.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/local/cpid.h"
#include "procfs-cluster/mount/show.h"
#include "procfs-cluster/page_counts.h"
#include "procfs-cluster/rewrite.h"
#include "procfs-cluster/scan.h"

#define READ_TIMEOUT_MS 5000u
/* How old an answer to "where is it?" may be: a wrong one costs one more question. */
#define LOCATE_AGE_MS 1000u

/* ---- stat is shown as the reader may see it ---- */

/* Boot times and the numbers of processors seldom change. */
#define BOOT_AGE_MS 10000u

/* In a large cluster SUMMARY tells when the nodes have booted; otherwise it is NULL. */
static void put_stat(struct show *s, struct text t, const struct summary *summary)
{
	const struct summary_row *row = summary ? summary_find(summary, s->id.node) : NULL;
	struct rewrite_view view = {
		.ticks = row ? (int64_t)(row->v[FIGURE_BTIME] - summary->sums.v[FIGURE_BTIME]) * sysconf(_SC_CLK_TCK) :
			       nodes_ticks(s->fs->nodes, s->id.node),
		.first_cpu = row ? row->first_cpu : nodes_first_cpu(s->fs->nodes, s->id.node),
		.hide = s->hide,
		.is_below_top = cpid_pid(s->fs->host->pid_bits, s->node.cpid) == 1 && scans_wants_root(s->fs->scans, s->caller),
	};
	int r = rewrite_stat_for_reader(t, &view, &s->out);

	show_end(s, r ? r : page_counts_convert(&s->out, PAGE_COUNTS_STAT, PAGE_COUNTS_UNIT, getpagesize()));
}

static void summary_known(void *ctx, const struct summary *summary)
{
	struct show *s = ctx;
	struct wire_writer raw = s->out;

	wire_writer_init(&s->out);
	put_stat(s, text_of(raw.buf, raw.len), summary);
	wire_writer_release(&raw);
}

static void boot_known(void *ctx)
{
	summary_known(ctx, NULL);
}

static bool is_stat(const struct show *s)
{
	return s->node.id == TREE_P_stat || s->node.id == TREE_T_stat;
}

/* As of a container with the node's name: so ps -o lxc, top and htop say where each process is. */
static void put_cgroup(struct show *s, struct text t)
{
	char buf[16];
	const char *node = show_node_name(s->fs, s->id.node, buf);
	struct text line;

	while (text_line(&t, &line)) {
		const char *path = memchr(line.p, '/', text_len(line));

		if (!path)
			path = line.end;
		text_printf(&s->out, "%.*s/lxc/%s%.*s\n", (int)(path - line.p), line.p, node, line.end - path == 1 ? 0 : (int)(line.end - path),
			    path);
	}
	show_end(s, 0);
}

static void put_by_cpid(struct show *s, struct text t)
{
	if (s->node.id == TREE_P_cgroup || s->node.id == TREE_T_cgroup) {
		put_cgroup(s, t);
		return;
	}
	if (is_stat(s) && nodes_are_many(s->fs->nodes)) {
		bool is_known = summary_find(&s->fs->rows.summary, s->id.node);

		text_put(&s->out, t.p, text_len(t));
		summary_cache_get(&s->fs->rows, is_known ? BOOT_AGE_MS : SUMMARY_FRESH_MS, summary_known, s);
		return;
	}
	if (is_stat(s) && nodes_boot_known(s->fs->nodes, s->id.node)) {
		put_stat(s, t, NULL);
		return;
	}
	text_put(&s->out, t.p, text_len(t));
	if (is_stat(s))
		nodes_fetch(s->fs->nodes, 1u << NODE_FILE_stat, 0, boot_known, s);
	else if (s->node.id == TREE_P_statm || s->node.id == TREE_T_statm)
		show_end(s, page_counts_convert(&s->out, PAGE_COUNTS_STATM, PAGE_COUNTS_UNIT, getpagesize()));
	else
		show_end(s, 0);
}

static uint32_t as_asked(void *ctx, uint32_t cpid)
{
	const struct tree_node *node = ctx;

	return cpid == node->cpid ? node->number : cpid;
}

/* TEXT is the file as the node gave it; S->id is who it is about. Below a plain pid it has that number: ps compares it with the one that it
   was asked for. */
static void put_content(struct show *s, struct text t)
{
	struct wire_writer plain;
	int r = 0;

	wire_writer_init(&plain);
	if (s->node.plain && s->node.id == TREE_P_stat)
		r = rewrite_stat(t, as_asked, &s->node, &plain);
	else if (s->node.plain && s->node.id == TREE_P_status)
		r = rewrite_status(t, as_asked, &s->node, &plain);
	if (r < 0)
		show_end(s, r);
	else
		put_by_cpid(s, plain.len ? text_of(plain.buf, plain.len) : t);
	wire_writer_release(&plain);
}

/* ---- alone ---- */

static void read_located(void *ctx, int status, const struct ident *id);

static void read_answered(void *ctx, int status, const void *rep)
{
	const struct msg_proc_read_rep *r = rep;
	struct show *s = ctx;

	/* Of these it is cfs-migrated that may take its time. */
	if (s->node.id != TREE_CANTMOVE && s->node.id != TREE_DEPENDS && s->node.id != TREE_PROGRESS)
		nodes_heard(s->fs->nodes, s->id.node, status);
	if (status == -ESRCH && !s->located_again) {
		s->located_again = true;
		locate(s->fs->locator, s->node.cpid, 0, read_located, s);
		return;
	}
	if (status)
		show_end(s, status);
	else
		put_content(s, text_of(r->data.p, r->data.len));
}

static void read_located(void *ctx, int status, const struct ident *id)
{
	struct show *s = ctx;
	uint32_t timeout_ms = status ? 0 : nodes_patience(s->fs->nodes, id->node, READ_TIMEOUT_MS);

	if (!timeout_ms) {
		show_end(s, status ? status : -EHOSTUNREACH);
		return;
	}
	s->id = *id;
	s->hide = false;
	s->req.read = (struct msg_proc_read_req){ .cpid = s->node.cpid, .uid = s->uid, .gid = s->gid, .path = s->path };
	remote_call(s->fs->remote, id->node, MSG_proc_read, &s->req.read, timeout_ms, read_answered, s);
}

/* PATH in s->path is set. */
static void read_alone(struct show *s)
{
	locate(s->fs->locator, s->node.cpid, LOCATE_AGE_MS, read_located, s);
}

/* ---- the kernel's files ---- */

/* Who may not read it gets what the kernel gives: true, and the show has ended. */
static bool refused(struct show *s, unsigned flags)
{
	s->hide = !proc_may_trace(s->uid, s->gid, s->id.file_uid, s->id.file_gid);
	if (proc_is_hidden(s->id.hide, PROC_HIDE_FILES, s->uid, s->gid, s->id.file_uid, s->id.file_gid)) {
		show_end(s, -EACCES);
		return true;
	}
	if (proc_may_read(flags, s->uid, s->gid, s->id.file_uid, s->id.file_gid))
		return false;
	show_end(s, flags & PF_ZERO ? text_put(&s->out, "0", 1) : -EACCES);
	return true;
}

/* The names of the records that a scan has for task/. */
static int put_thread_names(struct show *s, struct text records)
{
	struct wire_reader r = { (const uint8_t *)records.p, (const uint8_t *)records.end };
	struct scan_proc thread;
	int got;

	while ((got = scan_get(&r, &thread)) > 0) {
		text_printf(&s->out, "%u", thread.cpid);
		text_put(&s->out, "", 1);
	}
	return got;
}

static void scanned(void *ctx, int status, struct text t)
{
	struct show *s = ctx;

	if (status == -EAGAIN)
		read_alone(s);
	else if (status)
		show_end(s, status);
	else if (s->node.id == TREE_P_task)
		show_end(s, put_thread_names(s, t));
	else
		put_content(s, t);
}

void show_process(struct show *s)
{
	const struct proc_file_info *info = proc_file_info(s->entry->arg);
	const struct snapshot_proc *p = NULL;

	snprintf(s->path, sizeof(s->path), "%s", info->name);
	if (info->flags & PF_BULK)
		p = scans_find(s->fs->scans, s->caller, s->node.cpid);
	if (!p) {
		read_alone(s);
		return;
	}
	s->id = p->id;
	if (!refused(s, info->flags))
		scans_read(s->fs->scans, s->caller, s->node.cpid, s->entry->arg, scanned, s);
}

void show_below(struct show *s)
{
	snprintf(s->path, sizeof(s->path), "%s/%u", proc_file_info(s->entry->arg)->name, s->node.number);
	read_alone(s);
}

static bool find_thread(const struct show *s, struct text records, struct scan_proc *ret)
{
	struct wire_reader r = { (const uint8_t *)records.p, (const uint8_t *)records.end };

	while (scan_get(&r, ret) > 0)
		if (cpid_pid(s->fs->host->pid_bits, ret->cpid) == s->node.number)
			return true;
	return false;
}

static void threads_known(void *ctx, int status, struct text records)
{
	struct scan_proc thread;
	struct show *s = ctx;

	if (!status && find_thread(s, records, &thread)) {
		/* The one thread's files are the process's (of stat, times of threads that have ended are in them). */
		if (!thread.nr_files) {
			scans_read(s->fs->scans, s->caller, s->node.cpid, s->entry->arg, scanned, s);
			return;
		}
		for (unsigned i = 0; i < thread.nr_files; i++)
			if (thread.files[i].number == s->entry->arg && thread.files[i].state == SCAN_DATA) {
				put_content(s, thread.files[i].text);
				return;
			}
	}
	read_alone(s);
}

void show_thread(struct show *s)
{
	const struct proc_file_info *info = proc_file_info(s->entry->arg);
	const struct snapshot_proc *p;

	if (!(info->flags & PF_THREAD)) {
		show_process(s);
		return;
	}
	p = scans_find(s->fs->scans, s->caller, s->node.cpid);
	snprintf(s->path, sizeof(s->path), "task/%u/%s", s->node.number, info->name);
	if (!p || !(info->flags & PF_BULK)) {
		read_alone(s);
		return;
	}
	s->id = p->id;
	if (!refused(s, info->flags))
		scans_read(s->fs->scans, s->caller, s->node.cpid, PROC_FILE_task, threads_known, s);
}

/* ---- where it is ---- */

static void where_located(void *ctx, int status, const struct ident *id)
{
	struct show *s = ctx;
	char buf[16];

	if (!status)
		text_printf(&s->out, "%s\n", show_node_name(s->fs, id->node, buf));
	show_end(s, status);
}

void show_where(struct show *s)
{
	locate(s->fs->locator, s->node.cpid, 0, where_located, s);
}

/* home and nmigs come as numbers; names of nodes are known here. */
struct number_ask {
	struct show show;    /* reads the number */
	struct show *caller; /* shows a name */
};

static void number_answered(void *ctx, int status)
{
	struct number_ask *ask = ctx;
	struct show *s = ask->caller;
	uint64_t number = 0;
	struct text t = text_of(ask->show.out.buf, ask->show.out.len), line, word;
	char buf[16];

	if (!status && (!text_line(&t, &line) || !text_word(&line, &word) || !text_u64(word, &number) || number > UINT32_MAX))
		status = -EBADMSG;
	if (!status && s->node.id == TREE_HOME)
		text_printf(&s->out, "%s\n", show_node_name(s->fs, (uint32_t)number, buf));
	else if (!status && !number)
		text_printf(&s->out, "0\n");
	else if (!status)
		text_printf(&s->out, "%s\n", show_node_name(s->fs, ask->show.id.node, buf));
	show_release(&ask->show);
	free(ask);
	show_end(s, status);
}

/* A read of PATH for S, whose answer is a number. */
static void ask_number(struct show *s, const char *path)
{
	struct number_ask *ask = calloc(1, sizeof(*ask));

	if (!ask) {
		show_end(s, -ENOMEM);
		return;
	}
	ask->caller = s;
	ask->show.fs = s->fs;
	ask->show.node = s->node;
	ask->show.entry = s->entry;
	ask->show.uid = s->uid;
	ask->show.gid = s->gid;
	ask->show.caller = s->caller;
	ask->show.done = number_answered;
	ask->show.ctx = ask;
	wire_writer_init(&ask->show.out);
	snprintf(ask->show.path, sizeof(ask->show.path), "%s", path);
	read_alone(&ask->show);
}

/* The last target: where it is, when it has moved. */
void show_goto(struct show *s)
{
	ask_number(s, "nmigs");
}

void show_home(struct show *s)
{
	ask_number(s, "home");
}

void show_control(struct show *s)
{
	snprintf(s->path, sizeof(s->path), "%s", s->entry->name);
	read_alone(s);
}

/* ---- who asks ---- */

static void self_answered(void *ctx, int status, const void *rep)
{
	const struct msg_proc_local_rep *r = rep;
	struct show *s = ctx;

	if (!status && s->entry->arg)
		text_printf(&s->out, "%u/task/%u", r->cpid, r->tid);
	else if (!status)
		text_printf(&s->out, "%u", r->cpid);
	show_end(s, status == -ESRCH ? -ENOENT : status);
}

void show_self(struct show *s)
{
	s->req.local = (struct msg_proc_local_req){ .caller = s->caller };
	remote_call(s->fs->remote, s->fs->host->node_id, MSG_proc_local, &s->req.local, READ_TIMEOUT_MS, self_answered, s);
}
