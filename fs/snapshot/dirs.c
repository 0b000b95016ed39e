/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/dirs.h"

#include <errno.h>
#include <string.h>

#include "common/nsec.h"
#include "fs/inode/caller.h"
#include "fs/snapshot/snapshot_view.h"

/* A directory that was private then must not open its subdirectories by being public now. */
static int check_ancestors(const struct fs_view *view, const struct wire_cred *cred,
			   struct inode dir)
{
	enum { DEPTH_MAX = 1 << 16 };
	int r = 0;

	for (unsigned depth = 0; !r && dir.ino != INODE_ROOT; depth++) {
		r = depth < DEPTH_MAX ? inode_load(view, dir.parent, &dir) : -EIO;
		if (!r && !caller_may_enter(view, cred, &dir))
			r = -EACCES;
	}
	return r == -ESTALE ? -EIO : r;
}

static int put_dir(const struct snapshots *all, const struct msg_snapshot_dirs_req *req,
		   const struct snapshot *s, struct wire_writer *dirs)
{
	struct wire_snapshot_dir found = { .id = s->id, .slot = s->slot, .name = s->name };
	struct snapshot_view sv;
	struct inode dir;
	int r;

	snapshot_view_init(&sv, *all, s);
	r = inode_load(&sv.view, req->ino, &dir);
	if (r < 0 || !inode_is_dir(&dir) || !dir.nlink)
		return r == -ESTALE ? 0 : r;
	r = *req->entry ? check_ancestors(&sv.view, &req->cred, dir) : 0;
	inode_to_attr(&dir, &found.attr);
	return r < 0 ? r : wire_put_snapshot_dir(dirs, &found);
}

/* The time changes with the list, so that NFS clients read it again, and tar sees no other change.
 */
static int put_list_time(const struct snapshot_table *t, struct wire_writer *dirs)
{
	struct wire_snapshot_dir list = { .name = "." };
	uint64_t ids = 0;

	for (size_t i = 0; t && i < t->nr; i++) {
		if (snapshot_is_listed(&t->all[i])) {
			list.id = t->all[i].id;
			ids = (ids * SNAPSHOTS_MAX + list.id) % NSEC_PER_SEC;
			list.attr.mtime = t->all[i].time_s * NSEC_PER_SEC + ids;
		}
	}
	return list.id ? wire_put_snapshot_dir(dirs, &list) : -ENODATA;
}

int snapshot_dirs(const struct snapshots *all, const struct msg_snapshot_dirs_req *req,
		  struct wire_writer *dirs)
{
	const struct snapshot_table *t = all->table;
	int r = 0;

	if (!strcmp(req->entry, "."))
		return put_list_time(t, dirs);
	for (size_t i = 0; t && !r && i < t->nr; i++) {
		const struct snapshot *s = &t->all[i];

		if (*req->entry ? s->state == SNAPSHOT_READY && !strcmp(req->entry, s->name) :
				  snapshot_is_listed(s))
			r = put_dir(all, req, s, dirs);
	}
	return r;
}
