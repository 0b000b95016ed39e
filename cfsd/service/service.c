/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The file service: a volume for each filesystem that the configuration gives this node, and every message to the one it is about. */
#include "cfsd/service/service.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/shard_fill.h"
#include "cfsd/objects/spreading.h"
#include "cfsd/quota/cap_io.h"
#include "cfsd/replica/catch_up.h"
#include "cfsd/replica/copy_serve.h"
#include "cfsd/replica/donors.h"
#include "cfsd/disks/disks.h"
#include "cfsd/disks/fence.h"
#include "cfsd/service/disk_io.h"
#include "cfsd/service/drive.h"
#include "cfsd/clients/atime_io.h"
#include "cfsd/clients/fence.h"
#include "cfsd/replica/follow.h"
#include "cfsd/replica/followers.h"
#include "cfsd/volume/handover.h"
#include "cfsd/quota/ledger_io.h"
#include "cfsd/clients/lock_io.h"
#include "cfsd/clients/move_io.h"
#include "cfsd/service/operation.h"
#include "cfsd/service/readers.h"
#include "cfsd/service/replica_read.h"
#include "cfsd/clients/session_io.h"
#include "cfsd/replica/repair.h"
#include "cfsd/replica/scrub.h"
#include "cfsd/replica/scrub_files.h"
#include "cfsd/replica/scrub_read.h"
#include "cfsd/replica/sync.h"
#include "cfsd/clients/tenure_io.h"
#include "cfsd/service/wish.h"
#include "cfsd/snapshot/control.h"
#include "cfsd/snapshot/full_disk.h"
#include "cfsd/snapshot/upkeep.h"
#include "common/by_id.h"
#include "common/log.h"

enum { FILE_OPS = 2 /* page of messages.def */, LEAVE_LOOK_MS = 20 };

static void run_scrub_control(struct request *r)
{
	json_auto_t *more = json_pack("{so* so*}", "space", spreading_space_json(r->v), "removed_for_space", snapshot_removal_json(r->v));

	scrub_control(r, snapshot_schedule_problem(r->v), more);
}

/* Each begins with the number of its filesystem. Every other message of the page FILE_OPS is a row of ops.def. */
static const struct message_kind kinds[] = {
	{ .type = MSG_session_open, .needs = NEEDS_ADMISSION, .run = session_io_open },
	{ .type = MSG_session_close, .needs = NEEDS_ADMISSION, .run = session_io_close },
	{ .type = MSG_lock, .needs = NEEDS_SESSION },
	{ .type = MSG_lock_cancel, .needs = NEEDS_SESSION, .run = lock_io_cancel },
	{ .type = MSG_lock_moved, .needs = NEEDS_SESSION, .run = lock_io_moved },
	{ .type = MSG_touch_atimes, .needs = NEEDS_SESSION, .run = atime_io_touch },
	{ .type = MSG_take, .needs = NEEDS_SESSION, .run = tenure_io_take },
	{ .type = MSG_ship, .needs = NEEDS_SESSION, .run = tenure_io_ship },
	{ .type = MSG_fs_unowned, .needs = NEEDS_SERVER, .run = tenure_io_unowned },
	{ .type = MSG_quota_ask, .needs = NEEDS_ADMISSION, .run = ledger_io_ask },
	{ .type = MSG_quota_recall, .needs = NEEDS_ADMISSION, .run = cap_io_recall },
	{ .type = MSG_repl_attach, .needs = NEEDS_SERVER, .run = follower_attach },
	{ .type = MSG_copy_keys, .needs = NEEDS_SERVER, .run = copy_serve_keys },
	{ .type = MSG_copy_changes, .needs = NEEDS_SERVER, .run = catch_up_serve_changes },
	{ .type = MSG_copy_values, .needs = NEEDS_SERVER, .run = catch_up_serve_values },
	{ .type = MSG_read_keys, .needs = NEEDS_ADMISSION, .run = copy_serve_read_keys },
	{ .type = MSG_copy_data, .needs = NEEDS_SERVER, .run = copy_serve_data },
	{ .type = MSG_copy_blocks, .needs = NEEDS_SERVER, .run = copy_serve_blocks },
	{ .type = MSG_scrub_control, .needs = NEEDS_ADMISSION, .run = run_scrub_control },
	{ .type = MSG_snapshot_control, .needs = NEEDS_ADMISSION, .run = snapshot_control },
	{ .type = MSG_spread_stat, .needs = NEEDS_ADMISSION, .run = spreading_stat },
	{ .type = MSG_shard_list, .needs = NEEDS_ADMISSION, .run = shard_fill_serve_list },
	{ .type = MSG_object_space, .handle = spreading_serve_space },
	{ .type = MSG_object_get, .handle = replica_read_object },
	{ .type = MSG_scrub_blocks, .handle = scrub_serve_blocks },
	{ .type = MSG_scrub_assign, .handle = scrub_serve_assign },
	{ .type = MSG_scrub_keys, .handle = scrub_serve_keys },
	{ .type = MSG_scrub_files, .handle = scrub_serve_files },
	{ .type = MSG_replica_blocks, .handle = repair_serve_blocks },
	{ .type = MSG_read_replica, .handle = replica_read_serve },
	{ .type = MSG_damage_stat, .handle = repair_serve_stat },
	{ .type = MSG_replica_read, .handle = copy_serve_replica },
	{ .type = MSG_donor_keys, .handle = donors_serve_keys },
	{ .type = MSG_repl_ack, .handle = follower_ack },
	{ .type = MSG_repl_disk, .handle = follower_disk },
	{ .type = MSG_repl_refuse, .handle = follower_refuses },
	{ .type = MSG_repl_record, .handle = follow_record },
	{ .type = MSG_repl_sync, .handle = sync_serve },
	{ .type = MSG_repl_disk_hang, .handle = sync_serve_disk_hang },
	{ .type = MSG_repl_next, .handle = move_io_next },
};

