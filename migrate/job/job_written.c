/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/file_report.h"
#include "migrate/job/job_written.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"
#include "common/mounts.h"
#include "common/text_file.h"
#include "migrate/files/cache_paths.h"

#define GROUPS_LIMIT "/proc/sys/fs/fanotify/max_user_groups"

enum { REPORTS_MAX = 64 << 20, READS_PER_UPDATE = 128, GROUPS_MAX = 8192 };

/* ---- the list ---- */

/* Asks no filesystem, because cfs-job must not wait. */
static bool exists(int fd, struct statx *ret_st)
{
	return !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO | STATX_NLINK,
		      ret_st) &&
	       ret_st->stx_nlink;
}

static void forget_removed(struct job_written *w)
{
	struct statx st;

	for (size_t i = w->nr_files; i-- > 0;) {
		if (exists(w->files[i].fd, &st))
			continue;
		close(w->files[i].fd);
		w->files[i] = w->files[--w->nr_files];
	}
}

static void add(struct job_written *w, int dir, const char *name, int flags)
{
	_cleanup_close_ int fd = w->reports ? -1 : openat(dir, name, O_PATH | O_CLOEXEC | flags);
	char path[PATH_MAX];
	struct statx st;
	dev_t dev;

	if (fd < 0 || !exists(fd, &st))
		return;
	/* CRIU mounts on directories that it makes, and a detached mount would exist for ever. */
	if (dir != AT_FDCWD && st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
		return;
	dev = makedev(st.stx_dev_major, st.stx_dev_minor);
	for (size_t i = 0; i < w->nr_files; i++)
		if (w->files[i].dev == dev && w->files[i].ino == st.stx_ino)
			return;
	text_file_read_link(FD_PATH(fd), path, sizeof(path));
	if (path_is_within(path, w->ignored) || path_is_cache(path))
		return;
	if (w->nr_files == WRITTEN_FILES_MAX)
		forget_removed(w);
	if (w->nr_files == WRITTEN_FILES_MAX)
		w->error = -EOVERFLOW;
	else
		w->files[w->nr_files++] = (struct written_file){ TAKE_FD(fd), dev, st.stx_ino };
}

void job_written_add(struct job_written *w, const char *paths, size_t len)
{
	for (const char *p = paths; len && !paths[len - 1] && p < paths + len; p += strlen(p) + 1)
		add(w, AT_FDCWD, p, O_NOFOLLOW);
}

ssize_t job_written_list(struct job_written *w, char *ret_paths, size_t size)
{
	size_t len = 0;

	job_written_update(w);
	forget_removed(w);
	for (size_t i = 0; i < w->nr_files && len + PATH_MAX <= size; i++)
		len += text_file_read_link(FD_PATH(w->files[i].fd), ret_paths + len, PATH_MAX) + 1;
	return len ? (ssize_t)len : w->error;
}

/* ---- reports ---- */

static void report(struct job_written *w, struct file_report r)
{
	if (!w->reports || w->has_lost_reports)
		return;
	if (w->reports->len > REPORTS_MAX)
		r = (struct file_report){ REPORT_FAILED, EOVERFLOW, "" };
	w->has_lost_reports = r.flags == REPORT_FAILED;
	file_report_put(w->reports, r);
}

/* The event is about NAME in the directory FD, or without a name about FD. */
static void report_event(struct job_written *w, uint32_t source, uint64_t mask, int fd,
			 const char *name)
{
	const uint32_t flags = source | (mask & FAN_CLOSE_NOWRITE ? REPORT_READ : 0) |
			       (mask & FAN_CLOSE_WRITE ? REPORT_WRITTEN : 0) |
			       (mask & FAN_OPEN ? REPORT_OPENED : 0) |
			       (mask & FAN_MODIFY ? REPORT_APPENDS : 0) |
			       (mask & FAN_CREATE ? REPORT_CREATED : 0) |
			       (mask & FAN_MOVED_TO ? REPORT_RENAMED : 0) |
			       (mask & (FAN_DELETE | FAN_MOVED_FROM) ? REPORT_REMOVED : 0);
	char path[PATH_MAX + NAME_MAX + 2];
	struct statx st;
	size_t len;

	if (!w->reports || !exists(fd, &st))
		return;
	len = text_file_read_link(FD_PATH(fd), path, PATH_MAX);
	if (name)
		len += (size_t)snprintf(path + len, NAME_MAX + 2, "%s%s", len > 1 ? "/" : "", name);
	if (!len || len >= PATH_MAX - 1)
		report(w, (struct file_report){ REPORT_FAILED, ENAMETOOLONG, "" });
	else if (!path_is_within(path, w->ignored))
		report(w, (struct file_report){ flags, name ? 0 : st.stx_ino, path });
}

/* ---- events ---- */

/* A bind mount, such as a private /tmp, also opens handles from outside its own directory. */
static bool is_below_mount(int dir, const char *mount)
{
	char path[PATH_MAX];

	return text_file_read_link(FD_PATH(dir), path, sizeof(path)) && path_is_within(path, mount);
}

static void add_name(struct job_written *w, uint64_t mask, struct fanotify_event_info_fid *info)
{
	struct file_handle *handle = (struct file_handle *)info->handle;
	const char *name = (const char *)handle->f_handle + handle->handle_bytes;

	for (size_t i = 0; i < w->nr_filesystems; i++) {
		_cleanup_close_ int mount = -1, dir = -1;

		if (memcmp(w->filesystems[i].fsid, &info->fsid, sizeof(info->fsid)) != 0)
			continue;
		mount = open(w->filesystems[i].dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		dir = open_by_handle_at(mount, handle, O_PATH | O_CLOEXEC);
		if (!is_below_mount(dir, w->filesystems[i].dir))
			continue;
		report_event(w, 0, mask, dir, name);
		if (mask & (FAN_CREATE | FAN_MOVED_TO))
			add(w, dir, name, O_NOFOLLOW);
		return;
	}
}

static void allow(const struct job_written *w, int event)
{
	const struct fanotify_response answer = { event, FAN_ALLOW };

	(void)!write(w->contents, &answer, sizeof(answer));
	close(event);
}

static void hold_open(struct job_written *w, const struct fanotify_event_metadata *e)
{
	if (e->pid <= 1 || w->has_lost_reports || w->nr_opens == WRITTEN_OPENS_MAX) {
		allow(w, e->fd);
		return;
	}
	w->opens[w->nr_opens++] = e->fd;
	file_report_put(w->reports, (struct file_report){ REPORT_OUTPUT_OPENED, 0, "" });
}

void job_written_allow_open(struct job_written *w)
{
	if (!w->nr_opens)
		return;
	allow(w, w->opens[0]);
	memmove(w->opens, w->opens + 1, --w->nr_opens * sizeof(*w->opens));
}

static void report_srun(struct job_written *w, const struct fanotify_event_metadata *e)
{
	const pid_t group = getpgid(e->pid);
	char path[PATH_MAX];

	if (text_file_read_link(FD_PATH(e->fd), path, sizeof(path)) &&
	    !strcmp(basename(path), "srun"))
		report(w, (struct file_report){ REPORT_SRUN_STARTED,
						(uint64_t)(group > 0 ? group : e->pid), "" });
}

/* Other programs use other mounts, so only a mark on the inode reports them. */
static void watch_other_writers(const struct job_written *w, int fd)
{
	struct statx st;

	if (exists(fd, &st) && makedev(st.stx_dev_major, st.stx_dev_minor) != w->cluster_dev)
		fanotify_mark(w->contents, FAN_MARK_ADD | FAN_MARK_EVICTABLE, FAN_CLOSE_WRITE, fd,
			      NULL);
}

/* The pid is that of our namespace, also of a process that has ended, and 0 for all others. */
static void take_event(struct job_written *w, int group, char *event)
{
	struct fanotify_event_metadata e;

	memcpy(&e, event, sizeof(e)); /* Events with names are aligned to only four bytes. */
	if (e.mask & FAN_OPEN_PERM) {
		hold_open(w, &e);
		return;
	}
	if (e.pid > 1 && e.fd >= 0 && e.mask & FAN_OPEN_EXEC)
		report_srun(w, &e);
	if (e.pid > 1 && e.fd >= 0 && e.mask & FAN_CLOSE)
		report_event(w, 0, e.mask, e.fd, NULL);
	if (w->reports && e.pid > 1 && e.mask & FAN_CLOSE_WRITE)
		watch_other_writers(w, e.fd);
	if (!e.pid && e.mask & FAN_CLOSE_WRITE)
		report_event(w, REPORT_FOREIGN, 0, e.fd, NULL);
	if (e.mask & FAN_Q_OVERFLOW && group == w->contents)
		w->error = -EOVERFLOW;
	else if (e.pid > 1 && e.mask & FAN_CLOSE_WRITE)
		add(w, AT_FDCWD, FD_PATH(e.fd), 0);
	else if (e.pid > 1 && e.event_len > e.metadata_len)
		add_name(w, e.mask, (struct fanotify_event_info_fid *)(event + e.metadata_len));
	if (e.fd >= 0)
		close(e.fd);
}

/* Bounded, because the events of other processes may never end. */
static void read_events(struct job_written *w, int group, int nr_reads)
{
	uint32_t events[1024];
	ssize_t len;

	for (int n = 0; group >= 0 && n < nr_reads; n++) {
		len = read(group, events, sizeof(events));
		if (len < 0 && errno == EAGAIN)
			return;
		for (ssize_t at = 0; at < len; at += events[at / 4])
			take_event(w, group, (char *)events + at);
	}
}

static void take_cluster_name(void *w, const struct name_report *r, int fd)
{
	report_event(w, *r->name ? REPORT_BY_MOUNT : 0, r->event, fd, *r->name ? r->name : NULL);
}

static void read_cluster_names(struct job_written *w, bool is_urgent)
{
	const int r = job_names_read(&w->cluster, is_urgent, take_cluster_name, w);

	if (r)
		report(w, (struct file_report){ REPORT_FAILED, (uint64_t)-r, "" });
}

void job_written_update(struct job_written *w)
{
	read_events(w, w->contents, READS_PER_UPDATE);
	read_events(w, w->names, READS_PER_UPDATE);
	read_cluster_names(w, false);
}

/* Each read takes at least one event. */
static void drain_group(struct job_written *w, int group)
{
	int bytes = 0;

	ioctl(group, FIONREAD, &bytes);
	read_events(w, group, bytes / (int)FAN_EVENT_METADATA_LEN);
}

void job_written_drain(struct job_written *w)
{
	drain_group(w, w->contents);
	drain_group(w, w->names);
	read_cluster_names(w, true);
}

/* ---- marks ---- */

static bool is_watched(const struct job_written *w, const struct mounts_entry *e)
{
	static const char others[] =
		"autofs,binfmt_misc,bpf,cgroup,cgroup2,configfs,debugfs,devpts,devtmpfs,efivarfs,"
		"fusectl,mqueue,nsfs,proc,pstore,securityfs,selinuxfs,sysfs,tracefs";

	if (!mounts_has_option(e->flags, "rw") || mounts_has_option(others, e->type) ||
	    (!w->reports && mounts_is_files(e->type, e->source)) ||
	    mounts_is_proc(e->type, e->source))
		return false;
	/* A user's FUSE daemon could keep us waiting. */
	return strncmp(e->type, "fuse", 4) != 0 || mounts_has_option(e->options, "user_id=0");
}

/* The kernel reports new names only for a whole filesystem, and not for every type. */
static void watch_names(struct job_written *w, const struct mounts_entry *e)
{
	struct written_filesystem *fs = &w->filesystems[w->nr_filesystems];
	const uint64_t removals = w->reports ? FAN_DELETE | FAN_MOVED_FROM : 0;
	struct statfs st;

	if (w->nr_filesystems == WRITTEN_FILESYSTEMS_MAX || !strncmp(e->type, "fuse", 4) ||
	    fanotify_mark(w->names, FAN_MARK_ADD | FAN_MARK_FILESYSTEM | FAN_MARK_ONLYDIR,
			  FAN_CREATE | FAN_MOVED_TO | FAN_ONDIR | removals, AT_FDCWD, e->dir) ||
	    statfs(e->dir, &st)) {
		report(w, (struct file_report){ REPORT_UNWATCHED, 0, e->dir });
		return;
	}
	memcpy(fs->fsid, &st.f_fsid, sizeof(fs->fsid));
	for (const struct written_filesystem *known = w->filesystems; known < fs; known++)
		if (!memcmp(known->fsid, fs->fsid, sizeof(fs->fsid)) &&
		    (!w->reports || !strcmp(known->dir, e->dir)))
			return;
	fs->root_len = strlen(e->root);
	fs->dir = strdup(e->dir);
	w->nr_filesystems += fs->dir != NULL;
}

/* A bind mount, such as /scratch, names a file better than the whole disk that contains it. */
static int innermost_first(const void *a, const void *b)
{
	const struct written_filesystem *x = a, *y = b;

	return (int)y->root_len - (int)x->root_len;
}

/* A later mount on a directory above it hides a mount, as the job's own /proc does. */
static bool is_hidden(const struct mounts *all, const struct mounts_entry *e)
{
	struct statx st;

	return mounts_at(all, e->dir) != e ||
	       (!statx(AT_FDCWD, e->dir, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_MNT_ID, &st) &&
		st.stx_mask & STATX_MNT_ID && st.stx_mnt_id != (uint64_t)e->id);
}

static int watch_mounts(struct job_written *w)
{
	_cleanup_mounts_ struct mounts all = { 0 };
	int r = mounts_read(&all, 0);

	for (const struct mounts_entry *e = all.v; !r && e < all.v + all.nr; e++) {
		if (!is_watched(w, e) || is_hidden(&all, e))
			continue;
		/* Other errors mean that the job cannot reach the mount either. */
		if (!fanotify_mark(w->contents, FAN_MARK_ADD | FAN_MARK_MOUNT,
				   w->reports ? FAN_CLOSE | FAN_OPEN_EXEC : FAN_CLOSE_WRITE,
				   AT_FDCWD, e->dir))
			watch_names(w, e);
		else if (errno == ENOSPC || errno == ENOMEM)
			r = -errno;
		if (!r && w->reports && mounts_is_files(e->type, e->source)) {
			w->cluster_dev = e->dev;
			r = job_names_watch(&w->cluster, e->dir);
		}
	}
	qsort(w->filesystems, w->nr_filesystems, sizeof(*w->filesystems), innermost_first);
	return r;
}

/* The kernel's default allows only 64 watched jobs on a node. */
static bool allow_more_groups(void)
{
	const uint64_t limit = text_file_number(GROUPS_LIMIT, "", 10);
	char text[24];

	snprintf(text, sizeof(text), "%u", 2 * (unsigned)limit);
	return limit && limit < GROUPS_MAX && !text_file_write(GROUPS_LIMIT, text);
}

static int open_group(int *group, unsigned flags)
{
	while (*group < 0) {
		*group = fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK | flags,
				       O_RDONLY | O_NONBLOCK | O_CLOEXEC);
		if (*group < 0 && errno != EMFILE)
			return -errno;
		if (*group < 0 && !allow_more_groups())
			return -EMFILE;
	}
	return 0;
}

static int open_contents(struct job_written *w)
{
	const unsigned flags = FAN_CLASS_CONTENT | FAN_UNLIMITED_QUEUE | FAN_UNLIMITED_MARKS;

	return open_group(&w->contents, w->reports ? flags : 0);
}

/* A user could otherwise make other users' opens of any file depend on this process. */
void job_written_hold_opens(struct job_written *w, int fd)
{
	const int flags = fcntl(fd, F_GETFL);
	struct statx st;

	if (flags >= 0 && (flags & O_ACCMODE) != O_RDONLY &&
	    !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &st) &&
	    S_ISREG(st.stx_mode) && !open_contents(w))
		fanotify_mark(w->contents, FAN_MARK_ADD, FAN_OPEN_PERM, fd, NULL);
}

void job_written_watch(struct job_written *w, const char *ignored)
{
	const unsigned queue = w->reports ? FAN_UNLIMITED_QUEUE : 0;
	int r = open_contents(w) ?: open_group(&w->names, queue | FAN_REPORT_DFID_NAME);

	snprintf(w->ignored, sizeof(w->ignored), "%s", ignored);
	r = r ?: watch_mounts(w);
	w->error = w->error ?: r;
	if (r)
		report(w, (struct file_report){ REPORT_FAILED, (uint64_t)-r, "" });
}

void job_written_release(struct job_written *w)
{
	while (w->nr_opens)
		job_written_allow_open(w);
	cleanup_close_p(&w->contents);
	cleanup_close_p(&w->names);
	job_names_release(&w->cluster);
	for (size_t i = 0; i < w->nr_files; i++)
		close(w->files[i].fd);
	for (size_t i = 0; i < w->nr_filesystems; i++)
		free(w->filesystems[i].dir);
	*w = JOB_WRITTEN_NONE;
}
