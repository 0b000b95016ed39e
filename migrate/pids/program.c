/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/program.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/process/imports.h"
#include "common/text_file.h"
#include "migrate/clocks/hook_reserve.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

#define ANY_CALL (PROGRAM_HIDES_CALLS | HABIT_WAITS | HABIT_PROBES | HABIT_FORKS)

enum { CONSTANTS_MAX = 4 << 20 };

static const struct {
	const char *name;
	unsigned habits;
} functions[] = {
	{ "kill", HABIT_WAITS | HABIT_PROBES },
	{ "sigqueue", HABIT_WAITS | HABIT_PROBES },
	{ "pidfd_open", HABIT_WAITS | HABIT_PROBES },
	{ "fork", HABIT_FORKS },
	{ "vfork", HABIT_FORKS },
	{ "posix_spawn", HABIT_FORKS },
	{ "posix_spawnp", HABIT_FORKS },
	{ "getsid", HABIT_ASKS_SESSION },
	{ "getpgrp", HABIT_ASKS_GROUP },
	{ "getpriority", HABIT_TUNES },
	{ "setpriority", HABIT_TUNES },
	{ "sched_getaffinity", HABIT_TUNES },
	{ "sched_setaffinity", HABIT_TUNES },
	{ "sched_setscheduler", HABIT_TUNES },
	{ "prlimit", HABIT_TUNES },
	{ "prlimit64", HABIT_TUNES },
};

/* Interpreters and the tools of a distribution import far more than one run of them uses. */
static bool is_of_distribution(const char *path)
{
	static const char *const system_dirs[] = {
		"/usr", "/bin", "/sbin", "/lib", "/nix", "/snap"
	};

	for (size_t i = 0; i < ARRAY_LEN(system_dirs); i++)
		if (path_is_within(path, system_dirs[i]) && !path_is_within(path, "/usr/local"))
			return true;
	return false;
}

struct place {
	struct stat file;
	uint64_t start;
};

static int note_start(void *ctx, const struct held *map)
{
	struct place *p = ctx;

	p->start = map->start;
	return map->dev == p->file.st_dev && map->ino == p->file.st_ino;
}

static bool has_called(pid_t pid, struct imports *e, const char *name)
{
	_cleanup_close_ int mem = -1;
	struct place p;

	if (!imports_have(e, name) || fstat(e->fd, &p.file) || held_maps(pid, note_start, &p) <= 0)
		return false;
	mem = open(PROC_PATH("%d/mem", pid), O_RDONLY | O_CLOEXEC);
	return imports_use(e, name, mem, p.start) == IMPORT_CALLED;
}

static unsigned asked_session(pid_t pid, struct imports *e)
{
	return has_called(pid, e, "getsid") ? HABIT_ASKS_SESSION : 0;
}

/* The clock hook corrects the process's own times, but not those of a child that has moved. */
static unsigned times_others(const struct imports *e, unsigned habits)
{
	const bool reads_own = imports_have(e, "getrusage") || imports_have(e, "times");

	return (habits & HABIT_FORKS && reads_own) || imports_have(e, "wait3") ||
			       imports_have(e, "wait4") || imports_have(e, "clock_getcpuclockid") ?
		       HABIT_TIMES :
		       0;
}

static unsigned habits_of_imports(const struct imports *e)
{
	unsigned habits = 0;

	for (size_t i = 0; i < ARRAY_LEN(functions); i++)
		if (imports_have(e, functions[i].name))
			habits |= functions[i].habits;
	return habits | times_others(e, habits);
}

unsigned program_habits(pid_t pid, size_t size, char *ret_constants, size_t *ret_len)
{
	_cleanup_close_ int fd = open(PROC_PATH("%d/exe", pid), O_RDONLY | O_CLOEXEC);
	_cleanup_imports_ struct imports e = { 0 };
	char exe[PATH_MAX] = "";
	unsigned habits;

	if (fd < 0 || imports_read(&e, fd) == -ENOEXEC || !e.segments)
		return 0;
	text_file_read_link(PROC_PATH("%d/exe", pid), exe, sizeof(exe));
	if (imports_are_static(&e))
		habits = ANY_CALL;
	else if (is_of_distribution(exe))
		habits = asked_session(pid, &e);
	else if (imports_have(&e, "dlopen"))
		habits = ANY_CALL | asked_session(pid, &e);
	else
		habits = habits_of_imports(&e);
	if (habits & (HABIT_WAITS | HABIT_FORKS | HABIT_TUNES) && e.sections)
		*ret_len = imports_read_constants(&e, ret_constants, size);
	return habits;
}

