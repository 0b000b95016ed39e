/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The tunnel of one stay of a job. It sets up the job's network namespace, carries packets between
 * it and the gateway, and reports the job's sockets. It reads no packet before the move is
 * committed, so nobody hears a copy that is discarded. It ends when the last socket has closed.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/virtio_net.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/net/forward/bound.h"
#include "migrate/net/forward/detour.h"
#include "migrate/net/forward/echo.h"
#include "migrate/net/forward/forwarder.h"
#include "migrate/net/forward/host.h"
#include "migrate/net/forward/network.h"
#include "migrate/net/forward/taken.h"
#include "migrate/net/inet_raw.h"
#include "migrate/process/tell_user.h"
#include "common/net/netns.h"
#include "wire/errors.h"

enum {
	TICK_MS = 50, /* a new listener gets its port within this time */
	REPORT_MS = 1000,
	LIST_AGE_MAX_MS = 10000,
	PAUSE_PER_SUM = 200,
	CONNECT_MS = 5000,
	RECONNECT_MS = 250,
	CALL_TIMEOUT_MS = 20000,
	READS_PER_TURN = 256,
	BACKLOG_PAUSE = 1 << 20, /* the job's packets wait in the device while more is unsent */
};

/* They include the sockets of taken.h. */
struct socket_counts {
	uint64_t in_use; /* TCP and UDP, without those of TCP that are only bound */
	uint64_t all; /* of any family */
};

struct socket_list {
	struct inet_entry *v;
	size_t nr;
	int err;
};

struct tunnel {
	struct forwarder *f;
	int ns, init, tun, diag;
	int sockstat, sockstat6; /* of the job's namespace; the second is -1 without IPv6 */
	struct inet_raw raw;
	struct link link; /* has its connection once the gateway has accepted the stay */
	struct rpc_conn *conn;
	bool has_network, is_reporting, is_ending;
	bool is_cut_off; /* the job runs, and the last connection to the gateway has failed */
	bool is_current; /* the job has not moved on */
	int waiting_caller; /* for STEP_READY; -1 */
	struct port_set ephemeral;
	unsigned nr_ephemeral, nr_syns;
	struct port_set had; /* the ports of the listeners when the gateway was lost */
	bool told_shortage, told_lost_port;
	struct taken_port *taken;
	bool lists_bound; /* the kernel does; otherwise bound.h finds those sockets */
	struct seen_socket *seen;
	struct detours detours;
	struct host host;
	struct echoes echoes;
	uint64_t ports_sum; /* of the bound ports, as last reported */
	struct socket_list list; /* the last one */
	bool job_has_left; /* in a move that the gateway was not told of */
	bool had_ended; /* the job, at the last report */
	bool is_idle; /* The last list had no socket of the job. */
	struct socket_counts reported, summed; /* before the last report, and the last sum */
	uint64_t report_at_ms, list_at_ms, sum_at_ms, connect_at_ms;
	uv_poll_t tun_poll;
	uv_timer_t tick, resume;
};

static const char *gateway_name(const struct tunnel *t)
{
	const struct config_node *n = config_node_by_id(t->f->client.config, t->f->rec.node);

	return n ? n->name : "a removed node";
}

static enum gateway_state gateway_state(const struct tunnel *t)
{
	const struct config_node *n = config_node_by_id(t->f->client.config, t->f->rec.node);

	if (t->is_cut_off)
		return GATEWAY_AWAY;
	return n && n->use == NODE_DRAINED ? GATEWAY_DRAINED : GATEWAY_UP;
}

static bool has_job_ended(const struct tunnel *t)
{
	return t->job_has_left || poll(&(struct pollfd){ t->init, POLLIN, 0 }, 1, 0) > 0;
}

