/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starting what was saved (source_save.c): the target is told what the source of a move would tell it, out of the directory. So what must
 * hold for a process that arrives holds for one that comes back: the same files, its limits, a place of its own.
 *
 * Life: checked and read in a worker -> does the original live? -> processor -> begin -> files -> the job's files are put back -> directories ->
 * images -> restore -> watch of its local files -> decide -> answered. One question at a time.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/config/config_keys.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/log.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/guest/guest.h"
#include "migrate/job/file_report.h"
#include "migrate/files/author.h"
#include "migrate/move/cpu_check.h"
#include "migrate/dump/former_groups.h"
#include "migrate/dump/closed_appends.h"
#include "migrate/move/load_local.h"
#include "migrate/move/substitutes.h"
#include "migrate/plan/files.h"
#include "migrate/dump/images.h"
#include "common/process/long_work.h"
#include "migrate/guest/context.h"
#include "migrate/guest/quorum.h"
#include "migrate/move/file_offer.h"
#include "migrate/move/load.h"
#include "migrate/move/load_vm.h"
#include "migrate/process/cpu.h"
#include "migrate/process/rights.h"
#include "migrate/dump/saved_dir_restore.h"
#include "migrate/job/spec.h"
#include "wire/errors.h"

#define TIMEOUT_MS 120000

/* A file of encoded messages, read whole. */
struct messages {
	char *buf;
	size_t len;
};

#define START_UNKNOWN UINT64_MAX /* in a checkpoint of 0.4.0 or earlier */

struct load {
	struct service *svc;
	struct rpc_req *rq;
	const struct msg_job_load_req *req; /* lives until the answer */
	uv_work_t work;
	struct saved saved;
	uint64_t move;
	uint32_t target, cpid; /* where it goes; what it was made of */
	uint64_t start; /* of that process, as in the message where */
	char job[JOB_ID_MAX], images_path[256];
	bool decided;
	struct messages begin, files, restore;
	struct msg_move_restore_req restore_request; /* points into `restore` */
	struct messages offers; /* none if an older version saved it */
	struct messages vm; /* IMAGES_VM; none for a process */
	struct messages backing; /* SAVED_BACKING */
	struct saved_dir dir; /* no entries: it was saved without --files */
	struct load_vm vm_files;
	struct messages points; /* SAVED_POINTS */
	struct load_files written;
	struct wire_writer renamed; /* those of them that the job follows, for substitutes_rename() */
	struct load_local local;
	struct rights reader; /* who has asked for the restart */
	struct present_groups groups;
	unsigned nr_overwritten; /* files of a process */
	char overwritten[400]; /* the last one */
	char newer[400]; /* where the later files of `dir` are, as a sentence */
	char *cpu_history; /* NULL: an older version saved it */
	struct wire_reader at; /* in files */
	/* the question that is under way */
	enum msg_type type;
	union {
		struct msg_where_req where;
		struct msg_cpu_features_req cpu;
		struct msg_vm_check_req vm;
		struct msg_move_begin_req begin;
		struct msg_move_file_req file;
		struct msg_move_dirs_req dirs;
		struct msg_move_chunk_req chunk;
		struct msg_watch_writers_req writers;
		struct msg_move_restore_req restore;
		struct msg_move_decide_req decide;
	} msg;
	struct images images;
	void *piece;
	int error;
	char reason[REASON_MAX];
	char warning[REASON_MAX]; /* in its place, if the job starts */
	struct load *next;
};

static void load_free(struct load *l)
{
	LL_DELETE(l->svc->loads, l);
	load_local_release(&l->local);
	saved_release(&l->saved);
	saved_dir_release(&l->dir);
	images_release(&l->images);
	images_remove(l->images_path);
	free(l->begin.buf);
	free(l->files.buf);
	free(l->offers.buf);
	free(l->vm.buf);
	free(l->backing.buf);
	free(l->points.buf);
	wire_writer_release(&l->renamed);
	free(l->restore.buf);
	free(l->cpu_history);
	free(l->groups.v);
	free(l->piece);
	free(l);
}

