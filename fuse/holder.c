/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-holder PROGRAM ARG...: runs the daemon of a mount, and another when it dies. The kernel's end of a mount lives as
 * long as somebody has its /dev/fuse open, and files that are open on it with that: all descriptors that were given to
 * this program are the daemon's, too. So little happens here that there is nothing to die of.
 *
 * The daemon says by its exit status that nothing is left to hold (held.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cluster/local/dead_mounts.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/proc.h"
#include "common/unix.h"
#include "fuse/held.h"
#include "fuse/kernel/blkdev.h"
#include "fuse/startup.h"

/* So many that live no longer are started again at once, the next with a pause. */
enum { QUICK_S = 1, QUICK_MAX = 5 };
enum { LOOK_MS = 500, LAST_THREAD_MS = 100 };

static volatile sig_atomic_t daemon_pid;

/* To end the mount, or to change its program: the daemon's business. */
static void pass_on(int number)
{
	if (daemon_pid > 0)
		kill(daemon_pid, number == SIGHUP ? SIGHUP : HELD_END);
}

static pid_t start(char **argv, const struct mount_record *record)
{
	pid_t pid = fork();

	if (pid == 0) {
		mount_record_note_daemon(record);
		execv(argv[0], argv);
		_exit(HELD_OVER);
	}
	return pid < 0 ? -errno : pid;
}

/* False: the mount has failed, and is gone. */
static bool start_first(char **argv, struct mount_record *record)
{
	struct startup s;
	int r = startup_import(&s);

	mount_record_init(record, s.dir);
	daemon_pid = r < 0 ? r : start(argv, record);
	return startup_await_daemon(&s, daemon_pid);
}

/* Its first thread, which does all the work, has ended; others have not. */
static bool is_dying(pid_t pid)
{
	struct proc_stat st;

	return !proc_stat_read(pid, &st) && st.state == 'Z';
}

/*
 * Until the daemon is dead: its status. That its last thread is gone can take for ever: one that makes the kernel drop a
 * page waits for the answer to a write to that page, which only the next daemon gives. Such a process goes into STUCK until
 * it can be reaped. Nothing tells of the first thread's end alone, so it is looked for.
 */
static int wait_for(pid_t pid, pid_t *stuck)
{
	struct pollfd death = { .fd = unix_pidfd_open(pid), .events = POLLIN };
	bool dying = false;
	int status;

	while (waitpid(pid, &status, WNOHANG) != pid) {
		if (dying) {
			*stuck = pid;
			status = SIGKILL;
			break;
		}
		dying = is_dying(pid);
		poll(&death, death.fd >= 0, dying ? LAST_THREAD_MS : LOOK_MS);
		if (*stuck && waitpid(*stuck, NULL, WNOHANG))
			*stuck = 0;
	}
	if (death.fd >= 0)
		close(death.fd);
	return status;
}

static time_t now(void)
{
	return (time_t)(monotonic_ms() / 1000);
}

int main(int argc, char **argv)
{
	struct sigaction act = { .sa_handler = pass_on, .sa_flags = SA_RESTART };
	static const int numbers[] = { SIGTERM, SIGINT, SIGHUP };
	__attribute__((cleanup(mount_record_release))) struct mount_record record = { .fd = -1 };
	int status, quick = 0;
	pid_t stuck = 0;

	if (argc < 2)
		return 1;
	escape_stderr();
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		sigaction(numbers[i], &act, NULL);
	if (!start_first(argv + 1, &record))
		return EXIT_MOUNT;
	for (;; daemon_pid = start(argv + 1, &record)) {
		time_t began = now();

		held_signals(SIG_UNBLOCK);
		status = daemon_pid > 0 ? wait_for(daemon_pid, &stuck) : SIGKILL;
		held_signals(SIG_BLOCK);
		if (WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == HELD_OVER)) {
			held_close_imported();
			blkdev_remove_unused();
			return 0;
		}
		quick = now() - began <= QUICK_S ? quick + 1 : 0;
		if (quick > QUICK_MAX)
			sleep(1);
	}
}
