/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs recover: this node continues alone, after the cluster has lost its quorum for good. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/collect.h"
#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mount_point.h"
#include "cli/lib/reach.h"
#include "cli/lib/removal.h"
#include "cli/recovery/recover_plan.h"
#include "cluster/config/config_recover.h"
#include "cluster/identity/recovery.h"
#include "cluster/local/barrier.h"
#include "common/cleanup.h"
#include "common/escape.h"

/* Long, because a slow node must not be taken for a lost one. */
enum { ANSWER_MS = 3000 };
enum { OPT_ADDRESS = 0x100, OPT_COLLECT };

struct recover_args {
	bool yes, dry_run;
	const char *address;
	const char **dirs; /* of --collect; ends in NULL */
	size_t nr_dirs;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct recover_args *args = state->input;

	if (key == OPT_COLLECT)
		args->dirs[args->nr_dirs++] = arg;
	else if (key == ARGP_KEY_ARG)
		usage_error(state, "unexpected argument %s: run cfs recover on the survivor", arg);
	else if (key == ARGP_KEY_END && args->nr_dirs && (args->yes || args->dry_run))
		argp_error(state, "--collect only copies replicas and shows the plan: leave out "
				  "--yes and --dry-run");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

/* ---- is the quorum really gone? ---- */

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct recover_plan *plan = ctx;

	return plan->node.config->nodes[node].id == plan->node.id.id ? 0 : ANSWER_MS;
}

static void note_status(void *ctx, size_t node, const void *msg)
{
	const struct msg_status_rep *rep = msg;
	_cleanup_config_ const struct config *c = NULL;
	struct recover_plan *plan = ctx;

	plan->peers[node] = (struct recover_peer){ .answers = true, .has_quorum = rep->quorum };
	if (config_decode(rep->config.p, rep->config.len, &c) == 0)
		plan->peers[node].version = c->version;
}

static int ask_peers(struct recover_plan *plan)
{
	const struct cli_round round = { .type = MSG_status,
					 .req = &(struct msg_status_req){},
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .answered = note_status,
					 .ctx = plan };

	free(plan->peers);
	plan->peers = calloc(plan->node.config->nr_nodes, sizeof(*plan->peers));
	return plan->peers ? cli_ask_round(&plan->node, plan->node.config, &round) : -ENOMEM;
}

/* A round leaves out the nodes that refuse, but a refusal shows that the cluster lives on. */
static bool is_refused(const struct cli_node *n)
{
	_cleanup_free_ void *rep = NULL;
	int r = cli_ask_as(n, false, MSG_status, &(struct msg_status_req){}, ANSWER_MS, &rep);

	if (r != -EKEYREVOKED && r != -EPROTONOSUPPORT)
		return false;
	cli_explain("recover", n, r);
	return true;
}

static bool quorum_is_gone(struct recover_plan *plan)
{
	const struct config *c = plan->node.config;
	size_t nr_voters = 0, nr_left = 0;
	int r = ask_peers(plan);

	if (r < 0) {
		print_error("cfs recover: cannot ask the other nodes: %s\n", strerror(-r));
		return false;
	}
	for (size_t i = 0; i < c->nr_nodes; i++) {
		bool is_self = c->nodes[i].id == plan->node.id.id;

		if (plan->peers[i].has_quorum) {
			print_error(
				"cfs recover: cluster %s has a quorum, as %s reports, and needs "
				"no recovery: start cfsd here, and see cfs status\n",
				c->name, c->nodes[i].name);
			return false;
		}
		nr_voters += c->nodes[i].voter;
		nr_left += c->nodes[i].voter && (is_self ? plan->has_log : plan->peers[i].answers);
	}
	if (2 * nr_left <= nr_voters)
		return !is_refused(&plan->node);
	print_error(
		"cfs recover: cluster %s still has %zu of %zu voters, which is a quorum, and "
		"needs no recovery: start cfsd here, and remove lost nodes with cfs node remove\n",
		c->name, nr_left, nr_voters);
	return false;
}

