/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Saving a tree is a move that is called off: it is planned, stopped, dumped and looked at as for one, what the target would be told is
 * written down, and then it goes on where it was. What is started from it later is told the same (load.c).
 *
 * While it stands still only the files that it has open for writing are seen to: small ones are copied, and for large ones and for
 * --files a snapshot is taken. All the rest is done when it runs again.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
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
#include "common/nsec.h"
#include "common/proc.h"
#include "migrate/files/author.h"
#include "migrate/move/load_files.h"
#include "migrate/plan/files.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/rights.h"
#include "common/process/long_work.h"
#include "migrate/dump/dumped_names.h"
#include "migrate/dump/saved_dir.h"
#include "migrate/dump/temp_snapshots.h"
#include "migrate/move/file_copy.h"
#include "migrate/move/load.h"
#include "migrate/move/source_internal.h"
#include "wire/errors.h"
#include "wire/snapshot.h"

#define COPIES_MAX 4096u
#define AT_ONCE_MAX (4 << 20) /* A file of this size is copied as quickly as a snapshot is taken. */

/* A file that the tree has open for writing. */
struct copy {
	uint64_t ino, size, mtime, flags, ctime; /* see SAVED_POINTS */
	char *path;
	char name[16]; /* in the directory */
	int fd; /* of a large one, until it is copied or has a snapshot */
	const struct temp_snapshot *snapshot; /* NULL: it is copied while the tree stands still */
};

struct source_save {
	uv_work_t work;
	uv_work_t removal; /* A checkpoint can be cancelled during other work. */
	const char *state_dir;
	char *path;
	bool has_directory;
	struct saved saved;
	struct plan_devs cfs;
	char images[300]; /* where they are when the process goes on */
	struct wire_writer copies; /* what the contents are of */
	struct wire_writer backing; /* SAVED_BACKING */
	struct copy files[COPIES_MAX];
	size_t nr;
	uint32_t author;
	bool has_snapshots; /* the cluster's level allows them */
	struct temp_snapshot *snapshots;
	char *dir_path; /* of --files, or NULL */
	struct saved_dir dir;
	const struct temp_snapshot *dir_snapshot;
	int error;
	char reason[512];
};

void source_save_release(struct source *s)
{
	if (!s->save)
		return;
	if (s->save->images[0])
		images_remove(s->save->images);
	for (size_t i = 0; i < s->save->nr; i++)
		free(s->save->files[i].path);
	temp_snapshots_release(&s->save->snapshots);
	saved_dir_release(&s->save->dir);
	free(s->save->dir_path);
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
	return error == -ESTALE ? "its snapshot was lost in a failover: try again" : strerror(-error);
}

/* [worker] Copies of a checkpoint that has failed are of no use, and may have the room that the process needs. */
static void remove_copies(struct source_save *sv)
{
	for (size_t i = 0; i < sv->nr; i++)
		saved_remove_file(&sv->saved, sv->files[i].name);
	saved_dir_discard(&sv->dir, &sv->saved);
}

/* Runs FN in a worker, then DONE on the loop; s->error is set when it refused. */
static void work(struct source *s, uv_work_t *w, uv_work_cb fn, uv_after_work_cb done)
{
	w->data = s;
	s->pending++;
	if (long_work_queue(s->svc->loop, w, fn, done)) {
		refuse(s->save, -ENOMEM, "the checkpoint");
		done(w, 0);
	}
}

static void take_error(struct source *s)
{
	if (s->save->error)
		source_fail(s, s->save->error, "%s", s->save->reason);
}

/* ---- [worker] before anything is stopped ---- */

/*
 * /proc shows a process that is ending as root's. While the tree runs, the second check will decide. In that one a zombie counts only if
 * CRIU has not seized it: otherwise it died during the dump, and the images may have its memory.
 */
static bool has_no_memory(pid_t pid, uint32_t uid, bool is_stopped)
{
	struct proc_status status;
	struct rights rights;
	char link[2];

	if (!is_stopped)
		return readlink(PROC_PATH("%d/exe", pid), link, sizeof(link)) < 0;
	return tree_has_ended(pid) && !proc_status_read(pid, &status) && !status.tracer && !rights_of_plain(pid, uid, &rights);
}

/*
 * The images have all of its memory. Who may not look into that, as by ptrace(2), may not have them. It may begin a set-uid program at any
 * time, so this is asked again when it stands still, before he has anything of it.
 */
