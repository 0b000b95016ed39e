/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster thread: start, the functions of cluster.h, goodbye, end. What runs on it is in raft_io.c (consensus),
 * links.c (connections), heartbeat.c (leases), propose.c, config_io.c, join.c. The thread never waits for a disk but at
 * start and end: the log has a writer thread of its own, all other files a worker.
 *
 * The user's thread and this one talk by letters (common/mailbox.h); leases and positions are read and written by any.
 */
#include "cluster/member/cluster.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#include "cluster/client/doors.h"
#include "cluster/config/tree_shape.h"
#include "cluster/member/internal.h"
#include "cluster/client/port_probe.h"
#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/worker.h"

enum {
	STACK_SIZE = 512 << 10,
	RT_PRIORITY = 10,
	GOODBYE_MS = 700,  /* for others to take over what we serve */
	TRANSFER_MS = 300, /* for another to lead */
	VOTE_MS = 3000,	   /* for another to vote in our place, when nobody could go on without us */
};

/* ---- the thread's life ---- */

/* Load must not look like death. Refused without privileges: that costs a failover at worst, never data. */
static void take_priority(void)
{
	struct sched_param param = { .sched_priority = RT_PRIORITY };
	pthread_attr_t attr;
	void *stack;
	size_t size;
	int r = pthread_setschedparam(pthread_self(), SCHED_RR | SCHED_RESET_ON_FORK, &param);

	if (r)
		log_debug("cluster", "the cluster thread runs without real-time priority: %s", strerror(r));
	if (pthread_getattr_np(pthread_self(), &attr))
		return;
	if (pthread_attr_getstack(&attr, &stack, &size) || mlock(stack, size) < 0)
		log_debug("cluster", "cannot lock the memory of the cluster thread: %s", strerror(errno));
	pthread_attr_destroy(&attr);
}

static void finish(struct cluster *cl)
{
	pace_stop(cl);
	uv_close((uv_handle_t *)&cl->heartbeat_timer, NULL);
	config_io_stop(cl);
	propose_stop(cl);
	links_stop(cl);
	port_prober_free(cl->prober);
	rpc_free(cl->rpc); /* ends what was sent with -ECANCELED */
	propose_complete(cl);
	tree_io_stop(cl);
	raft_io_stop(cl);
	worker_free(cl->worker);
	mailbox_free(cl->mb);
}

static bool others_lead_what_i_serve(struct cluster *cl)
{
	for (size_t i = 0; i < cl->config->nr_fs; i++)
		if (cl->config->fs[i].server == cl->id.id && cl->config->fs[i].nr_in_sync > 1)
			return false;
	return true;
}

/*
 * The others can decide without us. We lead until one of them does; and as long as there are only two votes, ours is
 * needed until the other one, leading, has taken it away: the configuration tells.
 */
static bool others_have_a_quorum(struct cluster *cl, uint64_t now)
{
	size_t nr;
	bool is_voter = cluster_votes_by_log(cl, &nr);

	if (!raft_core_is_leader(cl->core))
		return !is_voter || nr != 2 || !cluster_votes_by_configuration(cl);
	if (nr == 1)
		return !cl->vote_goes;
	if (now >= cl->transfer_ms) {
		cl->transferring = true;
		cl->transfer_ms = now + TRANSFER_MS;
		raft_io_transfer(cl, 0);
	}
	return false;
}

/* First the files, which it takes a leader to move; then the vote and leadership. */
static bool may_go(struct cluster *cl, uint64_t now)
{
	const struct config_node *self = config_node_by_id(cl->config, cl->id.id);
	bool is_over = now >= cl->leave_until_ms;
	size_t nr;

	if (!cl->goodbye_said) {
		heartbeat_send(cl);
		return is_over;
	}
	if (!cl->files_gone) {
		if (!is_over && (!self || self->state == NODE_UP || !others_lead_what_i_serve(cl)))
			return false;
		cl->files_gone = true;
		cl->leave_until_ms = now + (cluster_votes_by_log(cl, &nr) && nr < 3 ? VOTE_MS : TRANSFER_MS);
		is_over = false;
	}
	if (others_have_a_quorum(cl, now))
		return true;
	if (is_over && cluster_votes_by_log(cl, &nr) && nr < 3)
		log_warn("cluster", "no other node could take the vote of node %u: "
			 "the cluster has no quorum until this node is back", cl->id.id);
	return is_over;
}