static void refuse(struct load *l, int error, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void refuse(struct load *l, int error, const char *fmt, ...)
{
	va_list ap;

	if (l->error)
		return;
	l->error = error;
	va_start(ap, fmt);
	vformat_line(l->reason, sizeof(l->reason), fmt, ap);
	va_end(ap);
}

enum move_verdict load_query(struct service *svc, uint64_t move)
{
	struct load *l;

	LL_SEARCH_SCALAR(svc->loads, l, move, move);
	return !l ? MOVE_ABORT : l->decided ? MOVE_COMMIT : MOVE_UNDECIDED;
}

struct tree_proc load_caller(struct service *svc, uint64_t move)
{
	struct load *l;

	LL_SEARCH_SCALAR(svc->loads, l, move, move);
	return l ? (struct tree_proc){ .pid = (pid_t)l->req->caller, .start = l->req->caller_start } : (struct tree_proc){ 0 };
}

/* ---- [worker] out of the directory ---- */

/* As saved_next_message(). */
static int next_file(const struct load *l, struct wire_reader *rd, struct msg_move_file_req *ret_f)
{
	const int r = saved_next_message(rd, MSG_move_file, ret_f);

	if (r > 0)
		former_groups_drop(&l->groups, &ret_f->user.gid, &ret_f->groups);
	return r;
}

static int take_image(void *ctx, const char *name)
{
	_cleanup_close_ int to = -1;
	struct load *l = ctx;
	char path[600];

	if (!strstr(name, ".img"))
		return 0;
	snprintf(path, sizeof(path), "%s/%s", l->images_path, name);
	to = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return to < 0 ? -errno : saved_extract(&l->saved, name, to);
}

/* A program can write to a file that it has created read-only, and its user could change that mode. */
static int find_writable(const struct rights *user, int root, const char *path)
{
	_cleanup_close_ int at = rights_find(user, root, path, W_OK);
	struct stat st;

	if (at != -EACCES)
		return TAKE_FD(at);
	at = rights_find(user, root, path, 0);
	return at >= 0 && !fstat(at, &st) && S_ISREG(st.st_mode) && st.st_uid == user->uid ? TAKE_FD(at) : -EACCES;
}

/* The file as its process could open it; or if it CREATES, a new one in its place. */
static int open_copy(const struct msg_move_file_req *f, int root, bool creates)
{
	const struct rights rights = { f->user.uid, f->user.gid, f->groups };
	_cleanup_close_ int at = find_writable(&rights, root, f->path), parent = -1;
	_cleanup_free_ char *dir = strdup(f->path);
	char *name = dir ? strrchr(dir, '/') : NULL;
	int fd;

	if (at >= 0) {
		fd = open(FD_PATH(at), O_RDWR | O_CLOEXEC);
		return fd < 0 ? -errno : fd;
	}
	if (at != -ENOENT || !name || !creates)
		return at;
	*name++ = 0;
	parent = rights_find(&rights, root, *dir ? dir : "/", W_OK | X_OK);
	if (parent < 0)
		return parent;
	fd = openat(parent, name, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, f->mode & 0777);
	if (fd >= 0 && (fchown(fd, f->owner.uid, f->owner.gid) || fchmod(fd, f->mode & 0777))) {
		close(fd);
		return -EPERM;
	}
	return fd < 0 ? -errno : fd;
}

/* What was written down of the copy must hold means another inode now. */
static void exchange_inode(struct msg_move_restore_req *restore, uint64_t old, uint64_t new)
{
	struct file_use use;

	for (size_t i = 0; file_use_get(&restore->uses, i, &use); i++)
		if (use.class == FILE_CLUSTER && use.what == old)
			file_use_set_inode(&restore->uses, i, new);
}

static const char *explain(int error)
{
	return error == -ENODATA	? "the checkpoint is not complete" :
	       error == -EKEYREJECTED	? "the checkpoint was changed since it was saved, or was not saved by a node of this "
	       "cluster" :
	       error == -EPROTONOSUPPORT ? "the checkpoint was saved by an incompatible version of CFS" :
					  strerror(-error);
}

static int take_vm_result(struct load *l, int error)
{
	if (error)
		refuse(l, error, "%s", l->vm_files.problem);
	return error;
}

/* Nothing is written over before it is known to be what was saved. */
static int add_vm_file(struct load *l, const struct msg_move_file_req *f, int root)
{
	const struct rights user = { f->user.uid, f->user.gid, f->groups };
	_cleanup_close_ int spool = saved_spool(&l->saved, O_RDWR), spare = saved_spool(&l->saved, O_RDWR), fd = -1;
	char name[32];
	struct stat st;
	int r;

	snprintf(name, sizeof(name), SAVED_FILE_FORMAT, f->nr);
	r = spool < 0 ? spool : spare < 0 ? spare : saved_extract(&l->saved, name, spool);
	fd = r ?: open_copy(f, root, true);
	r = fd < 0 ? fd : take_vm_result(l, load_vm_add(&l->vm_files, &user, f->path, fd, spool, spare));
	if (r || fstat(fd, &st))
		return r ?: -errno;
	exchange_inode(&l->restore_request, f->move, st.st_ino);
	return 0;
}

static int check_backing_files(struct load *l, int root)
{
	struct wire_reader rd = { (uint8_t *)l->backing.buf, (uint8_t *)l->backing.buf + l->backing.len };
	struct msg_move_file_req f;
	int r;

	while ((r = next_file(l, &rd, &f)) > 0) {
		const struct rights rights = { f.user.uid, f.user.gid, f.groups };
		_cleanup_close_ int fd = rights_find(&rights, root, f.path, R_OK);

		if (fd < 0) {
			refuse(l, fd, "%.800s: %s: the saved disk needs this backing file, so put it back", f.path, strerror(-fd));
			return fd;
		}
	}
	return r;
}

/* SAVED gets the name under which the job goes on with its file. NAME is the room for that. */
static int follow_file(struct load *l, struct msg_move_file_req *saved, unsigned hint, bool is_trial, char name[PATH_MAX])
{
	const int r = load_files_follow(&l->written, &(struct load_file){ saved->path, saved->nr, saved->move, hint }, name);

	if (r <= 0)
		return r;
	if (!is_trial) {
		file_report_put(&l->renamed, (struct file_report){ .path = saved->path });
		file_report_put(&l->renamed, (struct file_report){ .path = name });
	}
	saved->path = name;
	return l->renamed.err;
}

static unsigned hint_of(const struct load *l, const struct msg_move_file_req *saved)
{
	const unsigned hint = saved->nr < l->req->kept.len ? ((const uint8_t *)l->req->kept.p)[saved->nr] : RESET_BY_RULE;
	const bool is_in_dir = l->dir.nr && path_is_within(saved->path, l->dir.head.path);

	return hint | (is_in_dir && hint & RESET_BY_RULE ? RESET_WITH_DIRECTORY : 0);
}

/* With IS_TRIAL it only looks for a reason to stop. */
static int reset_file(struct load *l, struct msg_move_file_req saved, int root, bool is_trial)
{
	const unsigned hint = hint_of(l, &saved);
	char name[PATH_MAX];
	int r = follow_file(l, &saved, hint, is_trial, name);
	_cleanup_close_ int fd = r ?: hint == RESET_LEAVE ? -ENOENT : open_copy(&saved, root, false);
	struct load_file f = { saved.path, saved.nr, saved.move, hint, fd };
	struct load_step step;
	struct stat st;

	if (fd == -ENOENT && saved.path == name)
		return LOAD_FILES_RENAMED;
	r = fd < 0 && fd != -ENOENT ? fd : is_trial ? load_files_verify(&l->written, &f) : 0;
	r = r ?: load_files_judge(&l->written, &f, &step);

	/* The copy that is kept is for the caller to read. */
	if (!r && step.what && step.keeper && l->reader.uid && !rights_may_read(&l->reader, fd))
		r = -EACCES;
	if (r || is_trial || hint == RESET_LEAVE)
		return r;
	if (fd < 0)
		f.fd = fd = open_copy(&saved, root, true);
	if (fd >= 0 && step.what) {
		l->nr_overwritten++;
		format_line(l->overwritten, sizeof(l->overwritten), "%s", f.path);
	}
	r = fd < 0 ? fd : load_files_reset(&l->written, &f, &step);
	if (r || fstat(fd, &st))
		return r ?: -errno;
	exchange_inode(&l->restore_request, f.ino, st.st_ino);
	return 0;
}

static void refuse_file(struct load *l, int error, const char *path)
{
	const char *remedy = l->req->caller ? "put the old contents back, or add --with-changes" :
					      "add --force to replace it and keep a copy";

	if (error == LOAD_FILES_RENAMED)
		refuse(l, error, "%.600s: this file was renamed after the checkpoint: rename it back, or add %s to go on in a new file", path,
		       l->req->caller ? "--with-changes" : "--force");
	else if (error == LOAD_FILES_CHANGED && l->local.path)
		refuse(l, error, "%.600s: this file has changed since the checkpoint, and another program may have changed it: %s", path, remedy);
	else if (error == LOAD_FILES_CHANGED)
		refuse(l, error, "%.600s: another program has changed this file since the checkpoint, and the job cannot go on with that: %s", path, remedy);
	else if (error == LOAD_LOCAL_TAKEN && l->local.path)
		refuse(l, error, "%.600s: another user, or another kind of file, has that name on this node: move it away, or restart on another node", path);
	else if (error == -EACCES && l->local.path)
		refuse(l, error, "%.600s: the job needs this local file, and you may not make or use it on this node: ask root, or restart on another node", path);
	else
		refuse(l, error, "%.800s: %s", path, explain(error));
}

static int take_local_result(struct load *l, int error)
{
	if (l->local.replaced) {
		l->nr_overwritten++;
		format_line(l->overwritten, sizeof(l->overwritten), "/%s", TAKE_PTR(l->local.replaced));
	}
	if (error && l->local.path)
		refuse_file(l, error, PATH_JOIN("", l->local.path));
	l->local.path = NULL;
	return error;
}

static int reset_files(struct load *l, const struct messages *copies, int root, bool is_trial)
{
	struct wire_reader rd = { (uint8_t *)copies->buf, (uint8_t *)copies->buf + copies->len };
	struct msg_move_file_req f;
	int r;

	while ((r = next_file(l, &rd, &f)) > 0) {
		r = !l->vm.buf ? reset_file(l, f, root, is_trial) : is_trial ? 0 : add_vm_file(l, &f, root);
		if (r) {
			refuse_file(l, r, f.path);
			return r;
		}
	}
	return r;
}

static int check_closed_files(struct load *l, const struct messages *copies)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer open = { 0 };
	struct wire_reader rd = { (uint8_t *)copies->buf, (uint8_t *)copies->buf + copies->len };
	struct msg_move_file_req f;
	char path[PATH_MAX];
	struct stat st;
	int r;

	if (l->written.is_forced || l->written.is_supervised)
		return 0;
	/* An earlier restart may have made the file again. */
	while (next_file(l, &rd, &f) > 0) {
		wire_put_u64(&open, &f.move);
		if (!lstat(f.path, &st))
			wire_put_u64(&open, &(uint64_t){ st.st_ino });
	}
	r = open.err ?: closed_appends_find(l->images_path, wire_blob_of(&open), l->dir.nr ? l->dir.head.path : NULL, path);
	if (r == CLOSED_APPENDS_FOUND)
		refuse(l, r, "%.600s: the process has appended to this file since the checkpoint, and would do that again: remove those lines, and add --force", path);
	return r;
}

