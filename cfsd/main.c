/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfsd, one per node: the process around cfsd.h, with the process service on its loop and cfs-migrated as a child. */
#include <argp.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cfsd/address_watch.h"
#include "cfsd/background.h"
#include "cfsd/boot_wait.h"
#include "cfsd/cfsd.h"
#include "cfsd/corosync.h"
#include "cfsd/event_log.h"
#include "cluster/config/config_notify.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/process/child.h"
#include "common/process/crlf.h"
#include "cfsd/external/keepers.h"
#include "cfsd/notify.h"
#include "cfsd/shutdown_io.h"
#include "cfsd/disk_service.h"
#include "cfsd/disks/disk_admin.h"
#include "cfsd/facts.h"
#include "cfsd/outdated_mounts.h"
#include "cfsd/store/reading.h"
#include "cfsd/tier_service.h"
#include "cluster/identity/stop_note.h"
#include "cluster/local/dead_mounts.h"
#include "cluster/local/job_lease.h"
#include "cluster/local/pid_max.h"
#include "common/process/daemon.h"
#include "common/escape.h"
#include "common/process/heap.h"
#include "common/input.h"
#include "common/log.h"
#include "migrate/dump/criu_version.h"
#include "migrate/memory/track.h"
#include "procfs-cluster/node/reporter.h"
#include "procfs-cluster/node/service.h"
#include "shm/launcher.h"
#include "vip/launcher.h"
#include "wire/rdma/host.h"
#include "wire/rpc/rpc_latency.h"

enum { STOP_MS = 5000, STUCK_MS = 30000, PID_MAX_LOOK_MS = 1000, MOUNTS_LOOK_MS = 2000, EXIT_WAIT_MS = 10000, EXIT_LOOK_MS = 20 };

struct program {
	struct cfsd cfsd; /* first */
	bool foreground, follows_corosync;
	enum rdma_mode rdma;
	struct background background;
	struct notify notify;
	int lock_fd;
	const struct config *config_at_stop;
	uv_signal_t term, intr;
	uv_timer_t patience, pid_max, mounts;
	struct proc_service *procs;
	struct reporter reporter;
	struct child *migrated, *publisher, *exitwatch, *notifier;
	bool may_notify;
	struct facts facts;
	struct disk_service disks;
	struct tier_service tiers;
	struct event_log events;
	struct keepers keepers;
	struct launcher *vips;
	struct shm_launcher shm;
	struct heap heap;
	struct latencies latencies;
	struct shutdown shutdown;
	struct address_watch address;
	bool is_stopping, has_lost_address;
};

/* ---- options ---- */

const char *argp_program_version = "cfsd (" PACKAGE_NAME ") " PACKAGE_VERSION;

enum { OPT_FOREGROUND = 'f', OPT_STATE = 's', OPT_LOG = 'l', OPT_READERS = 'r', OPT_RDMA = 256, OPT_TLS_THREADS, OPT_QUORUM, OPT_MEMORY };

static const struct argp_option options[] = {
	{ "state-dir", OPT_STATE, "DIR", 0, "State of this node (default $CFS_STATE_DIR, or " STATE_DIR_DEFAULT ")", 0 },
	{ "log-level", OPT_LOG, "LEVEL", 0, "error, warn, info (default) or debug", 0 },
	{ "readers", OPT_READERS, "N", 0, "Maximum number of reader threads for each serving thread (default 8)", 0 },
	{ "tls-threads", OPT_TLS_THREADS, "N", 0, "Maximum number of threads that encrypt bulk data (default 8; 0 with fewer than 4 processors)", 0 },
	{ "memory", OPT_MEMORY, "SIZE", 0, "Memory for the caches and buffers of all replicas (default 512M)", 0 },
	{ "rdma", OPT_RDMA, "MODE", 0, "Bulk data over InfiniBand or RoCE: auto (default), off, or require a usable device", 0 },
	{ "quorum", OPT_QUORUM, "SOURCE", 0, "cfs (default), or corosync: serve only while corosync has a quorum too", 0 },
	{ "foreground", OPT_FOREGROUND, NULL, 0, "Stay in the foreground, messages on standard error", 0 },
	{ 0 },
};

static int set_level(const char *name)
{
	static const char *const names[] = { "error", "warn", "info", "debug" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (!input_is(input_of(name), names[i]))
			continue;
		log_set_level((enum log_level)i);
		return 0;
	}
	return -EINVAL;
}

