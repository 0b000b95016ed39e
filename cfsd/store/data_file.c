/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * File contents in backing files: DIR/<low byte of the inode number, hex>/<inode number, 16 hex digits>. A file that was
 * never written has none.
 *
 * Threads: writes come from the store's thread, reads from any; workers sync, and free what nobody reads any more. The lock guards
 * the table of open files and the numbers beside it. Under it files are looked up, opened, made and unlinked; all that may
 * take long runs without it, the reference keeps the descriptor open meanwhile: reading, writing, syncing, cutting, and the
 * close that frees a file without a name.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include <uthash.h>

#include "cfsd/store/data.h"
#include "cfsd/disk/data_changes.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/log.h"
#include "common/disk/async_write.h"
#include "common/disk/reserve.h"
#include "common/disk/uncached.h"
#include "common/nsec.h"
#include "fs/inode/inode.h"

enum { OPEN_MAX_FILES = 256, PATH_LEN = DATA_PATH_LEN };
/* So many pieces of a file are freed in a moment, also by a disk that is told of each (mount option discard). */
enum { SPAN_PIECES = 16 };
/* stream_out(): a write of so much is a large piece, and so much of a file's end stays in memory. */
enum { STREAM_PIECE = 256 << 10, STREAM_KEPT = 8 << 20 };
/*
 * The page cache makes its folios as large as the write that fills them, and a later write of one block walks through the whole folio.
 * On ext4 that takes 16 us with 1 MiB and 5 us with this size.
 */
enum { WRITE_PIECE = 128 << 10 };

/*
 * When the disk runs short of inodes, each that is left counts for so many bytes. Room then dwindles as it does when bytes run out, and
 * all that is kept free for owners (tenure_io.c), for root and for LevelDB is kept in inodes as well.
 */
#define BYTES_PER_INODE ((uint64_t)16 << 10)
#define INODES_FEW ((uint64_t)1 << 18)
/* How long the last answer of statvfs(3) is used. */
#define SPACE_BYTES ((uint64_t)4 << 20)
#define SPACE_MS 100
/* Who asks is about to write metadata, of which nothing is seen here: so much at most. */
#define SPACE_ASKED ((uint64_t)64 << 10)

struct open_file {
	uint64_t ino;
	int fd;
	unsigned int refs;
	bool detached; /* out of the table, freed with the last reference */
	UT_hash_handle hh;
};

struct data_file {
	struct data data;
	int dir;
	atomic_bool no_holes;	 /* the filesystem cannot punch any */
	_Atomic uint64_t size_max; /* 0: not known yet */
	pthread_mutex_t lock;	 /* guards all below */
	struct open_file *files; /* the least recently used first */
	/* Files made in each directory since the start, and how many of them its last finished sync covers. */
	uint32_t made[256], made_durable[256];
	uint32_t dirs_made, dirs_durable; /* the same for the directories themselves */
	uint64_t written;	 /* bytes since the last statvfs */
	int64_t asked_ms;	 /* when that was */
	uint64_t total, free;
};

void data_file_path(uint64_t ino, char ret_path[PATH_LEN])
{
	snprintf(ret_path, PATH_LEN, "%02x/%016" PRIx64, (unsigned int)(ino & 0xff), ino);
}

