/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs service: one address for servers on many nodes. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/service/change.h"
#include "cli/service/cvip_file.h"
#include "cli/service/options.h"
#include "cli/service/show.h"
#include "cli/service/state.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum action { LIST, SHOW, ADD, SET, REMOVE, IMPORT, NO_ACTION };
static const char *const action_names[] = { "list", "show", "add", "set", "remove", "import" };

enum { SETTINGS_MAX = 256, ORIGIN_MAX = 256 };

struct args {
	enum action action;
	const char *subject; /* a name, or a file */
	struct setting settings[SETTINGS_MAX];
	size_t nr_settings;
	bool json;
};

/* ---- arguments ---- */

static size_t count_settings(const struct args *a, enum service_option option)
{
	size_t nr = 0;

	for (size_t i = 0; i < a->nr_settings; i++)
		nr += a->settings[i].option == option;
	return nr;
}

static void take_word(struct argp_state *state, const char *word, struct args *a)
{
	if (a->action != NO_ACTION && (a->action == LIST || a->subject))
		usage_error(state, "unexpected argument %s", word);
	if (a->action != NO_ACTION) {
		a->subject = word;
		return;
	}
	for (a->action = LIST; a->action < IMPORT; a->action++)
		if (!strcmp(word, action_names[a->action]))
			return;
}

static void refuse_options(struct argp_state *state, const struct args *a,
			   enum service_option first, enum service_option last, const char *why)
{
	for (enum service_option option = first; option <= last; option++)
		if (count_settings(a, option))
			usage_error(state, "--%s %s", service_option_name(option), why);
}

static void check_arguments(struct argp_state *state, struct args *a)
{
	a->action = a->action == NO_ACTION ? LIST : a->action;
	if (a->action != LIST && !a->subject)
		usage_error(state, "%s needs %s", action_names[a->action],
			    a->action == IMPORT ? "a file, such as /etc/cvip.conf" :
						  "the name of a service");
	if (a->json && a->action > SHOW)
		usage_error(state, "--json is only for list and show");
	if (a->action <= SHOW || a->action == REMOVE)
		refuse_options(state, a, OPTION_ADDRESS, OPTION_CHECK_TIMEOUT,
			       "is only for add, set and import");
	if (a->action == SET)
		refuse_options(state, a, OPTION_ADDRESS, OPTION_UDP,
			       "cannot be changed: remove the service and add it again");
	if (a->action == IMPORT)
		refuse_options(state, a, OPTION_ADDRESS, OPTION_ADDRESS,
			       "is not for import: the file has the addresses");
	if (a->action == SET && !a->nr_settings)
		usage_error(state, "set needs an option to change");
	if (a->action == ADD && count_settings(a, OPTION_ADDRESS) != 1)
		usage_error(state, "add needs one --address");
	if (a->action == ADD && count_settings(a, OPTION_PORT) > 1)
		usage_error(state,
			    "a service has one --port: add another service with the same address");
	if (a->action == ADD && strlen(a->subject) >= CONFIG_NAME_MAX)
		usage_error(state, "the name of a service has at most %u characters",
			    CONFIG_NAME_MAX - 1);
}

static void take_setting(struct argp_state *state, struct setting setting, struct args *a)
{
	struct service_spec trial = service_spec_default();
	char error[SERVICE_ERROR_MAX];

	if (a->nr_settings == SETTINGS_MAX)
		usage_error(state, "give at most %u options", SETTINGS_MAX);
	if (!setting_apply(&setting, NULL, &trial, error))
		usage_error(state, "%s", error);
	a->settings[a->nr_settings++] = setting;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == OPTION_JSON)
		a->json = true;
	else if (key >= OPTION_ADDRESS && key <= OPTION_CHECK_TIMEOUT)
		take_setting(state, (struct setting){ (enum service_option)key, arg }, a);
	else if (key == ARGP_KEY_ARG)
		take_word(state, arg, a);
	else if (key == ARGP_KEY_END)
		check_arguments(state, a);
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

/* --forwarding resets the server port, so it comes first wherever it was typed. */
static bool apply_settings(const struct args *a, const struct config *c, struct service_spec *spec)
{
	char error[SERVICE_ERROR_MAX];

	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < a->nr_settings; i++) {
			if ((a->settings[i].option == OPTION_FORWARDING) != (pass == 0))
				continue;
			if (!setting_apply(&a->settings[i], c, spec, error)) {
				print_error("cfs service: %s\n", error);
				return false;
			}
		}
	}
	return true;
}

/* ---- add and import ---- */

static int add(struct cli_node *n, struct service_reports *reports, const struct args *a)
{
	struct change_request request = { service_spec_default(), a->subject };
	struct service_spec *spec = &request.spec;
	const struct config_vip *vip;

	snprintf(spec->service.name, sizeof(spec->service.name), "%s", a->subject);
	if (!apply_settings(a, n->config, spec))
		return 1;
	/* A further service keeps those settings of its address that no option names. */
	vip = config_vip_between(n->config, &spec->vip.ip, &spec->vip.ip);
	if (vip) {
		spec->vip = *vip;
		apply_settings(a, n->config, spec);
	}
	return services_change(n, reports, &request, 1);
}

struct import {
	struct cvip_file file;
	char origins[CONFIG_VIPS_MAX][ORIGIN_MAX];
	struct change_request requests[CONFIG_SERVICES_MAX];
	size_t nr_requests;
	char bytes[CVIP_FILE_MAX + 1];
};

