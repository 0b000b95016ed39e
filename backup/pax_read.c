/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the archives of cfs export, of every release, and those of GNU tar. */
#include <ctype.h>
#include <errno.h>
#include <sys/param.h>
#include <sys/sysmacros.h>
#include <tar.h>

#include "backup/acl_text.h"
#include "backup/pax.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/input.h"
#include "common/nsec.h"
#include "fs/inode/acl.h"

/* libarchive stores a file's 16 MiB of attributes twice, once in base64. */
enum { EXTENSION_MAX = 64 << 20 };

/* The headers that precede an entry's own, and what they say beside struct pax_entry. */
struct extensions {
	char *records;
	size_t len;
	uint64_t stored_size, real_size, sparse_major;
	bool is_sparse, has_sparse_name;
	struct text acl_access, acl_default;
};

#define NUMBER(field, ret) parse_number(field, sizeof(field), ret)

static int refuse(struct pax_reader *rd, int err, const char *problem)
{
	rd->problem = problem;
	return err;
}

static int damaged(struct pax_reader *rd)
{
	return refuse(rd, -EBADMSG, "a header is damaged");
}

static int read_exactly(struct pax_reader *rd, void *buf, size_t len)
{
	const size_t n = fread(buf, 1, len, rd->f);

	rd->offset += n;
	if (n == len)
		return 0;
	return refuse(rd, -EIO, ferror(rd->f) ? strerror(errno) : "it ends too early");
}

int pax_read_bytes(struct pax_reader *rd, void *buf, size_t len)
{
	if (len > rd->left)
		return damaged(rd);
	rd->left -= len;
	return read_exactly(rd, buf, len);
}

static int skip_rest(struct pax_reader *rd)
{
	char buf[16 * PAX_BLOCK];
	int r = 0;

	while (!r && rd->left)
		r = pax_read_bytes(rd, buf, (size_t)MIN(rd->left, sizeof(buf)));
	return r;
}

/* ---- records ---- */

static bool take_prefix(struct text *t, const char *prefix)
{
	const size_t len = strlen(prefix);

	if (text_len(*t) < len || memcmp(t->p, prefix, len) != 0)
		return false;
	t->p += len;
	return true;
}

static int parse_time(struct text t, struct timespec *ret_time)
{
	const bool is_negative = take_prefix(&t, "-");
	const char *point = memchr(t.p, '.', text_len(t)) ?: t.end;
	long ns = 0, unit = NSEC_PER_SEC;
	uint64_t s;

	if (!text_u64((struct text){ t.p, point }, &s) || s > INT64_MAX)
		return -EBADMSG;
	for (const char *p = point + 1; p < t.end; p++) {
		if (!isdigit((unsigned char)*p))
			return -EBADMSG;
		unit /= 10;
		ns += (*p - '0') * unit;
	}
	if (is_negative && ns)
		*ret_time = (struct timespec){ -(time_t)s - 1, NSEC_PER_SEC - ns };
	else
		*ret_time = (struct timespec){ is_negative ? -(time_t)s : (time_t)s, ns };
	return 0;
}

static int parse_size(struct text t, uint64_t *ret_size)
{
	return text_u64(t, ret_size) && *ret_size <= INT64_MAX ? 0 : -EBADMSG;
}

static int parse_id(struct text t, uint32_t *ret_id)
{
	uint64_t id;

	if (!text_u64(t, &id) || id >= UINT32_MAX)
		return -EBADMSG;
	*ret_id = (uint32_t)id;
	return 0;
}

static int set_name(char **name, struct text t)
{
	free(*name);
	*name = strndup(t.p, text_len(t));
	return *name ? 0 : -ENOMEM;
}

/* Writers differ in which bytes of a name they turn into %XX, but all do it to the percent sign. */
static int add_xattr(struct pax_entry *e, struct text key, struct text value)
{
	_cleanup_free_ char *name = calloc(1, text_len(key) + 1);

	if (!name)
		return -ENOMEM;
	for (char *to = name; key.p < key.end; to++) {
		*to = *key.p++;
		if (*to == '%' && text_len(key) >= 2 && isxdigit((unsigned char)key.p[0]) &&
		    isxdigit((unsigned char)key.p[1])) {
			*to = (char)strtol((char[]){ key.p[0], key.p[1], '\0' }, NULL, 16);
			key.p += 2;
		}
	}
	return pax_add_xattr(e, name, value.p, text_len(value));
}

