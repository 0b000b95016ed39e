/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes the entries of pax.h so that GNU tar restores all that it can. */
#include <errno.h>
#include <inttypes.h>
#include <linux/posix_acl_xattr.h>
#include <sys/sysmacros.h>
#include <tar.h>

#include "backup/acl_text.h"
#include "backup/pax.h"
#include "common/bytes.h"
#include "common/nsec.h"
#include "fs/inode/acl.h"

#define FITS(field, n) ((uint64_t)(n) >> 3 * (sizeof(field) - 1) == 0)
/* A number that does not fit is in a record. */
#define PUT_OCTAL(field, n) put_octal(field, sizeof(field), FITS(field, n) ? (uint64_t)(n) : 0)

static const char zeros[2 * PAX_BLOCK];

int pax_write_bytes(FILE *f, const void *bytes, size_t len)
{
	return !len || fwrite(bytes, len, 1, f) == 1 ? 0 : -errno;
}

int pax_write_padding(FILE *f, uint64_t size)
{
	return pax_write_bytes(f, zeros, pax_padding(size));
}

int pax_write_end(FILE *f)
{
	return pax_write_bytes(f, zeros, sizeof(zeros)) || fflush(f) ? -errno : 0;
}

/* ---- records ---- */

/* "LENGTH KEY=VALUE\n", where the length counts its own digits. */
static void put_record(struct wire_writer *w, const char *key, const void *value, size_t len)
{
	const size_t rest = strlen(key) + len + strlen(" =\n");
	size_t total = rest;

	while (total != rest + (size_t)snprintf(NULL, 0, "%zu", total))
		total++;
	text_printf(w, "%zu %s=", total, key);
	text_put(w, value, len);
	text_put(w, "\n", 1);
}

static void put_string(struct wire_writer *w, const char *key, const char *value)
{
	put_record(w, key, value, strlen(value));
}

static void put_number(struct wire_writer *w, const char *key, uint64_t n)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, n);
	put_string(w, key, text);
}

/* Takes VALUE's contents. */
static void put_built(struct wire_writer *w, const char *key, struct wire_writer *value)
{
	put_record(w, key, value->buf ?: (const void *)"", value->len);
	w->err = w->err ?: value->err;
	wire_writer_release(value);
	wire_writer_init(value);
}

/* A decimal fraction: half a second before 1970 is -0.5. */
static void put_time(struct wire_writer *w, const char *key, struct timespec t)
{
	char text[48];

	if (t.tv_sec < 0 && t.tv_nsec)
		snprintf(text, sizeof(text), "-%lld.%09lld", -(long long)(t.tv_sec + 1),
			 (long long)(NSEC_PER_SEC - t.tv_nsec));
	else
		snprintf(text, sizeof(text), "%lld.%09ld", (long long)t.tv_sec, t.tv_nsec);
	put_string(w, key, text);
}

/* GNU tar decodes only these two characters of a name. */
static void put_xattr(struct wire_writer *w, const struct pax_xattr *x)
{
	struct wire_writer key = { 0 };

	text_printf(&key, PAX_XATTR_PREFIX);
	for (const char *p = x->name; *p; p++)
		if (*p == '%' || *p == '=')
			text_printf(&key, "%%%02X", (unsigned)*p);
		else
			text_put(&key, p, 1);
	if (text_put(&key, "", 1) == 0)
		put_record(w, (const char *)key.buf, x->value, x->len);
	w->err = w->err ?: key.err;
	wire_writer_release(&key);
}

/*
 * With --acls, GNU tar goes by the text records and removes an ACL that has none. Without, it only
 * sets extended attributes, and would leave an ACL that the entry has inherited from its directory:
 * so an entry without an ACL gets the attributes that remove one.
 */
static void put_acls(struct wire_writer *w, const struct pax_entry *e)
{
	const struct pax_xattr *access = pax_find_xattr(e, ACL_ACCESS_NAME);
	const struct pax_xattr *defaults = pax_find_xattr(e, ACL_DEFAULT_NAME);
	struct wire_writer value = { 0 };
	uint8_t no_entries[4];

	if (access)
		acl_to_text(access->value, access->len, &value);
	else
		acl_of_mode(e->mode, &value);
	put_built(w, access ? "SCHILY.acl.access" : PAX_XATTR_PREFIX ACL_ACCESS_NAME, &value);
	if (defaults) {
		acl_to_text(defaults->value, defaults->len, &value);
		put_built(w, "SCHILY.acl.default", &value);
	} else if (S_ISDIR(e->mode)) {
		put_le32(no_entries, POSIX_ACL_XATTR_VERSION);
		put_record(w, PAX_XATTR_PREFIX ACL_DEFAULT_NAME, no_entries, sizeof(no_entries));
	}
}