struct service_door {
	struct file_service *svc;
	struct message_kind kind;
};

/* ---- connections and messages ---- */

/* Of type 0: the message is not about a volume. */
static struct message_kind kind_of(uint16_t number)
{
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (kinds[i].type == number)
			return kinds[i];
	return (struct message_kind){ .type = number >> 8 == FILE_OPS ? number : 0, .needs = NEEDS_ROW, .run = operation_run };
}

bool file_service_needs_copy(uint16_t type)
{
	return kind_of(type).type || type == MSG_fs_stat;
}

static void on_message(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct service_door *door = ctx;
	struct volume *v = volume_find(door->svc, *(const uint32_t *)msg);

	if (v)
		drive_message(v, &door->kind, conn, rq, msg);
	else if (rq)
		rpc_reply(rq, -EREMCHG, NULL);
}

static void on_relay(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct file_service *svc = ctx;
	const struct msg_relay_req *m = msg;
	const struct config_node *n = svc->config ? config_node_by_id(svc->config, m->node) : NULL;

	(void)conn;
	if (n && n->id != svc->conf.self)
		rpc_relay(rq, n->host, (uint16_t)(n->port + svc->conf.port_offset));
	else
		rpc_reply(rq, -EHOSTUNREACH, NULL);
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct file_service *svc = ctx;

	(void)err;
	for (struct volume *v = svc->volumes; v; v = v->next) {
		followers_conn_down(v, conn);
		snapshot_conn_down(v, conn);
		if (v->serving)
			fence_connection(v, conn);
	}
}

static int open_doors(struct file_service *svc)
{
	size_t n;
	const struct msg_info *table = msg_table(&n);

	svc->doors = calloc(n, sizeof(*svc->doors));
	if (!svc->doors)
		return -ENOMEM;
	for (size_t i = 0; i < n; i++) {
		svc->doors[i] = (struct service_door){ svc, kind_of(table[i].number) };
		if (svc->doors[i].kind.type)
			rpc_handle(svc->conf.rpc, svc->doors[i].kind.type, on_message, &svc->doors[i]);
	}
	wish_handle(svc);
	rpc_handle(svc->conf.rpc, MSG_relay, on_relay, svc);
	rpc_on_accept(svc->conf.rpc, &(struct rpc_conn_events){ NULL, conn_down }, svc);
	return 0;
}

/* ---- copies that cannot be opened ---- */

/* The pause doubles with every failure. It grows longest on a failing disk, where each try is a repair that holds up the loop. */
enum { RETRY_FIRST_MS = 500, RETRY_MAX_MS = 4000, RETRY_REPAIR_MAX_MS = 600000, RETRY_FORGET_MS = 3600000 };

/* It outlasts a success, because a copy may open well and fail again a moment later. */
struct retry {
	uint32_t fs, pause_ms;
	uint64_t at_ms; /* the copy is not opened before, */
	uint64_t epoch; /* unless this has passed: then there may be another copy to make it anew from */
};

static void retry_later(struct file_service *svc, const struct config_fs *fs, int err)
{
	struct retry *t = BY_ID_ADD(svc->retries, svc->nr_retries, fs->id);
	uint32_t max_ms = err == -EIO ? RETRY_REPAIR_MAX_MS : RETRY_MAX_MS;
	uint64_t now;

	log_error("fs", "%s: its copy cannot be opened: %s", fs->name,
		  err == -EPROTONOSUPPORT ? "a newer version of CFS wrote it; install that version" : strerror(-err));
	if (!t)
		return; /* the next configuration tries again */
	uv_update_time(svc->conf.loop);
	now = uv_now(svc->conf.loop);
	if (!t->pause_ms || (now > t->at_ms && now - t->at_ms > RETRY_FORGET_MS))
		t->pause_ms = RETRY_FIRST_MS;
	else
		t->pause_ms = 2 * t->pause_ms < max_ms ? 2 * t->pause_ms : max_ms;
	t->epoch = fs->epoch;
	/* Room comes back and a disk may recover, but waiting does not change what is written on it. */
	t->at_ms = err == -EPROTONOSUPPORT || err == -EBADMSG ? UINT64_MAX : now + t->pause_ms;
}

