/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/events/config_events.h"

#include <string.h>

#include "cluster/config/config_job.h"
#include "cluster/config/config_stripe.h"

struct diff {
	const struct config *before, *after;
	config_event_fn fn;
	void *ctx;
	size_t nr_events;
	struct event_draft draft;
};

static void emit(struct diff *d)
{
	d->draft.event.since = d->before->version;
	d->draft.event.version = d->after->version;
	d->fn(d->ctx, &d->draft);
	d->nr_events++;
}

/* ---- nodes ---- */

static bool is_up(const struct config_node *n)
{
	return n && n->state == NODE_UP;
}

static void emit_node(struct diff *d, enum event_kind kind, const struct config_node *n)
{
	event_begin(&d->draft, kind);
	event_add(&d->draft, "node", n->name);
	event_add_number(&d->draft, "node_id", n->id);
	event_add(&d->draft, "address", n->host);
	emit(d);
}

static void diff_node(struct diff *d, const struct config_node *n)
{
	const struct config_node *old = config_node_by_id(d->before, n->id);
	bool was_drained = old && old->use == NODE_DRAINED;

	if (!old)
		emit_node(d, EVENT_NODE_JOINED, n);
	if (is_up(old) != is_up(n))
		emit_node(d, is_up(n) ? EVENT_NODE_UP : EVENT_NODE_DOWN, n);
	if (was_drained != (n->use == NODE_DRAINED))
		emit_node(d, was_drained ? EVENT_NODE_UNDRAINED : EVENT_NODE_DRAINED, n);
	if (old && config_key_is_known(old) && memcmp(old->key, n->key, sizeof(n->key)) != 0)
		emit_node(d, EVENT_KEY_REPLACED, n);
}

static void diff_old_node(struct diff *d, const struct config_node *old)
{
	if (config_node_by_id(d->after, old->id))
		return;
	if (is_up(old))
		emit_node(d, EVENT_NODE_DOWN, old);
	emit_node(d, EVENT_NODE_REMOVED, old);
}

/* ---- filesystems ---- */

static void add_node(struct diff *d, const char *key, uint32_t id)
{
	const struct config_node *n = config_node_by_id(d->after, id);

	if (!n)
		n = config_node_by_id(d->before, id);
	if (n)
		event_add(&d->draft, key, n->name);
}

static void begin_fs(struct diff *d, enum event_kind kind, const struct config_fs *fs)
{
	event_begin(&d->draft, kind);
	event_add(&d->draft, "fs", fs->name);
}

/* NODE 0: the event names none. */
static void emit_fs(struct diff *d, enum event_kind kind, const struct config_fs *fs, uint32_t node)
{
	begin_fs(d, kind, fs);
	add_node(d, "node", node);
	emit(d);
}

static void diff_primary(struct diff *d, const struct config_fs *old, const struct config_fs *fs)
{
	bool was_served = is_up(config_node_by_id(d->before, old->server));
	bool is_served = is_up(config_node_by_id(d->after, fs->server));
	/* After a failover the former primary is out of sync. */
	bool is_planned = was_served && config_fs_in_sync(fs, old->server);

	if (fs->server && fs->server != old->server && !fs->is_data) {
		begin_fs(d, is_planned ? EVENT_FS_MOVED : EVENT_FS_FAILOVER, fs);
		add_node(d, "from", old->server);
		add_node(d, "to", fs->server);
		emit(d);
	}
	if (was_served != is_served)
		emit_fs(d, is_served ? EVENT_FS_AVAILABLE : EVENT_FS_UNAVAILABLE, fs, 0);
}

/* A shard volume may be away. The first slot of a set tells when too many are. */
static void diff_stripe(struct diff *d, const struct config_fs *fs)
{
	struct stripe before, after;
	bool is_served;

	if (fs->slot || !config_stripe_load(d->before, fs->stripe, &before) ||
	    !config_stripe_load(d->after, fs->stripe, &after) || fs != after.slots[0])
		return;
	is_served = config_stripe_faults(d->after, &after) >= 0;
	if (is_served != (config_stripe_faults(d->before, &before) >= 0))
		emit_fs(d, is_served ? EVENT_FS_AVAILABLE : EVENT_FS_UNAVAILABLE, fs, 0);
}