/* ---- the plan ---- */

static int read_state(struct recover_plan *plan)
{
	struct cli_node *n = &plan->node;
	int r = recovery_read_log(n->state_dir, &n->config);

	/* The file `config` is enough if the log is damaged. */
	plan->has_log = !r;
	if (!r || r == -EIO || r == -EBADMSG)
		r = recovery_has_ca_key(n->state_dir);
	plan->has_ca_key = r > 0;
	if (r < 0)
		print_error("cfs recover: %s cannot be read: %s\n", n->state_dir, strerror(-r));
	return r < 0 ? r : 0;
}

static void explain_plan_error(const struct cli_node *n, int err)
{
	const struct config_node *self = config_node_by_id(n->config, n->id.id);

	if (err == -ENOENT)
		cli_explain("recover", n, -EKEYREVOKED);
	else if (err == -ENODATA)
		print_error(
			"cfs recover: %s %s, so it cannot recover any files: run cfs recover on "
			"a node that stores files, or restore a backup into a new cluster\n",
			n->id.name,
			self->use == NODE_WITNESS ? "is a witness" : "has no complete replica");
	else
		print_error("cfs recover: %s\n", strerror(-err));
}

static int make_plan(struct recover_plan *plan)
{
	const struct cli_node *n = &plan->node;
	const struct config *old = n->config;
	_cleanup_free_ uint32_t *held = calloc(old->nr_fs + 1, sizeof(*held));
	size_t nr_held = 0;
	int r;

	plan->replicas = calloc(old->nr_fs + 1, sizeof(*plan->replicas));
	plan->ages = calloc(old->nr_fs + 1, sizeof(*plan->ages));
	if (!held || !plan->replicas || !plan->ages) {
		explain_plan_error(n, -ENOMEM);
		return -ENOMEM;
	}
	for (size_t i = 0; i < old->nr_fs; i++) {
		r = replica_examine("recover", n->state_dir, old->fs[i].id, &plan->ages[i]);
		if (r < 0)
			return r;
		plan->replicas[i] = (enum replica_state)r;
		if (r != REPLICA_ABSENT && r != REPLICA_INCOMPLETE)
			held[nr_held++] = old->fs[i].id;
	}
	r = config_recover(old, n->id.id, held, nr_held, &plan->recovered);
	if (r < 0)
		explain_plan_error(n, r);
	return r;
}

static int set_address(struct recover_plan *plan, const char *address)
{
	struct config_node *self = &plan->recovered->nodes[0];
	struct node_identity id = plan->node.id;
	int r = address ? cli_identity("recover", id.name, address, &id) : 0;

	if (!r && address)
		r = cli_address_check_reachable("recover", &id, true);
	if (!r)
		r = cli_address_check("recover", &id);
	memcpy(self->host, id.host, sizeof(self->host));
	if (plan->recovered->level >= CONFIG_OTHER_HOSTS_LEVEL)
		memcpy(self->other_hosts, id.other_hosts, sizeof(self->other_hosts));
	self->port = id.port;
	return r;
}

/* A mount cannot follow a new CA, a new address of its node, or a filesystem that starts over. */
static bool mounts_can_continue(const struct recover_plan *plan, const struct recover_args *args)
{
	bool can_follow = plan->has_ca_key && !args->address;

	for (size_t i = 0; i < plan->recovered->nr_fs; i++)
		can_follow &= !config_recover_starts_empty(&plan->recovered->fs[i]);
	if (can_follow)
		return true;
	if (cli_is_mounted("recover"))
		return false;
	if (barrier_daemons_end())
		return true;
	print_error(
		"cfs recover: a mount that was unmounted is still in use, or has changes that it "
		"cannot send: kill its cfs-holder and then its mount.fuse.cfs\n");
	return false;
}

/* ---- carrying it out ---- */

