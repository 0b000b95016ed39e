/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/args.h"

#include <assert.h>
#include <errno.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/grammar/help.h"
#include "cli/grammar/suggest.h"
#include "cli/lib/units.h"
#include "cluster/config/address.h"
#include "cluster/identity/own_address.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { OPT_STATE_DIR = 0x100, OPT_USAGE };

static void (*interceptor)(const struct argp *argp);

struct verb_parser {
	const struct cli_option *options;
	argp_parser_t parse;
	void *input;
	const struct argp *argp;
	const struct grammar_row *row; /* the command, and from its first argument on the subcommand */
	const char *times[HELP_OPTIONS_MAX]; /* the value of each option that takes a TIME */
};

/* Without these, argp would call -5G an invalid option 5. */
#define DIGIT(key) { NULL, key, "REST", OPTION_HIDDEN | OPTION_ARG_OPTIONAL, NULL, 0 }

static error_t parse_common(int key, char *arg, struct argp_state *state)
{
	if (key >= '0' && key <= '9')
		usage_error(state, "-%c%s: a number cannot be negative here", key, arg ? arg : "");
	if (key != OPT_STATE_DIR)
		return ARGP_ERR_UNKNOWN;
	/* All that the command calls looks there. */
	return setenv(STATE_DIR_ENV, arg, 1) < 0 ? errno : 0;
}

static error_t parse_help(int key, char *arg, struct argp_state *state)
{
	const struct verb_parser *p = state->input;

	(void)arg;
	if (key == 'h' || key == '?')
		help_print(p->row, p->argp);
	else if (key == OPT_USAGE)
		help_print_usage(p->row);
	else if (key == 'V')
		puts(CLI_VERSION);
	else
		return ARGP_ERR_UNKNOWN;
	exit(0);
}

/* Returns the name of the subcommand that WORD spells. */
static char *take_subcommand(struct verb_parser *p, const char *word, const struct argp_state *state)
{
	const struct grammar_row *sub = grammar_find_sub(p->row, word);
	const char *why = grammar_why_no_sub(p->row, word);
	char remedy[GRAMMAR_TEXT_MAX];

	if (why) {
		print_error("cfs %s %s: %s\n", p->row->name, word, why);
		exit(EXIT_USAGE);
	}
	if (!sub || sub->has_function) {
		usage_error(state, "unknown subcommand %s: %s", word, suggest(p->row, word, remedy));
		exit(EXIT_USAGE);
	}
	p->row = sub;
	return (char *)sub->name;
}

static error_t parse_verb(int key, char *arg, struct argp_state *state)
{
	struct verb_parser *p = state->input;
	const struct cli_option *o = p->options;
	const int next = state->next;
	error_t r;

	if (key == ARGP_KEY_INIT)
		state->child_inputs[1] = p;
	if (key == ARGP_KEY_ARG && p->row->kind == ROW_COMMAND && grammar_next_sub(p->row))
		arg = take_subcommand(p, arg, state);
	while (o->doc && o->key != key)
		o++;
	if (o->flag)
		*o->flag = true;
	if (o->text && *o->text && !strcmp(o->name, "address"))
		print_error("%s: only the last --address counts: separate several addresses with commas\n", state->name);
	if (o->text)
		*o->text = arg;
	/* argp sets this again before each call. */
	state->input = p->input;
	r = p->parse ? p->parse(key, arg, state) : ARGP_ERR_UNKNOWN;
	if (r == ARGP_ERR_UNKNOWN && key == ARGP_KEY_ARG)
		usage_error(state, "unexpected argument %s", arg);
	/* A parser that takes further words has found the unit there: 30 days. */
	if (o->arg && !strcmp(o->arg, "TIME"))
		p->times[o - p->options] = state->next == next ? arg : NULL;
	return o->flag || o->text ? 0 : r;
}

void cli_tell_seconds(const char *verb, const char *before, const char *text)
{
	char time[UNITS_LEN], longer[UNITS_LEN + 4] = "";
	const struct text t = input_trim(input_of(text));
	uint64_t s;

	if (text[strspn(text, "0123456789.+ \t\r\n")] || units_parse_time(text, &s) < 0)
		return;
	if (s >= 60)
		snprintf(longer, sizeof(longer), " (%s)", units_time(s, time));
	print_error("cfs %s: %s%.*s has no unit, so it means %" PRIu64 " second%s%s; for minutes, hours or days, add m, h or d\n", verb, before,
		    (int)text_len(t), t.p, s, s == 1 ? "" : "s", longer);
}

