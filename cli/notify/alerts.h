/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Decides when a problem is reported, and when it is over. An *alert* is a problem that has been
 * reported. docs/design/notifications.md has the rules and the JSON forms. Pure.
 */
#ifndef CFS_CLI_NOTIFY_ALERTS_H
#define CFS_CLI_NOTIFY_ALERTS_H

#include "cli/lib/json.h"

enum { ALERTS_MAX = 128, ALERT_MEMORY_S = 3600 };

/* One look at the cluster. */
struct survey {
	json_t *groups; /* cli/status/problems.h; one with the field "at_once" has no delay */
	json_t *unchecked; /* has the keys "node:NAME", "filesystem:NAME" and "job:NAME" */
	uint64_t now_s; /* since 1970 */
	uint64_t elapsed_ms; /* since the previous survey */
};

/* Arrays of groups, and of alerts. */
struct alert_news {
	json_t *raised, *ended;
};

/*
 * Changes ALERTS, which all nodes share, and TIMERS, which only this process keeps. Both begin as
 * empty objects. If the caller cannot store ALERTS, the next step gives the same news again.
 */
struct alert_news alerts_step(json_t *alerts, json_t *timers, const struct survey *survey,
			      uint32_t after_s);
void alert_news_release(struct alert_news *news);

#endif
