/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Output of cfs run that goes to a file with `>`. If the job opens that file itself, it does not
 * need this node. But then it has an offset of its own, which must not let it and other writers
 * overwrite each other.
 */
#ifndef CFS_MIGRATE_CLIENT_RUN_OUTPUT_H
#define CFS_MIGRATE_CLIENT_RUN_OUTPUT_H

#include <stdbool.h>

/* Makes FD append, for all processes that share it, if it is only written and stands at the end. */
void run_output_make_log(int fd);
/* True if no other process can use the offset of FD. */
bool run_output_is_private(int fd);

#endif
