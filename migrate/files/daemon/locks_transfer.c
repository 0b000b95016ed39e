/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Passes the exclusive locks on files in data directories to the copy, so that no other process can
 * take them in between (docs/design/local-files.md). CRIU asks for each lock again. This transfer
 * arranges at home that the request succeeds while the original exists, and that the original's
 * shared locks are never in the way of the running copy.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/lock_depot.h"
#include "migrate/files/lock_gate.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

#define EXIT_WAIT_MS 120000
#define EXIT_POLL_US 1000

/* The part of the home node in a move from it or to it. It can outlive the move. */
struct handover {
	uint64_t move;
	struct locked_files shared; /* the original's open files that need no gate */
	struct locked_files gated;
	struct tree tree; /* the original, if it is on this node */
	struct lock_gate *gate;
	bool is_complete; /* the source's worker is done with it */
	bool pays; /* see lock_depot_settle() */
	struct target *waiting; /* holds a stage; in settle(), the job has come home */
	char reason[REASON_MAX];
	uv_work_t work;
};

static void files_release(struct locked_files *files)
{
	for (size_t i = 0; i < files->nr; i++) {
		lock_depot_withdraw(files->v[i].fd);
		close(files->v[i].fd);
	}
	free(files->v);
}

static void explain(struct handover *h, int error, const struct lock_rival *rival)
{
	char path[PATH_MAX], name[64];

	text_file_read_link(FD_PATH(error == -EBUSY ? rival->fd : h->gated.v[0].fd), path,
			    sizeof(path));
	if (error != -EBUSY) {
		format_line(h->reason, sizeof(h->reason),
			    "local-lock %.600s: fanotify cannot guard its lock on the home node "
			    "(%s): try again when it is unlocked",
			    path, strerror(-error));
		return;
	}
	text_file_read(PROC_PATH("%d/comm", rival->pid), name, sizeof(name));
	name[strcspn(name, "\n")] = 0;
	format_line(h->reason, sizeof(h->reason),
		    "local-lock %.600s: process %d (%s) on the home node could take its lock "
		    "during the move: try again when that process has closed the file",
		    path, rival->pid, name);
}

/* [worker] Sets the reason on failure. */
static void close_gate(struct handover *h)
{
	struct lock_rival rival = { 0 };
	int r = 0;

	for (size_t i = 0; i < h->gated.nr && !r; i++)
		r = lock_depot_reserve(h->move, h->gated.v[i].fd);
	r = r ? r : lock_gate_close(&h->gated, &h->gate, &rival);
	if (r)
		explain(h, r, &rival);
}

static void await_exit(const struct tree *tree)
{
	const uint64_t end_ms = monotonic_ms() + EXIT_WAIT_MS;

	for (size_t i = 0; i < tree->nr; i++)
		while (!tree_has_ended(tree->procs[i].pid) && !tree_is_stub(tree->procs[i].pid) &&
		       monotonic_ms() < end_ms)
			usleep(EXIT_POLL_US);
}

static void unlock_all(const struct locked_files *files)
{
	for (size_t i = 0; i < files->nr; i++) {
		flock(files->v[i].fd, LOCK_UN);
		fcntl(files->v[i].fd, F_OFD_SETLK, &(struct flock){ .l_type = F_UNLCK });
	}
}

/* [worker] */
static void settle(uv_work_t *work)
{
	struct handover *h = work->data;
	int r;

	if (h->waiting) {
		for (size_t i = 0; i < h->gated.nr; i++)
			lmdb_unmask(h->gated.v[i].fd);
		unlock_all(&h->gated);
		unlock_all(&h->shared);
	}
	files_release(&h->shared);
	if (h->pays)
		await_exit(&h->tree);
	r = lock_depot_settle(h->move, h->pays);
	if (r)
		log_error("migrate", "move %016" PRIx64 " has lost a lock on a local file: %s",
			  h->move, strerror(-r));
	lock_gate_open(h->gate);
	files_release(&h->gated);
	tree_release(&h->tree);
}

static void settled(uv_work_t *work, int status)
{
	_cleanup_free_ struct handover *h = work->data;

	(void)status;
	if (h->waiting)
		target_stage_release(h->waiting);
}

/* Takes H, which may be NULL. */
static void finish(struct service *svc, struct handover *h, bool pays)
{
	if (!h)
		return;
	h->pays = pays;
	h->work.data = h;
	uv_queue_work(svc->loop, &h->work, settle, settled);
}

/* ---- the source ---- */

struct survey {
	struct source *s;
	struct reasons *reasons;
	struct plan_devs devs;
	struct handover *handover;
	uint64_t move; /* 0: only find the obstacles */
};

static bool has_file(const struct locked_files *files, const struct held *fd)
{
	struct stat st;

	for (size_t i = 0; i < files->nr; i++)
		if (!fstat(files->v[i].fd, &st) && st.st_dev == fd->dev && st.st_ino == fd->ino)
			return true;
	return false;
}

