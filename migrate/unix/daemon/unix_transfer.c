/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Moves a tree's Unix sockets by relays (docs/design/unix-sockets.md). CRIU leaves these
 * descriptors out of the dump. The job ends that the job has already claim their stand-ins, and new
 * home ends take the rest, one for each user. Each end writes an image, from which the target
 * starts a job end.
 *
 * The ends wait for the verdict, which names the job and the move. So it needs no state here, and a
 * restarted cfs-migrated can give it too.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/text_file.h"
#include "migrate/unix/daemon/unix_proxies.h"
#include "migrate/unix/daemon/unix_router.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/plan/plan_relay.h"

enum { DAEMONS_NAMED = 3 };

struct leaving {
	uv_work_t work;
	pid_t root;
	struct relayed_fds list;
	int error; /* of the worker */
	int fds[2]; /* of the requests (control.h) */
	uint64_t last_frozen; /* the ends are frozen one by one, in the order of their relays */
	unsigned nr_home_ends;
};

struct arriving {
	uint64_t *relays;
	size_t nr_relays;
	struct wire_writer terminals;
};

/* ---- the source ---- */

static struct leaving *leaving_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_unix_sockets];
}

static bool is_over(const struct source *s)
{
	return s->error || s->transfers.told_stays;
}

static void fail_source(struct source *s, int status, struct wire_blob reason)
{
	if (reason.len)
		source_fail(s, -EOPNOTSUPP, "%.*s", (int)reason.len, (const char *)reason.p);
	else
		source_fail(s, status, "cannot relay the Unix sockets of the process: %s",
			    strerror(-status));
}

/* [worker] */
static void list_descriptors(uv_work_t *work)
{
	struct leaving *l = leaving_of(work->data);
	_cleanup_tree_ struct tree tree = { 0 };

	free(l->list.v);
	l->list = (struct relayed_fds){ 0 };
	l->error = tree_read(&tree, l->root);
	if (!l->error)
		l->error = plan_relay_list(&tree, &l->list);
}

static void refuse_if_unable(struct source *s, const struct relayed_fd *f)
{
	const char *what = f->kind == RELAYED_LISTENER ? "is listening" :
							 "has its other end outside";

	if (s->p.kind != SOURCE_MOVE)
		source_fail(s, -EOPNOTSUPP,
			    "ext-unix-socket fd %d of %d %s, which a %s cannot hold: close it, "
			    "or save a process tree that has both ends and does not listen",
			    f->fd, f->pid, what, s->p.kind == SOURCE_EPOCH ? "pair" : "checkpoint");
}

static void listed(uv_work_t *work, int status)
{
	struct source *s = work->data;
	const struct leaving *l = leaving_of(s);

	if (status || l->error)
		fail_source(s, status ? status : l->error, (struct wire_blob){ 0 });
	else if (l->list.nr)
		refuse_if_unable(s, &l->list.v[0]);
	for (size_t i = 0; i < l->list.nr && s->criu && !s->error; i++) {
		char key[64];

		snprintf(key, sizeof(key), RELAYED_KEY, l->list.v[i].dev, l->list.v[i].ino);
		criu_add_external(s->criu, key);
	}
	source_stage_release(s);
}

static void list(struct source *s)
{
	struct leaving *l = leaving_of(s);
	int r;

	if (!l) {
		l = source_state_new(s, TRANSFER_unix_sockets, sizeof(*l));
		if (!l)
			return;
		*l = (struct leaving){ .work.data = s, .root = s->p.root, .fds = { -1, -1 } };
	}
	source_stage_hold(s);
	r = uv_queue_work(s->svc->loop, &l->work, list_descriptors, listed);
	if (r)
		listed(&l->work, r);
}

/* The job end that follows AFTER among those that move with the tree. */
static struct unix_end *next_job_end(struct source *s, struct unix_end *after)
{
	if (!s->whole || !s->moves || s->p.kind != SOURCE_MOVE)
		return NULL;
	do
		after = unix_end_next(s->svc, s->job, after);
	while (after && unix_end_name(after)->moves != s->moves);
	return after;
}

