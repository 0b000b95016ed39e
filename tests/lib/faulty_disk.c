/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A disk that loses power: a directory with the file `disk`, for a loop device with a filesystem on it. As a real disk, it
 * holds what is written in its cache until a flush; when the power goes, any subset of the 4 KiB pages in the cache is
 * on the medium (IMAGE). It can also flip bits, and fail. docs/testing.md says how the lab uses it.
 *
 * The file `control` takes one command with each write, and tells when read how many pages the cache holds:
 *
 *   lose SEED          the power goes; the seed says which pages of the cache are kept (0: none). What is written from
 *                      here on is seen until the power is back, and then gone, so that the filesystem can be unmounted
 *                      in peace.
 *   on                 the power is back
 *   flip OFFSET        the lowest bit of that byte changes
 *   fail read|write|flush    these get EIO from here on
 *   mend               they work again
 *   pace RATE FLUSH SEEK     it moves RATE bytes a second. A flush takes FLUSH microseconds, and a read that does not
 *                      follow the last one SEEK.
 *
 * One thread; nothing in it waits for anything but IMAGE and the pace.
 */
#define FUSE_USE_VERSION 314
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <fuse.h>
#include <inttypes.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <uthash.h>

enum { PAGE = 4096 };

struct page {
	uint64_t nr;
	uint8_t bytes[PAGE];
	UT_hash_handle hh;
};

struct disk {
	int image;
	uint64_t size;
	struct page *cache; /* written, not flushed */
	bool off, fail_read, fail_write, fail_flush;
	uint64_t rate, flush_us, seek_us; /* rate 0: it has no pace */
	uint64_t read_end, busy_until_us;
};

static struct disk *self(void)
{
	return fuse_get_context()->private_data;
}

/* splitmix64: the same pages for the same seed, in whatever order they are asked for. */
static uint64_t mix(uint64_t x)
{
	x += 0x9e3779b97f4a7c15;
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	return x ^ x >> 31;
}

/* The share that is kept comes from the seed, too: all and nothing are as real as a half. For seed 0 it is nothing. */
static bool is_kept(uint64_t seed, uint64_t what)
{
	static const unsigned int percent[] = { 0, 10, 50, 90, 100 };

	return mix(mix(seed) ^ what) % 100 < percent[seed % 5];
}

/* A short idle time counts as work, or the way to the next request would lower the rate. */
static void take_time(struct disk *d, uint64_t bytes, uint64_t extra_us)
{
	enum { SLACK_US = 2000, US_PER_S = 1000000 };
	struct timespec t;
	uint64_t now;

	if (!d->rate)
		return;
	clock_gettime(CLOCK_MONOTONIC, &t);
	now = (uint64_t)t.tv_sec * US_PER_S + (uint64_t)t.tv_nsec / 1000;
	if (extra_us ? d->busy_until_us < now : d->busy_until_us + SLACK_US < now)
		d->busy_until_us = now;
	d->busy_until_us += bytes * US_PER_S / d->rate + extra_us;
	t = (struct timespec){ (time_t)(d->busy_until_us / US_PER_S), (long)(d->busy_until_us % US_PER_S * 1000) };
	clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL);
}

/* ---- the medium and the cache ---- */

static int image_write(const struct disk *d, uint64_t nr, const uint8_t *bytes)
{
	return pwrite(d->image, bytes, PAGE, (off_t)(nr * PAGE)) == PAGE ? 0 : -EIO;
}

static int page_load(const struct disk *d, uint64_t nr, uint8_t bytes[PAGE])
{
	struct page *p;

	HASH_FIND(hh, d->cache, &nr, sizeof(nr), p);
	if (p)
		memcpy(bytes, p->bytes, PAGE);
	return p || pread(d->image, bytes, PAGE, (off_t)(nr * PAGE)) == PAGE ? 0 : -EIO;
}

