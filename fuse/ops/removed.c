/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/removed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "common/nsec.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/inval.h"
#include "fuse/request/reply.h"

/* So long we wait for a caller to fall asleep in its system call. */
enum { ASLEEP_MS = 1000 };

/* It is the request's `handle`. */
struct look {
	removed_fn answer;
	struct statx st;
};

/* The server holds what is open here, so such a file was lost and not removed. */
bool removed_is_cause(struct request *rq, int status)
{
	const struct vnode *in;

	if (status != -ESTALE || client_is_gone(rq->t->client))
		return false;
	in = vnode_find(rq->t->vnodes, rq->ino);
	return !in || !in->nr_holds;
}

static struct wire_attr attr_of(uint64_t ino, const struct statx *st)
{
	return (struct wire_attr){ .ino = ino,
				   .mode = st->stx_mode,
				   .uid = st->stx_uid,
				   .gid = st->stx_gid,
				   .rdev = makedev(st->stx_rdev_major, st->stx_rdev_minor),
				   .size = S_ISDIR(st->stx_mode) ? 0 : st->stx_size,
				   .blocks = st->stx_blocks,
				   .atime = nsec_of_stamp(st->stx_atime),
				   .mtime = nsec_of_stamp(st->stx_mtime),
				   .ctime = nsec_of_stamp(st->stx_ctime) };
}

/* 1: THREAD asks for the status of a descriptor; 0: it does something else; or -errno. */
static int stats_descriptor(uint32_t thread)
{
	struct caller_call call;
	int r = caller_system_call(thread, &call);

	if (r < 0)
		return r;
	switch (call.number) {
#ifdef SYS_newfstatat
	case SYS_fstat:
		return 1;
	case SYS_newfstatat:
		return !!(call.args[3] & AT_EMPTY_PATH);
#endif
	case SYS_statx:
		return !!(call.args[2] & AT_EMPTY_PATH);
	default:
		return 0;
	}
}

static void on_looked(void *ctx);

static void look(struct request *rq)
{
	inval_stat(rq->t->m->inval, rq->parent, &((struct look *)rq->handle)->st, on_looked, rq);
}

/*
 * The kernel's size of a file may be older than the system call. A caller that came by a name
 * therefore gets ESTALE, upon which the kernel looks the name up again.
 */
static void on_looked(void *ctx)
{
	struct request *rq = ctx;
	const struct look l = *(struct look *)rq->handle;
	bool has_contents = S_ISREG(l.st.stx_mode) || S_ISLNK(l.st.stx_mode);
	int usable = has_contents ? stats_descriptor(request_thread(rq)) : l.st.stx_mode != 0;
	struct wire_attr attr = attr_of(rq->ino, &l.st);

	if (usable == -EAGAIN && uv_now(rq->t->loop) < rq->came_ms + ASLEEP_MS) {
		look(rq);
		return;
	}
	free(rq->handle);
	/* The notifier does not find a mount that was detached or moved. */
	if (usable > 0 || vnode_removed_dir(rq->t->vnodes, rq->ino, &attr))
		l.answer(rq, &attr);
	else
		reply_err(rq, -ESTALE);
}

/* The notifier's own questions must not wait for the notifier. */
void removed_or_fail(struct request *rq, int status, removed_fn answer)
{
	struct inval *iv = rq->t->m->inval;
	struct look *l = NULL;

	if (removed_is_cause(rq, status) && iv && !inval_is_asking(iv, request_thread(rq)))
		l = malloc(sizeof(*l));
	if (!l) {
		reply_err(rq, status);
		return;
	}
	l->answer = answer;
	rq->handle = l;
	look(rq);
}
