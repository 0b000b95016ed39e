/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * umount.fuse.cfs DIR [OPTION...]: what umount(8) runs. The kernel unmounts without waiting for the daemon, and the machine may be switched off
 * right afterwards. So this waits until the copies have all that the mount has changed, and then leaves the rest to umount(8).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/local/barrier.h"
#include "cluster/local/dead_mounts.h"
#include "common/escape.h"

enum { EXIT_USAGE = 1, EXIT_SYSTEM = 2, EXIT_UNMOUNT = 32 };

/* umount(8) gives each option as a word of its own. */
static bool has_option(char **options, const char *option)
{
	for (; *options; options++)
		if (!strcmp(*options, option))
			return true;
	return false;
}

/*
 * The last user of a mount on a device (blkdev.h) waits for the daemon, which may be stopped. So a child uses the mount until
 * this process has ended, and waits in its place. Opening with O_PATH asks the daemon nothing.
 */
static void leave_last_user(const char *dir)
{
	int root = open(dir, O_PATH | O_CLOEXEC), ends[2];
	char byte;

	if (root < 0 || pipe(ends) < 0 || fork() != 0)
		return;
	close(ends[1]);
	close_range(STDIN_FILENO, STDERR_FILENO, 0);
	_exit(chdir("/") < 0 || read(ends[0], &byte, 1) < 0);
}

static bool may_unmount(const char *dir)
{
	int r = barrier_mount(dir);

	if (r == -ETIMEDOUT)
		print_error("umount: %s: some changes are not written back yet, because the cluster does not answer: see cfs "
			    "status. After umount -l they are still sent, unless this machine stops first\n", dir);
	else if (r < 0)
		print_error("umount: %s: some changes were not written back and are lost: see the log of the mount\n", dir);
	return r != -ETIMEDOUT;
}

int main(int argc, char **argv)
{
	char **args;

	escape_stderr();
	if (argc < 2 || argv[1][0] == '-') {
		fputs("usage: umount DIR, which runs this program: see mount.fuse.cfs(8)\n", stderr);
		return EXIT_USAGE;
	}
	dead_mounts_abort();
	if (has_option(argv + 2, "-l"))
		leave_last_user(argv[1]);
	else if (!has_option(argv + 2, "-f") && !may_unmount(argv[1]))
		return EXIT_UNMOUNT;
	args = calloc((size_t)argc + 3, sizeof(*args));
	if (args) {
		/* It is to run no helper, and the path is canonical: to look at it could mean to wait for a server. */
		memcpy(args, (const char *[]){ "umount", "-i", "-c" }, 3 * sizeof(*args));
		memcpy(args + 3, argv + 1, (size_t)(argc - 1) * sizeof(*args));
		execv("/bin/umount", args);
	}
	print_error("umount.fuse.cfs: cannot run /bin/umount: %s\n", strerror(errno));
	free(args);
	return EXIT_SYSTEM;
}
