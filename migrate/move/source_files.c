/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files of a tree that moves, seen from the source (files.h). Twice: before the stop everything is compared with the
 * target's, while the process runs; when it stands still, only what it took up meanwhile, and every use is written down.
 *
 * A regular file is read under a lease that is kept until the second look: so what was compared is what the process had
 * when it was stopped. What happens to the file here afterwards does not matter to the copy.
 *
 * A file that can travel as a copy (replaced.h) is offered instead, and sent under the same lease.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "migrate/job/file_report.h"
#include "migrate/move/file_copy.h"
#include "migrate/move/file_offer.h"
#include "migrate/plan/digest.h"
#include "migrate/plan/files.h"
#include "migrate/plan/nscd.h"
#include "migrate/plan/replaced.h"
#include "migrate/process/rights.h"
#include "migrate/dump/saved.h"
#include "migrate/move/source_internal.h"
#include "wire/errors.h"

#define ANSWER_TIMEOUT_MS 30000
#define STOPPED_MAX (32u << 20) /* bytes read of one file while the process stands still */
#define KEY_SIZE 48
#define CACHES_MAX 8

/* One thing outside of the cluster's filesystem, as one user has it. */
struct file {
	char *path;
	const struct rights *rights; /* of files.rights */
	uint32_t flags, mode, uid, gid;
	uint64_t dev, ino, size;
	struct digest digest; /* of a regular file */
	int fd;		      /* has the lease; -1 */
	char *name; /* PATH without " (deleted)" */
	bool may_be_copied;
	uint8_t how; /* enum offer_how */
	char key[KEY_SIZE]; /* of OFFER_EXTERNAL; else "" */
	uint8_t head[NSCD_HEAD_LEN]; /* of OFFER_STAND_IN */
};

struct source_files {
	struct digests *digests;
	struct plan_devs cfs;
	char *mounted[PLAN_MOUNTS_MAX]; /* for each of cfs.dev, one path that the tree uses there; or NULL */
	struct file *v;
	size_t nr, nr_asked;
	bool has_warned;
	struct rights **rights;
	size_t nr_rights;
	struct wire_writer uses;
	struct wire_writer held; /* for the supervisor */
	bool reports_held;
	struct reasons reasons;
	char caches[CACHES_MAX][KEY_SIZE]; /* the keys of nscd's, which a process may map at any time */
	size_t nr_caches;
	bool compares_private; /* the copy gets its own node's local files */
	bool needs_names; /* The link that CRIU makes for a file without its name does not outlast the dump. */
	bool stopped; /* the process stands still */
	/* the process that is being looked at */
	const struct rights *now;
	uint32_t nspid;
	/* the loop's */
	uv_work_t work;
	size_t answers; /* still to come */
	void (*done)(struct source *s);
};

void source_files_release(struct source *s)
{
	struct source_files *f = s->files;

	if (!f)
		return;
	for (size_t i = 0; i < f->nr; i++) {
		if (f->v[i].fd >= 0)
			close(f->v[i].fd);
		free(f->v[i].path);
		free(f->v[i].name);
	}
	for (size_t i = 0; i < f->nr_rights; i++)
		free(f->rights[i]);
	for (size_t i = 0; i < PLAN_MOUNTS_MAX; i++)
		free(f->mounted[i]);
	free(f->v);
	free(f->rights);
	free(f->reasons.text);
	wire_writer_release(&f->uses);
	wire_writer_release(&f->held);
	free(f);
	s->files = NULL;
}

struct wire_blob source_file_uses(const struct source *s)
{
	return (struct wire_blob){ s->files->uses.buf, (uint32_t)s->files->uses.len };
}

struct wire_blob source_files_held(const struct source *s)
{
	return wire_blob_of(&s->files->held);
}

bool source_files_is_user(const struct source *s, uint32_t uid)
{
	for (size_t i = 0; i < s->files->nr_rights; i++)
		if (s->files->rights[i]->uid == uid)
			return true;
	return false;
}

