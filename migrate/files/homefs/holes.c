/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * SEEK_HOLE and SEEK_DATA, which home answers. The kernel does not write back a mapping before it
 * asks, and home would take the dirty pages for holes. So if the file can have such pages, the
 * request waits until the second thread (notify.c) has had them written.
 */
#include <unistd.h>
#include <utlist.h>

#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/mappings.h"

struct seek {
	fuse_req_t req;
	struct request request;
	struct open_file *file;
	off_t off;
	bool wants_hole;
	bool is_answered;
	atomic_bool is_written_back;
	struct seek *next;
};

static int ask(struct homefs *fs, const struct seek *s, uint64_t *ret_off)
{
	const struct msg_home_file_req call = { .op = FILE_SEEK,
						.off = (uint64_t)s->off,
						.flags = s->wants_hole };
	struct answer a;
	const int r = backend_call_on(fs, s->file->node, s->file, call, &a);

	return r ? r : wire_get_u64(&a.data, ret_off);
}

/* EOPNOTSUPP is an older home's. After ENOSYS the kernel takes each file for one piece of data. */
static void reply(const struct seek *s, int status, uint64_t off)
{
	if (status)
		reply_error(s->req, status == -EOPNOTSUPP ? ENOSYS : -status);
	else
		fuse_reply_lseek(s->req, (off_t)off);
}

static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
		     struct fuse_file_info *fi)
{
	const struct seek now = { .req = req,
				  .request = homefs_of(req)->request,
				  .file = open_file_of(fi),
				  .off = off,
				  .wants_hole = whence == SEEK_HOLE };
	struct homefs *fs = homefs_of(req);
	struct seek *later;

	if (!mappings_are_possible(node_of(req, ino))) {
		uint64_t found = 0;
		const int r = ask(fs, &now, &found);

		reply(&now, r, found);
		return;
	}
	later = malloc(sizeof(*later));
	if (later)
		*later = now;
	if (later && notify_write_back(fs, node_of(req, ino), &later->is_written_back)) {
		LL_APPEND(fs->seeks, later);
		return;
	}
	free(later);
	reply_error(req, ENOMEM);
}

void holes_add_ops(struct fuse_lowlevel_ops *ops)
{
	ops->lseek = op_lseek;
}

/* CRIU and CFS never wait for home. To take a hole for data does them no harm. */
static void reply_without_holes(struct seek *s)
{
	const uint64_t size = s->file->node->attr.size, off = (uint64_t)s->off;

	reply(s, off < size ? 0 : -ENXIO, s->wants_hole ? size : off);
	s->is_answered = true;
}

/* Pages that wait in waiting.c are written back only as far as the kernel knows. */
static void try_answer(struct homefs *fs, struct seek *s)
{
	uint64_t off = 0;
	int r = -ERESTART;

	fs->request = s->request;
	if (atomic_load(&s->is_written_back) && !fs->waiting && !home_is_awaited(fs))
		r = ask(fs, s, &off);
	s->is_answered = r != -ERESTART;
	if (s->is_answered)
		reply(s, r, off);
	else if (home_is_awaited(fs) && callers_is_outsider(fs))
		reply_without_holes(s);
	fs->request = (struct request){ 0 };
}

/* The second thread refers to a request until the pages are written, even if it is answered. */
void holes_resume(struct homefs *fs)
{
	struct seek *s, *next;

	LL_FOREACH_SAFE(fs->seeks, s, next) {
		if (!s->is_answered)
			try_answer(fs, s);
		if (s->is_answered && atomic_load(&s->is_written_back)) {
			LL_DELETE(fs->seeks, s);
			free(s);
		}
	}
}

void holes_end_killed(struct homefs *fs)
{
	struct seek *s;

	LL_FOREACH(fs->seeks, s) {
		if (s->is_answered || !callers_is_killed(s->request.pid))
			continue;
		fuse_reply_err(s->req, EINTR);
		s->is_answered = true;
	}
}