/* The next process after *AT in JOB that has lost its parent, and so is not in the job's TREE. */
static const struct tree_proc *next_daemon(const struct tree *job, const struct tree *tree,
					   size_t *at)
{
	while (++*at < job->nr) {
		const pid_t pid = job->procs[*at].pid;

		if (!tree_has(tree, pid) && tree_parent(pid) == job->procs[0].pid &&
		    (!plan_is_helper(pid) || tree_is_stub(pid)))
			return &job->procs[*at];
	}
	return NULL;
}

static void warn_of_daemons(struct source *s)
{
	_cleanup_tree_ struct tree job = { 0 };
	const struct tree_proc *p;
	size_t at = 0;

	tree_read(&job, s->p.guest->job.root);
	for (int i = 0; i < DAEMONS_NAMED && (p = next_daemon(&job, &s->tree, &at)); i++) {
		const uint32_t cpid = guest_cpid(s->svc, s->p.guest, p->nspid, p->pid);
		char name[32];

		text_file_read(PROC_PATH("%d/comm", p->pid), name, sizeof(name));
		source_warn(s,
			    "its daemon %u (%.*s) does not move along, and it will not find that "
			    "one by pid: end it with globalview kill %u",
			    cpid, (int)strcspn(name, "\n"), name, cpid);
	}
}

static void check(struct source *s)
{
	if (s->p.kind == SOURCE_MOVE && s->p.guest && next_job_end(s, NULL))
		warn_of_daemons(s);
	if (s->p.kind != SOURCE_MOVE)
		list(s);
}

/* Where the job ends stay, the tree's sockets lead through this node. */
static void add_depends(struct service *svc, const struct source_params *p, const struct tree *tree)
{
	_cleanup_tree_ struct tree job = { 0 };
	bool has_sockets = false;
	size_t at = 0;

	for (size_t i = 0; i < p->depends->nr; i++)
		has_sockets |= !strcmp(p->depends->v[i].kind, "unix-socket");
	if (!has_sockets || !p->dry || !p->guest || tree_read(&job, p->guest->job.root))
		return;
	if (tree->procs[0].nspid != p->guest->root || next_daemon(&job, tree, &at))
		depends_add(p->depends, "unix-socket", svc->conf.node_id,
			    "relayed with those of the rest of its job");
}

/* The pause only saves work, so the move goes on without it. */
static void paused(void *ctx, int status, struct wire_blob data)
{
	(void)status;
	(void)data;
	source_stage_release(ctx);
}

static void pause_relays(struct source *s)
{
	const struct relay_control request = { .op = RELAY_PAUSE, .move = s->rec.move };

	for (struct unix_end *end = NULL; (end = next_job_end(s, end));)
		if (!unix_end_call(end, &request, NULL, 0, paused, s))
			source_stage_hold(s);
}

static void start_home_ends(void *ctx, int status, struct wire_blob data);

/* Returns 1 if start_home_ends() follows, 0 if there is nothing to take, or -errno. */
static int start_home_end(struct source *s)
{
	const struct relay_control request = { .op = RELAY_START_HOME,
					       .move = s->rec.move,
					       .node = s->svc->conf.node_id };
	struct leaving *l = leaving_of(s);
	struct unix_end_name name = { .relay = s->rec.move + l->nr_home_ends++,
				      .node = s->p.target };
	size_t len = l->list.nr * sizeof(*l->list.v), nr_left = 0;
	struct unix_end *end;
	int r;

	if (pread(l->fds[1], l->list.v, len, 0) != (ssize_t)len)
		return -EIO;
	for (size_t i = 0; i < l->list.nr; i++)
		nr_left += !l->list.v[i].is_taken;
	if (!nr_left)
		return 0;
	memcpy(name.job, s->job, sizeof(name.job));
	r = unix_end_spawn(s->svc, &name, &end);
	if (!r)
		r = unix_end_call(end, &request, l->fds, 2, start_home_ends, s);
	return r ? r : 1;
}