/* ---- [worker] looking ---- */

static const char *what_is(const struct held *h)
{
	static const char *const names[] = { "fd", "map", "program", "directory", "root" };

	return names[h->kind];
}

static void refuse(struct source_files *f, const struct held *h, const char *reason, const char *why)
{
	reasons_add(&f->reasons, "%s %s of %d %s: %s", reason, what_is(h), h->pid, h->link, why);
}

/* The name by which CRIU knows an external file. False: there is no such file. */
static bool key_of(const char *path, char ret_key[KEY_SIZE])
{
	struct statx st;

	if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_MNT_ID, &st))
		return false;
	snprintf(ret_key, KEY_SIZE, "file[%" PRIx64 ":%" PRIx64 "]", (uint64_t)st.stx_mnt_id, (uint64_t)st.stx_ino);
	return true;
}

static void note_cache(void *ctx, const char *path)
{
	struct source_files *f = ctx;

	if (f->nr_caches < CACHES_MAX && key_of(path, f->caches[f->nr_caches]))
		f->nr_caches++;
}

/* Has CRIU been told that it is external? */
static bool is_known_key(const struct source_files *f, const char *key)
{
	for (size_t i = 0; i < f->nr_caches; i++)
		if (!strcmp(f->caches[i], key))
			return true;
	for (size_t i = 0; i < f->nr; i++)
		if (!strcmp(f->v[i].key, key))
			return true;
	return false;
}

static struct file *find_file(struct source_files *f, const struct held *h, const char *key)
{
	for (size_t i = 0; i < f->nr; i++) {
		struct file *v = &f->v[i];

		if (v->ino == h->ino && v->dev == h->dev && v->rights == f->now && !strcmp(v->path, h->link) && !strcmp(v->key, key) &&
		    (!S_ISDIR(h->mode) || (v->flags & O_PATH) == (h->flags & O_PATH)))
			return v;
	}
	return NULL;
}

/* Its content, from now on under a lease. 0, or -errno: a reason was added, unless it was closed meanwhile. */
static int read_content(struct source_files *f, const struct held *h, struct file *v)
{
	struct stat st;
	int r;

	v->fd = held_open(h);
	/* A running process may have another file there by now. */
	if (v->fd >= 0 && !f->stopped && !fstat(v->fd, &st) && (st.st_dev != h->dev || st.st_ino != h->ino))
		return -ENOENT;
	r = v->fd < 0 ? -errno : digest_get(f->digests, v->fd, f->stopped ? STOPPED_MAX : DIGEST_MAX, &v->digest);
	if (r == -ENOENT && !f->stopped)
		return r;
	if (r == -EAGAIN)
		refuse(f, h, "busy-file", "it is being written just now: try again");
	else if (r == -EFBIG && f->stopped)
		refuse(f, h, "busy-file", "it is large and was opened too recently to be compared: try again");
	else if (r == -EFBIG)
		refuse(f, h, "local-file", "too large to be compared with the target's file: put it on /cluster");
	else if (r)
		refuse(f, h, plan_local_reason(h->link), strerror(-r));
	return r;
}

/* As read_content(). */
static int read_cache(struct source_files *f, const struct held *h, struct file *v)
{
	_cleanup_close_ int fd = held_open(h);

	if (fd < 0 && errno == ENOENT && !f->stopped)
		return -ENOENT;
	if (fd < 0 || pread(fd, v->head, sizeof(v->head), 0) != sizeof(v->head) || !nscd_abandon(v->head)) {
		refuse(f, h, "local-file", "this cache of nscd has an unknown format: set `shared` to `no` in nscd.conf, and restart the program");
		return -EPROTO;
	}
	v->how |= OFFER_STAND_IN;
	v->size = NSCD_STAND_IN_SIZE;
	return 0;
}

static void note_use(struct file *v, const struct held *h)
{
	v->may_be_copied |= v->key[0] || replaced_may_be_copied(h);
	if (h->kind == HELD_EXE)
		v->how |= OFFER_PROGRAM;
}

