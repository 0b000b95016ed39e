/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disk_service.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cfsd/disks/disk_admin.h"
#include "cfsd/disks/replica_copy.h"
#include "cfsd/service/disk_io.h"
#include "cluster/member/cluster.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "wire/rpc/rpc.h"

enum {
	LOOK_MS = 1000,
	TURN_MS = 20, /* Thousands of nodes must not tell their classes at once. */
};

static void ordered(void *ctx, int status)
{
	(void)status; /* the next look tries again */
	((struct disk_service *)ctx)->is_ordering = false;
}

static void order(struct disk_service *s, enum config_cmd type, const void *cmd)
{
	struct wire_writer w = { 0 };

	if (!config_cmd_encode(&w, type, cmd)) {
		const struct wire_blob command = wire_blob_of(&w);

		s->is_ordering = true;
		cluster_order(s->cfsd->cluster, &command, ordered, s);
	}
	wire_writer_release(&w);
}

static void evict(struct disk_service *s, const struct cmd_fs_place *cmd)
{
	const struct config *c = s->cfsd->config;

	log_info("disk", "%s: no disk of this node has space for the replica, so %s gets it",
		 config_fs_by_id(c, cmd->fs)->name, config_node_by_id(c, cmd->add)->name);
	order(s, CMD_fs_place, cmd);
}

static bool has_untold_classes(const struct cfsd *d, const struct config_node *self)
{
	return self && d->config->level >= CONFIG_STORAGE_LEVEL &&
	       self->classes != disks_classes(d->disks);
}

static void cut_off_replicas(struct cfsd *d)
{
	for (size_t i = 0; i < d->config->nr_fs; i++) {
		const struct config_fs *fs = &d->config->fs[i];
		struct lease_position lost;

		if ((fs->nr_members < 2 && !fs->stripe) || !config_fs_is_member(fs, d->id.id) ||
		    !disks_cut_off(d->disks, fs->id, disk_report_is_last(d->config, fs, d->id.id)))
			continue;
		lost = disk_io_lost_position(d->disks, fs);
		cluster_report_position(d->cluster, &lost);
		if (!config_fs_in_sync(fs, d->id.id))
			cfsd_rescue_replica(d, fs->id);
	}
}

static void look(uv_timer_t *timer)
{
	struct disk_service *s = timer->data;
	struct cfsd *d = s->cfsd;
	const struct config_node *self = d->config ? config_node_by_id(d->config, d->id.id) : NULL;
	struct event_draft draft;
	struct cmd_fs_place cmd;

	if (!self)
		return;
	if (!s->is_ordering && has_untold_classes(d, self))
		order(s, CMD_node_set_classes,
		      &(struct cmd_node_set_classes){ self->id, disks_classes(d->disks) });
	if (!disks_are_managed(d->disks)) {
		if (!has_untold_classes(d, self))
			uv_timer_stop(timer);
		return;
	}
	while (disk_report_event(d->disks, &s->told, self->name, &draft))
		d->happened(d, &draft.event);
	cut_off_replicas(d);
	if (!s->is_ordering && disk_report_eviction(d->disks, d->config, self->id, &cmd))
		evict(s, &cmd);
}

void disk_service_follow(struct disk_service *s)
{
	const struct cfsd *d = s->cfsd;
	const struct config_node *self;

	if (!d || uv_is_active((uv_handle_t *)&s->timer) || uv_is_closing((uv_handle_t *)&s->timer))
		return;
	self = d->config ? config_node_by_id(d->config, d->id.id) : NULL;
	if (disks_are_managed(d->disks))
		uv_timer_start(&s->timer, look, LOOK_MS, LOOK_MS);
	else if (has_untold_classes(d, self))
		uv_timer_start(&s->timer, look, (uint64_t)(self - d->config->nodes) * TURN_MS,
			       LOOK_MS);
}

static void answer(struct cfsd *d, struct rpc_req *rq, const char *refusal, const char *dir)
{
	json_auto_t *disks = disk_report_json(d->disks, d->config, d->id.id);
	_cleanup_free_ char *text = json_dumps(disks, JSON_COMPACT);
	const struct msg_disk_control_rep rep = { refusal ?: "",
						  dir,
						  { text, text ? (uint32_t)strlen(text) : 0 } };

	rpc_reply(rq, text ? 0 : -ENOMEM, &rep);
}

