/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each step runs on the loop, except those named `look_...`, which read /proc on a worker. */
#include "procfs-cluster/mount/follow.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/proc.h"
#include "common/worker.h"
#include "procfs-cluster/mount/intent.h"
#include "procfs-cluster/procdir.h"
#include "procfs-cluster/stand_in.h"

enum { TIMEOUT_MS = 5000, PAUSE_NS = 50000 };

struct follow;
typedef void (*step_fn)(struct follow *f);

struct follow {
	struct show *show;
	step_fn look, then;
	uint32_t cpid;
	char path[PROC_PATH_MAX]; /* of the link, below its process */
	const char *up; /* leads from the link's directory to the top */
	enum intent intent;
	struct ident id;
	bool located_again;
	char kernel_name[16]; /* of the process in the caller's own /proc; empty if it has none */
	bool is_barred; /* The kernel would refuse, because of the caller's user namespace. */
	struct msg_proc_link_req req;
	show_done done; /* the show's own, while its text is being fetched */
	void *ctx;
};

static void end(struct follow *f, int status)
{
	struct show *s = f->show;

	free(f);
	show_end(s, status == -ESRCH ? -ENOENT : status);
}

static void end_with_text(struct follow *f)
{
	struct show *s = f->show;

	free(f);
	show_start(s);
}

/* ---- the worker ---- */

static void looked(void *arg)
{
	struct follow *f = arg;

	if (f->show->fs->is_ending)
		end(f, -ECANCELED);
	else
		f->then(f);
}

static void look(void *arg)
{
	struct follow *f = arg;

	f->look(f);
	/* An unanswered request would hang its caller, so wait for memory. */
	worker_back_surely(f->show->fs->link_worker, looked, f);
}

static void look_then(struct follow *f, step_fn look_fn, step_fn then)
{
	struct procfs *fs = f->show->fs;
	int r = fs->link_worker ? 0 : worker_new(fs->host->loop, &fs->link_worker);

	f->look = look_fn;
	f->then = then;
	if (!r)
		r = worker_do(fs->link_worker, look, f);
	if (r < 0)
		end(f, r);
}

/* ---- a process that the caller's /proc does not show ---- */

static void located(void *ctx, int status, const struct ident *id);

static int put_stand_in(const struct follow *f, const struct msg_proc_link_rep *rep)
{
	char name[STAND_IN_NAME_MAX];
	struct stand_in s;

	if (stand_in_parse(rep->stand_in, &s) < 0)
		return -EACCES;
	/* Tools match sockets, pipes and namespaces by the number alone, which each node reuses. */
	if (!rep->has_path && f->id.node != f->show->fs->host->node_id)
		s.ino ^= (uint64_t)f->id.node << 32;
	stand_in_format(&s, name);
	return text_printf(&f->show->out, "%scluster/.stand-ins/%s", f->up, name);
}

static void described(void *ctx, int status, const void *rep)
{
	struct follow *f = ctx;
	struct procfs *fs = f->show->fs;

	nodes_heard(fs->nodes, f->id.node, status);
	if (status == -ESRCH && !f->located_again) {
		f->located_again = true;
		locate(fs->locator, f->cpid, 0, located, f);
	} else if (status && status != -ENOSYS) {
		end(f, status);
	} else if (!status && f->intent == INTENT_STAT) {
		end(f, put_stand_in(f, rep));
	} else {
		/* lsns opens each namespace, and goes on only after EACCES. */
		end(f, strncmp(f->path, "ns/", 3) != 0 ? -EREMOTE : -EACCES);
	}
}

static void describe(struct follow *f)
{
	struct show *s = f->show;
	uint32_t timeout_ms = nodes_patience(s->fs->nodes, f->id.node, TIMEOUT_MS);

	f->req = (struct msg_proc_link_req){ f->cpid, s->uid, s->gid, f->path };
	if (timeout_ms)
		remote_call(s->fs->remote, f->id.node, MSG_proc_link, &f->req, timeout_ms,
			    described, f);
	else
		end(f, -EHOSTUNREACH);
}

/* ---- a process of this node ---- */

/* The inode number of a namespace of PID, or of the mount's daemon if PID is 0. */
static uint64_t namespace_of(const struct follow *f, uint32_t pid, const char *kind)
{
	uint64_t ino = 0;
	char path[32];

	if (pid)
		snprintf(path, sizeof(path), "%u/ns/%s", pid, kind);
	else
		snprintf(path, sizeof(path), "self/ns/%s", kind);
	procdir_inode(f->show->fs->proc_fd, path, &ino);
	return ino;
}