static int add_file(struct source_files *f, const struct held *h, const char *key)
{
	struct file v = {
		.rights = f->now, .flags = (uint32_t)h->flags, .mode = h->mode, .uid = h->uid, .gid = h->gid,
		.dev = h->dev, .ino = h->ino, .size = h->size, .fd = -1,
	};

	if (*key && f->stopped && !is_known_key(f, key)) {
		refuse(f, h, "busy-file", "it was replaced or opened during the move: try again");
		return 0;
	}
	snprintf(v.key, sizeof(v.key), "%s", key);
	v.how = *key ? OFFER_EXTERNAL : 0;
	note_use(&v, h);
	if (ARRAY_RESERVE(f->v, f->nr + 1))
		return -ENOMEM;
	if (S_ISREG(h->mode) && (nscd_is_cache(h) ? read_cache(f, h, &v) : read_content(f, h, &v))) {
		if (v.fd >= 0)
			close(v.fd);
		return 0;
	}
	v.path = strdup(h->link);
	v.name = strndup(h->link, *key ? held_name_len(h->link) : strlen(h->link));
	f->v[f->nr++] = v;
	return v.path && v.name ? 0 : -ENOMEM;
}

/* The number it was compared under. It may be refused instead: then there is a reason. */
static int compared(struct source_files *f, const struct held *h, uint64_t *ret_nr)
{
	char key[KEY_SIZE] = "";
	struct file *v;
	int r;

	if ((replaced_is_unlinked(h) || nscd_is_cache(h)) && !key_of(HELD_PATH(h), key))
		return f->stopped ? -errno : 0;
	v = find_file(f, h, key);
	if (!v) {
		r = add_file(f, h, key);
		*ret_nr = f->nr - 1;
		return r;
	}
	note_use(v, h);
	if (v->fd >= 0 && !digest_is_kept(v->fd, &v->digest))
		refuse(f, h, "busy-file", "a process is writing to it: try again");
	*ret_nr = (uint64_t)(v - f->v);
	return 0;
}

/* So the target has the shared filesystem in its place before anything is stopped, and before its mounts are made to follow no links. */
static int ask_for_place(struct source_files *f, const struct plan_foreign *place)
{
	struct held dir = { .kind = HELD_CWD, .flags = O_PATH, .mode = S_IFDIR, .dev = place->dev };
	uint64_t nr;

	strcpy(dir.link, place->dir);
	return compared(f, &dir, &nr);
}

static void note_mount(struct source_files *f, const struct held *h)
{
	for (size_t i = 0; i < f->cfs.nr; i++)
		if (f->cfs.dev[i] == h->dev && !f->mounted[i])
			f->mounted[i] = strdup(h->link);
}

/* CRIU makes a file without a name anew in its directory. */
static int report_held(struct source_files *f, const struct held *h, enum file_class class, uint64_t what)
{
	const bool writes = (h->flags & O_ACCMODE) != O_RDONLY && (h->kind != HELD_MAP || h->shared);
	char dir[PATH_MAX];

	if (class == FILE_CLUSTER || class == FILE_PRIVATE)
		return file_report_put(&f->held, (struct file_report){ REPORT_HELD | (writes ? REPORT_HELD_WRITABLE : 0), what, h->link });
	if (class != FILE_GONE)
		return 0;
	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(h->link, '/') - h->link), h->link);
	return file_report_put(&f->held, (struct file_report){ REPORT_HELD, 0, dir });
}

static bool has_lost_its_name(const struct held *h)
{
	char path[sizeof(h->link) + 32];
	struct stat st;

	if (held_name_len(h->link) == strlen(h->link))
		return false;
	snprintf(path, sizeof(path), "/proc/%d/root%s", h->pid, h->link);
	return lstat(path, &st) || st.st_ino != h->ino;
}

