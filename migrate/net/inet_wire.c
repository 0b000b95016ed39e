/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_wire.h"

#include <errno.h>
#include <string.h>

static const uint8_t zeros[16];

int inet_end_put(struct wire_writer *w, const struct inet_end *end)
{
	wire_put_bytes(w, end->address, sizeof(end->address));
	return wire_put_u16(w, &end->port);
}

int inet_end_get(struct wire_reader *r, struct inet_end *ret_end)
{
	if ((size_t)(r->end - r->p) < sizeof(ret_end->address) + sizeof(ret_end->port))
		return -EBADMSG;
	memcpy(ret_end->address, r->p, sizeof(ret_end->address));
	r->p += sizeof(ret_end->address);
	return wire_get_u16(r, &ret_end->port);
}

int inet_key_put(struct wire_writer *w, const struct inet_key *key)
{
	inet_end_put(w, &key->local);
	inet_end_put(w, &key->peer);
	wire_put_u8(w, &key->protocol);
	return wire_put_u8(w, &key->is_dual);
}

int inet_key_get(struct wire_reader *r, struct inet_key *ret_key)
{
	struct inet_key key;

	if (inet_end_get(r, &key.local) || inet_end_get(r, &key.peer) ||
	    wire_get_u8(r, &key.protocol) || wire_get_u8(r, &key.is_dual))
		return -EBADMSG;
	if (key.protocol != IPPROTO_TCP && (key.protocol != IPPROTO_UDP || key.peer.port))
		return -EBADMSG;
	if (key.is_dual && (key.is_dual > 1 || memcmp(key.local.address, zeros, 16) != 0))
		return -EBADMSG;
	if (!key.peer.port && memcmp(key.peer.address, zeros, 16) != 0)
		return -EBADMSG;
	*ret_key = key;
	return 0;
}
