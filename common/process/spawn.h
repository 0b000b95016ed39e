/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Starts programs: from an event loop, which hears of their end, or from a thread that waits. */
#ifndef CFS_COMMON_SPAWN_H
#define CFS_COMMON_SPAWN_H

#include <stdbool.h>
#include <uv.h>

struct spawn_options {
	const char *path;
	const char *const *args; /* ends in NULL */
	const int *fds; /* its descriptors from 0 on; -1: /dev/null up to 2, and closed above */
	size_t nr_fds;
	uv_pipe_t *output; /* if not NULL, gets its standard output */
	char **env; /* NULL: ours */
	const char *cwd; /* NULL: ours */
	bool is_detached; /* it leads a session of its own */
	void (*exited)(void *ctx, int status, int signo); /* may be NULL */
	void *ctx;
};

/* Initializers of `args` and `fds`. */
#define SPAWN_ARGS(...) .args = ((const char *[]){ __VA_ARGS__, NULL })
#define SPAWN_FDS(...) \
	.fds = (int[]){ __VA_ARGS__ }, .nr_fds = sizeof((int[]){ __VA_ARGS__ }) / sizeof(int)
/* A number as an argument, valid until the enclosing block ends: SPAWN_NUMBER("%d", pid). */
#define SPAWN_NUMBER(format, number) spawn_number((char[SPAWN_NUMBER_SIZE]){ 0 }, format, number)

enum { SPAWN_NUMBER_SIZE = 24 };
const char *spawn_number(char *buf, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns the pid, which stays valid until `exited` is called; or -errno, and nothing is called. */
pid_t spawn_program(uv_loop_t *loop, const struct spawn_options *o);
/*
 * For a caller that will call waitpid(). OUTPUT becomes the program's standard output, and with
 * IS_QUIET its errors go to /dev/null. Returns the pid, or -errno.
 */
pid_t spawn_without_loop(const char *path, const char *const *args, int output, bool is_quiet);

#endif