static int take(void *ctx, const struct held *h)
{
	struct source_files *f = ctx;
	enum file_class class = file_class_of(h, &f->cfs);
	struct file_use use;
	uint64_t what = 0;
	int r = 0;

	if (class == FILE_PRIVATE && f->compares_private)
		class = FILE_COMPARED;
	if (f->needs_names && (class == FILE_CLUSTER || class == FILE_FOREIGN) && has_lost_its_name(h))
		refuse(f, h, "busy-file", "it has lost the name by which it was opened, so a restart would not find it: try again when the "
		       "program has opened it again");
	if (!f->stopped && (class == FILE_CLUSTER || class == FILE_GONE))
		note_mount(f, h);
	switch (class) {
	case FILE_NAMELESS:
	case FILE_GOTO: break;
	case FILE_CLUSTER: what = h->ino; break;
	case FILE_GONE: what = (uint64_t)h->uid << 32 | h->gid; break;
	case FILE_DEVICE: what = h->rdev; break;
	case FILE_KERNEL:
		what = file_name_hash(h->link);
		if (f->now->uid)
			refuse(f, h, "kernel-file", "only root can move a process that has this kernel file open: try again when it is closed");
		break;
	case FILE_PRIVATE:
		what = h->kind == HELD_MAP && h->nlink > 1 ? file_linked_hash(h) : file_private_hash(h);
		break;
	case FILE_FOREIGN: what = file_foreign_hash(h); break;
	case FILE_COMPARED: r = compared(f, h, &what); break;
	}
	if (!r && plan_place_of(&f->cfs, h))
		r = ask_for_place(f, plan_place_of(&f->cfs, h));
	if (!r && f->reports_held)
		r = report_held(f, h, class, what);
	use = file_use_of(h, f->nspid, class, what);
	return r ? r : file_use_put(&f->uses, &use);
}

static int take_rights(struct source_files *f, pid_t pid)
{
	struct rights *r = malloc(sizeof(*r));
	int err = r ? rights_of(pid, r) : -ENOMEM;

	for (size_t i = 0; i < f->nr_rights && !err; i++)
		if (rights_equal(f->rights[i], r)) {
			f->now = f->rights[i];
			free(r);
			return 0;
		}
	err = err ? err : ARRAY_ADD(f->rights, f->nr_rights, r);
	if (err)
		free(r);
	else
		f->now = r;
	return err;
}

static int look(struct source *s)
{
	const struct tree *tree = &s->tree;
	struct source_files *f = s->files;
	int r = 0;

	source_devs(s, s->as_copies, &f->cfs);
	f->uses.len = 0;
	for (size_t i = 0; i < tree->nr && !r; i++) {
		pid_t pid = tree->procs[i].pid;

		if (tree->procs[i].state == 'Z')
			continue;
		f->nspid = (uint32_t)tree->procs[i].nspid;
		r = take_rights(f, pid);
		if (r == -ESRCH) { /* ended meanwhile */
			r = 0;
			continue;
		}
		r = r ? r : held_all(pid, take, f);
	}
	return r ? r : f->reasons.err;
}

/* [worker] What was compared stays so until here: the leases can go. */
void source_files_look_again(struct source *s)
{
	struct source_files *f = s->files;
	int r;

	f->stopped = true;
	f->reports_held = s->is_supervised;
	r = look(s);
	if (r)
		reasons_add(&s->reasons, "unknown: the files of the process cannot be read: %s", strerror(-r));
	else if (f->reasons.text)
		reasons_add(&s->reasons, "%.*s", (int)strcspn(f->reasons.text, "\n"), f->reasons.text);
	for (size_t i = 0; i < f->nr; i++) {
		struct file *v = &f->v[i];

		if (v->fd < 0)
			continue;
		/* A checkpoint reads it later, and one that is new may have to be sent. */
		if (v->may_be_copied && s->p.kind == SOURCE_CHECKPOINT)
			fcntl(v->fd, F_SETLEASE, F_UNLCK);
		else if (!v->may_be_copied || i < f->nr_asked)
			close(TAKE_FD(v->fd));
	}
}

