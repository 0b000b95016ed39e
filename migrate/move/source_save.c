/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Saving a tree is a move that is called off: it is planned, stopped, dumped and looked at as for one, what the target would be told is
 * written down, and then it goes on where it was. What is started from it later is told the same (load.c).
 *
 * While it stands still only the files that it has open for writing are seen to: small ones are copied, and of large ones the mount is
 * told to keep what they are now. All the rest is done when it runs again.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/plan/files.h"
#include "migrate/plan/replaced.h"
#include "migrate/process/rights.h"
#include "migrate/dump/saved.h"
#include "migrate/move/file_copy.h"
#include "migrate/move/load.h"
#include "migrate/move/source_internal.h"
#include "wire/errors.h"

#define COPIES_MAX 4096u

/* A file that the tree has open for writing. */
struct copy {
	uint64_t ino;
	char *path;
	char name[16]; /* in the directory */
	struct saved_put put;
};

struct source_save {
	uv_work_t work;
	char *path;
	struct saved saved;
	struct plan_devs cfs;
	char images[300]; /* where they are when the process goes on */
	struct wire_writer copies; /* what the contents are of */
	struct wire_writer backing; /* SAVED_BACKING */
	struct copy files[COPIES_MAX];
	size_t nr;
	int error;
	char reason[512];
};

void source_save_release(struct source *s)
{
	if (!s->save)
		return;
	if (s->save->images[0])
		images_remove(s->save->images);
	for (size_t i = 0; i < s->save->nr; i++) {
		saved_put_release(&s->save->files[i].put);
		free(s->save->files[i].path);
	}
	saved_release(&s->save->saved);
	wire_writer_release(&s->save->copies);
	wire_writer_release(&s->save->backing);
	free(s->save->path);
	free(s->save);
	s->save = NULL;
}

static void refuse_for(struct source_save *sv, int error, const char *what, const char *why)
{
	if (sv->error)
		return;
	sv->error = error;
	format_line(sv->reason, sizeof(sv->reason), "%.400s: %s", what, why);
}

static void refuse(struct source_save *sv, int error, const char *what)
{
	refuse_for(sv, error, what, strerror(-error));
}

static const char *why_not_copied(int error)
{
	if (error == -ETXTBSY)
		return "another node or mount changed it while it was copied";
	return error == -EOWNERDEAD ? "the mount's daemon ended while it was copied" : strerror(-error);
}

/* [worker] Copies of a checkpoint that has failed are of no use, and may have the room that the process needs. */
static void remove_copies(struct source_save *sv)
{
	for (size_t i = 0; i < sv->nr; i++) {
		saved_put_release(&sv->files[i].put);
		saved_remove_file(&sv->saved, sv->files[i].name);
	}
}

/* Runs FN in a worker, then DONE on the loop; s->error is set when it refused. */
static void work(struct source *s, uv_work_cb fn, uv_after_work_cb done)
{
	s->save->work.data = s;
	s->pending++;
	if (uv_queue_work(s->svc->loop, &s->save->work, fn, done)) {
		refuse(s->save, -ENOMEM, "the checkpoint");
		done(&s->save->work, 0);
	}
}

static void take_error(struct source *s)
{
	if (s->save->error)
		source_fail(s, s->save->error, "%s", s->save->reason);
}

/* ---- [worker] before anything is stopped ---- */

/*
 * The images have all of its memory. Who may not look into that, as by ptrace(2), may not have them. It may begin a set-uid program at any
 * time, so this is asked again when it stands still, before he has anything of it.
 */
static bool is_open_to(const struct tree *tree, uint32_t uid)
{
	struct rights rights;
	struct stat st;

	for (size_t i = 0; i < tree->nr && uid; i++) {
		if (stat(PROC_PATH("%d/status", tree->procs[i].pid), &st) || st.st_uid != uid /* not dumpable: root's */ || rights_of_plain(tree->procs[i].pid, uid, &rights))
			return false;
	}
	return true;
}

static bool refuse_foreign(struct source *s)
{
	bool is_open = is_open_to(&s->tree, s->p.uid);

	if (!is_open)
		refuse(s->save, -EPERM, "only root may save a process that has more privileges than its user");
	return !is_open;
}

static void make_directory(uv_work_t *w)
{
	struct source *s = w->data;
	struct source_save *sv = s->save;
	struct rights owner = { 0 };
	struct stat st;
	int r = 0;

	if (refuse_foreign(s))
		return;
	if (s->p.uid)
		r = rights_of_plain(s->p.root, s->p.uid, &owner);
	if (!r)
		r = saved_create(s->p.save, &owner, &sv->saved);
	if (r) {
		refuse(sv, r, s->p.save);
		return;
	}
	sv->saved.is_vm = s->is_vm;
	plan_devs_read(s->p.root, s->svc->conf.cfs_type, &sv->cfs);
	if (fstat(sv->saved.dir, &st) == 0 && !plan_devs_has(&sv->cfs, st.st_dev))
		log_info("migrate", "checkpoint %s is on a local filesystem, so only this node can read it", s->p.save);
}