/* The job's own changes go with the checkpoint. A supervisor's checkpoints come and go in its directory. */
static void prepare_keepers(struct load *l)
{
	struct load_files *w = &l->written;
	int len = (int)strlen(l->req->dir);

	while (len > 1 && l->req->dir[len - 1] == '/')
		len--;
	while (l->req->caller && len > 1 && l->req->dir[--len] != '/')
		;
	*w = (struct load_files){ &l->saved, l->images_path, { l->points.buf, (uint32_t)l->points.len }, reset_load_author(l->images_path),
				  l->req->force && !l->req->caller, l->req->caller, .own.user = &l->reader, .foreign.user = &l->reader };
	snprintf(w->foreign.dir, sizeof(w->foreign.dir), "%.*s.newer-XXXXXX", len, l->req->dir);
	snprintf(w->own.dir, sizeof(w->own.dir), "%s/newer-XXXXXX", l->req->dir);
	/* A checkpoint in a snapshot or on a read-only disk leaves only the user's temporary files. */
	if (faccessat(l->saved.dir, ".", W_OK, 0)) {
		snprintf(w->own.dir, sizeof(w->own.dir), "/var/tmp/cfs-kept-XXXXXX");
		snprintf(w->foreign.dir, sizeof(w->foreign.dir), "/var/tmp/cfs-kept-XXXXXX");
	}
}