static void diff_replicas(struct diff *d, const struct config_fs *old, const struct config_fs *fs)
{
	for (size_t i = 0; i < fs->nr_members; i++) {
		uint32_t node = fs->members[i];
		bool in_sync = config_fs_in_sync(fs, node);

		if (!config_fs_is_member(old, node))
			emit_fs(d, EVENT_REPLICA_ADDED, fs, node);
		if (in_sync && !config_fs_in_sync(old, node))
			emit_fs(d, EVENT_REPLICA_SYNCED, fs, node);
		if (!in_sync && config_fs_in_sync(old, node) &&
		    !config_fs_is_leaving(d->after, fs, node))
			emit_fs(d, EVENT_REPLICA_LOST, fs, node);
	}
	for (size_t i = 0; i < old->nr_members; i++)
		if (!config_fs_is_member(fs, old->members[i]))
			emit_fs(d, EVENT_REPLICA_REMOVED, fs, old->members[i]);
}

static void diff_fs(struct diff *d, const struct config_fs *fs)
{
	const struct config_fs *old = config_fs_by_id(d->before, fs->id);

	/* Each node has many data volumes, so only their outages are events. */
	if (fs->is_data) {
		if (old && fs->stripe)
			diff_stripe(d, fs);
		else if (old)
			diff_primary(d, old, fs);
		return;
	}
	if (!old) {
		emit_fs(d, EVENT_FS_CREATED, fs, 0);
		diff_replicas(d, &(struct config_fs){ 0 }, fs);
		return;
	}
	if (strcmp(old->name, fs->name) != 0) {
		begin_fs(d, EVENT_FS_RENAMED, fs);
		event_add(&d->draft, "old_name", old->name);
		emit(d);
	}
	diff_primary(d, old, fs);
	diff_replicas(d, old, fs);
}

/* ---- declared jobs ---- */

static void begin_job(struct diff *d, enum event_kind kind, const struct config_job *job)
{
	event_begin(&d->draft, kind);
	event_add(&d->draft, "name", job->name);
	event_add_number(&d->draft, "uid", job->owner);
}

static void emit_job(struct diff *d, enum event_kind kind, const struct config_job *job)
{
	begin_job(d, kind, job);
	if (kind == EVENT_JOB_CHANGED)
		event_add(&d->draft, "wish", job->wish == JOB_WISH_RUN ? "run" : "stop");
	emit(d);
}

/* About the last run of COPY. REASON may hold a check's output. */
static void emit_copy(struct diff *d, enum event_kind kind, const struct config_job *job,
		      const struct config_copy *copy, const char *reason)
{
	begin_job(d, kind, job);
	event_add_number(&d->draft, "copy", (uint64_t)(copy - job->copies) + 1);
	event_add_number(&d->draft, "run", copy->run);
	add_node(d, "node", copy->node);
	event_restrict(&d->draft, job->owner, false);
	if (*reason)
		event_add(&d->draft, "reason", reason);
	/* Frequent runs must not push the events of nodes and filesystems out of all logs. */
	d->draft.keeper = kind == EVENT_COPY_LOST ? 0 : copy->node;
	emit(d);
}

static void emit_state(struct diff *d, const struct config_job *job, const struct config_copy *copy)
{
	if (copy->state == COPY_READY)
		emit_copy(d, EVENT_COPY_READY, job, copy, "");
	else if (copy->state == COPY_FINISHED)
		emit_copy(d, EVENT_COPY_FINISHED, job, copy, "");
	else if (copy->state == COPY_FAILED)
		emit_copy(d, EVENT_COPY_FAILED, job, copy, copy->reason);
	else if (copy->state == COPY_STOPPED)
		emit_copy(d, EVENT_COPY_STOPPED, job, copy, copy->reason);
	else if (copy->state == COPY_LOST)
		emit_copy(d, EVENT_COPY_LOST, job, copy, "");
}

