/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The list has the holder's pid and start time, and a record for each lock, grouped by open file.
 */
#include "migrate/files/kept_locks.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <mntent.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/log.h"
#include "common/mounts.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/lock_depot.h"
#include "migrate/files/private.h"
#include "migrate/files/tmp_files.h"
#include "wire/message.h"

#define LIST "locks"
#define UNFINISHED LIST ".new"
#define LOCK_DIR "run/lock"

/* clang-format off */
#define RECORD_FIELDS(F) \
	F(u64, job) F(u32, uid) F(u32, fd) F(u32, access) F(u8, is_flock) \
	F(str, path) F(u64, ino) F(u64, btime) F(u64, size) F(u32, owner) F(u32, group) F(u32, mode) \
	F(u8, is_exclusive) F(u64, start) F(u64, len)
#define DECLARE(type, name) wire_##type name;
#define PUT(type, name) wire_put_##type(w, &rec->name);
#define GET(type, name) r = r ? r : wire_get_##type(rd, &rec->name);
/* clang-format on */

/* `path` lacks its first slash. */
struct record {
	RECORD_FIELDS(DECLARE)
};

static void record_put(const struct record *rec, struct wire_writer *w)
{
	RECORD_FIELDS(PUT)
}

static int record_get(struct wire_reader *rd, struct record *rec)
{
	int r = 0;

	RECORD_FIELDS(GET)
	return r;
}

/* Sets the fields about the file. False: it has no name. */
static bool describe(int fd, char path[PATH_MAX], struct record *rec)
{
	struct statx st;

	if (statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &st) || !st.stx_nlink ||
	    !text_file_read_link(FD_PATH(fd), path, PATH_MAX))
		return false;
	rec->path = path + 1;
	rec->ino = st.stx_ino;
	rec->btime =
		st.stx_mask & STATX_BTIME ?
			nsec_of((struct timespec){ st.stx_btime.tv_sec, st.stx_btime.tv_nsec }) :
			0;
	rec->size = st.stx_size;
	rec->owner = st.stx_uid;
	rec->group = st.stx_gid;
	rec->mode = st.stx_mode & ACCESSPERMS;
	return true;
}

/* The boot empties that directory, but such a file is easily made again. */
static bool is_mere_lock_file(const struct record *rec)
{
	char dir[PATH_MAX];

	return !rec->size && rec->owner == rec->uid && private_parent(rec->path, dir) &&
	       !strcmp(dir, LOCK_DIR);
}

/* Other filesystems are emptied by a reboot, or need the network first. */
static bool is_on_disk(int fd)
{
	enum { ZFS_MAGIC = 0x2fc12fc1 };
	static const uint32_t types[] = { EXT4_SUPER_MAGIC,	 XFS_SUPER_MAGIC,
					  BTRFS_SUPER_MAGIC,	 F2FS_SUPER_MAGIC,
					  OVERLAYFS_SUPER_MAGIC, ZFS_MAGIC };
	struct statfs fs;

	if (fstatfs(fd, &fs))
		return false;
	for (size_t i = 0; i < ARRAY_LEN(types); i++)
		if ((uint32_t)fs.f_type == types[i])
			return true;
	return false;
}

/* As in systemd.mount(5): local-fs.target waits for it, and cfs-away.service for that. */
static bool is_awaited_by_boot(const char *dir)
{
	static const char *const late[] = { "noauto",
					    "nofail",
					    "_netdev",
					    "x-systemd.automount",
					    "x-systemd.wanted-by",
					    "x-systemd.required-by" };
	FILE *fstab = setmntent("/etc/fstab", "re");
	char line[2 * PATH_MAX];
	bool is_awaited = false;
	struct mntent e;

	while (fstab && getmntent_r(fstab, &e, line, sizeof(line))) {
		if (strcmp(e.mnt_dir, dir) != 0 && strcmp(e.mnt_dir, PATH_JOIN(dir, "")) != 0)
			continue;
		is_awaited = true;
		for (size_t i = 0; i < ARRAY_LEN(late); i++)
			is_awaited &= !hasmntopt(&e, late[i]);
	}
	if (fstab)
		endmntent(fstab);
	return is_awaited;
}