/* Lock held. */
static int file_open_fd(struct data_file *d, uint64_t ino, bool create)
{
	char path[PATH_LEN];
	int fd;

	data_file_path(ino, path);
	fd = openat(d->dir, path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
	if (fd >= 0 || errno != ENOENT || !create)
		return fd < 0 ? -errno : fd;
	d->made[ino & 0xff]++;
	d->written += BYTES_PER_INODE;
	fd = openat(d->dir, path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0 && errno == ENOENT) {
		path[2] = 0;
		d->dirs_made++;
		if (mkdirat(d->dir, path, 0700) < 0 && errno != EEXIST)
			return -errno;
		path[2] = '/';
		fd = openat(d->dir, path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	}
	return fd < 0 ? -errno : fd;
}

/* Out of the table; closed now, or by the last one who uses it. Lock held. */
static void file_detach(struct data_file *d, struct open_file *f)
{
	HASH_DEL(d->files, f);
	f->detached = true;
	if (!f->refs) {
		close(f->fd);
		free(f);
	}
}

/* Makes room for one more, unless all are in use. Lock held. */
static void files_shrink(struct data_file *d)
{
	struct open_file *f, *next;

	if (HASH_COUNT(d->files) < OPEN_MAX_FILES)
		return;
	HASH_ITER(hh, d->files, f, next) {
		if (!f->refs) {
			file_detach(d, f);
			return;
		}
	}
}

/* A reference to the open backing file. -ENOENT when there is none and CREATE is not asked for. */
static int file_get(struct data_file *d, uint64_t ino, bool create, struct open_file **ret_f)
{
	LOCK_SCOPE(&d->lock);
	struct open_file *f;

	HASH_FIND(hh, d->files, &ino, sizeof(ino), f);
	if (f) {
		HASH_DEL(d->files, f);
	} else {
		int fd = file_open_fd(d, ino, create);

		if (fd < 0)
			return fd;
		f = calloc(1, sizeof(*f));
		if (!f) {
			close(fd);
			return -ENOMEM;
		}
		*f = (struct open_file){ .ino = ino, .fd = fd };
		files_shrink(d);
	}
	HASH_ADD(hh, d->files, ino, sizeof(f->ino), f);
	f->refs++;
	*ret_f = f;
	return 0;
}

static void file_put(struct data_file *d, struct open_file *f)
{
	bool last;

	pthread_mutex_lock(&d->lock);
	last = !--f->refs && f->detached;
	pthread_mutex_unlock(&d->lock);
	if (last) {
		close(f->fd);
		free(f);
	}
}

static void note_unreadable(struct data *data, uint64_t ino, uint64_t off, int err)
{
	/* That is the intent log, which deals with its own damage. */
	if (ino != INODE_ROOT && !atomic_exchange(&data->unreadable, true))
		log_error("data", "the backing file of inode %" PRIu64 " cannot be read at %" PRIu64 ": %s", ino, off, strerror(-err));
}

/* As file_get(), to read. The disk's filesystem may be unable to look the file up. */
static int file_get_to_read(struct data_file *d, uint64_t ino, uint64_t off, struct open_file **ret_f)
{
	int r = file_get(d, ino, false, ret_f);

	if (r == -EIO || r == -EUCLEAN || r == -EBADMSG)
		note_unreadable(&d->data, ino, off, r);
	return r;
}

/* Where the filesystem cannot tell what is in memory, it waits as pread(2) does. */
static ssize_t pread_now(int fd, void *buf, size_t len, off_t off)
{
	ssize_t n = preadv2(fd, &(struct iovec){ buf, len }, 1, off, RWF_NOWAIT);

	return n < 0 && errno == EOPNOTSUPP ? pread(fd, buf, len, off) : n;
}

static ssize_t read_all(struct data *data, uint64_t ino, void *buf, size_t len, uint64_t off, bool now)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	size_t done = 0;
	ssize_t n = 0;
	int r = file_get_to_read(d, ino, off, &f);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	while (done < len) {
		n = (now ? pread_now : pread)(f->fd, (uint8_t *)buf + done, len - done, (off_t)(off + done));
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			break;
		done += (size_t)n;
	}
	r = n < 0 ? -errno : 0;
	file_put(d, f);
	if (r < 0 && !(now && r == -EAGAIN))
		note_unreadable(data, ino, off + done, r);
	return r < 0 ? r : (ssize_t)done;
}

static ssize_t file_read(struct data *data, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	return read_all(data, ino, buf, len, off, false);
}

static ssize_t file_read_now(struct data *data, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	return read_all(data, ino, buf, len, off, true);
}

static void file_uncache(struct data *data, uint64_t ino, uint64_t off, uint64_t len)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	struct stat st;

	if (file_get(d, ino, false, &f) < 0)
		return;
	uncached_drop(f->fd, off, len);
	/* An open descriptor hides that somebody has deleted the file. */
	if (fstat(f->fd, &st) == 0 && !st.st_nlink) {
		LOCK_SCOPE(&d->lock);

		if (!f->detached)
			file_detach(d, f);
	}
	file_put(d, f);
}

