/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/service/lanes.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cfsd/disks/disks.h"
#include "cfsd/disks/fence.h"
#include "cfsd/service/lane_table.h"
#include "cfsd/service/readers.h"
#include "cluster/client/doors.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/leveldb/ldb_env.h"
#include "common/log.h"
#include "common/mailbox.h"
#include "common/process/handle.h"

enum { LEAVE_LOOK_MS = 5 };
/* Of each added disk. An rpc has at most 255 branches. */
enum { DISK_LANES = 3, DISK_LANE_WORKERS = 4 };

struct lane {
	struct lanes *all;
	struct file_service *svc; /* NULL: the lane was not needed yet */
	bool trusted;		  /* what file_service_stop() has said */

	/* of a lane that is a thread */
	uv_thread_t thread;
	uv_loop_t loop;
	struct mailbox *mailbox;
	struct rpc *rpc;
	const struct config *config;
	uv_sem_t stopped, may_end;
	struct readers *workers; /* for an added disk, which must not hold up those of libuv */
};

struct lanes {
	struct lanes_conf conf;
	struct file_service_host host;
	struct mailbox *mailbox; /* of the caller's loop */
	struct change *changes;	 /* the host was asked for these, and has not answered */
	const struct config *config;
	struct lane_table table;
	bool stopped;
	uv_timer_t leave_timer;
	atomic_uint nr_leaving;
	void (*left)(void *ctx);
	void *left_ctx;
	struct lane *end;
	struct lane lanes[]; /* the first is the caller's loop, and those of added disks come last */
};

static bool pass_on(struct lane *from, struct lane *to, uint32_t fs);

static struct lane *lane_on_disk(struct lanes *all, uint32_t fs, uint32_t disk)
{
	if (disk != DISK_OF_STATE)
		return &all->lanes[1 + all->conf.max_threads + (disk - 1) * DISK_LANES + fs % DISK_LANES];
	return &all->lanes[fs == all->conf.direct_fs ? 0 : 1 + fs % all->conf.max_threads];
}

/* NULL: it is being passed on. */
static struct lane *lane_of(struct lanes *all, uint32_t fs)
{
	return lane_table_get(&all->table, fs, lane_on_disk(all, fs, DISK_OF_STATE));
}

/* Without a mailbox the receiver is on this thread. */
static void post(struct mailbox *mb, mailbox_fn fn, void *arg)
{
	if (!mb)
		fn(arg);
	else if (mailbox_post(mb, fn, arg) < 0)
		abort(); /* out of memory: the receiver would wait for ever */
}

/* ---- what a lane asks of the host ---- */

static bool takes(void *ctx, uint32_t fs)
{
	return lane_of(((struct lane *)ctx)->all, fs) == ctx;
}

/* A replica changes its disk only while it is closed. */
static bool keeps(void *ctx, uint32_t fs)
{
	struct lane *l = ctx;
	struct disks *ds = l->all->conf.service.disks;
	int disk = disks_are_managed(ds) ? disks_assign_replica(ds, fs) : -ENODEV;

	return disk < 0 || !pass_on(l, lane_on_disk(l->all, fs, (uint32_t)disk), fs);
}

struct lane_work {
	struct readers_job job;
	uv_work_t *work;
	uv_work_cb run;
	uv_after_work_cb done;
};

static void work_run(void *ctx)
{
	struct lane_work *w = ctx;

	w->run(w->work);
}

static void work_done(void *ctx)
{
	_cleanup_free_ struct lane_work *w = ctx;

	w->done(w->work, 0);
}

static int queue_work(void *ctx, uv_work_t *work, uv_work_cb run, uv_after_work_cb done)
{
	struct lane *l = ctx;
	struct lane_work *w = l->workers ? malloc(sizeof(*w)) : NULL;

	if (w)
		*w = (struct lane_work){ { work_run, work_done, w }, work, run, done };
	if (w && readers_do(l->workers, &w->job) == 0)
		return 0;
	free(w);
	return uv_queue_work(&l->loop, work, run, done);
}

static const struct file_service_host *host_of(void *lane)
{
	return &((struct lane *)lane)->all->host;
}

static int open_store(void *ctx, uint32_t fs, enum store_how how, struct store **ret_s)
{
	return host_of(ctx)->open_store(host_of(ctx)->ctx, fs, how, ret_s);
}

static uint32_t allowed_silence_ms(void *ctx)
{
	return host_of(ctx)->allowed_silence_ms ? host_of(ctx)->allowed_silence_ms(host_of(ctx)->ctx) : 0;
}

static bool lease_valid(void *ctx, uint32_t fs, uint64_t epoch)
{
	return host_of(ctx)->lease_valid(host_of(ctx)->ctx, fs, epoch);
}

