/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The listings of cfs balance. They read /cluster/proc, so every user gets them. */
#ifndef CFS_CLI_PROCESS_BALANCE_SHOW_H
#define CFS_CLI_PROCESS_BALANCE_SHOW_H

#include <stdbool.h>

/* Both return the exit status. */
int balance_show_status(bool json);
int balance_show_decisions(bool json);

#endif
