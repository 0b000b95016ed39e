/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files of a tree that comes here (files.h): before anything is stopped at the source, each that is not on the
 * cluster's filesystem is found here, as the process would find it, and its content compared; when the copy is restored
 * and has not run yet, everything it holds is compared with what was found.
 *
 * What was found stays open until then: so its inode number means nothing else, and a lease keeps its content.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "migrate/move/file_copy.h"
#include "migrate/move/file_offer.h"
#include "migrate/plan/digest.h"
#include "migrate/plan/files.h"
#include "migrate/plan/replaced.h"
#include "migrate/process/rights.h"
#include "migrate/process/tree.h"
#include "migrate/move/target_internal.h"
#include "wire/errors.h"

#define FILES_MAX 65536u

struct found {
	int fd; /* 0: nothing here yet */
	uint64_t dev, ino;
};

struct target_files {
	struct found *v;
	size_t nr;
	uint8_t *uses;
	uint32_t uses_len;
	/* the check after the restore */
	uv_work_t work;
	pid_t job;
	const char *cfs_type;
	struct plan_devs cfs;
	struct reasons reasons;
	void (*done)(struct target *t, const char *reason);
};

static struct target_files *files_of(struct target *t)
{
	if (!t->files)
		t->files = calloc(1, sizeof(*t->files));
	return t->files;
}

static void let_go(struct target_files *f)
{
	for (size_t i = 0; i < f->nr; i++)
		if (f->v[i].fd > 0)
			close(f->v[i].fd);
	free(f->v);
	f->v = NULL;
	f->nr = 0;
}

void target_files_release(struct target *t)
{
	if (!t->files)
		return;
	let_go(t->files);
	free(t->files->uses);
	free(t->files->reasons.text);
	free(t->files);
	t->files = NULL;
}

int target_files_set_uses(struct target *t, const struct wire_blob *uses)
{
	struct target_files *f = files_of(t);

	if (uses->len % FILE_USE_LEN)
		return -EBADMSG;
	if (!f || f->uses || !(f->uses = malloc(uses->len + 1)))
		return -ENOMEM;
	memcpy(f->uses, uses->p, uses->len);
	f->uses_len = uses->len;
	return 0;
}

/* ---- [worker] one file ---- */

struct question {
	uv_work_t work;
	struct target *t;
	struct digests *digests;
	struct rpc_req *rq;
	const struct msg_move_file_req *req; /* lives until the answer */
	const struct msg_move_file_offer_req *offer; /* the same; NULL: no copy can be had */
	struct msg_move_file_req offered; /* REQ of an offer */
	bool needs_copy;
	pid_t job;
	struct found found;
	int error;
	char reason[REASON_MAX];
};

static void refuse(struct question *q, int error, const char *word, const char *why)
{
	q->error = error;
	format_line(q->reason, sizeof(q->reason), "%s %.600s: %s", word, q->req->path, why);
}

static void refuse_missing(struct question *q, int error)
{
	const char *word = S_ISDIR(q->req->mode) ? "missing-directory" : "missing-file";

	if (error == -ELOOP)
		refuse(q, error, "other-file", "it is a symbolic link on the target");
	else if (error == -EHOSTDOWN)
		refuse(q, error, word, "its external filesystem is not mounted on the target: see cfs status");
	else if (error == -EACCES)
		refuse(q, error, word, "its user may not open it on the target");
	else if (error == -ENOENT && plan_is_kernel_path(q->req->path))
		refuse(q, error, word, "it does not exist on the target: try again when the process has closed or left it");
	else
		refuse(q, error, word, error == -ENOENT ? "it does not exist on the target: put it on /cluster" : strerror(-error));
}

static bool has_same_owner(const struct msg_move_file_req *req, const struct stat *st)
{
	return st->st_uid == req->owner.uid && st->st_gid == req->owner.gid && st->st_mode == req->mode;
}

