/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/saved.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/proc.h"
#include "wire/tls/tls.h"

#define BLOCK (1u << 20)
#define SMALL_MAX (64u << 20) /* of what is read into memory */
#define NAME_LEN 64u
#define HEX_LEN 64u
#define SPOOL ".spool"
/*
 * By skips_zeros and is_vm, so that a version without virtual machines refuses theirs. Checkpoints are signed and cannot be converted,
 * so no title ever leaves the list.
 */
static const char *const TITLES[2][2] = { { "cfs-checkpoint 2\n", "cfs-vm-checkpoint 1\n" }, { "cfs-checkpoint 3\n", "cfs-vm-checkpoint 2\n" } };

/* The length of the manifest's title; 0 if it is of a newer version. */
static size_t read_title(const char *manifest, struct saved *s)
{
	for (size_t i = 0; i < 4; i++) {
		const char *title = TITLES[i / 2][i % 2];

		s->skips_zeros = i / 2;
		if (!strncmp(manifest, title, strlen(title)))
			return strlen(title);
	}
	return 0;
}

void saved_release(struct saved *s)
{
	if (s->dir >= 0)
		close(s->dir);
	free(s->list);
	*s = SAVED_NONE;
}

/* ---- copying ---- */

static bool is_zero(const uint8_t *p, size_t len)
{
	return !p[0] && !memcmp(p, p + 1, len - 1);
}

static void to_hex(const uint8_t *hash, char ret_hex[HEX_LEN + 1])
{
	for (size_t i = 0; i < HEX_LEN / 2; i++)
		sprintf(ret_hex + 2 * i, "%02x", hash[i]);
}

static void digest_number(EVP_MD_CTX *ctx, off_t number)
{
	uint8_t bytes[8];

	put_le64(bytes, (uint64_t)number);
	EVP_DigestUpdate(ctx, bytes, sizeof(bytes));
}

/* The first block from AT on that may have data, or the end of the file. */
static off_t skip_hole(int fd, off_t at)
{
	const off_t data = lseek(fd, at, SEEK_DATA);
	struct stat st;

	if (data >= 0)
		return MAX(at, data / BLOCK * BLOCK);
	return errno == ENXIO && !fstat(fd, &st) ? MAX(at, st.st_size) : at;
}

/*
 * All of FROM, in one pass: to TO (-1: nowhere), and into a digest unless RET_HEX is NULL. So what is written is what was hashed, whatever
 * happens to FROM meanwhile. -EKEYREJECTED: it is longer than MAX.
 */
static int pass(int from, int to, bool skips_zeros, uint64_t max, char ret_hex[HEX_LEN + 1], uint64_t *ret_size)
{
	_cleanup_free_ uint8_t *buf = malloc(BLOCK);
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	uint8_t hash[EVP_MAX_MD_SIZE];
	off_t at = 0;
	ssize_t n = 0;
	int r = buf && ctx && EVP_DigestInit_ex(ctx, EVP_sha256(), NULL) ? 0 : -ENOMEM;

	while (!r && (n = pread(from, buf, BLOCK, at)) > 0) {
		const bool is_zeros = is_zero(buf, (size_t)n);

		if (ret_hex && skips_zeros && !is_zeros)
			digest_number(ctx, at);
		if (ret_hex && !(skips_zeros && is_zeros))
			EVP_DigestUpdate(ctx, buf, (size_t)n);
		/* The file is cut to its length at the end. */
		r = (uint64_t)(at + n) > max ? -EKEYREJECTED : to < 0 || is_zeros ? 0 : file_write_all(to, buf, (size_t)n, (uint64_t)at);
		at = skips_zeros && is_zeros ? skip_hole(from, at + n) : at + n;
	}
	if (!r && skips_zeros)
		digest_number(ctx, at);
	if (!r && n < 0)
		r = -errno;
	if (!r && to >= 0 && ftruncate(to, at))
		r = -errno;
	if (!r && ret_hex && EVP_DigestFinal_ex(ctx, hash, NULL))
		to_hex(hash, ret_hex);
	EVP_MD_CTX_free(ctx);
	*ret_size = (uint64_t)at;
	return r;
}

