/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-pids: keeps the placeholders of one job, and hands their signals to cfs-migrated (keeper.h).
 * It runs outside the job and outlives cfs-migrated. It ends when the job has ended or left, and
 * home has all signals.
 */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/job/chan.h"
#include "migrate/pids/placeholders.h"

enum { SETTLE_MS = 1 };

struct keeper {
	struct placeholders all;
	int signals, conn;
	int job; /* -1: it has ended */
	bool job_is_ending;
	bool has_table, told_table, told_signal;
	uint32_t serial; /* of the table */
	struct keeper_packet packet;
};

static void drop_connection(struct keeper *k)
{
	if (k->conn >= 0)
		close(TAKE_FD(k->conn));
	k->told_table = k->told_signal = false;
}

static bool tell(struct keeper *k, enum keeper_op op)
{
	k->packet = (struct keeper_packet){ op, k->all.error,	   k->serial,
					    0,	k->all.signals[0], k->all.table };
	if (!unix_send_fds(k->conn, &k->packet, sizeof(k->packet), &k->all.mounts.copies,
			   k->all.mounts.copies >= 0))
		return true;
	drop_connection(k);
	return false;
}

static void read_daemon(struct keeper *k)
{
	const ssize_t n = recv(k->conn, &k->packet, sizeof(k->packet), 0);

	if (n != sizeof(k->packet) || k->packet.table.nr > PID_TABLE_MAX) {
		drop_connection(k);
	} else if (k->packet.op == KEEPER_TABLE && k->job >= 0) {
		placeholders_set_table(&k->all, &k->packet.table, k->packet.parent);
		k->serial = k->packet.serial;
		k->has_table = true;
		k->told_table = false;
	} else if (k->packet.op == KEEPER_SIGNAL && k->told_signal) {
		placeholders_drop_first_signal(&k->all);
		k->told_signal = false;
	}
}

static void leave_job(struct keeper *k)
{
	placeholders_end(&k->all);
	close(TAKE_FD(k->job));
}

/* If cfs-job dies, the kernel kills the placeholders. It closes this socket first. */
static void read_job(struct keeper *k)
{
	char word;

	if (recv(k->job, &word, 1, 0) != 1)
		leave_job(k);
	else if (word == JOB_PIDS_PARENT_ENDS)
		k->all.parent_is_dismissed = true;
	else if (word == JOB_PIDS_JOB_ENDS)
		k->job_is_ending = true;
}

/* Returns the timeout for poll(2). */
static int act(struct keeper *k)
{
	int timeout_ms = placeholders_tend(&k->all);

	if (k->job >= 0 && k->job_is_ending) {
		if (placeholders_are_quiet(&k->all))
			leave_job(k);
		timeout_ms = SETTLE_MS;
	}
	if (k->conn >= 0 && k->has_table && !k->told_table) {
		if (placeholders_are_ready(&k->all))
			k->told_table = tell(k, KEEPER_TABLE);
		else
			timeout_ms = SETTLE_MS;
	}
	if (k->told_table && !k->told_signal && k->all.nr_signals)
		k->told_signal = tell(k, KEEPER_SIGNAL);
	return timeout_ms;
}

static void run(struct keeper *k)
{
	int timeout_ms = -1;

	while (k->job >= 0 || k->all.nr_signals) {
		struct pollfd p[] = {
			{ .fd = k->job, .events = POLLIN },
			{ .fd = k->signals, .events = POLLIN },
			{ .fd = k->conn, .events = POLLIN },
			{ .fd = KEEPER_FD_LISTENER, .events = POLLIN },
		};
		struct signalfd_siginfo info;

		poll(p, sizeof(p) / sizeof(p[0]), timeout_ms);
		if (p[0].revents)
			read_job(k);
		if (p[1].revents && read(k->signals, &info, sizeof(info)) > 0)
			placeholders_reap(&k->all);
		if (p[2].revents)
			read_daemon(k);
		if (p[3].revents) {
			drop_connection(k);
			k->conn = accept4(KEEPER_FD_LISTENER, NULL, NULL, SOCK_NONBLOCK);
		}
		timeout_ms = act(k);
	}
}

static int set_up(struct keeper *k)
{
	sigset_t set;

	sigfillset(&set);
	sigprocmask(SIG_SETMASK, &set, NULL);
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	srandom((unsigned)getpid());
	k->conn = -1;
	k->job = KEEPER_FD_JOB;
	k->signals = signalfd(-1, &set, SFD_NONBLOCK);
	if (k->signals < 0 || setns(KEEPER_FD_PID_NAMESPACE, CLONE_NEWPID))
		return -errno;
	/* A placeholder that is killed for its memory would take its process at home along. */
	text_file_write("/proc/self/oom_score_adj", "-1000");
	return placeholders_init(&k->all);
}

int main(int argc, char **argv)
{
	static struct keeper keeper;
	int r;

	if (argc != 2) {
		fprintf(stderr,
			"cfs-pids: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	r = set_up(&keeper);
	if (r) {
		log_error("pids", "cannot start cfs-pids: %s", strerror(-r));
		return 1;
	}
	run(&keeper);
	unlink(argv[1]);
	return 0;
}
