/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/service/disk_io.h"

#include <utlist.h>

#include "cfsd/clients/tenure_io.h"
#include "cfsd/disk/witness.h"
#include "cfsd/disks/disk_report.h"
#include "cfsd/disks/disks.h"
#include "cfsd/replica/followers.h"
#include "cfsd/replica/usage_io.h"
#include "cfsd/service/drive.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/handover.h"
#include "cluster/config/config_rebuild.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"

enum { HAND_OVER_MS = 2000 };

bool disk_io_is_closing(const struct file_service *svc, uint32_t fs)
{
	for (const struct volume *v = svc->closing; v; v = v->next)
		if (v->fs == fs)
			return true;
	return false;
}

/* No replica may serve before the mounts have stopped trusting what this one has told them. */
void disk_io_finish(struct file_service *svc, bool all)
{
	struct volume *v, *next;

	DL_FOREACH_SAFE(svc->closing, v, next) {
		if (!all && (v->nr_workers ||
			     volume_now_ms(v) < v->stopped_ms + TIME_STALE_MS + TIME_LATE_MS))
			continue;
		if (!v->nr_workers)
			store_close(TAKE_PTR(v->store));
		DL_DELETE(svc->closing, v);
		volume_unref(v);
	}
}

static void close_soon(struct volume *v, bool has_failed)
{
	struct file_service *svc = v->svc;

	if (!v->close_by_ms)
		v->close_by_ms = volume_now_ms(v) + HAND_OVER_MS;
	if (v->changing || (v->serves && volume_now_ms(v) < v->close_by_ms &&
			    (handover_begin(v, 0, true) >= 0 || tenure_io_recall_for_stop(v))))
		return;
	if (has_failed && v->store) {
		v->distrust = true;
		witness_note_loss(store_witness(v->store));
	}
	while (v->nr_followers)
		follower_drop(v, v->followers[0].node);
	v->refs++;
	drive_end(v);
	DL_APPEND(svc->closing, v);
}

bool disk_io_close_fenced(struct file_service *svc, uint32_t fs)
{
	struct volume *v = volume_find(svc, fs);

	if (!v)
		return !disk_io_is_closing(svc, fs);
	v->close_by_ms = volume_now_ms(v); /* It has nothing to hand over. */
	close_soon(v, true);
	return false;
}

static bool is_ready(const struct volume *v, const struct config_fs *fs)
{
	return v && v->store && !v->store_broken && !v->distrust && !v->recovering && !v->resync &&
	       v->rollback.has_settled && repl_copy(v->repl) == LEASE_COPY_WHOLE &&
	       config_fs_in_sync(fs, v->svc->conf.self);
}

static bool is_replaceable(const struct file_service *svc, const struct config_fs *fs)
{
	const struct config_node *server = config_node_by_id(svc->config, fs->server);

	return !config_fs_in_sync(fs, svc->conf.self) && server && server->state == NODE_UP &&
	       svc->host.is_current(svc->host.ctx, svc->config->version);
}

static struct replica_news news_of(struct file_service *svc, const struct config_fs *fs,
				   struct volume *v)
{
	struct replica_news news = {
		.is_closed = !v && !disk_io_is_closing(svc, fs->id),
		.is_replaceable = is_replaceable(svc, fs),
		.rebuild_after_ms = config_rebuild_after_s(svc->config) * UINT64_C(1000),
		.rate = config_fs_rate(svc->config, fs),
	};

	if (is_ready(v, fs)) {
		json_auto_t *loss = data_loss_json(v);

		news.data = store_data(v->store);
		news.bytes = usage_io_bytes(v);
		news.has_no_damage = json_is_null(loss) && !damage_is_known(v->store) &&
				     !store_is_unreadable(v->store);
	}
	return news;
}

struct lease_position disk_io_lost_position(struct disks *ds, const struct config_fs *fs)
{
	/* The leader then replaces a shard volume at once, if the others have all of its data. */
	const bool is_given_up = disks_is_given_up(ds, fs->id) ||
				 (fs->stripe && disks_is_written_off(ds, fs->id));

	return (struct lease_position){ fs->id, .at = fs->epoch, .copy = LEASE_COPY_NONE,
					.given_up = is_given_up };
}

/* Otherwise the leader would wait for this node, since it is alive. */
static void report_lost(struct file_service *svc, const struct config_fs *fs)
{
	const struct lease_position none = disk_io_lost_position(svc->conf.disks, fs);

	if (config_fs_in_sync(fs, svc->conf.self))
		disks_note_reported_lost(svc->conf.disks, fs->id);
	svc->host.report(svc->host.ctx, &none);
}

enum disk_verdict disk_io_poll(struct file_service *svc, const struct config_fs *fs)
{
	const bool is_last = disk_report_is_last(svc->config, fs, svc->conf.self);
	struct volume *v = volume_find(svc, fs->id);
	const struct replica_news news = news_of(svc, fs, v);
	const enum replica_order order = disks_poll_replica(svc->conf.disks, fs->id, &news);

	/* The last replica serves what its failed disk can still read. */
	if (v && (order == REPLICA_ABANDON || order == REPLICA_CUT_OFF ||
		  (order == REPLICA_CLOSE && (news.data || v->close_by_ms)) ||
		  (order == REPLICA_FAILED && !is_last))) {
		close_soon(v, order == REPLICA_FAILED || order == REPLICA_CUT_OFF);
		return DISK_IO_BUSY;
	}
	if (v) {
		v->close_by_ms = 0;
		return DISK_IO_OPEN;
	}
	if (!news.is_closed || order == REPLICA_CLOSE)
		return DISK_IO_BUSY;
	if (order == REPLICA_FAILED && (!is_last || disks_is_given_up(svc->conf.disks, fs->id)))
		report_lost(svc, fs);
	return order == REPLICA_USE ? DISK_IO_OPEN : DISK_IO_WAIT;
}
