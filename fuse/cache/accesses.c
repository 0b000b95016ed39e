/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/cache/accesses.h"

#include <stdlib.h>
#include <utlist.h>

#include "fs/inode/inode.h"
#include "wire/fileop.h"

void accesses_release(struct accesses *all)
{
	table_drain(&all->by_ino, free);
	all->waiting = NULL;
}

struct access *accesses_find(const struct accesses *all, uint64_t ino)
{
	return all->by_ino.nr ? table_find(&all->by_ino, ino) : NULL;
}

uint64_t accesses_atime(const struct accesses *all, const struct wire_attr *attr)
{
	const struct access *a = accesses_find(all, attr->ino);

	return a && inode_access_counts(attr, a->was, a->at) ? a->at : attr->atime;
}

static void let_wait(struct accesses *all, struct access *a, uint64_t now_ms)
{
	a->since_ms = now_ms;
	DL_APPEND(all->waiting, a);
}

static bool is_due(const struct accesses *all, const struct wire_attr *attr, uint64_t now_ns)
{
	struct wire_attr shown = *attr;

	shown.atime = accesses_atime(all, attr);
	return inode_atime_is_due(&shown, now_ns);
}

struct access *accesses_note(struct accesses *all, uint64_t ino, const struct wire_attr *attr,
			     uint64_t now_ns, uint64_t now_ms)
{
	struct access *a = accesses_find(all, ino);

	if (attr ? !is_due(all, attr, now_ns) : a != NULL)
		return NULL;
	if (!a) {
		a = calloc(1, sizeof(*a));
		if (!a)
			return NULL;
		table_add(&all->by_ino, &a->link, ino);
		let_wait(all, a, now_ms);
	}
	a->was = attr ? attr->atime : ACCESS_UNKNOWN;
	/* The ctime may be from a clock that is a little ahead, and the next read is not due again.
	 */
	a->at = attr ? inode_time_after(attr->ctime, now_ns) : now_ns;
	return a;
}

void accesses_drop(struct accesses *all, uint64_t ino)
{
	struct access *a = accesses_find(all, ino);

	if (!a)
		return;
	if (a->prev)
		DL_DELETE(all->waiting, a);
	table_remove(&all->by_ino, &a->link);
	free(a);
}

bool accesses_take(struct accesses *all, struct wire_access *ret_access)
{
	struct access *a = all->waiting;

	if (!a)
		return false;
	DL_DELETE(all->waiting, a);
	a->prev = NULL;
	*ret_access = (struct wire_access){ a->link.key, a->was, a->at };
	return true;
}

void accesses_answered(struct accesses *all, const struct wire_access *sent, bool again,
		       uint64_t now_ms)
{
	struct access *a = accesses_find(all, sent->ino);

	if (!a || a->prev)
		return;
	if (!again && a->at == sent->at) {
		accesses_drop(all, sent->ino);
		return;
	}
	if (!again && a->was == sent->was)
		a->was = sent->at;
	let_wait(all, a, now_ms);
}