static ssize_t file_read_disk(struct data *data, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	char path[PATH_LEN];
	ssize_t n;

	data_file_path(ino, path);
	n = uncached_read(((struct data_file *)data)->dir, path, buf, len, off);
	if (n != -ENOENT)
		return n;
	file_uncache(data, ino, off, len);
	return 0;
}

static int file_seek(struct data *data, uint64_t ino, uint64_t off, bool hole, uint64_t *ret_off)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	int r = file_get(d, ino, false, &f);
	off_t found;

	if (r < 0)
		return r == -ENOENT ? -ENXIO : r;
	found = lseek(f->fd, (off_t)off, hole ? SEEK_HOLE : SEEK_DATA);
	r = found < 0 ? -errno : 0;
	file_put(d, f);
	if (!r)
		*ret_off = (uint64_t)found;
	return r;
}

/* Not by fstat(2): since Linux 6.13 that makes the next write store a new time in the inode. */
static int file_length(struct data *data, uint64_t ino, uint64_t *ret_length)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	off_t end = 0;
	int r = file_get_to_read(d, ino, 0, &f);

	if (!r) {
		end = lseek(f->fd, 0, SEEK_END);
		r = end < 0 ? -errno : 0;
		file_put(d, f);
	}
	if (r < 0 && r != -ENOENT)
		return r;
	*ret_length = (uint64_t)end;
	return 0;
}

/*
 * A long file that is written in large pieces goes to the disk as it comes, and leaves memory soon after. Its fsync then has little left
 * to do, and it pushes nothing out of the cache. Both calls are advice: a write that fails is still told to the next sync.
 */
static void stream_out(int fd, uint64_t off, uint64_t len)
{
	if (len < STREAM_PIECE || off < STREAM_KEPT)
		return;
	sync_file_range(fd, (off_t)off, (off_t)len, SYNC_FILE_RANGE_WRITE);
	if (off >= 2 * STREAM_KEPT)
		posix_fadvise(fd, (off_t)(off - 2 * STREAM_KEPT), (off_t)(STREAM_KEPT + len), POSIX_FADV_DONTNEED);
}

static int file_write(struct data *data, uint64_t ino, const void *buf, size_t len, uint64_t off)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	int r = file_get(d, ino, true, &f);

	if (r < 0)
		return r;
	for (size_t done = 0, n; !r && done < len; done += n) {
		n = MIN(len - done, WRITE_PIECE - (off + done) % WRITE_PIECE);
		r = file_write_all(f->fd, (const uint8_t *)buf + done, n, off + done);
	}
	if (!r && ino)
		stream_out(f->fd, off, len);
	data_changes_note(data->changes, ino, off, off + len);
	file_put(d, f);
	LOCK_SCOPE(&d->lock);
	d->written += len;
	return r;
}

/* Where the disk can share blocks between files it does. */
static size_t copy_bytes(int from, uint64_t from_off, int to, uint64_t off, size_t len)
{
	off_t in = (off_t)from_off, out = (off_t)off;
	size_t done = 0;
	ssize_t n;

	while (done < len && (n = copy_file_range(from, &in, to, &out, len - done, 0)) > 0)
		done += (size_t)n;
	return done;
}

static size_t file_copy(struct data *data, uint64_t from, uint64_t from_off, uint64_t ino, uint64_t off, size_t len)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *source, *target;
	size_t done = 0;

	if (file_get(d, from, false, &source) < 0)
		return 0;
	if (!file_get(d, ino, true, &target)) {
		done = copy_bytes(source->fd, from_off, target->fd, off, len);
		data_changes_note(data->changes, ino, off, off + len);
		file_put(d, target);
	}
	file_put(d, source);
	LOCK_SCOPE(&d->lock);
	d->written += done;
	return done;
}

static bool file_shares(struct data *data, uint64_t ino)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	bool r;

	if (file_get(d, ino, false, &f) < 0)
		return false;
	/* A range onto itself: who can do this refuses it as wrong. */
	r = ioctl(f->fd, FICLONERANGE, &(struct file_clone_range){ .src_fd = f->fd, .src_length = 4096 }) == 0 || errno == EINVAL;
	file_put(d, f);
	return r;
}