static void tell_times(const struct verb_parser *p, const char *verb)
{
	char option[64];

	for (const struct cli_option *o = p->options; o->doc; o++) {
		if (!p->times[o - p->options])
			continue;
		snprintf(option, sizeof(option), "--%s%c", o->name, o->flags & OPTION_ARG_OPTIONAL ? '=' : ' ');
		cli_tell_seconds(verb, option, p->times[o - p->options]);
	}
}

void cli_parse_intercept(void (*function)(const struct argp *argp))
{
	interceptor = function;
}

void cli_parse(int argc, char **argv, const struct cli_option *options, argp_parser_t parse, const char *doc, void *input)
{
	static const struct argp_option common_options[] = {
		{ "state-dir", OPT_STATE_DIR, "DIR", 0, "Where the node keeps its state [CFS_STATE_DIR, " STATE_DIR_DEFAULT "]", 0 },
		DIGIT('0'), DIGIT('1'), DIGIT('2'), DIGIT('3'), DIGIT('4'),
		DIGIT('5'), DIGIT('6'), DIGIT('7'), DIGIT('8'), DIGIT('9'),
		{ 0 },
	};
	static const struct argp_option help_options[] = {
		{ "help", 'h', NULL, 0, "Print this help", -1 },
		{ NULL, '?', NULL, OPTION_ALIAS, NULL, 0 },
		{ "usage", OPT_USAGE, NULL, 0, "Print only the synopsis", 0 },
		{ "version", 'V', NULL, 0, "Print the version", 0 },
		{ 0 },
	};
	static const struct argp help = { .options = help_options, .parser = parse_help };
	static const struct argp common = { .options = common_options, .parser = parse_common };
	const struct argp_child children[] = { { &common, 0, NULL, 0 }, { &help, 0, NULL, 0 }, { 0 } };
	struct argp_option rows[HELP_OPTIONS_MAX + 1] = { 0 }, *row = rows;
	const struct argp argp = { rows, parse_verb, NULL, doc, children, NULL, NULL };
	struct verb_parser parser = { options ?: &(struct cli_option){ 0 }, parse, input, &argp, grammar_find(argv[0]) };
	const char *verb = argv[0];
	char name[64];

	for (const struct cli_option *o = parser.options; o->doc; o++) {
		assert(row < rows + HELP_OPTIONS_MAX);
		*row++ = (struct argp_option){ o->name, o->key, o->arg, o->flags, o->doc, o->group };
	}
	assert(parser.row);
	if (interceptor) {
		interceptor(&argp);
		exit(0);
	}
	snprintf(name, sizeof(name), "cfs %s", verb);
	argv[0] = name;
	argp_err_exit_status = EXIT_USAGE;
	/* In order: a command to run has options of its own. */
	if (argp_parse(&argp, argc, argv, ARGP_IN_ORDER | ARGP_NO_HELP, NULL, &parser) != 0)
		exit(EXIT_USAGE);
	tell_times(&parser, verb);
}

void usage_error(const struct argp_state *state, const char *fmt, ...)
{
	char line[ESCAPE_SIZE(PATH_MAX)];
	va_list ap;

	va_start(ap, fmt);
	vformat_line(line, sizeof(line), fmt, ap);
	va_end(ap);
	argp_error(state, "%s", line);
}

static int first_of(const struct ifaddrs *list, int family, char ret_host[CONFIG_ADDRESS_MAX])
{
	socklen_t len = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);

	for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
		if (!i->ifa_addr || i->ifa_addr->sa_family != family || i->ifa_flags & IFF_LOOPBACK ||
		    !(i->ifa_flags & IFF_UP))
			continue;
		/* Link-local ones are of use on one link only. */
		if (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&((struct sockaddr_in6 *)i->ifa_addr)->sin6_addr))
			continue;
		return cli_numeric_host(i->ifa_addr, len, ret_host);
	}
	return -EADDRNOTAVAIL;
}

/* The first address of this machine that others can reach. -EADDRNOTAVAIL. */
static int cli_own_address(char ret_host[CONFIG_ADDRESS_MAX])
{
	struct ifaddrs *list;
	int r;

	if (getifaddrs(&list) < 0)
		return -errno;
	r = first_of(list, AF_INET, ret_host);
	if (r < 0)
		r = first_of(list, AF_INET6, ret_host);
	freeifaddrs(list);
	return r;
}

static int own_name(char ret_name[CONFIG_NAME_MAX])
{
	if (gethostname(ret_name, CONFIG_NAME_MAX) < 0)
		return -ENAMETOOLONG;
	ret_name[CONFIG_NAME_MAX - 1] = 0;
	ret_name[strcspn(ret_name, ".")] = 0;
	return 0;
}