void source_files_dump_options(const struct source *s, struct criu_options *o)
{
	const struct source_files *f = s->files;

	for (size_t i = 0; i < f->nr_caches; i++)
		criu_options_external(o, f->caches[i]);
	for (size_t i = 0; i < f->nr; i++)
		if (f->v[i].key[0])
			criu_options_external(o, f->v[i].key);
}

/* ---- asking the target ---- */

static void got_answer(void *ctx, int status, const char *refusal)
{
	struct source *s = ctx;
	struct source_files *f = s->files;
	const char *node = service_node_name(s->svc, s->p.target);

	if (status)
		source_fail(s, -EHOSTUNREACH, "%s cannot be reached: %s", node, wire_error_text(status));
	else if (refusal)
		source_fail(s, -EOPNOTSUPP, "%s: %s", node, refusal);
	if (--f->answers == 0)
		f->done(s);
	source_unpend(s);
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_move_file_rep *rep = msg;

	got_answer(ctx, status, !status && rep->error ? rep->reason : NULL);
}

struct msg_move_file_req source_files_request(const struct source *s, size_t nr)
{
	const struct file *v = &s->files->v[nr];

	return (struct msg_move_file_req){
		.move = s->rec.move,
		.nr = (uint32_t)nr,
		.path = v->path,
		.flags = v->flags,
		.mode = v->mode,
		.owner = { v->uid, v->gid },
		.size = v->size,
		.digest = { v->digest.sha256, S_ISREG(v->mode) ? DIGEST_LEN : 0 },
		.user = { v->rights->uid, v->rights->gid },
		.groups = v->rights->groups,
	};
}

static struct msg_move_file_offer_req offer_of(const struct source *s, size_t nr)
{
	const struct file *v = &s->files->v[nr];
	struct msg_move_file_req file = source_files_request(s, nr);

	return (struct msg_move_file_offer_req){
		.move = file.move,
		.nr = file.nr,
		.path = v->name,
		.flags = file.flags,
		.mode = file.mode,
		.owner = file.owner,
		.size = file.size,
		.digest = file.digest,
		.user = file.user,
		.groups = file.groups,
		.key = v->key[0] ? v->key : v->path,
		.how = v->how,
		.head = { v->head, v->how & OFFER_STAND_IN ? NSCD_HEAD_LEN : 0 },
	};
}

size_t source_files_count(const struct source *s)
{
	return s->files->nr;
}

bool source_files_offer(const struct source *s, size_t nr, struct msg_move_file_offer_req *ret_offer, int *ret_fd)
{
	*ret_offer = offer_of(s, nr);
	*ret_fd = s->files->v[nr].fd;
	return s->files->v[nr].may_be_copied;
}

int source_files_write(const struct source *s, struct wire_writer *w)
{
	int r = 0;

	w->level = s->svc->config->level;
	for (size_t i = 0; i < s->files->nr && !r; i++) {
		struct msg_move_file_req req = source_files_request(s, i);

		r = saved_put_message(w, MSG_move_file, &req);
	}
	return r;
}

/* [worker] */
static int open_offered(void *ctx, uint32_t nr)
{
	const struct source *s = ctx;
	int fd = fcntl(s->files->v[nr].fd, F_DUPFD_CLOEXEC, 0);

	return fd < 0 ? -errno : fd;
}

/* A file that was replaced here too is no difference between the nodes. */
static void warn_of_other_version(void *ctx, uint32_t nr)
{
	struct source *s = ctx;
	const struct file *v = &s->files->v[nr];

	if (v->how & (OFFER_EXTERNAL | OFFER_STAND_IN) || s->files->has_warned)
		return;
	s->files->has_warned = true;
	source_warn(s, "%s has another version of %s, which the programs that it starts will use: install the same version there",
		    service_node_name(s->svc, s->p.target), v->name);
}