static void parse_flags(struct text list, struct pax_entry *e)
{
	struct text word;

	e->has_flags = true;
	while (input_item(&list, &word))
		if (text_is(word, "schg"))
			e->flags |= PAX_IMMUTABLE;
		else if (text_is(word, "sappnd"))
			e->flags |= PAX_APPEND_ONLY;
}

static int apply_sparse_record(struct text key, struct text value, struct extensions *x,
			       struct pax_entry *e)
{
	x->is_sparse = true;
	if (text_is(key, "major"))
		return parse_size(value, &x->sparse_major);
	if (text_is(key, "realsize"))
		return parse_size(value, &x->real_size);
	if (!text_is(key, "name"))
		return 0;
	x->has_sparse_name = true;
	return set_name(&e->path, value);
}

static int apply_record(struct text key, struct text value, struct extensions *x,
			struct pax_entry *e)
{
	if (take_prefix(&key, PAX_XATTR_PREFIX))
		return add_xattr(e, key, value);
	if (take_prefix(&key, "GNU.sparse."))
		return apply_sparse_record(key, value, x, e);
	if (text_is(key, "path"))
		return x->has_sparse_name ? 0 : set_name(&e->path, value);
	if (text_is(key, "linkpath"))
		return set_name(&e->link, value);
	if (text_is(key, "size"))
		return parse_size(value, &x->stored_size);
	if (text_is(key, "uid") || text_is(key, "gid"))
		return parse_id(value, *key.p == 'u' ? &e->uid : &e->gid);
	if (text_is(key, "atime") || text_is(key, "mtime"))
		return parse_time(value, *key.p == 'a' ? &e->atime : &e->mtime);
	if (text_is(key, "SCHILY.acl.access")) {
		x->acl_access = value;
	} else if (text_is(key, "SCHILY.acl.default")) {
		x->acl_default = value;
	} else if (text_is(key, "SCHILY.fflags")) {
		parse_flags(value, e);
	} else if (text_is(key, "comment")) {
		e->is_junction = text_is(value, PAX_COMMENT_JUNCTION);
		e->has_flags |= e->is_junction || text_is(value, PAX_COMMENT_EXPORT);
	}
	return 0;
}

/* Each is "LENGTH KEY=VALUE\n". */
static int apply_records(struct extensions *x, struct pax_entry *e)
{
	int r = 0;

	for (size_t at = 0; !r && at < x->len;) {
		const char *p = x->records + at, *blank = memchr(p, ' ', x->len - at), *sign, *end;
		uint64_t len;

		if (!blank || !text_u64((struct text){ p, blank }, &len) || len > x->len - at ||
		    len <= (size_t)(blank - p) || p[len - 1] != '\n')
			return -EBADMSG;
		end = p + len - 1;
		sign = memchr(blank, '=', (size_t)(end - blank));
		if (!sign)
			return -EBADMSG;
		r = apply_record((struct text){ blank + 1, sign }, (struct text){ sign + 1, end },
				 x, e);
		at += len;
	}
	return r;
}

/* The extended attribute is preferred: the text may have names, whose ids can have changed. */
static int add_acl(struct pax_reader *rd, struct pax_entry *e, const char *name, struct text text)
{
	struct wire_writer value = { 0 };
	int r;

	if (!text_len(text) || pax_find_xattr(e, name))
		return 0;
	r = acl_from_text(text, &value);
	if (!r)
		r = pax_add_xattr(e, name, value.buf, value.len);
	wire_writer_release(&value);
	if (r == -ESRCH)
		return refuse(rd, -ENOTSUP,
			      "its ACL names a user or group that this machine lacks: create it");
	return r == -EINVAL ? refuse(rd, -ENOTSUP, "its ACL is damaged") : r;
}

/* ---- headers ---- */