static void look_at_namespaces(struct follow *f)
{
	uint32_t caller = f->show->caller, pid = f->id.pid;
	uint64_t pids = namespace_of(f, caller, "pid"), users = namespace_of(f, caller, "user");
	int proc_fd = f->show->fs->proc_fd;
	struct proc_status status;

	f->kernel_name[0] = 0;
	if (!proc_status_read_at(proc_fd, (pid_t)caller, &status) && (uint32_t)status.tgid == pid)
		snprintf(f->kernel_name, sizeof(f->kernel_name), "self");
	else if (pids == namespace_of(f, 0, "pid"))
		snprintf(f->kernel_name, sizeof(f->kernel_name), "%u", pid);
	else if (pids == namespace_of(f, pid, "pid") &&
		 !proc_status_read_at(proc_fd, (pid_t)pid, &status))
		snprintf(f->kernel_name, sizeof(f->kernel_name), "%d", (int)status.nspid);
	f->is_barred = users != namespace_of(f, 0, "user") && users != namespace_of(f, pid, "user");
}

static void namespaces_known(struct follow *f)
{
	if (f->kernel_name[0] && (!f->is_barred || f->intent != INTENT_STAT))
		end(f, text_printf(&f->show->out, "%scluster/.kernel/%s/%s", f->up, f->kernel_name,
				   f->path));
	else
		describe(f);
}

/* ---- without the caller's system call ---- */

/* No file has this name, and a reader can still tell which is meant. */
static void text_fetched(void *ctx, int status)
{
	struct follow *f = ctx;
	struct show *s = f->show;
	struct wire_writer text = s->out;
	char buf[16];

	s->done = f->done;
	s->ctx = f->ctx;
	wire_writer_init(&s->out);
	if (!status && s->id.node != s->fs->host->node_id)
		text_printf(&s->out, "%s:", show_node_name(s->fs, s->id.node, buf));
	wire_put_bytes(&s->out, text.buf, text.len);
	wire_writer_release(&text);
	end(f, status);
}

static void end_with_marked_text(struct follow *f)
{
	struct show *s = f->show;

	f->done = s->done;
	f->ctx = s->ctx;
	s->done = text_fetched;
	s->ctx = f;
	show_start(s);
}

/* ---- all ---- */

static void located(void *ctx, int status, const struct ident *id)
{
	struct follow *f = ctx;

	if (status) {
		end(f, status);
		return;
	}
	f->id = *id;
	if (id->node == f->show->fs->host->node_id)
		look_then(f, look_at_namespaces, namespaces_known);
	else
		describe(f);
}

static void look_at_call(struct follow *f)
{
	const char *slash = strrchr(f->path, '/');

	if (f->intent == INTENT_NOT_YET)
		nanosleep(&(struct timespec){ .tv_nsec = PAUSE_NS }, NULL);
	f->intent = intent_of(f->show->fs->proc_fd, f->show->caller, slash ? slash + 1 : f->path);
}

static void call_known(struct follow *f)
{
	if (f->intent == INTENT_NOT_YET)
		look_then(f, look_at_call, call_known);
	else if (f->intent == INTENT_READ)
		end_with_text(f);
	else if (f->intent == INTENT_UNKNOWN)
		end_with_marked_text(f);
	else /* An old answer could name the stub that a process has left on this node. */
		locate(f->show->fs->locator, f->cpid, 0, located, f);
}

/* Returns 1 for a link of a process, 0 for another link, or -errno. */
static int identify(const struct show *s, struct follow *f)
{
	const struct tree_entry *e = tree_entry(s->node.id);
	int r;

	f->cpid = s->node.cpid;
	f->up = "../../";
	if (e->id == TREE_MIRROR_LINK) {
		struct mirror_place place;

		r = mirror_place_of(&s->fs->mirror, &s->node, &place);
		if (r < 0)
			return r;
		f->cpid = place.id;
		memcpy(f->path, place.path, sizeof(f->path));
	} else if (e->id == TREE_FD_LINK) {
		snprintf(f->path, sizeof(f->path), "fd/%u", s->node.number);
	} else if (e->show == show_process || e->show == show_thread) {
		f->up = e->parent == TREE_PID ? "../" : "../../../";
		snprintf(f->path, sizeof(f->path), "%s", e->name);
	}
	return f->path[0] != 0;
}

void follow_start(struct show *s)
{
	struct follow *f = calloc(1, sizeof(*f));
	int r;

	if (!f) {
		show_end(s, -ENOMEM);
		return;
	}
	f->show = s;
	r = identify(s, f);
	if (r < 0)
		end(f, r);
	else if (r)
		look_then(f, look_at_call, call_known);
	else
		end_with_text(f);
}

void follow_release(struct procfs *fs)
{
	fs->is_ending = true;
	worker_free(fs->link_worker);
}
