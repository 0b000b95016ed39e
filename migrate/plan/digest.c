/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <uthash.h>

#include "common/cleanup.h"
#include "common/nsec.h"

#define REMEMBERED_MAX 16384u
#define PIECE (256u << 10)
/* Kernels before 6.13 give two changes within one tick the same time. */
#define TICK_NS 20000000

/* Which content: all of it changes the time of change, but for a store into a page that is dirty already. Under a lease
   there is none. */
struct key {
	uint64_t dev, ino, size, changed_ns;
};

struct entry {
	struct key key;
	uint8_t digest[DIGEST_LEN];
	UT_hash_handle hh;
};

struct digests {
	pthread_mutex_t lock;
	struct entry *entries;
};

int digests_new(struct digests **ret_digests)
{
	struct digests *d = calloc(1, sizeof(*d));

	if (!d)
		return -ENOMEM;
	pthread_mutex_init(&d->lock, NULL);
	*ret_digests = d;
	return 0;
}

static void forget_all(struct digests *d)
{
	struct entry *e, *tmp;

	HASH_ITER(hh, d->entries, e, tmp)
	{
		HASH_DEL(d->entries, e);
		free(e);
	}
}

void digests_free(struct digests *d)
{
	if (!d)
		return;
	forget_all(d);
	pthread_mutex_destroy(&d->lock);
	free(d);
}

static bool recall(struct digests *d, const struct key *key, uint8_t *ret_digest)
{
	LOCK_SCOPE(&d->lock);
	struct entry *e;

	HASH_FIND(hh, d->entries, key, sizeof(*key), e);
	if (e)
		memcpy(ret_digest, e->digest, DIGEST_LEN);
	return e;
}

static void remember(struct digests *d, const struct key *key, const uint8_t *digest)
{
	LOCK_SCOPE(&d->lock);
	struct entry *e;

	HASH_FIND(hh, d->entries, key, sizeof(*key), e);
	if (e)
		return;
	if (HASH_COUNT(d->entries) >= REMEMBERED_MAX)
		forget_all(d);
	e = calloc(1, sizeof(*e));
	if (!e)
		return;
	e->key = *key;
	memcpy(e->digest, digest, DIGEST_LEN);
	HASH_ADD(hh, d->entries, key, sizeof(e->key), e);
}

static int read_all(int fd, uint8_t *ret_digest)
{
	_cleanup_free_ uint8_t *buf = malloc(PIECE);
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	int r = buf && ctx && EVP_DigestInit_ex(ctx, EVP_sha256(), NULL) ? 0 : -ENOMEM;
	off_t off = 0;
	ssize_t n = 1;

	while (!r && n) {
		n = pread(fd, buf, PIECE, off);
		if (n < 0)
			r = -errno;
		else if (!EVP_DigestUpdate(ctx, buf, (size_t)n))
			r = -EIO;
		off += n;
	}
	if (!r && !EVP_DigestFinal_ex(ctx, ret_digest, NULL))
		r = -EIO;
	EVP_MD_CTX_free(ctx);
	return r;
}

static int take_lease(int fd, bool *ret_leased)
{
	struct statfs fs;

	/* A writer that has to wait makes the kernel send us a signal: one that does nothing, where SIGIO would end us. */
	*ret_leased = fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) == 0;
	if (*ret_leased || errno != EAGAIN)
		return 0;
	/* NFS says so whenever its server has not delegated the file to us. */
	return fstatfs(fd, &fs) == 0 && fs.f_type == NFS_SUPER_MAGIC ? 0 : -EAGAIN;
}

bool digest_has_writer(int fd)
{
	bool leased;

	return take_lease(fd, &leased) == -EAGAIN;
}

int digest_get(struct digests *d, int fd, uint64_t max, struct digest *ret_digest)
{
	struct digest new = { 0 };
	struct stat st;
	struct key key;
	int r = take_lease(fd, &new.leased);

	if (r)
		return r;
	if (fstat(fd, &st))
		return -errno;
	new.size = (uint64_t)st.st_size;
	new.changed_ns = nsec_of(st.st_ctim);
	key = (struct key){ st.st_dev, st.st_ino, new.size, new.changed_ns };
	if (!new.leased || !recall(d, &key, new.sha256)) {
		r = new.size > max ? -EFBIG : read_all(fd, new.sha256);
		if (r)
			return r;
		if (new.leased && (int64_t)(nsec_now() - new.changed_ns) > TICK_NS)
			remember(d, &key, new.sha256);
	}
	*ret_digest = new;
	return 0;
}

bool digest_is_kept(int fd, const struct digest *digest)
{
	struct stat st;

	if (digest->leased)
		return fcntl(fd, F_GETLEASE) == F_RDLCK;
	return fstat(fd, &st) == 0 && (uint64_t)st.st_size == digest->size && nsec_of(st.st_ctim) == digest->changed_ns;
}
