/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs leave: this machine is no more of its cluster. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/fstab.h"
#include "cli/lib/mount_point.h"
#include "cli/lib/node.h"
#include "cli/lib/removal.h"
#include "cluster/identity/state_dir.h"
#include "cluster/local/barrier.h"
#include "cluster/local/shared.h"
#include "common/escape.h"
#include "migrate/memory/pages.h"
#include "vip/changes.h"

static error_t parse(int key, char *arg, struct argp_state *state)
{
	return key == ARGP_KEY_ARG ? (usage_error(state, "unexpected argument %s: cfs leave acts "
		"on this machine; for another node use cfs node remove", arg), 0) : ARGP_ERR_UNKNOWN;
}

/* cfsd holds the lock as long as it lives; held by us, it does not start. Ends with the program. */
static int lock_state(const char *state_dir)
{
	char path[4096];
	int fd;

	snprintf(path, sizeof(path), "%s/cfsd.lock", state_dir);
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
		return 0;
	if (fd >= 0 && errno == EWOULDBLOCK)
		fprintf(stderr, "cfs leave: cfsd is running: stop it first, so that other nodes take over its filesystems\n");
	else
		print_error("cfs leave: %s: %s\n", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -EBUSY;
}

/* The cluster takes nothing from a node that has left. */
static bool mounts_are_through(void)
{
	if (barrier_daemons_end())
		return true;
	fprintf(stderr, "cfs leave: a mount that was unmounted is still in use, or has changes that it cannot send: see cfs status. "
			"To discard the changes, kill its cfs-holder and then its mount.fuse.cfs\n");
	return false;
}

/* Only cfs-migrated can serve that memory, and it ends with cfsd. */
static bool lazy_moves_are_through(void)
{
	glob_t loans;

	if (glob("/run/cfs/jobs/*" LOAN_SUFFIX, 0, NULL, &loans))
		return true;
	globfree(&loans);
	fprintf(stderr, "cfs leave: a process that left by a lazy move still needs memory from this node: "
			"start cfsd at once, and let cfs node drain wait for it\n");
	return false;
}

static bool program_succeeds(char *program, char *argument)
{
	int status;
	pid_t pid;

	return !posix_spawnp(&pid, program, NULL, NULL, (char *[]){ program, argument, NULL }, environ) &&
	       waitpid(pid, &status, 0) >= 0 && !status;
}

/* As if it was destroyed: without cfsd nobody would ever do it. */
static void unmount_shared(void *ctx, uint32_t fs)
{
	char path[SHARED_PATH_LEN], program[] = "cfs-shared", id[16];

	(void)ctx;
	unlink(shared_path(fs, SHARED_WANTED, path));
	snprintf(id, sizeof(id), "%u", fs);
	if (!program_succeeds(program, id))
		print_error("cfs leave: %s stays mounted because cfs-shared %s failed: run that "
			    "command again, or unmount the directory\n", shared_path(fs, SHARED_MOUNT, path), id);
}

/* They outlast cfsd, so that its restart ends no connection. */
static void remove_addresses(void)
{
	char program[] = "cfs-vipd", option[] = "--clean";

	if (access(CHANGES_DIR "/" CHANGES_FILE, F_OK))
		return;
	if (!program_succeeds(program, option))
		print_error("cfs leave: the addresses of services stay on this machine: run cfs-vipd --clean\n");
}

/* A line that cfs up did not write is the administrator's, and stays. */
static void stop_mounting_at_boot(void)
{
	struct fstab_entry entry = { 0 };
	bool removed = false;
	int r = fstab_remove(FSTAB_PATH, &removed);

	if (removed)
		puts("The line for " MOUNT_POINT " is removed from " FSTAB_PATH ".");
	if (!r)
		r = fstab_find(FSTAB_PATH, &entry);
	if (r < 0)
		print_error("cfs leave: cannot update " FSTAB_PATH " (%s): remove its line for "
			    MOUNT_POINT " yourself\n", strerror(-r));
	else if (entry.state == FSTAB_CFS)
		print_error("cfs leave: " FSTAB_PATH " has a line for " MOUNT_POINT " that cfs up "
			    "did not write: remove it yourself\n");
}

int cmd_leave(int argc, char **argv)
{
	_cleanup_node_ struct cli_node n = { 0 };
	int status = 1;

	cli_parse(argc, argv, NULL, parse,
		  "Takes this machine out of its cluster permanently. Unmount the cluster and stop cfsd first.\v"
		  "Fails while the node holds the last in-sync replica of a filesystem. The state directory remains, but cannot be used again. "
		  "The line that cfs up added to " FSTAB_PATH " is removed.",
		  NULL);
	if (cli_node_load("leave", &n) < 0)
		return 1;
	if (n.config->nr_nodes == 1)
		print_error("cfs leave: %s is the only node of cluster %s: to discard the cluster "
			    "and its files, stop cfsd and delete %s. Then chattr -i /cluster makes "
			    "/cluster an ordinary directory\n",
			n.id.name, n.id.cluster_name, n.state_dir);
	else if (lock_state(n.state_dir) == 0 && lazy_moves_are_through() && !cli_is_mounted("leave") &&
		 mounts_are_through())
		status = cli_remove_node("leave", &n, n.id.id, n.id.name);
	if (!status) {
		shared_for_each(n.id.cluster_id, unmount_shared, NULL);
		remove_addresses();
		cli_mount_point_release("leave");
		if (!strcmp(n.state_dir, STATE_DIR_DEFAULT))
			stop_mounting_at_boot();
		printf("%s (node %u) has left cluster %s. Remove %s before this machine joins or makes a cluster.\n", n.id.name, n.id.id,
		       n.id.cluster_name, n.state_dir);
	}
	return status;
}
