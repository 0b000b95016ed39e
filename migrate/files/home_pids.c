/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/home_pids.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/proc.h"
#include "common/unix.h"

enum { PID_LIMIT = 1 << 22, PATIENCE_MS = 5000, RETRY_US = 20000 };

/* The number at P, after any of SEPARATORS. */
static uint32_t number_at(const char *p, const char *end, const char *separators)
{
	uint32_t number = 0;

	while (p < end && *p && strchr(separators, *p))
		p++;
	for (; p < end && isdigit((unsigned char)*p) && number < PID_LIMIT; p++)
		number = number * 10 + (uint32_t)(*p - '0');
	if (p < end && (isalnum((unsigned char)*p) || *p == '.' || *p == '-'))
		return 0;
	return number > 1 && number < PID_LIMIT ? number : 0;
}

uint32_t home_pids_parse(const char *text, size_t len)
{
	const char *end = text + len;
	uint32_t pid = number_at(text, end, " ");

	for (const char *p = text; !pid && end - p > 3; p++)
		if (!strncasecmp(p, "pid", 3))
			pid = number_at(p + 3, end, " \t\"':=");
	return pid;
}

/* -ECONNRESET: try again. */
static int ask(pid_t job, const struct home_pids_question *q, int timeout_ms)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET | SOCK_NONBLOCK,
						"/proc/%d/root" HOME_PIDS_DIR "/" HOME_PIDS_SOCKET,
						job);
	int32_t answer;

	if (sock < 0)
		return sock == -ECONNREFUSED || sock == -EAGAIN ? -ECONNRESET : 0;
	if (send(sock, q, sizeof(*q), MSG_NOSIGNAL) < 0 ||
	    poll(&(struct pollfd){ .fd = sock, .events = POLLIN }, 1, timeout_ms) <= 0 ||
	    recv(sock, &answer, sizeof(answer), 0) != sizeof(answer))
		return -ECONNRESET;
	return answer;
}

/* A cfs-migrated that restarts is waited for. */
int home_pids_tell(pid_t job, enum home_pids_event event, uint32_t pid)
{
	const struct home_pids_question q = { event, pid };
	const uint64_t until_ms = monotonic_ms() + PATIENCE_MS;

	for (uint64_t now_ms; (now_ms = monotonic_ms()) < until_ms; usleep(RETRY_US)) {
		const int r = ask(job, &q, (int)(until_ms - now_ms));

		if (r != -ECONNRESET)
			return r;
	}
	return 0;
}
