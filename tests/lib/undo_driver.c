/* SPDX-License-Identifier: GPL-2.0-or-later */
/* undo_driver VERB LOG [NUMBER]: calls one function of migrate/pair/undo.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/local/barrier.h"
#include "common/mounts.h"
#include "migrate/pair/undo.h"

enum { IDLE_EPOCHS = 1000 };

static int run_idle_epochs(const struct undo_log *log, uint64_t first, char *reason)
{
	int r = 0;

	for (uint64_t epoch = first; !r && epoch < first + IDLE_EPOCHS; epoch++) {
		r = undo_mark(log, epoch, reason);
		if (!r)
			r = undo_forget(log, epoch, reason);
	}
	return r;
}

static int run(const char *verb, const struct undo_log *log, uint64_t number, char *reason)
{
	if (!strcmp(verb, "begin"))
		return undo_begin(log, (pid_t)number, reason);
	if (!strcmp(verb, "mark")) {
		snprintf(reason, UNDO_REASON_MAX, "the barrier failed");
		return barrier_all(log->cfs_type) < 0 ? -EIO : undo_mark(log, number, reason);
	}
	if (!strcmp(verb, "forget"))
		return undo_forget(log, number, reason);
	if (!strcmp(verb, "idle"))
		return run_idle_epochs(log, number, reason);
	if (!strcmp(verb, "roll-back"))
		return undo_roll_back(log, number, reason);
	if (!strcmp(verb, "end"))
		return undo_end(log, reason);
	if (strcmp(verb, "stop") != 0)
		return -EINVAL;
	undo_stop(log);
	return 0;
}

int main(int argc, char **argv)
{
	char reason[UNDO_REASON_MAX] =
		"usage: undo_driver begin|mark|forget|idle|roll-back|end|stop LOG [NUMBER]";
	struct undo_log log = { MOUNTS_TYPE, argc > 2 ? strtoull(argv[2], NULL, 0) : 0 };

	if (argc > 2 && !run(argv[1], &log, argc > 3 ? strtoull(argv[3], NULL, 0) : 0, reason))
		return 0;
	fprintf(stderr, "%s\n", reason);
	return 1;
}
