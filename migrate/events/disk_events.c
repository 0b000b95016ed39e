/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/events/disk_events.h"

#include <sys/statvfs.h>

#include "common/disk/filling.h"
#include "common/log.h"
#include "migrate/events/events.h"

enum { LOOK_MS = 3000 };

static void look(uv_timer_t *timer)
{
	struct service *svc = timer->data;
	struct events *ev = svc->events;
	struct event_draft d;
	struct statvfs st;
	bool is_filling;

	if (statvfs(svc->conf.state_dir, &st) < 0)
		return;
	is_filling = disk_is_filling(&st, ev->is_disk_filling);
	if (is_filling == ev->is_disk_filling)
		return;
	ev->is_disk_filling = is_filling;
	if (is_filling)
		log_warn("disk",
			 "the disk of %s is over %d %% full: enlarge it, or delete files in "
			 "/cluster",
			 svc->conf.state_dir, DISK_FILLING_PERCENT);
	events_begin(svc, &d, is_filling ? EVENT_DISK_FILLING : EVENT_DISK_RECOVERED);
	event_add_number(&d, "size", (uint64_t)st.f_blocks * st.f_frsize);
	event_add_number(&d, "free", (uint64_t)st.f_bavail * st.f_frsize);
	event_add_number(&d, "free_inodes", st.f_favail);
	events_record(svc, &d);
	events_run_hooks(svc, &(struct hook_request){ .event = &d, .job = "" });
}

void disk_events_start(struct service *svc)
{
	uv_timer_t *timer = &svc->events->disk_timer;

	uv_timer_init(svc->loop, timer);
	timer->data = svc;
	uv_timer_start(timer, look, LOOK_MS, LOOK_MS);
}
