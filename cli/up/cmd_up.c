/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs up: everything from an installed machine to a node with /cluster mounted. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cluster/token_input.h"
#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/node.h"
#include "cli/up/steps.h"
#include "common/cleanup.h"
#include "common/escape.h"

#define LOCK_DIR "/run/cfs"
#define LOCK_FILE LOCK_DIR "/up.lock"

/* An option that was given and is only for a new cluster, or NULL. */
static const char *option_of_new_cluster(const struct new_node *a)
{
	if (a->cluster)
		return "--cluster";
	if (a->max_nodes)
		return "--max-nodes";
	return a->level ? "--level" : NULL;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct new_node *a = state->input;

	switch (key) {
	case ARGP_KEY_ARG:
		if (a->token)
			usage_error(state,
				    "too many arguments, or the token is incomplete: give "
				    "only the token, which contains the cluster's addresses");
		a->token = arg;
		return 0;
	case ARGP_KEY_END:
		if (a->token && option_of_new_cluster(a))
			usage_error(state,
				    "%s is for a new cluster, but TOKEN joins an existing one",
				    option_of_new_cluster(a));
		return 0;
	default:
		return new_node_parse(key, arg, state);
	}
}

static int check_caller(void)
{
	if (geteuid() != 0) {
		print_error("cfs up: only root can set up a node: run the command with sudo\n");
		return 1;
	}
	if (strcmp(state_dir_choose(NULL), STATE_DIR_DEFAULT) != 0) {
		print_error("cfs up: the service and the mount use " STATE_DIR_DEFAULT ", not %s: "
			    "mount the disk there, or use cfs init or cfs join, and cfsd "
			    "--state-dir\n",
			    state_dir_choose(NULL));
		return EXIT_USAGE;
	}
	return 0;
}

/* A descriptor that holds the lock, or -1 with the reason on stderr. */
static int lock(void)
{
	_cleanup_close_ int fd = -1;

	mkdir(LOCK_DIR, 0755);
	fd = open(LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
		return TAKE_FD(fd);
	if (errno == EWOULDBLOCK)
		print_error("cfs up: another cfs up is running on this machine: wait for it\n");
	else
		print_error("cfs up: cannot lock " LOCK_FILE ": %s\n", strerror(errno));
	return -1;
}

static int run_steps(const struct new_node *a, const struct join_token *token)
{
	_cleanup_close_ int lock_fd = lock();
	bool has_systemd = up_has_systemd();
	bool is_member = access(STATE_DIR_DEFAULT "/node", F_OK) == 0;
	int status = lock_fd < 0 || cli_check_disks("up") < 0 ?
			     1 :
			     up_check_mount(is_member, has_systemd);

	if (!status)
		status = is_member ? up_check_member(a, token) : up_become_member(a, token);
	if (!status)
		status = up_start_service(has_systemd);
	if (!status)
		status = up_wait_for_address();
	if (!status)
		status = up_mount(has_systemd);
	return status ? status : up_invite(token && token->uses);
}

int cmd_up(int argc, char **argv)
{
	char merged[TOKEN_INPUT_MAX], text[TOKEN_INPUT_MAX];
	struct new_node a = { .verb = "up" };
	const struct cli_option options[] = {
		{ "name", 'n', "NAME", 0, "The node's name [the host name]", .text = &a.name },
		{ "address", 'a', "HOST[:PORT],...", 0,
		  "Address at which other nodes reach this node, or up to three in order of "
		  "preference; on a node, its new addresses [its "
		  "first address, or with TOKEN the one that reaches the cluster; port 7480]",
		  .text = &a.address },
		{ NULL, 0, NULL, 0, "On the first machine:", 1 },
		{ "cluster", 'c', "NAME", 0, "The cluster's name [cfs]", .text = &a.cluster },
		{ "max-nodes", 'm', "N", 0,
		  "How many nodes may ever join; a larger N leaves fewer pids per node [511]", 0 },
		{ "level", 'l', "N", 0, NEW_NODE_LEVEL_HELP, 0 },
		{ NULL, 0, NULL, 0, "With TOKEN:", 2 },
		{ "witness", 'w', NULL, 0, "Join as a witness, which votes but stores no files",
		  .flag = &a.witness },
		{ NULL, 0, NULL, 0, "On a node:", 3 },
		{ "peer", 'p', "HOST[:PORT]", 0,
		  "The new address of any other node, after the cluster was renumbered",
		  .text = &a.peer },
		{ 0 },
	};
	struct join_token token;
	int status;

	cli_parse(token_input_merge(argc, argv, merged), argv, options, parse,
		  "Makes this machine a node, starts cfsd and mounts /cluster, now and at boot.\v"
		  "Without TOKEN, the command creates a new cluster. With TOKEN, it joins the "
		  "cluster "
		  "that printed the token; - reads the token from standard input. On a node, it "
		  "repairs what is missing. It ends by printing the command for the next machine.",
		  &a);
	status = check_caller();
	if (status)
		return status;
	if (a.token && token_input_get("up", a.token, text, &token) < 0)
		return 1;
	if (a.token)
		a.token = text;
	/* Each line is progress, also in a pipe. */
	setvbuf(stdout, NULL, _IOLBF, 0);
	/* The daemons inherit both, and users must reach /cluster and /run/cfs. */
	umask(022);
	signal(SIGCHLD, SIG_DFL);
	return run_steps(&a, a.token ? &token : NULL);
}
