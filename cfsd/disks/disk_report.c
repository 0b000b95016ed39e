/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/disk_report.h"

#include <errno.h>
#include <sys/param.h>

#include "cfsd/disks/disks_internal.h"
#include "cluster/config/config_stripe.h"
#include "cluster/lease/placement.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/disk/filling.h"
#include "common/log.h"

enum { HANG_MS = 60000, STATE_HANG_MS = 10000 };

/* ---- other nodes ---- */

bool disk_report_is_last(const struct config *c, const struct config_fs *fs, uint32_t self)
{
	return fs->nr_in_sync == 1 && config_fs_in_sync(fs, self) && !config_shard_is_spare(c, fs);
}

static uint32_t other_node(const struct config *c, const struct config_fs *fs)
{
	PLACEMENT_SCOPE(p);

	if (fs->chosen || placement_init(&p, c, NULL, NULL, NULL) < 0)
		return 0;
	return placement_replacement(&p, fs);
}

bool disk_report_eviction(struct disks *ds, const struct config *c, uint32_t self,
			  struct cmd_fs_place *ret_cmd)
{
	LOCK_SCOPE(&ds->lock);

	for (size_t i = 0; i < ds->nr_states; i++) {
		const struct config_fs *fs = config_fs_by_id(c, ds->states[i].fs);

		if (!ds->states[i].needs_other_node || !fs || !config_fs_is_member(fs, self) ||
		    config_fs_is_leaving(c, fs, self))
			continue;
		*ret_cmd = (struct cmd_fs_place){ fs->id, other_node(c, fs), self };
		if (ret_cmd->add)
			return true;
	}
	return false;
}

/* ---- the list ---- */

struct listing {
	struct disks *ds;
	const struct config *config;
	uint32_t self;
};

static json_t *last_replica_obstacle(const struct config *c, const struct config_fs *fs,
				     bool is_given_up)
{
	const char *remedy = is_given_up ? "start a node that has a stale replica" :
					   "lose the latest changes with cfs disk remove --give-up";

	for (size_t i = 0; is_given_up && i < fs->nr_members; i++)
		if (fs->members[i] != fs->server &&
		    config_node_by_id(c, fs->members[i])->state == NODE_UP)
			return NULL;
	return json_sprintf("it has the last in-sync replica of %s: bring the disk back, or %s",
			    fs->name, fs->nr_members > 1 ? remedy : "see FAILURES in cfs-disk(1)");
}

/* Why the replica cannot leave its disk without the administrator, or NULL. */
static json_t *obstacle(const struct listing *l, const struct replica_place *p,
			const struct config_fs *fs)
{
	const struct replica_state *s = disks_state(l->ds, p->fs);
	const struct disk_health *h = &l->ds->health[p->disk];

	if (h->error && fs->stripe && config_shard_is_spare(l->config, fs))
		return NULL;
	if (h->error && disk_report_is_last(l->config, fs, l->self))
		return last_replica_obstacle(l->config, fs,
					     l->ds->table.disks[p->disk].is_given_up);
	if (!config_fs_is_member(fs, l->self) || config_fs_is_leaving(l->config, fs, l->self))
		return NULL;
	if (s->move_error == -EEXIST)
		return json_sprintf("another disk has an unknown copy of %s in fs/%u: save it with "
				    "cfs export, or delete it",
				    fs->name, fs->id);
	if (s->move_error)
		return json_sprintf("%s cannot be copied (%s): check the disks, and run cfs scrub",
				    fs->name, disk_error_text(s->move_error));
	if (s->needs_other_node && !other_node(l->config, fs))
		return json_sprintf(
			"no other disk has space for %s: add a disk, or move the replica "
			"with cfs fs copies",
			fs->name);
	return NULL;
}

static void add_replica(const struct listing *l, uint32_t disk, const struct replica_place *p,
			json_t *object)
{
	const struct config_fs *fs = config_fs_by_id(l->config, p->fs);
	const struct replica_state *s = disks_state(l->ds, p->fs);
	const struct disk_move *m = &l->ds->move;
	json_t *why = NULL;

	if (!fs)
		return;
	if (p->disk == disk) {
		json_array_append_new(json_object_get(object, "replicas"), json_string(fs->name));
		why = obstacle(l, p, fs);
	} else if (s->is_ready && !s->has_no_damage && m->fs != p->fs) {
		why = json_sprintf(
			"it keeps an old copy of %s, which has damage or a loss of data: "
			"see cfs status",
			fs->name);
	}
	if (l->ds->health[disk].error == -ETIMEDOUT && l->ds->table.disks[disk].is_retired &&
	    !why &&
	    (p->disk == disk ? !config_fs_is_member(fs, l->self) :
			       disks_has_fence(l->ds, p->fs, disk)))
		why = json_sprintf("it hangs, so the old copy of %s cannot be closed: detach the "
				   "disk, or reboot",
				   fs->name);
	if (why)
		json_object_set_new(object, "obstacle", why);
	if (m->fs == p->fs && m->from == disk)
		json_object_set_new(object, "moving",
				    json_pack("{ss ss sI sI}", "filesystem", fs->name, "to",
					      l->ds->table.disks[m->to].dir, "copied",
					      (json_int_t)MIN(m->copied, m->total), "total",
					      (json_int_t)m->total));
}

