/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * System calls on simulated disks, as far as the product and LevelDB use them. Here they take their time and fail (touch());
 * what they do is in disk.c. Paths and descriptors say which disk is meant, so the simulator's own code can read a store, too.
 */
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/sim/os/breaks.h"
#include "tests/sim/os/disk.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"

enum { FIRST_FD = 2000000, OPEN_MAX = 1 << 14, STUCK_MS = 10 };

static struct disk *disks[WORLD_PROCS_MAX + DISK_ADDED]; /* by number */

/* Those of a killed process stay open. */
static struct descriptor {
	struct disk_file *file;
	uint64_t at;
	bool is_direct;
} descriptors[OPEN_MAX];

/* Where a path leads. DIR NULL: not even its directory is there. */
struct place {
	struct disk_file *dir, *file;
	char name[DISK_NAME_MAX];
};

void disk_mount(struct disk *d, uint32_t number)
{
	disks[number] = d;
}

bool disk_has_path(const char *path)
{
	return !strncmp(path, DISK_MOUNTS, strlen(DISK_MOUNTS));
}

bool disk_has_fd(int fd)
{
	return fd >= FIRST_FD;
}

static struct descriptor *descriptor(int fd)
{
	assert(disk_has_fd(fd) && descriptors[fd - FIRST_FD].file);
	return &descriptors[fd - FIRST_FD];
}

static int fail(int err)
{
	errno = err;
	return -1;
}

static int fail_on(struct disk_file *f, int err)
{
	f->disk->nr_errors++;
	world_log(f->disk->w, f->disk->node, "disk: %s: %s", f->path, strerror(err));
	return fail(err);
}

/* Every access begins here, where faults strike: it may wait, fail (-1), or be the last thing that its process does. */
static int touch(struct disk_file *f, enum disk_access access)
{
	struct disk *d = f->disk;

	if (!os_self || os_self->proc != d->node || os_self->is_watched)
		return 0;
	if (access != DISK_READ)
		task_step(f->path);
	while ((d->stuck & access) && d->stuck_until > d->w->now)
		task_sleep(STUCK_MS * MS);
	if (d->failing_until && d->w->now >= d->failing_until)
		d->failing_until = d->fails = 0;
	if (!(d->fails & access) || !strstr(f->path, d->fails_in) || os_self->repairs)
		return 0;
	if (d->fails_after) {
		d->fails_after--;
		return 0;
	}
	if (!d->fails_for_us)
		d->fails = 0;
	else if (!d->failing_until)
		d->failing_until = d->w->now + d->fails_for_us;
	return fail_on(f, EIO);
}

/* ---- names ---- */

static struct place find(int dir, const char *path)
{
	struct place p = { 0 };
	char *rest;

	if (disk_has_path(path)) {
		p.file = disks[strtoul(path + strlen(DISK_MOUNTS), &rest, 10)]->root;
		path = rest;
	} else {
		p.file = descriptor(dir)->file; /* else the product wants a file of the real machine */
	}
	for (size_t len; path += strspn(path, "/"), (len = strcspn(path, "/")); path += len) {
		assert(len < DISK_NAME_MAX);
		*(char *)mempcpy(p.name, path, len) = 0;
		p.dir = p.file;
		if (p.dir && strcmp(p.name, "."))
			p.file = strcmp(p.name, "..") ? disk_find(p.dir, p.name) : p.dir->parent;
	}
	return p;
}

/* For a change of the name. It is looked up after the wait for the disk, in which another thread may have changed it. */
static int find_to_change(int dir, const char *path, struct place *ret_p)
{
	*ret_p = find(dir, path);
	if (ret_p->dir && touch(ret_p->dir, DISK_WRITE) < 0)
		return -1;
	*ret_p = find(dir, path);
	return ret_p->dir ? 0 : fail(ENOENT);
}

int __wrap_openat(int dir, const char *path, int flags, ...)
{
	struct place p = find(dir, path);
	int i = 0;

	assert(!(flags & O_EXCL));
	if ((flags & O_CREAT) && find_to_change(dir, path, &p) < 0)
		return -1;
	if (!p.file && !(flags & O_CREAT))
		return fail(ENOENT);
	if (!p.file)
		p.file = disk_create(p.dir, p.name, false);
	if (flags & O_TRUNC)
		disk_truncate(p.file, 0);
	while (descriptors[i].file)
		if (++i == OPEN_MAX)
			abort();
	descriptors[i] = (struct descriptor){ p.file, flags & O_APPEND ? p.file->size : 0, flags & O_DIRECT && !breaks_on(SCRUB_CACHED) };
	return FIRST_FD + i;
}