/* The last three lead to functions that no import shows. */
static bool imports_spawn(const struct imports *e)
{
	static const char *const names[] = {
		"fork",	   "vfork",	  "_Fork",	  "clone",	 "daemon",
		"forkpty", "posix_spawn", "posix_spawnp", "pidfd_spawn", "pidfd_spawnp",
		"system",  "popen",	  "wordexp",	  "execl",	 "execle",
		"execlp",  "execv",	  "execve",	  "execveat",	 "execvp",
		"execvpe", "fexecve",	  "dlopen",	  "dlmopen",	 "dlsym",
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (imports_have(e, names[i]))
			return true;
	return false;
}

/* LAST has the file of the mapping before: a library has several in a row. */
static bool may_start_library(const struct held *map, struct stat *last)
{
	if (!S_ISREG(map->mode) || map->shared ||
	    (map->dev == last->st_dev && map->ino == last->st_ino))
		return false;
	last->st_dev = map->dev;
	last->st_ino = map->ino;
	return true;
}

static int mapping_may_spawn(void *ctx, const struct held *map)
{
	_cleanup_imports_ struct imports e = { 0 };
	_cleanup_close_ int fd = -1;
	int r;

	if (!may_start_library(map, ctx))
		return false;
	fd = held_open(map);
	if (fd < 0)
		return errno != ENOENT;
	r = imports_read(&e, fd);
	return r != -ENOEXEC && (r || imports_spawn(&e));
}

/* syscall() counts only in the program: libraries such as libstdc++ import it for futexes. */
bool program_may_spawn(pid_t pid)
{
	_cleanup_close_ int fd = open(PROC_PATH("%d/exe", pid), O_RDONLY | O_CLOEXEC);
	_cleanup_imports_ struct imports e = { 0 };

	if (fd < 0)
		return errno != ENOENT;
	return imports_read(&e, fd) || imports_are_static(&e) || imports_are_bypassed(fd) ||
	       imports_have(&e, "syscall") ||
	       held_maps(pid, mapping_may_spawn, &(struct stat){ 0 });
}

/* ---- how it waits ---- */

enum { WAITS_EPOLL = 1 << 0, WAITS_SIGNALFD = 1 << 1, WAITS_TIMED_SOCKET = 1 << 2 };

/* These repeat a call after EINTR, and import much that only a few of their programs use. */
static bool is_of_known_runtime(const char *path)
{
	static const char *const prefixes[] = {
		"python",
		"libpython",
		"select.cpython-",
		"_socket.cpython-",
		"perl",
		"libperl",
		"ruby",
		"libruby",
		"node",
		"libnode",
		"libjvm.",
		"libjava.",
		"libnio.",
		"libnet.",
		"libjulia",
		"libR.",
		"libuv.",
		"libev.",
		"libevent",
		"libglib-",
		"libzmq",
		"libc.",
	};

	for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
		if (!strncmp(basename(path), prefixes[i], strlen(prefixes[i])))
			return true;
	return false;
}

static bool has_timeout(int sock, int option)
{
	struct timeval t = { 0 };

	getsockopt(sock, SOL_SOCKET, option, &t, &(socklen_t){ sizeof(t) });
	return t.tv_sec || t.tv_usec;
}

static int note_wait(void *ctx, const struct held *fd)
{
	_cleanup_close_ int sock = held_is_socket(fd) && !(fd->flags & O_NONBLOCK) ? held_dup(fd) :
										     -1;
	unsigned *waits = ctx;

	if (!strcmp(fd->link, "anon_inode:[eventpoll]"))
		*waits |= WAITS_EPOLL;
	if (!strcmp(fd->link, "anon_inode:[signalfd]"))
		*waits |= WAITS_SIGNALFD;
	if (sock >= 0 && (has_timeout(sock, SO_RCVTIMEO) || has_timeout(sock, SO_SNDTIMEO)))
		*waits |= WAITS_TIMED_SOCKET;
	return 0;
}

/* Nearly every program handles the other signals, and does not ask for their sender. */
static bool catches_user_signal(pid_t pid)
{
	const uint64_t wanted = UINT64_C(1) << (SIGUSR1 - 1) | UINT64_C(1) << (SIGUSR2 - 1) |
				UINT64_MAX << (SIGRTMIN - 1);

	return text_file_number(PROC_PATH("%d/status", pid), "\nSigCgt:", 16) & wanted;
}

static unsigned wait_habits_of_imports(const struct imports *e, pid_t pid, unsigned waits)
{
	const bool polls = imports_have(e, "epoll_wait") || imports_have(e, "epoll_pwait") ||
			   imports_have(e, "epoll_pwait2");
	unsigned habits = 0;

	if (imports_have(e, "sigwaitinfo") || imports_have(e, "sigtimedwait"))
		habits |= HABIT_INTERRUPTED | HABIT_SENDERS;
	if (imports_have(e, "signalfd") ||
	    (imports_have(e, "sigaction") && catches_user_signal(pid)))
		habits |= HABIT_SENDERS;
	if ((waits & WAITS_EPOLL && polls) || imports_have(e, "io_getevents") ||
	    (waits & WAITS_TIMED_SOCKET && imports_have(e, "setsockopt")))
		habits |= HABIT_INTERRUPTED;
	return habits;
}

/* A static program has no imports, so only its present state tells. Go repeats its calls. */
static unsigned wait_habits_of_static(pid_t pid, unsigned waits)
{
	_cleanup_close_ int fd = open(PROC_PATH("%d/exe", pid), O_RDONLY | O_CLOEXEC);
	_cleanup_dir_ DIR *threads = tree_threads(pid);
	_cleanup_imports_ struct imports e = { 0 };

	if (fd < 0 || imports_read(&e, fd) == -ENOEXEC || !e.segments || !imports_are_static(&e) ||
	    imports_are_bypassed(fd))
		return 0;
	DIR_FOREACH_NUMBER(threads, tid)
		if (tree_thread_call(pid, tid).nr == SYS_rt_sigtimedwait)
			return HABIT_INTERRUPTED | HABIT_SENDERS;
	return (waits & (WAITS_EPOLL | WAITS_TIMED_SOCKET) ? HABIT_INTERRUPTED : 0) |
	       (waits & WAITS_SIGNALFD || catches_user_signal(pid) ? HABIT_SENDERS : 0);
}

/* ---- what it reads of itself ---- */

/* These count neither in the distribution's files nor in a known runtime. */
#define OF_UNKNOWN_CODE \
	(HABIT_INTERRUPTED | HABIT_SENDERS | HABIT_LATER_FILTER | HABIT_THREAD_CLOCKS)

struct own_search {
	struct stat last;
	bool has_threads;
	unsigned waits; /* WAITS_* */
	unsigned in_any_file, in_own_files; /* the habits that count; own: not the distribution's */
	unsigned found;
};

/* No import shows a filter that prctl(2) or syscall(2) installs, but an error message may. */
static bool may_install_filter(const struct imports *e)
{
	_cleanup_free_ char *text = NULL;
	size_t len;

	if (imports_have(e, "seccomp_load"))
		return true;
	if (!imports_have(e, "prctl") && !imports_have(e, "syscall"))
		return false;
	text = malloc(CONSTANTS_MAX);
	len = text ? imports_read_constants(e, text, CONSTANTS_MAX) : 0;
	return len && (memmem(text, len, "seccomp", strlen("seccomp")) ||
		       memmem(text, len, "SECCOMP", strlen("SECCOMP")));
}

/* A sleep on the process's CPU clock ends only if another thread runs. */
static unsigned own_habits_of_imports(const struct imports *e, bool has_threads)
{
	const bool reads_clock = imports_have(e, "clock_gettime") || imports_have(e, "clock") ||
				 imports_have(e, "clock_getcpuclockid") ||
				 imports_have(e, "pthread_getcpuclockid");
	const bool may_sleep = imports_have(e, "clock_nanosleep") &&
			       (has_threads || imports_have(e, "pthread_create"));
	unsigned habits = imports_have(e, "getsid") ? HABIT_ASKS_SESSION : 0;

	if (imports_have(e, "getrusage") || imports_have(e, "times"))
		habits |= HABIT_COUNTS;
	if ((reads_clock && may_sleep) || imports_have(e, "timer_create"))
		habits |= HABIT_DEADLINES;
	if (has_threads && imports_have(e, "pthread_create") &&
	    imports_have(e, "pthread_getcpuclockid"))
		habits |= HABIT_THREAD_CLOCKS;
	if (imports_have(e, "clock_gettime") || imports_have(e, "getrusage") ||
	    imports_have(e, "dlopen") || imports_have(e, "dlsym"))
		habits |= HABIT_THREAD_TIMES;
	return habits;
}

static int search_mapping(void *ctx, const struct held *map)
{
	struct own_search *s = ctx;
	unsigned wanted = is_of_distribution(map->link) ? s->in_any_file : s->in_own_files, found;
	_cleanup_imports_ struct imports e = { 0 };
	_cleanup_close_ int fd = -1;

	if (is_of_known_runtime(map->link))
		wanted &= ~(unsigned)OF_UNKNOWN_CODE;
	if (!(wanted & ~s->found) || !may_start_library(map, &s->last))
		return 0;
	fd = held_open(map);
	if (fd < 0 || imports_read(&e, fd))
		return 0;
	found = own_habits_of_imports(&e, s->has_threads) |
		wait_habits_of_imports(&e, map->pid, s->waits);
	if (wanted & HABIT_LATER_FILTER && found & HABIT_THREAD_TIMES && may_install_filter(&e))
		found |= HABIT_LATER_FILTER;
	s->found |= wanted & found;
	return 0;
}

/* Does the program name a counter in /proc? The sizes include the NUL: status is not stat. */
static bool names_counter(pid_t pid)
{
	static const char stat_of_self[] = "/proc/self/stat", stat_by_pid[] = "/proc/%d/stat";
	static const char *const words[] = { "/proc/self/io", "/proc/self/sched", "VmHWM", "VmPeak",
					     "ctxt_switches" };
	_cleanup_close_ int fd = open(PROC_PATH("%d/exe", pid), O_RDONLY | O_CLOEXEC);
	_cleanup_free_ char *text = malloc(CONSTANTS_MAX);
	_cleanup_imports_ struct imports e = { 0 };
	size_t len;

	if (fd < 0 || !text || imports_read(&e, fd))
		return false;
	len = imports_read_constants(&e, text, CONSTANTS_MAX);
	for (size_t i = 0; i < ARRAY_LEN(words); i++)
		if (memmem(text, len, words[i], strlen(words[i])))
			return true;
	return memmem(text, len, stat_of_self, sizeof(stat_of_self)) ||
	       memmem(text, len, stat_by_pid, sizeof(stat_by_pid));
}

/*
 * The imports are the whole truth only if no other code can come later. Else the move warns of the
 * counters and the session anyway.
 */
unsigned program_own_habits(pid_t pid)
{
	const bool is_closed = !program_may_spawn(pid);
	const unsigned deadlines = hook_shifts_clocks(pid) ? HABIT_DEADLINES : 0;
	struct own_search s = { .has_threads = tree_has_threads(pid) };

	if (is_closed)
		s.in_any_file = HABIT_COUNTS | HABIT_ASKS_SESSION | deadlines;
	if (deadlines && hook_misses_threads(pid))
		s.in_any_file |= HABIT_THREAD_TIMES;
	s.in_own_files = s.in_any_file | deadlines | HABIT_INTERRUPTED | HABIT_SENDERS;
	/* Only a hook that corrects the times of threads calls gettid(2). */
	if (deadlines && !(s.in_any_file & HABIT_THREAD_TIMES))
		s.in_own_files |= HABIT_LATER_FILTER | HABIT_THREAD_CLOCKS;
	held_fds_cached(pid, note_wait, &s.waits);
	s.found = wait_habits_of_static(pid, s.waits);
	held_maps(pid, search_mapping, &s);
	return s.found | (is_closed && names_counter(pid) ? HABIT_COUNTS : 0);
}

static int is_unknown_code_at(void *address, const struct held *map)
{
	const uint64_t at = *(uint64_t *)address;
	_cleanup_close_ int fd = -1;

	if (at < map->start || at >= map->end || is_of_distribution(map->link) ||
	    is_of_known_runtime(map->link))
		return false;
	fd = held_open(map);
	return fd >= 0 && !imports_are_bypassed(fd);
}

bool program_has_unknown_code_at(pid_t pid, uint64_t address)
{
	return held_maps(pid, is_unknown_code_at, &address) > 0;
}