static void start_home_ends(void *ctx, int status, struct wire_blob data)
{
	struct source *s = ctx;

	if (!status && !is_over(s))
		status = start_home_end(s);
	if (status < 0)
		fail_source(s, status, data);
	if (status <= 0)
		source_stage_release(s);
}

static struct unix_end *next_to_freeze(struct source *s)
{
	struct unix_end *next = NULL;

	for (struct unix_end *end = NULL; (end = next_job_end(s, end));) {
		uint64_t relay = unix_end_name(end)->relay;

		if (relay > leaving_of(s)->last_frozen &&
		    (!next || relay < unix_end_name(next)->relay))
			next = end;
	}
	return next;
}

/* An end that has exited had no channel left. */
static void frozen(void *ctx, int status, struct wire_blob data)
{
	struct source *s = ctx;
	const struct relay_control request = { .op = RELAY_FREEZE,
					       .move = s->rec.move,
					       .node = s->p.target };
	struct leaving *l = leaving_of(s);
	struct unix_end *end;

	while ((!status || status == -ECONNRESET) && !is_over(s) && (end = next_to_freeze(s))) {
		l->last_frozen = unix_end_name(end)->relay;
		status = unix_end_call(end, &request, l->fds, 2, frozen, s);
		if (!status)
			return;
	}
	start_home_ends(s, status == -ECONNRESET ? 0 : status, data);
}

static void hand_over(struct source *s)
{
	struct leaving *l = leaving_of(s);
	size_t len = l->list.nr * sizeof(*l->list.v);

	if (!len && !next_job_end(s, NULL))
		return;
	l->fds[0] = open(s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	l->fds[1] = memfd_create("cfs-relayed", MFD_CLOEXEC);
	if (l->fds[0] < 0 || l->fds[1] < 0 || write(l->fds[1], l->list.v, len) < 0) {
		fail_source(s, -errno, (struct wire_blob){ 0 });
		return;
	}
	source_stage_hold(s);
	frozen(s, 0, (struct wire_blob){ 0 });
}

static void committed(struct source *s)
{
	unix_ends_tell(s->svc, s->job, s->rec.move, true);
}

static void stays(struct source *s)
{
	unix_ends_tell(s->svc, s->job, s->rec.move, false);
}

static void release_source(struct source *s)
{
	struct leaving *l = leaving_of(s);

	if (!l)
		return;
	cleanup_close_p(&l->fds[0]);
	cleanup_close_p(&l->fds[1]);
	free(l->list.v);
	free(l);
}

/* ---- the target ---- */

static struct arriving *arriving_of(const struct target *t)
{
	return t->transfers.state[TRANSFER_unix_sockets];
}

static void fail_target(struct target *t, int status, struct wire_blob reason)
{
	if (t->reason[0])
		return;
	if (reason.len)
		format_line(t->reason, sizeof(t->reason), "%.*s", (int)reason.len,
			    (const char *)reason.p);
	else
		format_line(t->reason, sizeof(t->reason),
			    "cannot relay the Unix sockets of the process: %s", strerror(-status));
}

static void job_end_started(void *ctx, int status, struct wire_blob data)
{
	struct target *t = ctx;

	if (status)
		fail_target(t, status, data);
	else if (data.len)
		wire_put_bytes(&arriving_of(t)->terminals, data.p, data.len);
	target_stage_release(t);
}

/* IMAGE is the rest of an image's name after RELAY_IMAGE_PREFIX. */
static int start_job_end(struct target *t, int images, const char *image)
{
	const struct relay_control request = { .op = RELAY_START_JOB,
					       .move = t->move,
					       .node = t->svc->conf.node_id,
					       .arg = (uint32_t)t->guest->job.root };
	struct unix_end_name name = { .moves = t->moves };
	struct arriving *a = arriving_of(t);
	struct unix_end *end;
	char *rest;
	int r;

	memcpy(name.job, t->id, sizeof(name.job));
	name.relay = strtoull(image, &rest, 16);
	if (*rest != '-')
		return -EBADMSG;
	name.node = (uint32_t)strtoul(rest + 1, NULL, 10);
	r = ARRAY_ADD(a->relays, a->nr_relays, name.relay) ?: unix_end_spawn(t->svc, &name, &end);
	if (!r)
		r = unix_end_call(end, &request, &images, 1, job_end_started, t);
	if (!r)
		target_stage_hold(t);
	return r;
}

/* Calls start_job_end() for each image, or only counts them if START is false. */
static int each_image(struct target *t, bool start)
{
	const size_t prefix_len = strlen(RELAY_IMAGE_PREFIX);
	_cleanup_dir_ DIR *dir = opendir(t->images_path);
	int r = dir ? 0 : -errno, nr = 0;

	DIR_FOREACH(dir, entry) {
		if (r || strncmp(entry->d_name, RELAY_IMAGE_PREFIX, prefix_len) != 0)
			continue;
		nr++;
		if (start)
			r = start_job_end(t, dirfd(dir), entry->d_name + prefix_len);
	}
	return r ? r : nr;
}

static void job_is_ready(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)rep;
	cleanup_close_p(&fd);
	if (!status && t->guest && t->state == TARGET_RESTORING)
		status = each_image(t, true);
	if (status < 0)
		fail_target(t, status, (struct wire_blob){ 0 });
	target_stage_release(t);
}

