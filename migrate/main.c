/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-migrated: moves process trees between this node and the others. Started and watched by cfsd; a crash of it hurts
 * no process: jobs are in the hands of their cfs-job, and what a move needs to be finished or undone is on disk.
 *
 * The only place where the parts meet: identity and configuration (cluster/), connections (wire/), the service.
 */
#include <argp.h>
#include <errno.h>
#include <linux/perf_event.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cluster/client/confwatch.h"
#include "cluster/client/node_client.h"
#include "cluster/identity/state_dir.h"
#include "common/log.h"
#include "migrate/dump/criu_version.h"
#include "migrate/events/events.h"
#include "migrate/files/daemon/home_serve.h"
#include "migrate/holds.h"
#include "migrate/service.h"
#include "wire/rpc/rpc.h"

#define NICE (-10)

struct daemon {
	bool is_boot;
	uv_loop_t loop;
	const char *run_dir, *cfs_type;
	struct node_client node;
	struct service *svc;
	char programs[4096];
	struct confwatch *watch;
	uv_signal_t term;
};

/* ---- the configuration: from the files at first, then from cfsd, which answers when there is a newer one ---- */

static void on_config(void *ctx)
{
	struct daemon *d = ctx;

	service_follow_config(d->svc);
	events_follow_config(d->svc);
}

static int watch_config(struct daemon *d)
{
	struct confwatch_conf conf = { .loop = &d->loop, .rpc = d->node.rpc, .own_node = d->node.id.id, .own_only = true,
				       .state_dir = d->node.state_dir, .changed = on_config, .ctx = d };
	_cleanup_config_ const struct config *c = NULL;

	/* Even if the file is damaged this has our own key, by which cfsd is recognised. */
	config_recall(d->node.state_dir, &d->node.id, &c);
	return c ? confwatch_new(&conf, c, &d->watch) : -ENOMEM;
}

/* ---- start ---- */

/* Those that we start are installed beside us. */
static int find_programs(struct daemon *d)
{
	ssize_t n = readlink("/proc/self/exe", d->programs, sizeof(d->programs) - 1);

	if (n <= 0)
		return -errno;
	d->programs[n] = 0;
	*strrchr(d->programs, '/') = 0;
	return 0;
}

static int start_rpc(struct daemon *d)
{
	int r = node_client_load(&d->node);

	if (r) {
		log_error("migrate", "cannot load the keys in %s/tls: %s", d->node.state_dir, strerror(-r));
		return r;
	}
	d->node.self.role = RPC_ROLE_NODE;
	r = node_client_open(&d->node, &d->loop);
	if (!r)
		r = rpc_inherit_rdma(d->node.rpc);
	if (!r)
		r = rpc_listen(d->node.rpc, d->node.id.host, (uint16_t)(d->node.id.port + PORT_MIGRATE), NULL);
	if (r)
		log_error("migrate", "cannot listen on %s port %u: %s", d->node.id.host, d->node.id.port + PORT_MIGRATE, strerror(-r));
	return r;
}

static int start_service(struct daemon *d)
{
	struct service_conf conf = {
		.state_dir = d->node.state_dir,
		.run_dir = d->run_dir,
		.programs = d->programs,
		.cfs_type = d->cfs_type,
		.node_id = d->node.id.id,
		.pid_bits = d->node.id.pid_bits,
		.watch = d->watch,
	};
	int r = find_programs(d);

	if (r) {
		log_error("migrate", "cannot find the directory of the cfs-migrated program: %s", strerror(-r));
		return r;
	}
	return service_new(&d->loop, d->node.rpc, &conf, &d->svc);
}

static int prepare_boot(const struct daemon *d)
{
	const int r = holds_avoid(&(struct service_conf){ .state_dir = d->node.state_dir, .node_id = d->node.id.id, .pid_bits = d->node.id.pid_bits });

	if (r)
		log_error("migrate", "cannot keep new processes off the pids of absent jobs: %s", strerror(-r));
	return r ? 1 : 0;
}

