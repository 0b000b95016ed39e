/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the user does to a process. Each action has its own thread, so the screen never waits. */
#ifndef CFS_CLI_TOP_ACTION_H
#define CFS_CLI_TOP_ACTION_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum action_kind { ACTION_MOVE, ACTION_CANCEL, ACTION_SIGNAL, ACTION_DETAILS };
enum { ACTION_RESULT_LEN = 4096 };

struct action {
	struct action *next; /* for the caller */
	enum action_kind kind;
	uint32_t pid;
	char argument[128]; /* the node or the signal */
	atomic_int percent; /* of the memory that a move has sent */
	/* These belong to the thread until the action has ended: */
	bool has_failed;
	char result[ACTION_RESULT_LEN]; /* lines for the user; may be empty */
	pthread_t thread;
};

/* 0 or -errno. */
int action_start(enum action_kind kind, uint32_t pid, const char *argument, struct action **ret_a);
/* Does not wait. Returns true once; the caller then reads the result and calls free(). */
bool action_has_ended(struct action *a);

#endif