static void on_tick(uv_timer_t *t)
{
	struct cluster *cl = t->data;
	uint64_t now = cluster_now_ms();

	tree_io_step(cl);
	site_quorum_tick(cl, now);
	links_tick(cl, now);
	addresses_tick(cl, now);
	heartbeat_tick(cl, now);
	services_tick(cl);
	usage_tick(cl, now);
	config_poll_tick(cl, now);
	propose_tick(cl, now);
	join_tick(cl, now);
	pace_tick(cl, now);
	if (cl->ends_silently || (cl->leaving && may_go(cl, now)))
		finish(cl);
}

static int listen_at(struct cluster *cl)
{
	struct rpc_self self = { cl->id.cluster_id, cl->id.id, RPC_ROLE_NODE, cl->id.name, 0, cl->id.host, cl->id.other_hosts };
	int r = rpc_new(&cl->loop, &self, cl->tls, &cl->rpc);

	if (r < 0)
		return r;
	rpc_on_accept(cl->rpc, &links_accept_events, cl);
	doors_set_config(cl->rpc, &cl->config);
	raft_io_serve(cl);
	propose_serve(cl);
	heartbeat_serve(cl);
	addresses_serve(cl);
	exits_serve(cl);
	usage_serve(cl);
	services_serve(cl);
	level_serve(cl);
	config_serve(cl);
	join_serve(cl);
	port_probe_serve(cl);
	return rpc_listen(cl->rpc, cl->id.host, cl->id.port, NULL);
}

static int begin(struct cluster *cl)
{
	int r = mailbox_new(&cl->loop, &cl->mb);

	if (r < 0)
		return r;
	r = worker_new(&cl->loop, &cl->worker);
	if (!r)
		r = listen_at(cl);
	if (r < 0) {
		log_error("cluster", "cannot listen on %s:%u: %s", cl->id.host, cl->id.port, strerror(-r));
	} else {
		r = raft_io_start(cl);
		if (r < 0)
			log_error("cluster", "the raft log in %s cannot be used: %s", cl->state_dir, strerror(-r));
	}
	if (r < 0) {
		if (cl->rpc)
			rpc_free(cl->rpc);
		if (cl->raft_timer.data)
			uv_close((uv_handle_t *)&cl->raft_timer, NULL);
		worker_free(cl->worker);
		mailbox_free(cl->mb);
		return r;
	}
	uv_timer_init(&cl->loop, &cl->tick);
	cl->tick.data = cl;
	cl->on_tick = on_tick;
	cl->vouched_ms = cluster_now_ms();
	pace_tick_now(cl);
	tree_io_start(cl);
	heartbeat_start(cl);
	return 0;
}

static void *cluster_thread(void *arg)
{
	struct cluster *cl = arg;
	int r = uv_loop_init(&cl->loop);

	if (!r) {
		r = begin(cl);
		if (!r)
			take_priority();
	}
	cl->start_status = r;
	uv_sem_post(&cl->started);
	/* Until finish(), or what begin() left behind, has closed all. */
	uv_run(&cl->loop, UV_RUN_DEFAULT);
	uv_loop_close(&cl->loop);
	return NULL;
}

/* ---- start ---- */

/* The configuration on file is what everybody begins with. */
static int load(struct cluster *cl)
{
	int r = node_identity_load(cl->state_dir, &cl->id);

	if (!r)
		r = tls_identity_load(cl->tls_dir, &cl->tls);
	if (!r)
		r = join_load(cl);
	if (!r)
		r = raft_io_open(cl);
	if (r < 0)
		return r;
	r = config_recall(cl->state_dir, &cl->id, &cl->config);
	if (r == -ENOMEM)
		return r;
	if (r < 0)
		log_warn("cluster", "%s/config cannot be used (%s): asking the voters listed in the file `node` instead",
			 cl->state_dir,
			 strerror(-r));
	return 0;
}

