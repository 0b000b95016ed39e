/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs metrics: prints the metrics, or serves them over HTTP. */
#include <errno.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/published.h"
#include "cli/monitor/exporter.h"
#include "cli/monitor/metrics.h"
#include "cli/monitor/quota_metrics.h"
#include "common/cleanup.h"
#include "common/escape.h"

#define DEFAULT_HOST "127.0.0.1"
#define DEFAULT_PORT "9748"

struct options {
	bool listens;
	const char *address; /* as typed; NULL: the default */
	char host[CONFIG_ADDRESS_MAX];
	uint16_t port;
};

/* Adds the host or the port that TEXT lacks. To be free()d; NULL: no memory. */
static char *complete_address(const char *text)
{
	const char *colon = strchr(text, ':'), *port = text + (*text == ':');
	char *full;
	int len;

	if (*port && !port[strspn(port, "0123456789")])
		len = asprintf(&full, DEFAULT_HOST ":%s", port);
	else if (*text == '[' ? !strstr(text, "]:") : !colon)
		len = asprintf(&full, "%s:" DEFAULT_PORT, text);
	else if (*text != '[' && strchr(colon + 1, ':'))
		len = asprintf(&full, "[%s]:" DEFAULT_PORT, text);
	else
		return strdup(text);
	return len < 0 ? NULL : full;
}

static void resolve(struct options *o, const struct argp_state *state)
{
	const char *text = o->address ? o->address : DEFAULT_PORT;
	_cleanup_free_ char *full = complete_address(text);
	int r = full && *text != '-' ? cli_resolve_address(full, o->host, &o->port) : -EINVAL;

	if (r == -ENOENT)
		usage_error(state, "--listen %s: the host name cannot be resolved", text);
	else if (r < 0)
		usage_error(state, "--listen %s: give PORT (1 to 65535), HOST or HOST:PORT", text);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct options *o = state->input;

	switch (key) {
	case 'l':
		o->listens = true;
		o->address = arg;
		return 0;
	case ARGP_KEY_ARG:
		/* argp takes an optional argument only after "=". */
		if (!o->listens || o->address)
			usage_error(state, "unexpected argument %s", arg);
		o->address = arg;
		return 0;
	case ARGP_KEY_END:
		if (o->listens)
			resolve(o, state);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static bool write_own(FILE *out)
{
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_status_ struct status *s = NULL;

	if (cli_node_load("metrics", &n) < 0)
		return false;
	s = status_ask("metrics", &n, STATUS_SUMMARY);
	if (!s)
		return false;
	status_ask_usages(s, &n);
	status_ask_transports(s, &n);
	status_ask_latencies(s, &n);
	metrics_write(out, s);
	quota_metrics_write(out, s);
	return true;
}

static bool write_published(FILE *out)
{
	json_auto_t *report = published_fetch("metrics");

	if (!report)
		return false;
	fputs(field_text(report, PUBLISHED_METRICS), out);
	return true;
}

/* False: it wrote only "cfs_up 0", and said why on stderr. */
static bool write_metrics(FILE *out)
{
	if (published_is_needed() ? write_published(out) : write_own(out))
		return true;
	metrics_write(out, NULL);
	return false;
}

static int serve(const struct options *o)
{
	int listener = cli_listen(o->host, o->port);
	char address[CONFIG_ADDRESS_MAX + 16];

	snprintf(address, sizeof(address), strchr(o->host, ':') ? "[%s]:%u" : "%s:%u", o->host,
		 o->port);
	if (listener < 0) {
		print_error("cfs metrics: cannot listen on %s (%s): give --listen a free port and "
			    "an address of this machine\n",
			    address, strerror(-listener));
		return 1;
	}
	print_error("cfs metrics: serving http://%s/metrics\n", address);
	if (geteuid())
		print_error(
			"cfs metrics: warning: quotas are left out: run it as root to get them\n");
	exporter_run(listener, write_metrics);
	print_error("cfs metrics: the HTTP server on %s failed\n", address);
	return 1;
}

int cmd_metrics(int argc, char **argv)
{
	static const struct cli_option options[] = {
		{ "listen", 'l', "ADDRESS", OPTION_ARG_OPTIONAL,
		  "Serve /metrics over HTTP at PORT, HOST or HOST:PORT (default " DEFAULT_HOST
		  ":" DEFAULT_PORT ")",
		  0 },
		{ 0 },
	};
	struct options o = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Prints the state of the cluster in the text format of Prometheus. Every user "
		  "may run it.",
		  &o);
	return o.listens ? serve(&o) : !write_metrics(stdout);
}
