/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_groups.h"

#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/proc.h"
#include "common/text_file.h"

static void add(struct inet_groups *groups, unsigned link, int family, const void *address)
{
	if (groups->nr < INET_GROUPS_MAX)
		groups->v[groups->nr++] = (struct inet_group){ inet_end_make(family, address, 0),
							       link };
}

/* igmp has a line for each interface, and below it an indented one for each group. */
static void read_file(struct inet_groups *groups, pid_t pid, const char *name)
{
	unsigned link = 0;
	uint8_t v6[16];
	uint32_t v4;
	char *rest;

	TEXT_FILE_FOREACH(PROC_PATH("%d/net/%s", pid, name), '\n', f) {
		if (f.line[0] == '\t') {
			v4 = (uint32_t)strtoul(f.line, NULL, 16);
			add(groups, link, AF_INET, &v4);
			continue;
		}
		link = (unsigned)strtoul(f.line, &rest, 10);
		rest += strspn(rest, " ");
		rest += strcspn(rest, " ");
		rest += strspn(rest, " ");
		if (strspn(rest, "0123456789abcdef") != 2 * sizeof(v6))
			continue;
		for (size_t i = 0; i < sizeof(v6); i++)
			v6[i] = (uint8_t)strtoul((char[]){ rest[2 * i], rest[2 * i + 1], 0 }, NULL,
						 16);
		add(groups, link, AF_INET6, v6);
	}
}

void inet_groups_read(struct inet_groups *groups, pid_t pid)
{
	groups->nr = 0;
	read_file(groups, pid, "igmp");
	read_file(groups, pid, "igmp6");
}

/* All hosts, all routers, and the solicited-node groups of IPv6. */
bool inet_group_is_automatic(const struct inet_end *group)
{
	static const uint8_t zeros[13];
	const uint8_t *b = inet_end_bytes(group);

	if (inet_end_family(group) == AF_INET)
		return get_be32(b) == INADDR_ALLHOSTS_GROUP;
	return (!memcmp(b + 2, zeros, 13) && b[15] <= 2) ||
	       (!memcmp(b + 2, zeros, 9) && b[11] == 1 && b[12] == 0xff);
}
