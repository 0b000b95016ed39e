/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/conflicts.h"

#include "cfsd/volume/commit.h"
#include "cfsd/volume/handover.h"
#include "cluster/events/event.h"
#include "common/encoding/json.h"
#include "common/log.h"
#include "fs/reapply/conflict.h"

/* The loop stands still while the keys are read. */
enum { READ_MAX = 1000, NAMED_MAX = 20 };

void conflicts_announce(struct volume *v, const struct wire_conflict *c)
{
	const struct file_service_conf *conf = &v->svc->conf;
	struct event_draft d;

	log_warn("fs",
		 "%s: changes that %s had not written back conflict with another node's, and are "
		 "kept in %s",
		 v->name, c->node, c->path);
	event_begin(&d, EVENT_FS_CONFLICT);
	event_add(&d, "fs", v->name);
	event_add(&d, "node", c->node);
	event_restrict(&d, c->uid, false);
	event_add(&d, "path", c->path);
	if (conf->post_event)
		conf->post_event(conf->event_ctx, &d);
}

/* Returns their number. */
static unsigned list_conflicts(struct volume *v, json_t *paths)
{
	const struct fs_view *view = store_view(v->store);
	VIEW_SCAN(s, view, KEY_CONFLICT(0), VIEW_SAME_KIND);
	unsigned count = 0;

	for (unsigned i = 0; i < READ_MAX && view_next(&s); i++) {
		struct wire_conflict c;
		const int r = conflict_load(view, &s.at, &c);

		if (!r)
			batch_del(&v->txn.meta, s.at.key, s.at.klen);
		if (r > 0 && !(c.dir == INODE_ROOT && conflict_is_settled(view, c.ino)) &&
		    count++ < NAMED_MAX)
			json_array_append_new(paths, json_string(c.path));
	}
	return count;
}

json_t *conflicts_json(struct volume *v)
{
	json_auto_t *paths = json_array();
	const unsigned count = list_conflicts(v, paths);

	if (!txn_is_empty(&v->txn) && !handover_is_under_way(v))
		commit_txn(v, 0);
	txn_clear(&v->txn);
	return count ? json_pack("{si sO}", "count", (int)count, "paths", paths) : NULL;
}
