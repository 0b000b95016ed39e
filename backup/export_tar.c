/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/export_tar.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "backup/pax.h"
#include "cfsd/store/store_length.h"
#include "common/escape.h"
#include "common/nsec.h"
#include "fs/inode/blocks.h"
#include "fs/objects/map.h"
#include "fs/ops/content.h"

enum { PIECE = 1 << 20 };

void export_note(const char *path, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	va_start(ap, fmt);
	vformat_line(text, sizeof(text), fmt, ap);
	va_end(ap);
	print_error("cfs export: %s: %s\n", ESCAPED_PATH(path), text);
}

/* R is the result of a write. */
static int check_write(int r)
{
	if (!r || r == -ENOMEM)
		return r;
	print_error("cfs export: cannot write the archive, so it is incomplete: %s\n",
		    strerror(-r));
	return -EIO;
}

/* ---- holes ---- */

/* As lseek(2). The holes of a file that an older version wrote are known only to the disk. */
static int seek(const struct export *x, const struct inode *in, uint64_t off, bool hole,
		uint64_t *ret_off)
{
	const struct fs_view *view = store_view(x->store);
	uint64_t head = in->layout == INODE_FILE ? 0 : CONTENT_HEAD;
	int r;

	if (in->flags & INODE_COUNTED || map_overlaps(view, in->ino, 0, in->size))
		return blocks_seek(view, in, off, hole, ret_off);
	*ret_off = MAX(off, hole ? head : 0);
	if (!hole && off < head)
		return 0;
	r = in->layout == INODE_INLINE ?
		    -ENXIO :
		    view->disk->seek(view->files, in->ino, *ret_off, hole, ret_off);
	return hole && r == -ENXIO ? 0 : r;
}

/* Finds the first data at or after the end of *AT. 1, 0: there is none, or -errno. */
static int next_data(const struct export *x, const struct inode *in, struct pax_extent *at)
{
	int r = at->end < in->size ? seek(x, in, at->end, false, &at->off) : -ENXIO;

	if (r == -ENXIO || (!r && at->off >= in->size))
		return 0;
	if (!r)
		r = seek(x, in, at->off, true, &at->end);
	at->end = MIN(at->end, in->size);
	return r < 0 ? r : at->end > at->off ? 1 : -EBADMSG;
}

/* Enters where the data is. If that cannot be read, the rest of the file counts as data. */
static int add_data_map(struct export *x, const char *path, const struct inode *in,
			struct pax_entry *e)
{
	struct pax_extent at = { 0 };
	uint64_t end = 0;
	int r;

	while ((r = next_data(x, in, &at)) > 0) {
		if (pax_add_extent(e, at) < 0)
			return -ENOMEM;
		end = at.end;
	}
	if (!r)
		return 0;
	export_damage(x, path, "its list of holes cannot be read: %s", strerror(-r));
	return pax_add_extent(e, (struct pax_extent){ end, in->size });
}

/* ---- contents ---- */

static void report_lost(struct export *x, const char *path, struct pax_extent *lost)
{
	if (lost->end)
		export_damage(x, path,
			      "bytes %" PRIu64 " to %" PRIu64
			      " are lost or unreadable, and are zeros in the archive",
			      lost->off, lost->end - 1);
	*lost = (struct pax_extent){ 0 };
}

/* Fills x->buf, block by block if need be. LOST is the unreadable range that is not reported yet.
 */
static void read_piece(struct export *x, const char *path, const struct inode *in,
		       struct pax_extent piece, struct pax_extent *lost)
{
	struct op_env env = { .view = &x->view };

	if (content_read(&env, in, x->buf, piece.end - piece.off, piece.off) == 0)
		return;
	for (uint64_t off = piece.off; off < piece.end; off += BLOCK_SIZE) {
		size_t len = (size_t)MIN(piece.end - off, BLOCK_SIZE);
		uint8_t *to = x->buf + (off - piece.off);

		if (content_read(&env, in, to, len, off) == 0)
			continue;
		memset(to, 0, len);
		if (!lost->end || lost->end != off) {
			report_lost(x, path, lost);
			lost->off = off;
		}
		lost->end = off + len;
	}
}

static int write_data(struct export *x, const char *path, const struct inode *in,
		      struct pax_extent data)
{
	struct pax_extent lost = { 0 };
	int r = 0;

	for (uint64_t off = data.off; !r && off < data.end; off += PIECE) {
		struct pax_extent piece = { off, MIN(off + PIECE, data.end) };

		read_piece(x, path, in, piece, &lost);
		x->nr_bytes += piece.end - piece.off;
		x->progress(x);
		r = check_write(pax_write_bytes(x->out, x->buf, piece.end - piece.off));
	}
	report_lost(x, path, &lost);
	return r;
}

/*
 * An older version did not record how long a backing file must be. One that ends before DATA_END
 * may be cut short, or merely lack zeros that were never written to it.
 */