static void compared(struct source *s)
{
	source_feed(s, s->error ? SOURCE_REFUSED : SOURCE_ACCEPTED);
}

static void made(uv_work_t *w, int status)
{
	struct source *s = w->data;

	(void)status;
	take_error(s);
	s->begun_at = uv_hrtime();
	if (s->error)
		source_feed(s, SOURCE_REFUSED);
	else
		source_files_compare(s, compared);
	source_unpend(s);
}

void source_save_begin(struct source *s)
{
	s->save = calloc(1, sizeof(*s->save));
	/* Who asked may have his answer before it is done: when he is of the tree. */
	if (s->save)
		s->p.save = s->save->path = strdup(s->p.save);
	if (!s->save || !s->p.save) {
		source_fail(s, -ENOMEM, "out of memory");
		source_feed(s, SOURCE_REFUSED);
		return;
	}
	s->save->saved = SAVED_NONE;
	wire_writer_init(&s->save->copies);
	s->save->copies.level = s->save->backing.level = s->svc->config->level;
	work(s, make_directory, made);
}

/* ---- [worker] while it stands still ---- */

/* Described like a file that is compared; move: its inode number, nr: the number of its copy. */
static int open_to_read(void *ctx)
{
	int fd = open(ctx, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

	return fd < 0 ? -errno : fd;
}

static int begin_copy(struct source_save *sv, const struct held *h, int fd)
{
	const size_t name_len = sv->saved.is_vm ? replaced_name_len(h->link) : strlen(h->link); /* as in plan_vm.c */
	struct copy *c = &sv->files[sv->nr];
	int r;

	*c = (struct copy){ .ino = h->ino, .path = strndup(h->link, name_len), .put = SAVED_PUT_NONE };
	snprintf(c->name, sizeof(c->name), "files.%zu", sv->nr++);
	r = c->path ? saved_put_begin(&sv->saved, c->name, fd, &c->put) : -ENOMEM;
	if (r > 0)
		log_info("migrate", "%s/%s is copied when the process runs again", sv->path, c->name);
	return r < 0 ? r : 0;
}

static int copy_file(struct source_save *sv, const struct held *h)
{
	struct msg_move_file_req req = { .move = h->ino, .nr = (uint32_t)sv->nr, .mode = h->mode, .owner = { h->uid, h->gid } };
	struct rights rights;
	char path[128];
	_cleanup_close_ int fd = -1;
	int r = rights_of(h->pid, &rights);

	/* He has the copy then: so as he could read it, which who writes to it perhaps cannot. */
	held_path(h, path, sizeof(path));
	if (!r)
		r = fd = sv->saved.owner.uid ? rights_use(&sv->saved.owner, open_to_read, path) : open_to_read(path);
	if (r < 0)
		return r;
	req.user = (struct wire_cred){ rights.uid, rights.gid };
	req.groups = rights.groups;
	r = begin_copy(sv, h, fd);
	req.path = sv->files[req.nr].path;
	return r ? r : saved_put_message(&sv->copies, MSG_move_file, &req);
}

static bool is_copied(const struct source_save *sv, uint64_t ino)
{
	for (size_t i = 0; i < sv->nr; i++)
		if (sv->files[i].ino == ino)
			return true;
	return false;
}

static int copy_written(void *ctx, const struct held *h)
{
	struct source_save *sv = ctx;
	bool written = (h->flags & O_ACCMODE) != O_RDONLY && !(h->flags & O_PATH) && (h->kind != HELD_MAP || h->shared);
	int r;

	if (written && S_ISREG(h->mode) && h->nlink && plan_place_of(&sv->cfs, h)) {
		refuse_for(sv, -EOPNOTSUPP, h->link, "it is open for writing on an external filesystem, which cannot take a "
			   "snapshot of it: put it on a CFS filesystem");
		return -EOPNOTSUPP;
	}
	if (!written || !S_ISREG(h->mode) || !h->nlink || !plan_devs_has(&sv->cfs, h->dev))
		return 0;
	if (is_copied(sv, h->ino))
		return 0;
	r = sv->nr < COPIES_MAX ? copy_file(sv, h) : -E2BIG;
	if (r)
		refuse_for(sv, r, h->link, why_not_copied(r));
	return r;
}

static int note_backing_file(void *ctx, const struct held *h)
{
	struct source_save *sv = ctx;
	char path[sizeof(h->link)];
	struct msg_move_file_req req = { .path = path };
	struct rights rights;
	int r;

	if (h->fd <= STDERR_FILENO || !S_ISREG(h->mode) || (h->flags & O_ACCMODE) != O_RDONLY || !plan_devs_has(&sv->cfs, h->dev))
		return 0;
	/* After a migration, QEMU has the disk itself open for reading. */
	if (is_copied(sv, h->ino))
		return 0;
	snprintf(path, sizeof(path), "%.*s", (int)replaced_name_len(h->link), h->link);
	r = rights_of(h->pid, &rights);
	if (!r) {
		req.user = (struct wire_cred){ rights.uid, rights.gid };
		req.groups = rights.groups;
		r = saved_put_message(&sv->backing, MSG_move_file, &req);
	}
	if (r)
		refuse(sv, r, path);
	return r;
}

static void copy_files(uv_work_t *w)
{
	struct source *s = w->data;
	struct source_save *sv = s->save;

	if (refuse_foreign(s))
		return;
	for (size_t i = 0; i < s->tree.nr && !sv->error; i++)
		if (held_fds(s->tree.procs[i].pid, copy_written, sv) == 0)
			held_maps(s->tree.procs[i].pid, copy_written, sv);
	if (s->is_vm)
		held_fds(s->p.root, note_backing_file, sv);
	/* What puts the process back removes the directory of the images. */
	snprintf(sv->images, sizeof(sv->images), "%s.saved", s->images_path);
	if (!sv->error && rename(s->images_path, sv->images))
		refuse(sv, -errno, sv->images);
	if (sv->error)
		remove_copies(sv);
}

static void copied(uv_work_t *w, int status)
{
	struct source *s = w->data;

	(void)status;
	take_error(s);
	s->sent_at = uv_hrtime();
	source_feed(s, SOURCE_VOTE_NO); /* all that there is to a move but the decision */
	source_unpend(s);
}

void source_save_files(struct source *s)
{
	work(s, copy_files, copied);
}

/* ---- [worker] it runs again ---- */

static int add_images(struct source_save *sv)
{
	_cleanup_dir_ DIR *d = opendir(sv->images);
	int r = d ? 0 : -errno;

	DIR_FOREACH(d, e) {
		_cleanup_close_ int fd = -1;

		if (r || !strstr(e->d_name, ".img"))
			continue;
		fd = openat(dirfd(d), e->d_name, O_RDONLY | O_CLOEXEC);
		r = fd < 0 ? -errno : saved_add_file(&sv->saved, e->d_name, fd);
	}
	return r;
}

static int add_message(struct source *s, const char *name, enum msg_type type, const void *req)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	w.level = s->svc->config->level;
	r = saved_put_message(&w, type, req);
	if (!r)
		r = saved_add(&s->save->saved, name, w.buf, w.len);
	wire_writer_release(&w);
	return r;
}

