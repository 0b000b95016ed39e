/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-vipd: the cluster addresses of this node. cfsd runs it while the node is a member of one.
 * This file has the process, the timing of the passes, and the reports to the leader.
 */
#include <argp.h>
#include <errno.h>
#include <linux/netlink.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>

#include "cluster/client/confwatch.h"
#include "cluster/client/node_client.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/net/inet_diag.h"
#include "common/net/netns.h"
#include "vip/ipvs_sync.h"
#include "vip/member.h"
#include "vip/trial.h"

enum {
	NICE = -10,
	REPORT_TIMEOUT_MS = DIRECTOR_LEASE_MS,
	CONNECT_MS = 5000,
	HANDOVER_MS = 1500, /* less than cfsd waits before it kills this process */
};

struct daemon {
	struct vip_node node; /* first */
	uv_loop_t loop;
	bool only_cleans, only_tries;
	struct node_client client;
	struct confwatch *watch;
	struct member member;
	uv_timer_t timer;
	uv_idle_t soon;
	uv_signal_t term;
	bool is_reporting, has_news;
	bool is_removed; /* from the cluster: `no_config` is in force, which leaves nothing set up
			  */
	const struct config *no_config;
	uint64_t stop_ms; /* when it ends even without a successor */
};

static void pass(struct daemon *d);

static void on_soon(uv_idle_t *idle)
{
	uv_idle_stop(idle);
	pass(idle->data);
}

static void on_timer(uv_timer_t *timer)
{
	pass(timer->data);
}

static void wake(struct vip_node *node)
{
	uv_idle_start(&((struct daemon *)node)->soon, on_soon);
}

/* ---- reports ---- */

static uint64_t next_report_ms(const struct daemon *d)
{
	bool hurries = member_directs(&d->member) || d->node.is_stopping;

	return d->node.holder.sent_ms + (hurries ? DIRECTOR_REPORT_MS : MEMBER_REPORT_MS);
}

static void on_answer(void *ctx, int status, const void *msg)
{
	const struct msg_service_report_rep *rep = msg;
	struct daemon *d = ctx;
	struct vip_node *node = &d->node;
	size_t nr_leases;

	d->is_reporting = false;
	if (!status || status == -EKEYREVOKED)
		d->is_removed = status != 0;
	if (status)
		return;
	nr_leases = director_holder_count(&node->holder, monotonic_ms());
	director_holder_answered(&node->holder, &rep->grants);
	/* The next director waits until the leader hears that the lease was given back. */
	d->has_news |= director_holder_count(&node->holder, monotonic_ms()) < nr_leases;
	if (!service_reports_unpack(&rep->reports, &node->reports))
		node->reports_ms = monotonic_ms();
	if (rep->grants.len || rep->reports.len || d->has_news ||
	    monotonic_ms() >= next_report_ms(d))
		wake(node);
}

static void report(struct daemon *d)
{
	struct rpc_conn *conn = confwatch_own_conn(d->watch);
	struct vip_node *node = &d->node;
	struct msg_service_report_req req;
	struct wire_writer reports;

	if (!conn || d->is_reporting || (!d->has_news && node->now_ms < next_report_ms(d)))
		return;
	wire_writer_init(&reports);
	member_report(&d->member, &reports, &req.watches);
	req.reports = (struct wire_blob){ reports.buf, (uint32_t)reports.len };
	/* The time of the pass, which has closed the tables of all leases that had ended by then.
	 */
	director_holder_report(&node->holder, node->now_ms, &req);
	d->is_reporting = !reports.err && !rpc_call(conn, MSG_service_report, &req,
						    REPORT_TIMEOUT_MS, on_answer, d);
	d->has_news = false;
	wire_writer_release(&reports);
}

/* ---- passes ---- */

static bool is_done(const struct daemon *d)
{
	const struct vip_node *node = &d->node;

	return node->is_stopping && (node->now_ms >= d->stop_ms || !confwatch_own_conn(d->watch) ||
				     !member_awaits_successor(&d->member));
}

static void pass(struct daemon *d)
{
	uint64_t due_ms, now_ms;

	config_set(&d->node.config, d->is_removed ? d->no_config : confwatch_config(d->watch));
	member_step(&d->member);
	report(d);
	if (is_done(d))
		uv_stop(&d->loop);
	/* While a report cannot be sent, passes go on at the director's pace. */
	due_ms = next_report_ms(d);
	now_ms = monotonic_ms();
	uv_update_time(&d->loop);
	uv_timer_start(&d->timer, on_timer, due_ms > now_ms ? due_ms - now_ms : DIRECTOR_REPORT_MS,
		       0);
}

static void on_config(void *ctx)
{
	struct daemon *d = ctx;

	d->has_news = true;
	wake(&d->node);
}

/* The addresses stay, so that connections outlast a restart of cfsd. */
static void on_term(uv_signal_t *handle, int signo)
{
	struct daemon *d = handle->data;

	(void)signo;
	d->node.is_stopping = d->has_news = true;
	d->stop_ms = monotonic_ms() + HANDOVER_MS;
	wake(&d->node);
}

