/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asking cfs-migrated about a process: for the verbs that move or save one. */
#ifndef CFS_CLI_GOTO_H
#define CFS_CLI_GOTO_H

#include "wire/message.h"

/* 0, or -EINVAL after saying that it is no pid. */
int cli_parse_pid(const char *verb, const char *text, uint32_t *ret_pid);
/* Asks that of the node AT, NULL: this one's, which finds the process. 0 or -errno (-ESRCH: there is none); what went wrong is said.
   FLAGS: enum goto_flags of migrate/deputy/order.h. */
int cli_goto(const char *verb, const char *at, const struct msg_goto_req *req, unsigned flags);

#endif