static bool is_open_to(const struct tree *tree, uint32_t uid, bool is_stopped)
{
	struct rights rights;
	struct stat st;

	for (size_t i = 0; i < tree->nr && uid; i++) {
		const pid_t pid = tree->procs[i].pid;

		if ((stat(PROC_PATH("%d/status", pid), &st) || st.st_uid != uid /* not dumpable: root's */ || rights_of_plain(pid, uid, &rights)) &&
		    !has_no_memory(pid, uid, is_stopped))
			return false;
	}
	return true;
}

static bool refuse_foreign(struct source *s, bool is_stopped)
{
	bool is_open = is_open_to(&s->tree, s->p.uid, is_stopped);

	if (!is_open)
		refuse(s->save, -EPERM, "only root may save a process that has more privileges than its user");
	return !is_open;
}

static void refuse_dir(struct source_save *sv, int error)
{
	if (sv->error)
		return;
	sv->error = error;
	format_line(sv->reason, sizeof(sv->reason), "%s", *sv->dir.problem ? sv->dir.problem : why_not_copied(error));
}

static void check_dir(struct source *s)
{
	struct source_save *sv = s->save;
	_cleanup_close_ int top = -1;

	sv->dir.head.path = sv->dir_path;
	if (s->is_vm)
		top = saved_dir_fail(&sv->dir, -EOPNOTSUPP, "", "--files is not for virtual machines, whose disks are saved without it");
	else
		top = rights_of(s->p.root, &sv->dir.head.rights) ?: saved_dir_open(&sv->dir, &sv->saved);
	if (top < 0)
		refuse_dir(sv, top);
}

static void make_directory(uv_work_t *w)
{
	struct source *s = w->data;
	struct source_save *sv = s->save;
	struct rights owner = { 0 };
	struct stat st;
	int r = 0;

	if (refuse_foreign(s, false))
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
	sv->saved.skips_zeros = sv->has_snapshots;
	plan_devs_read(s->p.root, s->svc->conf.cfs_type, &sv->cfs);
	if (fstat(sv->saved.dir, &st) == 0 && !plan_devs_has(&sv->cfs, st.st_dev))
		log_info("migrate", "checkpoint %s is on a local filesystem, so only this node can read it", s->p.save);
	if (sv->dir_path)
		check_dir(s);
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
	s->save->has_directory = s->save->saved.dir >= 0;
	s->begun_at = uv_hrtime();
	if (s->error)
		source_feed(s, SOURCE_REFUSED);
	else
		source_files_compare(s, compared);
	source_unpend(s);
}

void source_save_begin(struct source *s)
{
	const bool has_files = s->p.save_files;

	s->save = calloc(1, sizeof(*s->save));
	/* Who asked may have his answer before it is done: when he is of the tree. */
	if (s->save)
		s->p.save = s->save->path = strdup(s->p.save);
	if (s->save && s->p.save_files)
		s->p.save_files = s->save->dir_path = strdup(s->p.save_files);
	if (!s->save || !s->p.save || (has_files && !s->p.save_files)) {
		source_fail(s, -ENOMEM, "out of memory");
		source_feed(s, SOURCE_REFUSED);
		return;
	}
	s->save->saved = SAVED_NONE;
	s->save->state_dir = s->svc->conf.state_dir;
	s->save->has_snapshots = s->svc->config->level >= SNAPSHOT_LEVEL;
	wire_writer_init(&s->save->copies);
	s->save->copies.level = s->save->backing.level = s->svc->config->level;
	work(s, &s->save->work, make_directory, made);
}

/* ---- [worker] while it stands still ---- */

