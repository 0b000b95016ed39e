/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Hosts in a table by address, and in lists by how many they have: a change moves a host to the list next to its own. */
#include "wire/rpc/newcomers.h"

#define HASH_NONFATAL_OOM 1
#define uthash_nonfatal_oom(elt) ((elt)->nr = UINT32_MAX)
#include <uthash.h>

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

struct host_key {
	uint8_t bytes[8];
};

struct newcomer_host {
	struct host_key key;
	unsigned nr;
	struct newcomer *newcomers;
	struct newcomer_host *prev, *next; /* that have as many */
	UT_hash_handle hh;
};

/* IPv4: the address. IPv6: its first 64 bits, for whoever has one address there has all of them. */
static struct host_key key_of(const char *address)
{
	const char *colon = strrchr(address, ':');
	size_t len = colon ? (size_t)(colon - address) : strlen(address);
	struct host_key key = { { 0 } };
	uint8_t in6[16];
	char host[64];

	if (len >= sizeof(host))
		return key;
	memcpy(host, address, len);
	host[len] = 0;
	if (len && host[0] == '[') {
		host[len - 1] = 0;
		if (inet_pton(AF_INET6, host + 1, in6) == 1)
			memcpy(key.bytes, in6, sizeof(key.bytes));
	} else {
		inet_pton(AF_INET, host, key.bytes);
	}
	return key;
}

static struct newcomer_host *host_get(struct newcomers *crowd, const char *address)
{
	struct host_key key = key_of(address);
	struct newcomer_host *h;

	HASH_FIND(hh, crowd->hosts, &key, sizeof(key), h);
	if (h)
		return h;
	h = calloc(1, sizeof(*h));
	if (!h)
		return NULL;
	h->key = key;
	HASH_ADD(hh, crowd->hosts, key, sizeof(h->key), h);
	if (h->nr) {
		free(h);
		return NULL;
	}
	DL_APPEND(crowd->by_nr[0], h);
	return h;
}

static void host_has(struct newcomers *crowd, struct newcomer_host *h, unsigned nr)
{
	DL_DELETE(crowd->by_nr[h->nr], h);
	h->nr = nr;
	DL_APPEND(crowd->by_nr[nr], h);
}

int newcomers_add(struct newcomers *crowd, struct newcomer *n, const char *address)
{
	struct newcomer_host *h;

	assert(crowd->most < NEWCOMERS_MAX && !n->host);
	h = host_get(crowd, address);
	if (!h)
		return -ENOMEM;
	n->host = h;
	DL_APPEND(h->newcomers, n);
	host_has(crowd, h, h->nr + 1);
	if (h->nr > crowd->most)
		crowd->most = h->nr;
	crowd->nr++;
	return 0;
}

void newcomers_remove(struct newcomers *crowd, struct newcomer *n)
{
	struct newcomer_host *h = n->host;

	DL_DELETE(h->newcomers, n);
	n->host = NULL;
	host_has(crowd, h, h->nr - 1);
	if (!crowd->by_nr[crowd->most])
		crowd->most--;
	crowd->nr--;
	if (h->nr)
		return;
	DL_DELETE(crowd->by_nr[0], h);
	HASH_DEL(crowd->hosts, h);
	free(h);
}

struct newcomer *newcomers_worst(const struct newcomers *crowd)
{
	return crowd->nr ? crowd->by_nr[crowd->most]->newcomers : NULL;
}