/* cfs-job answers in order, so after its answer it is in the network namespace of the job. */
static void restore(struct target *t)
{
	int r = each_image(t, false);

	if (r <= 0) {
		if (r)
			fail_target(t, r, (struct wire_blob){ 0 });
		return;
	}
	t->transfers.state[TRANSFER_unix_sockets] = calloc(1, sizeof(struct arriving));
	target_stage_hold(t);
	if (arriving_of(t))
		guest_ask(t->guest, JOB_HELLO, JOB_ARGS(.hello.version = JOB_VERSION), -1,
			  job_is_ready, t);
	else
		job_is_ready(t, -ENOMEM, NULL, -1);
}

static int restore_options(struct target *t, struct criu_options *o)
{
	const struct arriving *a = arriving_of(t);

	for (size_t i = 0; a && i < a->nr_relays; i++) {
		char key[sizeof(t->images_path) + 32];

		snprintf(key, sizeof(key), "from:%s/" RELAY_STAND_INS, t->images_path,
			 a->relays[i]);
		criu_options_inherit(o, key, -1);
	}
	return 0;
}

/* A client's terminal, which a relay has supplied for the restore. */
static bool gave_terminal(const struct target *t, const struct held *h)
{
	const struct arriving *a = arriving_of(t);
	const struct relay_terminal wanted = { h->dev, h->ino };

	for (size_t at = 0; a && at + sizeof(wanted) <= a->terminals.len; at += sizeof(wanted))
		if (!memcmp(a->terminals.buf + at, &wanted, sizeof(wanted)))
			return true;
	return false;
}

static void resume(struct target *t)
{
	unix_ends_tell(t->svc, t->id, t->move, true);
}

static void discarded(struct target *t)
{
	unix_ends_tell(t->svc, t->id, t->move, false);
}

static void release_target(struct target *t)
{
	struct arriving *a = arriving_of(t);

	if (!a)
		return;
	wire_writer_release(&a->terminals);
	free(a->relays);
	free(a);
}

static void handlers(struct service *svc)
{
	unix_router_start(svc);
	unix_proxies_start(svc);
}

const struct transfer unix_sockets_transfer = {
	.skips = SKIP_VMS,
	.handlers = handlers,
	.depends = add_depends,
	.source_stage = {
		[SOURCE_STAGE_CHECK] = check,
		[SOURCE_STAGE_QUIESCE] = pause_relays,
		[SOURCE_STAGE_STOPPED] = list,
		[SOURCE_STAGE_DUMPED] = hand_over,
	},
	.committed = committed,
	.stays = stays,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_RESTORE] = restore, [TARGET_STAGE_RESUME] = resume },
	.restore_options = restore_options,
	.gave_terminal = gave_terminal,
	.discarded = discarded,
	.target_release = release_target,
};
