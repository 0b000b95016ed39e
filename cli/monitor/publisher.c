/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Works in rounds: wait for a client, make one report, hand it to all clients that wait, pause.
 * So any number of users cost the cluster one inquiry a second at most, and an idle node costs it
 * nothing. The publisher reads nothing from a client and never waits for one. A child process makes
 * each report, so the process that users can reach never holds the node's key.
 */
#include "cli/monitor/publisher.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "cli/fs/fs.h"
#include "cli/lib/published.h"
#include "cli/status/status.h"
#include "cli/monitor/metrics.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/unix.h"

enum {
	PAUSE_MS = 1000,
	PAUSE_PER_CPU_MS = 20, /* A large cluster's reports take at most 5 % of a processor. */
	REPORT_S = PUBLISHED_WAIT_S - 10,
	CLIENTS_MAX = 4096, /* in one round */
};

/* ---- the child that makes a report ---- */

/* Sends what is written to FD into memory, for take_output(). */
static void capture_output(int fd)
{
	_cleanup_close_ int memory = memfd_create("output", 0);

	if (memory < 0 || dup2(memory, fd) < 0)
		_exit(1);
}

/* What was written to FD since capture_output(), to be free()d. */
static char *take_output(int fd)
{
	off_t len = fflush(NULL) ? -1 : lseek(fd, 0, SEEK_END);
	char *text = len < 0 ? NULL : calloc(1, (size_t)len + 1);

	if (!text || pread(fd, text, (size_t)len, 0) != len)
		_exit(1);
	return text;
}

static void add_form(json_t *report, const char *key, void (*print)(const struct status *s),
		     const struct status *s)
{
	_cleanup_free_ char *text = NULL;

	capture_output(STDOUT_FILENO);
	print(s);
	text = take_output(STDOUT_FILENO);
	if (json_object_set_new(report, key, json_string(text)) < 0)
		_exit(1);
}

static void print_metrics(const struct status *s)
{
	metrics_write(stdout, s);
	/* Every user gets the report, and may not see the usage of others. */
	metrics_write_quotas(stdout, s, NULL);
}

static void add_status(json_t *report, struct cli_node *n, struct status *s)
{
	status_ask_usages(s, n);
	status_ask_transports(s, n);
	status_ask_latencies(s, n);
	status_hide_private(s);
	json_object_set_new(report, PUBLISHED_VERDICT, json_integer(s->verdict));
	add_form(report, PUBLISHED_TABLE, status_print_table, s);
	if (s->is_summarized)
		add_form(report, PUBLISHED_FULL_TABLE, status_print_full_table, s);
	add_form(report, PUBLISHED_JSON, status_print_json, s);
	add_form(report, PUBLISHED_CHECK, status_print_check, s);
	add_form(report, PUBLISHED_METRICS, print_metrics, s);
	config_set(&n->config, s->config);
	if (s->quorum)
		fs_list_publish(n, &s->usages, &s->data, s->shared, report);
}

/* The client puts its own verb in front of the message. */
static void add_error(json_t *report)
{
	_cleanup_free_ char *text = take_output(STDERR_FILENO);
	const char *colon = strstr(text, ": ");
	const char *message = colon ? colon + 2 : text;

	json_object_set_new(report, PUBLISHED_ERROR, json_stringn(message, strcspn(message, "\n")));
}

static _Noreturn void write_report(int fd)
{
	json_t *report = json_object();
	struct status *s = NULL;
	struct cli_node n;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	alarm(REPORT_S);
	log_set_level(LOG_LEVEL_NONE);
	capture_output(STDERR_FILENO);
	if (cli_node_load("status", &n) == 0)
		s = status_ask("status", &n, STATUS_SUMMARY);
	if (s)
		add_status(report, &n, s);
	else
		add_error(report);
	_exit(json_dumpfd(report, fd, JSON_COMPACT) < 0);
}

/* ---- the server ---- */

static unsigned ms_of(struct timeval t)
{
	return (unsigned)(t.tv_sec * 1000 + t.tv_usec / 1000);
}

/* Returns a sealed memfd, or -1. Adds the processor time that it took to *CPU_MS. */
static int make_report(int listener, unsigned *cpu_ms)
{
	const int seals = F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL;
	_cleanup_close_ int fd = memfd_create("cfs-status", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	pid_t child = fd < 0 ? -1 : fork();
	struct rusage usage;
	int status;

	if (child == 0) {
		close(listener);
		write_report(fd);
	}
	if (child < 0 || wait4(child, &status, 0, &usage) < 0)
		return -1;
	*cpu_ms += ms_of(usage.ru_utime) + ms_of(usage.ru_stime);
	return status != 0 || fcntl(fd, F_ADD_SEALS, seals) < 0 ? -1 : TAKE_FD(fd);
}

static void serve_round(int listener)
{
	unsigned cpu_ms = 0, pause_ms;
	int report = make_report(listener, &cpu_ms);

	for (unsigned i = 0; i < CLIENTS_MAX; i++) {
		_cleanup_close_ int client = accept4(listener, NULL, NULL,
						     SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (client < 0)
			break;
		if (report >= 0)
			unix_send_fds(client, "", 1, &report, 1);
	}
	if (report >= 0)
		close(report);
	pause_ms = cpu_ms * PAUSE_PER_CPU_MS;
	uv_sleep(pause_ms > PAUSE_MS ? pause_ms : PAUSE_MS);
}

/* cfsd holds the lock of the state directory, so an existing socket is that of an earlier run. */
static int start_listening(const struct sockaddr_un *address)
{
	mode_t mask = umask(0);

	mkdir(PUBLISHED_DIR, 0755);
	umask(mask);
	return unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0666, CLIENTS_MAX, "%s",
			   address->sun_path);
}

int publisher_run(void)
{
	const struct sockaddr_un address = published_address();
	struct pollfd listener = { .events = POLLIN };

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	prctl(PR_SET_NAME, "cfs-status");
	signal(SIGCHLD, SIG_DFL);
	listener.fd = start_listening(&address);
	if (listener.fd < 0) {
		log_set_level(LOG_LEVEL_WARN);
		log_warn("status", "cannot listen on %s (%s): only root can run cfs status here",
			 address.sun_path, strerror(-listener.fd));
		return 0; /* After a failure cfsd would start it again every second. */
	}
	for (;;)
		if (poll(&listener, 1, -1) > 0)
			serve_round(listener.fd);
}