static int file_truncate(struct data *data, uint64_t ino, uint64_t size)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	int r = file_get(d, ino, false, &f);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	r = ftruncate(f->fd, (off_t)size) < 0 ? -errno : 0;
	data_changes_note(data->changes, ino, size, DATA_TO_END);
	file_put(d, f);
	return r;
}

/* For filesystems without hole punching. What reads as zeros is left alone, for it may take no room yet. */
static int zero_range(int fd, uint64_t off, uint64_t len)
{
	static const uint8_t zeros[65536];
	uint8_t there[sizeof(zeros)];
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	if (off >= (uint64_t)st.st_size)
		return 0;
	if (len > (uint64_t)st.st_size - off)
		len = (uint64_t)st.st_size - off;
	for (uint64_t done = 0; done < len;) {
		size_t n = len - done < sizeof(zeros) ? (size_t)(len - done) : sizeof(zeros);
		bool is_zero = pread(fd, there, n, (off_t)(off + done)) == (ssize_t)n && !memcmp(there, zeros, n);
		int r = is_zero ? 0 : file_write_all(fd, zeros, n, off + done);

		if (r < 0)
			return r;
		done += n;
	}
	return 0;
}

static int file_punch(struct data *data, uint64_t ino, uint64_t off, uint64_t len)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	int r = len ? file_get(d, ino, false, &f) : -ENOENT;

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (fallocate(f->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)off, (off_t)len) < 0)
		r = -errno;
	if (r == -EOPNOTSUPP) {
		atomic_store(&d->no_holes, true);
		r = zero_range(f->fd, off, len);
	}
	data_changes_note(data->changes, ino, off, off + len);
	file_put(d, f);
	return r;
}

static int extend(int fd, uint64_t size)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	return (uint64_t)st.st_size < size && ftruncate(fd, (off_t)size) < 0 ? -errno : 0;
}

static int file_reserve(struct data *data, uint64_t ino, uint64_t off, uint64_t len)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	int r = file_get(d, ino, true, &f);

	if (r < 0)
		return r;
	do
		r = fallocate(f->fd, 0, (off_t)off, (off_t)len) < 0 ? -errno : 0;
	while (r == -EINTR);
	if (r == -EOPNOTSUPP)
		r = extend(f->fd, off + len);
	data_changes_note(data->changes, ino, off, off + len);
	file_put(d, f);
	LOCK_SCOPE(&d->lock);
	d->asked_ms = 0; /* there is less room now */
	return r;
}

static int file_remove(struct data *data, uint64_t ino)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	char path[PATH_LEN];
	int r = file_get(d, ino, false, &f);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	data_file_path(ino, path);
	pthread_mutex_lock(&d->lock);
	r = unlinkat(d->dir, path, 0) < 0 && errno != ENOENT ? -errno : 0;
	if (!r && !f->detached)
		file_detach(d, f);
	pthread_mutex_unlock(&d->lock);
	data_changes_note(data->changes, ino, 0, DATA_TO_END);
	file_put(d, f);
	LOCK_SCOPE(&d->lock);
	d->asked_ms = 0; /* there is room again */
	return r;
}

static uint64_t file_span(struct data *data, uint64_t ino, uint64_t off, uint64_t end)
{
	struct data_file *d = (struct data_file *)data;
	union {
		struct fiemap map;
		uint8_t room[sizeof(struct fiemap) + SPAN_PIECES * sizeof(struct fiemap_extent)];
	} m = { .map = { .fm_start = off, .fm_length = end - off, .fm_extent_count = SPAN_PIECES } };
	const struct fiemap_extent *last = &m.map.fm_extents[SPAN_PIECES - 1];
	struct open_file *f;
	int r;

	if (atomic_load(&d->no_holes) || file_get(d, ino, false, &f) < 0)
		return end;
	r = ioctl(f->fd, FS_IOC_FIEMAP, &m);
	file_put(d, f);
	/* Where the filesystem cannot say, it is one step. */
	if (r < 0 || m.map.fm_mapped_extents < SPAN_PIECES || last->fe_logical + last->fe_length >= end)
		return end;
	return last->fe_logical + last->fe_length;
}