/* One descriptor for each file, besides those with a flock(2). A running process may close FD. */
static int add_file(struct locked_files *files, const struct held *fd, struct locked_file file)
{
	if (!file.is_flock && has_file(files, fd))
		return 0;
	if (ARRAY_RESERVE(files->v, files->nr + 1))
		return -ENOMEM;
	/* A duplicate would keep the OFD locks that must end with the original. */
	file.fd = file.needs_gate ? held_open(fd) : held_dup(fd);
	file.fd = file.fd == -1 ? -errno : file.fd;
	if (file.fd >= 0)
		files->v[files->nr++] = file;
	return file.fd >= 0 || file.fd == -EBADF || file.fd == -ESRCH || file.fd == -ENOENT ?
		       0 :
		       file.fd;
}

/* The stub keeps these descriptors, and the original's record locks with them. */
static bool is_standard_stream(const struct source *s, const struct held *fd)
{
	struct held stream;

	for (int i = 0; i < 3 && !s->whole; i++)
		if (held_fd(s->p.root, i, &stream) && stream.dev == fd->dev &&
		    stream.ino == fd->ino)
			return true;
	return false;
}

static const char *offer_at_home(const struct survey *v, const struct held *fd)
{
	const bool returns = source_dirs_of(v->s)->home == v->s->p.target;
	int r = homefs_offer_locks(fd, v->move, returns);

	if (r == -EOPNOTSUPP)
		return "the home node's CFS is too old to pass this lock on";
	if (r == -ENOLCK)
		return "the home node's kernel lacks the permission events of fanotify";
	return r && v->move ? "the connection to the home node was lost" : NULL;
}

static int note_directory(const struct survey *v, const struct held *fd)
{
	if (transfer_is_at_target(v->s, TRANSFER_dir_locks))
		return v->move ? file_replace(v->s->images_path, DIR_LOCKS_IMAGE, "1", 1, 0600) : 0;
	reasons_add(
		v->reasons,
		"local-lock fd %d of %d %s: the target's CFS is too old to take this lock over: "
		"try again when it is unlocked",
		fd->fd, fd->pid, fd->link);
	return 0;
}

static int survey_fd(void *ctx, const struct held *fd)
{
	struct survey *v = ctx;
	const char *obstacle = NULL;
	unsigned kinds = plan_stays_at_home(&v->devs, fd) ?
				 homefs_locks_to_pass(v->devs.homefs, fd) :
				 0;
	const bool needs_gate = kinds & (PASS_RECORDS | PASS_LMDB);
	int r = 0;

	if (held_shares_directory_lock(fd) && plan_stays_at_home(&v->devs, fd))
		return note_directory(v, fd);
	if (!kinds)
		return 0;
	/* Shared locks can also overlap, as they must for a part of a job. */
	if (kinds == PASS_SHARED && fd->dev == v->devs.homefs) {
		if (v->move && v->s->whole)
			offer_at_home(v, fd);
		return 0;
	}
	if (fd->dev == v->devs.homefs)
		obstacle = offer_at_home(v, fd);
	else if (needs_gate && is_standard_stream(v->s, fd))
		obstacle = "a record lock on a standard stream cannot move";
	else if (needs_gate && !v->move && !lock_gate_is_supported())
		obstacle = "this node's kernel lacks the permission events of fanotify";
	else if (needs_gate)
		r = add_file(&v->handover->gated, fd,
			     (struct locked_file){ .needs_gate = true,
						   .allows_no_rival = kinds & PASS_LMDB });
	if (obstacle)
		reasons_add(v->reasons,
			    "local-lock fd %d of %d %s: %s: try again when it is unlocked", fd->fd,
			    fd->pid, fd->link, obstacle);
	else if (!r && fd->dev != v->devs.homefs)
		r = add_file(&v->handover->shared, fd,
			     (struct locked_file){ .is_flock = kinds & PASS_FLOCK });
	return r;
}

/* [worker] True if H has the files whose locks this node's kernel keeps, and nothing is wrong. */
static bool survey(struct source *s, uint64_t move, struct handover *h, struct reasons *reasons)
{
	struct survey v = { .s = s, .reasons = reasons, .handover = h, .move = move };
	int r = h ? 0 : -ENOMEM;

	/* The plan refuses the locks on files that travel as copies. */
	if (s->as_copies || s->p.kind != SOURCE_MOVE || reasons->text)
		return false;
	source_devs(s, false, &v.devs);
	for (size_t i = 0; i < s->tree.nr && !r; i++)
		r = held_fds(s->tree.procs[i].pid, survey_fd, &v);
	if (r) {
		reasons_add(reasons, "unknown: the locks of the process cannot be read: %s",
			    strerror(-r));
		return false;
	}
	h->gated.uid = source_dirs_of(s)->user.uid;
	return !reasons->text;
}

static void check_locks(struct source *s, struct reasons *reasons)
{
	struct handover h = { .gated.tree = &s->tree };
	struct lock_rival rival = { 0 };
	int r = 0;

	if (survey(s, 0, &h, reasons) && h.gated.nr)
		r = lock_rivals_check(&h.gated, &rival);
	if (r) {
		explain(&h, r, &rival);
		reasons_add(reasons, "%s", h.reason);
	}
	files_release(&h.shared);
	files_release(&h.gated);
}

