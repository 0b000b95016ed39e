/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/log.h"

/* A stream into the system's journal, sd_journal_stream_fd(3); -1: there is none. */
static int journal_open(const char *name)
{
	struct sockaddr_un sa = { .sun_family = AF_UNIX, .sun_path = "/run/systemd/journal/stdout" };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char header[80];
	int len = snprintf(header, sizeof(header), "%.40s\n\n6\n0\n0\n0\n0\n", name);

	if (fd < 0)
		return -1;
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 &&
	    write(fd, header, (size_t)len) == len)
		return fd;
	close(fd);
	return -1;
}

/* Whoever gave us a file wants it there. */
static bool stderr_is_file(void)
{
	struct stat st;

	return fstat(STDERR_FILENO, &st) == 0 && S_ISREG(st.st_mode);
}

void daemon_detach(const char *name, const char *log)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC), out = -1;

	setsid();
	if (chdir("/") < 0)
		log_warn(name, "cannot leave the directory it was started in: %s", strerror(errno));
	if (log)
		out = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
	else if (!stderr_is_file())
		out = journal_open(name);
	if (log && out < 0)
		log_warn(name, "cannot open %s: %s", log, strerror(errno));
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