static void file_uncache_reserved(struct data *data, uint64_t ino, uint64_t off, uint64_t end)
{
	struct data_file *d = (struct data_file *)data;
	union {
		struct fiemap map;
		uint8_t room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
	} m = { .map = { .fm_start = off, .fm_length = 1, .fm_extent_count = 1 } };
	const struct fiemap_extent *e = m.map.fm_extents;
	struct open_file *f;

	if (file_get(d, ino, false, &f) < 0)
		return;
	if (ioctl(f->fd, FS_IOC_FIEMAP, &m) == 0 && m.map.fm_mapped_extents && e->fe_flags & FIEMAP_EXTENT_UNWRITTEN)
		uncached_drop(f->fd, off, MIN(end, e->fe_logical + e->fe_length) - off);
	file_put(d, f);
}

/* lseek(2) refuses an offset that no file can have. */
static uint64_t file_size_max(struct data *data)
{
	struct data_file *d = (struct data_file *)data;
	_cleanup_close_ int fd = -1;
	uint64_t size = atomic_load(&d->size_max);

	if (size)
		return size;
	fd = openat(d->dir, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (fd < 0)
		return UINT64_MAX;
	for (uint64_t bit = (uint64_t)1 << 62; bit; bit >>= 1)
		if (lseek(fd, (off_t)(size | bit), SEEK_SET) >= 0)
			size |= bit;
	atomic_store(&d->size_max, size);
	return size;
}

/* A new file is durable when its name is, too. Two workers may do this at once: each waits for a sync of its own. */
static int sync_directory(struct data_file *d, uint64_t ino)
{
	uint32_t *durable = &d->made_durable[ino & 0xff];
	char path[PATH_LEN];
	uint32_t made, dirs_made;
	bool needed, has_new_dirs;

	pthread_mutex_lock(&d->lock);
	made = d->made[ino & 0xff];
	needed = made != *durable;
	dirs_made = d->dirs_made;
	has_new_dirs = dirs_made != d->dirs_durable;
	pthread_mutex_unlock(&d->lock);
	if (!needed)
		return 0;
	data_file_path(ino, path);
	path[2] = 0;
	_cleanup_close_ int fd = openat(d->dir, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 || fsync(fd) < 0 || (has_new_dirs && fsync(d->dir) < 0))
		return -errno;
	LOCK_SCOPE(&d->lock);
	if ((int32_t)(made - *durable) > 0)
		*durable = made;
	if ((int32_t)(dirs_made - d->dirs_durable) > 0)
		d->dirs_durable = dirs_made;
	return 0;
}

static int sync_file_or_all(struct data *data, uint64_t ino)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	int r;

	if (!ino)
		return syncfs(d->dir) < 0 ? -errno : 0;
	r = file_get(d, ino, false, &f);
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	r = fdatasync(f->fd) < 0 ? -errno : 0;
	file_put(d, f);
	return r < 0 ? r : sync_directory(d, ino);
}

static int file_sync(struct data *data, uint64_t ino)
{
	int r = sync_file_or_all(data, ino);

	if (r == -EIO || r == -ENOSPC || r == -EDQUOT)
		atomic_store(&data->has_failed_sync, true);
	return r;
}

static int file_open_async(struct data *data, uint64_t ino)
{
	char path[PATH_LEN];

	data_file_path(ino, path);
	return async_write_open(((struct data_file *)data)->dir, path);
}

static uint64_t file_blocks(struct data *data, uint64_t ino)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f;
	struct stat st;
	char path[PATH_LEN];
	LOCK_SCOPE(&d->lock);

	HASH_FIND(hh, d->files, &ino, sizeof(ino), f);
	if (f)
		return fstat(f->fd, &st) < 0 ? 0 : (uint64_t)st.st_blocks;
	data_file_path(ino, path);
	return fstatat(d->dir, path, &st, AT_SYMLINK_NOFOLLOW) < 0 ? 0 : (uint64_t)st.st_blocks;
}

struct listing {
	struct data_item *v;
	size_t n;
};

static int list_entry(int dir, const char *name, struct listing *l)
{
	struct stat st;
	char *end;
	uint64_t ino = strtoull(name, &end, 16);

	if (end != name + 16 || *end)
		return 0;
	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : -errno;
	return ARRAY_ADD(l->v, l->n, (struct data_item){ ino, (uint64_t)st.st_size });
}

