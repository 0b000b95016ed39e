/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A job's base (private.h) on disk: its origin, then versions of files, each encoded as on the wire. Of one path the last one counts. */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/files/private.h"

/* One write(2) keeps it in one piece between those of other processes. A part of it would spoil all that follows, so it is taken back. */
static int append(int fd, struct wire_writer *w)
{
	ssize_t n = w->err ? 0 : write(fd, w->buf, w->len);
	int r = w->err ? w->err : n < 0 ? -errno : (size_t)n < w->len ? -ENOSPC : 0;

	if (r && n > 0 && ftruncate(fd, lseek(fd, 0, SEEK_CUR) - n))
		r = -errno;
	wire_writer_release(w);
	return r;
}

int private_base_write(int dir, const struct wire_origin *origin, struct private_file *files)
{
	_cleanup_close_ int fd = openat(dir, PRIVATE_BASE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	struct wire_writer w;

	if (fd < 0)
		return -errno;
	wire_writer_init(&w);
	wire_put_origin(&w, origin);
	PRIVATE_FOREACH(files, e)
		wire_put_pfile(&w, &e->f);
	return append(fd, &w);
}

int private_base_note(const struct private_base *b, const struct wire_pfile *f)
{
	struct wire_writer w;

	wire_writer_init(&w);
	wire_put_pfile(&w, f);
	return append(b->fd, &w);
}

/* A version that is not whole is being written just now. */
static int take(struct private_base *b, const uint8_t *buf, size_t len)
{
	struct wire_reader rd = { buf, buf + len };
	uint64_t from = b->read;
	struct wire_pfile f;
	int r = 0;

	if (!from && wire_get_origin(&rd, &b->origin))
		return -EBADMSG;
	b->origin.within = "";
	do
		b->read = from + (uint64_t)(rd.p - buf);
	while (!wire_get_pfile(&rd, &f) && !(r = private_top_len(f.path) ? private_set(&b->files, &f) : -EBADMSG));
	return r;
}

int private_base_follow(struct private_base *b)
{
	_cleanup_free_ uint8_t *buf = NULL;
	struct stat st;
	ssize_t n;

	if (fstat(b->fd, &st))
		return -errno;
	if ((uint64_t)st.st_size <= b->read)
		return b->read ? 0 : -EBADMSG;
	buf = malloc((uint64_t)st.st_size - b->read);
	n = buf ? pread(b->fd, buf, (uint64_t)st.st_size - b->read, (off_t)b->read) : -1;
	return n < 0 ? -errno : take(b, buf, (size_t)n);
}

int private_base_open(int dir, struct private_base *ret_base)
{
	*ret_base = (struct private_base){ .fd = openat(dir, PRIVATE_BASE, O_RDWR | O_APPEND | O_CLOEXEC) };
	return ret_base->fd < 0 ? -errno : private_base_follow(ret_base);
}

int private_base_lock(int dir)
{
	_cleanup_close_ int fd = openat(dir, PRIVATE_BASE, O_RDONLY | O_CLOEXEC);

	return fd < 0 || TEMP_FAILURE_RETRY(flock(fd, LOCK_EX)) ? -errno : TAKE_FD(fd);
}

void private_base_release(struct private_base *b)
{
	cleanup_close_p(&b->fd);
	private_clear(&b->files);
}
