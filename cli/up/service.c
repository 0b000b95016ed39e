/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs up: cfsd runs, and starts at boot. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/lib/mount_point.h"
#include "cli/up/command.h"
#include "cli/up/steps.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/input.h"

enum { STOP_MS = 40000, PAUSE_US = 50000 };

static bool cfsd_is_running(void)
{
	_cleanup_close_ int fd = open(STATE_DIR_DEFAULT "/cfsd.lock", O_RDONLY | O_CLOEXEC);

	return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK;
}

static int start_with_systemd(void)
{
	static const char remedy[] = "correct the cause (see journalctl -u cfsd), " UP_AGAIN;
	/* If it was started by hand, the unit would fail beside it. */
	bool is_running = cfsd_is_running();

	/* systemd refuses to start a unit that has failed too often. */
	command_run((const char *[]){ "systemctl", "reset-failed", "cfsd", NULL }, NULL);
	if (command_run((const char *[]){ "systemctl", "enable", is_running ? "cfsd" : "--now",
					  is_running ? NULL : "cfsd", NULL },
			remedy) < 0)
		return 1;
	puts("cfsd is running, and starts at boot.");
	return 0;
}

/* The cfsd that was installed or built with this program: `su` leaves sbin out of PATH. */
static const char *find_cfsd(char buf[PATH_MAX])
{
	static const char *const dirs[] = { "../sbin", ".", "../cfsd" };
	_cleanup_free_ char *self = realpath("/proc/self/exe", NULL);
	const char *own_dir = self ? dirname(self) : NULL;

	for (size_t i = 0; own_dir && i < ARRAY_LEN(dirs); i++) {
		char path[PATH_MAX + 16];

		snprintf(path, sizeof(path), "%s/%s/cfsd", own_dir, dirs[i]);
		if (access(path, X_OK) == 0 && realpath(path, buf))
			return buf;
	}
	return "cfsd";
}

static int start_without_systemd(void)
{
	char buf[PATH_MAX];
	const char *cfsd = find_cfsd(buf);

	if (!cfsd_is_running() &&
	    command_run((const char *[]){ cfsd, NULL }, "correct the cause above, " UP_AGAIN) < 0)
		return 1;
	printf("cfsd is running. Without systemd, nothing starts it at boot: add this line to\n"
	       "/etc/rc.local, or to another script that runs once the network is up:\n"
	       "    %s && mount " MOUNT_POINT "\n",
	       cfsd);
	return 0;
}

int up_start_service(bool has_systemd)
{
	return has_systemd ? start_with_systemd() : start_without_systemd();
}

/* The pid in cfsd.lock, if a cfsd has it; it may be of another pid namespace. Else 0. */
static pid_t find_daemon(void)
{
	_cleanup_free_ char *text = NULL;
	char link[32], exe[PATH_MAX] = "";
	uint64_t pid;
	size_t len;

	if (file_load(STATE_DIR_DEFAULT, "cfsd.lock", sizeof(link), &text, &len) < 0 ||
	    input_number(input_trim(input_of(text)), 1, INT_MAX, &pid) < 0)
		return 0;
	snprintf(link, sizeof(link), "/proc/%d/exe", (int)pid);
	if (readlink(link, exe, sizeof(exe) - 1) < 0)
		return 0;
	/* After an upgrade " (deleted)" follows. */
	return strncmp(basename(exe), "cfsd", 4) ? 0 : (pid_t)pid;
}

int up_stop_service(void)
{
	_cleanup_close_ int fd = open(STATE_DIR_DEFAULT "/cfsd.lock", O_RDWR | O_CREAT | O_CLOEXEC,
				      0600);
	uint64_t until_ms;
	pid_t pid;

	if (fd < 0) {
		print_error("cfs up: cannot open " STATE_DIR_DEFAULT "/cfsd.lock: %s\n",
			    strerror(errno));
		return -1;
	}
	if (up_has_systemd())
		command_run((const char *[]){ "systemctl", "stop", "cfsd", NULL }, NULL);
	pid = cfsd_is_running() ? find_daemon() : 0;
	until_ms = pid && kill(pid, SIGTERM) == 0 ? monotonic_ms() + STOP_MS : 0;
	while (flock(fd, LOCK_EX | LOCK_NB) < 0) {
		if (monotonic_ms() >= until_ms) {
			print_error("cfs up: cfsd cannot be stopped, so nothing has changed: stop "
				    "it yourself, " UP_AGAIN "\n");
			return -1;
		}
		usleep(PAUSE_US);
	}
	return TAKE_FD(fd);
}

/* sd_booted(3) */
bool up_has_systemd(void)
{
	return access("/run/systemd/system", F_OK) == 0;
}