/* ZFS has a service of its own before local-fs.target. */
static bool is_mounted_early(const struct mounts_entry *e)
{
	return !strcmp(e->dir, "/") || !strcmp(e->dir, "/tmp") || !strcmp(e->type, "zfs") ||
	       is_awaited_by_boot(e->dir);
}

static bool is_there_early(const char *path)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	if (mounts_read(&m, 0))
		return false;
	for (const struct mounts_entry *e = m.v; e < m.v + m.nr; e++)
		if (path_is_within(path, e->dir) && !is_mounted_early(e))
			return false;
	return true;
}

bool kept_locks_are_possible(int fd, uint32_t uid)
{
	struct record rec = { .uid = uid };
	char path[PATH_MAX];

	if (!describe(fd, path, &rec))
		return false;
	if (path_is_within(rec.path, "run"))
		return is_mere_lock_file(&rec);
	if (!is_there_early(path))
		return false;
	if (path_is_within(rec.path, "tmp"))
		return rec.owner == uid && !tmp_files_is_of_system(rec.path, uid);
	return is_on_disk(fd);
}

/* ---- the list ---- */

struct listing {
	struct wire_writer w;
	struct record rec;
	int nr;
};

static int list_lock(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	struct listing *l = ctx;

	(void)fd;
	if (lock->is_flock != l->rec.is_flock)
		return 0;
	l->rec.is_exclusive = lock->is_exclusive;
	l->rec.start = lock->start;
	l->rec.len = lock->len;
	record_put(&l->rec, &l->w);
	l->nr++;
	return 0;
}

static void list_file(void *ctx, uint64_t job, const struct locked_file *file, uint32_t uid)
{
	struct listing *l = ctx;
	char path[PATH_MAX];

	l->rec = (struct record){ job, uid, (uint32_t)file->fd,
				  (uint32_t)fcntl(file->fd, F_GETFL) & (O_ACCMODE | O_APPEND),
				  .is_flock = file->is_flock };
	if (describe(file->fd, path, &l->rec))
		held_locks(&(struct held){ .pid = getpid(), .fd = file->fd }, list_lock, l);
}

static int write_list(int store, const struct wire_writer *w, bool syncs)
{
	_cleanup_close_ int fd = openat(store, UNFINISHED, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
					0600);
	int r = fd < 0 ? -errno : w->err ? w->err : file_write_all(fd, w->buf, w->len, 0);

	if (!r && ((syncs && fsync(fd)) || renameat(store, UNFINISHED, store, LIST) ||
		   (syncs && fsync(store))))
		r = -errno;
	return r;
}

int kept_locks_list(int store, bool syncs)
{
	struct listing l = { 0 };
	struct tree_proc self;
	int r = tree_proc_read(getpid(), &self);

	if (r)
		return r;
	wire_put_u32(&l.w, &(uint32_t){ (uint32_t)self.pid });
	wire_put_u64(&l.w, &self.start);
	lock_depot_each_of_jobs(list_file, &l);
	r = l.nr ? write_list(store, &l.w, syncs) : 0;
	wire_writer_release(&l.w);
	return r ? r : l.nr;
}

void kept_locks_remove_list(int store)
{
	unlinkat(store, LIST, 0);
}

/* Returns the holder, or 0 if that has ended. The caller frees *RET_BYTES. */
static pid_t read_list(int store, char **ret_bytes, struct wire_reader *ret_records)
{
	_cleanup_close_ int fd = openat(store, LIST, O_RDONLY | O_CLOEXEC);
	const ssize_t len = fd < 0 ? -1 : private_load(fd, ret_bytes);
	struct tree_proc holder;
	uint64_t start;
	uint32_t pid;

	if (len < 0)
		return 0;
	*ret_records = (struct wire_reader){ (uint8_t *)*ret_bytes, (uint8_t *)*ret_bytes + len };
	if (wire_get_u32(ret_records, &pid) || wire_get_u64(ret_records, &start) ||
	    tree_proc_read((pid_t)pid, &holder) || holder.start != start)
		return 0;
	return holder.pid;
}