static void note_short_backing_file(struct export *x, const char *path, const struct inode *in,
				    uint64_t data_end)
{
	uint64_t first_unrecorded = store_lengths(x->store)->next_adopted, length;

	if (!first_unrecorded || in->ino < first_unrecorded || in->layout == INODE_INLINE ||
	    map_overlaps(&x->view, in->ino, 0, in->size) ||
	    data_length(store_data(x->store), in->ino, &length) < 0)
		return;
	if (!(in->flags & INODE_COUNTED))
		data_end = length ? 0 : in->size;
	if (in->layout == INODE_HEAD)
		length = MAX(length, CONTENT_HEAD);
	if (blocks_of(length) < blocks_of(data_end))
		export_note(path,
			    "the bytes from %" PRIu64 " on are not stored, and are zeros in the "
			    "archive. The version that wrote the file did not record whether they "
			    "should be: check the file",
			    length);
}

static int write_contents(struct export *x, const char *path, const struct inode *in,
			  const struct pax_entry *e)
{
	int r = 0;

	for (size_t i = 0; !r && i < e->nr_extents; i++)
		r = write_data(x, path, in, e->extents[i]);
	note_short_backing_file(x, path, in, e->nr_extents ? e->extents[e->nr_extents - 1].end : 0);
	return r < 0 ? r : check_write(pax_write_padding(x->out, pax_data_size(e)));
}

/* ---- headers ---- */

static int add_xattrs(struct export *x, const struct store *store, const struct inode *in,
		      struct pax_entry *e)
{
	VIEW_SCAN(s, store_view(store), KEY_OF(META_XATTR, in->ino), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		char name[META_KEY_MAX];
		size_t len;
		const char *bytes = meta_key_name(s.at.key, s.at.klen, &len);

		snprintf(name, sizeof(name), "%.*s", (int)len, bytes);
		if (pax_add_xattr(e, name, s.at.val, s.at.vlen) < 0)
			return -ENOMEM;
	}
	if (e->nr_xattrs < in->nr_xattrs)
		export_damage(x, e->path, "%zu of its %u extended attributes are lost",
			      in->nr_xattrs - e->nr_xattrs, in->nr_xattrs);
	return 0;
}

/* 1: the link is left out. */
static int add_link_target(struct export *x, const struct inode *in, struct pax_entry *e)
{
	VIEW_VALUE(val);

	if (view_get(store_view(x->store), KEY_TARGET(in->ino), &val) < 0 || !val.len ||
	    val.len >= PATH_MAX) {
		export_damage(x, e->path, "the target of this link is lost, so it is left out");
		return 1;
	}
	e->link = strndup((const char *)val.p, val.len);
	return e->link ? 0 : -ENOMEM;
}

static struct pax_entry entry_of(const char *path, const struct inode *in)
{
	return (struct pax_entry){
		.path = strdup(path),
		.flags = (inode_has(in, ATTR_IMMUTABLE) ? PAX_IMMUTABLE : 0) |
			 (inode_has(in, ATTR_APPEND_ONLY) ? PAX_APPEND_ONLY : 0),
		.mode = in->mode,
		.uid = in->uid,
		.gid = in->gid,
		.rdev = S_ISCHR(in->mode) || S_ISBLK(in->mode) ? in->rdev : 0,
		.atime = nsec_to_timespec(in->atime),
		.mtime = nsec_to_timespec(in->mtime),
		.ctime = nsec_to_timespec(in->ctime),
	};
}

/* Adds what the inode itself does not hold. 1: it is left out. */
static int describe(struct export *x, const struct inode *in, struct pax_entry *e)
{
	int r = 0;

	if (S_ISSOCK(in->mode)) {
		export_note(e->path, "tar cannot hold a socket, so it is left out");
		return 1;
	}
	if (S_ISLNK(in->mode))
		r = add_link_target(x, in, e);
	if (S_ISREG(in->mode)) {
		e->size = in->size;
		r = add_data_map(x, e->path, in, e);
	}
	x->nr_flagged += e->flags != 0;
	return !r && in->nr_xattrs ? add_xattrs(x, x->store, in, e) : r;
}

static int write_entry(struct export *x, const struct pax_entry *e)
{
	x->nr_entries++;
	x->progress(x);
	return check_write(pax_write_entry(x->out, e));
}

int export_tar_add(struct export *x, const char *path, const struct inode *in,
		   const char *first_path)
{
	struct pax_entry e = entry_of(path, in);
	int r;

	e.is_hard_link = first_path != NULL;
	e.link = first_path ? strdup(first_path) : NULL;
	if (!e.path || (first_path && !e.link))
		r = -ENOMEM;
	else
		r = first_path ? 0 : describe(x, in, &e);
	if (!r)
		r = write_entry(x, &e);
	if (!r && S_ISREG(in->mode) && !first_path)
		r = write_contents(x, path, in, &e);
	pax_entry_release(&e);
	return r;
}

int export_tar_add_junction(struct export *x, const char *path, const struct store *inner,
			    const struct inode *top)
{
	struct pax_entry e = entry_of(path, top);
	int r = e.path ? add_xattrs(x, inner, top, &e) : -ENOMEM;

	e.is_junction = true;
	if (!r)
		r = write_entry(x, &e);
	pax_entry_release(&e);
	return r;
}

/* ---- the stream ---- */

int export_tar_begin(struct export *x, FILE *out)
{
	static char out_buffer[128 << 10];

	setvbuf(out, out_buffer, _IOFBF, sizeof(out_buffer));
	x->out = out;
	x->buf = malloc(PIECE);
	return x->buf ? 0 : -ENOMEM;
}

int export_tar_end(struct export *x, bool is_complete)
{
	free(x->buf);
	return is_complete ? check_write(pax_write_end(x->out)) : 0;
}
