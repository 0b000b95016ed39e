/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/restore.h"

#include <errno.h>
#include <time.h>

#include "cli/lib/bar.h"
#include "cli/lib/units.h"
#include "cli/snapshot/progress.h"
#include "cli/snapshot/snapshot.h"
#include "common/escape.h"
#include "fs/inode/inode.h"
#include "fs/stream/apply.h"
#include "fs/stream/send.h"
#include "fs/stream/space.h"

enum { ATTEMPTS = 5 };

struct restore restore_of(struct link *l)
{
	const struct snapshot *base = snapshot_by_id(&l->table, l->table.base);
	struct restore rs = { .link = l, .former_mode = l->table.mode };

	snprintf(rs.former_base, sizeof(rs.former_base), "%s", base ? base->name : "");
	return rs;
}

static int take_present(struct restore *rs, uint32_t *ret_id)
{
	struct msg_snapshot_control_req req = { .flags = SNAPSHOT_TEMPORARY };
	char name[SNAPSHOT_NAME_MAX + 1];
	const time_t now = time(NULL);
	size_t len;
	int r;

	if (!rs->keeps_files)
		return link_create(rs->link, req, ret_id);
	len = strftime(name, sizeof(name), "before-rollback-%Y-%m-%d-%H%M%S",
		       gmtime_r(&now, &(struct tm){ 0 }));
	for (unsigned n = 2; snapshot_by_name(&rs->link->table, name); n++)
		snprintf(name + len, sizeof(name) - len, ".%u", n);
	r = link_create(rs->link, (struct msg_snapshot_control_req){ .name = name }, ret_id);
	if (!r) {
		rs->keeps_files = false;
		snprintf(rs->kept, sizeof(rs->kept), "%s", name);
	}
	return r;
}

static int check(struct restore *rs, uint32_t present)
{
	struct link *l = rs->link;
	struct stream_space needed = { .calls = &l->calls, .base = present };
	struct progress p = { .title = "checking", .next = { stream_space_put, &needed } };
	struct msg_statfs_rep space;
	int r;

	r = stream_send(&l->calls, present, l->table.base, SEND_KEEPS_JUNCTIONS,
			&(struct stream_sink){ progress_put, &p });
	rs->needed = needed.bytes;
	stream_space_release(&needed);
	if (!r)
		r = fs_call_plain(&l->calls, SNAPSHOT_LIVE, MSG_statfs,
				  &(struct msg_statfs_req){ .ino = INODE_ROOT }, &space);
	if (r)
		return r;
	rs->free = space.bfree * space.bsize;
	return rs->needed > rs->free ? -EFBIG : 0;
}

static int roll_back(struct restore *rs)
{
	struct link *l = rs->link;
	struct applier a = { .calls = &l->calls, .nonce = link_random() };
	struct progress p = { .title = "rolling back", .next = { applier_put, &a } };
	uint32_t id;
	int r = take_present(rs, &id);

	if (!r && rs->checks_first && !rs->has_changed)
		r = check(rs, id);
	if (!r)
		r = stream_send(&l->calls, id, l->table.base, SEND_KEEPS_JUNCTIONS,
				&(struct stream_sink){ progress_put, &p });
	applier_release(&a);
	rs->has_changed |= p.nr_records > 0;
	/* Otherwise all that follows would have to be saved for it. */
	link_remove_temporary(l);
	return r;
}

int restore_begin(struct restore *rs, bool is_at_base)
{
	struct link *l = rs->link;
	int r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_RESTORE_BEGIN,
								   .name = rs->base });

	rs->has_begun |= !r;
	return r < 0 || is_at_base || l->flags & SNAPSHOT_WAS_AT_BASE ? r : roll_back(rs);
}

int restore_end(struct restore *rs, const char *received)
{
	return link_control(rs->link, (struct msg_snapshot_control_req){
					      .action = SNAPSHOT_RESTORE_END, .name = received });
}

void restore_call_off(struct restore *rs)
{
	if (!rs->has_begun || !rs->link->conn)
		return;
	if (*rs->kept)
		link_control(rs->link, (struct msg_snapshot_control_req){ .action = SNAPSHOT_REMOVE,
									  .name = rs->kept });
	if (rs->former_mode != SNAPSHOT_RESTORING)
		restore_end(rs, *rs->former_base ? rs->former_base : NULL);
}

int restore_repeat(struct restore *rs, int (*attempt)(struct restore *rs, void *ctx), void *ctx)
{
	for (unsigned n = 1;; n++) {
		const unsigned nr_connections = rs->link->nr_connections;
		int r = attempt(rs, ctx);

		if (r >= 0 || r == -EHOSTUNREACH || n == ATTEMPTS ||
		    (rs->link->conn && rs->link->nr_connections == nr_connections))
			return r;
	}
}

/* ---- cfs snapshot rollback ---- */

static int attempt_rollback(struct restore *rs, void *ctx)
{
	(void)ctx;
	return restore_begin(rs, false) ?:
		       restore_end(rs, rs->former_mode == SNAPSHOT_RECEIVED ? rs->base : NULL);
}

static void explain_rollback(const struct restore *rs, int err)
{
	const char *fs = rs->link->name;
	char needed[UNITS_LEN], free[UNITS_LEN];

	bar_clear();
	if (err == -EXDEV && !rs->has_changed)
		print_error(
			"cfs snapshot: filesystem %s: another filesystem has been created in it "
			"since %s: destroy that one, or copy the files from .snapshots\n",
			fs, rs->base);
	else if (err == -EFBIG && !rs->has_changed)
		print_error("cfs snapshot: filesystem %s: the rollback needs %s, and %s are free: "
			    "remove other snapshots, or enlarge the disk\n",
			    fs, units_size(rs->needed, needed), units_size(rs->free, free));
	else if (err == -EIO && !rs->has_changed)
		print_error("cfs snapshot: filesystem %s: a file in %s cannot be read, so nothing "
			    "was changed: copy the files from .snapshots with cp or rsync, which "
			    "name it\n",
			    fs, rs->base);
	else
		link_explain(rs->link, rs->base, err);
	if (rs->has_changed || rs->former_mode == SNAPSHOT_RESTORING)
		print_error(
			"cfs snapshot: %s stays read-only with mixed files: repeat the command, "
			"roll back to another snapshot, or run cfs snapshot writable --force\n",
			fs);
}

int snapshot_rollback(struct link *l, const struct snapshot_args *a)
{
	struct restore rs = restore_of(l);
	const struct snapshot *s = link_find(l, a->names[0]);
	int r;

	if (!s)
		return 1;
	if (s->flags & SNAPSHOT_IN_DOUBT) {
		print_error("cfs snapshot: filesystem %s: a repair may have lost a part of %s: "
			    "copy what "
			    "you need from .snapshots, and check it\n",
			    l->name, s->name);
		return 1;
	}
	snprintf(rs.base, sizeof(rs.base), "%s", s->name);
	rs.keeps_files = rs.former_mode == SNAPSHOT_WRITABLE;
	rs.checks_first = rs.former_mode != SNAPSHOT_RESTORING;
	r = restore_repeat(&rs, attempt_rollback, NULL);
	if (!r) {
		printf("%s: rolled back to %s\n", l->name, rs.base);
		if (*rs.kept)
			printf("The snapshot %s has the files as they were until now.\n", rs.kept);
		return 0;
	}
	if (!rs.has_changed)
		restore_call_off(&rs);
	explain_rollback(&rs, r);
	return 1;
}
