/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/program.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/process/imports.h"
#include "common/text_file.h"
#include "migrate/pids/habits.h"
#include "migrate/process/held.h"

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
static bool serves_many_purposes(pid_t pid, const struct imports *e)
{
	static const char *const system_dirs[] = {
		"/usr", "/bin", "/sbin", "/lib", "/nix", "/snap"
	};
	char exe[PATH_MAX] = "";

	text_file_read_link(PROC_PATH("%d/exe", pid), exe, sizeof(exe));
	for (size_t i = 0; i < ARRAY_LEN(system_dirs); i++)
		if (path_is_within(exe, system_dirs[i]) && !path_is_within(exe, "/usr/local"))
			return true;
	return imports_have(e, "dlopen");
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

unsigned program_habits(pid_t pid, size_t size, char *ret_constants, size_t *ret_len)
{
	_cleanup_close_ int fd = open(PROC_PATH("%d/exe", pid), O_RDONLY | O_CLOEXEC);
	_cleanup_imports_ struct imports e = { 0 };
	unsigned habits = 0;

	if (fd < 0 || imports_read(&e, fd))
		return 0;
	if (serves_many_purposes(pid, &e))
		return has_called(pid, &e, "getsid") ? HABIT_ASKS_SESSION : 0;
	for (size_t i = 0; i < ARRAY_LEN(functions); i++)
		if (imports_have(&e, functions[i].name))
			habits |= functions[i].habits;
	if (habits & (HABIT_WAITS | HABIT_FORKS))
		*ret_len = imports_read_constants(&e, ret_constants, size);
	return habits;
}
