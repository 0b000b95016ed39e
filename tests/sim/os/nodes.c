/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node of the cluster: the daemon as cfsd/cfsd.h starts and stops it, and the stores it finds on its disk. */
#include <assert.h>
#include <errno.h>
#include <leveldb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/store/dirty.h"
#include "cfsd/store/intent_file.h"
#include "cfsd/service/lanes.h"
#include "cfsd/replica/resync.h"
#include "cfsd/volume/volume.h"
#include "cluster/events/event.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/oracle/warnings.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

WRAPS(file_service_config);
void __wrap_file_service_config(struct file_service *svc, const struct config *c)
{
	const struct config_fs *fs = &c->fs[0];
	struct node *n = (struct node *)os_self;

	upgrader_check_config(n->run, c);
	if (c->version > n->run->config->version)
		config_set(&n->run->config, c);
	if (fs->epoch > n->run->named[fs->server])
		n->run->named[fs->server] = fs->epoch;
	__real_file_service_config(svc, c);
	if (volume_find(svc, SIM_FS))
		n->service = svc;
	for (uint32_t i = 1; i < REPLICAS_MAX; i++)
		if (volume_find(svc, CONFIG_VOLUME_BASE + i))
			n->volume_services[i] = svc;
}

/* At some starts the filesystem is served as further ones are: on a thread of its own. */
WRAPS(lanes_new);
int __wrap_lanes_new(const struct lanes_conf *conf, const struct file_service_host *host, struct lanes **ret_all)
{
	struct lanes_conf c = *conf;

	for (uint32_t i = 1; i < REPLICAS_MAX; i++)
		((struct node *)os_self)->volume_services[i] = NULL;
	/* A run reads too little to fill the product's cache of keys. */
	c.service.cache_bytes = (size_t)1 << world_between(os_self->w, 8, 15);
	/* It also writes too little to fill a journal, or the memory budget. */
	if (c.service.cache_bytes <= 512)
		c.service.journal_bytes = 16 * c.service.cache_bytes;
	/* Some rules matter only in a full resync, which a journal makes rare. */
	if (c.service.cache_bytes == 1024)
		c.service.journal_bytes = 0;
	if (c.service.cache_bytes >= 8192)
		c.service.budget->logs.limit = c.service.budget->buffers.limit = c.service.cache_bytes / 8;
	if (world_chance(os_self->w, 200000)) {
		world_log(os_self->w, os_self->proc, "the filesystem gets a thread");
		c.direct_fs = 0;
	}
	return __real_lanes_new(&c, host, ret_all);
}

WRAPS(event_begin);
void __wrap_event_begin(struct event_draft *d, enum event_kind kind)
{
	if (kind == EVENT_FS_UNCERTAIN_BLOCKS)
		warnings_note_event();
	__real_event_begin(d, kind);
}

WRAPS(resync_start);
int __wrap_resync_start(struct volume *v, uint64_t epoch, struct wire_logpos pos)
{
	((struct node *)os_self)->run->nr_copies += v->fs == SIM_FS;
	((struct node *)os_self)->nr_resyncs += v->fs == SIM_FS;
	return __real_resync_start(v, epoch, pos);
}

WRAPS(store_open_replica);
int __wrap_store_open_replica(const char *dir, const char *witness_path, struct store **ret_s)
{
	struct node *n = (struct node *)os_self;
	int r = __real_store_open_replica(dir, witness_path, ret_s);
	uint32_t fs = (uint32_t)atoi(strrchr(dir, '/') + 1);

	if (replica_index(fs) < REPLICAS_MAX)
		n->replicas[replica_index(fs)].store = r < 0 ? NULL : *ret_s;
	if (fs == SIM_FS)
		n->store = r < 0 ? NULL : *ret_s;
	/* A run is shorter than the product's period. */
	if (!r && world_chance(n->p.w, 700000))
		store_dirty(*ret_s)->period_ms = world_between(n->p.w, 50, 2000);
	/* A run overwrites too few files to use up the product's budget. */
	if (!r)
		store_dirty(*ret_s)->sync_budget_ns = 0;
	if (!r)
		durable_check(dir, *ret_s);
	n->run->nr_unopened += r < 0;
	if (r < 0 && !node_has_had_disk_fault(n))
		sim_fail(&n->run->sim, "%s cannot open its copy (%s), and its disk never failed", n->name, strerror(-r));
	return r;
}

