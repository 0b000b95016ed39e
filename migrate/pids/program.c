/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/program.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/process/imports.h"
#include "common/text_file.h"
#include "migrate/process/held.h"

#define ANY_CALL (PROGRAM_HIDES_CALLS | HABIT_WAITS | HABIT_PROBES | HABIT_FORKS)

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
};

/* Interpreters and the tools of a distribution import far more than one run of them uses. */
static bool is_of_distribution(pid_t pid)
{
	static const char *const system_dirs[] = {
		"/usr", "/bin", "/sbin", "/lib", "/nix", "/snap"
	};
	char exe[PATH_MAX] = "";

	text_file_read_link(PROC_PATH("%d/exe", pid), exe, sizeof(exe));
	for (size_t i = 0; i < ARRAY_LEN(system_dirs); i++)
		if (path_is_within(exe, system_dirs[i]) && !path_is_within(exe, "/usr/local"))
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
	unsigned habits;

	if (fd < 0 || imports_read(&e, fd) == -ENOEXEC || !e.segments)
		return 0;
	if (imports_are_static(&e))
		habits = ANY_CALL;
	else if (is_of_distribution(pid))
		habits = asked_session(pid, &e);
	else if (imports_have(&e, "dlopen"))
		habits = ANY_CALL | asked_session(pid, &e);
	else
		habits = habits_of_imports(&e);
	if (habits & (HABIT_WAITS | HABIT_FORKS) && e.sections)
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

/* CTX has the file of the mapping before: a library has several in a row. */
static int mapping_may_spawn(void *ctx, const struct held *map)
{
	_cleanup_imports_ struct imports e = { 0 };
	_cleanup_close_ int fd = -1;
	struct stat *last = ctx;
	int r;

	if (!S_ISREG(map->mode) || map->shared ||
	    (map->dev == last->st_dev && map->ino == last->st_ino))
		return false;
	last->st_dev = map->dev;
	last->st_ino = map->ino;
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