int disk_call_close(int fd)
{
	descriptor(fd)->file = NULL;
	return 0;
}

int __wrap_mkdirat(int dir, const char *path, mode_t mode)
{
	struct place p = find(dir, path);

	(void)mode;
	if (!p.file && find_to_change(dir, path, &p) < 0)
		return -1;
	if (p.file)
		return fail(EEXIST);
	if (!disk_free_pages(p.dir->disk))
		return fail_on(p.dir, ENOSPC);
	disk_create(p.dir, p.name, true);
	return 0;
}

int __wrap_mkdir(const char *path, mode_t mode)
{
	return __wrap_mkdirat(AT_FDCWD, path, mode);
}

int __wrap_unlinkat(int dir, const char *path, int flags)
{
	struct place p;

	(void)flags;
	if (find_to_change(dir, path, &p) < 0)
		return -1;
	if (!p.file || p.file->names)
		return fail(p.file ? ENOTEMPTY : ENOENT);
	disk_remove(p.dir, p.name);
	return 0;
}

int __wrap_unlink(const char *path)
{
	return __wrap_unlinkat(AT_FDCWD, path, 0);
}

int __wrap_rename(const char *from, const char *to)
{
	struct place a, b;

	if (find_to_change(AT_FDCWD, from, &a) < 0)
		return -1;
	b = find(AT_FDCWD, to);
	if (!a.file || !b.dir)
		return fail(ENOENT);
	if (b.file && b.file->names)
		return fail(ENOTEMPTY);
	/* Only LevelDB's repair leaves a directory, to put aside what nobody will read again. */
	if (a.dir == b.dir)
		disk_rename(a.dir, a.name, b.name);
	else
		disk_remove(a.dir, a.name);
	return 0;
}

/* ---- listings ---- */

struct listing {
	int fd;
	struct dirent *entries;
	size_t nr, next;
};

void __wrap_rewinddir(struct listing *l)
{
	const struct disk_name *first = descriptor(l->fd)->file->names;
	size_t nr = 1;

	for (const struct disk_name *n = first; n; n = n->next)
		nr++;
	free(l->entries);
	*l = (struct listing){ l->fd, calloc(nr, sizeof(*l->entries)) };
	assert(l->entries);
	for (const struct disk_name *n = first; n; n = n->next)
		strcpy(l->entries[l->nr++].d_name, n->name);
}

struct listing *__wrap_fdopendir(int fd)
{
	struct listing *l = calloc(1, sizeof(*l));

	assert(l);
	l->fd = fd;
	__wrap_rewinddir(l);
	return l;
}

struct listing *__wrap_opendir(const char *path)
{
	int fd = __wrap_openat(AT_FDCWD, path, O_RDONLY);

	return fd < 0 ? NULL : __wrap_fdopendir(fd);
}

struct dirent *__wrap_readdir(struct listing *l)
{
	return l->next < l->nr ? &l->entries[l->next++] : NULL;
}

int __wrap_closedir(struct listing *l)
{
	disk_call_close(l->fd);
	free(l->entries);
	free(l);
	return 0;
}

/* ---- attributes ---- */

static int describe(const struct disk_file *f, struct stat *st)
{
	if (!f)
		return fail(ENOENT);
	*st = (struct stat){ .st_mode = f->is_dir ? S_IFDIR : S_IFREG,
			     .st_size = (off_t)f->size,
			     .st_blocks = (blkcnt_t)(f->nr_pages * DISK_PAGE / 512) };
	return 0;
}

WRAPS(fstat);
int __wrap_fstat(int fd, struct stat *st)
{
	return disk_has_fd(fd) ? describe(descriptor(fd)->file, st) : __real_fstat(fd, st);
}

int __wrap_fstatat(int dir, const char *path, struct stat *st, int flags)
{
	(void)flags;
	return describe(find(dir, path).file, st);
}

int __wrap_stat(const char *path, struct stat *st)
{
	return describe(find(AT_FDCWD, path).file, st);
}

int __wrap_access(const char *path, int mode)
{
	(void)mode;
	return find(AT_FDCWD, path).file ? 0 : fail(ENOENT);
}