/* Described like a file that is compared; move: its inode number, nr: the number of its copy. */
static int open_to_read(void *ctx)
{
	int fd = open(ctx, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

	return fd < 0 ? -errno : fd;
}

/* Any close(2) makes FUSE write a file's dirty pages back and wait for them; fsync(2) would wait for the servers' disks as well. */
static int write_back(int fd)
{
	int other = fcntl(fd, F_DUPFD_CLOEXEC, 0);

	return other < 0 || close(other) ? -errno : 0;
}

static int begin_copy(struct source_save *sv, const struct held *h, int fd)
{
	struct copy *c = &sv->files[sv->nr];
	struct stat st;
	int r;

	*c = (struct copy){ .ino = h->ino, .path = strdup(h->link), .fd = -1 };
	snprintf(c->name, sizeof(c->name), SAVED_FILE_FORMAT, (unsigned)sv->nr++);
	author_adopt(fd, sv->author);
	r = c->path ? write_back(fd) : -ENOMEM;
	if (r || fstat(fd, &st))
		return r ?: -errno;
	c->size = (uint64_t)st.st_size;
	c->mtime = nsec_of(st.st_mtim);
	c->ctime = nsec_of(st.st_ctim);
	if (!sv->has_snapshots || st.st_size <= AT_ONCE_MAX)
		return saved_put(&sv->saved, c->name, fd);
	c->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	return c->fd < 0 ? -errno : 0;
}

/* A snapshot is read by name, and with the rights of the checkpoint's owner. */
static bool has_its_name(const struct source_save *sv, const struct copy *c)
{
	_cleanup_close_ int root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC), found = rights_find(&sv->saved.owner, root, c->path, R_OK);
	struct stat named, st;

	return found >= 0 && !fstat(found, &named) && !fstat(c->fd, &st) && named.st_dev == st.st_dev && named.st_ino == st.st_ino;
}

