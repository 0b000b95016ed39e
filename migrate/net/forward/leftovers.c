/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/leftovers.h"

#include <libmnl/libmnl.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>

#include "common/cleanup.h"
#include "migrate/net/forward/steps.h"
#include "common/net/inet_diag.h"
#include "common/net/netns.h"

struct search {
	const struct claims *claims;
	int diag;
};

static void end_time_wait(void *ctx, const struct inet_entry *e)
{
	const struct search *s = ctx;
	const struct inet_key port = inet_key_port(&e->key);
	const struct claim *c = claims_find(s->claims, &port);

	if (c && c->is_moving && e->state == TCP_TIME_WAIT)
		inet_diag_destroy(s->diag, e);
}

static void forget_connection(int netlink, const struct inet_key *key)
{
	_Alignas(struct nlmsghdr) char buf[256];
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	struct nfgenmsg *msg = mnl_nlmsg_put_extra_header(h, sizeof(*msg));
	bool v4 = inet_end_family(&key->local) == AF_INET;
	struct nlattr *tuple = mnl_attr_nest_start(h, CTA_TUPLE_ORIG);
	struct nlattr *part = mnl_attr_nest_start(h, CTA_TUPLE_IP);

	h->nlmsg_type = NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_DELETE;
	h->nlmsg_flags = NLM_F_REQUEST;
	msg->nfgen_family = v4 ? AF_INET : AF_INET6;
	mnl_attr_put(h, v4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC, v4 ? 4 : 16,
		     inet_end_bytes(&key->local));
	mnl_attr_put(h, v4 ? CTA_IP_V4_DST : CTA_IP_V6_DST, v4 ? 4 : 16,
		     inet_end_bytes(&key->peer));
	mnl_attr_nest_end(h, part);
	part = mnl_attr_nest_start(h, CTA_TUPLE_PROTO);
	mnl_attr_put_u8(h, CTA_PROTO_NUM, IPPROTO_TCP);
	mnl_attr_put_u16(h, CTA_PROTO_SRC_PORT, htons(key->local.port));
	mnl_attr_put_u16(h, CTA_PROTO_DST_PORT, htons(key->peer.port));
	mnl_attr_nest_end(h, part);
	mnl_attr_nest_end(h, tuple);
	send(netlink, h, h->nlmsg_len, MSG_DONTWAIT);
}

void leftovers_clear(int diag, const struct claims *claims, const struct wire_blob *sockets)
{
	_cleanup_close_ int netlink = netns_socket(NETNS_HERE, AF_NETLINK, SOCK_RAW,
						   NETLINK_NETFILTER);
	_cleanup_close_ int second_diag = inet_diag_open(NETNS_HERE);
	enum socket_use use;
	struct inet_key key;

	inet_diag_each(diag, IPPROTO_TCP, INET_STATE(TCP_TIME_WAIT), end_time_wait,
		       &(struct search){ claims, second_diag });
	for (struct wire_reader r = wire_reader_of(sockets); socket_entry_get(&r, &key, &use);) {
		const struct inet_packet sent = { key.local, key.peer, .protocol = IPPROTO_TCP };
		const struct claim *other_end = claims_receiver(claims, &sent);

		if (other_end && other_end->is_moving)
			forget_connection(netlink, &key);
	}
}