static void answer_ready(struct tunnel *t, int status)
{
	if (t->waiting_caller >= 0)
		steps_answer(TAKE_FD(t->waiting_caller), status);
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct tunnel *t = ctx;

	(void)conn;
	if (t->f->rec.is_live && !t->is_cut_off)
		log_warn("forward",
			 "job %s has only outgoing connections until %s forwards its packets "
			 "again: %s",
			 t->f->rec.job, gateway_name(t), wire_error_text(err));
	for (size_t i = 0; i < t->list.nr && !t->is_cut_off; i++)
		if (!t->list.v[i].key.peer.port && !taken_has(t->taken, &t->list.v[i]))
			port_set_add(&t->had, t->list.v[i].key.local.port);
	t->is_cut_off = t->f->rec.is_live;
	t->conn = t->link.conn = NULL;
	t->connect_at_ms = uv_now(&t->f->loop) + RECONNECT_MS;
	answer_ready(t, err);
}

static void hang_up(struct tunnel *t, int err)
{
	struct rpc_conn *conn = t->conn;

	conn_down(t, conn, err);
	rpc_conn_close(conn);
}

/* ---- packets ---- */

/* IGMP, or the hop-by-hop header with which MLD begins. */
static bool is_membership_report(const uint8_t *ip, size_t len)
{
	return len > 9 && (ip[0] >> 4 == 4 ? ip[9] == IPPROTO_IGMP : ip[6] == IPPROTO_HOPOPTS);
}

static void read_packets(struct tunnel *t)
{
	static uint8_t bytes[sizeof(struct virtio_net_hdr) + INET_PACKET_MAX];
	const uint8_t *ip = bytes + sizeof(struct virtio_net_hdr);
	const enum gateway_state state = gateway_state(t);
	struct virtio_net_hdr offload;
	struct inet_packet p;

	for (int i = 0; i < READS_PER_TURN; i++) {
		ssize_t n = read(t->tun, bytes, sizeof(bytes));

		if (n < (ssize_t)sizeof(offload))
			break;
		n -= (ssize_t)sizeof(offload);
		t->list_at_ms = 0;
		if (inet_packet_parse(ip, (size_t)n, &p) || p.error_type) {
			if (inet_packet_parse_echo(ip, (size_t)n, &p))
				echoes_send(&t->echoes, &p);
			else if (is_membership_report(ip, (size_t)n))
				t->report_at_ms = 0;
			continue;
		}
		memcpy(&offload, bytes, sizeof(offload));
		p.size = offload.gso_type == VIRTIO_NET_HDR_GSO_NONE ? 0 : offload.gso_size;
		/* The rule that brings these to the device has counted a hop. */
		p.hop_limit += network_find_host(&t->detours.addresses, &p.to);
		t->nr_syns += inet_packet_is_syn(&p);
		if (!host_send(&t->host, &p) && !detours_send(&t->detours, &p, state))
			link_add(&t->link, &p);
	}
	link_flush(&t->link);
}

static void tun_readable(uv_poll_t *poll, int status, int events);
static void tick(uv_timer_t *timer);

/* The ephemeral ports must grow before they run out. */
static bool is_in_burst(const struct tunnel *t)
{
	return t->nr_syns > t->nr_ephemeral / 8;
}

/* A tunnel that was started again leaves the packets in the device until it has dialled. */
static bool takes_packets(const struct tunnel *t)
{
	return t->f->rec.is_live && (t->link.conn || t->is_cut_off);
}

static void pace(uv_timer_t *timer)
{
	struct tunnel *t = timer->data;

	if (!takes_packets(t)) {
		uv_poll_stop(&t->tun_poll);
	} else if (t->link.conn && rpc_conn_backlog(t->link.conn) > BACKLOG_PAUSE) {
		uv_poll_stop(&t->tun_poll);
		uv_timer_start(&t->resume, pace, 1, 0);
	} else if (!uv_is_active((uv_handle_t *)&t->tun_poll)) {
		uv_poll_start(&t->tun_poll, UV_READABLE, tun_readable);
	}
}

static void tun_readable(uv_poll_t *poll, int status, int events)
{
	struct tunnel *t = poll->data;

	(void)status;
	(void)events;
	pace(&t->resume);
	if (uv_is_active((uv_handle_t *)poll))
		read_packets(t);
	if (is_in_burst(t) && !t->is_reporting && t->link.conn)
		uv_timer_start(&t->tick, tick, 0, TICK_MS);
}

static void to_job(void *raw, const struct inet_packet *p)
{
	inet_raw_send(raw, p);
}

