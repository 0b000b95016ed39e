/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Contents tell what the job has changed, not dates: a store into a mapping leaves none, and programs set them. Only what the job has
 * seen is ever removed at home.
 */
#include "migrate/files/give_back.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/process/rights.h"

enum { TRIES = 3, LINES_MAX = 20 };

struct merge {
	const struct give_back_conf *conf;
	struct private_file *now;     /* all that is in the layers */
	struct private_file *changed; /* of those, with the directories above them */
	struct private_file *dirs;    /* the directories that were put, as home has them; `link` is their path there */
	struct private_file *kept;    /* what cannot go home, with the directories above it */
	bool leaves[PRIVATE_DIRS + 1]; /* something there does not go home, and may be what it has removed under another name */
	unsigned nr_lines;
};

static const struct wire_pfile none = { .path = "", .link = "" };

/* All data directories beyond the private ones count as one. */
static int area_of(const char *path)
{
	int dir = private_dir_of(path);

	return dir < 0 ? PRIVATE_DIRS : dir;
}

static bool decides_conflicts(const struct give_back_conf *conf)
{
	return conf->keep || conf->is_reunion;
}

static bool goes_home(mode_t mode)
{
	return S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode) || S_ISFIFO(mode);
}

enum removal removal_of(struct private_file *now, const struct wire_pfile *base)
{
	const struct wire_pfile *f = private_find(now, base->path);
	char above[PATH_MAX];

	if (f)
		return !goes_home(f->mode) ? REMOVED_LAST : S_ISDIR(f->mode) != S_ISDIR(base->mode) ? REMOVED_FIRST : REMOVED_NOT;
	for (const char *path = base->path; private_parent(path, above); path = above) {
		f = private_find(now, above);
		if (f && !S_ISDIR(f->mode))
			return goes_home(f->mode) ? REMOVED_FIRST : REMOVED_LAST;
	}
	return base->mark ? REMOVED_LAST : REMOVED_NOT; /* Without a mark it has never been in the layers. */
}

