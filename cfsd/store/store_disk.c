/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A store in a directory: DIR/meta (LevelDB) and DIR/data (backing files). Opening it, and what can be done with one that
 * is damaged: give it up for a new one, or only its metadata.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/store/store.h"
#include "cfsd/disk/witness.h"
#include "cfsd/store/store_repair.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/leveldb/ldb_log.h"

static int path_of(const char *dir, const char *what, char **ret_path)
{
	if (asprintf(ret_path, "%s%s", dir, what) >= 0)
		return 0;
	*ret_path = NULL;
	return -ENOMEM;
}

/* A name is durable when its directory is. */
static int sync_parent(const char *dir)
{
	_cleanup_free_ char *path = strdup(dir);

	return path ? file_sync_dir(dirname(path)) : -ENOMEM;
}

/* To miss "S copying" or "S boot" because of a read error would make a bad copy look whole. */
static int check_system_keys(struct meta *m)
{
	const struct fs_view view = meta_view(m);
	VIEW_SCAN(s, &view, KEY_KIND(META_SYSTEM), VIEW_SAME_KIND);

	while (view_next(&s))
		;
	return s.err;
}

int store_open_disk(const char *dir, struct store **ret_s)
{
	return store_open_replica(dir, NULL, ret_s);
}

int store_open_replica(const char *dir, const char *witness_path, struct store **ret_s)
{
	struct witness *w = NULL;
	_cleanup_free_ char *meta_dir = NULL, *data_dir = NULL, *mark = NULL;
	struct meta *meta = NULL;
	struct data *data = NULL;
	uint64_t boot;
	int r = ldb_boot(&boot);

	if (!r)
		r = path_of(dir, "/meta", &meta_dir);
	if (!r)
		r = path_of(dir, "/data", &data_dir);
	if (!r)
		r = path_of(dir, "/" STORE_REPAIRING, &mark);
	if (!r && access(mark, F_OK) == 0)
		r = -EBADMSG;
	if (!r && mkdir(dir, 0700) == 0)
		r = sync_parent(dir);
	else if (!r && errno != EEXIST)
		r = -errno;
	if (!r)
		w = witness_open(witness_path, dir, boot);
	/* Then a gap in what this boot has written is no damage. No mark has the boot 0. */
	if (witness_saw_loss(w, UINT64_MAX))
		r = ldb_mend(meta_dir, 0, LDB_SYNCED_MARKED);
	if (!r)
		r = meta_leveldb_open(meta_dir, &meta);
	if (!r)
		r = check_system_keys(meta);
	if (!r)
		r = data_file_open(data_dir, &data);
	if (!r)
		r = store_open_witnessed(boot, w, meta, data, ret_s);
	if (r < 0)
		witness_close(w);
	if (r < 0 && data)
		data->ops->close(data);
	if (r < 0 && meta)
		meta->ops->close(meta);
	return r;
}

static int open_dir(int parent, const char *name)
{
	return openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* Closes FD. It goes on after errors, since another thread may be removing the same files. */
static void empty_dir(int fd)
{
	_cleanup_dir_ DIR *d = dir_from_fd(fd);
	struct stat st;

	DIR_FOREACH(d, e) {
		if (fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
			continue;
		if (S_ISDIR(st.st_mode))
			empty_dir(open_dir(fd, e->d_name));
		unlinkat(fd, e->d_name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0);
	}
}

/*
 * The rename to DIR.old must be durable before any file goes, or a loss of power brings DIR back
 * with files missing. Whoever renamed it may not have synced yet, or may have been killed. The
 * removal uses a descriptor from before the sync, because the name can pass to the next store that
 * is given up.
 */
void store_remove_given_up(const char *dir)
{
	_cleanup_free_ char *old = NULL;
	int fd;

	if (path_of(dir, ".old", &old) < 0)
		return;
	fd = open_dir(AT_FDCWD, old);
	if (fd < 0) {
		if (errno == ENOTDIR)
			unlink(old);
		return;
	}
	if (sync_parent(old) < 0) {
		close(fd);
		return;
	}
	empty_dir(fd);
	unlinkat(AT_FDCWD, old, AT_REMOVEDIR);
}

int store_give_up_disk(const char *dir)
{
	_cleanup_free_ char *old = NULL;
	int r = path_of(dir, ".old", &old);

	if (r < 0)
		return r;
	store_remove_given_up(dir);
	if (rename(dir, old) < 0 && errno != ENOENT)
		return -errno;
	return sync_parent(old);
}

int store_give_up_meta(const char *dir)
{
	_cleanup_free_ char *meta_dir = NULL, *mark = NULL;
	int r = path_of(dir, "/meta", &meta_dir);

	if (!r)
		r = path_of(dir, "/" STORE_REPAIRING, &mark);
	if (!r)
		r = store_give_up_disk(meta_dir);
	if (r < 0)
		return r;
	store_remove_given_up(meta_dir);
	return unlink(mark) == 0 ? file_sync_dir(dir) : errno == ENOENT ? 0 : -errno;
}