/* A lost run leaves no reason. */
static enum event_kind end_before_restart(const struct config_copy *copy)
{
	if (copy->cause == COPY_CAUSE_HOME_DOWN)
		return EVENT_COPY_STOPPED;
	return *copy->reason ? EVENT_COPY_FAILED : EVENT_COPY_LOST;
}

/* The ends of the runs of OLD that the new configuration does not show. JOB may be NULL. */
static void diff_old_copies(struct diff *d, const struct config_job *old,
			    const struct config_job *job)
{
	for (size_t i = 0; i < old->nr_copies; i++) {
		const struct config_copy *was = &old->copies[i];
		const struct config_copy *is = job && i < job->nr_copies ? &job->copies[i] : NULL;
		const bool has_node = is_up(config_node_by_id(d->after, was->node));

		if (!config_copy_is_active(was))
			continue;
		/* A copy that is no longer wanted goes in the change that ends its run. */
		if (!is)
			emit_copy(d, has_node ? EVENT_COPY_STOPPED : EVENT_COPY_LOST, old, was, "");
		/* The restart has followed at once. */
		else if (is->run == was->run + 1 && is->restarts > was->restarts &&
			 config_copy_is_active(is))
			emit_copy(d, end_before_restart(is), old, was, is->reason);
	}
}

static void diff_old_job(struct diff *d, const struct config_job *old)
{
	if (config_job_by_id(d->after, old->id))
		return;
	diff_old_copies(d, old, NULL);
	emit_job(d, EVENT_JOB_REMOVED, old);
}

static void diff_job(struct diff *d, const struct config_job *job)
{
	const struct config_job *old = config_job_by_id(d->before, job->id);

	if (!old)
		emit_job(d, EVENT_JOB_ADDED, job);
	else if (old->revision != job->revision && job->wish != JOB_WISH_REMOVE)
		emit_job(d, EVENT_JOB_CHANGED, job);
	if (old)
		diff_old_copies(d, old, job);
	for (size_t i = 0; i < job->nr_copies; i++) {
		const struct config_copy *is = &job->copies[i];

		if (!old || i >= old->nr_copies || old->copies[i].run != is->run ||
		    old->copies[i].state != is->state)
			emit_state(d, job, is);
	}
}

static void diff_all(struct diff *d)
{
	if (d->after->ca_serial != d->before->ca_serial) {
		event_begin(&d->draft, EVENT_CA_REPLACED);
		emit(d);
	}
	/* Removals come first, because a name may be in use again. */
	for (size_t i = 0; i < d->before->nr_nodes; i++)
		diff_old_node(d, &d->before->nodes[i]);
	for (size_t i = 0; i < d->after->nr_nodes; i++)
		diff_node(d, &d->after->nodes[i]);
	for (size_t i = 0; i < d->before->nr_fs; i++)
		if (!d->before->fs[i].is_data && !config_fs_by_id(d->after, d->before->fs[i].id))
			emit_fs(d, EVENT_FS_DESTROYED, &d->before->fs[i], 0);
	for (size_t i = 0; i < d->after->nr_fs; i++)
		diff_fs(d, &d->after->fs[i]);
	for (size_t i = 0; i < d->before->nr_jobs; i++)
		diff_old_job(d, &d->before->jobs[i]);
	for (size_t i = 0; i < d->after->nr_jobs; i++)
		diff_job(d, &d->after->jobs[i]);
}

size_t config_events_follow(const struct config **seen, const struct config *now,
			    config_event_fn fn, void *ctx)
{
	struct diff d = { .before = *seen, .after = now, .fn = fn, .ctx = ctx };

	if (d.before && now->version <= d.before->version)
		return 0;
	/* Without filesystems it is the stand-in for a damaged file: see config_recall(). */
	if (d.before && d.before->nr_fs)
		diff_all(&d);
	config_set(seen, now);
	return d.nr_events;
}
