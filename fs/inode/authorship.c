/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/inode/authorship.h"

#include <string.h>

/* It follows the fields that inode.c takes out of `more`. */
enum { MORE_AUTHORSHIP = 132, HEAD_LEN = 2 };

const uint8_t *authorship_of(const struct inode *in)
{
	const uint8_t *p = in->more.bytes;

	for (unsigned i = 0; i < in->more.nr; i++, p += HEAD_LEN + p[1])
		if (p[0] == MORE_AUTHORSHIP && p[1] == AUTHORSHIP_LEN)
			return p + HEAD_LEN;
	return NULL;
}

static uint8_t *add_field(struct inode_more *more)
{
	uint8_t *p = more->bytes + more->len;

	more->nr++;
	more->len += HEAD_LEN + AUTHORSHIP_LEN;
	memcpy(p, (uint8_t[]){ MORE_AUTHORSHIP, AUTHORSHIP_LEN }, HEAD_LEN);
	memset(p + HEAD_LEN, 0, AUTHORSHIP_LEN);
	return p + HEAD_LEN;
}

/* NULL: this change leaves no trace. */
static uint8_t *field_for(struct inode *in, uint64_t author)
{
	const uint8_t *stored = author ? authorship_of(in) : NULL;

	/* Only a later version could have filled the room, with fields of its own. */
	if (!author || !S_ISREG(in->mode) || (!stored && in->more.len))
		return NULL;
	return stored ? in->more.bytes + (stored - in->more.bytes) : add_field(&in->more);
}

void authorship_note(struct inode *in, struct authored_change change)
{
	uint8_t *field = field_for(in, change.author);
	struct authorship a;

	if (!field)
		return;
	a = authorship_decode(field);
	if (a.author != change.author || a.mtime != change.old_mtime)
		a = (struct authorship){ change.author,	      change.old_mtime,
					 change.old_size,     .earlier_mtime = a.mtime,
					 .began = in->ctime,  .renamer = a.renamer,
					 .renamed = a.renamed };
	a.mtime = in->mtime;
	if (a.old_size > in->size)
		a.old_size = in->size;
	if (change.off < change.old_size)
		a.rewritten = in->ctime;
	authorship_encode(&a, field);
}

void authorship_note_rename(struct inode *in, uint64_t author)
{
	uint8_t *field = field_for(in, author);
	struct authorship a;

	if (!field)
		return;
	a = authorship_decode(field);
	a.renamer = author;
	a.renamed = in->ctime;
	authorship_encode(&a, field);
}
