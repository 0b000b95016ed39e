/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/request/author_tag.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/local/authors.h"
#include "common/bytes.h"
#include "fuse/state/mount.h"

/* A thread's author counts until the next look. No pid is used again so soon. */
enum { LOOK_MS = 1000 };

void author_tag_look(struct mount *m)
{
	memset(&m->authors, 0, sizeof(m->authors));
	if (authors_sweep())
		m->authors.look_ms = uv_now(m->loop) + LOOK_MS;
}

static bool has_authors(struct mount *m)
{
	if (m->authors.look_ms && uv_now(m->loop) >= m->authors.look_ms)
		author_tag_look(m);
	return m->authors.look_ms;
}

static uint32_t author_of(const struct request *rq)
{
	struct mount *m = rq->t->m;
	const uint32_t thread = request_thread(rq);
	struct known_author *known = &m->authors.known[thread % ARRAY_LEN(m->authors.known)];

	if (!thread)
		return AUTHOR_UNKNOWN;
	if (known->thread != thread)
		*known = (struct known_author){ thread, authors_find((pid_t)thread) };
	return known->author;
}

/*
 * The write-back of mapped pages names no thread, so they are of those who could map the file. It
 * can come when the last author has ended.
 */
void author_tag_change(struct request *rq)
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);
	const struct vnode *in = needs.pages ? vnode_find(rq->t->vnodes, rq->ino) : NULL;
	uint32_t author = in ? in->mapped_by : AUTHOR_NONE;

	if (!needs.pages && (needs.bytes.ino || needs.names[0].use == OP_NAME_GOES) && rq->freq &&
	    has_authors(rq->t->m))
		author = author_of(rq);
	/* An earlier daemon has seen the open. */
	if (in && !in->has_known_mappers && has_authors(rq->t->m))
		author = AUTHOR_UNKNOWN;
	if (author && needs.undo)
		*(struct wire_undo_tag *)needs.undo = (struct wire_undo_tag){ .mark = author };
}

void author_tag_note_open(const struct request *rq, struct vnode *in)
{
	const uint32_t author = has_authors(rq->t->m) ? author_of(rq) : AUTHOR_NONE;

	in->mapped_by = !in->nr_mappable || in->mapped_by == author ? author : AUTHOR_UNKNOWN;
	in->has_known_mappers |= !in->nr_mappable;
}

bool author_tag_command(const struct request *rq, const char *name)
{
	const size_t len = strlen(AUTHORS_XATTR_PREFIX);
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	if (fuse_req_ctx(rq->freq)->uid || strncmp(name, AUTHORS_XATTR_PREFIX, len) != 0)
		return false;
	author_tag_look(rq->t->m);
	if (in && in->nr_mappable && in->mapped_by == AUTHOR_NONE) {
		in->mapped_by = (uint32_t)strtoul(name + len, NULL, 16);
		in->has_known_mappers = true;
	}
	return true;
}