/* The page in the cache, as it is on the medium if it is new there. */
static struct page *page_get(struct disk *d, uint64_t nr)
{
	struct page *p;

	HASH_FIND(hh, d->cache, &nr, sizeof(nr), p);
	if (p)
		return p;
	p = malloc(sizeof(*p));
	if (!p)
		return NULL;
	p->nr = nr;
	if (page_load(d, nr, p->bytes) < 0) {
		free(p);
		return NULL;
	}
	HASH_ADD(hh, d->cache, nr, sizeof(p->nr), p);
	return p;
}

static void cache_drop(struct disk *d)
{
	struct page *p, *next;

	HASH_ITER(hh, d->cache, p, next) {
		HASH_DEL(d->cache, p);
		free(p);
	}
}

static int flush(struct disk *d)
{
	struct page *p, *next;

	if (d->fail_flush)
		return -EIO;
	if (d->off)
		return 0;
	HASH_ITER(hh, d->cache, p, next)
		if (image_write(d, p->nr, p->bytes) < 0)
			return -EIO;
	cache_drop(d);
	take_time(d, 0, d->flush_us);
	return 0;
}

/* ---- control ---- */

static int lose(struct disk *d, uint64_t seed)
{
	struct page *p, *next;

	if (d->off)
		return -EALREADY;
	HASH_ITER(hh, d->cache, p, next)
		if (is_kept(seed, p->nr) && image_write(d, p->nr, p->bytes) < 0)
			return -EIO;
	d->off = true;
	return 0;
}

static int flip(struct disk *d, uint64_t off)
{
	uint8_t bytes[PAGE];
	struct page *p;

	if (off >= d->size || pread(d->image, bytes, PAGE, (off_t)(off / PAGE * PAGE)) != PAGE)
		return -EINVAL;
	bytes[off % PAGE] ^= 1;
	HASH_FIND(hh, d->cache, &(uint64_t){ off / PAGE }, sizeof(uint64_t), p);
	if (p)
		p->bytes[off % PAGE] ^= 1;
	return image_write(d, off / PAGE, bytes);
}

static int control(struct disk *d, const char *line)
{
	uint64_t n;

	if (sscanf(line, "lose %" SCNu64, &n) == 1)
		return lose(d, n);
	if (sscanf(line, "flip %" SCNu64, &n) == 1)
		return flip(d, n);
	if (sscanf(line, "pace %" SCNu64 " %" SCNu64 " %" SCNu64, &d->rate, &d->flush_us, &d->seek_us) == 3)
		return 0;
	if (!strcmp(line, "on") && d->off)
		cache_drop(d);
	if (!strcmp(line, "on"))
		d->off = false;
	else if (!strcmp(line, "fail read"))
		d->fail_read = true;
	else if (!strcmp(line, "fail write"))
		d->fail_write = true;
	else if (!strcmp(line, "fail flush"))
		d->fail_flush = true;
	else if (!strcmp(line, "mend"))
		d->fail_read = d->fail_write = d->fail_flush = false;
	else
		return -EINVAL;
	return 0;
}

static int control_write(struct disk *d, const char *buf, size_t len)
{
	char line[64] = "";
	int r;

	if (len >= sizeof(line))
		return -EINVAL;
	memcpy(line, buf, len);
	line[strcspn(line, "\n")] = 0;
	r = control(d, line);
	return r < 0 ? r : (int)len;
}

static int control_read(const struct disk *d, char *buf, size_t len, off_t off)
{
	char text[64];
	int n = snprintf(text, sizeof(text), "%s %u\n", d->off ? "off" : "on", HASH_COUNT(d->cache));

	if (off >= n)
		return 0;
	len = len < (size_t)(n - off) ? len : (size_t)(n - off);
	memcpy(buf, text + off, len);
	return (int)len;
}

/* ---- the two files ---- */

static bool is_disk(const char *path)
{
	return !strcmp(path, "/disk");
}

