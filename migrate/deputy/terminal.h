/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The terminal at which a job was started, while the job is elsewhere (job_tty.h): what is typed goes to the job as long as it is the
 * job's turn, and the terminal has the settings that the job makes. Its line discipline works as for every process here; others of
 * a pipeline, and the shell, use it as they do.
 *
 * What the job writes, its follower writes to the terminal itself.
 */
#ifndef CFS_MIGRATE_TERMINAL_H
#define CFS_MIGRATE_TERMINAL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <uv.h>

#include "wire/codec.h"

struct terminal;

struct terminal_conf {
	uv_loop_t *loop;
	int tty;
	bool plain; /* the job has no terminal, and the end of its input is the end of a pipe */
	pid_t member; /* of its session: it is the job's turn while this one's group is in the foreground */
	void (*resized)(void *ctx, uint16_t rows, uint16_t cols);
	void (*hung_up)(void *ctx); /* may be called more than once */
	void *ctx;
};

/* RET_INPUT: where to read what is typed. For as long as the program runs. 0 or -errno. */
int terminal_new(const struct terminal_conf *conf, struct terminal **ret_terminal, int *ret_input);
/* The job has made these settings. */
void terminal_set(struct terminal *t, const struct wire_blob *settings);
/* Its size may have changed, or whose turn it is, or it may be hung up. */
void terminal_look(struct terminal *t);

#endif