static bool read_cvips(const char *path, const struct config *c, struct import *im)
{
	FILE *in = fopen(path, "re");
	size_t len = in ? fread(im->bytes, 1, sizeof(im->bytes), in) : 0;
	int error = !in || ferror(in) ? errno : 0;

	if (in)
		fclose(in);
	if (error)
		print_error("cfs service: cannot read %s: %s\n", path, strerror(error));
	else if (len > CVIP_FILE_MAX)
		print_error("cfs service: %s is larger than 1 MiB, so it is no cvip.conf\n", path);
	else if (!cvip_file_parse(im->bytes, len, c, &im->file))
		print_error("cfs service: %s:%lu: %s\n", path, im->file.error_line, im->file.error);
	else
		return true;
	return false;
}

/* PORT is NULL for the address alone. */
static bool add_request(struct import *im, size_t index, const struct args *a,
			const struct config *c, const struct setting *port)
{
	const struct cvip *cvip = &im->file.cvips[index];
	struct service_spec spec = service_spec_default();
	char *name = spec.service.name, error[SERVICE_ERROR_MAX];

	if (im->nr_requests == CONFIG_SERVICES_MAX) {
		print_error("cfs service: %s: a cluster can have at most %u services: give fewer "
			    "ports\n",
			    im->origins[index], CONFIG_SERVICES_MAX);
		return false;
	}
	spec.vip = cvip->vip;
	spec.service.nodes = cvip->servers;
	spec.service.forwarding = im->file.forwarding;
	if (!apply_settings(a, c, &spec) || (port && !setting_apply(port, c, &spec, error)))
		return false;
	snprintf(name, CONFIG_NAME_MAX, port ? "cvip-%.45s-%u" : "cvip-%.45s",
		 IP_TEXT(&spec.vip.ip), spec.service.port);
	for (char *colon; (colon = strchr(name, ':'));)
		*colon = '_';
	im->requests[im->nr_requests++] = (struct change_request){ spec, im->origins[index] };
	return true;
}

static void print_import_notes(const struct import *im, bool has_ports)
{
	for (size_t i = 0; i < im->file.nr_cvips; i++) {
		if (im->file.cvips[i].has_gateway)
			printf("%s: its <gateway> is not needed: CFS sets up the way of the "
			       "answers itself\n",
			       im->origins[i]);
		if (im->file.cvips[i].has_mixed_interfaces)
			printf("%s: its directors name different interfaces, so each node finds "
			       "its own\n",
			       im->origins[i]);
	}
	if (!has_ports)
		puts("The file names no ports. To spread one over the nodes, import it again with "
		     "--port PORT.");
}

static int import(struct cli_node *n, struct service_reports *reports, const struct args *a)
{
	_cleanup_free_ struct import *im = calloc(1, sizeof(*im));
	bool has_ports = count_settings(a, OPTION_PORT), is_good;
	int status;

	if (!im)
		print_error("cfs service: there is no memory to read %s\n", a->subject);
	is_good = im && read_cvips(a->subject, n->config, im);
	for (size_t i = 0; is_good && i < im->file.nr_cvips; i++) {
		format_line(im->origins[i], ORIGIN_MAX, "%.200s:%lu", a->subject,
			    im->file.cvips[i].line);
		is_good = has_ports || add_request(im, i, a, n->config, NULL);
		for (size_t k = 0; is_good && k < a->nr_settings; k++)
			if (a->settings[k].option == OPTION_PORT)
				is_good = add_request(im, i, a, n->config, &a->settings[k]);
	}
	status = is_good ? services_change(n, reports, im->requests, im->nr_requests) : 1;
	if (!status)
		print_import_notes(im, has_ports);
	return status;
}

/* ---- the command ---- */

static int run(struct cli_node *n, struct service_reports *reports, const struct args *a)
{
	const struct config_service *s;
	struct change_request request;

	if (a->action == ADD || a->action == IMPORT)
		return (a->action == ADD ? add : import)(n, reports, a);
	if (a->action == LIST) {
		services_list(n->config, reports, a->json);
		return 0;
	}
	s = config_service_by_name(n->config, a->subject);
	if (!s) {
		print_error("cfs service: there is no service %s: see cfs service list\n",
			    a->subject);
		return 1;
	}
	if (a->action == SHOW) {
		service_show(n->config, reports, s, a->json);
		return 0;
	}
	if (a->action == REMOVE)
		return service_remove(n, s);
	request = (struct change_request){ { *s, *config_vip_by_id(n->config, s->vip) },
					   a->subject };
	return apply_settings(a, n->config, &request.spec) ?
		       services_change(n, reports, &request, 1) :
		       1;
}

int cmd_service(int argc, char **argv)
{
	struct service_reports reports = { 0 };
	struct args a = { NO_ACTION };
	_cleanup_node_ struct cli_node n = { 0 };
	int r;

	cli_parse(
		argc, argv, service_options, parse,
		"Gives servers on many nodes one address. One node, the director, answers for the "
		"address and spreads its connections; another takes over when it fails.\v"
		"Choose an address of the nodes' LAN that no host has. A node takes part while a "
		"program there listens on the port. Without a port, the director takes all "
		"connections "
		"itself. FILE is OpenSSI's cvip.conf.",
		&a);
	if (cli_node_load("service", &n) < 0)
		return 1;
	r = services_ask(&n, &reports);
	if (r)
		cli_explain("service", &n, r);
	else
		r = run(&n, &reports, &a);
	service_reports_release(&reports);
	return r != 0;
}