static void on_packets(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct tunnel *t = ctx;

	(void)conn;
	(void)rq;
	t->list_at_ms = 0;
	link_each(&((const struct msg_forward_packets_req *)msg)->packets, to_job, &t->raw);
}

/* ---- reports ---- */

struct scan {
	struct tunnel *t;
	struct wire_writer sockets;
	struct port_set used;
	unsigned nr_used, nr_waiting; /* ephemeral ports, and those of them in TIME_WAIT */
	bool has_detours;
	uint64_t ports_sum;
};

static void sum_port(void *ctx, const struct inet_entry *e)
{
	struct scan *s = ctx;
	const bool is_known = port_set_has(&s->t->ephemeral, e->key.local.port) &&
			      e->state != TCP_LISTEN &&
			      !network_find_host(&s->t->detours.addresses, &e->key.local);

	if (!is_known && !taken_has(s->t->taken, e))
		s->ports_sum += e->inode;
}

static uint64_t number_after(const char *text, const char *key)
{
	const char *at = strstr(text, key);

	return at ? strtoull(at + strlen(key), NULL, 10) : 0;
}

/* This is much cheaper than any list. */
static struct socket_counts count_sockets(const struct tunnel *t)
{
	char v4[512] = "", v6[512] = "";

	(void)!pread(t->sockstat, v4, sizeof(v4) - 1, 0);
	(void)!pread(t->sockstat6, v6, sizeof(v6) - 1, 0);
	return (struct socket_counts){
		number_after(v4, "TCP: inuse") + number_after(v4, "UDP: inuse") +
			number_after(v6, "TCP6: inuse") + number_after(v6, "UDP6: inuse"),
		number_after(v4, "sockets: used"),
	};
}

static bool counts_differ(struct socket_counts a, struct socket_counts b)
{
	return a.in_use != b.in_use || a.all != b.all;
}

/*
 * This is cheaper than a report, which reads a table of all connections on the node. It still walks
 * the listeners of all jobs. So while the job's counts stay the same, a slow sum is repeated later.
 */
static uint64_t sum_ports(struct tunnel *t, struct socket_counts counts)
{
	const uint64_t now = uv_now(&t->f->loop), start_ns = uv_hrtime();
	struct scan s = { .t = t };

	if (now < t->sum_at_ms && !counts_differ(counts, t->summed))
		return t->ports_sum;
	inet_diag_each(t->diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), sum_port, &s);
	inet_diag_each(t->diag, IPPROTO_UDP, INET_STATES_ALL, sum_port, &s);
	t->summed = counts;
	t->sum_at_ms = now + MIN(PAUSE_PER_SUM * (uv_hrtime() - start_ns) / 1000000, REPORT_MS);
	return s.ports_sum;
}

static void count_port(void *ctx, const struct inet_entry *e)
{
	struct scan *s = ctx;
	uint16_t port = e->key.local.port;

	if (!port_set_has(&s->t->ephemeral, port) || port_set_has(&s->used, port))
		return;
	port_set_add(&s->used, port);
	s->nr_used++;
	s->nr_waiting += e->state == TCP_TIME_WAIT;
}

static void add_socket(void *ctx, const struct inet_entry *e)
{
	struct scan *s = ctx;

	count_port(s, e);
	if (e->state == TCP_TIME_WAIT || taken_has(s->t->taken, e))
		return;
	if (host_keep(&s->t->host, e) || detours_keep(&s->t->detours, &e->key))
		s->has_detours = true;
	else
		socket_entry_put(&s->sockets, &e->key, SOCKET_ACTIVE);
}

/* The kernel does not report its EADDRNOTAVAIL, so a full set of ports is the only sign. */
static void check_shortage(struct tunnel *t, const struct scan *s)
{
	if (t->told_shortage || !t->nr_ephemeral || s->nr_used < t->nr_ephemeral)
		return;
	t->told_shortage = true;
	tell_user("forward", tell_user_of_job(t->f->rec.init),
		  "the job has used all %u ports that it has from %s, so a new connection may have "
		  "failed: open fewer at once, or move the job home",
		  t->nr_ephemeral, gateway_name(t));
}