static void warn_of_replaced(struct load *l)
{
	const struct reset_keeper *k = &l->written.foreign;
	const size_t used = strlen(l->warning);

	if (!k->nr)
		return;
	format_line(l->newer, sizeof(l->newer), "the later contents of %.150s%s are kept in %.180s", k->first, k->nr > 1 ? " and other files" : "", k->dir);
	format_line(l->warning + used, sizeof(l->warning) - used, "%s%s", used ? "; " : "", l->newer);
}

static void note_restored(void *ctx, const char *path, uint64_t old, uint64_t new)
{
	struct load *l = ctx;

	l->nr_overwritten++;
	format_line(l->overwritten, sizeof(l->overwritten), "%s/%s", l->dir.head.path, path);
	exchange_inode(&l->restore_request, old, new);
}

static int put_back_dir(struct load *l)
{
	struct saved_dir_restore how = { note_restored, l };
	const size_t used = strlen(l->warning);
	int r = saved_dir_restore(&l->dir, &l->saved, &how);

	if (*how.newer) {
		format_line(l->newer, sizeof(l->newer), "what is newer than the checkpoint is kept in %.300s/%s", l->dir.head.path, how.newer);
		format_line(l->warning + used, sizeof(l->warning) - used, "%s%s", used ? "; " : "", l->newer);
	}
	if (r)
		refuse(l, r, "%s", l->dir.problem);
	return r;
}

/* What this thread writes counts as the job's, so that the next restart repeats an interrupted one. */
static int put_back_files(struct load *l)
{
	_cleanup_close_ int root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
	const char *type = l->svc->conf.cfs_type;
	struct messages copies = { 0 };
	int r = l->backing.buf ? check_backing_files(l, root) : 0;

	r = r ?: saved_read(&l->saved, "copies", &copies.buf, &copies.len) ?: reset_files(l, &copies, root, true);
	if (!r && !l->vm.buf)
		r = check_closed_files(l, &copies) ?:
		    take_local_result(l, load_local_judge(&l->local) ?: load_local_put_back(&l->local, &l->restore_request.uses)) ?:
		    load_local_pack(&l->local, l->target != l->local.node);
	if (!r && l->written.author)
		r = author_give(type, gettid(), l->written.author);
	if (!r && l->dir.nr)
		r = put_back_dir(l);
	r = r ?: reset_files(l, &copies, root, false);
	if (!r && l->renamed.len)
		r = substitutes_rename(l->images_path, wire_blob_of(&l->renamed));
	if (l->written.author)
		author_give(type, gettid(), AUTHOR_NONE);
	warn_of_replaced(l);
	free(copies.buf);
	return r ?: take_vm_result(l, load_vm_prepare(&l->vm_files));
}

