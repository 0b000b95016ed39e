/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs migrate does while it waits for a move: the progress bar, ^C, and a dry run's lines. */
#ifndef CFS_CLI_MOVE_WAIT_H
#define CFS_CLI_MOVE_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/encoding/json.h"

struct move_wait {
	const char *title; /* of the bar; NULL: there is none */
	json_t *line; /* if set, it is printed with the progress added, in place of the bar */
	json_t *depends; /* an array, to which objects with kind, node and detail are added */
	uint64_t deadline_ms; /* monotonic_ms() at which the move is cancelled; 0: never */
};

/* Gives the next SIGINT to HANDLER, unless the program was started with that signal ignored. */
void interrupt_catch_once(void (*handler)(int));
/* From here on ^C cancels the move that is waited for, and a second ^C ends the program. */
void move_wait_catch_interrupt(void);
bool move_wait_was_interrupted(void);
/* Ends the program by SIGINT, so that a calling shell stops too. */
void move_wait_exit_interrupted(void) __attribute__((noreturn));
/* Prints W->line with FIELDS, which it takes, as a line of JSON. */
void move_wait_print_line(const struct move_wait *w, json_t *fields);
/* For order_conf.wait; CTX is a struct move_wait. */
void move_wait(void *ctx, int sock);

#endif