/* Octal, or GNU's big-endian two's complement behind a set top bit. */
static bool parse_number(const char *field, size_t size, int64_t *ret_n)
{
	const uint8_t *p = (const uint8_t *)field, *end = p + size;
	int64_t n = 0;

	if (*p & 0x80) {
		n = (*p & 0x3f) - (*p & 0x40);
		while (++p < end)
			if (mul_overflows(n, 256, &n) || add_overflows(n, *p, &n))
				return false;
	}
	while (p < end && *p == ' ')
		p++;
	for (; p < end && *p >= '0' && *p <= '7'; p++)
		n = n * 8 + (*p - '0');
	*ret_n = n;
	return p == end || !*p || *p == ' ';
}

/* 1, 0 at the end marker, or -errno. */
static int read_header(struct pax_reader *rd, struct ustar_header *ret_h, uint64_t *ret_size)
{
	static const struct ustar_header end_marker;
	int64_t checksum, size;
	int r = skip_rest(rd);
	const bool is_first = !rd->offset;

	if (!r)
		r = read_exactly(rd, ret_h, sizeof(*ret_h));
	if (r < 0)
		return r;
	/* One block of zeros may be a header that was wiped out. */
	if (!memcmp(ret_h, &end_marker, sizeof(end_marker))) {
		r = read_exactly(rd, ret_h, sizeof(*ret_h));
		return !r && memcmp(ret_h, &end_marker, sizeof(end_marker)) != 0 ? damaged(rd) : r;
	}
	if (!NUMBER(ret_h->checksum, &checksum) || checksum != ustar_checksum(ret_h) ||
	    !NUMBER(ret_h->size, &size) || size < 0)
		return is_first ?
			       refuse(rd, -EBADMSG,
				      "it is no tar archive; decompress it if it is compressed") :
			       damaged(rd);
	*ret_size = (uint64_t)size;
	return 1;
}

static int read_extension(struct pax_reader *rd, uint64_t size, char **slot)
{
	if (size > EXTENSION_MAX)
		return damaged(rd);
	free(*slot);
	*slot = calloc(1, size + 1);
	rd->left = size + pax_padding(size);
	return *slot ? pax_read_bytes(rd, *slot, size) : -ENOMEM;
}

/* Up to the entry's own header. 'L' and 'K' are GNU's long names; 'g' and 'V' label the archive. */
static int read_headers(struct pax_reader *rd, struct ustar_header *h, struct extensions *x,
			struct pax_entry *e)
{
	int r;

	while ((r = read_header(rd, h, &x->stored_size)) > 0) {
		if (h->type == 'x') {
			rd->is_libarchive |= memmem(h->name, sizeof(h->name), "PaxHeader/",
						    strlen("PaxHeader/")) != NULL;
			x->len = x->stored_size;
			r = read_extension(rd, x->len, &x->records);
		} else if (h->type == 'L' || h->type == 'K') {
			r = read_extension(rd, x->stored_size,
					   h->type == 'L' ? &e->path : &e->link);
		} else if (h->type == 'g' || h->type == 'V') {
			rd->left = x->stored_size + pax_padding(x->stored_size);
		} else {
			break;
		}
		if (r < 0)
			break;
	}
	return r;
}

/* 0: a type that cannot be restored. */
static uint32_t mode_of_type(char type)
{
	switch (type) {
	case REGTYPE:
	case AREGTYPE:
	case CONTTYPE:
	case LNKTYPE:
		return S_IFREG;
	case SYMTYPE:
		return S_IFLNK;
	case CHRTYPE:
		return S_IFCHR;
	case BLKTYPE:
		return S_IFBLK;
	case DIRTYPE:
		return S_IFDIR;
	case FIFOTYPE:
		return S_IFIFO;
	default:
		return 0;
	}
}