static int take_optional(void *ctx, const char *name)
{
	struct load *l = ctx;

	if (!strcmp(name, SAVED_DIR_LIST))
		return saved_dir_load(&l->dir, &l->saved);
	if (!strcmp(name, SAVED_POINTS))
		return saved_read(&l->saved, name, &l->points.buf, &l->points.len);
	if (!strcmp(name, SAVED_BACKING))
		return saved_read(&l->saved, name, &l->backing.buf, &l->backing.len);
	return strcmp(name, SAVED_OFFERS) ? 0 : saved_read(&l->saved, name, &l->offers.buf, &l->offers.len);
}

static int read_all(struct load *l, struct saved *s)
{
	int r = images_create(l->images_path);

	s->scratch = l->images_path;
	if (!r)
		r = saved_read(s, "begin", &l->begin.buf, &l->begin.len);
	if (!r)
		r = saved_read(s, "files", &l->files.buf, &l->files.len);
	if (!r)
		r = saved_read(s, "restore", &l->restore.buf, &l->restore.len);
	if (!r)
		r = saved_each(s, take_optional, l);
	if (!r)
		r = saved_each(s, take_image, l);
	if (!r)
		r = former_groups_drop_in_images(&l->groups, l->images_path);
	if (r)
		return r;
	former_groups_drop(&l->groups, &l->dir.head.rights.gid, &l->dir.head.rights.groups);
	r = file_load(l->images_path, IMAGES_VM, IMAGES_VM_MAX, &l->vm.buf, &l->vm.len);
	prepare_keepers(l);
	return r == -ENOENT ? load_local_open(&l->local) : r;
}

static int take_substitutes(struct load *l, const struct rights *user)
{
	struct wire_reader rd = { (uint8_t *)l->restore.buf, (uint8_t *)l->restore.buf + l->restore.len };

	if (saved_next_message(&rd, MSG_move_restore, &l->restore_request) != 1)
		return -EBADMSG;
	if (l->req->caller)
		return substitutes_apply(l->saved.dir, user, l->images_path, &l->restore_request.uses);
	if (!faccessat(l->saved.dir, FILE_REPORT_NEEDS_SUPERVISOR, F_OK, AT_SYMLINK_NOFOLLOW))
		refuse(l, -EOPNOTSUPP, "%.800s: only cfs run --resume can put back the local files of this job: run its command again", l->req->dir);
	return 0;
}

static void check_signer(struct load *l, uint32_t node, const uint8_t key[32])
{
	int r = config_gate(l->svc->config, node, key);

	if (r == -EKEYREJECTED && !config_key_is_former(l->svc->config, node, key))
		refuse(l, -EKEYREVOKED, "%.800s: the key that signed this checkpoint is no longer valid: see cfs-key(1)", l->req->dir);
	else if (r && r != -EKEYREJECTED)
		refuse(l, -EKEYREVOKED, "%.800s: the node that saved this checkpoint is no longer a member of the cluster",
		       l->req->dir);
}

static void read_directory(uv_work_t *w)
{
	struct load *l = w->data;
	const struct wire_cred *by = &l->req->by;
	const struct rights reader = { by->uid, by->gid, l->req->groups };
	_cleanup_free_ char *head = NULL;
	uint8_t key[32];
	char tls[4096];
	uint32_t node, user;
	uint64_t saved_s = 0;
	int r;

	l->reader = reader;
	snprintf(tls, sizeof(tls), "%s/tls", l->svc->conf.state_dir);
	r = saved_open(l->req->dir, &reader, tls, &l->saved, &head, &node, key);
	if (!r)
		check_signer(l, node, key);
	l->start = START_UNKNOWN;
	if (!r && sscanf(head, "pid %u saved %" SCNu64 " user %u start %" SCNu64, &l->cpid, &saved_s, &user, &l->start) < 3)
		r = -EBADMSG;
	l->local.saved_ns = saved_s * NSEC_PER_SEC;
	/* What a user has saved is his alone (source_save.c); root may have saved anybody. */
	if (!r && by->uid && by->uid != user)
		refuse(l, -EPERM, "%.800s: another user has saved this checkpoint: restart it as that user or as root",
		       l->req->dir);
	if (!r && !l->error)
		r = present_groups_find(&reader, &l->groups) ?: read_all(l, &l->saved) ?: take_substitutes(l, &reader);
	if (r)
		refuse(l, r, "%.800s: %s", l->req->dir, explain(r));
}