int __wrap_faccessat(int dir, const char *path, int mode, int flags)
{
	(void)mode, (void)flags;
	return find(dir, path).file ? 0 : fail(ENOENT);
}

/* Files have no times. */
int __wrap_futimens(int fd, const struct timespec times[2])
{
	(void)fd, (void)times;
	return 0;
}

/* It makes nothing durable. */
int __wrap_sync_file_range(int fd, off_t off, off_t len, unsigned flags)
{
	(void)fd, (void)off, (void)len, (void)flags;
	return 0;
}

int __wrap_fchmod(int fd, mode_t mode)
{
	(void)fd, (void)mode;
	return 0;
}

static int describe_disk(const struct disk_file *f, struct statvfs *st)
{
	if (!f)
		return fail(ENOENT);
	*st = (struct statvfs){ .f_frsize = DISK_PAGE, .f_blocks = DISK_PAGES, .f_bavail = disk_free_pages(f->disk) };
	return 0;
}

int __wrap_fstatvfs(int fd, struct statvfs *st)
{
	return describe_disk(descriptor(fd)->file, st);
}

int __wrap_statvfs(const char *path, struct statvfs *st)
{
	return describe_disk(find(AT_FDCWD, path).file, st);
}

/* ---- contents. ioctl(2) and copy_file_range(2) reach the real kernel and fail, and the product does without them ---- */

ssize_t __wrap_pread(int fd, void *buf, size_t len, off_t off)
{
	struct disk_file *f = descriptor(fd)->file;

	if (touch(f, DISK_READ) < 0)
		return -1;
	if (len && !(len = disk_readable(f, len, (uint64_t)off)))
		return fail_on(f, EIO);
	return (ssize_t)(descriptor(fd)->is_direct ? disk_read_direct : disk_read)(f, buf, len, (uint64_t)off);
}

/* Any page may be out of memory, and all are that the disk is stuck on. */
ssize_t __wrap_preadv2(int fd, const struct iovec *v, int n, off_t off, int flags)
{
	const struct disk *d = descriptor(fd)->file->disk;

	assert(n == 1 && flags == RWF_NOWAIT);
	if ((d->stuck & DISK_READ && d->stuck_until > d->w->now) || world_chance(d->w, 300000))
		return fail(EAGAIN);
	return __wrap_pread(fd, v->iov_base, v->iov_len, off);
}

/* A page at a time: a write can end in the middle, and so can its process. */
ssize_t __wrap_pwrite(int fd, const void *buf, size_t len, off_t off)
{
	struct disk_file *f = descriptor(fd)->file;
	size_t n = DISK_PAGE - (size_t)off % DISK_PAGE;

	if (touch(f, DISK_WRITE) < 0)
		return -1;
	/* The kernel reads a page before it changes a part of it. */
	if (len && (len < DISK_PAGE || n < DISK_PAGE) && !disk_readable(f, 1, (uint64_t)off / DISK_PAGE * DISK_PAGE))
		return fail_on(f, EIO);
	n = disk_write(f, buf, len < n ? len : n, (uint64_t)off);
	return len && !n ? fail_on(f, ENOSPC) : (ssize_t)n;
}

static ssize_t advance(int fd, ssize_t n)
{
	if (n > 0)
		descriptor(fd)->at += (uint64_t)n;
	return n;
}

ssize_t disk_call_read(int fd, void *buf, size_t len)
{
	return advance(fd, __wrap_pread(fd, buf, len, (off_t)descriptor(fd)->at));
}

ssize_t disk_call_write(int fd, const void *buf, size_t len)
{
	return advance(fd, __wrap_pwrite(fd, buf, len, (off_t)descriptor(fd)->at));
}

/* The product sends to /dev/null only, to see whether something can be read. */
ssize_t __wrap_sendfile(int null, int fd, off_t *off, size_t len)
{
	uint8_t page[DISK_PAGE];
	ssize_t n = __wrap_pread(fd, page, len < sizeof(page) ? len : sizeof(page), *off);

	(void)null;
	*off += n > 0 ? n : 0;
	return n;
}

off_t __wrap_lseek(int fd, off_t off, int whence)
{
	if (whence == SEEK_END)
		return (off_t)descriptor(fd)->file->size + off;
	assert(whence == SEEK_HOLE || whence == SEEK_DATA);
	off = disk_seek(descriptor(fd)->file, (uint64_t)off, whence == SEEK_HOLE);
	return off < 0 ? fail((int)-off) : off;
}