/* ---- start ---- */

static int open_kernel(struct daemon *d)
{
	_cleanup_close_ int here = netns_of(getpid());
	struct kernel *k = &d->node.kernel;
	int r = rtnl_new(NETNS_HERE, &k->routes);

	/* A node without nftables can still be a server. */
	if (!rtnl_new_for(NETNS_HERE, NETLINK_NETFILTER, &k->netfilter))
		ruleset_new(here, &k->ruleset);
	k->diag = inet_diag_open(NETNS_HERE);
	r = r ?: k->diag < 0 ? k->diag : d->only_tries ? 0 : changes_open(k, &d->node.changes);
	if (r == -EBUSY)
		log_error("service", "another cfs-vipd runs on this machine: stop cfsd first");
	else if (r)
		log_error("service",
			  "cannot open the kernel's network settings, or " CHANGES_DIR
			  "/" CHANGES_FILE ": %s; run cfs-vipd as root",
			  strerror(-r));
	else if (!ipvs_new(&k->ipvs) && !d->only_tries)
		ipvs_sync_clean(k->ipvs, k->diag);
	return r;
}

static int open_cluster(struct daemon *d)
{
	struct confwatch_conf watch = {
		.loop = &d->loop, .own_only = true, .changed = on_config, .ctx = d
	};
	struct peers_conf peers = { .port_offset = PORT_FILES, .connect_ms = CONNECT_MS };
	int r = node_client_load(&d->client) ?: node_client_open(&d->client, &d->loop);

	r = r ?: config_file_load(d->client.state_dir, &d->node.config);
	d->no_config = config_new();
	r = r ?: d->no_config ? 0 : -ENOMEM;
	watch.own_node = d->node.id = d->client.id.id;
	watch.state_dir = d->client.state_dir;
	watch.rpc = peers.rpc = d->client.rpc;
	r = r ?: confwatch_new(&watch, d->node.config, &d->watch);
	r = r ?: peers_new(&peers, &d->node.peers);
	if (r)
		log_error("service", "cannot read this node's state in %s: %s", d->client.state_dir,
			  strerror(-r));
	return r;
}

static int run(struct daemon *d)
{
	struct vip_node *node = &d->node;

	signal(SIGPIPE, SIG_IGN);
	/* A lease must not end because the machine is busy. */
	setpriority(PRIO_PROCESS, 0, NICE);
	uv_loop_init(&d->loop);
	node->loop = &d->loop;
	node->wake = wake;
	if (getrandom(&node->holder.instance, sizeof(node->holder.instance), 0) < 0 ||
	    open_cluster(d))
		return 1;
	node->holder.instance |= 1;
	member_init(&d->member, node);
	d->timer.data = d->soon.data = d->term.data = d;
	uv_timer_init(&d->loop, &d->timer);
	uv_idle_init(&d->loop, &d->soon);
	uv_signal_init(&d->loop, &d->term);
	uv_signal_start(&d->term, on_term, SIGTERM);
	wake(node);
	uv_run(&d->loop, UV_RUN_DEFAULT);
	member_end_commands(&d->member);
	return 0;
}

static int try(struct daemon *d)
{
	int r = node_client_load(&d->client) ?:
					       config_file_load(d->client.state_dir, &d->node.config);

	if (r) {
		log_error("service", "cannot read this node's state in %s: %s", d->client.state_dir,
			  strerror(-r));
		return TRIAL_FAILED;
	}
	uv_loop_init(&d->loop);
	d->node.loop = &d->loop;
	d->node.id = d->client.id.id;
	return (int)trial_run(&d->node);
}

const char *argp_program_version = "cfs-vipd (" PACKAGE_NAME ") " PACKAGE_VERSION;

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct daemon *d = state->input;

	switch (key) {
	case 's':
		d->client.state_dir = arg;
		return 0;
	case 'c':
		d->only_cleans = true;
		return 0;
	case 't':
		d->only_tries = true;
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

int main(int argc, char **argv)
{
	static const struct argp_option options[] = {
		{ "state-dir", 's', "DIR", 0,
		  "State of this node (default $CFS_STATE_DIR, or " STATE_DIR_DEFAULT ")", 0 },
		{ "clean", 'c', NULL, 0,
		  "Remove all addresses and rules that cfs-vipd has made; stop cfsd first", 0 },
		{ "try", 't', NULL, OPTION_HIDDEN, "For cfsd: see trial.h", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		options, parse, NULL,
		"Serves and directs the cluster's addresses; cfsd starts it.\vSee cfs-vipd(8)."
	};
	static struct daemon d;

	escape_stderr();
	argp_parse(&argp, argc, argv, 0, NULL, &d);
	d.client.state_dir = state_dir_choose(d.client.state_dir);
	if (!d.only_cleans)
		prctl(PR_SET_PDEATHSIG, SIGTERM);
	if (open_kernel(&d))
		return 1;
	if (d.only_tries)
		return try(&d);
	return d.only_cleans ? changes_sweep(d.node.changes) != 0 : run(&d);
}
