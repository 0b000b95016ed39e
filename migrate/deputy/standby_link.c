/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/standby_link.h"

#include <errno.h>

#include "common/boot.h"

#define TIMEOUT_MS 3000

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_job_standby_rep *rep = msg;
	struct standby_link *l = ctx;

	l->is_asking = false;
	if (status == -ESTALE) {
		l->has_taken_over = true;
	} else if (status == -ENOENT) {
		l->view.is_armed = false;
	} else if (!status) {
		standby_view_answered(&l->view, l->asked_at, boot_time_ms());
		l->view.is_armed = true; /* by the next request, whose answer may be lost */
		l->stamp = rep->stamp;
		l->known_count = l->asked.count;
	} else {
		return;
	}
	l->answered(l->ctx);
}

static void connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct standby_link *l = ctx;

	l->asked_at = boot_time_ms();
	if (!status)
		status = rpc_call(conn, MSG_job_standby, &l->asked, TIMEOUT_MS, answered, l);
	if (status)
		l->is_asking = false;
}

void standby_link_beat(struct standby_link *l, const struct config *c, uint32_t self)
{
	if (l->is_asking)
		return;
	if (standby_view_has_expired(&l->view, boot_time_ms()))
		l->view.is_armed = false;
	l->asked = l->record;
	if (l->view.is_armed) {
		l->asked.stamp = l->stamp;
		l->asked.start.len = l->asked.allowed.len = 0;
	} else if (l->record.has_ended) {
		return;
	} else {
		l->node = restart_next_node(c, l->node ? l->node : self, self);
	}
	l->is_asking = true;
	peers_get(l->peers, config_node_by_id(c, l->node), connected, l);
}

bool standby_link_has_news(const struct standby_link *l)
{
	return l->view.is_armed &&
	       (!l->asked.stamp || l->asked.count != l->record.count ||
		l->asked.limit != l->record.limit || l->asked.has_ended != l->record.has_ended);
}