static json_t *describe(const struct listing *l, uint32_t disk)
{
	const struct disk_table *t = &l->ds->table;
	const struct disk_health *h = &l->ds->health[disk];
	const bool hangs = disk == DISK_OF_STATE && disks_state_hang_ms(l->ds) >= STATE_HANG_MS;
	const int error = hangs ? -ETIMEDOUT : h->error;
	const struct statvfs st = h->error ? (struct statvfs){ 0 } : h->space;
	const char *state = t->disks[disk].is_retired ? "unused" : "ok";
	json_t *object = json_pack("{ss ss? sI sI sI sI s[] sn sn}", "dir", t->disks[disk].dir,
				   "error", error ? disk_error_text(error) : NULL, "size",
				   (json_int_t)st.f_blocks * (json_int_t)st.f_frsize, "free",
				   (json_int_t)st.f_bavail * (json_int_t)st.f_frsize, "inodes",
				   (json_int_t)st.f_files, "free_inodes", (json_int_t)st.f_favail,
				   "replicas", "moving", "obstacle");
	bool is_needed = disk != DISK_OF_STATE;

	for (size_t i = 0; i < t->nr_places; i++) {
		if (t->places[i].disk != disk && !(t->places[i].old_disks & DISK_BIT(disk)))
			continue;
		is_needed = true;
		add_replica(l, disk, &t->places[i], object);
	}
	if (is_needed && t->disks[disk].is_retired)
		state = "emptying";
	else if (error)
		state = "failed";
	json_object_set_new(object, "state", json_string(state));
	json_object_update_new(object,
			       json_pack("{ss? sb}", "class",
					 h->kind.disk_class ? disk_class_name(h->kind.disk_class) :
							      NULL,
					 "class_guessed", h->kind.is_guessed));
	return object;
}

json_t *disk_report_json(struct disks *ds, const struct config *c, uint32_t self)
{
	LOCK_SCOPE(&ds->lock);
	const struct listing l = { ds, c, self };
	json_t *all = json_array();

	statvfs(ds->table.disks[DISK_OF_STATE].dir, &ds->health[DISK_OF_STATE].space);
	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (*ds->table.disks[i].dir)
			json_array_append_new(all, describe(&l, i));
	return all;
}

/* ---- events ---- */

/* True if that changes the set. */
static bool update(uint64_t *set, uint32_t disk, bool is_member)
{
	const uint64_t former = *set;

	*set = is_member ? former | DISK_BIT(disk) : former & ~DISK_BIT(disk);
	return *set != former;
}

static enum event_kind next_change(const struct disk_health *h, uint32_t disk,
				   struct disks_told *told)
{
	const bool is_filling = disk_is_filling(&h->space, told->filling & DISK_BIT(disk));

	if (update(&told->failed, disk, h->error))
		return h->error ? EVENT_DISK_FAILED : EVENT_DISK_RETURNED;
	if (update(&told->filling, disk, is_filling))
		return is_filling ? EVENT_DISK_FILLING : EVENT_DISK_RECOVERED;
	return EVENT_KINDS;
}

/* cfs-migrated watches the state directory. */
bool disk_report_event(struct disks *ds, struct disks_told *told, const char *node,
		       struct event_draft *ret_draft)
{
	LOCK_SCOPE(&ds->lock);

	for (uint32_t i = DISK_OF_STATE + 1; i < DISKS_MAX; i++) {
		const struct disk_health *h = &ds->health[i];
		const char *dir = ds->table.disks[i].dir;
		enum event_kind kind;

		if (h->probe_ms && monotonic_ms() > h->probe_ms + HANG_MS)
			disks_set_error(ds, i, -ETIMEDOUT);
		kind = next_change(h, i, told);
		if (kind == EVENT_KINDS || !*dir)
			continue;
		event_begin(ret_draft, kind);
		event_add(ret_draft, "node", node);
		event_add(ret_draft, "disk", dir);
		if (h->error) {
			event_add(ret_draft, "reason", disk_error_text(h->error));
			log_error(
				"disk",
				"the disk %s has failed: %s. Bring it back, or run cfs disk remove",
				dir, disk_error_text(h->error));
		} else {
			event_add_number(ret_draft, "size", h->space.f_blocks * h->space.f_frsize);
			event_add_number(ret_draft, "free", h->space.f_bavail * h->space.f_frsize);
			event_add_number(ret_draft, "free_inodes", h->space.f_favail);
		}
		return true;
	}
	return false;
}
