/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The processes of cfs-unit. Each has a process group of its own. Failures are printed. */
#ifndef CFS_MIGRATE_DECLARED_RUNNER_PROCESSES_H
#define CFS_MIGRATE_DECLARED_RUNNER_PROCESSES_H

#include <sys/types.h>

#include "migrate/declared/words.h"

/* In place of a wait status: the run is to stop, or the time is up. */
enum { PROCESS_UNFINISHED = -1 };
#define PROCESS_NO_DEADLINE UINT64_MAX

struct processes {
	int signals;
	int notify; /* the socket on which the command says that it is ready; -1: none */
	bool is_ready, must_stop, has_children;
	pid_t command, step; /* 0: none, or it has ended, */
	int command_status, step_status; /* with this wait status */
	uint64_t deadline_ms; /* of monotonic_ms(), for steps; 0: they end when the run must stop */
};

bool processes_init(struct processes *p);
/* Sets NOTIFY_SOCKET. */
bool processes_listen(struct processes *p);
/* Replaces this process. ARGV is a list of words. */
__attribute__((noreturn)) void processes_execute(const struct wire_writer *argv);
/* OUTPUT is for its standard output. Returns the pid. */
pid_t processes_start(const struct wire_writer *argv, int output);
/* Waits for a signal or a message, and takes it. False: DEADLINE_MS has passed. */
bool processes_wait(struct processes *p, uint64_t deadline_ms);
/* Runs a step to its end. Returns its wait status, or PROCESS_UNFINISHED after killing it. */
int processes_run(struct processes *p, const struct wire_writer *argv, int output);
/* The same for WORDS, which end in NULL. RET_OUTPUT, if not NULL, gets the start of the output. */
int processes_ask(struct processes *p, const char *const *words, char *ret_output, size_t size);
#define PROCESS_WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

#endif