static bool is_to_be_opened(struct file_service *svc, const struct config_fs *fs)
{
	const struct retry *t = BY_ID_FIND(svc->retries, svc->nr_retries, fs->id);

	if (!config_fs_is_member(fs, svc->conf.self))
		return false;
	if (disks_are_managed(svc->conf.disks) && disk_io_poll(svc, fs) != DISK_IO_OPEN) {
		(void)BY_ID_ADD(svc->retries, svc->nr_retries, fs->id);
		return false;
	}
	if (svc->conf.keeps && !svc->conf.keeps(svc->host.ctx, fs->id)) {
		BY_ID_REMOVE(svc->retries, svc->nr_retries, fs->id);
		return false;
	}
	return !t || t->epoch != fs->epoch || uv_now(svc->conf.loop) >= t->at_ms;
}

static void volume_config(struct file_service *svc, const struct config_fs *fs)
{
	struct volume *v = volume_find(svc, fs->id);
	int r = !v && is_to_be_opened(svc, fs) ? drive_start(svc, fs, &v) : 0;

	if (r < 0)
		retry_later(svc, fs, r);
	if (v)
		drive_config(v, fs);
}

/* ---- copies that are not needed any more ---- */

/* An old configuration may be from before this node got its copy, which may be the last by now. */
static bool is_needless(struct file_service *svc, uint32_t id)
{
	const struct config_fs *fs = config_fs_by_id(svc->config, id);

	if (fs ? config_fs_is_member(fs, svc->conf.self) : !config_fs_was_destroyed(svc->config, id))
		return false;
	return !disk_io_is_closing(svc, id) && svc->host.is_current && svc->host.is_current(svc->host.ctx, svc->config->version);
}

/* What cannot be removed now is tried again, as what cannot be opened is. */
static void discard(struct file_service *svc, uint32_t id)
{
	if (svc->host.discard_store(svc->host.ctx, id) == 0)
		BY_ID_REMOVE(svc->retries, svc->nr_retries, id);
	else
		(void)BY_ID_ADD(svc->retries, svc->nr_retries, id);
}

static void discard_needless(struct file_service *svc)
{
	struct volume *v, *next;

	for (size_t i = svc->nr_retries; i-- > 0;)
		if (!volume_find(svc, svc->retries[i].fs) && is_needless(svc, svc->retries[i].fs))
			discard(svc, svc->retries[i].fs);
	DL_FOREACH_SAFE(svc->volumes, v, next) {
		uint32_t id = v->fs;

		if (v->changing || v->nr_workers || !is_needless(svc, id))
			continue;
		log_info("fs", "%s: this node's copy is not needed any more, and is removed", v->name);
		drive_discard(v);
		discard(svc, id);
	}
}

static bool takes(const struct file_service *svc, uint32_t fs)
{
	return !svc->conf.takes || svc->conf.takes(svc->host.ctx, fs);
}

/* The retry keeps the timer running. */
static void close_fenced(struct file_service *svc)
{
	for (uint32_t fs = 0; (fs = disks_next_fenced(svc->conf.disks, fs));) {
		if (disk_io_close_fenced(svc, fs) && !takes(svc, fs)) {
			BY_ID_REMOVE(svc->retries, svc->nr_retries, fs);
			disks_unfence(svc->conf.disks, fs);
		} else {
			(void)BY_ID_ADD(svc->retries, svc->nr_retries, fs);
		}
	}
}

/* A replica that waits for its disk gets a retry without a pause. True: one waits only for a moment. */
static bool poll_disks(struct file_service *svc)
{
	bool is_busy = false;

	close_fenced(svc);
	disk_io_finish(svc, false);
	for (size_t i = 0; i < svc->config->nr_fs; i++) {
		const struct config_fs *fs = &svc->config->fs[i];
		bool is_ours = takes(svc, fs->id) && config_fs_is_member(fs, svc->conf.self);
		enum disk_verdict verdict = is_ours ? disk_io_poll(svc, fs) : DISK_IO_OPEN;
		struct retry *t = verdict == DISK_IO_OPEN ? NULL : BY_ID_ADD(svc->retries, svc->nr_retries, fs->id);

		if (t)
			*t = (struct retry){ .fs = fs->id };
		is_busy |= verdict == DISK_IO_BUSY;
	}
	return is_busy;
}

