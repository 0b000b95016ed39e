/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a cfs-migrated that starts does with the cfs-jobs of other versions. */
#include <criterion/criterion.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/file_tree.h"
#include "migrate/guest/context.h"
#include "migrate/guest/jobctl.h"
#include "migrate/guest/guest.h"
#include "migrate/job/chan.h"

#define JOB_ID "5-1"

static char dir[] = "/tmp/cfs-adopt.XXXXXX";
static uv_loop_t loop;
static struct service service;
static bool is_all_adopted;

static void on_gone(struct guest *g)
{
	(void)g;
}

static void on_all_adopted(struct service *svc)
{
	(void)svc;
	is_all_adopted = true;
}

static void set_up(void)
{
	static const struct guest_events events = { .gone = on_gone,
						    .all_adopted = on_all_adopted };

	cr_assert_not_null(mkdtemp(dir));
	cr_assert_eq(uv_loop_init(&loop), 0);
	service.loop = &loop;
	service.guest_events = &events;
	service.conf.state_dir = dir;
	snprintf(service.jobs_dir, sizeof(service.jobs_dir), "%s", dir);
}

static void tear_down(void)
{
	file_remove_tree(dir);
}

TestSuite(adopt, .init = set_up, .fini = tear_down, .timeout = 240);

/* Answers every request as a cfs-job of VERSION whose command runs. */
static void answer_requests(int sock, int version, const char *identity)
{
	static struct job_packet packet;
	struct pollfd readable = { .fd = sock, .events = POLLIN };
	int fd;

	while (poll(&readable, 1, -1) == 1 && chan_recv(sock, &packet, &fd) == 0) {
		packet.reply = 1;
		packet.args.raw[0] = version;
		packet.args.raw[1] = JOB_RUNNING;
		packet.len[0] = (uint32_t)sprintf((char *)packet.data, "%s", identity);
		chan_send(sock, &packet, -1);
	}
}

/* The child must listen, because cfs-migrated takes the job's pid from the socket. */
static pid_t start_job(int version, const char *identity)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	pid_t pid = fork();
	int status;

	cr_assert_geq(pid, 0);
	if (pid == 0) {
		int sock = socket(AF_UNIX, SOCK_SEQPACKET, 0);

		prctl(PR_SET_PDEATHSIG, SIGKILL);
		signal(SIGTERM, SIG_DFL);
		snprintf(address.sun_path, sizeof(address.sun_path), "%s/" JOB_ID "@1.sock", dir);
		if (bind(sock, (struct sockaddr *)&address, sizeof(address)) || listen(sock, 1))
			_exit(1);
		raise(SIGSTOP);
		answer_requests(accept(sock, NULL, NULL), version, identity);
		_exit(0);
	}
	cr_assert(waitpid(pid, &status, WUNTRACED) == pid && WIFSTOPPED(status));
	kill(pid, SIGCONT);
	return pid;
}

static void adopt_jobs(void)
{
	guests_adopt(&service);
	cr_assert_eq(service.adopting, 1);
	while (!is_all_adopted)
		uv_run(&loop, UV_RUN_ONCE);
}

/* Ends the job with SIGTERM, and returns the signal that reached it first. */
static int end_job(pid_t pid)
{
	siginfo_t info;

	kill(pid, SIGTERM);
	cr_assert_eq(waitid(P_PID, (id_t)pid, &info, WEXITED), 0);
	while (service.guests)
		uv_run(&loop, UV_RUN_ONCE);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	return info.si_code == CLD_KILLED ? info.si_status : 0;
}

Test(adopt, a_job_of_a_newer_version_keeps_running_and_is_not_managed)
{
	pid_t pid = start_job(JOB_VERSION + 1, "an identity in a format of the future");

	adopt_jobs();
	cr_assert_not_null(service.guests);
	cr_expect_not(service.guests->running);
	cr_expect_eq(access(service.guests->sock, F_OK), 0, "the newer version needs the socket");
	cr_expect_eq(end_job(pid), SIGTERM);
}

Test(adopt, a_job_of_this_version_without_an_identity_is_killed)
{
	pid_t pid = start_job(JOB_VERSION, "");

	adopt_jobs();
	cr_expect_eq(end_job(pid), SIGKILL);
}

Test(adopt, a_job_before_the_oldest_version_is_killed)
{
	pid_t pid = start_job(JOB_VERSION_OLDEST - 1, JOB_ID " 5 1 7 0 0000000000000000 5");

	adopt_jobs();
	cr_expect_eq(end_job(pid), SIGKILL);
}