/* ---- the target ---- */

static void mention_overwritten(struct load *l)
{
	char cause[REASON_MAX];

	memcpy(cause, l->reason, sizeof(cause));
	format_line(l->reason, sizeof(l->reason), "%.*s; %s %s already replaced from the checkpoint",
		    (int)(sizeof(cause) - strlen(l->overwritten)) - 80, cause, l->overwritten,
		    l->nr_overwritten > 1 ? "and other files were" : "was");
}

static void finish(struct load *l)
{
	struct msg_job_load_rep rep = { .error = wire_status_from_errno(l->error), .reason = l->error ? l->reason : l->warning, .job = l->job, .node = l->target };
	const struct guest *g = l->error ? NULL : guest_by_id(l->svc, l->job);
	const pid_t first = g ? guest_first_process(g) : 0;

	rep.tty = l->restore_request.io.tty;
	if (first)
		rep.cpid = guest_cpid(l->svc, g, g->root, first);
	if (l->error && l->nr_overwritten)
		mention_overwritten(l);
	if (l->error && *l->newer) {
		const size_t used = MIN(strlen(l->reason), sizeof(l->reason) - strlen(l->newer) - 3);

		format_line(l->reason + used, sizeof(l->reason) - used, "; %s", l->newer);
	}
	if (l->error)
		log_info("migrate", "cannot restart checkpoint %s: %s", l->req->dir, l->reason);
	else
		log_info("migrate", "restarted checkpoint %s on %s", l->req->dir, service_node_name(l->svc, l->target));
	rpc_reply(l->rq, 0, &rep);
	load_free(l);
}

static void answered(void *ctx, int status, const void *rep);

static void ask(struct load *l, enum msg_type type)
{
	l->type = type;
	service_call(l->svc, type == MSG_where || type == MSG_watch_writers ? l->svc->conf.node_id : l->target, type, &l->msg, TIMEOUT_MS, answered, l);
}

static void decide(struct load *l, bool commit)
{
	l->decided = commit;
	l->msg.decide = (struct msg_move_decide_req){ .move = l->move, .commit = commit };
	ask(l, MSG_move_decide);
}

static void ask_begin(struct load *l)
{
	struct wire_reader rd = { (uint8_t *)l->begin.buf, (uint8_t *)l->begin.buf + l->begin.len };

	if (saved_next_message(&rd, MSG_move_begin, &l->msg.begin) != 1) {
		refuse(l, -EBADMSG, "%.800s: the checkpoint is damaged", l->req->dir);
		finish(l);
		return;
	}
	l->msg.begin.move = l->move;
	l->msg.begin.job = l->job;
	l->msg.begin.home = l->svc->conf.node_id;
	l->msg.begin.moves = 1;
	l->msg.begin.cpid = 0;
	l->msg.begin.waited = JOB_WAITED;
	if (l->req->caller)
		l->msg.begin.limits = "";
	ask(l, MSG_move_begin);
}

/* Its processes get new cluster pids: the old ones may be others' by now. */
static void ask_restore(struct load *l)
{
	l->msg.restore = l->restore_request;
	l->msg.restore.move = l->move;
	l->msg.restore.pids = (struct wire_blob){ 0 };
	l->msg.restore.parent = l->msg.restore.parent_cpid = 0; /* whoever that was has nothing to do with it */
	/* Who follows it from here on counts from 0. */
	l->msg.restore.io.in_off = l->msg.restore.io.out_off = l->msg.restore.io.err_off = 0;
	ask(l, MSG_move_restore);
}

static void ask_image(struct load *l)
{
	size_t len;
	int r;

	l->msg.chunk = (struct msg_move_chunk_req){ .move = l->move };
	r = images_next(&l->images, l->piece, &l->msg.chunk.file, &l->msg.chunk.off, &len);
	if (r > 0) {
		l->msg.chunk.data = (struct wire_blob){ l->piece, (uint32_t)len };
		ask(l, MSG_move_chunk);
	} else if (r) {
		refuse(l, r, "%.800s: %s", l->req->dir, strerror(-r));
		decide(l, false);
	} else {
		ask_restore(l);
	}
}

static void ask_watch(struct load *l)
{
	l->msg.writers = (struct msg_watch_writers_req){ l->written.author, 0, wire_blob_of(&l->local.written) };
	ask(l, MSG_watch_writers);
}

static void put_back_all(uv_work_t *w)
{
	struct load *l = w->data;
	int r = put_back_files(l) ?: images_complete(&l->images, l->images_path);

	if (r)
		refuse(l, r, "%.800s: %s", l->req->dir, explain(r));
}

static void were_put_back(uv_work_t *w, int status)
{
	struct load *l = w->data;

	(void)status;
	l->msg.dirs = (struct msg_move_dirs_req){ l->move, l->local.base.origin, { l->local.dirs.text, (uint32_t)l->local.dirs.len } };
	if (l->error)
		decide(l, false);
	else if (l->vm.buf)
		ask_image(l);
	else
		ask(l, MSG_move_dirs);
}

