/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel's requests that wait for the home node. A handler that cannot reach it ends without
 * an answer (reply_error()). Its request is kept as the kernel sent it, and is handled again when
 * home is back. So cfs-home stays free for other requests, and for ending a wait.
 */
#include <linux/fuse.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utlist.h>

#include "migrate/files/homefs/fs.h"

/* Bytes of mapped pages that cfs-home takes over from the kernel. Further ones wait there. */
#define WRITE_BEHIND_MAX (256u << 20)

struct waiting {
	struct request request;
	bool is_answered; /* the kernel takes it for done */
	struct waiting *prev, *next;
	size_t size;
	uint64_t message[];
};

static const struct fuse_in_header *header_of(const struct waiting *w)
{
	return (const void *)w->message;
}

/* NULL unless the request writes back pages of a mapping. */
static const struct fuse_write_in *write_back_of(const struct fuse_in_header *in)
{
	const struct fuse_write_in *write = (const void *)(in + 1);

	return in->opcode == FUSE_WRITE && write->write_flags & FUSE_WRITE_CACHE ? write : NULL;
}

/* The kernel ignores the handler's later answer to the same request. */
static void answer(const struct homefs *fs, struct waiting *w, int error, void *data, size_t len)
{
	struct fuse_out_header out = { .len = (uint32_t)(sizeof(out) + len),
				       .error = error,
				       .unique = header_of(w)->unique };
	const struct iovec parts[] = { { &out, sizeof(out) }, { data, len } };

	w->is_answered = writev(fuse_session_fd(fs->session), parts, 2) > 0 || errno == ENOENT;
}

static bool closes(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_FLUSH || in->opcode == FUSE_RELEASE;
}

/* A killed process writes back its mappings and closes its files before it is gone. */
static void answer_early(struct homefs *fs, struct waiting *w)
{
	const struct fuse_write_in *write = write_back_of(header_of(w));

	if (write && fs->write_behind + w->size <= WRITE_BEHIND_MAX)
		answer(fs, w, 0, &(struct fuse_write_out){ .size = write->size },
		       sizeof(struct fuse_write_out));
	else if (closes(header_of(w)))
		answer(fs, w, 0, NULL, 0);
	if (w->is_answered)
		fs->write_behind += w->size;
}

static bool keep(struct homefs *fs, const struct fuse_buf *buf, struct request request)
{
	struct waiting *w = malloc(sizeof(*w) + buf->size);
	uint32_t home = fs->origin->node;

	if (!w)
		return false;
	*w = (struct waiting){ .request = request, .size = buf->size };
	memcpy(w->message, buf->mem, buf->size);
	if (!fs->waiting)
		homefs_store(fs->layers, HOMEFS_WAITING, &home, sizeof(home));
	DL_APPEND(fs->waiting, w);
	answer_early(fs, w);
	return true;
}

static void forget(struct homefs *fs, struct waiting *w)
{
	DL_DELETE(fs->waiting, w);
	free(w);
	if (!fs->waiting)
		unlinkat(fs->layers, HOMEFS_WAITING, 0);
}

/* False: it has to wait. */
static bool handle(struct homefs *fs, const struct fuse_buf *buf, struct request *request)
{
	fs->request = *request;
	fs->request.must_wait = false;
	fuse_session_process_buf(fs->session, buf);
	*request = fs->request;
	fs->request = (struct request){ 0 };
	return !request->must_wait;
}

void waiting_handle(struct homefs *fs, const struct fuse_buf *buf)
{
	const struct fuse_in_header *in = buf->mem;
	struct request request = { .pid = (pid_t)in->pid,
				   .uid = in->uid,
				   .is_write_back = write_back_of(in) };

	/* The pages need their open file, and its locks. */
	if (!(fs->write_behind && closes(in)) && handle(fs, buf, &request))
		return;
	while (!keep(fs, buf, request))
		sleep(1);
}

void waiting_resume(struct homefs *fs)
{
	while (fs->waiting && !home_is_awaited(fs)) {
		struct waiting *w = fs->waiting;

		if (!handle(fs, &(struct fuse_buf){ .size = w->size, .mem = w->message },
			    &w->request))
			return;
		if (w->is_answered)
			fs->write_behind -= w->size;
		forget(fs, w);
	}
}

/*
 * As on a hard NFS mount, only a fatal signal ends the wait. The kernel reports the first signal
 * only, and not its kind, so the callers are polled.
 */
void waiting_end_killed(struct homefs *fs)
{
	struct waiting *w, *next;

	DL_FOREACH_SAFE(fs->waiting, w, next) {
		if (w->is_answered || w->request.is_write_back ||
		    !callers_is_killed(w->request.pid))
			continue;
		answer(fs, w, -EINTR, NULL, 0);
		forget(fs, w);
	}
}
