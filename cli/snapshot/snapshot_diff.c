/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs snapshot diff: follows the records of a stream, and prints their paths in the end. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/snapshot/snapshot.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "fs/inode/inode.h"
#include "fs/stream/send.h"

enum side { BASE, TARGET };

/* Where an inode is, or one of its names. */
struct place {
	uint64_t dir;
	char *name;
};

struct known {
	uint64_t id;
	struct place places[2];
	bool is_detached;
	uint32_t nr_added; /* names */
	uint32_t nr_sought; /* names of a modified file that the search has yet to meet */
	UT_hash_handle hh;
};

struct change {
	enum { ADDED, REMOVED, MODIFIED, RENAMED } kind;
	uint64_t id; /* of the last two kinds */
	struct place place; /* MODIFIED: empty */
	char *path, *old_path;
};

struct diff {
	struct known *inodes;
	struct change *changes;
	size_t nr;
	size_t nr_sought; /* of all inodes */
};

static void diff_release(struct diff *d)
{
	for (struct known *k = d->inodes; k; k = k->hh.next) {
		free(k->places[BASE].name);
		free(k->places[TARGET].name);
	}
	HASH_FREE_ALL(d->inodes);
	for (size_t i = 0; i < d->nr; i++) {
		free(d->changes[i].place.name);
		free(d->changes[i].path);
		free(d->changes[i].old_path);
	}
	free(d->changes);
}

static void *or_abort(void *p)
{
	if (!p)
		abort();
	return p;
}

static struct known *find_known(const struct diff *d, uint64_t id)
{
	struct known *k;

	HASH_FIND(hh, d->inodes, &id, sizeof(id), k);
	return k;
}

static struct place place_of(const struct stream_record *rec)
{
	return (struct place){ rec->dir, or_abort(strdup(rec->name)) };
}

static void set_place(struct diff *d, const struct stream_record *rec, enum side side)
{
	struct known *k = find_known(d, rec->id);

	if (!k) {
		k = or_abort(calloc(1, sizeof(*k)));
		k->id = rec->id;
		HASH_ADD(hh, d->inodes, id, sizeof(k->id), k);
	}
	free(k->places[side].name);
	k->places[side] = place_of(rec);
}

static void add_change(struct diff *d, struct change c)
{
	if (ARRAY_ADD(d->changes, d->nr, c) < 0)
		abort();
}

static int note_record(void *diff, const struct stream_record *rec)
{
	struct diff *d = diff;
	struct known *k = find_known(d, rec->id);
	struct change c = { .id = rec->id };

	switch (rec->kind) {
	case STREAM_find:
		set_place(d, rec, BASE);
		set_place(d, rec, TARGET);
		return 0;
	case STREAM_detach:
		set_place(d, rec, BASE);
		find_known(d, rec->id)->is_detached = true;
		return 0;
	case STREAM_attach:
	case STREAM_make:
		if (k ? k->is_detached : S_ISDIR(rec->mode))
			set_place(d, rec, TARGET);
		c.kind = k && k->is_detached ? RENAMED : ADDED;
		c.place = place_of(rec);
		if (k && c.kind == ADDED)
			k->nr_added++;
		else if (k)
			k->is_detached = false;
		break;
	case STREAM_remove:
		c = (struct change){ .kind = REMOVED, .place = place_of(rec) };
		break;
	case STREAM_attrs:
		if (rec->id != INODE_ROOT && (!k || !k->places[BASE].name))
			return 0;
		c.kind = MODIFIED;
		if (!k || S_ISDIR(rec->mode) || rec->nlink <= k->nr_added + 1)
			break;
		k->nr_sought = rec->nlink;
		d->nr_sought += rec->nlink;
		return 0;
	default:
		return 0;
	}
	add_change(d, c);
	return 0;
}

static const struct place *parent_place(const struct diff *d, const struct place *p, enum side side)
{
	const struct known *dir = find_known(d, p->dir);

	return dir ? &dir->places[side] : NULL;
}

/* From the top of the filesystem, which is ".". */
static char *path_of(const struct diff *d, const struct place *place, enum side side)
{
	size_t len = 0;
	char *path;

	for (const struct place *p = place; p; p = parent_place(d, p, side))
		len += strlen(p->name) + 1;
	if (!len)
		return or_abort(strdup("."));
	path = or_abort(calloc(1, len));
	for (const struct place *p = place; p; p = parent_place(d, p, side)) {
		len -= strlen(p->name) + 1;
		memcpy(path + len, p->name, strlen(p->name));
		if (len)
			path[len - 1] = '/';
	}
	return path;
}

