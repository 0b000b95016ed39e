/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An administrator's calls, for a script that runs on the simulator's own stack. The world runs on
 * until the call has ended.
 */
#ifndef CFS_TESTS_SIM_OS_CONSOLE_H
#define CFS_TESTS_SIM_OS_CONSOLE_H

#include "tests/sim/os/run.h"

/* Calls the file service of NODE. Returns the status; if that is 0, TAKE has got the reply. */
int console_call(struct run *r, uint32_t node, enum msg_type type, const void *req,
		 void (*take)(void *ctx, const void *rep), void *ctx);
/* Begins a call and ignores its result. The console must not be busy, and REQ must stay. */
void console_begin(struct run *r, uint32_t node, enum msg_type type, const void *req);
bool console_is_busy(void);
/* Gives the order to one node after the other, until one has answered it. */
int console_order(struct run *r, enum config_cmd type, const void *cmd);

#endif
