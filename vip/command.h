/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A shell command that runs beside the loop for a limited time, in a process group of its own. */
#ifndef CFS_VIP_COMMAND_H
#define CFS_VIP_COMMAND_H

#include <uv.h>

struct command;

/* FAILURE says in a few words how it failed; NULL: it has ended with status 0. */
typedef void (*command_done)(void *ctx, const char *failure);

/*
 * Runs TEXT with these VARIABLES ("NAME=VALUE", ended by NULL), a standard PATH and no input or
 * output. DONE is called once, never before return, and then the command is gone. 0 or -errno.
 */
int command_start(uv_loop_t *loop, const char *text, char *const *variables, uint64_t timeout_ms,
		  command_done done, void *ctx, struct command **ret_command);
/* Kills it; DONE is not called. NULL is fine. */
void command_cancel(struct command *c);

#endif