static int set_ephemeral(struct tunnel *t, const struct wire_blob *bits)
{
	struct scan old = { .t = t };
	struct port_set ports;
	unsigned nr = 0;
	int r;

	if (!bits->len)
		return 0;
	if (bits->len != sizeof(ports.bits))
		return -EBADMSG;
	memcpy(ports.bits, bits->p, bits->len);
	for (unsigned port = 0; port <= UINT16_MAX; port++)
		nr += port_set_has(&ports, port);
	r = network_set_ephemeral(t->ns, &ports, nr);
	/* The old ports may have run out while the gateway reserved these. */
	if (t->nr_ephemeral &&
	    !inet_diag_each(t->diag, IPPROTO_TCP, INET_STATES_ALL, count_port, &old))
		check_shortage(t, &old);
	t->ephemeral = ports;
	t->nr_ephemeral = nr;
	return r;
}

struct denial {
	struct tunnel *t;
	const struct wire_blob *list;
	int diag;
};

/* A connection between two sockets of the job needs no port of the gateway. */
static bool is_inner(const struct tunnel *t, const struct inet_key *key)
{
	for (const struct inet_entry *e = t->list.v; e < t->list.v + t->list.nr; e++)
		if (key->peer.port && !memcmp(&e->key.local, &key->peer, sizeof(key->peer)) &&
		    !memcmp(&e->key.peer, &key->local, sizeof(key->local)))
			return true;
	return false;
}

/* A listener that had its port before a reboot stays open, and each report asks for it again. */
static bool waits_for_port(struct tunnel *t, const struct inet_key *key)
{
	if (key->peer.port || !port_set_has(&t->had, key->local.port))
		return false;
	if (!t->told_lost_port)
		tell_user("forward", tell_user_of_job(t->f->rec.init),
			  "only the job's own processes reach its socket %s until %s has that "
			  "address "
			  "and port free again: end the program that has taken it there",
			  INET_KEY_TEXT(key), gateway_name(t));
	t->told_lost_port = true;
	return true;
}

static void close_if_denied(void *ctx, const struct inet_entry *e)
{
	const struct denial *d = ctx;
	enum socket_use use;
	struct inet_key key;

	for (struct wire_reader r = wire_reader_of(d->list); socket_entry_get(&r, &key, &use);)
		if (!memcmp(&key, &e->key, sizeof(key)) && !taken_has(d->t->taken, e) &&
		    !is_inner(d->t, &key) && !host_is_member(&d->t->host, &key) &&
		    !waits_for_port(d->t, &key) && !inet_diag_destroy(d->diag, e))
			log_warn("forward",
				 "closed socket %s of job %s: %s cannot give it that port",
				 INET_KEY_TEXT(&key), d->t->f->rec.job, gateway_name(d->t));
}

/* The program gets an error, instead of a socket that never hears anything. */
static void close_denied(struct tunnel *t, const struct wire_blob *list)
{
	_cleanup_close_ int diag = inet_diag_open(t->ns);
	struct denial d = { t, list, diag };

	inet_diag_each(t->diag, IPPROTO_TCP, ~(INET_STATE(TCP_TIME_WAIT) | INET_STATE_BOUND),
		       close_if_denied, &d);
	inet_diag_each(t->diag, IPPROTO_UDP, INET_STATES_ALL, close_if_denied, &d);
}

static void reported(void *ctx, int status, const void *msg)
{
	const struct msg_forward_report_rep *rep = msg;
	struct tunnel *t = ctx;

	t->is_reporting = false;
	if (status == -ESRCH) /* The gateway has forgotten this stay. */
		hang_up(t, status);
	if (status)
		return;
	t->is_current = rep->is_current;
	set_ephemeral(t, &rep->ephemeral);
	if (rep->denied.len)
		close_denied(t, &rep->denied);
	taken_update(&t->taken, t->ns, &rep->taken);
}

static void ended(void *ctx, int status, const void *msg)
{
	const struct tunnel *t = ctx;

	(void)status;
	(void)msg;
	forwarder_exit(t->f);
}