static void report(void *ctx, const struct lease_position *pos)
{
	host_of(ctx)->report(host_of(ctx)->ctx, pos);
}

static struct wire_logpos floor_of(void *ctx, uint32_t fs, uint64_t epoch)
{
	const struct file_service_host *h = host_of(ctx);

	return h->floor ? h->floor(h->ctx, fs, epoch) : (struct wire_logpos){ 0 };
}

static bool is_current(void *ctx, uint64_t version)
{
	return host_of(ctx)->is_current && host_of(ctx)->is_current(host_of(ctx)->ctx, version);
}

static int discard_store(void *ctx, uint32_t fs)
{
	struct lane *l = ctx;
	int r = disks_is_fenced(l->all->conf.service.disks, fs) ? -EBUSY : host_of(l)->discard_store(host_of(l)->ctx, fs);

	/* A later replica must not depend on this one's disk. */
	if (!r)
		pass_on(l, lane_on_disk(l->all, fs, DISK_OF_STATE), fs);
	return r;
}

/* Only the first lane gets fs_order and fs_want. */
static void order(void *ctx, const struct wire_blob *command, void (*done)(void *done_ctx, int status), void *done_ctx)
{
	host_of(ctx)->order(host_of(ctx)->ctx, command, done, done_ctx);
}

static void want(void *ctx, uint32_t fs, uint64_t expected, uint32_t node, void (*done)(void *done_ctx, int status), void *done_ctx)
{
	host_of(ctx)->want(host_of(ctx)->ctx, fs, expected, node, done, done_ctx);
}

/* Goes from its lane to the caller's loop, and back with the answer. */
struct change {
	struct lane *lane;
	uint32_t fs, server, in_sync[CONFIG_MEMBERS_MAX];
	size_t nr_in_sync;
	uint64_t expected;
	void (*done)(void *ctx, int status);
	void *ctx;
	int status;
	struct change *prev, *next;
};

static void change_is_back(void *arg)
{
	struct change *c = arg;

	c->done(c->ctx, c->status);
	free(c);
}

static void change_answered(void *ctx, int status)
{
	struct change *c = ctx;

	c->status = status;
	DL_DELETE(c->lane->all->changes, c);
	post(c->lane->mailbox, change_is_back, c);
}

static void change_ask(void *arg)
{
	struct change *c = arg;
	struct lanes *all = c->lane->all;

	DL_APPEND(all->changes, c);
	if (!all->stopped)
		all->host.change(all->host.ctx, c->fs, c->expected, c->server, c->in_sync, c->nr_in_sync, change_answered, c);
}

static void change(void *ctx, uint32_t fs, uint64_t expected, uint32_t server, const uint32_t *in_sync, size_t nr_in_sync,
		   void (*done)(void *done_ctx, int status), void *done_ctx)
{
	struct change *c = malloc(sizeof(*c));
	struct lane *l = ctx;

	if (!c) {
		done(done_ctx, -ENOMEM);
		return;
	}
	*c = (struct change){
		.lane = l, .fs = fs, .server = server, .nr_in_sync = nr_in_sync, .expected = expected, .done = done, .ctx = done_ctx
	};
	memcpy(c->in_sync, in_sync, nr_in_sync * sizeof(*in_sync));
	post(l->mailbox ? l->all->mailbox : NULL, change_ask, c);
}

/* ---- a lane's life ---- */

static int start_service(struct lane *l, uv_loop_t *loop, struct rpc *rpc)
{
	struct file_service_host host = { open_store, lease_valid, report, change, want, l, is_current, discard_store, order, floor_of,
					  allowed_silence_ms };
	struct file_service_conf conf = l->all->conf.service;

	conf.loop = loop;
	conf.rpc = rpc;
	conf.takes = takes;
	conf.keeps = keeps;
	conf.queue_work = l->workers ? queue_work : NULL;
	return file_service_new(&conf, &host, &l->svc);
}

static void lane_run(void *arg)
{
	struct lane *l = arg;

	if (l->workers)
		ldb_env_compact_apart();
	uv_run(&l->loop, UV_RUN_DEFAULT);
	uv_loop_close(&l->loop);
	config_unref(l->config);
}

static void lane_close(struct lane *l)
{
	file_service_free(l->svc);
	readers_free(TAKE_PTR(l->workers));
	rpc_free(l->rpc);
	mailbox_free(l->mailbox);
}

static struct rpc *route(void *ctx, uint16_t type, const uint8_t *body, size_t len)
{
	const struct lane *l = len >= sizeof(uint32_t) && file_service_needs_copy(type) ? lane_of(ctx, get_le32(body)) : NULL;