struct fs_change {
	struct cluster *cl;
	enum config_cmd type;
	union {
		struct cmd_fs_change change;
		struct cmd_fs_want want;
		struct wire_blob order; /* of type 0; its bytes follow the struct */
	} cmd;
	cluster_done done;
	void *ctx;
	int status;
};

/* Whoever holds the lock while the cluster thread waits for it runs at that thread's priority, so load delays no heartbeat. */
static void lock_init(pthread_mutex_t *lock)
{
	pthread_mutexattr_t attr;

	pthread_mutexattr_init(&attr);
	pthread_mutexattr_setprotocol(&attr, PTHREAD_PRIO_INHERIT);
	if (pthread_mutex_init(lock, &attr))
		pthread_mutex_init(lock, NULL);
	pthread_mutexattr_destroy(&attr);
}

static struct cluster *make(const struct cluster_conf *conf)
{
	struct cluster *cl = calloc(1, sizeof(*cl));

	if (!cl)
		return NULL;
	atomic_init(&cl->refs, 1);
	lock_init(&cl->lock);
	uv_sem_init(&cl->started, 0);
	cl->times = conf->times.heartbeat_ms ? conf->times : (struct cluster_times)CLUSTER_TIMES_DEFAULT;
	cl->site.source = conf->site_quorum;
	cl->renew_job_lease = conf->renew_job_lease;
	cl->measure_disks = conf->measure_disks;
	cl->state_hang_ms = conf->state_hang_ms;
	cl->disks = conf->disks;
	cl->config = config_new();
	cl->applied = config_new();
	cl->state_dir = strdup(conf->state_dir);
	if (asprintf(&cl->tls_dir, "%s/tls", conf->state_dir) < 0)
		cl->tls_dir = NULL;
	if (!cl->config || !cl->applied || !cl->state_dir || !cl->tls_dir) {
		cluster_unref(cl);
		return NULL;
	}
	return cl;
}

static int run_thread(struct cluster *cl)
{
	pthread_attr_t attr;
	int r;

	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, STACK_SIZE);
	r = pthread_create(&cl->thread, &attr, cluster_thread, cl);
	pthread_attr_destroy(&attr);
	if (r)
		return -r;
	uv_sem_wait(&cl->started);
	if (cl->start_status < 0)
		pthread_join(cl->thread, NULL);
	return cl->start_status;
}

int cluster_start(const struct cluster_conf *conf, struct mailbox *mb, const struct cluster_events *events, void *ctx,
		  struct cluster **ret_cluster)
{
	struct cluster *cl = make(conf);
	int r;

	if (!cl)
		return -ENOMEM;
	cl->user_mb = mb;
	cl->events = events;
	cl->ctx = ctx;
	r = load(cl);
	if (!r) {
		lease_leader_init(&cl->lease_leader, cl->id.id, &cl->times);
		lease_node_init(&cl->lease_node, cl->id.id, &cl->times);
		/* Before the thread posts newer ones. */
		if (cl->config->version || cl->config->cluster_id)
			config_tell(cl);
		r = run_thread(cl);
	}
	if (r < 0) {
		cl->stopped = true;
		raft_store_close(cl->store);
		cluster_unref(cl);
		return r;
	}
	*ret_cluster = cl;
	return 0;
}

/* ---- stop ---- */

static void leave(void *arg)
{
	struct cluster *cl = arg;

	pace_tick_now(cl);
	/* A job's standby takes DOWN of such a node as proof that its last status_direct is long past (migrate/standby.c). */
	cl->ends_silently = !tree_is_watched(cl->config, cl->id.id) && !cluster_votes(cl) &&
			    cluster_now_ms() < cl->vouched_ms + TIME_TREE_DOWN_MS;
	if (cl->ends_silently)
		return;
	cl->leaving = true;
	cl->leave_until_ms = cluster_now_ms() + GOODBYE_MS;
	lease_node_drop(&cl->lease_node);
	heartbeat_publish(cl);
	heartbeat_send(cl);
	overlay_report_now(&cl->overlay);
	cl->goodbye_said |= !cl->is_direct;
	cl->lead_tick_ms = 0;
}

void cluster_stop(struct cluster *cl)
{
	if (!cl)
		return;
	cl->stopped = true;
	if (mailbox_post(cl->mb, leave, cl) < 0)
		abort(); /* the thread cannot be told to end */
	pthread_join(cl->thread, NULL);
	cluster_unref(cl);
}

