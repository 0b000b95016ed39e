/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/fstab.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"

enum { FSTAB_MAX = 16 << 20 };

/* mount(8) ignores repeated and final slashes. */
static bool is_mount_point(const char *dir)
{
	const char *name = &MOUNT_POINT[1];

	if (*dir != '/')
		return false;
	dir += strspn(dir, "/");
	if (strncmp(dir, name, strlen(name)) != 0)
		return false;
	dir += strlen(name);
	return !dir[strspn(dir, "/")];
}

static void describe(const struct mntent *m, struct fstab_entry *e)
{
	char wanted[] = FSTAB_OPTIONS, *rest = wanted;
	size_t len = 0;

	e->state = mounts_is_type(m->mnt_type, MOUNTS_TYPE) ? FSTAB_CFS : FSTAB_OTHER;
	snprintf(e->type, sizeof(e->type), "%s", m->mnt_type);
	e->is_noauto = mounts_has_option(m->mnt_opts, "noauto");
	for (const char *option; (option = strsep(&rest, ","));)
		if (!mounts_has_option(m->mnt_opts, option))
			len += (size_t)snprintf(e->missing + len, sizeof(e->missing) - len, "%s%s",
						len ? "," : "", option);
}

int fstab_find(const char *path, struct fstab_entry *ret_entry)
{
	struct fstab_entry e = { .state = FSTAB_NO_LINE };
	FILE *f = setmntent(path, "re");
	int r = f || errno == ENOENT ? 0 : -errno;

	for (const struct mntent *m; f && e.state == FSTAB_NO_LINE && (m = getmntent(f));)
		if (is_mount_point(m->mnt_dir))
			describe(m, &e);
	if (f && ferror(f))
		r = -EIO;
	if (f)
		endmntent(f);
	if (!r)
		*ret_entry = e;
	return r;
}

/* The file as it is on the disk, behind any symbolic links. */
struct stored {
	char path[PATH_MAX];
	struct stat st;
	char *text;
	size_t len;
};

/* A file that does not exist is empty. */
static int load(const char *path, struct stored *f)
{
	if (!realpath(path, f->path)) {
		if (errno != ENOENT)
			return -errno;
		snprintf(f->path, sizeof(f->path), "%s", path);
		f->st = (struct stat){ .st_uid = geteuid(), .st_gid = getegid(), .st_mode = 0644 };
		return 0;
	}
	if (stat(f->path, &f->st) < 0)
		return -errno;
	if (!S_ISREG(f->st.st_mode))
		return -EINVAL;
	return file_load("", f->path + 1, FSTAB_MAX, &f->text, &f->len);
}

static int write_new(int fd, const struct stored *f, const char *tail)
{
	int r = f->len ? file_write_all(fd, f->text, f->len, 0) : 0;

	if (!r)
		r = file_write_all(fd, tail, strlen(tail), f->len);
	if (!r && (fchown(fd, f->st.st_uid, f->st.st_gid) < 0 ||
		   fchmod(fd, f->st.st_mode & ALLPERMS) < 0 || fsync(fd) < 0))
		r = -errno;
	return r;
}

/* file_replace() would overwrite a file of the administrator's that has its temporary name. */
static int replace(const struct stored *f, const char *tail)
{
	_cleanup_close_ int fd = -1;
	char temporary[PATH_MAX + 16];
	int r;

	snprintf(temporary, sizeof(temporary), "%s.cfs-XXXXXX", f->path);
	fd = mkostemp(temporary, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	r = write_new(fd, f, tail);
	if (!r && rename(temporary, f->path) < 0)
		r = -errno;
	if (r < 0)
		unlink(temporary);
	return r < 0 ? r : file_sync_dir(dirname(temporary));
}

int fstab_add(const char *path)
{
	struct stored f = { 0 };
	int r = load(path, &f);

	if (!r)
		r = replace(&f, f.len && f.text[f.len - 1] != '\n' ? "\n" FSTAB_LINE "\n" :
								     FSTAB_LINE "\n");
	free(f.text);
	return r;
}

/* Returns the new length. */
static size_t drop_own_lines(char *text, size_t len)
{
	size_t kept = 0;

	for (size_t at = 0, next; at < len; at = next) {
		const char *newline = memchr(text + at, '\n', len - at);
		size_t end = newline ? (size_t)(newline - text) : len;

		next = newline ? end + 1 : len;
		if (end - at == strlen(FSTAB_LINE) && !memcmp(text + at, FSTAB_LINE, end - at))
			continue;
		memmove(text + kept, text + at, next - at);
		kept += next - at;
	}
	return kept;
}

int fstab_remove(const char *path, bool *ret_removed)
{
	struct stored f = { 0 };
	int r = load(path, &f);
	size_t old_len = f.len;

	if (!r)
		f.len = drop_own_lines(f.text, f.len);
	if (!r && f.len < old_len)
		r = replace(&f, "");
	if (!r)
		*ret_removed = f.len < old_len;
	free(f.text);
	return r;
}
