/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * move_clocks SECONDS [seccomp|timer|lenient]: two threads read their CPU times in every way, so
 * fast that a move usually stops them inside a call. No figure may go back or leap. The file
 * `check` asks for the slower checks, and is removed after them.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/times.h>
#include <sys/wait.h>

#include "tests/migrate/mover.h"

#define WARM_UP_S 0.4
#define SLACK_S 0.2
#define BALLAST (8 << 20) /* enough for pre-copy */

enum { PROCESS_FIGURES = 11, FIGURES = 15 };

static double end;
static int nr_checked = FIGURES;
static bool has_kernels_clock;
static char *volatile ballast;

static double seconds(struct timespec ts)
{
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static double read_clock(clockid_t id)
{
	struct timespec ts;

	CHECK(!clock_gettime(id, &ts) && ts.tv_nsec < 1000000000, "clock %d", id);
	return seconds(ts);
}

static double *read_usage(int who, double *v)
{
	struct rusage u;

	CHECK(!getrusage(who, &u) && u.ru_utime.tv_usec < 1000000, "usage %d", who);
	*v++ = (double)u.ru_utime.tv_sec + (double)u.ru_utime.tv_usec / 1e6;
	*v++ = (double)u.ru_stime.tv_sec + (double)u.ru_stime.tv_usec / 1e6;
	return v;
}

static clockid_t process_clock(void)
{
	clockid_t id;

	CHECK(!clock_getcpuclockid(getpid(), &id), "the process's clock");
	return id;
}

static void read_figures(clockid_t process, double *v)
{
	clockid_t thread;
	struct tms t;

	CHECK(!pthread_getcpuclockid(pthread_self(), &thread), "the thread's clock");
	*v++ = (double)clock() / CLOCKS_PER_SEC;
	*v++ = read_clock(CLOCK_PROCESS_CPUTIME_ID);
	*v++ = read_clock(process);
	v = read_usage(RUSAGE_SELF, v);
	v = read_usage(RUSAGE_CHILDREN, v);
	times(&t);
	*v++ = (double)t.tms_utime / 100;
	*v++ = (double)t.tms_stime / 100;
	*v++ = (double)t.tms_cutime / 100;
	*v++ = (double)t.tms_cstime / 100;
	*v++ = read_clock(CLOCK_THREAD_CPUTIME_ID);
	*v++ = read_clock(thread);
	read_usage(RUSAGE_THREAD, v);
}

static void warm_up(void)
{
	while (read_clock(CLOCK_THREAD_CPUTIME_ID) < WARM_UP_S)
		continue;
}

static void in_child(void (*fn)(void))
{
	pid_t pid = fork();
	int status;

	if (!pid) {
		fn();
		_exit(0);
	}
	CHECK(waitpid(pid, &status, 0) == pid && !status, "a child");
}

static void check_is_kernels(clockid_t id)
{
	double before = read_clock(id);
	struct timespec ts;

	syscall(SYS_clock_gettime, id, &ts);
	CHECK(before <= seconds(ts) && seconds(ts) <= read_clock(id), "clock %d has an offset", id);
}

static void new_process(void)
{
	double v[FIGURES];

	read_figures(process_clock(), v);
	check_is_kernels(CLOCK_PROCESS_CPUTIME_ID);
	for (int i = 0; i < FIGURES; i++)
		CHECK(v[i] <= read_clock(CLOCK_PROCESS_CPUTIME_ID), "a child has figure %d", i);
}

static void *new_thread(void *arg)
{
	check_is_kernels(CLOCK_THREAD_CPUTIME_ID);
	return arg;
}

static void check_slowly(void)
{
	void *read_only = (void *)"not writable";
	struct timespec ts;
	struct rusage u;
	pthread_t thread;

	in_child(new_process);
	CHECK(!pthread_create(&thread, NULL, new_thread, NULL), "a thread");
	pthread_join(thread, NULL);
	check_is_kernels(CLOCK_MONOTONIC);
	if (has_kernels_clock)
		check_is_kernels(CLOCK_PROCESS_CPUTIME_ID);
	CHECK(clock_gettime(99, &ts) && errno == EINVAL, "an unknown clock");
	CHECK(getrusage(99, &u) && errno == EINVAL, "an unknown usage");
	CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, read_only) && errno == EFAULT, "a bad buffer");
	CHECK(getrusage(RUSAGE_SELF, read_only) && errno == EFAULT, "a bad buffer");
	CHECK(times(NULL) != -1, "no buffer");
}

/* Not through the vDSO: CRIU cannot move a thread that is inside the vDSO behind its proxy. */
static double monotonic_clock(void)
{
	struct timespec ts;

	syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &ts);
	return seconds(ts);
}

/* Two threads cannot use more than twice the time that passes. */
static void *watch(void *is_main)
{
	double last[FIGURES], now[FIGURES], last_at;
	clockid_t process = process_clock();

	warm_up();
	last_at = monotonic_clock();
	read_figures(process, last);
	puts("ready");
	for (unsigned round = 1; round % 1024 || (last_at < end && access("moved", F_OK));
	     round++) {
		bool is_asked = is_main && round % 1024 == 0 && !access("check", F_OK);
		double at = monotonic_clock(), most;

		read_figures(process, now);
		most = 2 * (monotonic_clock() - last_at) + SLACK_S;
		for (int i = 0; i < nr_checked; i++)
			CHECK(now[i] >= last[i] && now[i] <= last[i] + most,
			      "figure %d went from %f to %f", i, last[i], now[i]);
		memcpy(last, now, sizeof(last));
		last_at = at;
		if (is_asked) {
			check_slowly();
			unlink("check");
		}
	}
	return NULL;
}

static void forbid_gettid(void)
{
	struct sock_filter rules[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_gettid, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog filter = { sizeof(rules) / sizeof(*rules), rules };

	prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
	CHECK(!prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), "seccomp");
}

int main(int argc, char **argv)
{
	const char *mode = argc > 2 ? argv[2] : "";
	pthread_t thread;
	timer_t timer;

	end = mover_end(argc, argv);
	setlinebuf(stdout);
	if (!strcmp(mode, "seccomp")) {
		forbid_gettid();
		nr_checked = PROCESS_FIGURES;
	} else if (!strcmp(mode, "timer")) {
		CHECK(!timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &timer), "a timer");
	}
	has_kernels_clock = !strcmp(mode, "timer") || getenv("CFS_CLOCK_HOOK");
	if (has_kernels_clock || !strcmp(mode, "lenient"))
		nr_checked = 0;
	in_child(warm_up);
	ballast = malloc(BALLAST);
	CHECK(ballast, "memory");
	memset(ballast, 1, BALLAST);
	CHECK(!pthread_create(&thread, NULL, watch, NULL), "a thread");
	watch(&thread);
	pthread_join(thread, NULL);
	return mover_pass();
}
