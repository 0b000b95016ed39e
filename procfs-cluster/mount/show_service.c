/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of a service, below cluster/cvip/. */
#include <errno.h>
#include <stdlib.h>

#include "cluster/client/service_text.h"
#include "cluster/lease/service_report.h"
#include "common/cleanup.h"
#include "procfs-cluster/mount/show.h"

enum { LIST_MS = 3000 };

static const struct config *config_of(const struct show *s)
{
	return s->fs->host->config(s->fs->host->ctx);
}

static int put_settings(struct show *s, const struct config_service *service)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return -ENOMEM;
	service_print_settings(out, config_of(s), service);
	return fclose(out) ? -ENOMEM : text_put(&s->out, text, len);
}

static int put_servers(struct show *s, const struct service_reports *reports)
{
	const struct config *c = config_of(s);
	char name[16];

	for (const struct service_report *r = reports->v; r < reports->v + reports->nr; r++)
		if (r->service == s->node.cpid)
			text_printf(&s->out, "%s %s %u %u\n", show_node_name(s->fs, r->node, name),
				    service_report_state(c, r), service_report_weight(c, r),
				    r->connections);
	return s->out.err;
}

static int put_director(struct show *s, const struct service_reports *reports)
{
	const struct config *c = config_of(s);
	const struct config_service *service = config_service_by_id(c, s->node.cpid);
	const struct service_report *director = service ? service_director(c, reports, service) :
							  NULL;
	char name[16];

	return text_printf(&s->out, "%s\n",
			   director ? show_node_name(s->fs, director->node, name) : "none");
}

static void on_reports(void *ctx, int status, const void *msg)
{
	const struct msg_service_list_rep *rep = msg;
	struct service_reports reports = { 0 };
	struct show *s = ctx;

	status = status ?: service_reports_unpack(&rep->reports, &reports);
	if (!status)
		status = (s->node.id == TREE_SERVICE_SERVERS ? put_servers :
							       put_director)(s, &reports);
	service_reports_release(&reports);
	show_end(s, status);
}

void show_service(struct show *s)
{
	static const struct msg_service_list_req request;
	const struct config *c = config_of(s);
	const struct config_service *service = config_service_by_id(c, s->node.cpid);

	if (!service)
		show_end(s, -ENOENT);
	else if (s->node.id == TREE_SERVICE_ADDRESS)
		show_end(s, text_printf(&s->out, "%s\n",
					IP_TEXT(&config_vip_by_id(c, service->vip)->ip)));
	else if (s->node.id == TREE_SERVICE_PORT)
		show_end(s, text_printf(&s->out, "%u\n", service->port));
	else if (s->node.id == TREE_SERVICE_PROTOCOL)
		show_end(s, text_printf(&s->out, "%s\n", service_protocol_name(service)));
	else if (s->node.id == TREE_SERVICE_SETTINGS)
		show_end(s, put_settings(s, service));
	else
		remote_call(s->fs->remote, s->fs->host->node_id, MSG_service_list, &request,
			    LIST_MS, on_reports, s);
}
