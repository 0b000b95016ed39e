/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/snapshot/table_io.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/volume/commit.h"
#include "common/log.h"

int table_io_load(struct volume *v)
{
	_cleanup_free_ struct snapshot_table *t = malloc(sizeof(*t));
	int r = t ? snapshot_table_load(store_view(v->store), t) : -ENOMEM;

	/* Blocks that were saved by sharing objects have no key `p`, so that sync is repeated too.
	 */
	if (!r && (snapshot_first_removed(t) || (t->nr && v->serving->objects.has_maps)))
		v->serving->snapshots.unsynced_removal_lsn = store_position(v->store).lsn;
	if (!r)
		v->serving->snapshots.table = TAKE_PTR(t);
	v->serving->snapshots.is_recovered = r == -ENOENT;
	return r == -ENOENT ? 0 : r;
}

void table_io_copy(const struct volume *v, struct snapshot_table *ret_table)
{
	const struct snapshot_table *t = v->serving->snapshots.table;

	*ret_table = t ? *t : (struct snapshot_table){ 0 };
}

static int put_table(const struct snapshot_table *t, const struct mode_before *before,
		     struct batch *b)
{
	struct snapshot_table stored = *t;

	if (before->is_stored) {
		stored.mode = before->mode;
		stored.base = before->base;
	}
	return snapshot_table_put(&stored, b);
}

int table_io_commit(struct volume *v, const struct snapshot_table *t)
{
	struct snapshot_service *s = &v->serving->snapshots;
	int r;

	if (!s->table)
		s->table = calloc(1, sizeof(*s->table));
	if (!s->table)
		return -ENOMEM;
	r = commit_txn(v, put_table(t, &s->before_restore, &v->txn.meta));
	if (!r)
		*s->table = *t;
	return r;
}

void table_io_event(struct volume *v, enum event_kind kind, const char *name, const char *reason)
{
	const struct file_service_conf *conf = &v->svc->conf;
	struct event_draft d;

	event_begin(&d, kind);
	event_add(&d, "fs", v->name);
	event_add(&d, "snapshot", name);
	if (reason)
		event_add(&d, "reason", reason);
	if (conf->post_event)
		conf->post_event(conf->event_ctx, &d);
}

int table_io_remove(struct volume *v, const struct snapshot *s, const char *reason)
{
	struct snapshot_table t;
	struct snapshot *removed;
	int r;

	if (s->id == v->serving->snapshots.before_restore.base)
		v->serving->snapshots.before_restore = (struct mode_before){ 0 };
	table_io_copy(v, &t);
	removed = snapshot_by_id(&t, s->id);
	removed->state = SNAPSHOT_REMOVED;
	r = table_io_commit(v, &t);
	if (!r)
		v->serving->snapshots.unsynced_removal_lsn = store_position(v->store).lsn;
	if (r < 0 || !reason)
		return r;
	log_info("snapshot", "%s: removed %s: %s", v->name, removed->name, reason);
	table_io_event(v, EVENT_SNAPSHOT_REMOVED, removed->name, reason);
	return 0;
}