/* ---- for the user ---- */

uint32_t cluster_node_id(const struct cluster *cl)
{
	return cl->id.id;
}

uint64_t cluster_id(const struct cluster *cl)
{
	return cl->id.cluster_id;
}

const struct node_identity *cluster_identity(const struct cluster *cl)
{
	return &cl->id;
}

bool cluster_lease_valid(struct cluster *cl, uint32_t fs, uint64_t epoch)
{
	uint64_t until = heartbeat_lease_end(cl, fs, epoch);

	/* The clock is read last, because this thread may have been held up meanwhile. */
	return cluster_now_ms() < until;
}

void cluster_report_position(struct cluster *cl, const struct lease_position *pos)
{
	LOCK_SCOPE(&cl->lock);
	struct lease_position *known = BY_ID_ADD(cl->pos, cl->nr_pos, pos->fs);

	if (known)
		*known = *pos;
}

void cluster_forget_position(struct cluster *cl, uint32_t fs)
{
	LOCK_SCOPE(&cl->lock);

	BY_ID_REMOVE(cl->pos, cl->nr_pos, fs);
}

bool cluster_is_current(struct cluster *cl, uint64_t version)
{
	uint64_t current = cl->current_version;

	cl->current_wanted = true;
	return current && version >= current;
}

static void change_told(void *arg)
{
	struct fs_change *f = arg;

	if (!f->cl->stopped)
		f->done(f->ctx, f->status);
	cluster_unref(f->cl);
	free(f);
}

static void change_done(void *ctx, int status, uint32_t result)
{
	struct fs_change *f = ctx;

	(void)result;
	f->status = status;
	if (mailbox_post(f->cl->user_mb, change_told, f) < 0)
		log_error("cluster", "out of memory: cannot report the result of a filesystem change to the file service");
}

static void change_start(void *arg)
{
	struct fs_change *f = arg;

	if (!f->cl->store)
		change_done(f, -ESHUTDOWN, 0);
	else if (f->type)
		propose_cmd(f->cl, f->type, &f->cmd, change_done, f);
	else
		propose_order(f->cl, &f->cmd.order, change_done, f);
}

static void post_change(struct fs_change *f)
{
	if (mailbox_post(f->cl->mb, change_start, f) < 0)
		abort();
}

void cluster_fs_change(struct cluster *cl, uint32_t fs, uint64_t expected, uint32_t server, const uint32_t *in_sync,
		       size_t nr_in_sync, cluster_done done, void *ctx)
{
	struct fs_change *f = calloc(1, sizeof(*f));

	/* The callback must come, and not from here: without memory there is no way on. */
	if (!f || nr_in_sync > WIRE_U32S_MAX)
		abort();
	*f = (struct fs_change){ .cl = cluster_ref(cl), .type = CMD_fs_change, .done = done, .ctx = ctx };
	f->cmd.change = (struct cmd_fs_change){ .fs = fs, .expected = expected, .server = server };
	f->cmd.change.in_sync.n = (uint32_t)nr_in_sync;
	memcpy(f->cmd.change.in_sync.v, in_sync, nr_in_sync * sizeof(*in_sync));
	post_change(f);
}

void cluster_order(struct cluster *cl, const struct wire_blob *command, cluster_done done, void *ctx)
{
	struct fs_change *f = malloc(sizeof(*f) + command->len);

	if (!f)
		abort();
	*f = (struct fs_change){ .cl = cluster_ref(cl), .cmd.order = { f + 1, command->len }, .done = done, .ctx = ctx };
	if (command->len)
		memcpy(f + 1, command->p, command->len);
	post_change(f);
}

void cluster_fs_want(struct cluster *cl, uint32_t fs, uint64_t expected, uint32_t node, cluster_done done, void *ctx)
{
	struct fs_change *f = calloc(1, sizeof(*f));

	if (!f)
		abort();
	*f = (struct fs_change){ .cl = cluster_ref(cl), .type = CMD_fs_want, .done = done, .ctx = ctx };
	f->cmd.want = (struct cmd_fs_want){ fs, expected, node };
	post_change(f);
}
