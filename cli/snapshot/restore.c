/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/restore.h"

#include <errno.h>
#include <time.h>

#include "cli/lib/bar.h"
#include "cli/lib/units.h"
#include "cli/snapshot/progress.h"
#include "cli/snapshot/restore_quotas.h"
#include "cli/snapshot/retention.h"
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

int restore_confirm(struct restore *rs)
{
	int r;

	if (rs->is_confirmed)
		return 0;
	r = link_control(rs->link,
			 (struct msg_snapshot_control_req){ .action = SNAPSHOT_RESTORE_CONFIRM });
	rs->is_confirmed = !r || r == -EINVAL;
	return rs->is_confirmed ? 0 : r;
}

static int call_operation(void *restore, enum msg_type type, void *req, struct wire_writer *reply)
{
	struct restore *rs = restore;
	int r = op_is_change(type) ? restore_confirm(rs) : 0;

	if (r < 0)
		return r;
	r = rs->link->calls.call(rs->link, type, req, reply);
	rs->has_changed |= op_is_change(type) && (r >= 0 || r == -ENOTCONN);
	return r;
}

static void remove_kept(struct restore *rs)
{
	if (*rs->kept)
		link_control(rs->link, (struct msg_snapshot_control_req){ .action = SNAPSHOT_REMOVE,
									  .name = rs->kept });
	rs->kept[0] = 0;
}

void restore_print_kept(const struct restore *rs)
{
	if (*rs->kept)
		printf("The snapshot %s has the files as they were until now.\n", rs->kept);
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
	/* The filesystem was writable again after a failover, so an earlier one may be outdated. */
	if (rs->has_changed)
		restore_print_kept(rs);
	else
		remove_kept(rs);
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

static int check(struct restore *rs, uint32_t present, uint32_t base)
{
	struct link *l = rs->link;
	struct stream_space needed = { .calls = &l->calls, .base = present };
	struct progress p = { .title = "checking", .next = { stream_space_put, &needed } };
	struct msg_statfs_rep space;
	int r;

	r = stream_send(&l->calls, present, base,
			SEND_KEEPS_JUNCTIONS | SEND_SHARES | SEND_READS_SHARED,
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

int restore_roll_back(struct restore *rs)
{
	struct link *l = rs->link;
	const uint32_t base = l->table.base;
	struct applier a = { .calls = &rs->calls,
			     .nonce = primary_link_random(),
			     .snapshot = base };
	struct progress p = { .title = "rolling back", .next = { applier_put, &a } };
	uint32_t id;
	int r = take_present(rs, &id);

	if (!r && rs->checks_first && !rs->has_changed)
		r = check(rs, id, base);
	if (!r)
		r = stream_send(&l->calls, id, base, SEND_KEEPS_JUNCTIONS | SEND_SHARES,
				&(struct stream_sink){ progress_put, &p });
	applier_release(&a);
	/* Otherwise all that follows would have to be saved for it. */
	link_remove_temporary(l);
	return r;
}

int restore_begin(struct restore *rs)
{
	struct link *l = rs->link;
	int r = link_control(l,
			     (struct msg_snapshot_control_req){ .action = SNAPSHOT_RESTORE_BEGIN,
								.name = rs->base,
								.flags = SNAPSHOT_WILL_CONFIRM });

	if (r < 0)
		return r;
	rs->calls = (struct fs_calls){ call_operation, rs };
	rs->has_begun = true;
	rs->is_confirmed = false;
	if (l->flags & SNAPSHOT_WAS_WRITABLE) {
		rs->former_mode = SNAPSHOT_WRITABLE;
		rs->former_base[0] = 0;
		rs->keeps_files = true;
	}
	return 0;
}

int restore_end(struct restore *rs, const char *received)
{
	return link_control(rs->link, (struct msg_snapshot_control_req){
					      .action = SNAPSHOT_RESTORE_END, .name = received });
}

/* The snapshot of the files from before this restore, or from before the one that it repeats. */
static const struct snapshot *former_files(const struct restore *rs)
{
	const struct snapshot_table *t = &rs->link->table;

	if (rs->former_mode != SNAPSHOT_RESTORING)
		return snapshot_by_name(t, *rs->kept ? rs->kept : rs->former_base);
	/* Nobody else can take a snapshot during a restore, so it is the newest. */
	for (size_t i = t->nr; i-- > 0;)
		if (snapshot_is_listed(&t->all[i]))
			return &t->all[i];
	return NULL;
}

int restore_tree_quotas(struct restore *rs)
{
	const struct link *l = rs->link;
	const struct snapshot *former = former_files(rs);
	const bool is_base = former == snapshot_by_name(&l->table, rs->base);
	/* Of two quotas that one path has had, the later wins. */
	int r = is_base ? 0 : restore_quotas(&rs->calls, l->name, former);

	return r ?: restore_quotas(&rs->calls, l->name, snapshot_by_name(&l->table, rs->base));
}

void restore_call_off(struct restore *rs)
{
	if (!rs->has_begun || !rs->link->primary.conn)
		return;
	remove_kept(rs);
	if (rs->former_mode != SNAPSHOT_RESTORING)
		restore_end(rs, *rs->former_base ? rs->former_base : NULL);
}

int restore_repeat(struct restore *rs, int (*attempt)(struct restore *rs, void *ctx), void *ctx)
{
	for (unsigned n = 1;; n++) {
		const unsigned nr_connections = rs->link->primary.nr_connections;
		int r = attempt(rs, ctx);

		if (r >= 0 || r == -EHOSTUNREACH || n == ATTEMPTS ||
		    (rs->link->primary.conn && rs->link->primary.nr_connections == nr_connections))
			return r;
	}
}

/* ---- cfs snapshot rollback ---- */

static int attempt_rollback(struct restore *rs, void *ctx)
{
	int r = restore_begin(rs);

	(void)ctx;
	if (!r && !(rs->link->flags & SNAPSHOT_WAS_AT_BASE))
		r = restore_roll_back(rs) ?: restore_tree_quotas(rs);
	return r ?: restore_end(rs, rs->former_mode == SNAPSHOT_RECEIVED ? rs->base : NULL);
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
		restore_print_kept(&rs);
		retention_warn(l);
		return 0;
	}
	if (!rs.has_changed)
		restore_call_off(&rs);
	explain_rollback(&rs, r);
	return 1;
}
