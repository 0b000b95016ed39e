/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends one message to one target, through sendmail or libcurl. It blocks for up to 20 seconds. */
#ifndef CFS_CLI_NOTIFY_DELIVER_H
#define CFS_CLI_NOTIFY_DELIVER_H

#include "cli/lib/json.h"

enum { DELIVER_ERROR_MAX = 240 };

/* MESSAGE is NULL for a heartbeat. After false, RET_ERROR says why, without any secret. */
bool deliver(const json_t *target, const json_t *message, char ret_error[DELIVER_ERROR_MAX]);

#endif
