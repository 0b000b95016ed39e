/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs sync: what syncfs(2) does, also where the kernel does not tell the mount of that. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mount_point.h"
#include "cluster/local/barrier.h"
#include "common/escape.h"

static error_t parse(int key, char *arg, struct argp_state *state)
{
	if (key != ARGP_KEY_ARG)
		return ARGP_ERR_UNKNOWN;
	if (state->arg_num)
		usage_error(state, "unexpected argument %s: one path syncs its whole mount", arg);
	*(const char **)state->input = arg;
	return 0;
}

static const char *reason(int error)
{
	switch (error) {
	case ENODATA:
	case EOPNOTSUPP:
		return "the cluster's files are not mounted there: see mount.fuse.cfs(8)";
	case EIO:
		return "CFS cannot rule out that changes were lost since the last sync, or could "
		       "not be written: see cfs status and the log of the mount";
	default:
		return strerror(error);
	}
}

int cmd_sync(int argc, char **argv)
{
	const char *path = MOUNT_POINT;

	cli_parse(argc, argv, NULL, parse,
		  "Returns when all changes made through this machine's mount of the cluster are on the disks of all replicas.\v"
		  "PATH is any file of the mount [" MOUNT_POINT "]. sync(1) does the same, unless the mount has the option nosyncfs.",
		  &path);
	if (getxattr(path, BARRIER_SYNC_XATTR, NULL, 0) == 0)
		return 0;
	print_error("cfs sync: %s: %s\n", path, reason(errno));
	return 1;
}