static int ask(struct source *s, struct rpc_conn *conn, size_t nr)
{
	struct msg_move_file_req req = source_files_request(s, nr);
	const struct file *v = &s->files->v[nr];

	if (v->may_be_copied) {
		file_offer_send(&(struct file_offer){
			.svc = s->svc, .node = s->p.target, .req = offer_of(s, nr), .open = s->p.dry ? NULL : open_offered,
			.wanted = warn_of_other_version, .error = &s->error, .done = got_answer, .ctx = s,
		});
		return 0;
	}
	return rpc_call(conn, MSG_move_file, &req, ANSWER_TIMEOUT_MS, answered, s);
}

static void mount_answered(void *ctx, int status, const void *msg)
{
	const struct msg_move_mounted_rep *rep = msg;

	got_answer(ctx, status, !status && *rep->reason ? rep->reason : NULL);
}

static int ask_for_mounts(struct source *s, struct rpc_conn *conn)
{
	struct source_files *f = s->files;

	for (size_t i = 0; i < PLAN_MOUNTS_MAX; i++) {
		const struct msg_move_mounted_req req = { f->mounted[i] };
		int r;

		if (!req.path)
			continue;
		r = rpc_call(conn, MSG_move_mounted, &req, ANSWER_TIMEOUT_MS, mount_answered, s);
		if (r)
			return r;
		f->answers++;
		s->pending++;
	}
	return 0;
}

static void ask_ready(void *ctx, int status, struct rpc_conn *conn)
{
	struct source *s = ctx;
	struct source_files *f = s->files;

	/* One more answer than questions: nobody is done before all are asked. */
	f->answers = 1;
	if (!status && !f->stopped)
		status = ask_for_mounts(s, conn);
	for (; f->nr_asked < f->nr && !status; f->nr_asked++) {
		f->answers++;
		s->pending++;
		status = ask(s, conn, f->nr_asked);
		if (status) {
			f->answers--;
			s->pending--;
		}
	}
	if (status)
		source_fail(s, -EHOSTUNREACH, "%s cannot be reached: %s", service_node_name(s->svc, s->p.target), wire_error_text(status));
	if (--f->answers == 0)
		f->done(s);
	source_unpend(s);
}

void source_files_ask(struct source *s, void (*done)(struct source *s))
{
	s->files->done = done;
	if (s->error || s->p.kind != SOURCE_MOVE || s->files->nr_asked == s->files->nr) {
		done(s);
		return;
	}
	s->pending++;
	service_connect(s->svc, s->p.target, ask_ready, s);
}

/* ---- before the stop ---- */

static void look_first(uv_work_t *work)
{
	struct source *s = work->data;
	struct source_files *f = s->files;
	int r;

	if (s->is_vm)
		return; /* the target runs its own QEMU */
	if (s->p.kind != SOURCE_EPOCH)
		nscd_each_path(note_cache, f);
	r = look(s);
	if (r)
		reasons_add(&f->reasons, "unknown: the files of the process cannot be read: %s", strerror(-r));
	else if (s->p.kind != SOURCE_EPOCH)
		transfers_check_files(s, &f->reasons);
}

static void looked_first(uv_work_t *work, int status)
{
	struct source *s = work->data;
	struct source_files *f = s->files;

	(void)status;
	if (f->reasons.text)
		source_refuse(s, f->reasons.text);
	source_files_ask(s, f->done);
	source_unpend(s);
}

void source_files_compare(struct source *s, void (*done)(struct source *s))
{
	struct source_files *f = calloc(1, sizeof(*f));

	if (!f) {
		source_fail(s, -ENOMEM, "out of memory");
		done(s);
		return;
	}
	s->files = f;
	f->digests = s->svc->digests;
	f->needs_names = s->p.kind == SOURCE_CHECKPOINT && !s->is_vm;
	f->compares_private = s->p.kind == SOURCE_EPOCH;
	f->done = done;
	f->work.data = s;
	wire_writer_init(&f->uses);
	s->pending++;
	if (uv_queue_work(s->svc->loop, &f->work, look_first, looked_first))
		looked_first(&f->work, 0);
}