/* Another filesystem's store may get its address. */
WRAPS(store_close);
void __wrap_store_close(struct store *s)
{
	struct node *n = (struct node *)os_self;

	for (size_t i = 0; s && n && i < REPLICAS_MAX; i++)
		if (n->replicas[i].store == s)
			memset(&n->replicas[i], 0, sizeof(n->replicas[i]));
	__real_store_close(s);
}

/* A repair leaves out what it cannot read, synced or not. That is as designed, and nothing that the usual oracle could judge. */
WRAPS(store_repair_disk);
int __wrap_store_repair_disk(const char *dir)
{
	bool is_spared = !((struct node *)os_self)->run->scenario.is_crossed;
	int r;

	os_self->repairs += is_spared;
	r = __real_store_repair_disk(dir);
	os_self->repairs -= is_spared;
	return r;
}

/* So small that it fills within a run. */
WRAPS(intent_file_create);
int __wrap_intent_file_create(struct intent_file *f, bool has_sectors)
{
	f->size_limit = (uint64_t)world_between(os_self->w, 1, 4) << 16;
	return __real_intent_file_create(f, has_sectors);
}

/* A run writes too little to fill the product's buffers. With the least that LevelDB takes it changes logs and merges tables. */
WRAPS(leveldb_options_set_write_buffer_size);
void __wrap_leveldb_options_set_write_buffer_size(leveldb_options_t *o, size_t size)
{
	bool needs_tables = ((struct node *)os_self)->run->scenario.is_crossed;

	__real_leveldb_options_set_write_buffer_size(o, needs_tables || world_chance(os_self->w, 500000) ? 0 : size);
}

WRAPS(cluster_lease_valid);
bool __wrap_cluster_lease_valid(struct cluster *cl, uint32_t fs, uint64_t epoch)
{
	int64_t *offset_us = &os_self->w->procs[os_self->proc].clock_offset_us;
	int64_t set_back_us = breaks_on(WALL_CLOCK_LEASE) && os_self->wall_error_us < 0 ? -os_self->wall_error_us % *offset_us : 0;
	bool valid;

	*offset_us -= set_back_us;
	valid = breaks_on(NO_LEASE) || __real_cluster_lease_valid(cl, fs, epoch);
	*offset_us += set_back_us;
	return valid;
}

/* ---- its life ---- */

enum { RESTART_MS = 1000 }; /* cfsd.service.in */

/* Only a disk that fails is a reason for the daemon to give up. */
static void give_up(struct node *n, const char *why)
{
	if (n->disk->nr_errors == n->nr_errors)
		sim_fail(&n->run->sim, "%s gives up (%s), and its disk works", n->name, why);
	node_kill(n, RESTART_MS * MS);
}

WRAPS(_exit);
void __wrap__exit(int status)
{
	if (!os_self)
		__real__exit(status);
	give_up((struct node *)os_self, "exit");
	for (;;)
		task_wait();
}

static enum site_quorum ask_corosync(void *arg)
{
	const struct node *n = arg;

	return n->p.w->now < n->inquorate_until ? SITE_QUORUM_INQUORATE : SITE_QUORUM_QUORATE;
}