static int list_directory(int fd, struct listing *l)
{
	_cleanup_dir_ DIR *dir = dir_from_fd(fd);
	const struct dirent *e;
	int r = 0;

	if (!dir)
		return -errno;
	while (!r && (r = file_next_entry(dir, &e)) > 0)
		r = list_entry(fd, e->d_name, l);
	return r;
}

static int file_list(struct data *data, struct data_item **ret_files, size_t *ret_n)
{
	struct data_file *d = (struct data_file *)data;
	struct listing l = { 0 };
	int r = 0;

	for (unsigned int i = 0; !r && i < 256; i++) {
		char name[3];
		int fd;

		snprintf(name, sizeof(name), "%02x", i);
		fd = openat(d->dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
		if (fd >= 0)
			r = list_directory(fd, &l);
		else if (errno != ENOENT)
			r = -errno;
	}
	if (r < 0) {
		free(l.v);
		return r;
	}
	*ret_files = l.v;
	*ret_n = l.n;
	return 0;
}

/* Lock held. */
static int ask_space(struct data_file *d, int64_t now)
{
	struct statvfs st;
	uint64_t reserve, avail;

	if (fstatvfs(d->dir, &st) < 0)
		return -errno;
	d->total = (uint64_t)st.f_blocks * st.f_frsize;
	avail = (uint64_t)st.f_bavail * st.f_frsize;
	if (st.f_favail < INODES_FEW && st.f_favail < st.f_files / 2 && avail > st.f_favail * BYTES_PER_INODE)
		avail = st.f_favail * BYTES_PER_INODE;
	reserve = disk_store_reserve(d->total);
	d->free = avail > reserve ? avail - reserve : 0;
	d->written = 0;
	d->asked_ms = now;
	return 0;
}

static int file_space(struct data *data, uint64_t *ret_total, uint64_t *ret_free)
{
	struct data_file *d = (struct data_file *)data;
	LOCK_SCOPE(&d->lock);
	int64_t now = (int64_t)(clock_ns(CLOCK_MONOTONIC_COARSE) / 1000000);
	int r = 0;

	if (!d->asked_ms || d->written >= SPACE_BYTES || now - d->asked_ms >= SPACE_MS || d->free < SPACE_BYTES)
		r = ask_space(d, now);
	if (r < 0)
		return r;
	*ret_total = d->total;
	*ret_free = d->free > d->written ? d->free - d->written : 0;
	d->written += SPACE_ASKED;
	return 0;
}

static void file_close(struct data *data)
{
	struct data_file *d = (struct data_file *)data;
	struct open_file *f, *next;

	HASH_ITER(hh, d->files, f, next)
		file_detach(d, f);
	close(d->dir);
	pthread_mutex_destroy(&d->lock);
	free(d);
}

int data_file_open(const char *dir, struct data **ret_d)
{
	static const struct data_ops ops = {
		.seek = file_seek, .read = file_read,
		.read_now = file_read_now,
		.read_disk = file_read_disk,
		.uncache = file_uncache,
		.uncache_reserved = file_uncache_reserved,
		.length = file_length,
		.write = file_write,
		.copy = file_copy,
		.shares = file_shares,
		.truncate = file_truncate,
		.punch = file_punch,
		.reserve = file_reserve,
		.remove = file_remove,
		.span = file_span,
		.size_max = file_size_max,
		.list = file_list,
		.sync = file_sync,
		.open_async = file_open_async,
		.blocks = file_blocks,
		.space = file_space,
		.close = file_close,
	};
	_cleanup_close_ int fd = -1;
	struct data_file *d;

	if (mkdir(dir, 0700) < 0 && errno != EEXIST)
		return -errno;
	fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	d = calloc(1, sizeof(*d));
	if (!d)
		return -ENOMEM;
	/* A killed process may have made files in any directory. */
	memset(d->made, 1, sizeof(d->made));
	d->dirs_made = 1;
	d->data.ops = &ops;
	d->dir = TAKE_FD(fd);
	pthread_mutex_init(&d->lock, NULL);
	*ret_d = &d->data;
	return 0;
}
