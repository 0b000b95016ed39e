/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/resolve.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

static int split_port(const char *text, uint16_t *ret_port)
{
	uint64_t port;

	if (text[0] < '0' || input_number(input_of(text), 1, UINT16_MAX, &port) < 0)
		return -EINVAL;
	*ret_port = (uint16_t)port;
	return 0;
}

/* The resolver reads 192.168.001.010 as 192.168.1.8. */
static bool has_octal_part(const char *host)
{
	if (host[strspn(host, "0123456789.")])
		return false;
	for (const char *part = host; *part; part += strspn(part, ".")) {
		const size_t len = strcspn(part, ".");

		if (*part == '0' && len - strspn(part, "0") > 1)
			return true;
		part += len;
	}
	return false;
}

int cli_split_address(const char *text, char *ret_host, size_t size, uint16_t *ret_port)
{
	const char *host = text, *end, *colon;

	if (text[0] == '[') {
		host = text + 1;
		end = strchr(host, ']');
		if (!end || (end[1] && end[1] != ':'))
			return -EINVAL;
		colon = end[1] ? end + 1 : NULL;
	} else {
		colon = strchr(text, ':');
		if (colon && strchr(colon + 1, ':'))
			colon = NULL; /* an IPv6 address without a port */
		end = colon ? colon : text + strlen(text);
	}
	if (end == host || (size_t)(end - host) >= size)
		return -EINVAL;
	*ret_port = CLUSTER_PORT_DEFAULT;
	if (colon && split_port(colon + 1, ret_port) < 0)
		return -EINVAL;
	memcpy(ret_host, host, (size_t)(end - host));
	ret_host[end - host] = 0;
	return has_octal_part(ret_host) ? -EINVAL : 0;
}

int cli_numeric_host(const struct sockaddr *sa, socklen_t len, char ret_host[CONFIG_ADDRESS_MAX])
{
	return getnameinfo(sa, len, ret_host, CONFIG_ADDRESS_MAX, NULL, 0, NI_NUMERICHOST) ?
		       -EADDRNOTAVAIL :
		       0;
}

int cli_resolve_address(const char *text, char ret_host[CONFIG_ADDRESS_MAX], uint16_t *ret_port)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *ai;
	char name[256];
	int r = cli_split_address(text, name, sizeof(name), ret_port);

	if (r < 0)
		return r;
	if (getaddrinfo(name, NULL, &hints, &ai))
		return -ENOENT;
	r = cli_numeric_host(ai->ai_addr, ai->ai_addrlen, ret_host);
	freeaddrinfo(ai);
	return r;
}

static const char unresolved[] = "the name cannot be resolved";

static bool has_port(const char *text)
{
	const char *colon = strrchr(text, ':');

	return colon && (*text == '[' ? colon[-1] == ']' : colon == strchr(text, ':'));
}

/* Returns why TEXT cannot be added, or NULL. PORT is 0 until an address has one. */
static const char *add_address(const char *text, struct host_list *hosts, uint16_t *port)
{
	char host[HOST_SIZE];
	uint16_t given;
	int r = cli_resolve_address(text, host, &given);

	if (r == -ENOENT)
		return unresolved;
	if (r < 0)
		return "it must be HOST or HOST:PORT, without leading zeros";
	if (hosts->nr == HOSTS_MAX)
		return "a node can have at most 3 addresses";
	if (host_list_has(hosts, host))
		return "it has the same address twice";
	if (has_port(text) && *port && *port != given)
		return "a node has the same port at all its addresses";
	if (has_port(text))
		*port = given;
	memcpy(hosts->v[hosts->nr++], host, sizeof(host));
	return NULL;
}

int cli_resolve_addresses(const char *verb, const char *option, const char *text,
			  struct node_address *a)
{
	_cleanup_free_ char *copy = strdup(text);
	const char *fault = copy ? NULL : strerror(ENOMEM);
	struct host_list hosts = { 0 };
	uint16_t port = 0;

	for (char *rest = copy; rest && !fault;) {
		char *item = strsep(&rest, ",");
		const struct text t = input_trim(input_of(item));

		item[t.end - item] = '\0';
		fault = add_address(t.p, &hosts, &port);
	}
	if (!fault && host_list_others(&hosts, a->other_hosts) < 0)
		fault = "it is too long";
	if (fault) {
		print_error("cfs %s: %s is not an address (%s): %s\n", verb, text, option, fault);
		return fault == unresolved ? -ENOENT : -EINVAL;
	}
	memcpy(a->host, hosts.v[0], sizeof(a->host));
	a->port = port ?: a->port;
	return 0;
}