static int apply_header(const struct ustar_header *h, struct pax_entry *e)
{
	/* GNU's own format has another magic, and times in place of the prefix. */
	const int prefix_len = memcmp(h->magic, TMAGIC, TMAGLEN) != 0 ? 0 : (int)sizeof(h->prefix);
	int64_t mode, uid, gid, mtime, major, minor;
	char path[sizeof(h->prefix) + sizeof(h->name) + 2];

	if (!NUMBER(h->mode, &mode) || !NUMBER(h->uid, &uid) || !NUMBER(h->gid, &gid) ||
	    !NUMBER(h->mtime, &mtime) || !NUMBER(h->major, &major) || !NUMBER(h->minor, &minor))
		return -EBADMSG;
	e->is_hard_link = h->type == LNKTYPE;
	e->mode = mode_of_type(h->type) | (uint32_t)(mode & 07777);
	e->uid = (uint32_t)uid;
	e->gid = (uint32_t)gid;
	e->rdev = makedev((unsigned)major, (unsigned)minor);
	e->mtime.tv_sec = mtime;
	e->atime.tv_nsec = e->ctime.tv_nsec = UTIME_OMIT;
	snprintf(path, sizeof(path), "%.*s%s%.*s", prefix_len, h->prefix,
		 prefix_len && *h->prefix ? "/" : "", (int)sizeof(h->name), h->name);
	e->path = e->path ?: strdup(path);
	e->link = e->link ?: strndup(h->link, sizeof(h->link));
	return e->path && e->link ? 0 : -ENOMEM;
}

/* ---- holes ---- */

static int read_map_number(struct pax_reader *rd, uint64_t *ret_n)
{
	char digits[24];

	for (size_t len = 0; len < sizeof(digits); len++) {
		int r = pax_read_bytes(rd, digits + len, 1);

		if (r < 0)
			return r;
		if (digits[len] == '\n')
			return parse_size(text_of(digits, len), ret_n);
	}
	return -EBADMSG;
}

static int read_map(struct pax_reader *rd, struct pax_entry *e)
{
	uint64_t nr = 0, off = 0, len = 0, end = 0;
	char padding[PAX_BLOCK];
	int r = read_map_number(rd, &nr);

	for (; !r && nr; nr--) {
		r = read_map_number(rd, &off);
		if (!r)
			r = read_map_number(rd, &len);
		if (!r && (off < end || off + len > e->size))
			r = -EBADMSG;
		end = off + len;
		if (!r && len)
			r = pax_add_extent(e, (struct pax_extent){ off, end });
	}
	return r < 0 ? r : pax_read_bytes(rd, padding, pax_padding(rd->offset));
}

static int find_data(struct pax_reader *rd, const struct extensions *x, struct pax_entry *e)
{
	rd->left = S_ISDIR(e->mode) ? 0 : x->stored_size + pax_padding(x->stored_size);
	if (!(e->mode & S_IFMT) || (x->is_sparse && x->sparse_major != 1))
		return refuse(rd, -ENOTSUP, "only tar can unpack an entry of this kind");
	if (!S_ISREG(e->mode) || e->is_hard_link)
		return 0;
	e->size = x->is_sparse ? x->real_size : x->stored_size;
	return x->is_sparse ? read_map(rd, e) :
			      pax_add_extent(e, (struct pax_extent){ 0, e->size });
}

static int read_entry(struct pax_reader *rd, struct extensions *x, struct pax_entry *e)
{
	struct ustar_header h;
	int r = read_headers(rd, &h, x, e);

	if (r <= 0)
		return r;
	/* Its map can continue in blocks that the size does not count. */
	if (h.type == 'S')
		return refuse(rd, -EBADMSG, "it has holes in GNU's old format: unpack it with tar");
	r = apply_header(&h, e);
	if (!r)
		r = apply_records(x, e);
	if (!r)
		r = find_data(rd, x, e);
	if (!r)
		r = add_acl(rd, e, ACL_ACCESS_NAME, x->acl_access);
	if (!r)
		r = add_acl(rd, e, ACL_DEFAULT_NAME, x->acl_default);
	return r < 0 ? r : 1;
}

int pax_read_entry(struct pax_reader *rd, struct pax_entry *e)
{
	struct extensions x = { 0 };
	int r;

	rd->problem = NULL;
	r = read_entry(rd, &x, e);
	free(x.records);
	if (r < 0 && !rd->problem)
		return r == -EBADMSG ? damaged(rd) : refuse(rd, r, strerror(-r));
	return r;
}