static int finish(const char *state_dir)
{
	int r = recovery_finish(state_dir);

	if (r < 0) {
		print_error(
			"cfs recover: the recovery of %s is not finished: %s. Remove the cause and "
			"run cfs recover again\n",
			state_dir, strerror(-r));
		return 1;
	}
	printf("The cluster is recovered. Run cfs up: it starts cfsd, and prints the command that "
	       "adds a node.\n"
	       "Until you add nodes, each file has only one replica. Empty the state directory of "
	       "an old node before it joins.\n");
	return 0;
}

static int resume(const char *state_dir, const struct recover_args *args)
{
	printf("An earlier cfs recover was confirmed, and then interrupted. %s\n",
	       args->dry_run ? "cfs recover would finish it." : "Finishing it.");
	return args->dry_run ? 0 : finish(state_dir);
}

static int recover(struct recover_plan *plan, const struct recover_args *args)
{
	const char *state_dir = plan->node.state_dir;
	int r;

	if (read_state(plan) < 0 || !quorum_is_gone(plan) ||
	    (args->nr_dirs && collect_replicas(state_dir, plan->node.config, args->dirs) < 0) ||
	    make_plan(plan) < 0 || set_address(plan, args->address) < 0)
		return 1;
	recover_plan_print(plan);
	fflush(stdout);
	if (args->dry_run)
		return 0;
	if (!mounts_can_continue(plan, args))
		return 1;
	/* Nodes may have returned while the question waited for its answer. */
	if (!args->yes &&
	    (!cli_confirm("recover", "If the lost nodes can still be started, start them instead.",
			  plan->node.id.name) ||
	     !quorum_is_gone(plan)))
		return 1;
	r = recovery_begin(state_dir, plan->recovered);
	if (r < 0) {
		print_error("cfs recover: cannot write to %s: %s. Remove the cause and run cfs "
			    "recover again\n",
			    state_dir, strerror(-r));
		return 1;
	}
	return finish(state_dir);
}

int cmd_recover(int argc, char **argv)
{
	_cleanup_free_ const char **dirs = calloc((size_t)argc, sizeof(*dirs));
	struct recover_args args = { .dirs = dirs };
	const struct cli_option options[] = {
		{ "dry-run", 'n', NULL, 0, "only say what would be lost", .flag = &args.dry_run },
		{ "yes", 'y', NULL, 0, "do not ask for confirmation", .flag = &args.yes },
		{ "address", OPT_ADDRESS, "HOST[:PORT]", 0, "give this node another address",
		  .text = &args.address },
		{ "collect", OPT_COLLECT, "DIR", 0,
		  "copy the replicas that this node lacks from other nodes' files below DIR, and "
		  "say what would still be lost" },
		{ 0 },
	};
	struct recover_plan plan = { 0 };
	const char *state_dir;
	int status;

	if (!dirs)
		abort();
	cli_parse(argc, argv, options, parse,
		  "Makes this node the only node of its cluster, after half or more of the voters "
		  "are lost for good. Stop cfsd first.\v"
		  "Says what each filesystem may lose, and asks. All other nodes are removed for "
		  "good.",
		  &args);
	args.dry_run |= args.nr_dirs > 0;
	state_dir = state_dir_choose(NULL);
	/* A missing disk would look like lost replicas. */
	if (cli_check_disks("recover") < 0)
		return 1;
	/* Early, because the certificates of a half-finished recovery may not load. */
	if (recovery_is_unfinished(state_dir))
		return replica_lock("recover", state_dir, false) < 0 ? 1 : resume(state_dir, &args);
	if (cli_node_load("recover", &plan.node) < 0)
		return 1;
	status = replica_lock("recover", state_dir, false) < 0 ? 1 : recover(&plan, &args);
	config_unref(plan.recovered);
	free(plan.replicas);
	free(plan.ages);
	free(plan.peers);
	cli_node_release(&plan.node);
	return status;
}