/* The filesystem that both are on copies it, if it can: then the contents do not come here. */
static bool copied_there(int from, int to)
{
	off_t at = 0, out, end;
	struct stat st;
	ssize_t n = 1;

	while (n > 0 && (at = lseek(from, at, SEEK_DATA)) >= 0) {
		end = lseek(from, at, SEEK_HOLE);
		for (out = at; n > 0 && at < end;)
			n = copy_file_range(from, &at, to, &out, (size_t)(end - at), 0);
	}
	return n > 0 && errno == ENXIO && !fstat(from, &st) && !ftruncate(to, st.st_size);
}

/* A new descriptor, or -1 if FD can be read already. */
static int reopen_to_read(int fd)
{
	return (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY ? open(FD_PATH(fd), O_RDONLY | O_CLOEXEC) : -1;
}

int saved_copy(int from, int to)
{
	_cleanup_close_ int readable = reopen_to_read(from);
	uint64_t size;

	from = readable < 0 ? from : readable;
	return copied_there(from, to) ? 0 : pass(from, to, true, UINT64_MAX, NULL, &size);
}

/* ---- writing ---- */

struct making {
	int at;
	const char *name;
};

/* Whose it is, is said by who makes it: between a mkdir(2) and a chown(2) another directory could take its place. */
static int make_directory(void *ctx)
{
	const struct making *m = ctx;
	int fd = mkdirat(m->at, m->name, 0700) ? -1 : openat(m->at, m->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

static int make_one(void *ctx)
{
	const struct making *m = ctx;
	int fd = openat(m->at, m->name, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : fd;
}

int saved_create(const char *path, const struct rights *owner, struct saved *ret_s)
{
	_cleanup_close_ int root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC), at = -1;
	_cleanup_free_ char *parent = strdup(path);
	char *name = parent ? strrchr(parent, '/') : NULL;

	if (!name || !name[1] || path[0] != '/')
		return parent ? -EINVAL : -ENOMEM;
	*name++ = 0;
	at = rights_find(owner, root, *parent ? parent : "/", W_OK | X_OK);
	if (at < 0)
		return at;
	*ret_s = (struct saved){ .dir = rights_use(owner, make_directory, &(struct making){ .at = at, .name = name }), .owner = *owner };
	return ret_s->dir < 0 ? ret_s->dir : 0;
}

static int make_file(const struct saved *s, const char *name)
{
	return rights_use(&s->owner, make_one, &(struct making){ .at = s->dir, .name = name });
}

/* FROM becomes contents of FD, unless that is the same. */
static int add_to_list(struct saved *s, const char *name, int from, int fd)
{
	char hex[HEX_LEN + 1];
	uint64_t size;
	int r = strlen(name) >= NAME_LEN ? -ENAMETOOLONG : pass(from, fd == from ? -1 : fd, s->skips_zeros, UINT64_MAX, hex, &size);

	if (!r && fsync(fd))
		r = -errno;
	if (r || ARRAY_RESERVE(s->list, s->len + HEX_LEN + NAME_LEN + 24))
		return r ? r : -ENOMEM;
	s->len += (size_t)sprintf(s->list + s->len, "%s %" PRIu64 " %s\n", hex, size, name);
	return 0;
}

int saved_add_file(struct saved *s, const char *name, int from)
{
	_cleanup_close_ int to = make_file(s, name);

	return to < 0 ? to : add_to_list(s, name, from, to);
}

int saved_put(const struct saved *s, const char *name, int from)
{
	_cleanup_close_ int to = make_file(s, name);

	return to < 0 ? to : saved_copy(from, to);
}

void saved_remove_file(const struct saved *s, const char *name)
{
	unlinkat(s->dir, name, 0);
}

static int open_one(const struct saved *s, const char *name)
{
	int fd = openat(s->dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int saved_list_file(struct saved *s, const char *name)
{
	_cleanup_close_ int fd = open_one(s, name);

	return fd < 0 ? fd : add_to_list(s, name, fd, fd);
}

static int memory_of(const void *buf, size_t len)
{
	int fd = memfd_create("saved", MFD_CLOEXEC);

	if (fd < 0)
		return -errno;
	if (write(fd, buf, len) != (ssize_t)len) {
		close(fd);
		return -ENOMEM;
	}
	return fd;
}

int saved_add(struct saved *s, const char *name, const void *buf, size_t len)
{
	_cleanup_close_ int from = memory_of(buf, len);

	return from < 0 ? from : saved_add_file(s, name, from);
}

static int write_plain(const struct saved *s, const char *name, const void *buf, size_t len)
{
	_cleanup_close_ int fd = make_file(s, name);

	if (fd < 0)
		return fd;
	if (write(fd, buf, len) != (ssize_t)len)
		return -EIO;
	return fsync(fd) ? -errno : 0;
}

/* The first SIZE bytes of FD, malloc'ed, with a NUL behind them. */
static int read_contents(int fd, size_t size, char **ret_buf, size_t *ret_len)
{
	_cleanup_free_ char *buf = malloc(size + 1);

	if (!buf)
		return -ENOMEM;
	if (pread(fd, buf, size, 0) != (ssize_t)size)
		return -EIO;
	buf[size] = 0;
	*ret_buf = TAKE_PTR(buf);
	*ret_len = size;
	return 0;
}

static int read_whole(int dir, const char *name, char **ret_buf, size_t *ret_len)
{
	_cleanup_close_ int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st))
		return -errno;
	if (!S_ISREG(st.st_mode) || st.st_size > SMALL_MAX)
		return -EFBIG;
	return read_contents(fd, (size_t)st.st_size, ret_buf, ret_len);
}

int saved_seal(struct saved *s, const char *head, const char *tls_dir)
{
	_cleanup_free_ char *manifest = NULL, *cert = NULL;
	uint8_t signature[TLS_SIGNATURE_MAX];
	size_t len;
	int n = asprintf(&manifest, "%s%s\n%s", TITLES[s->skips_zeros][s->is_vm], head, s->list ? s->list : ""), r;

	if (n < 0)
		return -ENOMEM;
	r = tls_sign(tls_dir, manifest, (size_t)n, signature, &len, &cert);
	if (!r)
		r = write_plain(s, "manifest", manifest, (size_t)n);
	if (!r)
		r = write_plain(s, "certificate", cert, strlen(cert));
	if (!r)
		r = write_plain(s, "signature", signature, len);
	return !r && fsync(s->dir) ? -errno : r;
}

/* ---- reading ---- */

static int open_directory(void *ctx)
{
	int fd = open(ctx, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int saved_open(const char *path, const struct rights *reader, const char *tls_dir, struct saved *ret_s, char **ret_head, uint32_t *ret_node,
	       uint8_t ret_key[32])
{
	struct saved s = { .dir = rights_use(reader, open_directory, (void *)(uintptr_t)path) };
	_cleanup_free_ char *manifest = NULL, *cert = NULL, *signature = NULL;
	size_t len, cert_len, signature_len, title_len = 0;
	char *end = NULL;
	int r = s.dir < 0 ? s.dir : read_whole(s.dir, "signature", &signature, &signature_len);

	if (r == -ENOENT && s.dir >= 0)
		r = -ENODATA;
	if (!r)
		r = read_whole(s.dir, "certificate", &cert, &cert_len);
	if (!r)
		r = read_whole(s.dir, "manifest", &manifest, &len);
	if (!r)
		r = tls_check_signature(tls_dir, cert, manifest, len, (uint8_t *)signature, signature_len, ret_node, ret_key);
	if (!r && !(title_len = read_title(manifest, &s)))
		r = -EPROTONOSUPPORT;
	if (!r && !(end = strstr(manifest, "\n\n")))
		r = -EBADMSG;
	if (!r) {
		s.list = strdup(end + 2);
		*ret_head = strndup(manifest + title_len, (size_t)(end + 1 - manifest) - title_len);
		r = s.list && *ret_head ? 0 : -ENOMEM;
	}
	if (r)
		saved_release(&s);
	*ret_s = s;
	return r;
}

/* The next line of the list. */
static bool next_line(const char **p, char ret_hex[HEX_LEN + 1], uint64_t *ret_size, char ret_name[NAME_LEN])
{
	int len;

	if (sscanf(*p, "%64s %" SCNu64 " %63s%n", ret_hex, ret_size, ret_name, &len) != 3 || strchr(ret_name, '/'))
		return false;
	*p += len;
	*p += **p == '\n';
	return true;
}

int saved_each(const struct saved *s, int (*fn)(void *ctx, const char *name), void *ctx)
{
	char hex[HEX_LEN + 1], name[NAME_LEN];
	const char *p = s->list;
	uint64_t size;
	int r = 0;

	while (!r && next_line(&p, hex, &size, name))
		r = fn(ctx, name);
	return r;
}

static bool find_line(const struct saved *s, const char *name, char ret_hex[HEX_LEN + 1], uint64_t *ret_size)
{
	char listed[NAME_LEN];

	for (const char *p = s->list; next_line(&p, ret_hex, ret_size, listed);)
		if (!strcmp(listed, name))
			return true;
	return false;
}

bool saved_matches(const struct saved *s, const char *name, int fd)
{
	char hex[HEX_LEN + 1], found[HEX_LEN + 1];
	uint64_t size;

	return find_line(s, name, hex, &size) && !pass(fd, -1, s->skips_zeros, size, found, &size) && !strcmp(hex, found);
}

int saved_verify(const struct saved *s, const char *name)
{
	_cleanup_close_ int fd = open_one(s, name);

	return fd < 0 ? fd : saved_matches(s, name, fd) ? 0 : -EKEYREJECTED;
}

int saved_extract(const struct saved *s, const char *name, int to)
{
	char hex[HEX_LEN + 1], found[HEX_LEN + 1];
	_cleanup_close_ int from = -1, copy = reopen_to_read(to);
	uint64_t size, got;
	struct stat st;
	int r;

	from = find_line(s, name, hex, &size) ? open_one(s, name) : -ENOENT;
	if (from < 0 || fstat(from, &st))
		return from < 0 ? from : -errno;
	if ((uint64_t)st.st_size != size)
		return -EKEYREJECTED;
	/* What is looked at is what TO has then: that is nobody else's. */
	r = copied_there(from, to) ? pass(copy < 0 ? to : copy, -1, s->skips_zeros, size, found, &got) : pass(from, to, s->skips_zeros, size, found, &got);
	return r ? r : strcmp(hex, found) ? -EKEYREJECTED : 0;
}

int saved_spool(const struct saved *s, int access_mode)
{
	int fd;

	/* One that was left by who was killed just here. */
	unlinkat(s->dir, SPOOL, 0);
	fd = openat(s->dir, SPOOL, access_mode | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd >= 0)
		unlinkat(s->dir, SPOOL, 0);
	else
		fd = open(s->scratch, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : fd;
}

int saved_read(const struct saved *s, const char *name, char **ret_buf, size_t *ret_len)
{
	_cleanup_close_ int fd = memfd_create("saved", MFD_CLOEXEC);
	int r = fd < 0 ? -errno : saved_extract(s, name, fd);
	struct stat st;

	if (r || fstat(fd, &st))
		return r ? r : -errno;
	return read_contents(fd, (size_t)st.st_size, ret_buf, ret_len) ? -ENOMEM : 0;
}

/* ---- messages ---- */

int saved_put_message(struct wire_writer *w, enum msg_type type, const void *req)
{
	size_t at = w->len;
	int r = wire_reserve(w, 4) ? msg_info((uint16_t)type)->encode_req(w, req) : w->err;

	if (!r)
		put_le32(w->buf + at, (uint32_t)(w->len - at - 4));
	return r;
}

int saved_next_message(struct wire_reader *r, enum msg_type type, void *ret_req)
{
	struct wire_reader one;
	uint32_t len;

	if (r->p == r->end)
		return 0;
	if (r->end - r->p < 4 || (len = get_le32(r->p)) > (size_t)(r->end - r->p) - 4)
		return -EBADMSG;
	one = (struct wire_reader){ r->p + 4, r->p + 4 + len };
	r->p = one.end;
	return msg_info((uint16_t)type)->decode_req(&one, ret_req) ? -EBADMSG : 1;
}