int cli_identity(const char *verb, const char *name, const char *address, struct node_identity *ret_id)
{
	struct node_address a = { .port = CLUSTER_PORT_DEFAULT };
	struct node_identity id = { 0 };
	int r;

	if (name && strlen(name) >= sizeof(id.name))
		r = -ENAMETOOLONG;
	else
		r = name ? (strcpy(id.name, name), 0) : own_name(id.name);
	if (!r && !config_node_name_is_good(id.name))
		r = -EINVAL;
	if (r < 0) {
		print_error("cfs %s: %s cannot be the name of a node: choose a --name in UTF-8 that is not "
			    "a number, home or none, and has no spaces, commas or slashes\n",
			verb, name ? name : id.name[0] ? id.name : "the host's name");
		return r;
	}
	r = address ? cli_resolve_addresses(verb, "--address", address, &a) : cli_own_address(a.host);
	if (r < 0 && !address)
		print_error("cfs %s: this machine has no address that other nodes can reach: specify --address\n", verb);
	if (r < 0)
		return r;
	own_address_set(&id, &a);
	*ret_id = id;
	return 0;
}

/*
 * A socket can be bound to a subnet's broadcast address, and only the routes tell that it is one.
 * Connecting a datagram socket looks the route up and sends nothing.
 */
static bool is_broadcast(const char *host)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST };
	struct addrinfo *ai;
	_cleanup_close_ int fd = -1;
	bool is;

	if (getaddrinfo(host, "1", &hints, &ai))
		return false;
	fd = socket(ai->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	is = fd >= 0 && connect(fd, ai->ai_addr, ai->ai_addrlen) < 0 && errno == EACCES &&
	     setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &(int){ 1 }, sizeof(int)) == 0 &&
	     connect(fd, ai->ai_addr, ai->ai_addrlen) == 0;
	freeaddrinfo(ai);
	return is;
}

int cli_address_check_reachable(const char *verb, const struct node_identity *id, bool in_local_cluster)
{
	const struct host_list hosts = host_list_of(id->host, id->other_hosts);

	for (size_t i = 0; i < hosts.nr; i++) {
		const char *fault = address_fault(hosts.v[i], id->port, in_local_cluster);

		if (!fault && is_broadcast(hosts.v[i]))
			fault = "it is the broadcast address of a subnet";
		if (fault) {
			print_error("cfs %s: other nodes could never connect to %s port %u: %s; choose another --address\n",
				verb, hosts.v[i], id->port, fault);
			return -EADDRNOTAVAIL;
		}
	}
	return 0;
}

int cli_listen(const char *host, uint16_t port)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST };
	struct addrinfo *ai;
	int fd, r;

	if (getaddrinfo(host, NULL, &hints, &ai))
		return -EINVAL;
	*(ai->ai_family == AF_INET ? &((struct sockaddr_in *)ai->ai_addr)->sin_port :
				     &((struct sockaddr_in6 *)ai->ai_addr)->sin6_port) = htons(port);
	r = fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	/* So that only a listener is in the way, not what is left of connections. */
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) < 0 ||
	    bind(fd, ai->ai_addr, ai->ai_addrlen) < 0 || listen(fd, SOMAXCONN) < 0)
		r = -errno;
	if (r < 0 && fd >= 0)
		close(fd);
	freeaddrinfo(ai);
	return r;
}

int cli_host_check(const char *verb, const char *host, uint16_t base_port)
{
	for (unsigned port = base_port; port < base_port + (unsigned)NODE_PORTS; port++) {
		int r = cli_listen(host, (uint16_t)port);

		if (r >= 0)
			close(r);
		if (r == -EADDRNOTAVAIL)
			print_error("cfs %s: %s is not an address of this machine: choose another --address\n", verb, host);
		if (r == -EADDRINUSE)
			print_error("cfs %s: another program listens at %s port %u already: if a "
				    "cfsd is still running on this machine, stop it first\n",
				verb, host, port);
		if (r == -EADDRNOTAVAIL || r == -EADDRINUSE)
			return r;
	}
	return 0;
}

int cli_address_check(const char *verb, const struct node_identity *id)
{
	const struct host_list hosts = host_list_of(id->host, id->other_hosts);
	int r = 0;

	for (size_t i = 0; i < hosts.nr && !r; i++)
		r = cli_host_check(verb, hosts.v[i], id->port);
	return r;
}
