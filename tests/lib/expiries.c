/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * expiries END: keeps timers of every kind expiring until the file END exists, for
 * tests/system/goto-timers.sh. Each kind has a process that sets each timer again when it has
 * expired, so some expire in every phase of a move. Each must expire exactly once.
 * Prints its pid, a line for each fault, and "done".
 */
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { TIMERS = 300, LOST_S = 120, MS = 1000000, BALLAST = 8 << 20 };

static const char *end_file, *kind;

static void require(bool ok, const char *fault)
{
	if (ok)
		return;
	printf("%s: %s\n", kind, fault);
	exit(1);
}

static bool goes_on(void)
{
	return access(end_file, F_OK) != 0;
}

/* Up to the time that a dump takes. */
static long some_ms(void)
{
	return 1 + random() % 600;
}

static sigset_t only(int signo)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, signo);
	return set;
}

/* A move interrupts the wait, so the seconds are counted one by one. */
static siginfo_t await_signal(int signo)
{
	sigset_t set = only(signo);
	siginfo_t si = { 0 };

	for (int i = 0; sigtimedwait(&set, &si, &(struct timespec){ .tv_sec = 1 }) < 0; i++)
		require(i < LOST_S, "an expiry was lost");
	return si;
}

static void require_no_signal(int signo)
{
	sigset_t set = only(signo);

	require(sigtimedwait(&set, NULL, &(struct timespec){ 0 }) < 0, "one expiry too many");
}

static void set_timer(timer_t timer, long ms)
{
	struct itimerspec its = { .it_value = { ms / 1000, ms % 1000 * MS } };

	timer_settime(timer, 0, &its, NULL);
}

/* All timers share one signal, and expire one after the other. The last is never set. */
static void run_posix(int notify, int signo, int nr)
{
	bool is_set[TIMERS + 1] = { false };
	timer_t timers[TIMERS + 1];

	for (int i = 0; i <= nr; i++) {
		struct sigevent e = { .sigev_notify = notify, .sigev_signo = signo };

		e.sigev_value.sival_int = i;
		e._sigev_un._tid = gettid();
		require(!timer_create(CLOCK_MONOTONIC, &e, &timers[i]), "timer_create failed");
		is_set[i] = i < nr;
		set_timer(timers[i], is_set[i] ? some_ms() : 0);
	}
	while (nr) {
		int i = await_signal(signo).si_value.sival_int;
		struct itimerspec its;

		timer_gettime(timers[i], &its);
		require(is_set[i] && !its.it_value.tv_sec && !its.it_value.tv_nsec,
			"one expiry too many");
		is_set[i] = goes_on();
		if (is_set[i])
			set_timer(timers[i], some_ms());
		else
			nr--;
	}
	require_no_signal(signo);
}

static void posix(void)
{
	run_posix(SIGEV_SIGNAL, SIGRTMIN, TIMERS);
}

static void posix_alarm(void)
{
	run_posix(SIGEV_SIGNAL, SIGALRM, 1);
}

static void *in_thread(void *unused)
{
	run_posix(SIGEV_THREAD_ID, SIGRTMIN, TIMERS);
	return unused;
}

static void posix_thread(void)
{
	pthread_t thread;

	require(!pthread_create(&thread, NULL, in_thread, NULL), "pthread_create failed");
	pthread_join(thread, NULL);
}

/* alarm(2) sets the same timer. */
static void itimer(void)
{
	while (goes_on()) {
		struct itimerval it = { .it_value.tv_usec = some_ms() * 1000 };

		setitimer(ITIMER_REAL, &it, NULL);
		require(await_signal(SIGALRM).si_code == SI_KERNEL, "a signal of no timer");
		require_no_signal(SIGALRM);
	}
}

static int absolute_timerfd(clockid_t clock, time_t delay_s)
{
	struct itimerspec its = { 0 };
	int fd = timerfd_create(clock, TFD_NONBLOCK);

	if (delay_s) {
		clock_gettime(clock, &its.it_value);
		its.it_value.tv_sec += delay_s;
	}
	require(!timerfd_settime(fd, TFD_TIMER_ABSTIME, &its, NULL), "timerfd_settime failed");
	return fd;
}

static int64_t left_ms(int fd)
{
	struct itimerspec its;

	timerfd_gettime(fd, &its);
	return its.it_value.tv_sec * 1000 + its.it_value.tv_nsec / MS;
}

static int64_t now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * 1000 + now.tv_nsec / MS;
}

/* The nodes of a lab share their clocks. */
static void timerfd(void)
{
	int64_t due_ms = now_ms() + 3600 * 1000;
	int far[] = { absolute_timerfd(CLOCK_MONOTONIC, 3600),
		      absolute_timerfd(CLOCK_REALTIME, 3600) };
	int64_t armed_ms = now_ms();
	int disarmed = absolute_timerfd(CLOCK_REALTIME, 0);
	struct pollfd p = { timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK), POLLIN, 0 };
	uint64_t ticks;

	while (goes_on()) {
		struct itimerspec its = { .it_value.tv_nsec = some_ms() * MS };

		timerfd_settime(p.fd, 0, &its, NULL);
		for (int i = 0; poll(&p, 1, 1000) <= 0; i++)
			require(i < LOST_S, "an expiry was lost");
		require(read(p.fd, &ticks, sizeof(ticks)) > 0 && ticks == 1, "not one tick");
		require(read(disarmed, &ticks, sizeof(ticks)) < 0, "a disarmed timer expired");
		for (int i = 0; i < 2; i++) {
			int64_t before = now_ms(), left = left_ms(far[i]);

			require(now_ms() + left >= due_ms - 20, "a timer will expire early");
			require(i == 0 || before + left <= armed_ms + 3600 * 1000 + 20,
				"a timer on the wall clock will expire late");
		}
	}
}

/* The more memory CRIU dumps, the more timers expire between its looks at signals and timers. */
static void run(const char *name, void (*fn)(void))
{
	static volatile char ballast[BALLAST];

	kind = name;
	srandom((unsigned)(getpid() + now_ms()));
	for (size_t i = 0; i < sizeof(ballast); i += 4096)
		ballast[i] = 1;
	fn();
}

static void start(const char *name, void (*fn)(void))
{
	if (fork())
		return;
	run(name, fn);
	exit(0);
}

int main(int argc, char **argv)
{
	sigset_t set = only(SIGRTMIN);

	if (argc != 2)
		return 2;
	end_file = argv[1];
	setlinebuf(stdout);
	sigaddset(&set, SIGALRM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	start("POSIX timers", posix);
	start("POSIX timers of a thread", posix_thread);
	start("POSIX timer with SIGALRM", posix_alarm);
	start("setitimer", itimer);
	start("timerfd", timerfd);
	printf("%d\n", getpid());
	/* The first process leaves a stub, which must not pass the signal on a second time. */
	run("setitimer of the first process", itimer);
	while (wait(NULL) > 0)
		;
	puts("done");
	return 0;
}
