/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/responder.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/net/neighbour.h"
#include "vip/renewal.h"

enum {
	FIRST_PAUSE_MS = 100, /* between announcements; it doubles each time */
	LAST_PAUSE_MS = 10000,
	RIVAL_MS = 60000,
	PACKETS_PER_TURN = 256,
};

struct responder {
	uv_poll_t poll;
	int sock, group_sock;
	struct rtnl_link link;
	struct ip ip;
	uint64_t until_ms, announce_ms, pause_ms;
	uint64_t rival_until_ms;
	uint8_t rival[MAC_LEN];
};

static void note_rival(struct responder *r, const uint8_t mac[MAC_LEN], uint64_t now_ms)
{
	if (now_ms >= r->rival_until_ms)
		log_error("service",
			  "%s: the host " MAC_FORMAT " uses this address too, and may "
			  "get its clients: give that host another address",
			  IP_TEXT(&r->ip), MAC_BYTES(mac));
	memcpy(r->rival, mac, MAC_LEN);
	r->rival_until_ms = now_ms + RIVAL_MS;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct responder *r = poll->data;
	struct neighbour_packet packet;

	(void)events;
	for (int i = 0; i < PACKETS_PER_TURN && neighbour_next(r->sock, &r->ip, &packet); i++) {
		uint64_t now_ms = monotonic_ms();

		if (now_ms >= r->until_ms || !memcmp(packet.mac, r->link.mac, MAC_LEN))
			continue;
		if (packet.is_question)
			neighbour_answer(r->sock, &r->link, &r->ip, &packet);
		else
			note_rival(r, packet.mac, now_ms);
	}
	/* libuv stops at an error, such as a link that went down. Reading has cleared it. */
	if (status < 0)
		uv_poll_start(poll, UV_READABLE, on_readable);
}

static void release(struct responder *r)
{
	cleanup_close_p(&r->sock);
	cleanup_close_p(&r->group_sock);
	free(r);
}

int responder_new(uv_loop_t *loop, const struct rtnl_link *link, const struct ip *ip,
		  struct responder **ret_responder)
{
	struct responder *r = malloc(sizeof(*r));
	int e;

	if (!r)
		return -ENOMEM;
	*r = (struct responder){ .group_sock = -1, .link = *link, .ip = *ip };
	e = r->sock = neighbour_serve(link->index, ip->family);
	if (e >= 0 && ip->family == AF_INET6)
		e = r->group_sock = neighbour_join(link->index, ip);
	if (e >= 0)
		e = uv_poll_init(loop, &r->poll, r->sock);
	if (e < 0) {
		release(r);
		return e;
	}
	r->poll.data = r;
	uv_poll_start(&r->poll, UV_READABLE, on_readable);
	*ret_responder = r;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	release(handle->data);
}

void responder_free(struct responder *r)
{
	if (r)
		uv_close((uv_handle_t *)&r->poll, on_closed);
}

void responder_step(struct responder *r, uint64_t until_ms)
{
	uint64_t now_ms = monotonic_ms();

	/* What came before the lease is out of date, such as the last director's announcements. */
	if (now_ms >= r->until_ms) {
		on_readable(&r->poll, 0, 0);
		r->announce_ms = 0;
		r->pause_ms = FIRST_PAUSE_MS;
	}
	r->until_ms = until_ms;
	if (now_ms + RENEWAL_STEP_MS > until_ms)
		return;
	renewal_send(r->sock, &r->ip, until_ms - now_ms);
	if (now_ms < r->announce_ms)
		return;
	neighbour_announce(r->sock, r->link.index, r->link.mac, &r->ip);
	r->announce_ms = now_ms + r->pause_ms;
	r->pause_ms = MIN(2 * r->pause_ms, LAST_PAUSE_MS);
}

bool responder_has_rival(const struct responder *r, uint8_t ret_mac[MAC_LEN])
{
	memcpy(ret_mac, r->rival, MAC_LEN);
	return monotonic_ms() < r->rival_until_ms;
}