static void change(uv_work_t *work)
{
	struct disk_service *s = work->data;

	if (s->action == DISK_ADD)
		s->refusal = disk_admin_add(s->cfsd->disks, s->dir);
	else if (s->action == DISK_FIND)
		s->refusal = disk_admin_find(s->cfsd->disks, s->dir);
	else if (s->action >= DISK_SET_SSD)
		s->refusal = disk_admin_set_class(s->cfsd->disks,
						  s->action == DISK_SET_SSD ? CLASS_SSD : CLASS_HDD,
						  s->dir);
	else
		s->refusal = disk_admin_remove(s->cfsd->disks, s->action == DISK_GIVE_UP, s->dir);
}

static void changed(uv_work_t *work, int cancelled)
{
	struct disk_service *s = work->data;

	(void)cancelled;
	if (!s->rq)
		return;
	answer(s->cfsd, TAKE_PTR(s->rq), s->refusal, s->dir);
	disk_service_follow(s);
}

static void measure(uv_work_t *work)
{
	struct disk_measure *m = work->data;

	m->status = replica_measure(m->dir, &m->bytes);
}

static void measured(uv_work_t *work, int cancelled)
{
	struct disk_measure *m = work->data;
	char text[48];
	const int len = snprintf(text, sizeof(text), "{\"bytes\":%" PRIu64 "}", m->bytes);

	(void)cancelled;
	if (m->rq)
		rpc_reply(TAKE_PTR(m->rq), m->status,
			  &(struct msg_disk_control_rep){ "", "", { text, (uint32_t)len } });
}

static void begin_measure(struct disk_service *s, struct rpc_req *rq, const char *name)
{
	const struct config_fs *fs = config_fs_by_name(s->cfsd->config, name);
	struct disk_measure *m = &s->measure;

	if (!fs || m->rq) {
		rpc_reply(rq, fs ? -EBUSY : -ENOENT, NULL);
		return;
	}
	*m = (struct disk_measure){ .work.data = m, .rq = rq };
	disks_find_replica(s->cfsd->disks, fs->id, m->dir);
	uv_queue_work(&s->cfsd->loop, &m->work, measure, measured);
}

static const char *check(const struct disk_service *s, const struct msg_disk_control_req *m)
{
	if (s->cfsd->config->level < DISKS_LEVEL)
		return "several disks need cluster level 9: run cfs upgrade";
	if (m->action >= DISK_SET_SSD && s->cfsd->config->level < CONFIG_STORAGE_LEVEL)
		return "classes need cluster level 10: run cfs upgrade";
	if (m->dir[0] != '/')
		return "the path of another node's disk must begin with /";
	return s->rq ? "another cfs disk command waits for a disk of this node: try again" : NULL;
}

static void on_control(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_disk_control_req *m = msg;
	struct disk_service *s = ctx;
	const char *refusal;

	(void)conn;
	if (!s->cfsd->config || m->action > DISK_MEASURE) {
		rpc_reply(rq, s->cfsd->config ? -EINVAL : -EAGAIN, NULL);
		return;
	}
	if (m->action == DISK_MEASURE) {
		begin_measure(s, rq, m->dir);
		return;
	}
	refusal = m->action == DISK_LIST ? "" : check(s, m);
	if (refusal) {
		answer(s->cfsd, rq, refusal, "");
		return;
	}
	s->rq = rq;
	s->action = (enum disk_action)m->action;
	snprintf(s->dir, sizeof(s->dir), "%s", m->dir);
	uv_queue_work(&s->cfsd->loop, &s->work, change, changed);
}

void disk_service_init(struct disk_service *s, struct cfsd *cfsd)
{
	*s = (struct disk_service){ .cfsd = cfsd, .work.data = s };
	uv_timer_init(&cfsd->loop, &s->timer);
	s->timer.data = s;
	rpc_handle(cfsd->rpc, MSG_disk_control, on_control, s);
	disk_service_follow(s);
}

void disk_service_release(struct disk_service *s)
{
	rpc_handle(s->cfsd->rpc, MSG_disk_control, NULL, NULL);
	if (s->rq)
		rpc_reply(TAKE_PTR(s->rq), -ESHUTDOWN, NULL);
	if (s->measure.rq)
		rpc_reply(TAKE_PTR(s->measure.rq), -ESHUTDOWN, NULL);
	uv_close((uv_handle_t *)&s->timer, NULL);
}