/* This comes first: until it is done, writes are slower and other nodes can spoil it. */
static int finish_copies(struct source_save *sv)
{
	for (size_t i = 0; !sv->error && i < sv->nr; i++) {
		int r = saved_put_finish(&sv->files[i].put);

		if (r)
			refuse_for(sv, r, sv->files[i].path, why_not_copied(r));
	}
	return sv->error;
}

static int list_copies(struct source_save *sv)
{
	int r = 0;

	for (size_t i = 0; !r && i < sv->nr; i++)
		r = saved_list_file(&sv->saved, sv->files[i].name);
	return r;
}

/* What the target of a move is told. */
static int add_messages(struct source *s)
{
	struct saved *to = &s->save->saved;
	struct msg_move_restore_req restore;
	struct msg_move_begin_req begin;
	struct wire_writer files;
	char limits[LIMITS_LEN];
	int r;

	source_begin_message(s, limits, &begin);
	source_restore_message(s, &restore);
	wire_writer_init(&files);
	r = source_files_write(s, &files);
	if (!r)
		r = saved_add(to, "files", files.buf, files.len);
	wire_writer_release(&files);
	if (!r)
		r = add_message(s, "begin", MSG_move_begin, &begin);
	if (!r)
		r = add_message(s, "restore", MSG_move_restore, &restore);
	if (!r && s->save->backing.len)
		r = saved_add(to, SAVED_BACKING, s->save->backing.buf, s->save->backing.len);
	return r ? r : saved_add(to, "copies", s->save->copies.buf, s->save->copies.len);
}

static void write_rest(uv_work_t *w)
{
	struct source *s = w->data;
	struct source_save *sv = s->save;
	const char *what = s->p.save;
	char head[256], tls[4096];
	int r = finish_copies(sv);

	if (!r)
		r = add_messages(s);
	if (!r)
		r = list_copies(sv);
	if (!r)
		r = add_images(sv);
	if (!r)
		r = source_save_copies(s, &sv->saved, &what);
	snprintf(head, sizeof(head), "pid %u\nsaved %lld\nuser %u\n", s->p.cpid, (long long)time(NULL), s->p.uid);
	snprintf(tls, sizeof(tls), "%s/tls", s->svc->conf.state_dir);
	if (!r)
		r = saved_seal(&sv->saved, head, tls);
	if (r) {
		refuse(sv, r, what);
		remove_copies(sv);
	}
}

static void written(uv_work_t *w, int status)
{
	struct source *s = w->data;

	(void)status;
	take_error(s);
	source_reply(s);
	source_unpend(s);
}

void source_save_finish(struct source *s)
{
	work(s, write_rest, written);
}