/* All files have been written back before, because those of one filesystem share a snapshot. */
static void keep_large_file(struct source_save *sv, struct copy *c)
{
	const struct temp_snapshot *snapshot = sv->error ? NULL : temp_snapshot_take(&sv->snapshots, sv->state_dir, c->fd);
	int r = 0;

	if (snapshot && has_its_name(sv, c)) {
		c->snapshot = snapshot;
		log_info("migrate", "%s/%s is copied when the process runs again", sv->path, c->name);
	} else if (!sv->error) {
		r = saved_put(&sv->saved, c->name, c->fd);
	}
	if (r)
		refuse(sv, r, c->path);
	close(c->fd);
	c->fd = -1;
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

static bool is_copied(const void *save, uint64_t ino)
{
	const struct source_save *sv = save;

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
	r = is_copied(sv, h->ino) ? 0 : sv->nr < COPIES_MAX ? copy_file(sv, h) : -E2BIG;
	if (r)
		refuse_for(sv, r, h->link, why_not_copied(r));
	for (struct copy *c = sv->files; c < sv->files + sv->nr; c++)
		if (c->ino == h->ino)
			c->flags |= ((h->flags & O_ACCMODE) == O_RDWR ? POINT_READS : 0) | (h->flags & O_APPEND ? 0 : POINT_SEEKS);
	return r;
}

static int note_backing_file(void *ctx, const struct held *h)
{
	struct source_save *sv = ctx;
	struct msg_move_file_req req = { .path = h->link };
	struct rights rights;
	int r;

	if (h->fd <= STDERR_FILENO || !S_ISREG(h->mode) || (h->flags & O_ACCMODE) != O_RDONLY || !plan_devs_has(&sv->cfs, h->dev))
		return 0;
	/* After a migration, QEMU has the disk itself open for reading. */
	if (is_copied(sv, h->ino))
		return 0;
	r = rights_of(h->pid, &rights);
	if (!r) {
		req.user = (struct wire_cred){ rights.uid, rights.gid };
		req.groups = rights.groups;
		r = saved_put_message(&sv->backing, MSG_move_file, &req);
	}
	if (r)
		refuse(sv, r, h->link);
	return r;
}

/* Takes TOP, which may be an error. */
static void copy_dir(struct source_save *sv, int top)
{
	int r = top < 0 ? saved_dir_fail(&sv->dir, top, "", why_not_copied(top)) :
			  saved_dir_save(&sv->dir, &sv->saved, &(struct saved_dir_source){ top, is_copied, sv });

	if (top >= 0)
		close(top);
	if (r)
		refuse_dir(sv, r);
}

static void keep_dir(struct source_save *sv)
{
	_cleanup_close_ int top = saved_dir_open(&sv->dir, &sv->saved);

	sv->dir_snapshot = top < 0 ? NULL : temp_snapshot_take(&sv->snapshots, sv->state_dir, top);
	if (!sv->dir_snapshot)
		copy_dir(sv, TAKE_FD(top));
}

static void check_names(struct source *s)
{
	char path[PATH_MAX];
	const int r = dumped_names_check(s->images_path, &s->tree, &s->save->cfs, path);

	if (r == -EBUSY)
		refuse_for(s->save, r, path, "another program has renamed it during the checkpoint: try again");
	else if (r)
		refuse(s->save, r, s->save->path);
}

static void copy_files(uv_work_t *w)
{
	struct source *s = w->data;
	struct source_save *sv = s->save;

	if (refuse_foreign(s, true))
		return;
	sv->author = reset_load_author(s->images_path);
	for (size_t i = 0; i < s->tree.nr && !sv->error; i++)
		if (held_fds(s->tree.procs[i].pid, copy_written, sv) == 0)
			held_maps(s->tree.procs[i].pid, copy_written, sv);
	for (size_t i = 0; i < sv->nr; i++)
		if (sv->files[i].fd >= 0)
			keep_large_file(sv, &sv->files[i]);
	if (sv->dir_path && !sv->error)
		keep_dir(sv);
	if (s->is_vm)
		held_fds(s->p.root, note_backing_file, sv);
	if (!s->is_vm && !sv->error)
		check_names(s);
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

/* ---- [worker] it runs again ---- */

static int add_images(struct source_save *sv)
{
	_cleanup_dir_ DIR *d = opendir(sv->images);
	int r = 0;

	if (!d)
		return -errno;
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

static void copy_from_snapshot(struct source_save *sv, const struct copy *c)
{
	_cleanup_close_ int fd = temp_snapshot_open(c->snapshot, c->path, false, &sv->saved.owner);
	int r = fd < 0 ? fd : saved_put(&sv->saved, c->name, fd);

	if (r)
		refuse_for(sv, r, c->path, why_not_copied(r));
}

/* This comes first: while the snapshots last, overwrites are slower and take space. */
static int finish_copies(struct source_save *sv)
{
	int r = temp_snapshots_wait(sv->snapshots);

	if (r)
		refuse_for(sv, r, sv->path, why_not_copied(r));
	for (size_t i = 0; !sv->error && i < sv->nr; i++)
		if (sv->files[i].snapshot)
			copy_from_snapshot(sv, &sv->files[i]);
	if (!sv->error && sv->dir_snapshot)
		copy_dir(sv, temp_snapshot_open(sv->dir_snapshot, sv->dir_path, true, &sv->dir.head.rights));
	temp_snapshots_release(&sv->snapshots);
	return sv->error;
}

static int list_copies(struct source_save *sv)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer points = { 0 };
	int r = 0;

	for (const struct copy *c = sv->files; !r && c < sv->files + sv->nr; c++)
		r = saved_list_file(&sv->saved, c->name) ?: wire_put_u64(&points, &c->size) ?: wire_put_u64(&points, &c->mtime) ?:
		    wire_put_u64(&points, &c->flags) ?: wire_put_u64(&points, &c->ctime);
	return r || !points.len ? r : saved_add(&sv->saved, SAVED_POINTS, points.buf, points.len);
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

static int remove_directory(void *path)
{
	return rmdir(path);
}

/* The next try would find its name taken. */
static void remove_refused(uv_work_t *w)
{
	const struct source *s = w->data;

	rights_use(&s->save->saved.owner, remove_directory, s->save->path);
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
	snprintf(head, sizeof(head), "pid %u\nsaved %lld\nuser %u\nstart %llu\n", s->p.cpid, (long long)time(NULL), s->p.uid,
		 s->p.guest ? 0ULL : s->tree.procs[0].start);
	snprintf(tls, sizeof(tls), "%s/tls", s->svc->conf.state_dir);
	if (!r)
		r = saved_seal(&sv->saved, head, tls);
	if (r) {
		refuse(sv, r, what);
		remove_copies(sv);
		remove_refused(w);
	}
}

/* [worker] Whatever the tree did after its checkpoint, it would do again after a restart. */
static void save_and_kill(uv_work_t *w)
{
	const struct source *s = w->data;

	copy_files(w);
	if (!s->save->error)
		write_rest(w);
	for (size_t i = s->tree.nr; !s->save->error && i--;)
		kill(s->tree.procs[i].pid, SIGKILL);
	if (!s->save->error && *s->rec.cgroup)
		cgroup_await_empty(s->rec.cgroup);
}

void source_save_files(struct source *s)
{
	work(s, &s->save->work, s->p.save_ends ? save_and_kill : copy_files, copied);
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
	if (s->error && s->save->has_directory)
		work(s, &s->save->removal, remove_refused, written);
	else if (!s->error && !s->p.save_ends)
		work(s, &s->save->work, write_rest, written);
	else
		source_reply(s);
}
