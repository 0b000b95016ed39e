/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * globalview CMD...: runs CMD with the cluster's processes in its /proc; localview CMD...: with this node's again.
 *
 * One program with two names. It makes a mount namespace of its own, binds <mount point>/proc over /proc there (or takes
 * what is over the real /proc away) and executes CMD. Who is not root needs a user namespace for that, in which ids are
 * the same.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "common/escape.h"
#include "procfs-cluster/view/calls.h"

#define FUSE_MAGIC 0x65735546
#define PROC_MAGIC 0x9fa0
#define SYS_CPUS "/sys/devices/system/cpu"
#define EXIT_CANNOT 125 /* as env(1): the command was not run */

static const char *usage(bool local)
{
	return local ? "usage: localview COMMAND [ARGUMENT...]" : "usage: globalview [-m MOUNT-POINT] COMMAND [ARGUMENT...]";
}

static void write_file(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC);

	if (fd < 0 || write(fd, text, strlen(text)) < 0)
		err(EXIT_CANNOT, "%s", path);
	close(fd);
}

static void enter_user_namespace(void)
{
	uid_t uid = geteuid();
	gid_t gid = getegid();
	char map[64];

	if (unshare(CLONE_NEWUSER) < 0)
		err(EXIT_CANNOT, "users other than root need user namespaces, and none can be created");
	write_file("/proc/self/setgroups", "deny");
	snprintf(map, sizeof(map), "%u %u 1", uid, uid);
	write_file("/proc/self/uid_map", map);
	snprintf(map, sizeof(map), "%u %u 1", gid, gid);
	write_file("/proc/self/gid_map", map);
}

static void enter_mount_namespace(void)
{
	if (unshare(CLONE_NEWNS) < 0)
		err(EXIT_CANNOT, "cannot make a mount namespace");
	if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
		err(EXIT_CANNOT, "cannot make mounts private");
}

static long filesystem_of(const char *path)
{
	struct statfs st;

	return statfs(path, &st) < 0 ? -1 : (long)st.f_type;
}

/* Binds a directory below SOURCE, or onto one. The mount of an earlier release lacks it. */
static void bind_if_there(const char *source, const char *name, const char *other, bool onto)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", source, name);
	if (mount(onto ? other : path, onto ? path : other, NULL, MS_BIND | MS_REC, NULL) < 0 && errno != ENOENT)
		err(EXIT_CANNOT, "cannot bind %s to %s", ESCAPED_PATH(onto ? other : path), ESCAPED_PATH(onto ? path : other));
}

static void view_cluster(const char *mount_point)
{
	char *source, *probe;
	struct calls calls;
	int r;

	if (asprintf(&source, "%s/proc", mount_point) < 0 || asprintf(&probe, "%s/cluster/members", source) < 0)
		err(EXIT_CANNOT, "cannot build the path of the cluster's /proc");
	if (filesystem_of("/proc") == FUSE_MAGIC)
		return;
	if (filesystem_of(source) != FUSE_MAGIC || access(probe, R_OK) < 0)
		errx(EXIT_CANNOT, "no cluster at %s: mount it, or give its mount point with -m DIR or CFS_MOUNT", mount_point);
	r = calls_prepare(&calls, source);
	if (geteuid())
		enter_user_namespace();
	enter_mount_namespace();
	bind_if_there(source, "cluster/.kernel", "/proc", true);
	bind_if_there(source, "cluster/cpu", SYS_CPUS, false);
	if (mount(source, "/proc", NULL, MS_BIND | MS_REC, NULL) < 0)
		err(EXIT_CANNOT, "cannot bind %s to /proc", ESCAPED_PATH(source));
	free(source);
	free(probe);
	r = r ?: calls_reach_the_cluster(&calls);
	if (r)
		warnx("kill(2) will not reach processes on other nodes, so write to /cluster/proc/PID/signal outside globalview: %s", strerror(-r));
}

static void view_node(void)
{
	if (filesystem_of("/proc") == PROC_MAGIC)
		return;
	enter_mount_namespace();
	while (filesystem_of("/proc") == FUSE_MAGIC)
		if (umount2("/proc", MNT_DETACH) < 0)
			err(EXIT_CANNOT, "cannot unmount the cluster's /proc");
	if (filesystem_of(SYS_CPUS) == FUSE_MAGIC && umount2(SYS_CPUS, MNT_DETACH) < 0)
		err(EXIT_CANNOT, "cannot unmount the cluster's %s", SYS_CPUS);
	if (filesystem_of("/proc") != PROC_MAGIC)
		errx(EXIT_CANNOT, "this node's own /proc is not mounted beneath the cluster's /proc");
}

int main(int argc, char **argv)
{
	static const struct option words[] = { { "help", no_argument, NULL, 'h' }, { 0 } };
	bool local = !strcmp(program_invocation_short_name, "localview");
	const char *mount_point = getenv("CFS_MOUNT");
	int opt;

	escape_stderr();
	while ((opt = getopt_long(argc, argv, "+hm:", words, NULL)) != -1)
		switch (opt) {
		case 'm':
			mount_point = optarg;
			break;
		case 'h':
			puts(usage(local));
			return 0;
		default:
			return EXIT_CANNOT;
		}
	if (optind == argc)
		errx(EXIT_CANNOT, "%s", usage(local));
	if (local)
		view_node();
	else
		view_cluster(mount_point && *mount_point ? mount_point : "/cluster");
	execvp(argv[optind], argv + optind);
	err(errno == ENOENT ? 127 : 126, "%s", ESCAPED_PATH(argv[optind]));
}