static int parse_count(const char *text, unsigned max, unsigned *ret_count)
{
	uint64_t n;

	if (input_number(input_of(text), 0, max, &n) < 0)
		return -EINVAL;
	*ret_count = (unsigned)n;
	return 0;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct program *d = state->input;
	uint64_t bytes = 0;

	switch (key) {
	case OPT_STATE:
		d->cfsd.state_dir = arg;
		return 0;
	case OPT_LOG:
		if (set_level(arg) < 0)
			argp_error(state, "unknown log level '%s'", arg);
		return 0;
	case ARGP_KEY_INIT:
		d->cfsd.readers = CFSD_READERS;
		d->cfsd.cramped = uv_available_parallelism() < READING_PROCESSORS;
		d->cfsd.tls_threads = d->cfsd.cramped ? 0 : CFSD_TLS_THREADS;
		return 0;
	case OPT_READERS:
		if (parse_count(arg, CFSD_READERS_MAX, &d->cfsd.readers) < 0)
			argp_error(state, "the number of readers must be from 0 to %d, not '%s'", CFSD_READERS_MAX, arg);
		return 0;
	case OPT_TLS_THREADS:
		if (parse_count(arg, CFSD_TLS_THREADS_MAX, &d->cfsd.tls_threads) < 0)
			argp_error(state, "--tls-threads must be a number from 0 to %d, not '%s'", CFSD_TLS_THREADS_MAX, arg);
		return 0;
	case OPT_MEMORY:
		if (input_size(input_of(arg), &bytes) < 0 || bytes < BUDGET_MIN)
			argp_error(state, "--memory must be a size of at least %zuM, such as 2G, not '%s'", BUDGET_MIN >> 20, arg);
		if (bytes / (uint64_t)sysconf(_SC_PAGESIZE) > (uint64_t)sysconf(_SC_PHYS_PAGES))
			argp_error(state, "--memory=%s is more than this machine has; choose a smaller size", arg);
		d->cfsd.memory = bytes;
		return 0;
	case OPT_RDMA:
		if (rdma_mode_parse(arg, &d->rdma) < 0)
			argp_error(state, "--rdma must be auto, off or require, not '%s'", arg);
		return 0;
	case OPT_QUORUM:
		d->follows_corosync = input_is(input_of(arg), "corosync");
		if (!d->follows_corosync && !input_is(input_of(arg), "cfs"))
			argp_error(state, "--quorum must be cfs or corosync, not '%s'", arg);
		return 0;
	case OPT_FOREGROUND:
		d->foreground = true;
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* ---- start ---- */

static int load_identity(struct program *d)
{
	int r = node_identity_load(d->cfsd.state_dir, &d->cfsd.id);

	switch (r) {
	case 0:
		break;
	case -ENOENT:
		log_error("cfsd", "%s: this node belongs to no cluster yet: run `cfs up`, or `cfs init` or `cfs join`",
			  d->cfsd.state_dir);
		break;
	case -EPROTONOSUPPORT:
		log_error("cfsd", "%s was written by a newer version of CFS: install that version", d->cfsd.state_dir);
		break;
	default:
		log_error("cfsd", "%s: the node's identity cannot be read: %s", d->cfsd.state_dir, strerror(-r));
	}
	return r;
}

/* A process that exits leaves the list of pidof(8) before the kernel closes its files. */
static bool is_holder_exiting(int lock_fd)
{
	char pid[16] = "", path[64], exe[1];

	if (pread(lock_fd, pid, sizeof(pid) - 1, 0) <= 0)
		return false;
	snprintf(path, sizeof(path), "/proc/%lu/exe", strtoul(pid, NULL, 10));
	return readlink(path, exe, sizeof(exe)) < 0 && errno == ENOENT;
}

/* As flock(2). */
static int take_lock(int lock_fd)
{
	for (unsigned waited_ms = 0; waited_ms < EXIT_WAIT_MS && is_holder_exiting(lock_fd); waited_ms += EXIT_LOOK_MS) {
		if (flock(lock_fd, LOCK_EX | LOCK_NB) == 0)
			return 0;
		if (errno != EWOULDBLOCK)
			return -1;
		uv_sleep(EXIT_LOOK_MS);
	}
	return flock(lock_fd, LOCK_EX | LOCK_NB);
}

/* Held as long as the process lives. The file has its pid, for cfs up. */
static int lock_state(struct program *d)
{
	char path[4096];

	snprintf(path, sizeof(path), "%s/cfsd.lock", d->cfsd.state_dir);
	d->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (d->lock_fd >= 0 && take_lock(d->lock_fd) == 0) {
		/* On a full disk cfsd starts all the same. */
		if (ftruncate(d->lock_fd, 0) < 0 || dprintf(d->lock_fd, "%d\n", getpid()) < 0)
			log_debug("cfsd", "cannot write the pid to %s: %s", path, strerror(errno));
		return 0;
	}
	if (errno == EWOULDBLOCK)
		log_error("cfsd", "another cfsd is running on %s", d->cfsd.state_dir);
	else
		log_error("cfsd", "cannot lock %s: %s", path, strerror(errno));
	return -EBUSY;
}

/* Every process of this node must have a cluster pid. */
static int fit_pids(const struct node_identity *id)
{
	char why[PID_MAX_WHY_LEN];
	int r;

	if (id->id > (uint32_t)INT32_MAX >> id->pid_bits) {
		log_error("cfsd", "this node has id %u, but cluster %s allows only %d nodes: "
			  "create a larger cluster with `cfs init --max-nodes`", id->id, id->cluster_name, INT32_MAX >> id->pid_bits);
		return -EOVERFLOW;
	}
	r = pid_max_lower("/proc", id->pid_bits);
	if (r < 0) {
		log_error("cfsd", "kernel.pid_max cannot be lowered (%s): set it to %u or less", strerror(-r), 1u << id->pid_bits);
		return r;
	}
	if (r)
		log_info("cfsd", "lowered kernel.pid_max to %u, as the cluster pids of cluster %s require",
			 1u << id->pid_bits, id->cluster_name);
	if (pid_max_all_fit("/proc", id->pid_bits, why))
		return 0;
	log_error("cfsd", "%s", why);
	return -ERANGE;
}

/* Distributions raise the limit whenever they apply their settings again, for instance at an upgrade. */
static void keep_pid_max(uv_timer_t *t)
{
	const struct node_identity *id = t->data;

	if (pid_max_lower("/proc", id->pid_bits) > 0)
		log_warn("cfsd", "kernel.pid_max was raised, so cfsd lowered it to %u again: "
			 "remove the higher setting from sysctl.d(5)", 1u << id->pid_bits);
}

static void abort_dead_mounts(uv_timer_t *t)
{
	(void)t;
	if (dead_mounts_abort())
		log_warn("cfsd", "the daemon and the holder of a mount were both killed, so cfsd has ended that mount: "
			 "unmount it, and mount it again");
}

static int prepare_rdma(struct program *d)
{
	char device[RDMA_DEVICE_NAME_SIZE];
	enum rdma_obstacle obstacle = d->rdma == RDMA_REQUIRE ? rdma_host_check(d->rdma, device) : RDMA_USABLE;

	if (obstacle) {
		log_error("cfsd", "--rdma=require: %s. %s To run without RDMA, use --rdma=auto.", rdma_obstacle_text(obstacle),
			  rdma_obstacle_remedy(obstacle));
		return -ENODEV;
	}
	d->cfsd.rdma = rdma_host_new(d->rdma);
	if (d->cfsd.rdma && setenv(RDMA_MODE_ENV, rdma_mode_name(d->rdma), 1) == 0)
		return 0;
	log_error("cfsd", "cannot start: %s", strerror(ENOMEM));
	return -ENOMEM;
}

static int follow_corosync(struct cfsd *d)
{
	int r;

	/* An older leader would leave the filesystems on a node that refuses to serve them. */
	if (d->id.level < SITE_QUORUM_LEVEL) {
		log_error("cfsd", "--quorum=corosync needs cluster level %u: start cfsd without the option, and run cfs upgrade "
			  "once", SITE_QUORUM_LEVEL);
		return -EOPNOTSUPP;
	}
	r = corosync_watch(&d->site_quorum);
	if (r == -ENOSYS)
		log_error("cfsd", "--quorum=corosync: this cfsd was built without libquorum: install libquorum-dev, and build CFS again");
	else if (r < 0)
		log_error("cfsd", "--quorum=corosync: cannot start a thread: %s", strerror(-r));
	return r;
}

static void no_work(uv_work_t *work)
{
	(void)work;
}

/*
 * All lanes share libuv's workers, so there are two for each: a long job on every lane still leaves as many for fsync. libuv takes
 * their number only from the environment, at the first job. The variable goes again after that, or children would inherit it.
 */
static int start_workers(void)
{
	static const char variable[] = "UV_THREADPOOL_SIZE";
	char number[16];
	uv_loop_t loop;
	uv_work_t work;
	int r;

	if (getenv(variable))
		return 0;
	snprintf(number, sizeof(number), "%d", 2 * CFSD_LANES);
	r = setenv(variable, number, 1) < 0 ? -errno : uv_loop_init(&loop);
	if (r < 0) {
		log_error("cfsd", "cannot start the worker threads: %s", strerror(-r));
		return r;
	}
	uv_queue_work(&loop, &work, no_work, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	unsetenv(variable);
	return 0;
}

static char *find_criu_problem(void)
{
	struct criu_probe probe = { 0 };
	const char *problem = criu_problem(&probe, CFS_CRIU_PATH);

	return problem ? strdup(problem) : NULL;
}

static void start_publisher(struct program *d)
{
	int r = child_start_job(&d->cfsd.loop, "cfs-status", "cli", "--serve", &d->publisher);

	if (r < 0)
		log_warn("cfsd", "cannot start cfs-status (%s): only root can run cfs status on this node", strerror(-r));
}

static void follow_notifier(struct program *d)
{
	int r;

	if (!d->may_notify || !d->cfsd.config || !config_node_notifies(d->cfsd.config, d->cfsd.id.id)) {
		child_stop(d->notifier);
		d->notifier = NULL;
	} else if (!d->notifier && (r = child_start(&d->cfsd.loop, "cfs-notify", "cli", &d->notifier)) < 0) {
		log_error("cfsd", "cannot start cfs-notify (%s): this node sends no notifications; install all of CFS and restart cfsd", strerror(-r));
		d->may_notify = false;
	}
}

static void start_exitwatch(struct program *d)
{
	char pid[16];
	int r;

	snprintf(pid, sizeof(pid), "%d", getpid());
	r = child_start_job(&d->cfsd.loop, "cfs-exitwatch", "cfsd", pid, &d->exitwatch);
	if (r < 0)
		log_warn("cfsd", "cannot start cfs-exitwatch (%s): if cfsd is killed, a failover will wait for its leases", strerror(-r));
}

static uint32_t shared_digest(void *keepers)
{
	return keepers_digest(keepers);
}

static int start_reporter(struct program *d)
{
	struct cfsd *c = &d->cfsd;

	d->reporter = (struct reporter){ &c->loop, c->rpc, c->tls, c->cluster, &c->config, shared_digest, &d->keepers };
	return reporter_init(&d->reporter);
}

static int start_processes(struct program *d)
{
	struct proc_service_conf conf = {
		.node_id = d->cfsd.id.id,
		.pid_bits = d->cfsd.id.pid_bits,
		.state_dir = d->cfsd.state_dir,
		.migrated_host = d->cfsd.id.host,
		.migrated_port = (uint16_t)(d->cfsd.id.port + PORT_MIGRATE),
	};
	int r = proc_service_new(&d->cfsd.loop, d->cfsd.rpc, &conf, &d->procs);

	if (!r)
		r = start_reporter(d);
	if (!r)
		r = launcher_new(&d->cfsd.loop, d->cfsd.rpc, d->cfsd.id.id, &d->vips);
	if (!r)
		r = event_log_serve(&d->events, &d->cfsd);
	if (r < 0)
		return r;
	keepers_init(&d->keepers, &d->cfsd.loop, d->cfsd.rpc);
	facts_init(&d->facts, &d->cfsd.loop, d->cfsd.rpc, d->cfsd.state_dir, find_criu_problem, track_kernel_problem);
	disk_service_init(&d->disks, &d->cfsd);
	outdated_mounts_serve(d->cfsd.rpc);
	heap_keep(&d->heap, &d->cfsd.loop);
	uv_timer_init(&d->cfsd.loop, &d->pid_max);
	d->pid_max.data = &d->cfsd.id;
	uv_timer_start(&d->pid_max, keep_pid_max, PID_MAX_LOOK_MS, PID_MAX_LOOK_MS);
	uv_timer_init(&d->cfsd.loop, &d->mounts);
	uv_timer_start(&d->mounts, abort_dead_mounts, MOUNTS_LOOK_MS, MOUNTS_LOOK_MS);
	/* It finds the state by the same means as we. */
	setenv(STATE_DIR_ENV, d->cfsd.state_dir, 1);
	start_publisher(d);
	d->may_notify = true;
	follow_notifier(d);
	start_exitwatch(d);
	shm_launcher_init(&d->shm, &d->cfsd.loop, d->cfsd.rpc);
	r = child_start(&d->cfsd.loop, "cfs-migrated", "migrate", &d->migrated);
	if (r == -ENOENT)
		log_warn("cfsd", "cfs-migrated is not installed: processes cannot be moved to or from this node");
	return r == -ENOENT ? 0 : r;
}

static void on_event(struct cfsd *cfsd, const struct event *e)
{
	event_log_add(&((struct program *)cfsd)->events, e);
}

static void on_configured(struct cfsd *cfsd)
{
	event_log_follow(&((struct program *)cfsd)->events, cfsd->config);
	keepers_follow(&((struct program *)cfsd)->keepers, cfsd->config);
	launcher_follow(((struct program *)cfsd)->vips, cfsd->config);
	reporter_follow(&((struct program *)cfsd)->reporter);
	follow_notifier((struct program *)cfsd);
	tier_service_configured(&((struct program *)cfsd)->tiers);
	disk_service_follow(&((struct program *)cfsd)->disks);
}

/* ---- stop ---- */

static void on_patience_end(uv_timer_t *t)
{
	(void)t;
	log_error("cfsd", "the shutdown did not finish in time: exiting anyway");
	_exit(1);
}

/*
 * No timer fires while the loop waits for a lane, so a thread limits the whole stop. It waits much longer than the timer: a lane may
 * only be syncing to a busy disk, and a copy that was not closed counts as having lost writes after the next boot.
 */
static void *watch_stop(void *arg)
{
	(void)arg;
	uv_sleep(STUCK_MS);
	log_error("cfsd", "not stopped after %d s, a disk may hang: exiting anyway", STUCK_MS / 1000);
	_exit(1);
}

static void on_leaving(struct cfsd *cfsd)
{
	struct program *d = (struct program *)cfsd;

	uv_timer_start(&d->patience, on_patience_end, STOP_MS, 0);
	uv_unref((uv_handle_t *)&d->patience);
	child_stop(d->migrated);
	child_stop(d->publisher);
	d->may_notify = false;
	follow_notifier(d);
	child_stop(d->exitwatch);
	facts_release(&d->facts);
	disk_service_release(&d->disks);
	tier_service_release(&d->tiers);
	event_log_release(&d->events);
	keepers_release(&d->keepers);
	launcher_free(d->vips);
	shm_launcher_release(&d->shm);
	proc_service_free(d->procs);
	reporter_release(&d->reporter);
	heap_release(&d->heap);
	address_watch_release(&d->address);
	uv_close((uv_handle_t *)&d->pid_max, NULL);
	uv_close((uv_handle_t *)&d->mounts, NULL);
	uv_close((uv_handle_t *)&d->term, NULL);
	uv_close((uv_handle_t *)&d->intr, NULL);
}

static void note_failed(const struct program *d, int r)
{
	if (r < 0)
		log_warn("cfsd", "cannot update %s/stopped, so cfs export may misjudge whether a replica is stale: %s", d->cfsd.state_dir, strerror(-r));
}

static void on_addresses_handed_over(void *cfsd)
{
	struct program *d = cfsd;

	config_set(&d->config_at_stop, d->cfsd.config);
	cfsd_stop(cfsd);
}

static void stop(struct cfsd *cfsd)
{
	pthread_t watcher;

	if (pthread_create(&watcher, NULL, watch_stop, NULL) == 0)
		pthread_detach(watcher);
	/* First, because the next director asks this cfsd for its connections. */
	launcher_stop(((struct program *)cfsd)->vips, on_addresses_handed_over, cfsd);
}

static void on_signal(uv_signal_t *s, int signo)
{
	struct program *d = s->data;

	if (d->is_stopping) {
		shutdown_end_wait(&d->shutdown);
		return;
	}
	d->is_stopping = true;
	log_info("cfsd", "%s: stopping", strsignal(signo));
	notify_send(&d->notify, "STOPPING=1");
	shutdown_wait(&d->shutdown, stop);
}

/* The listeners are bound to the old address, so the service manager has to start cfsd again. */
static void on_address_replaced(struct cfsd *cfsd)
{
	struct program *d = (struct program *)cfsd;

	if (d->is_stopping)
		return;
	if (!d->notify.address_len) {
		log_warn("cfsd", "the address %s is gone: restart cfsd, or run cfs up --address NEW", HOSTS_TEXT(&cfsd->id));
		return;
	}
	d->is_stopping = d->has_lost_address = true;
	log_warn("cfsd", "the address %s is gone: exiting, to be started again at the new one", HOSTS_TEXT(&cfsd->id));
	shutdown_wait(&d->shutdown, stop);
}

static void watch_signal(struct program *d, uv_signal_t *s, int signo)
{
	uv_signal_init(&d->cfsd.loop, s);
	s->data = d;
	uv_signal_start(s, on_signal, signo);
}

static void release_caller(void *ctx)
{
	struct program *d = ctx;

	if (!d->foreground)
		background_release_caller(&d->background);
}

static int run(struct program *d)
{
	/* In the background, the log would be written to the wrong disk. */
	int r = boot_wait_for_disks(d->cfsd.state_dir, d->foreground, &d->notify);

	if (!r)
		r = load_identity(d);
	if (!r)
		r = state_dir_make(d->cfsd.state_dir);
	if (!r)
		r = lock_state(d);
	if (!r)
		r = disks_load(d->cfsd.state_dir, &d->cfsd.disks);
	if (!r)
		r = prepare_rdma(d);
	if (!r)
		r = fit_pids(&d->cfsd.id);
	if (!r)
		r = start_workers();
	if (!r && d->follows_corosync)
		r = follow_corosync(&d->cfsd);
	if (r < 0)
		return r;
	if (!d->foreground)
		background_detach(&d->background, &d->cfsd);
	boot_wait_for_address(d->cfsd.state_dir, &d->cfsd.id, &d->notify, release_caller, d);
	daemon_raise_file_limit();
	event_log_init(&d->events, &d->cfsd);
	d->cfsd.latencies = &d->latencies;
	d->cfsd.happened = on_event;
	d->cfsd.renew_job_lease = job_lease_renew;
	d->cfsd.socket_dir = RPC_LOCAL_DIR;
	d->cfsd.witness_dir = RPC_LOCAL_DIR "/replicas";
	note_failed(d, stop_note_remove(d->cfsd.state_dir));
	tier_service_init(&d->tiers, &d->cfsd);
	r = disk_admin_start(d->cfsd.disks) ?: cfsd_start(&d->cfsd) ?: tier_service_start(&d->tiers);
	if (!r)
		r = start_processes(d);
	if (r < 0)
		return r;
	shutdown_init(&d->shutdown, &d->cfsd);
	uv_timer_init(&d->cfsd.loop, &d->patience);
	address_watch_init(&d->address, &d->cfsd, on_address_replaced);
	watch_signal(d, &d->term, SIGTERM);
	watch_signal(d, &d->intr, SIGINT);
	if (!d->foreground)
		background_report_ready(&d->background);
	/* Not after a quorum: at a cold boot the other nodes may come much later, or never. */
	notify_send(&d->notify, "READY=1");
	cfsd_run(&d->cfsd);
	if (d->config_at_stop)
		note_failed(d, stop_note_write(d->cfsd.state_dir, d->config_at_stop, d->cfsd.id.id));
	config_unref(d->config_at_stop);
	shutdown_release(&d->shutdown);
	rdma_host_unref(d->cfsd.rdma);
	if (!d->has_lost_address)
		return 0;
	address_replace(d->cfsd.state_dir, &d->cfsd.id, true);
	return -EADDRNOTAVAIL;
}

/* systemd takes the mark for a part of the first variable's name. */
static void warn_of_byte_order_mark(void)
{
	_cleanup_free_ char *text = NULL;
	size_t len;

	if (file_load("/etc/default", "cfsd", 1 << 16, &text, &len) == 0 && input_skip_bom(text_of(text, len)).p != text)
		log_warn("cfsd", "/etc/default/cfsd begins with a byte order mark, so systemd ignores its first line: remove the mark with dos2unix");
}

int main(int argc, char **argv)
{
	static const struct argp argp = {
		options, parse, NULL, "The CFS daemon of a node: membership, files, processes.\vSee cfsd(8).", NULL, NULL, NULL
	};
	struct program d = { .cfsd.leaving = on_leaving, .cfsd.configured = on_configured, .lock_fd = -1 };
	char state_dir[PATH_MAX];

	escape_stderr();
	argp_parse(&argp, crlf_strip_arguments(argc, argv), argv, 0, NULL, &d);
	warn_of_byte_order_mark();
	d.cfsd.state_dir = state_dir_choose(d.cfsd.state_dir);
	/* The daemon leaves the directory that it was started in. */
	if (d.cfsd.state_dir[0] != '/' && realpath(d.cfsd.state_dir, state_dir))
		d.cfsd.state_dir = state_dir;
	signal(SIGPIPE, SIG_IGN);
	notify_init(&d.notify);
	if (!d.foreground)
		background_fork(&d.background);
	return run(&d) < 0 ? 1 : 0;
}
