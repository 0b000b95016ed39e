/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The format is described in the kernel's net/netfilter/ipvs/ip_vs_sync.c. */
#include "vip/ipvs_sync.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/ip_vs.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/net/inet_diag.h"
#include "common/net/netns.h"
#include "common/net/rtnl.h"

enum {
	HEADER_LEN = 8,
	ENTRY_FIXED_LEN = 24, /* three addresses follow */
	ENTRY_MAX = ENTRY_FIXED_LEN + 3 * 16,
	FLOWS_PER_MESSAGE = 127, /* a message holds 255 entries, and a flow may take two */
	TYPE_IPV6 = 1,
	STATE_ESTABLISHED = 1,
	STATE_ASSURED = 1, /* of a template: a connection was established with it */
	ESTABLISHED_S = 900, /* until the next packet, which sets the kernel's own timeout */
	DRAIN_MS = 2000,
	DRAIN_PAUSE_US = 100,
};

struct message {
	uint8_t bytes[HEADER_LEN + 2 * FLOWS_PER_MESSAGE * ENTRY_MAX];
	size_t len, nr_entries;
};

/* With CLIENT_PORT 0 it is a template: the persistence of a client. */
static void append_entry(struct message *m, const struct ipvs_flows *flows, const struct ip *client,
			 uint16_t client_port)
{
	size_t size = ip_size(client->family), len = ENTRY_FIXED_LEN + 3 * size;
	uint8_t *p = m->bytes + m->len;

	p[0] = client->family == AF_INET6 ? TYPE_IPV6 : 0;
	p[1] = flows->key->protocol;
	put_be16(p + 2, (uint16_t)len);
	put_be32(p + 4, ipvs_method(flows->service) | (client_port ? 0 : IP_VS_CONN_F_TEMPLATE));
	put_be16(p + 8, client_port ? STATE_ESTABLISHED : STATE_ASSURED);
	put_be16(p + 10, client_port);
	put_be16(p + 12, flows->key->port);
	put_be16(p + 14, flows->server->port);
	put_be32(p + 16, 0); /* the firewall mark */
	put_be32(p + 20, client_port ? ESTABLISHED_S : flows->service->persistence_s);
	memcpy(p + ENTRY_FIXED_LEN, client->bytes, size);
	memcpy(p + ENTRY_FIXED_LEN + size, flows->key->ip.bytes, size);
	memcpy(p + ENTRY_FIXED_LEN + 2 * size, flows->server->ip.bytes, size);
	m->len += len;
	m->nr_entries++;
}

static void fill(struct message *m, const struct ipvs_flows *flows, size_t first)
{
	const struct config_service *s = flows->service;
	size_t size = ip_size(flows->key->ip.family);

	*m = (struct message){ .len = HEADER_LEN };
	for (size_t i = first; i < MIN(flows->nr, first + FLOWS_PER_MESSAGE); i++) {
		const uint8_t *packed = flows->clients + i * (size + sizeof(uint16_t));
		struct ip client = ip_from_bytes(flows->key->ip.family, packed);

		append_entry(m, flows, &client, get_be16(packed + size));
		client.prefix = s->persistence_prefix ?: client.prefix;
		client = ip_first(&client);
		if (s->persistence_s)
			append_entry(m, flows, &client, 0);
	}
	put_be16(m->bytes + 2, (uint16_t)m->len);
	m->bytes[4] = (uint8_t)m->nr_entries;
	m->bytes[5] = 1; /* the version */
}

static void note_backup(void *ctx, const struct inet_entry *entry)
{
	const in_addr_t group = inet_addr(IPVS_SYNC_GROUP);

	if (entry->family == AF_INET && !memcmp(inet_end_bytes(&entry->key.local), &group, 4))
		*(int64_t *)ctx = entry->queued;
}

/* The bytes that wait at the backup thread's socket; -1: there is no such socket. */
static int64_t backup_queue(int diag)
{
	int64_t queued = -1;

	inet_diag_each_on_port(diag, IPPROTO_UDP, INET_STATES_ALL, IPVS_SYNC_PORT, note_backup,
			       &queued);
	return queued;
}

/* The protocol has no flow control, so each message waits until the thread has taken the last. */
static int send_message(int sock, int diag, const struct message *m)
{
	struct sockaddr_in to = { AF_INET, htons(IPVS_SYNC_PORT), { inet_addr(IPVS_SYNC_GROUP) } };
	uint64_t deadline_ms = monotonic_ms() + DRAIN_MS;

	if (sendto(sock, m->bytes, m->len, 0, (struct sockaddr *)&to, sizeof(to)) < 0)
		return -errno;
	do {
		if (monotonic_ms() > deadline_ms)
			return -ETIMEDOUT;
		usleep(DRAIN_PAUSE_US);
	} while (backup_queue(diag) > 0);
	return 0;
}

int ipvs_sync_enter(struct ipvs *ipvs, int diag, const struct ipvs_flows *flows)
{
	const struct ip_mreqn on_lo = { .imr_ifindex = RTNL_LOOPBACK };
	_cleanup_close_ int sock = netns_socket(NETNS_HERE, AF_INET, SOCK_DGRAM, 0);
	struct message m;
	int r;

	if (sock < 0)
		return sock;
	if (setsockopt(sock, IPPROTO_IP, IP_MULTICAST_IF, &on_lo, sizeof(on_lo)) ||
	    setsockopt(sock, SOL_SOCKET, SO_MARK, &(int){ IPVS_SYNC_MARK }, sizeof(int)))
		return -errno;
	r = ipvs_backup_start(ipvs, IPVS_SYNC_GROUP, IPVS_SYNC_PORT);
	if (r)
		return r;
	for (size_t first = 0; !r && first < flows->nr; first += FLOWS_PER_MESSAGE) {
		fill(&m, flows, first);
		r = send_message(sock, diag, &m);
	}
	return ipvs_backup_stop(ipvs) ?: r;
}

void ipvs_sync_clean(struct ipvs *ipvs, int diag)
{
	if (backup_queue(diag) >= 0)
		ipvs_backup_stop(ipvs);
}