/* [worker] */
static void replace_vm_files(uv_work_t *w)
{
	struct load *l = w->data;

	take_vm_result(l, load_vm_replace(&l->vm_files));
}

static void vm_files_replaced(uv_work_t *w, int status)
{
	struct load *l = w->data;

	(void)status;
	decide(l, !l->error);
}

/* [worker] */
static void finish_files(uv_work_t *w)
{
	struct load *l = w->data;
	char cause[REASON_MAX], removed[LOAD_LOCAL_TEXT_MAX];
	const char *more = l->vm_files.nr && load_vm_finish(&l->vm_files, l->error) ? l->vm_files.problem : removed;

	load_local_finish(&l->local, l->error ? NULL : l->job, removed);
	if (!*more)
		return;
	memcpy(cause, l->reason, sizeof(cause));
	format_line(l->reason, sizeof(l->reason), "%.400s; %s", cause, more);
}

static void files_finished(uv_work_t *w, int status)
{
	(void)status;
	finish(w->data);
}

static void ask_next(struct load *l);

/* [worker] */
static int open_offered(void *ctx, uint32_t nr)
{
	const struct load *l = ctx;

	return file_offer_extract(&l->saved, nr, l->images_path);
}

static void offered(void *ctx, int status, const char *refusal)
{
	struct load *l = ctx;

	if (status || refusal)
		refuse(l, refusal ? -EOPNOTSUPP : status, "%s: %.900s", service_node_name(l->svc, l->target), refusal ? refusal : wire_error_text(status));
	if (l->error)
		decide(l, false);
	else
		ask_next(l);
}

static void ask_for_file(struct load *l)
{
	struct file_offer offer = { .svc = l->svc, .node = l->target, .open = open_offered, .error = &l->error, .done = offered, .ctx = l };

	l->msg.file.move = l->move;
	if (!file_offer_find(l->offers.buf, l->offers.len, l->msg.file.nr, &offer.req)) {
		ask(l, MSG_move_file);
		return;
	}
	offer.req.move = l->move;
	former_groups_drop(&l->groups, &offer.req.user.gid, &offer.req.groups);
	file_offer_send(&offer);
}

static void ask_next(struct load *l)
{
	int r = next_file(l, &l->at, &l->msg.file);

	if (r > 0) {
		ask_for_file(l);
		return;
	}
	if (!r)
		r = long_work_queue(l->svc->loop, &l->work, put_back_all, were_put_back);
	if (r) {
		refuse(l, r, "%.800s: %s", l->req->dir, strerror(-r));
		decide(l, false);
	}
}

/* Its node may be off: nobody can say then that it lives. */
static void take_where(struct load *l, int status, const struct msg_where_rep *rep)
{
	/* A process can join a job by a move, but never leaves one. */
	const bool is_another = !status && rep->start && l->start != START_UNKNOWN && rep->start != l->start;

	if (!status && !rep->error && !is_another && !l->req->force) {
		refuse(l, -EBUSY, "process %u, which was saved, still runs on %s: end it, or use --force if another process "
		       "has that pid now", l->cpid,
		       service_node_name(l->svc, rep->node));
		finish(l);
		return;
	}
	if (l->vm.buf) {
		l->msg.vm = (struct msg_vm_check_req){ { l->vm.buf, (uint32_t)l->vm.len } };
		ask(l, MSG_vm_check);
		return;
	}
	if (!l->cpu_history)
		log_warn("migrate", "%s was saved by an older version of CFS, which did not record the "
			 "processor: it is started without a comparison", l->req->dir);
	ask(l, MSG_cpu_features);
}

static void take_vm_check(struct load *l, int status, const struct msg_vm_check_rep *rep)
{
	const char *reason = status == -ENOSYS ? VM_TOO_OLD : status ? wire_error_text(status) : rep->reason;

	if (*reason) {
		refuse(l, -EOPNOTSUPP, "%s: %.900s", service_node_name(l->svc, l->target), reason);
		finish(l);
		return;
	}
	ask(l, MSG_cpu_features);
}

static void take_cpu(struct load *l, int status, const struct msg_cpu_features_rep *rep)
{
	const char *node = service_node_name(l->svc, l->target);
	char reason[REASON_MAX] = "";
	int r = cpu_check_answer(l->cpu_history ?: CPU_UNDESCRIBED, node, status, rep, reason);

	if (r) {
		refuse(l, r, "%s: %.900s", node, *reason ? reason : wire_error_text(r));
		finish(l);
		return;
	}
	ask_begin(l);
}

