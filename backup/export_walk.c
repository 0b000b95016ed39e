/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The walk keeps its own stack, because a tree can be deeper than any path that the kernel takes.
 */
#include "backup/export_walk.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "backup/replica.h"
#include "cfsd/readonly/store_readonly.h"
#include "cluster/config/junction.h"
#include "common/array.h"
#include "fs/inode/dentry.h"

/* A directory, or a file with several names, that is in the stream. */
struct seen {
	uint64_t ino;
	UT_hash_handle hh;
	char path[]; /* empty for a directory */
};

struct open_dir {
	struct open_dir *parent;
	struct meta_key next; /* where its listing continues */
	size_t path_len;
	uint64_t nr_expected, nr_found;
};

struct walk {
	struct export *x;
	const struct config *config;
	const char *state_dir;
	struct open_dir *dir;
	struct seen *seen;
	char *path;
};

static const struct seen *find_seen(const struct walk *w, uint64_t ino)
{
	struct seen *s;

	HASH_FIND(hh, w->seen, &ino, sizeof(ino), s);
	return s;
}

static int add_seen(struct walk *w, uint64_t ino, const char *path)
{
	size_t size = strlen(path) + 1;
	struct seen *s = calloc(1, sizeof(*s) + size);

	if (!s)
		return -ENOMEM;
	s->ino = ino;
	memcpy(s->path, path, size);
	HASH_ADD(hh, w->seen, ino, sizeof(s->ino), s);
	return 0;
}

/* The path becomes its first AT bytes, a slash and NAME. */
static int set_path(struct walk *w, size_t at, const char *name, size_t len)
{
	if (ARRAY_RESERVE(w->path, at + len + 2) < 0)
		return -ENOMEM;
	if (at)
		w->path[at++] = '/';
	memcpy(w->path + at, name, len);
	w->path[at + len] = '\0';
	return 0;
}

static int enter_dir(struct walk *w, uint64_t ino, uint64_t nr_entries)
{
	struct open_dir *dir = malloc(sizeof(*dir));

	if (!dir)
		return -ENOMEM;
	*dir = (struct open_dir){ w->dir, *KEY_OF(META_DENTRY, ino), strlen(w->path), nr_entries };
	w->dir = dir;
	return add_seen(w, ino, "");
}

static void leave_dir(struct walk *w)
{
	struct open_dir *dir = w->dir;

	w->dir = dir->parent;
	free(dir);
}

/* 1: this node has no readable replica of FS. */
static int add_top_of(const struct walk *w, uint32_t fs)
{
	struct store_readonly replica;
	char dir[PATH_MAX];
	struct inode top;
	int r = 1;

	if (replica_dir("export", w->state_dir, fs, dir) < 0 ||
	    store_readonly_open(dir, STORE_AS_IS, &replica) < 0)
		return 1;
	if (inode_load(store_view(replica.store), INODE_ROOT, &top) == 0)
		r = export_tar_add_junction(w->x, w->path, replica.store, &top);
	store_readonly_close(&replica);
	return r;
}

/*
 * tar applies a junction's entry to the top directory of the other filesystem. So the entry has the
 * attributes of that directory, or is left out.
 */
static int visit_junction(const struct walk *w, uint32_t id)
{
	const struct config_fs *fs = w->config ? config_fs_by_id(w->config, id) : NULL;
	const int r = fs && fs->copies ? add_top_of(w, id) : 1;

	if (fs && !fs->copies)
		export_note(w->path, "external filesystem %s is not in the archive", fs->name);
	else if (fs)
		export_note(w->path, "filesystem %s is not in this archive: run cfs export %s too",
			    fs->name, fs->name);
	else
		export_note(w->path, "filesystem number %u is not in this archive", id);
	return r < 0 ? r : 0;
}

static int visit(struct walk *w, const struct dentry *d)
{
	const struct seen *seen = find_seen(w, d->ino);
	struct inode in;
	int r = inode_load(store_view(w->x->store), d->ino, &in);

	if (seen && !*seen->path) {
		export_damage(w->x, w->path, "this second name of a directory is left out");
		return 0;
	}
	if (r < 0) {
		export_damage(w->x, w->path, "its inode %s, so it is left out%s",
			      r == -ESTALE ? "is lost" : "cannot be read",
			      d->type == DT_DIR ? ", but not the files in it" : "");
		return d->type == DT_DIR ? enter_dir(w, d->ino, 0) : 0;
	}
	if (junction_target(in.mode, in.rdev))
		return visit_junction(w, junction_target(in.mode, in.rdev));
	r = export_tar_add(w->x, w->path, &in, seen ? seen->path : NULL);
	if (r < 0)
		return r;
	if (inode_is_dir(&in))
		return enter_dir(w, in.ino, in.size);
	return !r && !seen && in.nlink > 1 ? add_seen(w, in.ino, w->path) : 0;
}

static void end_listing(struct walk *w, int err)
{
	const struct open_dir *dir = w->dir;

	w->path[dir->path_len] = '\0';
	if (err < 0)
		export_damage(w->x, w->path, "the rest of this directory cannot be read: %s",
			      strerror(-err));
	else if (dir->nr_found < dir->nr_expected)
		export_damage(w->x, w->path, "%" PRIu64 " of its %" PRIu64 " entries are lost",
			      dir->nr_expected - dir->nr_found, dir->nr_expected);
	leave_dir(w);
}

/* Goes on in the innermost directory, up to its end or its next subdirectory. */
static int continue_listing(struct walk *w)
{
	struct open_dir *dir = w->dir;
	VIEW_SCAN(s, store_view(w->x->store), &dir->next, VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		size_t len;
		const char *name = meta_key_name(s.at.key, s.at.klen, &len);
		struct dentry d;
		int r = set_path(w, dir->path_len, name, len);

		if (r < 0)
			return r;
		name = w->path + dir->path_len + 1;
		dir->nr_found++;
		if (strlen(name) != len || dentry_check_name(name) < 0 ||
		    dentry_decode(s.at.val, s.at.vlen, &d) < 0) {
			export_damage(w->x, w->path, "its entry is damaged, so it is left out");
			continue;
		}
		dir->next = *meta_key_behind(KEY_DENTRY(s.number, name));
		r = visit(w, &d);
		if (r < 0 || w->dir != dir)
			return r;
	}
	end_listing(w, s.err);
	return 0;
}

int export_walk(struct export *x, const struct config *c, const char *state_dir)
{
	struct walk w = { .x = x, .config = c, .state_dir = state_dir };
	struct seen *seen, *next;
	int r = set_path(&w, 0, ".", 1);

	if (!r)
		r = visit(&w, &(struct dentry){ INODE_ROOT, DT_DIR });
	while (!r && w.dir)
		r = continue_listing(&w);
	while (w.dir)
		leave_dir(&w);
	seen = w.seen;
	HASH_CLEAR(hh, w.seen);
	for (; seen; seen = next) {
		next = seen->hh.next;
		free(seen);
	}
	free(w.path);
	return r;
}
