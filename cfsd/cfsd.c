/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Start order: certificate, listening, file service, cluster. Stop order: others serve, goodbye to the cluster, stores closed. */
#include "cfsd/cfsd.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "cfsd/service/lanes.h"
#include "cfsd/disk/disk_probe.h"
#include "cfsd/disk/witness.h"
#include "cfsd/disks/disks.h"
#include "cfsd/store/copy_state.h"
#include "cluster/member/cluster.h"
#include "cluster/client/doors.h"
#include "cluster/events/event.h"
#include "cluster/identity/origin.h"
#include "common/by_id.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/log.h"
#include "common/mailbox.h"
#include "wire/rpc/rpc_latency.h"
#include "wire/tls/tls.h"

enum { LEAVE_MS = 1500, ROOT_FS = 1 };

/* ---- what the file service needs ---- */

struct removal {
	uv_work_t work;
	uv_loop_t *loop;
	char dir[4096];
};

static void remove_given_up(uv_work_t *work)
{
	store_remove_given_up(((struct removal *)work->data)->dir);
}

static void removed(uv_work_t *work, int cancelled)
{
	(void)cancelled; /* the next start does it */
	free(work->data);
}

static void queue_removal(void *arg)
{
	struct removal *rm = arg;

	if (uv_queue_work(rm->loop, &rm->work, remove_given_up, removed) < 0)
		free(rm);
}

/* Removes also what an earlier process did not get to. It is called on any lane's thread. */
static void clean_up(struct cfsd *d, const char *dir)
{
	struct removal *rm = calloc(1, sizeof(*rm));

	if (!rm)
		return;
	strcpy(rm->dir, dir);
	rm->work.data = rm;
	rm->loop = &d->loop;
	if (mailbox_post(d->mailbox, queue_removal, rm) < 0)
		free(rm);
}

/* NULL: this daemon keeps no witnesses (cfsd/disk/witness.h). */
static const char *witness_path(const struct cfsd *d, uint32_t fs, char path[4096])
{
	if (!d->witness_dir)
		return NULL;
	snprintf(path, 4096, "%s/%016" PRIx64 "-%u-%u", d->witness_dir, d->id.cluster_id, d->id.id, fs);
	return path;
}

void cfsd_rescue_replica(struct cfsd *d, uint32_t fs)
{
	char path[4096];

	if (!d->files || !lanes_fence(d->files, fs))
		return;
	witness_replace(witness_path(d, fs, path));
	lanes_adopt(d->files, fs);
}

/* As disks_open_replica(). */
static int locate_store(struct cfsd *d, uint32_t fs, char path[PATH_MAX])
{
	int n = snprintf(path, PATH_MAX, "%s/fs", d->state_dir);

	if (n < 0 || n + 16 > PATH_MAX)
		return -ENAMETOOLONG;
	if (mkdir(path, 0700) < 0 && errno != EEXIST)
		return -errno;
	snprintf(path + n, PATH_MAX - (size_t)n, "/%u", fs);
	return d->disks ? disks_open_replica(d->disks, fs, path) : 0;
}

static int try_open_store(struct cfsd *d, uint32_t fs, const char *path, enum store_how how, struct store **ret_s)
{
	char witness[4096];
	int r = 0;

	if (how == STORE_REPAIRED)
		r = store_repair_disk(path);
	else if (how == STORE_ANEW)
		r = store_give_up_disk(path);
	else if (how == STORE_NEW_META)
		r = store_give_up_meta(path);
	clean_up(d, path);
	if (!r)
		r = store_open_replica(path, witness_path(d, fs, witness), ret_s);
	if (!r && !origin_is_elsewhere(path))
		origin_claim(path);
	return r;
}

