/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The numeric addresses of one node, in order of preference. They are stored and sent as two texts:
 * the first address, and the others separated by commas. Pure.
 */
#ifndef CFS_COMMON_NET_HOST_LIST_H
#define CFS_COMMON_NET_HOST_LIST_H

#include <stdbool.h>
#include <stddef.h>

enum {
	HOSTS_MAX = 3,
	HOST_SIZE = 64,
	OTHER_HOSTS_SIZE = 96, /* two IPv6 addresses */
};

struct host_list {
	size_t nr;
	char v[HOSTS_MAX][HOST_SIZE];
};

/* OTHERS may be NULL. Addresses that do not fit are left out. */
struct host_list host_list_of(const char *first, const char *others);
/* The index of HOST, or L->nr. */
size_t host_list_find(const struct host_list *l, const char *host);
bool host_list_has(const struct host_list *l, const char *host);
/* Writes all addresses but the first. 0 or -E2BIG. */
int host_list_others(const struct host_list *l, char ret_others[OTHER_HOSTS_SIZE]);

/* All addresses with commas, for messages. X has the fields `host` and `other_hosts`. */
const char *hosts_format(const char *first, const char *others,
			 char ret_text[HOST_SIZE + OTHER_HOSTS_SIZE]);
#define HOSTS_TEXT(x) \
	hosts_format((x)->host, (x)->other_hosts, (char[HOST_SIZE + OTHER_HOSTS_SIZE]){ 0 })

#endif