/* cfs-migrated is a holder only while it exits. */
static void end_holder(pid_t holder)
{
	if (holder && holder != getpid() && tree_runs(holder, "cfs-home"))
		kill(holder, SIGKILL);
}

void kept_locks_end_holder(int store)
{
	_cleanup_free_ char *bytes = NULL;

	end_holder(read_list(store, &bytes, &(struct wire_reader){ 0 }));
}

/* ---- taking the locks ---- */

static void make_lock_file(int root, const struct record *rec)
{
	_cleanup_close_ int dir = private_open_beneath(root, LOCK_DIR, O_PATH, 0), fd = -1;

	fd = openat(dir, rec->path + sizeof(LOCK_DIR), O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0);
	if (fd >= 0 && !fchown(fd, rec->owner, rec->group))
		fchmod(fd, rec->mode);
}

/* The job gets this open file, so root opens only the same file again, or one of the job's user. */
static int open_again(const struct record *rec)
{
	_cleanup_close_ int root = private_root(getpid()), at = -1;
	struct record found = { 0 };
	char path[PATH_MAX];

	if (is_mere_lock_file(rec))
		make_lock_file(root, rec);
	at = private_open_beneath(root, rec->path, O_PATH, 0);
	if (at < 0)
		return at;
	if (!describe(at, path, &found) || found.owner != rec->owner ||
	    (found.owner != rec->uid && (found.ino != rec->ino || found.btime != rec->btime)))
		return -ESTALE;
	return private_reopen(at, (int)rec->access);
}

/* Returns the descriptor, which belongs to the depot, or -errno. */
static int keep_file(pid_t holder, const struct record *rec)
{
	_cleanup_close_ int fd =
		holder ? held_dup(&(struct held){ .pid = holder, .fd = (int)rec->fd }) : -1;
	struct stat st;
	int r;

	if (fd >= 0 && (fstat(fd, &st) || st.st_ino != rec->ino))
		close(TAKE_FD(fd));
	if (fd < 0)
		fd = open_again(rec);
	r = fd < 0 ? fd :
		     lock_depot_keep(rec->job,
				     &(struct locked_file){ fd, .is_flock = rec->is_flock },
				     rec->uid);
	return r ? r : TAKE_FD(fd);
}

/* The holder's open file has the lock already, and stays as it is. */
static int lock(int fd, const struct record *rec)
{
	const struct flock range = { .l_type = rec->is_exclusive ? F_WRLCK : F_RDLCK,
				     .l_start = (off_t)rec->start,
				     .l_len = (off_t)rec->len };
	const int how = (rec->is_exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB;

	return (rec->is_flock ? flock(fd, how) : fcntl(fd, F_OFD_SETLK, &range)) ? -errno : 0;
}

void kept_locks_take(int store)
{
	_cleanup_free_ char *bytes = NULL;
	struct wire_reader rd = { 0 };
	const pid_t holder = read_list(store, &bytes, &rd);
	uint32_t last = UINT32_MAX;
	struct record rec;
	int fd = -1;

	while (rd.p < rd.end && !record_get(&rd, &rec)) {
		int r;

		if (rec.fd != last)
			fd = keep_file(holder, &rec);
		last = rec.fd;
		r = fd < 0 ? fd : lock(fd, &rec);
		if (r)
			log_warn("home", "cannot keep the lock on /%s for a job that is away: %s",
				 ESCAPED_PATH(rec.path),
				 r == -EAGAIN ? "another process has taken it" : strerror(-r));
	}
	end_holder(holder);
}