static void say(struct merge *m, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void say(struct merge *m, const char *fmt, ...)
{
	va_list ap;

	if (!decides_conflicts(m->conf) || m->nr_lines++ >= LINES_MAX)
		return;
	va_start(ap, fmt);
	vfprintf(m->conf->say, fmt, ap);
	va_end(ap);
}

/* ---- what has changed ---- */

static int add_with_parents(const struct merge *m, struct private_file **table, const struct wire_pfile *f)
{
	char above[PATH_MAX];
	int r = 0;

	while (f && !r && !private_find(*table, f->path)) {
		r = private_set(table, f);
		f = private_parent(f->path, above) ? private_find(m->now, above) : NULL;
	}
	return r;
}

static bool has_changed(const struct merge *m, const struct wire_pfile *f)
{
	const struct wire_pfile *base = private_find(m->conf->base->files, f->path);
	_cleanup_close_ int at = -1, fd = -1;
	uint64_t sum = 0;

	if (!base || !base->mark)
		return true;
	if (S_ISREG(f->mode)) {
		at = private_open(m->conf->layers, f->path, O_PATH);
		fd = private_reopen(at, O_RDONLY);
		if (fd < 0 || private_read(fd, f->size, NULL, NULL, &sum))
			return true;
	}
	return private_mark(f, sum) != base->mark;
}

static int find_changes(struct merge *m)
{
	int r = private_read_layers(m->conf->layers, &m->now);

	if (r == -ENAMETOOLONG) {
		say(m, "files whose paths have more than %d bytes are not copied back to the home node\n", PATH_MAX);
		memset(m->leaves, true, sizeof(m->leaves));
		r = 0;
	}
	PRIVATE_FOREACH(m->now, e) {
		if (r || !goes_home(e->f.mode) || !has_changed(m, &e->f))
			continue;
		if (private_dir_of(e->f.path) == PRIVATE_SHM && m->conf->is_reunion)
			m->leaves[PRIVATE_SHM] = true;
		else
			r = add_with_parents(m, &m->changed, &e->f);
	}
	private_sort(&m->changed);
	return r;
}

/* ---- one file ---- */

struct sending {
	const struct give_back_conf *conf;
	const char *path;
};

static int send_piece(void *ctx, uint64_t off, const void *buf, size_t len)
{
	const struct sending *s = ctx;
	struct wire_reader rd;

	return s->conf->call(s->conf->ctx, MSG_home_write, &(struct msg_home_write_req){ s->path, off, { buf, (uint32_t)len } }, &rd);
}

/* At home the copy is the user's, so it must be one that he can read here. */
static int send_contents(const struct merge *m, const struct wire_pfile *f, struct msg_home_put_req *req)
{
	const struct wire_origin *o = &m->conf->base->origin;
	_cleanup_close_ int at = private_open(m->conf->layers, f->path, O_PATH), fd = private_reopen(at, O_RDONLY);

	if (fd < 0 || !rights_may_read(&(struct rights){ o->uid, o->gid, o->groups }, fd))
		return fd < 0 ? fd : -EACCES;
	return private_read(fd, f->size, send_piece, &(struct sending){ m->conf, req->now.path }, &req->sum);
}

/* Home keeps the extended attributes of the file that it has, and takes no others. */
static bool loses_attributes(const struct merge *m, const struct wire_pfile *base, const struct wire_pfile *f)
{
	_cleanup_close_ int at = private_open(m->conf->layers, f->path, O_PATH), fd = private_reopen(at, O_RDONLY);
	struct wire_writer xattrs;
	size_t len;

	wire_writer_init(&xattrs);
	if (fd >= 0 && !base)
		private_get_xattrs(fd, &xattrs);
	len = xattrs.len;
	wire_writer_release(&xattrs);
	return len || f->mode & (S_ISUID | S_ISGID);
}

/* F goes to PATH at home. -EAGAIN says there that a part of it was lost with a connection. */
static int put(struct merge *m, const struct wire_pfile *base, const struct wire_pfile *f, const char *path)
{
	struct msg_home_put_req req = { .base = base ? *base : none, .now = *f, .beside = decides_conflicts(m->conf) };
	struct wire_pfile home;
	struct wire_reader rd;
	int r = -EAGAIN;

	req.now.path = path;
	for (int i = 0; i < TRIES && r == -EAGAIN; i++) {
		r = S_ISREG(f->mode) ? send_contents(m, f, &req) : 0;
		r = r ? r : m->conf->call(m->conf->ctx, MSG_home_put, &req, &rd);
	}
	r = r ? r : wire_get_pfile(&rd, &home);
	if (r)
		return r;
	if (strcmp(home.path, path))
		say(m, "/%s %s on the home node too: the process's version is saved as /%s\n", path,
		    !base && private_dir_of(path) == PRIVATE_SHM ? "exists" : "was changed", home.path);
	else if (S_ISREG(f->mode) && S_ISREG(req.base.mode) && req.base.nlink > f->nlink && req.base.ino != home.ino)
		say(m, "/%s is a new file now: its other hard links on the home node keep the old contents\n", path);
	if (S_ISREG(f->mode) && loses_attributes(m, base, f))
		say(m, "/%s is copied back without its set-ID bits, ACLs and extended attributes: set them again\n", home.path);
	path = home.path;
	home.path = f->path;
	home.sum = req.sum;
	home.mark = private_mark(f, req.sum);
	/* The job's descriptors are to follow the file to its other name. */
	if (m->conf->is_reunion && S_ISREG(f->mode) && strcmp(path, f->path))
		home.link = path;
	private_base_note(m->conf->base, &home); /* Without the note it is only sent again. */
	home.link = path;
	return S_ISDIR(f->mode) ? private_set(&m->dirs, &home) : 0;
}

/* Its directory may have another name at home. A new one lets its owner write until all is in it (close_directories()). */
static int put_into_directory(struct merge *m, struct wire_pfile f)
{
	const struct wire_pfile *base = private_find(m->conf->base->files, f.path), *dir;
	char path[PATH_MAX];

	if (!private_parent(f.path, path)) {
		f.link = f.path;
		return private_set(&m->dirs, &f);
	}
	dir = private_find(m->dirs, path);
	if (!dir)
		return -ECANCELED;
	if (snprintf(path, sizeof(path), "%s%s", dir->link, strrchr(f.path, '/')) >= PATH_MAX)
		return -ENAMETOOLONG;
	if (S_ISDIR(f.mode) && (!base || base->mode != f.mode))
		f.mode |= S_IRWXU;
	return put(m, base, &f, path);
}

/* ---- all of them ---- */

/* sem_open(3) maps a file by a name that it then removes, and CRIU makes another one for that mapping. Both must lead to one file at home. */
static bool is_new_link(const struct merge *m, const struct wire_pfile *f)
{
	return S_ISREG(f->mode) && f->nlink > 1 && private_dir_of(f->path) == PRIVATE_SHM && !private_find(m->conf->base->files, f->path);
}

/* That is an old name, or else an earlier one of the new LINKS. */
static struct wire_pfile with_other_name(const struct merge *m, struct private_file *links, struct wire_pfile f)
{
	for (const struct private_file *e = links; strcmp(e->f.path, f.path); e = e->hh.next)
		if (e->f.ino == f.ino)
			f.link = e->f.path;
	PRIVATE_FOREACH(m->now, e)
		if (e->f.ino == f.ino && private_find(m->conf->base->files, e->f.path))
			f.link = e->f.path;
	return f;
}

static int put_or_keep(struct merge *m, struct wire_pfile f)
{
	int r = put_into_directory(m, f);

	/* A reunion is tried again. */
	if (r && r != -ECANCELED && m->conf->keep)
		say(m, "/%s is not copied back to the home node: %s\n", f.path, r == -EHOSTUNREACH ? "that node does not answer" : strerror(-r));
	return r ? add_with_parents(m, &m->kept, private_find(m->now, f.path)) : 0;
}

static int put_all(struct merge *m)
{
	_cleanup_files_ struct private_file *links = NULL;

	PRIVATE_FOREACH(m->changed, e)
		if (is_new_link(m, &e->f) ? private_set(&links, &e->f) : put_or_keep(m, e->f))
			return -ENOMEM;
	PRIVATE_FOREACH(links, e)
		if (put_or_keep(m, with_other_name(m, links, e->f)))
			return -ENOMEM;
	return 0;
}

static void close_directories(struct merge *m)
{
	FOREACH_BACKWARDS(m->changed, e) {
		const struct wire_pfile *dir = private_find(m->dirs, e->f.path);

		if (dir && ~e->f.mode & dir->mode & S_IRWXU)
			put(m, dir, &e->f, dir->link);
	}
}

static void remove_all(struct merge *m, enum removal when)
{
	FOREACH_BACKWARDS(m->conf->base->files, e) {
		const struct msg_home_put_req req = { .base = e->f, .now = { .path = e->f.path, .link = "" } };
		struct wire_reader rd;
		int r;

		if (removal_of(m->now, &e->f) != when || m->leaves[area_of(e->f.path)])
			continue;
		r = m->conf->call(m->conf->ctx, MSG_home_put, &req, &rd);
		if (!r)
			private_base_note(m->conf->base, &req.now);
		else if (r == -EHOSTUNREACH && m->conf->ret_is_incomplete)
			*m->conf->ret_is_incomplete = true;
		else if (r != -ENOENT && r != -ENOTDIR && r != -ELOOP && r != -EHOSTUNREACH)
			say(m, "/%s is not removed on the home node: %s\n", e->f.path, strerror(-r));
	}
}

int give_back(const struct give_back_conf *conf)
{
	struct merge m = { .conf = conf };
	char kept[PATH_MAX];
	int r = private_base_follow(conf->base);

	private_sort(&conf->base->files);
	r = r ? r : find_changes(&m);
	if (!r) {
		remove_all(&m, REMOVED_FIRST);
		r = put_all(&m);
	}
	if (!r && !m.kept)
		remove_all(&m, REMOVED_LAST);
	close_directories(&m);
	if (m.kept && conf->ret_is_incomplete)
		*conf->ret_is_incomplete = true;
	if (m.nr_lines > LINES_MAX)
		fprintf(conf->say, "messages about %u more files are left out\n", m.nr_lines - LINES_MAX);
	if (!r && m.kept && conf->keep && !(r = private_keep(conf->layers, &m.kept, conf->keep, &conf->base->origin, kept)))
		fprintf(conf->say, "the files that were not copied back are kept on %s in %s\n", conf->node, kept);
	private_clear(&m.now);
	private_clear(&m.changed);
	private_clear(&m.dirs);
	private_clear(&m.kept);
	return r;
}
