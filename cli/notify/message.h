/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes the messages, as the JSON objects that a webhook gets (cfs-notify(1)). */
#ifndef CFS_CLI_NOTIFY_MESSAGE_H
#define CFS_CLI_NOTIFY_MESSAGE_H

#include "cli/lib/json.h"

/* In bytes. Chat services and ntfy take no more than about 4,000. */
enum { MESSAGE_TITLE_MAX = 240, MESSAGE_TEXT_MAX = 3000 };

/* GROUPS and ALERTS are the arrays of struct alert_news, and are not empty. */
json_t *message_of_problems(const char *cluster, const json_t *groups, uint64_t now_s);
json_t *message_of_ends(const char *cluster, const json_t *alerts, size_t nr_left, uint64_t now_s);
json_t *message_of_test(const char *cluster, uint64_t now_s);
/* A copy of a message of the outbox, as NODE sends it. */
json_t *message_to_send(const json_t *message, const char *node);

#endif
