/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/coherence/late_size.h"

#include "cluster/config/times.h"
#include "fuse/kernel/caller.h"

/* How long a thread is waited for at most, and how long one outside our pid namespace is. */
enum { LIMIT_MS = TIME_DROP_PAGES_MS, UNSEEN_MS = 10 };

static void note_reply(struct vnode *in, uint32_t thread, uint64_t size, uint64_t now_ms)
{
	in->late = (struct vnode_late_size){ .size = size,
					     .until_ms = now_ms + (thread ? LIMIT_MS : UNSEEN_MS),
					     .thread = thread,
					     .number = in->late.number + 1 };
	in->nr_upsets++;
}

void late_size_set(struct vnode *in, uint32_t thread, uint64_t size, uint64_t now_ms)
{
	note_reply(in, thread, size, now_ms);
	in->late.is_exact = true;
	/* A thread that cannot be seen would wait for itself after each truncation. */
	in->late.is_news = thread && in->nr_opens && size != in->kernel_size;
}

void late_size_raise(struct vnode *in, uint32_t thread, uint64_t end, uint64_t now_ms)
{
	note_reply(in, thread, end, now_ms);
	vnode_reaches(in, end);
}

/* The kernel ignores the attributes that it asked for before the thread took the reply. */
static void note_taken(struct vnode *in)
{
	in->late.until_ms = 0;
	in->nr_upsets++;
}

void late_size_heard(struct vnode *in, uint32_t thread)
{
	if (in->late.until_ms && thread && thread == in->late.thread)
		note_taken(in);
}

bool late_size_may_undo(const struct vnode *in, uint64_t size, uint64_t now_ms)
{
	return now_ms < in->late.until_ms &&
	       (in->late.is_exact ? size != in->late.size : size < in->late.size);
}

bool late_size_is_pending(struct vnode *in, uint64_t now_ms)
{
	struct vnode_late_size *late = &in->late;

	if (now_ms < late->until_ms && late->thread &&
	    caller_went_on(late->thread, false, &late->mark))
		note_taken(in);
	return now_ms < late->until_ms;
}
