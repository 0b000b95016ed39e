/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/tmp_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file_tree.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/files/private.h"

#define UNFINISHED TMP_FILES_ARCHIVE ".new"
#define DEPTH_MAX 64

struct selection {
	int root;
	const uint32_t *uids;
	size_t nr_uids;
	uint64_t room; /* bytes */
	unsigned depth;
	struct private_file *files;
};

static bool is_of_users(const struct selection *s, const struct wire_pfile *f)
{
	for (size_t i = 0; i < s->nr_uids; i++)
		if (s->uids[i] == f->uid)
			return true;
	return false;
}

int tmp_files_open_store(const char *state_dir)
{
	return open(PATH_JOIN(state_dir, TMP_FILES_STORE), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

bool tmp_files_are_of_this_boot(int store)
{
	_cleanup_close_ int saved_in = openat(store, TMP_FILES_SAVED_IN, O_RDONLY | O_CLOEXEC);
	char boot[BOOT_ID_LEN];

	return boot_id(boot) || private_has(saved_in, 0, boot, sizeof(boot));
}

bool tmp_files_is_of_system(const char *path, uint32_t owner)
{
	return !owner && (!strncmp(path, "tmp/.", 5) || !strncmp(path, "tmp/systemd-private-", 20));
}

static int select_entry(void *ctx, int dir, const char *name, const char *path)
{
	struct selection *s = ctx;
	unsigned before = HASH_COUNT(s->files);
	struct private_version v;
	int r = 0;

	if (private_stat(dir, name, path, &v) || tmp_files_is_of_system(path, v.f.uid) ||
	    !(S_ISREG(v.f.mode) || S_ISDIR(v.f.mode) || S_ISLNK(v.f.mode) || S_ISFIFO(v.f.mode)))
		return 0;
	if (S_ISDIR(v.f.mode) && s->depth < DEPTH_MAX) {
		s->depth++;
		r = private_each(s->root, path, select_entry, s);
		s->depth--;
	}
	if (r == -ENOMEM)
		return r;
	if (HASH_COUNT(s->files) > before)
		return private_set(&s->files, &v.f);
	if (!is_of_users(s, &v.f))
		return 0;
	if (512 * v.f.blocks > s->room) {
		log_error("home",
			  "/%s is lost in the reboot: the state directory has no room for it",
			  ESCAPED_PATH(path));
		return 0;
	}
	s->room -= 512 * v.f.blocks;
	return private_set(&s->files, &v.f);
}

static int write_archive(const struct selection *s, int store)
{
	_cleanup_close_ int archive = openat(store, UNFINISHED,
					     O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int r = archive < 0 ? -errno : private_pack(s->root, s->files, archive);

	if (!r && (fsync(archive) || renameat(store, UNFINISHED, store, TMP_FILES_ARCHIVE) ||
		   fsync(store)))
		r = -errno;
	if (r)
		unlinkat(store, UNFINISHED, 0);
	return r;
}

/* The cluster's files may be on the same disk. */
static uint64_t room_on(const struct statvfs *disk)
{
	return disk->f_bavail * disk->f_frsize / 2;
}

int tmp_files_measure(int root, int store, const uint32_t *uids, size_t nr_uids,
		      struct tmp_files_size *ret_size)
{
	struct selection s = { .root = root, .uids = uids, .nr_uids = nr_uids, .room = UINT64_MAX };
	struct statvfs disk;
	int r = fstatvfs(store, &disk) ? -errno : private_each(root, "tmp", select_entry, &s);

	private_clear(&s.files);
	if (r && r != -ENAMETOOLONG)
		return r;
	*ret_size = (struct tmp_files_size){ UINT64_MAX - s.room, room_on(&disk) };
	return 0;
}

int tmp_files_save(int root, int store, const uint32_t *uids, size_t nr_uids)
{
	struct selection s = { .root = root, .uids = uids, .nr_uids = nr_uids };
	struct private_version tmp;
	struct statvfs disk;
	int r = fstatvfs(store, &disk) ? -errno : private_look(root, "tmp", &tmp);

	if (r)
		return r;
	s.room = room_on(&disk);
	r = private_each(root, "tmp", select_entry, &s);
	if ((!r || r == -ENAMETOOLONG) && s.files && !(r = private_set(&s.files, &tmp.f))) {
		private_sort(&s.files);
		r = write_archive(&s, store);
	}
	private_clear(&s.files);
	return r;
}

/* Only whole trees move, so nothing gets into a directory that another user has made since. */
static void move_entries(int from, int tmp)
{
	_cleanup_dir_ DIR *d = dir_from_fd(openat(from, "tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC));

	DIR_FOREACH(d, e)
		renameat2(dirfd(d), e->d_name, tmp, e->d_name, RENAME_NOREPLACE);
}

int tmp_files_restore(int root, int store)
{
	_cleanup_close_ int archive = openat(store, TMP_FILES_ARCHIVE, O_RDONLY | O_CLOEXEC);
	_cleanup_close_ int tmp = private_open(root, "tmp", O_PATH), scratch = -1;
	char path[64];
	int r;

	if (archive < 0 || tmp < 0)
		return archive < 0 ? 0 : tmp;
	snprintf(path, sizeof(path), "%s/.cfs-XXXXXX", FD_PATH(tmp));
	if (!mkdtemp(path) || (scratch = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC)) < 0)
		return -errno;
	r = private_unpack(scratch, archive, 01777);
	if (!r)
		move_entries(scratch, tmp);
	/* What is left has survived in /tmp itself. */
	file_remove_tree(path);
	return r || !unlinkat(store, TMP_FILES_ARCHIVE, 0) ? r : -errno;
}
