/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Listening, so that who connects without end keeps nobody else waiting. A port has several sockets, each with a queue of
 * its own in the kernel (SO_REUSEPORT), and a filter that says by the address who waits where: the nodes of the cluster share
 * all but the first, which is for strangers. A queue that is full drops what comes, and the loop hears nothing of it.
 *
 * Each queue gives at most one connection to a turn of the loop. A handshake costs as much as hundreds of messages, so a turn
 * with all of them would be so long that those who are connected take the daemon for gone, and dial again.
 */
#include <errno.h>
#include <linux/filter.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/hash.h"
#include "wire/tcp/tcp_internal.h"

enum { QUEUES = 16, BACKLOG = 256, NEIGHBOUR_BACKLOG = 1024, ACCEPT_PAUSE_MS = 2 };

struct queue {
	uv_tcp_t handle;
	uv_timer_t pause; /* runs after each accept */
	bool has_next;	  /* Until uv_accept() is called libuv holds one connection, and leaves the others to the kernel. */
	struct tcp_listener *listener;
};

struct tcp_listener {
	struct queue queues[QUEUES];
	unsigned nr_handles;
	bool is_free; /* The machine need not have the address. */
	struct tcp *tcp;
	stream_accepted accepted;
	void *ctx;
	struct tcp_listener *next;
};

/* ---- accepting ---- */

static void accept_next(uv_timer_t *pause)
{
	struct queue *q = pause->data;
	struct tcp_listener *l = q->listener;
	struct sockaddr_storage addr = { 0 };
	int len = sizeof(addr);
	struct stream *s;

	if (!q->has_next)
		return;
	uv_timer_start(pause, accept_next, ACCEPT_PAUSE_MS, 0);
	if (tcp_stream_new(l->tcp, true, &s) < 0)
		return;
	q->has_next = false;
	if (uv_accept((uv_stream_t *)&q->handle, (uv_stream_t *)&s->handle) < 0) {
		tcp_stream_close(s);
		return;
	}
	uv_tcp_getpeername(&s->handle, (struct sockaddr *)&addr, &len);
	tcp_format_address(&addr, s->address, sizeof(s->address));
	s->neighbour = q != l->queues;
	l->accepted(l->ctx, s);
}

static void somebody_waits(uv_stream_t *server, int status)
{
	struct queue *q = server->data;

	if (status < 0)
		return;
	q->has_next = true;
	if (!uv_is_active((uv_handle_t *)&q->pause))
		accept_next(&q->pause);
}

/* ---- who waits where ---- */

/* Consecutive addresses take one test in the filter, which could not hold thousands of single ones. */
struct address_range {
	uint32_t family;
	uint8_t first[16]; /* an IPv4 address is in the last 4 bytes */
	uint32_t nr;
};

static uint32_t word_of(const struct address_range *r, unsigned i)
{
	uint32_t word;

	memcpy(&word, r->first + 4 * i, sizeof(word));
	return ntohl(word);
}

/* Onto P: the addresses of R take the neighbours' queues in turn, after BEFORE others. Returns the number of instructions. */
static unsigned put_range(struct sock_filter *p, const struct address_range *r, uint32_t before)
{
	const uint32_t last_word_at = (uint32_t)SKF_NET_OFF + (r->family == AF_INET6 ? 20 : 12);
	const struct sock_filter one[] = {
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word_of(r, 3), 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 1 + before % (QUEUES - 1)),
	}, many[] = {
		BPF_STMT(BPF_ALU | BPF_SUB | BPF_K, word_of(r, 3)),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, r->nr, 4, 0),
		BPF_STMT(BPF_ALU | BPF_ADD | BPF_K, before),
		BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, QUEUES - 1),
		BPF_STMT(BPF_ALU | BPF_ADD | BPF_K, 1),
		BPF_STMT(BPF_RET | BPF_A, 0),
	};
	unsigned n = 0, tail = (r->nr == 1 ? sizeof(one) : sizeof(many)) / sizeof(*p);

	for (unsigned left = r->family == AF_INET6 ? 3 : 0; left; left--) {
		p[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, last_word_at - 4 * left);
		p[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word_of(r, 3 - left), 0, (uint8_t)(2 * left - 1 + tail));
	}
	p[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, last_word_at);
	memcpy(p + n, r->nr == 1 ? one : many, tail * sizeof(*p));
	return n + tail;
}