static void put_attributes(struct wire_writer *w, const struct pax_entry *e)
{
	put_string(w, "comment", e->is_junction ? PAX_COMMENT_JUNCTION : PAX_COMMENT_EXPORT);
	put_time(w, "atime", e->atime);
	put_time(w, "mtime", e->mtime);
	put_time(w, "ctime", e->ctime);
	put_number(w, "uid", e->uid);
	put_number(w, "gid", e->gid);
	if (e->is_hard_link)
		return;
	if (e->flags)
		put_string(w, "SCHILY.fflags",
			   e->flags == PAX_APPEND_ONLY ? "sappnd" :
			   e->flags == PAX_IMMUTABLE   ? "schg" :
							 "sappnd,schg");
	for (size_t i = 0; i < e->nr_xattrs; i++)
		put_xattr(w, &e->xattrs[i]);
	if (!S_ISLNK(e->mode))
		put_acls(w, e);
}

static bool is_ascii(const char *s)
{
	while (s && *s)
		if (*s++ & 0x80)
			return false;
	return true;
}

/* ---- headers ---- */

static void put_octal(char *field, size_t size, uint64_t n)
{
	for (size_t i = size - 1; i--; n >>= 3)
		field[i] = (char)('0' + (n & 7));
}

static char type_of(const struct pax_entry *e)
{
	if (e->is_hard_link)
		return LNKTYPE;
	switch (e->mode & S_IFMT) {
	case S_IFDIR:
		return DIRTYPE;
	case S_IFLNK:
		return SYMTYPE;
	case S_IFCHR:
		return CHRTYPE;
	case S_IFBLK:
		return BLKTYPE;
	case S_IFIFO:
		return FIFOTYPE;
	default:
		return REGTYPE;
	}
}

static int write_header(FILE *f, const struct pax_entry *e, char type, const char *name,
			uint64_t size)
{
	struct ustar_header h = { .type = type, .magic = TMAGIC, .version = { '0', '0' } };

	memcpy(h.name, name, strnlen(name, sizeof(h.name)));
	if (e->link)
		memcpy(h.link, e->link, strnlen(e->link, sizeof(h.link)));
	PUT_OCTAL(h.mode, e->mode & 07777);
	PUT_OCTAL(h.uid, e->uid);
	PUT_OCTAL(h.gid, e->gid);
	PUT_OCTAL(h.size, size);
	PUT_OCTAL(h.mtime, e->mtime.tv_sec);
	PUT_OCTAL(h.major, major(e->rdev));
	PUT_OCTAL(h.minor, minor(e->rdev));
	PUT_OCTAL(h.checksum, ustar_checksum(&h));
	return pax_write_bytes(f, &h, sizeof(h));
}

/* GNU's sparse format 1.0: the map precedes the data, and ends at the file's size. */
static void put_map(struct wire_writer *map, const struct pax_entry *e)
{
	const bool ends_in_hole = !e->nr_extents || e->extents[e->nr_extents - 1].end < e->size;

	text_printf(map, "%zu\n", e->nr_extents + ends_in_hole);
	for (size_t i = 0; i < e->nr_extents; i++)
		text_printf(map, "%" PRIu64 "\n%" PRIu64 "\n", e->extents[i].off,
			    e->extents[i].end - e->extents[i].off);
	if (ends_in_hole)
		text_printf(map, "%" PRIu64 "\n0\n", e->size);
	text_put(map, zeros, pax_padding(map->len));
}

static void put_names(struct wire_writer *w, const struct pax_entry *e, const char *path,
		      bool is_sparse)
{
	/* Names are bytes: any conversion could change them. */
	if (!is_ascii(path) || !is_ascii(e->link))
		put_string(w, "hdrcharset", "BINARY");
	if (is_sparse) {
		put_number(w, "GNU.sparse.major", 1);
		put_number(w, "GNU.sparse.minor", 0);
		put_number(w, "GNU.sparse.realsize", e->size);
	}
	put_string(w, is_sparse ? "GNU.sparse.name" : "path", path);
	if (e->link)
		put_string(w, "linkpath", e->link);
}

static int write_headers(FILE *f, const struct pax_entry *e, const char *path,
			 const struct wire_writer *map)
{
	const uint64_t size = map->len + pax_data_size(e);
	struct wire_writer w = { 0 };
	struct ustar_header h;
	int r;

	put_names(&w, e, path, map->len);
	if (!FITS(h.size, size))
		put_number(&w, "size", size);
	put_attributes(&w, e);
	r = w.err;
	if (!r)
		r = write_header(f, &(struct pax_entry){ .mode = 0600 }, 'x', "./PaxHeaders/entry",
				 w.len);
	if (!r)
		r = pax_write_bytes(f, w.buf, w.len);
	if (!r)
		r = pax_write_padding(f, w.len);
	if (!r)
		r = write_header(f, e, type_of(e), map->len ? "./GNUSparseFile.0/data" : path,
				 size);
	wire_writer_release(&w);
	return r < 0 ? r : pax_write_bytes(f, map->buf, map->len);
}

int pax_write_entry(FILE *f, const struct pax_entry *e)
{
	struct wire_writer path = { 0 }, map = { 0 };
	int r;

	text_put(&path, e->path, strlen(e->path));
	if (S_ISDIR(e->mode))
		text_put(&path, "/", 1);
	text_put(&path, "", 1);
	if (pax_data_size(e) < e->size)
		put_map(&map, e);
	r = path.err ?: map.err;
	if (!r)
		r = write_headers(f, e, (const char *)path.buf, &map);
	wire_writer_release(&path);
	wire_writer_release(&map);
	return r;
}
