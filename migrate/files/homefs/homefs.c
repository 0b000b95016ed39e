/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/homefs.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/files/kept_locks.h"
#include "migrate/process/rights.h"

bool homefs_is_mount(const struct mounts_entry *e)
{
	return !strcmp(e->type, "fuse") && !strcmp(e->source, HOMEFS_SOURCE) &&
	       mounts_has_option(e->options, "user_id=0");
}

uint64_t homefs_device(pid_t pid)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	mounts_read(&m, pid);
	for (size_t i = 0; i < m.nr; i++)
		if (homefs_is_mount(&m.v[i]))
			return m.v[i].dev;
	return 0;
}

int homefs_open(pid_t pid)
{
	return open(PROC_PATH("%d/root/tmp", pid), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

int homefs_request(pid_t job, unsigned long request)
{
	_cleanup_close_ int dir = homefs_open(job);

	return dir < 0 || ioctl(dir, request) ? -errno : 0;
}

bool homefs_made_directory(pid_t pid, char ret_path[PATH_MAX])
{
	_cleanup_close_ int dir = homefs_open(pid);

	return dir >= 0 && !ioctl(dir, HOMEFS_IOCTL_MADE, ret_path);
}

int homefs_locks(const struct held *fd, held_lock_fn fn, void *ctx)
{
	_cleanup_close_ int own = S_ISREG(fd->mode) ? held_dup(fd) : -1;
	struct flock probe = { .l_type = F_RDLCK, .l_start = HOMEFS_OFD_PROBE };
	int r = 0;

	if (own >= 0 && ioctl(own, HOMEFS_IOCTL_COUNT) > 0)
		fcntl(own, F_OFD_GETLK, &probe);
	for (uint32_t i = 0; own >= 0 && !r; i++) {
		struct homefs_lock_query q = { .pid = (uint32_t)fd->pid, .index = i };

		if (ioctl(own, HOMEFS_IOCTL_LOCK, &q))
			break;
		r = fn(ctx, fd,
		       &(struct held_lock){ .is_flock = q.kind == HOMEFS_LOCK_FLOCK,
					    .is_exclusive = q.is_exclusive,
					    .start = q.start,
					    .len = q.len,
					    .is_ofd = q.kind == HOMEFS_LOCK_OFD });
	}
	return r;
}

int homefs_each_lock(uint64_t homefs, const struct held *fd, held_lock_fn fn, void *ctx)
{
	if (homefs && fd->dev == homefs)
		return homefs_locks(fd, fn, ctx);
	return fd->has_advisory_lock ? held_locks(fd, fn, ctx) : 0;
}

static int add_kind(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	unsigned *kinds = ctx;

	if (lock->is_flock)
		*kinds |= lock->is_exclusive ? PASS_FLOCK : PASS_SHARED;
	else if (!lock->start && lock->len == 1 && lmdb_is_lock_file(fd->link))
		*kinds |= PASS_LMDB;
	else if (lock->is_exclusive && !sqlite_is_lock(fd->link, lock->start, lock->len))
		*kinds |= PASS_RECORDS;
	else
		*kinds |= PASS_SHARED;
	return 0;
}

unsigned homefs_locks_to_pass(uint64_t homefs, const struct held *fd)
{
	unsigned kinds = 0;

	if (S_ISREG(fd->mode) && fd->nlink)
		homefs_each_lock(homefs, fd, add_kind, &kinds);
	return kinds;
}

bool homefs_is_locked(const struct held *h)
{
	_cleanup_close_ int fd = held_open(h);

	return fd >= 0 && ioctl(fd, HOMEFS_IOCTL_COUNT) > 0;
}

bool homefs_passes_locks(const struct held *fd)
{
	_cleanup_close_ int own = held_dup(fd);

	return own < 0 || ioctl(own, HOMEFS_IOCTL_COUNT) >= 0 || errno != ENOTTY;
}

int homefs_offer_locks(const struct held *fd, uint64_t move, bool returns)
{
	_cleanup_close_ int own = held_dup(fd);

	if (own < 0)
		return own;
	return ioctl(own, HOMEFS_IOCTL_OFFER, &(struct homefs_offer){ move, returns }) ? -errno : 0;
}

bool homefs_keeps_locks(uint64_t homefs, const struct held *fd)
{
	_cleanup_close_ int own = held_dup(fd);

	if (homefs && fd->dev == homefs)
		return !ioctl(own, HOMEFS_IOCTL_KEPT);
	return kept_locks_are_possible(own, rights_owner(fd->pid));
}

int homefs_database_opened(const struct held *fd)
{
	_cleanup_close_ int own = fd->kind == HELD_FD && S_ISREG(fd->mode) ? held_dup(fd) : -1;

	return own < 0 ? -1 : ioctl(own, HOMEFS_IOCTL_OPENED);
}

bool homefs_has(int dir, const char *name)
{
	return dir >= 0 && !faccessat(dir, name, F_OK, 0);
}

int homefs_store(int dir, const char *name, const void *data, size_t len)
{
	_cleanup_close_ int fd = openat(dir, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : file_write_all(fd, data, len, 0);
}

int homefs_store_wanted(int dir, struct private_file **files)
{
	struct wire_writer w;
	int r;

	private_sort(files);
	wire_writer_init(&w);
	PRIVATE_FOREACH(*files, e) {
		uint8_t letter = e->f.opaque ? HOMEFS_WANT_WHOLE : HOMEFS_WANT_FILE;

		wire_put_u8(&w, e->f.mark ? &(uint8_t){ (uint8_t)e->f.mark } : &letter);
		wire_put_bytes(&w, e->f.path, strlen(e->f.path) + 1);
	}
	r = w.err ? w.err : homefs_store(dir, HOMEFS_WANTED, w.buf, w.len);
	wire_writer_release(&w);
	return r;
}

ssize_t homefs_load(int dir, const char *name, char **ret_data)
{
	_cleanup_close_ int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);

	return fd < 0 ? -errno : private_load(fd, ret_data);
}

bool homefs_signals_are_fatal(const struct homefs_signals *s)
{
	static const int harmless[] = { SIGCHLD, SIGCONT, SIGSTOP, SIGTSTP,
					SIGTTIN, SIGTTOU, SIGURG,  SIGWINCH };
	uint64_t fatal = s->pending & ~(s->blocked | s->ignored | s->caught);

	for (size_t i = 0; i < sizeof(harmless) / sizeof(harmless[0]); i++)
		fatal &= ~(UINT64_C(1) << (harmless[i] - 1));
	return fatal;
}

bool homefs_is_volatile(const char *path)
{
	return path_is_within(path, "tmp") || path_is_within(path, "run");
}

bool homefs_is_successor(const char *path, const struct wire_hattr *known,
			 const struct wire_hattr *found)
{
	if (!S_ISREG(found->mode) || found->uid != known->uid)
		return false;
	if (homefs_is_volatile(path))
		return found->size >= known->size && found->mtime >= known->mtime;
	return found->size == known->size && found->mtime == known->mtime;
}

static bool ends_with(const char *path, const char *suffix)
{
	size_t len = strlen(path), n = strlen(suffix);

	return len > n && !strcmp(path + len - n, suffix);
}

bool sqlite_is_index(const char *path)
{
	return ends_with(path, "-shm");
}

bool sqlite_is_side_file(const char *path)
{
	return sqlite_is_index(path) || ends_with(path, "-wal") || ends_with(path, "-journal");
}

bool sqlite_is_lock(const char *path, uint64_t start, uint64_t len)
{
	uint64_t first = SQLITE_PENDING_BYTE, end = SQLITE_SHARED_FIRST + SQLITE_SHARED_SIZE;

	if (sqlite_is_index(path) && start < first) {
		first = SQLITE_INDEX_FIRST;
		end = SQLITE_INDEX_USERS + 1;
	}
	return len && start >= first && start < end && len <= end - start;
}

bool lmdb_is_lock_file(const char *path)
{
	return ends_with(path, "/" LMDB_LOCK_NAME) || ends_with(path, LMDB_LOCK_SUFFIX);
}

void lmdb_unmask(int fd)
{
	char path[PATH_MAX];

	if (text_file_read_link(FD_PATH(fd), path, sizeof(path)) && lmdb_is_lock_file(path) &&
	    private_has(fd, 0, &(uint32_t){ LMDB_MASKED_MAGIC }, sizeof(uint32_t)))
		file_write_all(fd, &(uint32_t){ LMDB_MAGIC }, sizeof(uint32_t), 0);
}
