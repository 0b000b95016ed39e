/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Puts a message into the form that a target of each kind expects. Pure. */
#ifndef CFS_CLI_NOTIFY_FORMS_H
#define CFS_CLI_NOTIFY_FORMS_H

#include "cli/lib/json.h"

/* The headers and the body for sendmail -t, as a JSON string. */
json_t *form_mail(const json_t *target, const json_t *message);
/*
 * An object with "url", the array "headers", and "body" unless the request is a GET. MESSAGE is
 * NULL for a heartbeat.
 */
json_t *form_request(const json_t *target, const json_t *message);

#endif
