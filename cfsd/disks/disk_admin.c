/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/disk_admin.h"

#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "cfsd/disk/disk_probe.h"
#include "cfsd/disks/disks_internal.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_file.h"

#define NO_THREAD "cfsd cannot start a thread for it: raise its limits, and restart it"
#define NO_DISK "it is not a disk of this node: see cfs disk list"
#define UNSAVED "the state directory cannot be written: check its disk, and free space on it"

static int start_threads(struct disks *ds)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < DISKS_MAX; i++)
		if (*ds->table.disks[i].dir)
			r = disk_watcher_start(ds, i);
	return r ?: disk_mover_start(ds);
}

int disk_admin_start(struct disks *ds)
{
	LOCK_SCOPE(&ds->lock);
	const int r = hang_watch_start(&ds->state_watch, ds->table.disks[DISK_OF_STATE].dir);

	return !r && ds->is_managed ? start_threads(ds) : r;
}

/* "" gives a free slot. */
static uint32_t find_by_dir(struct disks *ds, const char *dir)
{
	char state_dir[PATH_MAX];
	LOCK_SCOPE(&ds->lock);

	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (!strcmp(ds->table.disks[i].dir, dir))
			return i;
	return realpath(ds->table.disks[DISK_OF_STATE].dir, state_dir) && !strcmp(state_dir, dir) ?
		       DISK_OF_STATE :
		       DISK_NONE;
}

static uint32_t find_by_label(struct disks *ds, uint64_t label)
{
	LOCK_SCOPE(&ds->lock);

	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (ds->table.disks[i].label == label)
			return i;
	return DISK_NONE;
}

/* False: the slot is free, or the disk has failed. */
static bool get_working(struct disks *ds, uint32_t disk, struct disk_entry *ret_entry)
{
	LOCK_SCOPE(&ds->lock);

	*ret_entry = ds->table.disks[disk];
	return *ret_entry->dir && !ds->health[disk].error;
}

/* ---- adding ---- */

static const char *check_filesystem(const char *dir)
{
	struct statfs st;

	if (statfs(dir, &st) < 0)
		return strerror(errno);
	switch ((uint32_t)st.f_type) {
	case TMPFS_MAGIC:
	case RAMFS_MAGIC:
		return "it is in memory, so it would lose synced data: use a disk";
	case FUSE_SUPER_MAGIC:
	case NFS_SUPER_MAGIC:
	case CEPH_SUPER_MAGIC:
	case SMB2_SUPER_MAGIC:
		return "it is on FUSE or a network filesystem: use a local one, such as ext4 or "
		       "XFS";
	default:
		return NULL;
	}
}

/* cfsd opens and deletes files there by their paths, as root. */
static const char *check_owners(const char *dir)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s", dir);
	for (bool is_above = false; *path; is_above = true) {
		if (stat(path, &st) < 0)
			return strerror(errno);
		if ((st.st_uid && st.st_uid != geteuid()) ||
		    (st.st_mode & (S_IWGRP | S_IWOTH) && !(is_above && st.st_mode & S_ISVTX)))
			return "other users can write to it or to a directory above it: use chown "
			       "and chmod so that only root can";
		*strrchr(path, '/') = '\0';
	}
	return NULL;
}

static const char *check_device(struct disks *ds, const char *dir)
{
	struct stat st, other;
	struct disk_entry e;

	if (stat(dir, &st) < 0)
		return strerror(errno);
	if (!S_ISDIR(st.st_mode))
		return "it is not a directory: mount the disk, and name its mount point";
	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (get_working(ds, i, &e) && !stat(e.dir, &other) && other.st_dev == st.st_dev)
			return "it is on a filesystem that this node uses already: mount the new "
			       "disk there first";
	return NULL;
}

