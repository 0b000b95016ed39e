/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/host_list.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct host_list host_list_of(const char *first, const char *others)
{
	struct host_list l = { .nr = 1 };

	snprintf(l.v[0], HOST_SIZE, "%s", first);
	for (const char *p = others; p && *p && l.nr < HOSTS_MAX;) {
		size_t len = strcspn(p, ",");

		if (len < HOST_SIZE)
			memcpy(l.v[l.nr++], p, len);
		p += len + (p[len] == ',');
	}
	return l;
}

size_t host_list_find(const struct host_list *l, const char *host)
{
	size_t i = 0;

	while (i < l->nr && strcmp(l->v[i], host) != 0)
		i++;
	return i;
}

bool host_list_has(const struct host_list *l, const char *host)
{
	return host_list_find(l, host) < l->nr;
}

int host_list_others(const struct host_list *l, char ret_others[OTHER_HOSTS_SIZE])
{
	size_t len = 0;

	*ret_others = '\0';
	for (size_t i = 1; i < l->nr && len < OTHER_HOSTS_SIZE; i++)
		len += (size_t)snprintf(ret_others + len, OTHER_HOSTS_SIZE - len, "%s%s",
					i > 1 ? "," : "", l->v[i]);
	return len < OTHER_HOSTS_SIZE ? 0 : -E2BIG;
}

const char *hosts_format(const char *first, const char *others,
			 char ret_text[HOST_SIZE + OTHER_HOSTS_SIZE])
{
	snprintf(ret_text, HOST_SIZE + OTHER_HOSTS_SIZE, "%s%s%s", first, *others ? "," : "",
		 others);
	return ret_text;
}
