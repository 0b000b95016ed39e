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
	UT_hash_handle hh;
};

struct change {
	enum { ADDED, REMOVED, MODIFIED, RENAMED } kind;
	uint64_t id; /* of the last two kinds */
	struct place place; /* of the first two */
	char *path, *old_path;
	uint32_t nr_other_names; /* of a modified file */
};

struct diff {
	struct known *inodes;
	struct change *changes;
	size_t nr;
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
		if (k || S_ISDIR(rec->mode))
			set_place(d, rec, TARGET);
		if (k && k->is_detached) {
			k->is_detached = false;
			c.kind = RENAMED;
		} else {
			c = (struct change){ .kind = ADDED, .place = place_of(rec) };
		}
		break;
	case STREAM_remove:
		c = (struct change){ .kind = REMOVED, .place = place_of(rec) };
		break;
	case STREAM_attrs:
		if (rec->id != INODE_ROOT && (!k || !k->places[BASE].name))
			return 0;
		c.kind = MODIFIED;
		c.nr_other_names = S_ISDIR(rec->mode) ? 0 : rec->nlink - 1;
		break;
	default:
		return 0;
	}
	if (ARRAY_ADD(d->changes, d->nr, c) < 0)
		abort();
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

	if (c->kind == ADDED || c->kind == REMOVED)
		c->path = path_of(d, &c->place, c->kind == ADDED ? TARGET : BASE);
	else
		c->path = path_of(d, k ? &k->places[TARGET] : NULL, TARGET);
	if (k && c->kind == RENAMED)
		c->old_path = path_of(d, &k->places[BASE], BASE);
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
	/* An inode does not know its names, and a search would read the whole filesystem. */
	if (c->nr_other_names)
		print_error(
			"cfs snapshot: warning: %s is also modified under %u other name%s, which "
			"find -samefile shows\n",
			path, c->nr_other_names, c->nr_other_names == 1 ? "" : "s");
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
	if (r < 0)
		return link_explain(l, a->names[0], r);
	for (size_t i = 0; i < d.nr; i++)
		find_paths(&d, &d.changes[i]);
	if (d.nr)
		qsort(d.changes, d.nr, sizeof(*d.changes), by_path);
	for (size_t i = 0; i < d.nr; i++)
		show(&d.changes[i], rows);
	if (rows)
		cli_print_json(json_pack("{sO}", "changes", rows));
	return 0;
}