/* Four of them say why not in the same way. */
static void take_answer(struct load *l, int status, const void *rep)
{
	const char *node = service_node_name(l->svc, l->target);
	const struct msg_move_begin_rep *b = rep;
	const struct msg_move_file_rep *f = rep;
	const struct msg_move_restore_rep *v = rep;
	uint32_t error = status ? 0 : l->type == MSG_move_begin ? b->error : l->type == MSG_move_file ? f->error : l->type == MSG_move_restore ? v->error : 0;

	if (status)
		refuse(l, status, "%s: %s", node, wire_error_text(status));
	else if (l->type == MSG_move_dirs && *((const struct msg_move_dirs_rep *)rep)->reason)
		refuse(l, -EOPNOTSUPP, "%s: %.900s", node, ((const struct msg_move_dirs_rep *)rep)->reason);
	else if (error)
		refuse(l, -EOPNOTSUPP, "%s: %.900s", node, l->type == MSG_move_begin ? b->reason : l->type == MSG_move_file ? f->reason : v->reason);
}

/* A job that ends with its caller must not begin to run after that has died. */
static void check_caller(struct load *l)
{
	const struct guest *g = guest_by_id(l->svc, l->job);

	if (g && guest_has_lost_caller(g))
		refuse(l, -ESRCH, "the command that asked for the restart has ended");
}

static void answered(void *ctx, int status, const void *rep)
{
	struct load *l = ctx;

	if (l->type == MSG_where) {
		take_where(l, status, rep);
		return;
	}
	if (l->type == MSG_vm_check) {
		take_vm_check(l, status, rep);
		return;
	}
	if (l->type == MSG_cpu_features) {
		take_cpu(l, status, rep);
		return;
	}
	if (l->type == MSG_move_decide) {
		if (l->decided && status)
			refuse(l, status, "the restored process ended before it could run: %s", wire_error_text(status));
		l->decided = !l->error;
		uv_queue_work(l->svc->loop, &l->work, finish_files, files_finished);
		return;
	}
	take_answer(l, status, rep);
	check_caller(l);
	if (l->error)
		decide(l, false);
	else if (l->type == MSG_move_restore && l->vm_files.nr)
		uv_queue_work(l->svc->loop, &l->work, replace_vm_files, vm_files_replaced);
	else if (l->type == MSG_move_restore && l->written.author && l->local.archive.nr)
		ask_watch(l);
	else if (l->type == MSG_move_restore || l->type == MSG_watch_writers)
		decide(l, true);
	else if (l->type == MSG_move_dirs || l->type == MSG_move_chunk)
		ask_image(l);
	else
		ask_next(l);
}

static void was_read(uv_work_t *w, int status)
{
	struct load *l = w->data;
	int r = l->error;

	(void)status;
	l->at = (struct wire_reader){ (uint8_t *)l->files.buf, (uint8_t *)l->files.buf + l->files.len };
	l->piece = malloc(IMAGES_PIECE);
	if (!r)
		r = !l->piece ? -ENOMEM : images_open(&l->images, l->images_path);
	if (!r)
		r = cpu_history_load(l->images.dir, &l->cpu_history);
	if (r) {
		refuse(l, r, "%.800s: %s", l->req->dir, strerror(-r));
		finish(l);
		return;
	}
	l->msg.where = (struct msg_where_req){ .cpid = l->cpid };
	ask(l, MSG_where);
}

/* ---- asked ---- */

static void on_load(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_load_req *req = msg;
	struct service *svc = ctx;
	const struct config_node *n = *req->node ? config_node_called(svc->config, req->node) : service_node(svc, svc->conf.node_id);
	struct load *l = calloc(1, sizeof(*l));

	(void)conn;
	if (!l) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	l->svc = svc;
	l->rq = rq;
	l->req = req;
	l->move = service_random();
	l->images.fd = l->images.dir = -1;
	l->saved = SAVED_NONE;
	l->local = (struct load_local){ &l->written, &l->reader, svc->conf.node_id, .base.fd = -1, .root = -1 };
	l->work.data = l;
	snprintf(l->job, sizeof(l->job), LOAD_JOB_FORMAT, svc->conf.node_id, l->move);
	snprintf(l->images_path, sizeof(l->images_path), "%s/load-%016" PRIx64, svc->images_dir, l->move);
	LL_PREPEND(svc->loads, l);
	if (!n || n->state != NODE_UP) {
		refuse(l, -EHOSTUNREACH, n ? "%s is not up" : "there is no node %s", n ? n->name : req->node);
		finish(l);
		return;
	}
	l->target = n->id;
	if (long_work_queue(svc->loop, &l->work, read_directory, was_read)) {
		refuse(l, -ENOMEM, "out of memory");
		finish(l);
	}
}

void load_handlers(struct service *svc)
{
	quorum_handle(svc, MSG_job_load, on_load);
}

bool load_goes_to(const struct service *svc, uint32_t node)
{
	const struct load *l;

	LL_SEARCH_SCALAR(svc->loads, l, target, node);
	return l;
}
