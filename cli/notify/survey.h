/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turns a status into a survey: its problems, and what is worth a message in a healthy cluster. */
#ifndef CFS_CLI_NOTIFY_SURVEY_H
#define CFS_CLI_NOTIFY_SURVEY_H

#include "cli/notify/alerts.h"
#include "cli/status/status.h"

/* S has a quorum, and its usages. Sets `groups` and `unchecked`. Pure. */
void survey_cluster(const struct status *s, struct survey *ret_survey);
void survey_release(struct survey *survey);

#endif