/* The caller takes -EIO for damage. One failed access is none, and neither is an outage of the disk. */
static int open_store_at(struct cfsd *d, uint32_t fs, const char *path, enum store_how how, struct store **ret_s)
{
	int r = how == STORE_REPAIRED ? disk_probe(path) : 0;

	if (!r)
		r = try_open_store(d, fs, path, how, ret_s);
	/* Only repaired metadata can show that the intent log needs a repair too. */
	if (r == -EBADMSG && how == STORE_REPAIRED)
		return try_open_store(d, fs, path, how, ret_s);
	if (r != -EIO || how != STORE_AS_IS)
		return r;
	r = disk_probe(path);
	return r < 0 ? r : try_open_store(d, fs, path, how, ret_s);
}

static int open_store(void *ctx, uint32_t fs, enum store_how how, struct store **ret_s)
{
	char path[PATH_MAX];
	int was_lost = locate_store(ctx, fs, path);
	int r = was_lost < 0 ? was_lost : open_store_at(ctx, fs, path, how, ret_s);

	/* The leader relies on it that a lost replica is not intact again within the epoch. */
	if (r < 0 || !was_lost || copy_state_note_lost(*ret_s) == 0)
		return r;
	store_close(*ret_s);
	*ret_s = NULL;
	return -EAGAIN;
}

static int discard_store(void *ctx, uint32_t fs)
{
	struct cfsd *d = ctx;
	char path[4096];
	int r;

	cluster_forget_position(d->cluster, fs);
	r = d->disks ? disks_discard_replica(d->disks, fs) : 0;
	if (r)
		return r < 0 ? r : 0;
	snprintf(path, sizeof(path), "%s/fs/%u", d->state_dir, fs);
	r = store_give_up_disk(path);
	if (!r)
		clean_up(d, path);
	return r;
}

static bool is_current(void *ctx, uint64_t version)
{
	return cluster_is_current(((struct cfsd *)ctx)->cluster, version);
}

static uint32_t allowed_silence_ms(void *ctx)
{
	return cluster_patience_ms(((struct cfsd *)ctx)->cluster);
}

static bool lease_valid(void *ctx, uint32_t fs, uint64_t epoch)
{
	struct cfsd *d = ctx;

	return !disks_is_cut_off(d->disks, fs) && cluster_lease_valid(d->cluster, fs, epoch);
}

static void report(void *ctx, const struct lease_position *pos)
{
	struct cfsd *d = ctx;

	if (!disks_is_cut_off(d->disks, pos->fs))
		cluster_report_position(d->cluster, pos);
}

static struct wire_logpos floor_of(void *ctx, uint32_t fs, uint64_t epoch)
{
	return cluster_floor(((struct cfsd *)ctx)->cluster, fs, epoch);
}

static void change(void *ctx, uint32_t fs, uint64_t expected, uint32_t server, const uint32_t *in_sync, size_t nr_in_sync,
		   void (*done)(void *done_ctx, int status), void *done_ctx)
{
	struct cfsd *d = ctx;

	cluster_fs_change(d->cluster, fs, expected, server, in_sync, nr_in_sync, done, done_ctx);
}

static void want(void *ctx, uint32_t fs, uint64_t expected, uint32_t node, void (*done)(void *done_ctx, int status), void *done_ctx)
{
	struct cfsd *d = ctx;

	cluster_fs_want(d->cluster, fs, expected, node, done, done_ctx);
}

static void order(void *ctx, const struct wire_blob *command, void (*done)(void *done_ctx, int status), void *done_ctx)
{
	cluster_order(((struct cfsd *)ctx)->cluster, command, done, done_ctx);
}

struct posted_event {
	struct cfsd *d;
	struct event_draft draft;
};

static void tell_event(void *arg)
{
	struct posted_event *p = arg;

	p->draft.event.text = p->draft.text;
	if (p->d->happened)
		p->d->happened(p->d, &p->draft.event);
	free(p);
}

