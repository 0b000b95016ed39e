/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/log.h"
#include "common/log_journal.h"

enum { FALLBACK_ROTATE_BYTES = 16 << 20 };

/* A stream into the system's journal, sd_journal_stream_fd(3); -1: there is none. */
static int journal_open(const char *name)
{
	struct sockaddr_un sa = { .sun_family = AF_UNIX, .sun_path = "/run/systemd/journal/stdout" };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char header[80];
	/* Identifier, unit, default priority, "lines may begin with a priority", no forwarding. */
	int len = snprintf(header, sizeof(header), "%.40s\n\n6\n1\n0\n0\n0\n", name);

	if (fd < 0)
		return -1;
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 &&
	    write(fd, header, (size_t)len) == len) {
		log_set_journal(fd);
		return fd;
	}
	close(fd);
	return -1;
}

/* Whoever gave us a file wants it there. */
static bool stderr_is_file(void)
{
	struct stat st;

	return fstat(STDERR_FILENO, &st) == 0 && S_ISREG(st.st_mode);
}

/* DIR/NAME.log, or -1. Tells the caller's standard error, since nobody would look there. */
static int fallback_open(const char *name, const char *dir)
{
	char path[PATH_MAX], old[PATH_MAX + 8];
	struct stat st;
	int fd;

	snprintf(path, sizeof(path), "%s/%s.log", dir, name);
	snprintf(old, sizeof(old), "%s.old", path);
	mkdir(dir, 0755);
	/* No logrotate knows of this file. */
	if (stat(path, &st) == 0 && st.st_size > FALLBACK_ROTATE_BYTES)
		rename(path, old);
	fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0640);
	if (fd < 0)
		log_warn(name, "further messages are lost: there is no journal, and %s cannot be "
			       "opened: %s", path, strerror(errno));
	else
		log_info(name, "there is no journal, so the log goes to %s", path);
	return fd;
}

/* Where messages go from here on; -1: to standard error if that is a file, else nowhere. */
static int log_open(const char *name, const char *log, const char *fallback_dir)
{
	int fd = log ? open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640) : -1;

	if (log && fd < 0)
		log_warn(name, "cannot open the log file %s: %s", log, strerror(errno));
	if (fd >= 0 || stderr_is_file())
		return fd;
	fd = journal_open(name);
	return fd >= 0 ? fd : fallback_open(name, fallback_dir);
}

void daemon_detach(const char *name, const char *log, const char *fallback_dir)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC), out;

	setsid();
	if (chdir("/") < 0)
		log_warn(name, "cannot change the working directory to /: %s", strerror(errno));
	out = log_open(name, log, fallback_dir);
	dup2(null, STDIN_FILENO);
	dup2(null, STDOUT_FILENO);
	if (out >= 0 || !stderr_is_file())
		dup2(out >= 0 ? out : null, STDERR_FILENO);
	if (out > STDERR_FILENO)
		close(out);
	if (null > STDERR_FILENO)
		close(null);
}

void daemon_raise_file_limit(void)
{
	struct rlimit lim;

	if (getrlimit(RLIMIT_NOFILE, &lim) == 0) {
		lim.rlim_cur = lim.rlim_max;
		setrlimit(RLIMIT_NOFILE, &lim);
	}
}