static void offer_locks(struct source *s, struct reasons *reasons)
{
	struct handover *h = calloc(1, sizeof(*h));

	s->transfers.state[TRANSFER_locks] = h;
	if (h)
		h->move = s->rec.move;
	if (!survey(s, s->rec.move, h, reasons) || !h)
		return;
	for (size_t i = 0; i < h->shared.nr; i++)
		if (h->shared.v[i].is_flock &&
		    lock_depot_offer(h->move, &h->shared.v[i], h->gated.uid))
			reasons_add(reasons, "unknown: out of memory");
	h->gated.tree = &h->tree;
	if (h->shared.nr && tree_read(&h->tree, s->p.root))
		reasons_add(reasons, "unknown: the stopped processes cannot be read");
	else if (h->gated.nr)
		close_gate(h);
	if (*h->reason)
		reasons_add(reasons, "%s", h->reason);
}

static void mark_complete(struct source *s)
{
	struct handover *h = s->transfers.state[TRANSFER_locks];

	if (h)
		h->is_complete = true;
}

/*
 * At home, the copy's next lock request waits for the original's exit. Elsewhere, that exit must
 * not unlock the open files that the copy shares.
 */
static void leave(struct source *s)
{
	const struct guest *g = guest_by_id(s->svc, s->job);
	const struct handover *h = s->transfers.state[TRANSFER_locks];

	for (size_t i = 0; h && i < h->shared.nr; i++)
		lock_depot_reserve(h->move, h->shared.v[i].fd);
	if (g && s->whole && homefs_has(g->layers, HOMEFS_DIRS))
		homefs_store(g->layers, HOMEFS_LEFT, "", 0);
	finish(s->svc, TAKE_PTR(s->transfers.state[TRANSFER_locks]), true);
}

static void release_source(struct source *s)
{
	finish(s->svc, TAKE_PTR(s->transfers.state[TRANSFER_locks]), false);
}

static void stay(struct source *s)
{
	const struct handover *h = s->transfers.state[TRANSFER_locks];

	if (h && h->is_complete)
		release_source(s);
}

/* ---- the target, if it is the home node ---- */

/* The locks are owed to the job's connection, in case the move fails. */
static int set_free(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	const struct handover *h = ctx;
	const struct flock range = { .l_type = F_UNLCK,
				     .l_start = (off_t)lock->start,
				     .l_len = (off_t)lock->len };
	int r = lock->is_exclusive ? lock_depot_owe(h->move, fd->fd, lock) : 0;

	if (r || !lock->is_exclusive)
		return r;
	r = lock->is_flock ? flock(fd->fd, LOCK_UN) : fcntl(fd->fd, F_OFD_SETLK, &range);
	return r ? -errno : 0;
}

/* [worker] */
static void make_way(uv_work_t *work)
{
	struct handover *h = work->data;
	int r = 0;

	close_gate(h);
	for (size_t i = 0; i < h->gated.nr && !r && h->gate; i++)
		r = held_locks(&(struct held){ .pid = getpid(), .fd = h->gated.v[i].fd }, set_free,
			       h);
	if (r)
		explain(h, r, &(struct lock_rival){ 0 });
}

static void made_way(uv_work_t *work, int status)
{
	struct handover *h = work->data;

	(void)status;
	if (*h->reason)
		target_fail(h->waiting, "%s", h->reason);
	target_stage_release(TAKE_PTR(h->waiting));
}

static void receive(struct target *t)
{
	struct handover *h = calloc(1, sizeof(*h));
	int r = h ? lock_depot_claim_all(t->move, true, &h->gated) : -ENOMEM;

	r = r ? r : lock_depot_claim_all(t->move, false, &h->shared);
	if (r)
		target_fail(t, "cannot take over the job's locks: %s", strerror(-r));
	if (!h || (!h->gated.nr && !h->shared.nr)) {
		free(h);
		return;
	}
	t->transfers.state[TRANSFER_locks] = h;
	h->move = t->move;
	if (r || !h->gated.nr)
		return;
	h->gated.pidns = tree_namespace(t->guest->job.root, "pid");
	h->waiting = t;
	h->work.data = h;
	target_stage_hold(t);
	uv_queue_work(t->svc->loop, &h->work, make_way, made_way);
}

static void resume(struct target *t)
{
	struct handover *h = TAKE_PTR(t->transfers.state[TRANSFER_locks]);

	if (!h)
		return;
	h->waiting = t;
	target_stage_hold(t);
	finish(t->svc, h, false);
}

static void release_target(struct target *t)
{
	finish(t->svc, TAKE_PTR(t->transfers.state[TRANSFER_locks]), true);
}

const struct transfer locks_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS | SKIP_VMS,
	.check_files = check_locks,
	.pack_files = offer_locks,
	.source_stage = { [SOURCE_STAGE_DUMPED] = mark_complete },
	.committed = leave,
	.stays = stay,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_RESTORE] = receive, [TARGET_STAGE_RESUME] = resume },
	.target_release = release_target,
};
