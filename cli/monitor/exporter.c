/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One thread. Scrapes that come within a second of an inquiry share its result, so clients cannot
 * load the cluster through this server.
 */
#include "cli/monitor/exporter.h"

#include <microhttpd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"

enum { REUSE_MS = 1000, CONNECTIONS_MAX = 256, CONNECTIONS_PER_HOST = 64, IDLE_S = 30 };

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct exporter {
	bool (*write)(FILE *out);
	struct MHD_Response *metrics; /* counted: a slow client keeps an older one alive */
	uint64_t made_ms;
};

static struct MHD_Response *make_metrics(const struct exporter *e)
{
	struct MHD_Response *response = NULL;
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return NULL;
	e->write(out);
	if (fclose(out) == 0)
		response = MHD_create_response_from_buffer(len, text, MHD_RESPMEM_MUST_COPY);
	free(text);
	if (response)
		MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, METRICS_TYPE);
	return response;
}

static enum MHD_Result send_metrics(struct exporter *e, struct MHD_Connection *conn)
{
	if (!e->metrics || monotonic_ms() - e->made_ms >= REUSE_MS) {
		if (e->metrics)
			MHD_destroy_response(e->metrics);
		e->metrics = make_metrics(e);
		e->made_ms = monotonic_ms();
	}
	return e->metrics ? MHD_queue_response(conn, MHD_HTTP_OK, e->metrics) : MHD_NO;
}

static enum MHD_Result send_refusal(struct MHD_Connection *conn, unsigned status)
{
	char text[] = "This is cfs metrics. Use GET /metrics.\n";
	struct MHD_Response *response = MHD_create_response_from_buffer(strlen(text), text,
									MHD_RESPMEM_MUST_COPY);
	enum MHD_Result result;

	if (!response)
		return MHD_NO;
	MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, "text/plain");
	MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
	result = MHD_queue_response(conn, status, response);
	MHD_destroy_response(response);
	return result;
}

/* Answering at the first call, before any body, makes the library close the connection. */
static enum MHD_Result on_request(void *ctx, struct MHD_Connection *conn, const char *url,
				  const char *method, const char *version, const char *body,
				  size_t *body_len, void **request_ctx)
{
	(void)version;
	(void)body;
	(void)body_len;
	(void)request_ctx;
	if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
		return send_refusal(conn, MHD_HTTP_METHOD_NOT_ALLOWED);
	if (strcmp(url, "/metrics") != 0)
		return send_refusal(conn, MHD_HTTP_NOT_FOUND);
	return send_metrics(ctx, conn);
}

void exporter_run(int listener, bool (*write)(FILE *out))
{
	struct exporter e = { .write = write };
	struct MHD_OptionItem options[] = {
		{ MHD_OPTION_LISTEN_SOCKET, listener, NULL },
		{ MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX, NULL },
		{ MHD_OPTION_PER_IP_CONNECTION_LIMIT, CONNECTIONS_PER_HOST, NULL },
		{ MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S, NULL },
		{ MHD_OPTION_END, 0, NULL },
	};
	struct MHD_Daemon *server;

	signal(SIGPIPE, SIG_IGN);
	server = MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, on_request, &e, MHD_OPTION_ARRAY,
				  options, MHD_OPTION_END);
	if (!server)
		return;
	while (MHD_run_wait(server, -1) == MHD_YES)
		;
	MHD_stop_daemon(server);
	if (e.metrics)
		MHD_destroy_response(e.metrics);
}