static void end(struct tunnel *t)
{
	const struct msg_forward_step_req step = { .step = STEP_END };

	t->is_ending = true;
	if (!t->link.conn ||
	    rpc_call(t->link.conn, MSG_forward_step, &step, CALL_TIMEOUT_MS, ended, t))
		forwarder_exit(t->f);
}

static void add_to_list(void *ctx, const struct inet_entry *e)
{
	struct socket_list *list = ctx;

	if (ARRAY_ADD(list->v, list->nr, *e))
		list->err = -ENOMEM;
}

static int add_bound(struct tunnel *t, struct socket_list *list)
{
	for (size_t i = 0; i < list->nr; i++)
		bound_note_listed(&t->seen, &list->v[i]);
	return has_job_ended(t) ? 0 : bound_each(&t->seen, t->f->rec.init, add_to_list, list);
}

static bool are_alike(const struct socket_list *a, const struct socket_list *b)
{
	bool is_alike = a->nr == b->nr;

	for (size_t i = 0; i < a->nr && is_alike; i++)
		is_alike = a->v[i].inode == b->v[i].inode && a->v[i].state == b->v[i].state;
	return is_alike;
}

/*
 * Each list walks the kernel's tables for all namespaces. So one that equals the one before serves
 * until the job's counts or ports change, or a packet passes.
 */
static int refresh_list(struct tunnel *t)
{
	const uint64_t now = uv_now(&t->f->loop);
	struct socket_list list = { 0 };
	int r;

	if (now < t->list_at_ms)
		return 0;
	r = inet_diag_each(t->diag, IPPROTO_TCP, INET_STATES_ALL, add_to_list, &list);
	r = r ? r : inet_diag_each(t->diag, IPPROTO_UDP, INET_STATES_ALL, add_to_list, &list);
	r = r || t->lists_bound ? r : add_bound(t, &list);
	r = r ? r : list.err;
	if (!r && are_alike(&list, &t->list))
		t->list_at_ms = now + LIST_AGE_MAX_MS;
	free(t->list.v);
	t->list = list;
	return r;
}

static void report(struct tunnel *t, bool has_ended)
{
	struct scan s = { .t = t };
	struct msg_forward_report_req req;
	int r;

	wire_writer_init(&s.sockets);
	host_begin_list(&t->host);
	r = refresh_list(t);
	for (size_t i = 0; i < t->list.nr; i++)
		add_socket(&s, &t->list.v[i]);
	r = r ? r : s.sockets.err;
	/* The last packets of closed sockets must pass while those still have their ports. */
	if (takes_packets(t))
		read_packets(t);
	if (!r)
		detours_sweep(&t->detours);
	check_shortage(t, &s);
	t->nr_syns = 0;
	t->is_idle = !r && !s.sockets.len && !s.has_detours;
	req = (struct msg_forward_report_req){ wire_blob_of(&s.sockets), t->nr_ephemeral };
	if (s.nr_used - s.nr_waiting > t->nr_ephemeral / 8)
		req.nr_ephemeral *= 4;
	if (!r && !s.sockets.len && !s.has_detours && (has_ended || !t->is_current))
		end(t);
	else if (!r && t->link.conn)
		t->is_reporting = !rpc_call(t->link.conn, MSG_forward_report, &req, 0, reported, t);
	wire_writer_release(&s.sockets);
}

static void report_if_due(struct tunnel *t, bool has_ended)
{
	const struct socket_counts counts = count_sockets(t);
	const uint64_t now = uv_now(&t->f->loop);
	uint64_t sum;

	t->is_idle &= counts.in_use == t->reported.in_use;
	sum = t->is_idle ? 0 : sum_ports(t, counts);
	if (counts_differ(counts, t->reported) || sum != t->ports_sum || has_ended ||
	    !t->is_current)
		t->list_at_ms = 0;
	/* The job's connections to itself do not pass the device. */
	if (sum == t->ports_sum && has_ended == t->had_ended && now < t->report_at_ms &&
	    !is_in_burst(t) && counts.in_use <= t->reported.in_use + t->nr_ephemeral / 4)
		return;
	t->ports_sum = sum;
	t->had_ended = has_ended;
	t->reported = counts;
	t->report_at_ms = now + REPORT_MS;
	forwarder_refresh(t->f);
	report(t, has_ended);
}