static int op_getattr(const char *path, struct stat *st, struct fuse_file_info *fi)
{
	(void)fi;
	*st = (struct stat){ .st_mode = S_IFREG | 0600, .st_nlink = 1 };
	if (!strcmp(path, "/"))
		*st = (struct stat){ .st_mode = S_IFDIR | 0700, .st_nlink = 2 };
	else if (is_disk(path))
		st->st_size = (off_t)self()->size;
	else if (strcmp(path, "/control"))
		return -ENOENT;
	return 0;
}

static int op_readdir(const char *path, void *buf, fuse_fill_dir_t fill, off_t off, struct fuse_file_info *fi,
		      enum fuse_readdir_flags flags)
{
	(void)path;
	(void)off;
	(void)fi;
	(void)flags;
	fill(buf, "disk", NULL, 0, 0);
	fill(buf, "control", NULL, 0, 0);
	return 0;
}

/* The cache is here, not in the kernel. */
static int op_open(const char *path, struct fuse_file_info *fi)
{
	(void)path;
	fi->direct_io = 1;
	return 0;
}

static int op_truncate(const char *path, off_t size, struct fuse_file_info *fi)
{
	(void)size;
	(void)fi;
	return is_disk(path) ? -EPERM : 0;
}

static int op_read(const char *path, char *buf, size_t len, off_t off, struct fuse_file_info *fi)
{
	struct disk *d = self();
	uint8_t page[PAGE];
	size_t done = 0;

	(void)fi;
	if (!is_disk(path))
		return control_read(d, buf, len, off);
	if (d->fail_read)
		return -EIO;
	while (done < len && (uint64_t)off + done < d->size) {
		uint64_t at = (uint64_t)off + done;
		size_t n = PAGE - at % PAGE < len - done ? PAGE - at % PAGE : len - done;

		if (page_load(d, at / PAGE, page) < 0)
			return -EIO;
		memcpy(buf + done, page + at % PAGE, n);
		done += n;
	}
	take_time(d, done, (uint64_t)off == d->read_end ? 0 : d->seek_us);
	d->read_end = (uint64_t)off + done;
	return (int)done;
}

/* BUF NULL: zeros. */
static int cache_write(struct disk *d, const char *buf, uint64_t len, uint64_t off)
{
	if (d->fail_write)
		return -EIO;
	if (off > d->size || len > d->size - off)
		return -ENOSPC;
	for (uint64_t done = 0; done < len;) {
		uint64_t at = off + done, n = PAGE - at % PAGE < len - done ? PAGE - at % PAGE : len - done;
		struct page *p = page_get(d, at / PAGE);

		if (!p)
			return -EIO;
		if (buf)
			memcpy(p->bytes + at % PAGE, buf + done, n);
		else
			memset(p->bytes + at % PAGE, 0, n);
		done += n;
	}
	return 0;
}

static int op_write(const char *path, const char *buf, size_t len, off_t off, struct fuse_file_info *fi)
{
	int r;

	(void)fi;
	if (!is_disk(path))
		return control_write(self(), buf, len);
	r = cache_write(self(), buf, len, (uint64_t)off);
	take_time(self(), len, 0);
	return r < 0 ? r : (int)len;
}

/* What a loop device makes of zeroing a range. Discarding is refused: nothing here would be the better for it. */
static int op_fallocate(const char *path, int mode, off_t off, off_t len, struct fuse_file_info *fi)
{
	(void)fi;
	if (!is_disk(path) || !(mode & FALLOC_FL_ZERO_RANGE))
		return -EOPNOTSUPP;
	return cache_write(self(), NULL, (uint64_t)len, (uint64_t)off);
}

static int op_fsync(const char *path, int data, struct fuse_file_info *fi)
{
	(void)data;
	(void)fi;
	return is_disk(path) ? flush(self()) : 0;
}