static void cfsd_main(void *arg)
{
	struct node *n = arg;
	int r;

	if (!n->disk->root->names) {
		state_install(n->dir, n->p.node_id, n->run->config);
		n->disk->sync_us = world_between(n->p.w, 100, 3 * MS);
	}
	n->cfsd.state_dir = n->dir;
	if (n->added)
		disks_start(n);
	n->cfsd.witness_dir = n->name;
	n->cfsd.tiers = &tier_in_memory;
	if (n->run->scenario.corosync)
		n->cfsd.site_quorum = (struct site_quorum_source){ ask_corosync, n };
	n->cfsd.readers = (unsigned)world_between(n->p.w, 0, 4);
	r = node_identity_load(n->dir, &n->cfsd.id);
	if (!r)
		r = cfsd_start(&n->cfsd);
	if (r < 0) {
		give_up(n, strerror(-r));
		return;
	}
	cfsd_run(&n->cfsd);
	n->ended(n);
}

static void revive(void *arg)
{
	struct node *was = arg;

	node_boot(was->run, was->p.node_id - 1, was);
}

void node_kill(struct node *n, uint64_t down_us)
{
	n = n->run->nodes[n->p.node_id - 1];
	if (!process_kill(&n->p))
		return;
	world_after(n->p.w, 0, down_us, revive, n, NULL);
	exitwatch_wake(n);
}

void node_lose_power(struct node *n, uint64_t down_us)
{
	n = n->run->nodes[n->p.node_id - 1];
	world_log(n->p.w, n->p.proc, "power is lost");
	links_lose_power(n->p.links, n->p.proc, down_us);
	node_kill(n, down_us);
	exitwatch_kill(n->p.node_id);
	disk_lose_power(n->disk);
	if (n->added)
		disk_lose_power(n->added);
	n->p.boots++;
}

void node_mount_again(struct node *n, uint64_t down_us)
{
	world_log(n->p.w, n->p.proc, "disk: mounted again");
	node_kill(n, down_us);
	disk_lose_power(n->disk);
}

static void terminate(void *arg)
{
	cfsd_stop(arg);
}

void node_stop(struct node *n, void (*ended)(struct node *n))
{
	n->ended = ended;
	if (n->cfsd.cluster)
		loop_post(&n->cfsd.loop, 0, terminate, &n->cfsd);
	else
		ended(n); /* it has no handler for the signal yet */
}

void node_boot(struct run *r, unsigned i, struct node *was)
{
	struct node *n = r->nodes[i] = calloc(1, sizeof(*n));

	assert(n);
	n->run = r;
	snprintf(n->name, sizeof(n->name), "node%u", i + 1);
	snprintf(n->host, sizeof(n->host), "10.0.0.%u", i + 1);
	n->p = (struct process){ .w = &r->sim.world, .links = r->links, .proc = i + 1, .node_id = i + 1, .host = n->host };
	snprintf(n->dir, sizeof(n->dir), DISK_MOUNTS "%u", i + 1);
	n->disk = was ? was->disk : disk_new(n->p.w, i + 1);
	n->nr_errors = n->disk->nr_errors;
	disk_mount(n->disk, i + 1);
	n->added = was ? was->added : disks_add(r, i + 1);
	if (was) {
		n->p.boots = was->p.boots;
		n->nr_resyncs = was->nr_resyncs;
		n->p.doom = (struct doom){ was->next_steps, was->p.doom.end, n };
	}
	world_start(&r->sim.world, i + 1);
	task_start(&n->p, cfsd_main, n);
}

bool node_has_had_disk_fault(const struct node *n)
{
	return n->disk->nr_errors || n->disk->is_damaged || (n->added && (n->added->nr_errors || n->added->is_damaged));
}

struct disk_file *node_replica_dir(const struct node *n, uint32_t fs)
{
	char path[16];

	snprintf(path, sizeof(path), "fs/%u", fs);
	return disk_lookup(n->disk->root, path) ?: n->added ? disk_lookup(n->added->root, path) : NULL;
}

struct node *node_server(struct run *r)
{
	return r->nodes[r->config->fs[0].server - 1];
}