/* ---- the connection ---- */

static void told_live(void *ctx, int status, const void *msg)
{
	(void)msg;
	if (status == -ESRCH)
		hang_up(ctx, status);
}

static void go_live(struct tunnel *t)
{
	const struct msg_forward_step_req step = { .step = STEP_LIVE, .move = t->f->rec.stay };

	if (t->link.conn)
		rpc_call(t->link.conn, MSG_forward_step, &step, 0, told_live, t);
	t->report_at_ms = t->list_at_ms = 0;
	pace(&t->resume);
}

/* Few programs need the host's addresses, so the move does not fail for them. */
static int set_up_network(struct tunnel *t, const struct wire_blob *description)
{
	int r = network_apply(t->ns, description);

	if (r)
		return r;
	r = network_list_host(t->ns, &t->detours.addresses);
	r = r ? r : network_add_host(t->ns, &t->detours.addresses);
	if (r)
		log_warn("forward", "job %s cannot bind the addresses of this node: %s",
			 t->f->rec.job, strerror(-r));
	return 0;
}

static void attached(void *ctx, int status, const void *msg)
{
	const struct msg_forward_attach_rep *rep = msg;
	struct tunnel *t = ctx;

	if (status == -ECONNRESET || status == -ECANCELED)
		return;
	if (!status && !t->has_network)
		status = set_up_network(t, &rep->network);
	status = status ? status : set_ephemeral(t, &rep->ephemeral);
	if (status) {
		hang_up(t, status);
		return;
	}
	if (t->is_cut_off)
		log_info("forward", "%s forwards the packets of job %s again", gateway_name(t),
			 t->f->rec.job);
	t->is_cut_off = false;
	t->has_network = true;
	t->link.conn = t->conn;
	answer_ready(t, 0);
	if (t->f->rec.is_live)
		go_live(t);
}

static void conn_up(void *ctx, struct rpc_conn *conn)
{
	struct tunnel *t = ctx;
	const struct forward_record *rec = &t->f->rec;
	const struct msg_forward_attach_req req = { rec->stay, rec->moves, rec->is_live };
	int r = rpc_call(conn, MSG_forward_attach, &req, CALL_TIMEOUT_MS, attached, t);

	if (r)
		hang_up(t, r);
}

static void dial(struct tunnel *t)
{
	static const struct rpc_conn_events events = { conn_up, conn_down };
	const struct config_node *n = config_node_by_id(t->f->client.config, t->f->rec.node);
	int r = -ENXIO;

	if (n)
		r = rpc_connect_handed(t->f->client.rpc, n->host,
				       (uint16_t)(n->port + PORT_MIGRATE), n->id, t->f->rec.gateway,
				       CONNECT_MS, &events, t, &t->conn);
	if (r)
		conn_down(t, NULL, r);
}

static void tick(uv_timer_t *timer)
{
	struct tunnel *t = timer->data;
	bool has_ended = has_job_ended(t);

	if (t->is_ending)
		return;
	if (!t->conn && uv_now(timer->loop) >= t->connect_at_ms)
		dial(t);
	pace(&t->resume);
	if (!t->f->rec.is_live && has_ended)
		end(t);
	else if (t->f->rec.is_live && !t->is_reporting)
		report_if_due(t, has_ended);
}

/* ---- steps ---- */

static void passed_on(void *caller, int status, const void *msg)
{
	(void)msg;
	steps_answer((int)(intptr_t)caller, status);
}

static bool has_detour(const struct tunnel *t, const struct wire_blob *sockets)
{
	enum socket_use use;
	struct inet_key key;

	for (struct wire_reader r = wire_reader_of(sockets); socket_entry_get(&r, &key, &use);)
		if (use == SOCKET_ACTIVE &&
		    (detours_have(&t->detours, &key) || host_holds(&t->host, &key)))
			return true;
	return false;
}