static int serve(const char *image, const char *dir, const char *size)
{
	static const struct fuse_operations ops = {
		.getattr = op_getattr,
		.truncate = op_truncate,
		.open = op_open,
		.read = op_read,
		.write = op_write,
		.fsync = op_fsync,
		.readdir = op_readdir,
		.fallocate = op_fallocate,
	};
	const char *const options[] = { "faulty_disk", "-s", "-f", "-ofsname=faulty_disk", dir };
	struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
	struct disk d = { .size = strtoull(size, NULL, 10) / PAGE * PAGE };

	d.image = open(image, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (d.image < 0 || ftruncate(d.image, (off_t)d.size) < 0)
		err(1, "%s", image);
	/* Memory for us must not wait for pages that are written through us; not every container may ask for that. */
	prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
		if (fuse_opt_add_arg(&args, options[i]) < 0)
			errx(1, "no memory");
	return fuse_main(args.argc, args.argv, &ops, &d);
}

/* ---- on the filesystem above ---- */

/* Has the kernel write some of the dirty pages of the files below DIR, without a flush. */
static void write_back(char *dir, uint64_t seed)
{
	FTS *fts = fts_open((char *[]){ dir, NULL }, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
	const FTSENT *e;

	if (!fts)
		err(1, "%s", dir);
	while ((e = fts_read(fts))) {
		int fd = e->fts_info == FTS_F ? open(e->fts_accpath, O_RDONLY | O_CLOEXEC) : -1;

		for (off_t off = 0; fd >= 0 && off < e->fts_statp->st_size; off += PAGE)
			if (is_kept(seed, mix(e->fts_statp->st_ino) ^ (uint64_t)off))
				sync_file_range(fd, off, PAGE, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
		if (fd >= 0)
			close(fd);
	}
	fts_close(fts);
}

/*
 * What the kernel may do at any time: some dirty pages are written, in any order; somebody syncs another file, and the
 * filesystem's journal and the disk's cache with it; more pages are written, and are in the cache.
 */
static int scatter(char *dir, const char *seed)
{
	uint64_t given = strtoull(seed, NULL, 10), first = mix(given);
	char path[4096];
	int fd;

	if (!given)
		return 0;

	write_back(dir, first);
	snprintf(path, sizeof(path), "%s/another-file", dir);
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || write(fd, seed, strlen(seed)) < 0 || fsync(fd) < 0)
		err(1, "%s", path);
	write_back(dir, mix(first));
	return close(fd);
}

/* Where on the disk a byte of a file is. */
static int where(const char *path, const char *offset)
{
	_Alignas(struct fiemap) uint8_t room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)] = { 0 };
	struct fiemap *map = (void *)room;
	const struct fiemap_extent *extent = map->fm_extents;
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	*map = (struct fiemap){ .fm_start = strtoull(offset, NULL, 10), .fm_length = 1, .fm_flags = FIEMAP_FLAG_SYNC, .fm_extent_count = 1 };
	if (fd < 0 || ioctl(fd, FS_IOC_FIEMAP, map) < 0)
		err(1, "%s", path);
	if (!map->fm_mapped_extents || extent->fe_flags & FIEMAP_EXTENT_UNKNOWN)
		errx(1, "%s has nothing on the disk at %s", path, offset);
	/* So that the next who reads it asks the disk. */
	posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	printf("%" PRIu64 "\n", (uint64_t)(extent->fe_physical + map->fm_start - extent->fe_logical));
	return close(fd);
}

int main(int argc, char **argv)
{
	if (argc == 5 && !strcmp(argv[1], "serve"))
		return serve(argv[2], argv[3], argv[4]);
	if (argc == 4 && !strcmp(argv[1], "scatter"))
		return scatter(argv[2], argv[3]);
	if (argc == 4 && !strcmp(argv[1], "where"))
		return where(argv[2], argv[3]);
	fprintf(stderr, "usage: faulty_disk serve IMAGE DIR BYTES | scatter DIR SEED | where FILE OFFSET\n");
	return 2;
}
