/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/open_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/dump/replace.h"
#include "migrate/dump/saved.h"

enum { PIECE = 256 << 10, LIST_MAX = 32 << 20 };

/* Does FILE have all of PART at OFFSET? */
static bool contains(int file, off_t offset, int part)
{
	static char wanted[PIECE], found[PIECE];
	ssize_t len;

	for (off_t at = 0; (len = pread(part, wanted, PIECE, at)) > 0; at += len)
		if (pread(file, found, (size_t)len, offset + at) != len ||
		    memcmp(wanted, found, (size_t)len) != 0)
			return false;
	return !len;
}

/* The copy is cut/OFFSET-RANDOM/bytes, beside a link to the file. */
static int copy_end(const struct resume_dir *d, const char *path, int file, off_t offset)
{
	_cleanup_close_ int copy = -1;
	char dir[PATH_MAX + 64];

	mkdirat(d->fd, "cut", 0700);
	snprintf(dir, sizeof(dir), "%s/cut/%lld-XXXXXX", d->path, (long long)offset);
	if (!mkdtemp(dir) || symlink(path, PATH_JOIN(dir, "file")))
		return -errno;
	return replace_keep(file, offset,
			    (struct kept_copy){ AT_FDCWD, PATH_JOIN(dir, "bytes"),
						PATH_JOIN(dir, "part") },
			    &copy);
}

/* 1: it stays; 0: it is put back; -errno. */
static int judge(const struct resume_dir *d, const char *checkpoint,
		 const struct msg_move_file_req *f, bool ended_cleanly)
{
	_cleanup_close_ int file = open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), saved = -1;
	struct stat now, then;
	char name[64];

	snprintf(name, sizeof(name), "%s/files.%u", checkpoint, f->nr);
	saved = openat(d->fd, name, O_RDONLY | O_CLOEXEC);
	if (file < 0 || saved < 0 || fstat(file, &now) || fstat(saved, &then) ||
	    now.st_ino != f->move || !contains(file, 0, saved))
		return 0;
	if (ended_cleanly || now.st_size == then.st_size)
		return 1;
	if (path_is_within(f->path, d->path))
		return 0;
	if (now.st_mtime <= d->last_write)
		return copy_end(d, f->path, file, then.st_size);
	print_error("cfs run: warning: other programs append to %s, so it stays as it is, and may "
		    "get some lines of this job twice: give each job its own file\n",
		    f->path);
	return 1;
}

/* RET_LIST reads from RET_BYTES, which the caller frees. */
static int load_list(const char *checkpoint_path, char **ret_bytes, struct wire_reader *ret_list)
{
	size_t len;
	const int r = file_load(checkpoint_path, "copies", LIST_MAX, ret_bytes, &len);

	if (!r)
		*ret_list = wire_reader_of(&(struct wire_blob){ *ret_bytes, (uint32_t)len });
	return r;
}

void open_files_list(const char *checkpoint_path, struct wire_writer *inodes)
{
	_cleanup_free_ char *copies = NULL;
	struct msg_move_file_req f;
	struct wire_reader list;

	if (load_list(checkpoint_path, &copies, &list))
		return;
	while (saved_next_message(&list, MSG_move_file, &f) > 0)
		wire_put_u64(inodes, &f.move);
}

int open_files_prepare(const struct resume_dir *d, const char *checkpoint, bool ended_cleanly,
		       struct wire_writer *kept)
{
	_cleanup_free_ char *copies = NULL;
	struct msg_move_file_req f;
	struct wire_reader list;
	int r = load_list(PATH_JOIN(d->path, checkpoint), &copies, &list);

	while (r >= 0 && saved_next_message(&list, MSG_move_file, &f) > 0) {
		r = judge(d, checkpoint, &f, ended_cleanly);
		wire_put_u8(kept, &(uint8_t){ r > 0 });
	}
	return r < 0 ? r : kept->err;
}

static void check_cut(const char *dir, off_t offset)
{
	const char *link = PATH_JOIN(dir, "file"), *bytes = PATH_JOIN(dir, "bytes");
	_cleanup_close_ int file = open(link, O_RDONLY | O_NONBLOCK | O_CLOEXEC),
			    copy = open(bytes, O_RDONLY | O_CLOEXEC);
	char path[PATH_MAX] = "";

	if (copy >= 0 ? !contains(file, offset, copy) : errno != ENOENT) {
		text_file_read_link(link, path, sizeof(path));
		print_error("cfs run: warning: a restart has cut the end off %s, and it is not "
			    "there again. "
			    "If other programs append to that file, find their lines in %s\n",
			    path, bytes);
		return;
	}
	unlink(link);
	unlink(bytes);
	unlink(PATH_JOIN(dir, "part"));
	rmdir(dir);
}

void open_files_check_cuts(const struct resume_dir *d)
{
	const char *path = PATH_JOIN(d->path, "cut");
	_cleanup_dir_ DIR *cuts = opendir(path);

	DIR_FOREACH(cuts, e)
		if (e->d_name[0] != '.')
			check_cut(PATH_JOIN(path, e->d_name), strtoll(e->d_name, NULL, 10));
	rmdir(path);
}