static void note_brought(struct tunnel *t, const struct wire_blob *listeners)
{
	enum socket_use use;
	struct inet_key key;

	for (struct wire_reader r = wire_reader_of(listeners); socket_entry_get(&r, &key, &use);)
		port_set_add(&t->host.brought, key.local.port);
}

/* The record has the owner from the commit on. */
static void read_owner(struct tunnel *t)
{
	struct forward_record rec = t->f->rec;
	char name[FORWARD_NAME_MAX];

	forward_record_read(t->f->client.state_dir, forward_record_name(&rec, name), &rec);
	t->detours.owner = t->echoes.owner = (struct socket_owner){ rec.uid, rec.gid };
}

static void on_step(void *ctx, int caller, const struct msg_forward_step_req *step, int fd)
{
	struct tunnel *t = ctx;
	int r = -EHOSTUNREACH;

	cleanup_close_p(&fd);
	if (step->step == STEP_READY && !t->link.conn) {
		answer_ready(t, -ECANCELED);
		t->waiting_caller = caller;
		return;
	}
	if (step->step == STEP_END) {
		t->job_has_left = true;
		steps_answer(caller, 0);
		return;
	}
	if (step->step == STEP_LIVE) {
		if (!t->f->rec.is_live)
			note_brought(t, &step->sockets);
		t->f->rec.is_live = true;
		read_owner(t);
		go_live(t);
	}
	if (step->step != STEP_LIVE && has_detour(t, &step->sockets)) {
		steps_answer(caller, -EADDRNOTAVAIL);
		return;
	}
	if (step->step == STEP_LIVE || step->step == STEP_READY ||
	    (step->step == STEP_CHECK && t->link.conn)) {
		steps_answer(caller, 0);
		return;
	}
	if (t->link.conn)
		r = rpc_call(t->link.conn, MSG_forward_step, step, CALL_TIMEOUT_MS, passed_on,
			     (void *)(intptr_t)caller);
	if (r)
		steps_answer(caller, r);
}

static void note_listener(void *ports, const struct inet_entry *e)
{
	port_set_add(ports, e->key.local.port);
}

/* A tunnel that was started again cannot tell which listeners are new. */
static int find_host_again(struct tunnel *t)
{
	inet_diag_each(t->diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), note_listener,
		       &t->host.brought);
	return network_list_host(t->ns, &t->detours.addresses);
}

int tunnel_run(struct forwarder *f)
{
	static struct tunnel tunnel;
	struct tunnel *t = &tunnel;
	int r;

	*t = (struct tunnel){
		.f = f, .has_network = f->rec.is_live, .is_current = true, .waiting_caller = -1
	};
	t->tun_poll.data = t->tick.data = t->resume.data = t;
	t->init = unix_pidfd_open(f->rec.init);
	if (t->init < 0)
		return -errno;
	t->ns = netns_is_other(f->rec.init) ? netns_of(f->rec.init) : -ESRCH;
	t->sockstat = open(PROC_PATH("%d/net/sockstat", f->rec.init), O_RDONLY | O_CLOEXEC);
	t->sockstat6 = open(PROC_PATH("%d/net/sockstat6", f->rec.init), O_RDONLY | O_CLOEXEC);
	t->detours.loop = t->echoes.loop = &f->loop;
	t->detours.to_job = &t->raw;
	t->echoes.ns = t->ns;
	read_owner(t);
	t->diag = inet_diag_open(t->ns);
	t->lists_bound = bound_are_listed();
	t->host = (struct host){ &t->detours, &t->ephemeral, f->rec.init, .diag = t->diag };
	t->tun = t->detours.tun = network_open_tun(t->ns);
	r = t->tun < 0 ? t->tun : inet_raw_open(&t->raw, t->ns, INET_RAW_MARK);
	r = r ? r : uv_poll_init(&f->loop, &t->tun_poll, t->tun);
	if (!r && t->has_network)
		r = find_host_again(t);
	if (r)
		return r;
	rpc_handle(f->client.rpc, MSG_forward_packets, on_packets, t);
	uv_timer_init(&f->loop, &t->resume);
	uv_timer_init(&f->loop, &t->tick);
	uv_timer_start(&t->tick, tick, 0, TICK_MS);
	return forwarder_run(f, on_step, t);
}