static void post_event(void *ctx, const struct event_draft *draft)
{
	struct posted_event *p = malloc(sizeof(*p));

	if (!p)
		return;
	*p = (struct posted_event){ ctx, *draft };
	if (mailbox_post(p->d->mailbox, tell_event, p) < 0)
		free(p);
}

/* ---- copies that were dropped, or destroyed, while this node was away ---- */

static void find_leftovers(struct cfsd *d)
{
	_cleanup_dir_ DIR *dir = NULL;
	char path[4096];

	snprintf(path, sizeof(path), "%s/fs", d->state_dir);
	dir = file_open_dir(path);
	DIR_FOREACH(dir, e) {
		unsigned long id = strtoul(e->d_name, NULL, 10);

		if (id && id <= UINT32_MAX)
			(void)BY_ID_ADD(d->leftovers, d->nr_leftovers, (uint32_t)id);
	}
	for (uint32_t id = 0; d->disks && (id = disks_next_replica(d->disks, id));)
		(void)BY_ID_ADD(d->leftovers, d->nr_leftovers, id);
}

/* Once this node is a member, the copy is the file service's to remove. */
static void discard_leftovers(struct cfsd *d, const struct config *c)
{
	for (size_t i = d->nr_leftovers; i-- > 0;) {
		uint32_t id = d->leftovers[i];
		const struct config_fs *fs = config_fs_by_id(c, id);

		if (!fs || !config_fs_is_member(fs, d->id.id)) {
			if ((!fs && !config_fs_was_destroyed(c, id)) || !is_current(d, c->version) || discard_store(d, id) < 0)
				continue;
			log_info("fs", "this node's copy of filesystem %u is not needed any more, and is removed", id);
		}
		BY_ID_REMOVE(d->leftovers, d->nr_leftovers, id);
	}
}

/* ---- events of the cluster ---- */

static void on_config(void *ctx, const struct config *c)
{
	struct cfsd *d = ctx;

	config_set(&d->config, c);
	doors_set_config(d->rpc, &d->config);
	disks_follow(d->disks, c);
	if (!d->files)
		return;
	lanes_config(d->files, c);
	discard_leftovers(d, c);
	if (d->configured)
		d->configured(d);
}

static void on_lease(void *ctx, uint32_t fs)
{
	struct cfsd *d = ctx;

	if (d->files)
		lanes_lease(d->files, fs);
}

/* ---- start ---- */

static void listen_locally(struct cfsd *d)
{
	int r;

	/* Whatever the umask is, users must reach the other sockets in it. */
	if (mkdir(d->socket_dir, 0755) == 0)
		chmod(d->socket_dir, 0755);
	r = rpc_listen_local(d->rpc, d->socket_dir);
	if (r < 0)
		log_info("cfsd", "cannot listen in %s (%s): mounts on this node use TCP", d->socket_dir, strerror(-r));
}

static int start_listening(struct cfsd *d)
{
	struct rpc_self self = { .cluster_id = d->id.cluster_id,
				 .node_id = d->id.id,
				 .role = RPC_ROLE_NODE,
				 .node_name = d->id.name,
				 .host = d->id.host,
				 .other_hosts = d->id.other_hosts };
	uint16_t port = (uint16_t)(d->id.port + PORT_FILES);
	char path[4096];
	int r;

	snprintf(path, sizeof(path), "%s/tls", d->state_dir);
	r = tls_identity_load(path, &d->tls);
	if (r < 0) {
		log_error("cfsd", "%s: this node's certificate cannot be used: %s", path, strerror(-r));
		return r;
	}
	r = rpc_new(&d->loop, &self, d->tls, &d->rpc);
	if (!r)
		r = rpc_use_tls_threads(d->rpc, d->tls_threads);
	if (r < 0)
		return r;
	doors_guard(d->rpc, NULL);
	rpc_use_rdma(d->rpc, d->rdma);
	rpc_measure_latencies(d->rpc, d->latencies);
	/* Before the port opens: a mount that has connected to the port stays there. */
	if (d->socket_dir)
		listen_locally(d);
	r = rpc_listen(d->rpc, d->id.host, port, NULL);
	if (r < 0)
		log_error("cfsd", "cannot listen on %s port %u: %s", d->id.host, port, strerror(-r));
	return r;
}