/* Opens what was found; nothing on the way is looked up again. */
static int compare_content(struct question *q, int at, const struct stat *st)
{
	struct digest digest;
	int r;

	if (!S_ISREG(st->st_mode) || (uint64_t)st->st_size != q->req->size || q->req->digest.len != DIGEST_LEN) {
		refuse(q, -ESTALE, "other-file", "the target has a different file: install the same one, or put it on /cluster");
		return q->error;
	}
	q->found.fd = open(FD_PATH(at), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	r = q->found.fd < 0 ? -errno : digest_get(q->digests, q->found.fd, DIGEST_MAX, &digest);
	if (r == -EAGAIN)
		refuse(q, r, "busy-file", "it is being written on the target: try again");
	else if (r)
		refuse(q, r, "other-file", strerror(-r));
	else if (memcmp(digest.sha256, q->req->digest.p, DIGEST_LEN))
		refuse(q, -ESTALE, "other-file", "the target has another version: install the same one, or put it on /cluster");
	return q->error;
}

static void look_for(struct question *q, int root)
{
	const struct msg_move_file_req *req = q->req;
	bool is_dir = S_ISDIR(req->mode);
	int want = !is_dir ? R_OK : req->flags & O_PATH ? X_OK : R_OK | X_OK;
	struct rights rights = { req->user.uid, req->user.gid, req->groups };
	_cleanup_close_ int at = rights_find(&rights, root, req->path, want);
	bool own = at >= 0;
	struct stat st;

	/* What it got from somebody with more rights, a daemon from its days as root: only if they are the same here. */
	if (at == -EACCES && !is_dir)
		at = rights_find(NULL, root, req->path, 0);
	if (at < 0 || fstat(at, &st)) {
		refuse_missing(q, at < 0 ? at : -errno);
		return;
	}
	if (!own && !has_same_owner(req, &st)) {
		refuse_missing(q, -EACCES);
		return;
	}
	if (is_dir && !S_ISDIR(st.st_mode))
		refuse(q, -ENOTDIR, "other-file", "it is not a directory on the target");
	else if (is_dir)
		q->found.fd = TAKE_FD(at);
	else if (compare_content(q, at, &st))
		return;
	q->found.dev = st.st_dev;
	q->found.ino = st.st_ino;
}

static bool has_directory_of(int root, const char *path)
{
	const char *slash = strrchr(path, '/');
	_cleanup_free_ char *dir = slash ? strndup(path, (size_t)(slash - path) + 1) : NULL;
	_cleanup_close_ int at = dir ? rights_find(NULL, root, dir, 0) : -1;

	return at >= 0;
}

/*
 * An upgrade may have removed a library's name. But without the program or the library's directory the node lacks the package, and the
 * process would miss the rest of it later.
 */
static bool is_other_version(const struct question *q, int root)
{
	if (q->error != -ENOENT)
		return q->error == -ESTALE;
	return q->offer->how & OFFER_SAVED || (!(q->offer->how & OFFER_PROGRAM) && has_directory_of(root, q->req->path));
}

/* A file that was unlinked on the source is often still installed here. */
static bool is_still_installed(struct question *q, int root)
{
	struct stat st;

	if (q->offer->how & OFFER_STAND_IN || !replaced_is_installed(q->req->path))
		return false;
	look_for(q, root);
	return !q->error && !fstat(q->found.fd, &st) && has_same_owner(q->req, &st);
}

static void look_for_offered(struct question *q, int root)
{
	if (q->offer->how & OFFER_EXTERNAL) {
		q->needs_copy = !is_still_installed(q, root);
	} else {
		look_for(q, root);
		q->needs_copy = is_other_version(q, root);
	}
	if (q->needs_copy)
		q->error = 0;
}

static void look(uv_work_t *work)
{
	struct question *q = work->data;
	_cleanup_close_ int root = -1;

	root = open(PROC_PATH("%d/root", q->job), O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (root < 0)
		refuse_missing(q, -errno);
	else if (q->offer)
		look_for_offered(q, root);
	else
		look_for(q, root);
}

bool target_file_exists(struct service *svc, const struct msg_move_file_req *req, char ret_reason[REASON_MAX])
{
	struct question q = { .work.data = &q, .digests = svc->digests, .req = req, .job = getpid() };

	look(&q.work);
	if (q.found.fd > 0)
		close(q.found.fd);
	memcpy(ret_reason, q.reason, REASON_MAX);
	return !q.error;
}

static int keep(struct target_files *f, uint32_t nr, const struct found *found)
{
	if (nr >= FILES_MAX)
		return -E2BIG;
	if (nr >= f->nr) {
		if (ARRAY_RESERVE(f->v, nr + 1))
			return -ENOMEM;
		memset(f->v + f->nr, 0, (nr + 1 - f->nr) * sizeof(*f->v));
		f->nr = nr + 1;
	}
	if (f->v[nr].fd)
		return -EEXIST;
	f->v[nr] = *found;
	return 0;
}

/*
 * Each user of the tree offers a file anew, and the first offer decides what stands for it. Returns whether the source must send the
 * contents.
 */
static bool take_offer(struct question *q)
{
	int fd = file_copy_find(q->t, q->offer->key);
	bool is_first = fd < 0;
	struct stat st;

	if (is_first && !q->needs_copy && !(q->offer->how & OFFER_EXTERNAL))
		return false; /* CRIU finds it by its name */
	if (is_first)
		fd = file_copy_add(q->t, q->offer, q->needs_copy ? -1 : q->found.fd);
	if (fd < 0) {
		refuse(q, fd, "other-file", fd == -EFBIG ? "at most 2 GiB of files can travel as copies: install the same version on the target" :
							   strerror(-fd));
		return false;
	}
	if (is_first && !q->needs_copy)
		return false;
	if (q->found.fd > 0)
		close(q->found.fd);
	q->found.fd = fcntl(fd, F_DUPFD_CLOEXEC, 1);
	if (q->found.fd < 0 || fstat(fd, &st)) {
		refuse(q, -errno, "other-file", strerror(errno));
		return false;
	}
	q->found.dev = st.st_dev;
	q->found.ino = st.st_ino;
	return is_first && !(q->offer->how & OFFER_STAND_IN);
}

static void answer(struct rpc_req *rq, bool is_offer, int error, const char *reason, bool wanted)
{
	uint32_t status = wire_status_from_errno(error);

	if (is_offer)
		rpc_reply(rq, 0, &(struct msg_move_file_offer_rep){ .error = status, .reason = reason, .wanted = wanted });
	else
		rpc_reply(rq, 0, &(struct msg_move_file_rep){ .error = status, .reason = reason });
}

static void looked(uv_work_t *work, int status)
{
	struct question *q = work->data;
	struct target *t = q->t;
	bool wanted = false;

	(void)status;
	if (!q->error && t->state != TARGET_RECEIVING)
		refuse(q, -ECANCELED, "unknown", "the move has already ended");
	if (!q->error && q->offer)
		wanted = take_offer(q);
	if (!q->error)
		q->error = files_of(t) ? keep(t->files, q->req->nr, &q->found) : -ENOMEM;
	if (q->error && q->found.fd > 0)
		close(q->found.fd);
	answer(q->rq, q->offer, q->error, q->error ? q->reason : "", wanted);
	free(q);
	target_unpend(t);
}

/* One of REQ and OFFER is NULL. */
static void begin_question(struct target *t, struct rpc_req *rq, const struct msg_move_file_req *req, const struct msg_move_file_offer_req *offer)
{
	struct question *q = calloc(1, sizeof(*q));

	if (!q) {
		answer(rq, offer, -ENOMEM, "out of memory", false);
		return;
	}
	if (offer)
		q->offered = (struct msg_move_file_req){
			.nr = offer->nr, .path = offer->path, .flags = offer->flags, .mode = offer->mode, .owner = offer->owner,
			.size = offer->size, .digest = offer->digest, .user = offer->user, .groups = offer->groups,
		};
	q->work.data = q;
	q->t = t;
	q->digests = t->svc->digests;
	q->rq = rq;
	q->req = offer ? &q->offered : req;
	q->offer = offer;
	q->job = t->guest->job.root;
	t->pending++;
	if (uv_queue_work(t->svc->loop, &q->work, look, looked))
		looked(&q->work, 0);
}

void target_file_compare(struct target *t, struct rpc_req *rq, const struct msg_move_file_req *req)
{
	begin_question(t, rq, req, NULL);
}

void target_file_offered(struct target *t, struct rpc_req *rq, const struct msg_move_file_offer_req *offer)
{
	if (S_ISREG(offer->mode))
		begin_question(t, rq, NULL, offer);
	else
		rpc_reply(rq, -EINVAL, NULL);
}

/* ---- [worker] the copy ---- */

struct copy {
	const struct target *t;
	struct target_files *f;
	struct wire_blob uses; /* of the process at hand */
	uint32_t nspid;
	uint64_t devpts; /* the job's own */
};

/* Any other terminal is somebody else's. */
static bool is_its_terminal(const struct copy *c, const struct held *h)
{
	return !(held_is_slave(h) || held_is_master(h)) || h->dev == c->devpts || transfers_gave_terminal(c->t, h);
}

static bool is_same(const struct target_files *f, const struct file_use *u, const struct held *h)
{
	/* The job may have got a root directory of its own since the comparison (job_dirs.h). */
	if (u->class == FILE_COMPARED && S_ISDIR(h->mode) && !strcmp(h->link, "/"))
		return true;
	/* Back at home, nothing marks a working directory in /opt as a data directory. A pair compares its private files. */
	if (u->class != FILE_PRIVATE && u->class != FILE_COMPARED && file_class_of(h, &f->cfs) != u->class)
		return false;
	switch (u->class) {
	case FILE_NAMELESS:
	case FILE_GOTO: return true;
	case FILE_CLUSTER: return h->ino == u->what;
	case FILE_GONE: return ((uint64_t)h->uid << 32 | h->gid) == u->what;
	case FILE_DEVICE: return h->rdev == u->what;
	case FILE_PRIVATE: return file_private_hash(h) == u->what || (h->kind == HELD_MAP && file_linked_hash(h) == u->what);
	case FILE_FOREIGN: return file_foreign_hash(h) == u->what;
	case FILE_KERNEL: return file_name_hash(h->link) == u->what;
	case FILE_COMPARED: break;
	}
	return u->class == FILE_COMPARED && u->what < f->nr && f->v[u->what].fd > 0 && f->v[u->what].dev == h->dev &&
	       f->v[u->what].ino == h->ino;
}

static int check(void *ctx, const struct held *h)
{
	struct copy *c = ctx;
	struct file_use use;

	if (file_use_find(&c->uses, h, &use) && is_same(c->f, &use, h) && is_its_terminal(c, h))
		return 0;
	reasons_add(&c->f->reasons, "other-file %s of %u: the target opened a different file than the process had, or it was "
		    "replaced during the move", h->link,
		    c->nspid);
	return -ESTALE;
}

static int check_copy(const struct target *t)
{
	struct target_files *f = t->files;
	struct wire_blob uses = { f->uses, f->uses_len };
	uint64_t devpts = held_devpts(f->job);
	_cleanup_tree_ struct tree tree = { 0 };
	int r = tree_read(&tree, f->job);

	plan_devs_read(f->job, f->cfs_type, &f->cfs);
	for (size_t i = 1; i < tree.nr && !r; i++) {
		struct copy c = { .t = t, .f = f, .nspid = (uint32_t)tree.procs[i].nspid, .devpts = devpts };
		pid_t pid = tree.procs[i].pid;

		c.uses = file_uses_of(&uses, c.nspid);
		if (!c.uses.len) /* CRIU's own, or a zombie */
			continue;
		r = held_all(pid, check, &c);
	}
	return r;
}

static void check_all(uv_work_t *work)
{
	struct target *t = work->data;
	int r = check_copy(t);

	if (r && !t->files->reasons.text)
		reasons_add(&t->files->reasons, "unknown: the files of the restored process cannot be read: %s", strerror(-r));
}

static void checked(uv_work_t *work, int status)
{
	struct target *t = work->data;

	(void)status;
	let_go(t->files);
	t->files->done(t, t->files->reasons.text);
	target_unpend(t);
}

void target_files_check(struct target *t, void (*done)(struct target *t, const char *reason))
{
	struct target_files *f = t->files;

	f->done = done;
	f->job = t->guest->job.root;
	f->cfs_type = t->svc->conf.cfs_type;
	f->work.data = t;
	t->pending++;
	if (uv_queue_work(t->svc->loop, &f->work, check_all, checked)) {
		reasons_add(&f->reasons, "unknown: out of memory");
		checked(&f->work, 0);
	}
}
