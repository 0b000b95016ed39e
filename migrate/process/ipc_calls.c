/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which System V calls a process may have made, by the imports of its program and libraries. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "common/process/imports.h"
#include "migrate/process/held.h"
#include "migrate/process/ipc.h"

static const struct {
	const char *name;
	unsigned calls;
} functions[] = {
	{ "msgget", IPC_CALLS_MSG },	   { "msgsnd", IPC_CALLS_MSG },
	{ "msgrcv", IPC_CALLS_MSG },	   { "semget", IPC_CALLS_SEM },
	{ "semop", IPC_CALLS_SEM },	   { "semtimedop", IPC_CALLS_SEM },
	{ "ffi_call", IPC_CALLS_UNKNOWN },
};

static unsigned calls_of_import(struct imports *e, const struct ipc_mapping *at, const char *name,
				unsigned calls)
{
	const enum import_use use = imports_use(e, name, at->mem, at->start);

	if (use != IMPORT_UNTOLD)
		return use == IMPORT_CALLED ? calls : 0;
	/* A library, or a program that loads modules, only offers the call to other code. */
	return at->is_program && !imports_have(e, "dlopen") ? calls : IPC_CALLS_UNKNOWN;
}

unsigned ipc_calls_of_file(int fd, const struct ipc_mapping *at)
{
	_cleanup_imports_ struct imports e = { 0 };
	const int r = imports_read(&e, fd);
	unsigned calls = 0;

	if (r == -ENOEXEC)
		return 0;
	if (r || (at->is_program && imports_are_static(&e)))
		return IPC_CALLS_UNKNOWN;
	for (size_t i = 0; i < ARRAY_LEN(functions); i++)
		calls |= calls_of_import(&e, at, functions[i].name, functions[i].calls);
	return calls;
}

struct scan {
	unsigned calls;
	int mem;
	struct stat program;
	uint64_t dev, ino; /* of the file before: a library has several mappings in a row */
};

static int scan_file(void *ctx, const struct held *h)
{
	_cleanup_close_ int fd = -1;
	struct scan *s = ctx;
	const struct ipc_mapping at = {
		.mem = s->mem,
		.start = h->start,
		.is_program = h->dev == s->program.st_dev && h->ino == s->program.st_ino,
	};

	if (!S_ISREG(h->mode) || h->shared || (h->dev == s->dev && h->ino == s->ino))
		return 0;
	s->dev = h->dev;
	s->ino = h->ino;
	fd = held_open(h);
	if (fd >= 0)
		s->calls |= ipc_calls_of_file(fd, &at);
	else if (errno != ENOENT)
		s->calls |= IPC_CALLS_UNKNOWN;
	return 0;
}

unsigned ipc_calls_of_process(pid_t pid)
{
	_cleanup_close_ int mem = -1;
	struct scan s = { 0 };

	if (stat(PROC_PATH("%d/exe", pid), &s.program))
		return 0; /* the process has ended */
	s.mem = mem = open(PROC_PATH("%d/mem", pid), O_RDONLY | O_CLOEXEC);
	held_maps(pid, scan_file, &s);
	return s.calls;
}
