/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/pairs.h"

#include "common/bytes.h"
#include "common/log.h"
#include "migrate/dump/images.h"

void pairs_report(struct service *svc, const struct job_event *e, const char *reason)
{
	struct event_draft d;

	if (e->kind == EVENT_PAIR_PROTECTED && reason)
		log_warn("pair", "pid %u has a standby on %s; %s", e->cpid,
			 service_node_name(svc, e->to), reason);
	else if (e->kind == EVENT_PAIR_PROTECTED)
		log_info("pair", "pid %u has a standby on %s", e->cpid,
			 service_node_name(svc, e->to));
	else if (e->kind == EVENT_PAIR_UNPROTECTED)
		log_warn("pair", "pid %u is unprotected: %s", e->cpid, reason);
	else if (e->kind == EVENT_PAIR_TAKEOVER)
		log_info("pair", "pid %u was taken over from %s", e->cpid,
			 service_node_name(svc, e->from));
	else
		log_error("pair", "pid %u is lost, because its takeover has failed: %s", e->cpid,
			  reason);
	job_event_begin(svc, e, &d);
	if (reason)
		event_add(&d, e->kind == EVENT_PAIR_PROTECTED ? "warning" : "reason", reason);
	events_record(svc, &d);
	events_run_hooks(svc, &(struct hook_request){
				      .event = &d, .job = e->job, .uid = e->identity->uid });
}

int pairs_write_image(const char *images, uint32_t epoch_ms, uint32_t primary)
{
	uint8_t bytes[8];

	put_le32(bytes, epoch_ms);
	put_le32(bytes + 4, primary);
	return images_write(images, PAIR_IMAGE, 0, bytes, sizeof(bytes));
}
