/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends one message to one target, through sendmail or libcurl. It blocks for up to 20 seconds, on
 * any thread. */
#ifndef CFS_CLI_NOTIFY_DELIVER_H
#define CFS_CLI_NOTIFY_DELIVER_H

#include "cli/lib/json.h"

enum { DELIVER_ERROR_MAX = 240 };

enum deliver_result { DELIVERED, DELIVER_FAILED, DELIVER_NO_PROGRAM };

/* MESSAGE is NULL for a heartbeat. After a failure, RET_ERROR says why, without any secret. */
enum deliver_result deliver(const json_t *target, const json_t *message,
			    char ret_error[DELIVER_ERROR_MAX]);

#endif