static int start_cluster(struct cfsd *d)
{
	static const struct cluster_events events = { on_config, on_lease };
	struct cluster_conf conf = { .state_dir = d->state_dir, .site_quorum = d->site_quorum, .renew_job_lease = d->renew_job_lease,
				     .measure_disks = disks_measure, .state_hang_ms = disks_state_hang_ms, .disks = d->disks };
	int r = mailbox_new(&d->loop, &d->mailbox);

	if (!r)
		r = cluster_start(&conf, d->mailbox, &events, d, &d->cluster);
	if (r < 0)
		log_error("cfsd", "cannot start the cluster membership service: %s", strerror(-r));
	return r;
}

static int start_files(struct cfsd *d)
{
	struct file_service_host host = { open_store, lease_valid, report, change, want, d, is_current, discard_store, order, floor_of,
					  allowed_silence_ms };
	const size_t memory = d->memory ?: BUDGET_DEFAULT;
	struct file_service_conf conf = {
		.loop = &d->loop,
		.rpc = d->rpc,
		.self = d->id.id,
		.spool_dir = d->state_dir,
		.state_dir = d->state_dir,
		.disks = d->disks,
		.tiers = d->tiers,
		.port_offset = PORT_FILES,
		.expire_ms = 30000,
		.round_ms = 600000,
		.rounds_kept = 144,
		.log_records = 4096,
		.log_bytes = memory / BUDGET_ONE_LOG,
		.journal_bytes = 1 << 30,
		.budget = &d->budget,
		.readers = d->readers,
		.cramped = d->cramped,
		.cache_bytes = memory / BUDGET_KEYS,
		.post_event = post_event,
		.event_ctx = d,
	};

	d->budget.logs.limit = memory / BUDGET_LOGS;
	d->budget.buffers.limit = memory / BUDGET_BUFFERS;
	meta_leveldb_set_cache(memory / BUDGET_BLOCKS);
	return lanes_new(&(struct lanes_conf){ .service = conf, .direct_fs = ROOT_FS, .max_threads = CFSD_LANES - 1 }, &host, &d->files);
}

int cfsd_start(struct cfsd *d)
{
	int r = uv_loop_init(&d->loop);

	if (!r)
		r = start_listening(d);
	if (r < 0)
		return r;
	/* Before the cluster's part has anything to say, as that this node was removed. */
	log_info("cfsd", "starts as node %s (%u) of cluster %s, %s ports %u to %u", d->id.name, d->id.id, d->id.cluster_name,
		 d->id.host, d->id.port, d->id.port + PORT_MIGRATE);
	find_leftovers(d);
	r = start_files(d);
	return r < 0 ? r : start_cluster(d);
}

void cfsd_run(struct cfsd *d)
{
	uv_run(&d->loop, UV_RUN_DEFAULT);
	tls_identity_free(d->tls);
	config_unref(d->config);
	free(d->leftovers);
	log_info("cfsd", "stopped");
}

/* ---- stop ---- */

static void on_left(void *ctx)
{
	struct cfsd *d = ctx;

	if (d->leaving)
		d->leaving(d);
	d->happened = NULL;
	/* As a rule nothing is served any more (lanes_leave). */
	if (lanes_stop(d->files))
		nanosleep(&(struct timespec){ .tv_nsec = TIME_STALE_MS * 1000000L }, NULL);
	cluster_stop(d->cluster);
	lanes_free(d->files);
	d->files = NULL;
	rpc_free(d->rpc);
	mailbox_free(d->mailbox);
}

void cfsd_stop(struct cfsd *d)
{
	lanes_leave(d->files, LEAVE_MS, on_left, d);
}