	return l ? l->rpc : NULL;
}

static int start_thread(struct lanes *all, struct lane *l)
{
	int r = uv_loop_init(&l->loop);

	if (r < 0)
		return r;
	l->all = all;
	r = mailbox_new(&l->loop, &l->mailbox);
	if (!r && l > all->lanes + all->conf.max_threads)
		r = readers_new(&l->loop, DISK_LANE_WORKERS, &l->workers);
	if (!r)
		r = rpc_branch_new(all->conf.service.rpc, all->mailbox, &l->loop, l->mailbox, &l->rpc);
	if (!r)
		r = start_service(l, &l->loop, l->rpc);
	if (!r)
		r = uv_thread_create(&l->thread, lane_run, l);
	if (r < 0) {
		lane_close(l);
		lane_run(l);
		memset(l, 0, sizeof(*l));
		return r;
	}
	rpc_set_router(all->conf.service.rpc, route, all);
	return 0;
}

static void lane_stop(void *arg)
{
	struct lane *l = arg;

	l->trusted = file_service_stop(l->svc);
	uv_sem_post(&l->stopped);
	uv_sem_wait(&l->may_end);
	lane_close(l);
}

/* ---- what a lane is told ---- */

struct news {
	enum { NEWS_CONFIG, NEWS_LEASE, NEWS_LEAVE } type;
	const struct config *config; /* a reference */
	uint32_t fs, ms;	     /* With a configuration, FS is 0 or is passed to the lane. */
	struct lane *lane;
};

static void lane_has_left(void *ctx)
{
	((struct lanes *)ctx)->nr_leaving--;
}

static void lane_hears(void *arg)
{
	struct news *n = arg;
	struct lane *l = n->lane;

	switch (n->type) {
	case NEWS_CONFIG:
		/* A thread dials the servers that it follows by itself, so it has to know who may be talked to. */
		if (l->rpc) {
			config_set(&l->config, n->config);
			doors_guard(l->rpc, &l->config);
			rpc_check_gate(l->rpc);
		}
		if (n->fs && !disks_is_fenced(l->all->conf.service.disks, n->fs)) {
			lane_table_move(&l->all->table, n->fs, NULL, l);
			file_service_receive(l->svc, n->fs);
		}
		file_service_config(l->svc, n->config);
		config_unref(n->config);
		break;
	case NEWS_LEASE:
		file_service_lease(l->svc, n->fs);
		break;
	case NEWS_LEAVE:
		file_service_leave(l->svc, n->ms, lane_has_left, l->all);
		break;
	}
	free(n);
}

static void tell(struct lane *l, struct news news)
{
	struct news *n = malloc(sizeof(*n));

	if (!n)
		abort(); /* out of memory: the lane would go on by an old configuration */
	*n = news;
	n->lane = l;
	post(l->mailbox, lane_hears, n);
}

static bool is_member(const struct lanes *all, const struct config_fs *fs)
{
	return fs && config_fs_is_member(fs, all->conf.service.self);
}

static void start_for(struct lanes *all, struct lane *l, uint32_t fs)
{
	int r = l && !l->svc ? start_thread(all, l) : 0;

	if (r < 0)
		log_error("fs", "the thread of filesystem %u cannot start: %s; raise the limits of cfsd and restart it", fs, strerror(-r));
}

struct passage {
	struct lanes *all;
	struct lane *to;
	uint32_t fs;
};

/* The new lane takes the filesystem together with a configuration that is no older than that of the former lane. */
static void complete_passage(const struct passage *p)
{
	struct lanes *all = p->all;

	if (all->left || all->stopped)
		return;
	if (is_member(all, config_fs_by_id(all->config, p->fs)) || disks_have_replica(all->conf.service.disks, p->fs))
		start_for(all, p->to, p->fs);
	if (p->to->svc)
		tell(p->to, (struct news){ .type = NEWS_CONFIG, .config = config_ref(all->config), .fs = p->fs });
	else
		lane_table_move(&all->table, p->fs, NULL, p->to);
}

static void passage_arrives(void *arg)
{
	complete_passage(arg);
	free(arg);
}

/* On the thread of FROM, which has the filesystem and no open replica of it. False: it stays there. */
static bool pass_on(struct lane *from, struct lane *to, uint32_t fs)
{
	struct passage *p = from == to ? NULL : malloc(sizeof(*p));

	if (!p || lane_table_move(&from->all->table, fs, from, NULL) < 0) {
		free(p);
		return false;
	}
	*p = (struct passage){ from->all, to, fs };
	post(from->all->mailbox, passage_arrives, p);
	return true;
}