/* It accepts what an interrupted addition or removal has left. */
static const char *check_empty(const char *dir)
{
	_cleanup_dir_ DIR *entries = file_open_dir(dir);

	if (!entries)
		return strerror(errno);
	DIR_FOREACH(entries, e) {
		if (!strcmp(e->d_name, "lost+found") || !strcmp(e->d_name, DISK_LABEL_FILE))
			continue;
		if (access(PATH_JOIN(dir, DISK_LABEL_FILE), F_OK) < 0)
			return "it is not empty: name an empty directory on that disk";
		if (!strcmp(e->d_name, DISK_PROBE_FILE) || !strcmp(e->d_name, DISK_CLASS_FILE))
			continue;
		if (strcmp(e->d_name, "fs") != 0 || rmdir(PATH_JOIN(dir, "fs")) < 0)
			return "it has replicas from an earlier use: save them with cfs export, or "
			       "empty it";
	}
	return NULL;
}

static const char *enter(struct disks *ds, uint32_t disk, const struct disk_entry *entry)
{
	const struct disk_kind kind = disk_class_find(entry->dir);
	struct statvfs space;
	int r;

	if (statvfs(entry->dir, &space) < 0)
		return strerror(errno);
	/* Another kernel could report another class, and replicas would then move. */
	r = kind.is_guessed ? 0 : disk_class_store(entry->dir, kind.disk_class);
	if (r < 0)
		return strerror(-r);
	LOCK_SCOPE(&ds->lock);

	if (ds->table.disks[disk].is_retired && !ds->health[disk].watcher)
		return "its removal is just ending: try again";
	ds->move.is_cancelled |= ds->move.from == disk && ds->table.disks[disk].is_retired;
	if (disks_set_entry(ds, disk, entry) < 0)
		return UNSAVED;
	ds->health[disk].space = space;
	ds->health[disk].kind = kind;
	disks_forget_failed_moves(ds);
	r = atomic_exchange(&ds->is_managed, true) ? disk_watcher_start(ds, disk) :
						     start_threads(ds);
	log_info("disk", "the disk %s takes replicas", entry->dir);
	return r < 0 ? NO_THREAD : NULL;
}

/* The failed disk that had this path is expected where the found one was. */
static const char *swap_paths(struct disks *ds, uint32_t found, uint32_t other)
{
	LOCK_SCOPE(&ds->lock);
	struct disk_entry *disks = ds->table.disks;
	const struct disk_entry former = disks[found];
	struct disk_entry entry = disks[other];

	memcpy(disks[found].dir, entry.dir, DISK_DIR_MAX);
	memcpy(entry.dir, former.dir, DISK_DIR_MAX);
	if (disks_set_entry(ds, other, &entry) < 0) {
		disks[found] = former;
		return UNSAVED;
	}
	return disk_watcher_start(ds, other) < 0 ? NO_THREAD : NULL;
}

static const char *add_new(struct disks *ds, struct disk_entry *entry)
{
	const uint32_t disk = find_by_dir(ds, "");
	const char *refusal = check_empty(entry->dir);
	int r;

	if (refusal)
		return refusal;
	if (disk == DISK_NONE)
		return "a node has at most 64 disks: remove one first";
	if (getrandom(&entry->label, sizeof(entry->label), 0) < 0)
		return strerror(errno);
	entry->label |= 1;
	r = disk_label_write(entry);
	if (!r)
		r = mkdir(PATH_JOIN(entry->dir, "fs"), 0700) < 0 ? -errno :
								   file_sync_dir(entry->dir);
	return r < 0 ? strerror(-r) : enter(ds, disk, entry);
}