/* Without the filter, for want of memory, everybody waits with everybody. */
static void direct(struct tcp_listener *l)
{
	enum { RANGE_MAX = 13 };
	const struct tcp *t = l->tcp;
	struct sock_filter *prog = calloc(t->nr_neighbours * RANGE_MAX + 1, sizeof(*prog));
	struct sock_fprog filter = { 0, prog };
	struct sockaddr_storage own;
	int fd, len = sizeof(own);
	unsigned n = 0, before = 0;

	if (prog && !uv_tcp_getsockname(&l->queues[0].handle, (struct sockaddr *)&own, &len) &&
	    !uv_fileno((uv_handle_t *)&l->queues[0].handle, &fd)) {
		/* The kernel takes no longer filter: nodes beyond that wait with the strangers. */
		for (size_t i = 0; i < t->nr_neighbours && n + RANGE_MAX < BPF_MAXINSNS; before += t->neighbours[i++].nr)
			if (t->neighbours[i].family == own.ss_family)
				n += put_range(prog + n, &t->neighbours[i], before);
		prog[n++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
		filter.len = (unsigned short)n;
		setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &filter, sizeof(filter));
	}
	free(prog);
}

static bool parse_host(const char *host, struct address_range *ret)
{
	struct sockaddr_storage ss;

	if (tcp_parse_address(host, 0, &ss))
		return false;
	*ret = (struct address_range){ .family = ss.ss_family, .nr = 1 };
	if (ss.ss_family == AF_INET6)
		memcpy(ret->first, &((struct sockaddr_in6 *)&ss)->sin6_addr, 16);
	else
		memcpy(ret->first + 12, &((struct sockaddr_in *)&ss)->sin_addr, 4);
	return true;
}

static int compare_ranges(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct address_range));
}

/* V has NR single addresses. Returns the number of ranges that they form. */
static size_t merge_ranges(struct address_range *v, size_t nr)
{
	size_t n = 0;

	qsort(v, nr, sizeof(*v), compare_ranges);
	for (const struct address_range *r = v; r < v + nr; r++) {
		struct address_range *last = n ? &v[n - 1] : NULL;

		if (last && last->family == r->family && !memcmp(last->first, r->first, 12) &&
		    word_of(r, 3) - word_of(last, 3) <= last->nr)
			last->nr = word_of(r, 3) - word_of(last, 3) + 1;
		else
			v[n++] = *r;
	}
	return n;
}

static uint64_t hash_hosts(const char *const *hosts, size_t nr)
{
	uint64_t hash = FNV_START;

	for (size_t i = 0; i < nr; i++)
		hash = fnv_add(hash, hosts[i], strlen(hosts[i]) + 1);
	return hash;
}

void tcp_prefer(struct transport *base, const char *const *hosts, size_t nr)
{
	struct tcp *t = (struct tcp *)base;
	uint64_t hash = hash_hosts(hosts, nr);
	/* Most changes of the configuration leave the addresses alone, and the kernel compiles each new filter. */
	struct address_range *ranges = hash == t->neighbours_hash ? NULL : calloc(nr + 1, sizeof(*ranges));
	struct tcp_listener *l;
	size_t n = 0;

	if (!ranges)
		return;
	for (size_t i = 0; i < nr; i++)
		n += parse_host(hosts[i], &ranges[n]);
	free(t->neighbours);
	t->nr_neighbours = merge_ranges(ranges, n);
	t->neighbours = reallocarray(ranges, t->nr_neighbours + 1, sizeof(*ranges)) ?: ranges;
	t->neighbours_hash = hash;
	LL_FOREACH(t->listeners, l)
		direct(l);
}

/* ---- opening and closing ---- */

