/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pieces are copied once and kept as they came; files are texts inside them. */
#include "procfs-cluster/query/snapshot.h"

#include <errno.h>
#include <stdlib.h>

#include "common/by_id.h"
#include "common/hash.h"
#include "procfs-cluster/scan.h"

#define KINDS_MAX PROC_FILE_NR

struct piece {
	struct piece *next;
	uint8_t bytes[];
};

struct snapshot {
	unsigned refs;
	struct piece *pieces;
	struct snapshot_proc *procs;
	struct node_kinds {
		uint32_t node, have;
	} *kinds; /* common/by_id.h */
	size_t nr_kinds;
};

int snapshot_new(struct snapshot **ret_s)
{
	struct snapshot *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	s->refs = 1;
	*ret_s = s;
	return 0;
}

struct snapshot *snapshot_ref(struct snapshot *s)
{
	s->refs++;
	return s;
}

void snapshot_unref(struct snapshot *s)
{
	if (!s || --s->refs)
		return;
	HASH_FREE_ALL(s->procs);
	for (struct piece *piece = s->pieces, *after; piece; piece = after) {
		after = piece->next;
		free(piece);
	}
	free(s->kinds);
	free(s);
}

static struct snapshot_proc *add_proc(struct snapshot *s, uint32_t cpid)
{
	struct snapshot_proc *p = calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->id.cpid = cpid;
	HASH_ADD(hh, s->procs, id.cpid, sizeof(p->id.cpid), p);
	return p;
}

static void take_files(struct snapshot_proc *p, const struct scan_proc *record)
{
	for (unsigned i = 0; i < record->nr_files; i++) {
		const struct scan_file *f = &record->files[i];

		if (f->number >= KINDS_MAX || !(proc_file_info(f->number)->flags & PF_BULK))
			continue;
		p->have |= 1u << f->number;
		p->failed &= ~(1u << f->number);
		p->files[f->number] = f->text;
		p->states[f->number] = f->state;
		if (f->state != SCAN_DATA)
			p->failed |= 1u << f->number;
	}
}

int snapshot_load(struct snapshot *s, uint32_t node, const void *procs, size_t len, int add)
{
	struct node_kinds *kinds = BY_ID_ADD(s->kinds, s->nr_kinds, node);
	struct piece *piece = kinds ? malloc(sizeof(*piece) + len) : NULL;
	struct wire_reader r;
	struct scan_proc record;
	int got;

	if (!piece)
		return -ENOMEM;
	if (len)
		memcpy(piece->bytes, procs, len);
	piece->next = s->pieces;
	s->pieces = piece;
	r = (struct wire_reader){ piece->bytes, piece->bytes + len };
	while ((got = scan_get(&r, &record)) > 0) {
		struct snapshot_proc *p = snapshot_find(s, record.cpid);

		/* Seen on two nodes while it moves: the first keeps the name, it is the same process. */
		if (p && p->id.node != node)
			continue;
		if (!p && !add)
			continue;
		/* Readers have been judged by whose it was: who asks for this file is to ask the node. */
		if (p && !add && (p->id.file_uid != record.file_uid || p->id.file_gid != record.file_gid))
			continue;
		if (!p)
			p = add_proc(s, record.cpid);
		if (!p)
			return -ENOMEM;
		p->id = (struct ident){ record.cpid,	 node,	     record.pid,     record.uid, record.gid,
					record.file_uid, record.file_gid, record.hide };
		take_files(p, &record);
		kinds->have |= p->have;
	}
	return got;
}

static int by_cpid(const struct snapshot_proc *a, const struct snapshot_proc *b)
{
	return a->id.cpid < b->id.cpid ? -1 : a->id.cpid > b->id.cpid;
}

void snapshot_sort(struct snapshot *s)
{
	HASH_SORT(s->procs, by_cpid);
}

struct snapshot_proc *snapshot_find(const struct snapshot *s, uint32_t cpid)
{
	return HASH_LOOKUP(s->procs, id.cpid, cpid);
}

uint32_t snapshot_kinds(const struct snapshot *s, uint32_t node)
{
	const struct node_kinds *kinds = BY_ID_FIND(s->kinds, s->nr_kinds, node);

	return kinds ? kinds->have : 0;
}

size_t snapshot_count(const struct snapshot *s)
{
	return HASH_COUNT(s->procs);
}

struct snapshot_proc *snapshot_next(const struct snapshot *s, struct snapshot_proc *p)
{
	return p ? p->hh.next : s->procs;
}