const char *disk_admin_add(struct disks *ds, const char *dir)
{
	struct disk_entry entry = { 0 }, known;
	uint32_t by_dir, by_label = DISK_NONE;
	char path[PATH_MAX];
	const char *refusal;

	if (!realpath(dir, path))
		return errno == ENOENT ? "it does not exist: mount the disk there first" :
					 strerror(errno);
	if (strlen(path) >= DISK_DIR_MAX || strcmp(path, ESCAPED_PATH(path)) != 0)
		return "its path is too long or not printable: mount the disk elsewhere";
	memcpy(entry.dir, path, strlen(path) + 1);
	by_dir = find_by_dir(ds, path);
	if (by_dir == DISK_OF_STATE)
		return ds->is_managed ? enter(ds, by_dir, &entry) : NULL;
	if (!disk_label_read(path, &entry.label))
		by_label = find_by_label(ds, entry.label);
	if (by_dir != DISK_NONE && by_dir == by_label)
		return enter(ds, by_dir, &entry);
	if (by_dir != DISK_NONE && by_label == DISK_NONE)
		return "a missing disk has this path: mount that one again, or run cfs disk remove "
		       "if it is lost";
	refusal = check_device(ds, path) ?: check_filesystem(path) ?: check_owners(path);
	if (refusal)
		return refusal;
	if (by_label == DISK_NONE)
		return add_new(ds, &entry);
	if (get_working(ds, by_label, &known))
		return "it is a copy of a disk that this node uses: empty it";
	refusal = by_dir == DISK_NONE ? NULL : swap_paths(ds, by_label, by_dir);
	return refusal ?: enter(ds, by_label, &entry);
}

/* ---- changing and removing ---- */

/* A dead disk has its name in the table, and no real path. */
static uint32_t find_named(struct disks *ds, const char *dir)
{
	const uint32_t disk = find_by_dir(ds, dir);
	char path[PATH_MAX];

	return disk == DISK_NONE && realpath(dir, path) ? find_by_dir(ds, path) : disk;
}

const char *disk_admin_find(struct disks *ds, char dir[PATH_MAX])
{
	const uint32_t disk = find_named(ds, dir);
	LOCK_SCOPE(&ds->lock);

	if (disk == DISK_NONE)
		return NO_DISK;
	snprintf(dir, PATH_MAX, "%s", ds->table.disks[disk].dir);
	return NULL;
}

const char *disk_admin_set_class(struct disks *ds, enum disk_class disk_class, char dir[PATH_MAX])
{
	const uint32_t disk = find_named(ds, dir);
	struct disk_entry entry;
	int r;

	if (disk == DISK_NONE)
		return NO_DISK;
	if (!get_working(ds, disk, &entry))
		return "it has failed: bring it back first";
	r = disk_label_check(&entry) ?: disk_class_store(entry.dir, disk_class);
	if (r < 0)
		return disk_error_text(r);
	LOCK_SCOPE(&ds->lock);

	ds->health[disk].kind = (struct disk_kind){ disk_class };
	disks_forget_failed_moves(ds);
	snprintf(dir, PATH_MAX, "%s", entry.dir);
	return NULL;
}

const char *disk_admin_remove(struct disks *ds, bool gives_up, char dir[PATH_MAX])
{
	const uint32_t disk = find_named(ds, dir);
	struct disk_entry entry;
	bool has_other = false;
	LOCK_SCOPE(&ds->lock);

	if (disk == DISK_NONE || !*ds->table.disks[disk].dir)
		return NO_DISK;
	if (gives_up && !ds->health[disk].error)
		return "it has not failed, so its replicas can move: omit --give-up";
	for (uint32_t i = 0; i < DISKS_MAX; i++)
		has_other |= i != disk && *ds->table.disks[i].dir && !ds->table.disks[i].is_retired;
	if (!has_other)
		return "it is the node's last disk: add another one first, or run cfs node drain";
	entry = ds->table.disks[disk];
	entry.is_retired = true;
	entry.is_given_up |= gives_up;
	if (disks_set_entry(ds, disk, &entry) < 0)
		return UNSAVED;
	ds->move.is_cancelled |= ds->move.to == disk;
	disks_forget_failed_moves(ds);
	snprintf(dir, PATH_MAX, "%s", entry.dir);
	return NULL;
}