static void try_again(uv_timer_t *timer)
{
	struct file_service *svc = timer->data;
	struct volume *v, *next;

	if (disks_are_managed(svc->conf.disks) && poll_disks(svc))
		uv_timer_start(timer, try_again, LEAVE_LOOK_MS, RETRY_FIRST_MS);
	discard_needless(svc);
	DL_FOREACH_SAFE(svc->volumes, v, next) {
		/* The host's answer to a change still needs the volume. */
		if (v->store || v->changing)
			continue;
		retry_later(svc, repl_config(v->repl), v->reopen_error);
		drive_end(v);
	}
	for (size_t i = 0; i < svc->nr_retries; i++) {
		const struct config_fs *fs = config_fs_by_id(svc->config, svc->retries[i].fs);

		if (fs && !volume_find(svc, fs->id))
			volume_config(svc, fs);
	}
	if (!svc->volumes && !svc->nr_retries)
		uv_timer_stop(timer);
}

/* ---- news of the cluster ---- */

void file_service_config(struct file_service *svc, const struct config *c)
{
	config_set(&svc->config, c);
	for (size_t i = 0; i < c->nr_fs; i++)
		if (takes(svc, c->fs[i].id))
			volume_config(svc, &c->fs[i]);
	wish_config(svc);
	if (!svc->leaving && !uv_is_active((uv_handle_t *)&svc->timer))
		uv_timer_start(&svc->timer, try_again, RETRY_FIRST_MS, RETRY_FIRST_MS);
}

void file_service_receive(struct file_service *svc, uint32_t fs)
{
	if (disks_have_replica(svc->conf.disks, fs))
		(void)BY_ID_ADD(svc->retries, svc->nr_retries, fs);
}

void file_service_lease(struct file_service *svc, uint32_t fs)
{
	struct volume *v = volume_find(svc, fs);

	if (v)
		drive_lease(v);
}

/* ---- beginning and end ---- */

int file_service_new(const struct file_service_conf *conf, const struct file_service_host *host,
		     struct file_service **ret_svc)
{
	struct file_service *svc = calloc(1, sizeof(*svc));
	int r;

	if (!svc)
		return -ENOMEM;
	svc->conf = *conf;
	svc->host = *host;
	r = reading_tables_new(conf->cache_bytes, &svc->tables);
	if (!r)
		r = readers_new(conf->loop, conf->readers, &svc->readers);
	if (!r)
		r = fetch_start(svc);
	if (!r)
		r = open_doors(svc);
	if (r < 0) {
		fetch_stop(svc);
		readers_free(svc->readers);
		reading_tables_free(svc->tables);
		free(svc);
		return r;
	}
	uv_timer_init(conf->loop, &svc->timer);
	svc->timer.data = svc;
	*ret_svc = svc;
	return 0;
}

static void check_leaving(uv_timer_t *timer)
{
	struct file_service *svc = timer->data;
	bool any = false;

	/* What nobody else can serve ends with us. */
	for (struct volume *v = svc->volumes; v; v = v->next)
		any |= handover_is_under_way(v) || handover_begin(v, 0, true) > 0 || tenure_io_recall_for_stop(v);
	if (any && uv_now(svc->conf.loop) < svc->leave_until_ms)
		return;
	uv_timer_stop(timer);
	svc->left(svc->left_ctx);
}

void file_service_leave(struct file_service *svc, uint32_t ms, void (*left)(void *ctx), void *ctx)
{
	svc->leaving = true;
	svc->leave_until_ms = uv_now(svc->conf.loop) + ms;
	svc->left = left;
	svc->left_ctx = ctx;
	uv_timer_start(&svc->timer, check_leaving, 0, LEAVE_LOOK_MS);
}

bool file_service_stop(struct file_service *svc)
{
	bool trusted = false;
	struct volume *v;

	svc->stopping = true;
	DL_FOREACH(svc->volumes, v) {
		trusted |= v->serves && repl_can_hand_over(v->repl, 0);
		drive_lease(v);
	}
	return trusted;
}

static void handle_closed(uv_handle_t *h)
{
	struct file_service *svc = h->data;

	config_unref(svc->config);
	free(svc->retries);
	free(svc->doors);
	free(svc);
}

void file_service_free(struct file_service *svc)
{
	if (!svc)
		return;
	svc->stopping = true;
	while (svc->volumes)
		drive_end(svc->volumes);
	disk_io_finish(svc, true);
	fetch_stop(svc);
	readers_free(svc->readers);
	reading_tables_free(svc->tables);
	wish_refuse_all(svc);
	rpc_on_accept(svc->conf.rpc, &(struct rpc_conn_events){ NULL, NULL }, NULL);
	uv_close((uv_handle_t *)&svc->timer, handle_closed);
}
