/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/undo_mounts.h"

#include <string.h>
#include <sys/xattr.h>

#include "cluster/local/shared.h"

/* Any user can mount a FUSE filesystem of that type, but not as root. */
static bool is_ours(const struct mounts *all, const struct mounts_entry *e, const char *type)
{
	return mounts_is_type(e->type, type) && mounts_has_option(e->options, "user_id=0") &&
	       !mounts_is_proc(e->type, e->source) && mounts_at(all, e->dir) == e;
}

bool undo_mounts_selects(const struct mounts *all, const struct mounts_entry *e, const char *type)
{
	if (!is_ours(all, e, type))
		return false;
	for (const struct mounts_entry *earlier = all->v; earlier < e; earlier++)
		if (earlier->dev == e->dev && is_ours(all, earlier, type))
			return false;
	return true;
}

const struct mounts_entry *undo_mounts_external(const struct mounts *all, const char *type)
{
	const struct mounts_entry *end = all->v + all->nr;

	for (const struct mounts_entry *source = all->v; source < end; source++) {
		if (!shared_source_of(source))
			continue;
		for (const struct mounts_entry *e = all->v; e < end; e++)
			if (shared_is_place(all, e, source) &&
			    is_ours(all, mounts_by_id(all, e->parent), type) &&
			    mounts_has_option(e->flags, "rw") &&
			    mounts_has_option(e->options, "rw"))
				return e;
	}
	return NULL;
}

int undo_mounts_ask(const char *path, struct undo_command c, struct undo_answer *ret_answer)
{
	char name[WIRE_NAME_MAX + 1];
	struct undo_answer a;

	do {
		ssize_t len;

		undo_command_format(&c, name);
		len = getxattr(path, name, &a, sizeof(a));
		/* The mount of a snapshot can change nothing, like one without a daemon. */
		if (len < 0 && errno == ENODATA)
			return -ENOTCONN;
		if (len != sizeof(a))
			return len < 0 ? -errno : -EPROTO;
		if (a.status < 0)
			return a.status;
		c.cursor = a.cursor;
	} while (a.more);
	if (ret_answer)
		*ret_answer = a;
	return 0;
}
