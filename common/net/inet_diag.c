/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/net/inet_diag.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <string.h>

#include "common/net/netns.h"

struct walk {
	int protocol;
	inet_entry_fn fn;
	void *ctx;
	uint16_t last_port; /* The kernel leaves out the higher local ports. 0: none. */
};

/* A jump to the end of the code accepts the socket, and one beyond it rejects it. */
struct port_filter {
	struct nlattr attr;
	struct inet_diag_bc_op compare, port;
};

int inet_diag_open(int ns)
{
	return netns_socket(ns, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
}

static int read_attribute(const struct nlattr *attr, void *ctx)
{
	struct inet_entry *e = ctx;

	if (mnl_attr_get_type(attr) == INET_DIAG_SKV6ONLY && mnl_attr_get_u8(attr))
		e->key.is_dual = false;
	e->has_md5_keys |= mnl_attr_get_type(attr) == INET_DIAG_MD5SIG;
	return MNL_CB_OK;
}

static int read_entry(const struct nlmsghdr *h, void *ctx)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(h);
	const struct walk *walk = ctx;
	struct inet_entry e = {
		.key.local = inet_end_make(m->idiag_family, m->id.idiag_src,
					   ntohs(m->id.idiag_sport)),
		.key.protocol = (uint8_t)walk->protocol,
		.state = m->idiag_state,
		.family = m->idiag_family,
		.inode = m->idiag_inode,
		.uid = m->idiag_uid,
		.queued = m->idiag_rqueue,
	};

	_Static_assert(sizeof(e.id) == sizeof(m->id), "inet_entry.id is a struct inet_diag_sockid");
	memcpy(e.id, &m->id, sizeof(e.id));
	if (walk->protocol == IPPROTO_TCP && m->id.idiag_dport && m->idiag_state != TCP_CLOSE)
		e.key.peer = inet_end_make(e.family, m->id.idiag_dst, ntohs(m->id.idiag_dport));
	e.key.is_dual = inet_end_family(&e.key.local) == AF_INET6 &&
			inet_end_is_wildcard(&e.key.local);
	mnl_attr_parse(h, sizeof(*m), read_attribute, &e);
	walk->fn(walk->ctx, &e);
	return MNL_CB_OK;
}

static int ask(int diag, uint16_t type, const struct inet_diag_req_v2 *body, struct walk *walk)
{
	struct {
		struct nlmsghdr h;
		struct inet_diag_req_v2 body;
		struct port_filter filter;
	} request = {
		{ sizeof(request), type, NLM_F_REQUEST, 0, 0 },
		*body,
		{ { sizeof(struct port_filter), INET_DIAG_REQ_BYTECODE },
		  { INET_DIAG_BC_S_LE, .yes = 8, .no = 12 },
		  { .no = walk ? walk->last_port : 0 } },
	};
	_Alignas(8) char buf[32768];
	int r = MNL_CB_OK;

	request.h.nlmsg_flags |= walk ? NLM_F_DUMP : NLM_F_ACK;
	if (!request.filter.port.no)
		request.h.nlmsg_len = sizeof(request) - sizeof(request.filter);
	if (diag < 0)
		return diag;
	if (send(diag, &request, request.h.nlmsg_len, 0) < 0)
		return -errno;
	while (r == MNL_CB_OK) {
		ssize_t n = recv(diag, buf, sizeof(buf), 0);

		r = n < 0 ? MNL_CB_ERROR :
			    mnl_cb_run(buf, (size_t)n, 0, 0, walk ? read_entry : NULL, walk);
	}
	return r == MNL_CB_ERROR ? -errno : 0;
}

static int dump(int diag, uint32_t states, uint8_t extensions, uint16_t port, struct walk walk)
{
	struct inet_diag_req_v2 body = {
		.sdiag_family = AF_INET,
		.sdiag_protocol = (uint8_t)walk.protocol,
		.idiag_ext = extensions,
		.idiag_states = states,
		.id.idiag_sport = htons(port),
	};
	int r = ask(diag, SOCK_DIAG_BY_FAMILY, &body, &walk);

	body.sdiag_family = AF_INET6;
	return r ? r : ask(diag, SOCK_DIAG_BY_FAMILY, &body, &walk);
}

int inet_diag_each(int diag, int protocol, uint32_t states, inet_entry_fn fn, void *ctx)
{
	return inet_diag_each_on_port(diag, protocol, states, 0, fn, ctx);
}

int inet_diag_each_on_port(int diag, int protocol, uint32_t states, uint16_t port, inet_entry_fn fn,
			   void *ctx)
{
	return dump(diag, states, 0, port, (struct walk){ protocol, fn, ctx });
}

int inet_diag_each_up_to(int diag, int protocol, uint32_t states, uint16_t last_port,
			 inet_entry_fn fn, void *ctx)
{
	return dump(diag, states, 0, 0, (struct walk){ protocol, fn, ctx, last_port });
}

int inet_diag_each_detailed(int diag, inet_entry_fn fn, void *ctx)
{
	return dump(diag, INET_STATES_CONNECTED | INET_STATE(TCP_LISTEN), 1 << (INET_DIAG_INFO - 1),
		    0, (struct walk){ IPPROTO_TCP, fn, ctx });
}

int inet_diag_destroy(int diag, const struct inet_entry *e)
{
	struct inet_diag_req_v2 body = { .sdiag_family = e->family,
					 .sdiag_protocol = e->key.protocol };

	memcpy(&body.id, e->id, sizeof(body.id));
	return ask(diag, SOCK_DESTROY, &body, NULL);
}