WRAPS(posix_fadvise);
int __wrap_posix_fadvise(int fd, off_t off, off_t len, int advice)
{
	if (!disk_has_fd(fd))
		return __real_posix_fadvise(fd, off, len, advice);
	if (advice == POSIX_FADV_DONTNEED)
		disk_uncache(descriptor(fd)->file, (uint64_t)off, len ? (uint64_t)(off + len) : UINT64_MAX);
	return 0;
}

WRAPS(ftruncate);
int __wrap_ftruncate(int fd, off_t size)
{
	if (!disk_has_fd(fd))
		return __real_ftruncate(fd, size);
	if (touch(descriptor(fd)->file, DISK_WRITE) < 0)
		return -1;
	disk_truncate(descriptor(fd)->file, (uint64_t)size);
	return 0;
}

int __wrap_fallocate(int fd, int mode, off_t off, off_t len)
{
	struct disk_file *f = descriptor(fd)->file;

	if (touch(f, DISK_WRITE) < 0)
		return -1;
	if (mode & FALLOC_FL_PUNCH_HOLE)
		disk_punch(f, (uint64_t)off, (uint64_t)(off + len));
	else if (disk_write(f, NULL, (size_t)len, (uint64_t)off) < (size_t)len)
		return fail_on(f, ENOSPC);
	return 0;
}

/* ---- the spool of a copy, which goes through stdio ---- */

int __wrap_mkstemp(char *template)
{
	static unsigned made;

	snprintf(strchr(template, 0) - 6, 7, "%06u", made++ % 1000000);
	return __wrap_openat(AT_FDCWD, template, O_CREAT | O_RDWR);
}

static ssize_t stdio_read(void *fd, char *buf, size_t len)
{
	return disk_call_read((int)(intptr_t)fd, buf, len);
}

static ssize_t stdio_write(void *fd, const char *buf, size_t len)
{
	size_t done = 0;

	for (ssize_t n; done < len && (n = disk_call_write((int)(intptr_t)fd, buf + done, len - done)) > 0;)
		done += (size_t)n;
	return (ssize_t)done;
}

static int stdio_seek(void *fd, off64_t *off, int whence)
{
	struct descriptor *d = descriptor((int)(intptr_t)fd);

	d->at = (uint64_t)*off + (whence == SEEK_END ? d->file->size : whence == SEEK_CUR ? d->at : 0);
	*off = (off64_t)d->at;
	return 0;
}

static int stdio_close(void *fd)
{
	return disk_call_close((int)(intptr_t)fd);
}

FILE *__wrap_fdopen(int fd, const char *mode)
{
	return fopencookie((void *)(intptr_t)fd, mode, (cookie_io_functions_t){ stdio_read, stdio_write, stdio_seek, stdio_close });
}

/* ---- syncs ---- */

static void take_time(const struct disk *d)
{
	if (d->sync_us)
		task_sleep(world_between(d->w, 1, d->sync_us / 2));
}

static bool is_left_out(const struct disk_file *f)
{
	if (f->is_dir)
		return breaks_on(DIRECTORY_UNSYNCED);
	if (strstr(f->path, "/data/"))
		return breaks_on(DATA_UNSYNCED);
	return breaks_on(VOTE_UNSYNCED) && strstr(f->path, "/cluster/") && strstr(f->path, ".log");
}

/* It has its effect at one moment in the middle: what another thread writes after that is not durable when it returns. */
static int sync_file(struct disk_file *f, bool whole_disk)
{
	void (*effect)(struct disk_file *f);
	int r;

	take_time(f->disk);
	r = touch(f, DISK_SYNC);
	effect = r < 0 ? disk_sync_in_vain : disk_sync;
	if (whole_disk)
		disk_walk(r < 0 ? f : f->disk->root, effect);
	else if (!is_left_out(f))
		effect(f);
	if (!r && strstr(f->path, ".ldb"))
		disk_sync(f->parent); /* D5 */
	take_time(f->disk);
	return r < 0 ? fail(EIO) : 0;
}

int __wrap_fsync(int fd)
{
	return sync_file(descriptor(fd)->file, false);
}

int __wrap_fdatasync(int fd)
{
	return __wrap_fsync(fd);
}

int __wrap_syncfs(int fd)
{
	return sync_file(descriptor(fd)->file, true);
}
