/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/service_report.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { REPORT_LEN_MIN = 24 }; /* bytes on the wire */

void service_report_put(struct wire_writer *w, const struct service_report *report)
{
	wire_put_u32(w, &report->node);
	wire_put_u32(w, &report->service);
	wire_put_u32(w, &report->revision);
	wire_put_u8(w, &report->state);
	wire_put_u8(w, &report->flags);
	wire_put_u8(w, &report->idle_tenths);
	wire_put_u16(w, &report->missing_schedulers);
	wire_put_u32(w, &report->connections);
	wire_put_blob(w, &(struct wire_blob){ report->mac, sizeof(report->mac) });
	config_ip_put(w, &report->ip);
	wire_put_name(w, &(const char *){ report->problem });
}

static int report_get(struct wire_reader *r, struct service_report *report)
{
	struct wire_blob mac;
	const char *problem;

	if (wire_get_u32(r, &report->node) || wire_get_u32(r, &report->service) ||
	    wire_get_u32(r, &report->revision) || wire_get_u8(r, &report->state) ||
	    wire_get_u8(r, &report->flags) || wire_get_u8(r, &report->idle_tenths) ||
	    wire_get_u16(r, &report->missing_schedulers) || wire_get_u32(r, &report->connections) ||
	    wire_get_blob(r, &mac) || mac.len != sizeof(report->mac) ||
	    config_ip_get(r, &report->ip) || wire_get_name(r, &problem))
		return -EBADMSG;
	memcpy(report->mac, mac.p, mac.len);
	/* ASCII, so that cutting it leaves valid text for JSON. */
	escape(problem, strlen(problem), ESCAPE_NON_ASCII, report->problem,
	       sizeof(report->problem));
	return 0;
}

int service_reports_unpack(const struct wire_blob *bytes, struct service_reports *reports)
{
	struct wire_reader r = { bytes->p, (const uint8_t *)bytes->p + bytes->len };
	_cleanup_free_ struct service_report *v = calloc(bytes->len / REPORT_LEN_MIN + 1,
							 sizeof(*v));
	size_t nr = 0;

	if (!v)
		return -ENOMEM;
	while (r.p != r.end)
		if (report_get(&r, &v[nr++]))
			return -EBADMSG;
	free(reports->v);
	*reports = (struct service_reports){ TAKE_PTR(v), nr };
	return 0;
}

void service_reports_release(struct service_reports *reports)
{
	free(reports->v);
	*reports = (struct service_reports){ 0 };
}

const struct service_report *service_report_find(const struct service_reports *reports,
						 uint32_t service, uint32_t node)
{
	for (size_t i = 0; i < reports->nr; i++)
		if (reports->v[i].service == service && reports->v[i].node == node)
			return &reports->v[i];
	return NULL;
}

uint32_t service_report_weight(const struct config *c, const struct service_report *report)
{
	const struct config_service *s = config_service_by_id(c, report->service);
	const struct config_node *n = config_node_by_id(c, report->node);

	if (!s || !n || n->use == NODE_DRAINED || report->state != SERVER_READY ||
	    !config_service_has_node(s, n->id))
		return 0;
	return config_service_weight(s, n->id) * (s->by_load ? report->idle_tenths : 1);
}

const char *service_report_state(const struct config *c, const struct service_report *report)
{
	switch ((enum server_state)report->state) {
	case SERVER_SILENT:
		return "silent";
	case SERVER_DOWN:
		return "down";
	case SERVER_READY:
		return service_report_weight(c, report) ? "ready" : "draining";
	case SERVER_NOT_LISTENING:
		return "not-listening";
	case SERVER_CHECK_FAILS:
		return "check-fails";
	case SERVER_STARTING:
		return "starting";
	case SERVER_UNABLE:
		return "unable";
	case SERVER_ONLY_DIRECTS:
		return "only-directs";
	}
	return "unknown";
}

const struct service_report *service_director(const struct config *c,
					      const struct service_reports *reports,
					      const struct config_service *s)
{
	const struct service_report *report =
		service_report_find(reports, s->id, config_vip_by_id(c, s->vip)->director);

	return report && report->flags & REPORT_DIRECTS && config_node_by_id(c, report->node) ?
		       report :
		       NULL;
}
