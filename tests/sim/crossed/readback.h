/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads files and judges them by the tally:
 *
 * - Whatever was synced and has a good copy on some node is read back.
 * - A block may give EIO if nothing in it was synced and has a good copy.
 * - If no node has good keys for something, it may also be missing or have an earlier state. Nobody
 *   can know which keys a lost log record or an old backup lacks.
 * - No read returns bytes that were never written to that place. The exception is a block without a
 *   good copy in a file that may have unsynced writes; CFS must then warn of that file.
 */
#ifndef CFS_TESTS_SIM_CROSSED_READBACK_H
#define CFS_TESTS_SIM_CROSSED_READBACK_H

#include "tests/sim/crossed/tally.h"

struct readback {
	struct tally *tally;
	struct kernel *k;
	bool is_uncertain[TALLY_FILES_MAX]; /* wrong bytes, of which CFS must have warned */
	bool is_done;
	char loss[128]; /* the first one that the tally explains; empty: none was seen */
	char fault[160]; /* the first one that it does not explain */
	bool may_pass; /* all of those were errors, which a repair may still end */
};

/* Reads everything through the mount of M, which has cached nothing, in a task of its own. */
void readback_start(struct readback *rb, struct tally *t, struct machine *m);
/* Reads the open file while faults strike. It may fail, but wrong bytes fail the run. */
void readback_peek(struct tally *t, struct kernel *k, int fd, const struct tally_file *f);

#endif