static void find_paths(const struct diff *d, struct change *c)
{
	const struct known *k = find_known(d, c->id);

	if (c->kind != MODIFIED)
		c->path = path_of(d, &c->place, c->kind == REMOVED ? BASE : TARGET);
	else
		c->path = path_of(d, k ? &k->places[TARGET] : NULL, TARGET);
	if (k && c->kind == RENAMED)
		c->old_path = path_of(d, &k->places[BASE], BASE);
}

/* ---- a modified file with several names: it does not know them, so the target is searched ---- */

struct search {
	struct diff *d;
	const char *prefix; /* of the directory that is being listed */
	struct place *dirs; /* yet to be listed, each with its prefix as the name */
	size_t nr_dirs;
};

static int look_at_entry(void *search, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	struct search *s = search;
	struct known *k = find_known(s->d, attr->ino);
	const bool is_dir = S_ISDIR(attr->mode);
	char *path;

	(void)dir;
	if (!is_dir && (!k || !k->nr_sought))
		return 0;
	if (asprintf(&path, "%s%s%s", s->prefix, name, is_dir ? "/" : "") < 0)
		abort();
	if (is_dir)
		return ARRAY_ADD(s->dirs, s->nr_dirs, (struct place){ attr->ino, path });
	add_change(s->d, (struct change){ .kind = MODIFIED, .path = path });
	k->nr_sought--;
	return !--s->d->nr_sought;
}

static int find_all_names(struct diff *d, const struct fs_calls *calls, uint32_t target)
{
	struct search s = { d, "" };
	int r = d->nr_sought ? fs_call_list(calls, target, INODE_ROOT, look_at_entry, &s) : 0;

	while (s.nr_dirs) {
		const struct place next = s.dirs[--s.nr_dirs];

		s.prefix = next.name;
		r = r ?: fs_call_list(calls, target, next.dir, look_at_entry, &s);
		free(next.name);
	}
	free(s.dirs);
	return r < 0 ? r : 0;
}

/* ---- the output ---- */

/* The search also meets the names that were added. The changes are sorted. */
static bool is_new_name(const struct diff *d, const struct change *modified)
{
	for (const struct change *c = modified + 1;
	     c < d->changes + d->nr && !strcmp(c->path, modified->path); c++)
		if (c->kind == ADDED)
			return true;
	return false;
}

static int by_path(const void *a_, const void *b_)
{
	const struct change *a = a_, *b = b_;

	return strcmp(a->path, b->path) ?: (int)b->kind - (int)a->kind;
}

static char *escaped(const char *path)
{
	const size_t size = ESCAPE_SIZE(strlen(path));
	_cleanup_free_ char *buf = or_abort(malloc(size));

	escape(path, strlen(path), ESCAPE_REVERSIBLE, buf, size);
	return or_abort(strdup(buf));
}

/* ROWS NULL: as text. */
static void show(const struct change *c, json_t *rows)
{
	static const char *const words[] = { "added", "removed", "modified", "renamed" };
	_cleanup_free_ char *path = escaped(c->path),
			    *old = c->old_path ? escaped(c->old_path) : NULL;

	if (rows)
		json_array_append_new(rows, json_pack("{ss ss ss*}", "change", words[c->kind],
						      "path", path, "from", old));
	else if (old)
		printf("R %s -> %s\n", old, path);
	else
		printf("%c %s\n", "+-M"[c->kind], path);
}

int snapshot_diff(struct link *l, const struct snapshot_args *a)
{
	__attribute__((cleanup(diff_release))) struct diff d = { 0 };
	json_auto_t *rows = a->json ? json_array() : NULL;
	uint32_t ids[2] = { 0 };
	int r = 0;

	for (size_t i = 0; i < a->nr_names; i++) {
		const struct snapshot *s = link_find(l, a->names[i]);

		if (!s)
			return 1;
		ids[i] = s->id;
	}
	if (a->nr_names == 1)
		r = link_create(l, (struct msg_snapshot_control_req){ .flags = SNAPSHOT_TEMPORARY },
				&ids[TARGET]);
	if (!r)
		r = stream_send(&l->calls, ids[BASE], ids[TARGET], SEND_NAMES_ONLY,
				&(struct stream_sink){ note_record, &d });
	for (size_t i = 0; !r && i < d.nr; i++)
		find_paths(&d, &d.changes[i]);
	if (!r)
		r = find_all_names(&d, &l->calls, ids[TARGET]);
	if (r < 0)
		return link_explain(l, a->names[0], r);
	if (d.nr)
		qsort(d.changes, d.nr, sizeof(*d.changes), by_path);
	for (size_t i = 0; i < d.nr; i++)
		if (d.changes[i].kind != MODIFIED || !is_new_name(&d, &d.changes[i]))
			show(&d.changes[i], rows);
	if (rows)
		cli_print_json(json_pack("{sO}", "changes", rows));
	return 0;
}