static void warn_of_criu(void)
{
	struct criu_probe probe = { 0 };
	const char *problem = criu_problem(&probe, CFS_CRIU_PATH);

	if (problem)
		log_warn("migrate", "no process can move from or to this node: %s", problem);
}

/*
 * CRIU sets breakpoints in the processes it stops. The first event of the kind on a machine makes the kernel patch itself
 * and wait for all CPUs, 5 to 20 ms while the process stands still, and again at the other end: one is held for good.
 */
static void hold_perf_event(void)
{
	struct perf_event_attr attr = {
		.type = PERF_TYPE_SOFTWARE,
		.size = sizeof(attr),
		.config = PERF_COUNT_SW_DUMMY,
		.disabled = 1,
		.exclude_kernel = 1,
	};

	if (syscall(SYS_perf_event_open, &attr, 0, -1, -1, PERF_FLAG_FD_CLOEXEC) < 0)
		log_debug("migrate", "cannot open a perf event: %s", strerror(errno));
}

static void on_term(uv_signal_t *s, int signo)
{
	(void)signo;
	uv_stop(s->loop);
}

const char *argp_program_version = "cfs-migrated (" PACKAGE_NAME ") " PACKAGE_VERSION;

static error_t parse_option(int key, char *arg, struct argp_state *state)
{
	struct daemon *d = state->input;

	switch (key) {
	case 'b': d->is_boot = true; return 0;
	case 's': d->node.state_dir = arg; return 0;
	case 'r': d->run_dir = arg; return 0;
	case 't': d->cfs_type = arg; return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

static void parse_options(int argc, char **argv, struct daemon *d)
{
	static const struct argp_option options[] = {
		{ "state-dir", 's', "DIR", 0, "State of this node (default $CFS_STATE_DIR, or " STATE_DIR_DEFAULT ")", 0 },
		{ "run-dir", 'r', "DIR", 0, "Sockets of jobs and images of processes (default /run/cfs)", 0 },
		{ "cfs-type", 't', "TYPE", 0, "Mounts of this type are the same on all nodes (default fuse.cfs)", 0 },
		{ "boot", 'b', NULL, 0, "Keep new processes off the pids of absent jobs, and exit", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = options, .parser = parse_option, .doc = "Moves processes between nodes; cfsd starts it.\vSee cfs-migrated(8)."
	};

	d->run_dir = "/run/cfs";
	d->cfs_type = "fuse.cfs";
	argp_parse(&argp, argc, argv, 0, NULL, d);
	d->node.state_dir = state_dir_choose(d->node.state_dir);
}

int main(int argc, char **argv)
{
	struct daemon *d = calloc(1, sizeof(*d));
	int r;

	if (!d)
		return 1;
	parse_options(argc, argv, d);
	signal(SIGPIPE, SIG_IGN);
	/* While we work something stands still. CRIU and cfs-job inherit it; what they start has its own. */
	setpriority(PRIO_PROCESS, 0, NICE);
	prctl(PR_SET_PDEATHSIG, SIGTERM); /* cfsd's death is ours: its successor starts ours */
	r = node_identity_load(d->node.state_dir, &d->node.id);
	if (r) {
		log_error("migrate", "cannot read this node's state in %s: %s", d->node.state_dir, strerror(-r));
		return 1;
	}
	if (d->is_boot)
		exit(prepare_boot(d));
	warn_of_criu();
	hold_perf_event();
	uv_loop_init(&d->loop);
	uv_signal_init(&d->loop, &d->term);
	uv_signal_start(&d->term, on_term, SIGTERM);
	if (start_rpc(d) || watch_config(d) || start_service(d))
		return 1;
	log_info("migrate", "listens on %s port %u", d->node.id.host, d->node.id.port + PORT_MIGRATE);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	home_stop(d->svc);
	return 0;
}
