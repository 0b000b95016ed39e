/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs up: /cluster is mounted, and is mounted at boot. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/up/command.h"
#include "cli/lib/fstab.h"
#include "cli/up/steps.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/unix.h"

#define MOUNT_UNIT "cluster.mount"

enum { PROBE_MS = 1000, TYPE_MAX = 64 };

enum mounted { MOUNTED_NOTHING, MOUNTED_CFS, MOUNTED_OTHER };

/* Reads only the mount table, because a mount without a quorum blocks every call. */
static enum mounted find_mounted(char ret_type[TYPE_MAX])
{
	_cleanup_mounts_ struct mounts m = { 0 };
	const struct mounts_entry *e = mounts_read(&m, 0) < 0 ? NULL : mounts_at(&m, MOUNT_POINT);

	if (!e)
		return MOUNTED_NOTHING;
	snprintf(ret_type, TYPE_MAX, "%s", e->type);
	return mounts_is_files(e->type, e->source) ? MOUNTED_CFS : MOUNTED_OTHER;
}

static int read_fstab(struct fstab_entry *ret_entry)
{
	int r = fstab_find(FSTAB_PATH, ret_entry);

	if (r < 0)
		print_error("cfs up: cannot read " FSTAB_PATH ": %s\n", strerror(-r));
	else if (ret_entry->state == FSTAB_OTHER)
		print_error("cfs up: " FSTAB_PATH " mounts a filesystem of type %s on " MOUNT_POINT
			    ": remove that line or change its directory, " UP_AGAIN "\n",
			    ret_entry->type);
	return r < 0 || ret_entry->state == FSTAB_OTHER;
}

static int check_directory(void)
{
	_cleanup_dir_ DIR *dir = NULL;
	const struct dirent *e;
	struct stat st;

	if (lstat(MOUNT_POINT, &st) < 0 && errno == ENOENT)
		return 0;
	dir = opendir(MOUNT_POINT);
	if (!dir || !S_ISDIR(st.st_mode)) {
		print_error("cfs up: " MOUNT_POINT
			    " cannot be the mount point (%s): move it away, " UP_AGAIN "\n",
			    dir ? "it is a symbolic link" : strerror(errno));
		return 1;
	}
	e = dir_next(dir);
	if (e)
		print_error("cfs up: " MOUNT_POINT " is not empty, and the mount would hide its "
			    "files, such as %s: move them away (after chattr -i " MOUNT_POINT
			    ", if that is refused), " UP_AGAIN "\n",
			    e->d_name);
	return e != NULL;
}

int up_check_mount(bool is_member, bool has_systemd)
{
	char type[TYPE_MAX] = "";
	struct fstab_entry entry;
	enum mounted mounted = find_mounted(type);

	if (read_fstab(&entry))
		return 1;
	if (mounted == MOUNTED_CFS && !is_member) {
		print_error("cfs up: " MOUNT_POINT " is still mounted from an earlier cluster: run "
			    "umount -R " MOUNT_POINT ", " UP_AGAIN "\n");
		return 1;
	}
	/* The option x-systemd.automount leaves an autofs there. */
	if (mounted == MOUNTED_CFS || (entry.state == FSTAB_CFS && !strcmp(type, "autofs")))
		return 0;
	/* systemd would take it for ours. Elsewhere it is a directory like any other. */
	if (mounted == MOUNTED_OTHER && has_systemd) {
		print_error("cfs up: a filesystem of type %s is mounted on " MOUNT_POINT
			    ": unmount it, " UP_AGAIN "\n",
			    type);
		return 1;
	}
	return check_directory();
}

/* A mount whose daemon is gone for good fails at once. A live one may block, so a child asks. */
static bool mount_is_dead(void)
{
	_cleanup_close_ int pidfd = -1;
	pid_t pid = fork();
	struct statfs st;
	int status;

	if (pid == 0) {
		close_range(0, ~0u, 0);
		_exit(statfs(MOUNT_POINT, &st) < 0 && errno == ENOTCONN);
	}
	if (pid < 0)
		return false;
	pidfd = unix_pidfd_open(pid);
	if (poll(&(struct pollfd){ .fd = pidfd, .events = POLLIN }, 1, PROBE_MS) <= 0) {
		kill(pid, SIGKILL);
		return false;
	}
	return waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status);
}

static int add_to_fstab(void)
{
	int r = fstab_add(FSTAB_PATH);

	if (r < 0)
		print_error("cfs up: cannot replace " FSTAB_PATH " (%s): add the line `" FSTAB_LINE
			    "` to it, " UP_AGAIN "\n",
			    strerror(-r));
	return r < 0;
}

/* As a unit, the mount's daemons do not end with the login session of the caller. */
static int mount_as_unit(bool was_dead)
{
	static const char remedy[] = "correct the cause (see journalctl -u " MOUNT_UNIT
				     "), " UP_AGAIN;

	/* systemd may not have noticed yet that the mount is gone. */
	if (was_dead)
		command_run((const char *[]){ "systemctl", "stop", MOUNT_UNIT, NULL }, NULL);
	return command_run((const char *[]){ "systemctl", "start", MOUNT_UNIT, NULL }, remedy) < 0;
}

static int mount_if_missing(bool has_systemd)
{
	char type[TYPE_MAX];
	bool is_mounted = find_mounted(type) == MOUNTED_CFS;

	if (is_mounted && !mount_is_dead())
		return 0;
	if (is_mounted && umount2(MOUNT_POINT, MNT_DETACH) < 0) {
		print_error("cfs up: the mount on " MOUNT_POINT " has lost its daemon, and cannot "
			    "be unmounted: %s\n",
			    strerror(errno));
		return 1;
	}
	if (access(MOUNT_POINT, F_OK) < 0)
		cli_mount_point_protect("up");
	if (has_systemd)
		return mount_as_unit(is_mounted);
	return command_run((const char *[]){ "mount", MOUNT_POINT, NULL },
			   "correct the cause above, " UP_AGAIN) < 0;
}

/* An existing line is the administrator's, and stays as it is. */
static void report(const struct fstab_entry *entry, bool has_systemd)
{
	if (entry->is_noauto)
		puts(MOUNT_POINT " is mounted. Its line in " FSTAB_PATH
				 " has the option noauto, so "
				 "it is not mounted at boot.");
	else
		puts(MOUNT_POINT " is mounted, and is listed in " FSTAB_PATH ".");
	if (has_systemd && *entry->missing)
		printf("For an orderly boot and shutdown, add these options to that line:\n    "
		       "%s\n",
		       entry->missing);
}

int up_mount(bool has_systemd)
{
	struct fstab_entry entry;

	if (read_fstab(&entry) || (entry.state == FSTAB_NO_LINE && add_to_fstab()))
		return 1;
	/* Also for an existing line: an interrupted run may have added it. */
	if (has_systemd && command_run((const char *[]){ "systemctl", "daemon-reload", NULL },
				       "correct the cause above, " UP_AGAIN) < 0)
		return 1;
	if (mount_if_missing(has_systemd))
		return 1;
	report(&entry, has_systemd);
	return 0;
}