static void handle_closed(uv_handle_t *h)
{
	struct tcp_listener *l = ((struct queue *)h->data)->listener;

	tcp_unref(l->tcp);
	if (--l->nr_handles == 0)
		free(l);
}

static void close_listener(struct tcp_listener *l)
{
	unsigned nr = l->nr_handles / 2;

	for (unsigned i = 0; i < nr; i++) {
		uv_close((uv_handle_t *)&l->queues[i].pause, handle_closed);
		uv_close((uv_handle_t *)&l->queues[i].handle, handle_closed);
	}
}

static int queue_init(struct tcp_listener *l, struct queue *q, unsigned family)
{
	int r = uv_tcp_init_ex(l->tcp->loop, &q->handle, family);

	if (r < 0)
		return r;
	uv_timer_init(l->tcp->loop, &q->pause);
	q->handle.data = q->pause.data = q;
	q->listener = l;
	l->nr_handles += 2;
	l->tcp->nr_handles += 2;
	return 0;
}

static int switch_on(const struct queue *q, int level, int option)
{
	const int on = 1;
	int fd, r = uv_fileno((const uv_handle_t *)&q->handle, &fd);

	return r < 0 ? r : setsockopt(fd, level, option, &on, sizeof(on)) < 0 ? -errno : 0;
}

static int share_port(const struct queue *q)
{
	return switch_on(q, SOL_SOCKET, SO_REUSEPORT);
}

/* The first one binds the port alone: another process that has it is noticed. ADDR has the port afterwards. */
static int bind_queues(struct tcp_listener *l, struct sockaddr_storage *addr)
{
	int r = 0, len = sizeof(*addr);

	for (unsigned i = 0; i < QUEUES && !r; i++) {
		struct queue *q = &l->queues[i];

		r = queue_init(l, q, addr->ss_family);
		if (!r && i)
			r = share_port(q);
		if (!r && l->is_free)
			r = switch_on(q, IPPROTO_IP, IP_FREEBIND);
		if (!r)
			r = uv_tcp_bind(&q->handle, (const struct sockaddr *)addr, 0);
		if (!r && !i) {
			r = uv_tcp_getsockname(&q->handle, (struct sockaddr *)addr, &len);
			if (!r)
				r = share_port(q);
		}
	}
	return r;
}

static int open_listener(struct transport *base, const char *host, uint16_t port, bool is_free, stream_accepted accepted,
			 void *ctx, uint16_t *ret_port)
{
	struct tcp *t = (struct tcp *)base;
	struct sockaddr_storage addr;
	struct tcp_listener *l;
	char text[64];
	int r = tcp_parse_address(host, port, &addr);

	if (r < 0)
		return r;
	l = calloc(1, sizeof(*l));
	if (!l)
		return -ENOMEM;
	l->tcp = t;
	l->is_free = is_free;
	l->accepted = accepted;
	l->ctx = ctx;
	r = bind_queues(l, &addr);
	if (!r)
		direct(l);
	/* The filter counts them in this order. */
	for (unsigned i = 0; i < QUEUES && !r; i++)
		r = uv_listen((uv_stream_t *)&l->queues[i].handle, i ? NEIGHBOUR_BACKLOG : BACKLOG, somebody_waits);
	if (!r) {
		*ret_port = tcp_format_address(&addr, text, sizeof(text));
		LL_PREPEND(t->listeners, l);
	} else if (l->nr_handles) {
		close_listener(l);
	} else {
		free(l);
	}
	return r;
}

int tcp_listen(struct transport *base, const char *host, uint16_t port, stream_accepted accepted, void *ctx,
	       uint16_t *ret_port)
{
	return open_listener(base, host, port, false, accepted, ctx, ret_port);
}

int tcp_listen_free(struct transport *base, const char *host, uint16_t port, stream_accepted accepted, void *ctx,
		    uint16_t *ret_port)
{
	return open_listener(base, host, port, true, accepted, ctx, ret_port);
}

void tcp_close_listeners(struct tcp *t)
{
	struct tcp_listener *l, *next;

	LL_FOREACH_SAFE(t->listeners, l, next)
		close_listener(l);
	t->listeners = NULL;
}