bool lanes_fence(struct lanes *all, uint32_t fs)
{
	struct disks *ds = all->conf.service.disks;
	char dir[PATH_MAX];
	const uint32_t disk = disks_find_replica(ds, fs, dir);
	const struct lane *hung = lane_on_disk(all, fs, disk), *owner = lane_of(all, fs);

	if (!hung->workers || (owner && owner != hung) || !disks_fence(ds, fs, disk, hung->thread))
		return false;
	lane_table_move(&all->table, fs, hung, NULL);
	return true;
}

void lanes_adopt(struct lanes *all, uint32_t fs)
{
	complete_passage(&(struct passage){ all, lane_on_disk(all, fs, DISK_OF_STATE), fs });
}

void lanes_config(struct lanes *all, const struct config *c)
{
	config_set(&all->config, c);
	for (size_t i = 0; i < c->nr_fs && !all->left; i++)
		if (is_member(all, &c->fs[i]))
			start_for(all, lane_of(all, c->fs[i].id), c->fs[i].id);
	/* The caller's own lane is last, for it may take its time. */
	for (size_t i = (size_t)(all->end - all->lanes); i-- > 0;)
		if (all->lanes[i].svc)
			tell(&all->lanes[i], (struct news){ .type = NEWS_CONFIG, .config = config_ref(c) });
}

void lanes_lease(struct lanes *all, uint32_t fs)
{
	struct lane *l = lane_of(all, fs);

	if (l && l->svc)
		tell(l, (struct news){ .type = NEWS_LEASE, .fs = fs });
}

/* ---- beginning and end ---- */

int lanes_new(const struct lanes_conf *conf, const struct file_service_host *host, struct lanes **ret_all)
{
	const size_t nr = 1 + conf->max_threads + (conf->service.disks ? (DISKS_MAX - 1) * DISK_LANES : 0);
	struct lanes *all = calloc(1, sizeof(*all) + nr * sizeof(struct lane));
	int r;

	if (!all)
		return -ENOMEM;
	all->conf = *conf;
	all->host = *host;
	all->end = all->lanes + nr;
	all->table = LANE_TABLE_INIT;
	all->lanes[0].all = all;
	r = mailbox_new(conf->service.loop, &all->mailbox);
	if (!r)
		r = start_service(&all->lanes[0], conf->service.loop, conf->service.rpc);
	if (r < 0) {
		mailbox_free(all->mailbox);
		free(all);
		return r;
	}
	uv_timer_init(conf->service.loop, &all->leave_timer);
	all->leave_timer.data = all;
	*ret_all = all;
	return 0;
}

/* It is a timer that calls `left`, and no letter: lanes_free() could not empty the mailbox from inside a letter. */
static void check_leaving(uv_timer_t *timer)
{
	struct lanes *all = timer->data;

	if (all->nr_leaving)
		return;
	uv_timer_stop(timer);
	all->left(all->left_ctx);
}

void lanes_leave(struct lanes *all, uint32_t ms, void (*left)(void *ctx), void *ctx)
{
	all->left = left;
	all->left_ctx = ctx;
	for (struct lane *l = all->lanes; l < all->end; l++) {
		if (!l->svc)
			continue;
		all->nr_leaving++;
		tell(l, (struct news){ .type = NEWS_LEAVE, .ms = ms });
	}
	uv_timer_start(&all->leave_timer, check_leaving, 0, LEAVE_LOOK_MS);
}

bool lanes_stop(struct lanes *all)
{
	bool trusted = file_service_stop(all->lanes[0].svc);

	all->stopped = true;
	rpc_set_router(all->conf.service.rpc, NULL, NULL);
	for (struct lane *l = all->lanes + 1; l < all->end; l++) {
		if (!l->svc)
			continue;
		uv_sem_init(&l->stopped, 0);
		uv_sem_init(&l->may_end, 0);
		post(l->mailbox, lane_stop, l);
		uv_sem_wait(&l->stopped);
		trusted |= l->trusted;
	}
	return trusted;
}

void lanes_free(struct lanes *all)
{
	struct change *c, *next;

	for (struct lane *l = all->lanes + 1; l < all->end; l++) {
		if (!l->svc)
			continue;
		uv_sem_post(&l->may_end);
		uv_thread_join(&l->thread);
		uv_sem_destroy(&l->stopped);
		uv_sem_destroy(&l->may_end);
	}
	mailbox_free(all->mailbox);
	file_service_free(all->lanes[0].svc);
	DL_FOREACH_SAFE(all->changes, c, next)
		free(c);
	lane_table_release(&all->table);
	config_unref(all->config);
	uv_close((uv_handle_t *)&all->leave_timer, handle_free_owner);
}
