/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transfer that brings packets to the sockets of a moved tree (docs/design/sockets.md). It
 * starts the job's gateway and the tunnel of the new stay, and tells them the steps of the move.
 */
#include "migrate/net/daemon/forward_transfer.h"

#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/net/forward/network.h"
#include "migrate/net/guest/guest_net.h"
#include "common/net/inet_diag.h"
#include "migrate/net/daemon/forward_service.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "common/net/netns.h"
#include "wire/errors.h"

enum { PREPARE_TIMEOUT_MS = 60000, NOBODY = 65534 };

struct forward_source {
	bool is_first; /* the sockets are in this node's own network */
	bool has_sockets;
	bool is_wanted; /* the tree gets a gateway, or keeps it */
	bool is_prepared; /* the gateway and the target know of the move */
	bool has_udp;
	uint64_t gateway;
	uint32_t gateway_node;
	enum forward_role role; /* with `id`: the process on this node that takes the steps */
	uint64_t id;
	enum forward_step step; /* to be told once the target is prepared; STEP_OPEN: none */
	struct wire_writer sockets;
	void (*next)(struct source *s);
};

/* ---- which trees ---- */

/* Returns false for a job with an address of its own. */
static bool find_gateway(const struct service *svc, const struct guest *g,
			 struct forward_source *fs)
{
	struct forward_record rec;

	if (!g || !netns_is_other(g->job.root)) {
		*fs = (struct forward_source){ .is_first = true,
					       .gateway_node = svc->conf.node_id,
					       .role = FORWARD_GATEWAY };
		return true;
	}
	if (!forward_find(svc, g, &rec))
		return false;
	*fs = (struct forward_source){ .gateway = rec.gateway,
				       .gateway_node = rec.node,
				       .role = FORWARD_TUNNEL,
				       .id = rec.stay };
	return true;
}

/* The packets of a connection within the tree do not pass the gateway. */
static bool is_internal(const struct inet_sockets *sockets, const struct inet_key *key)
{
	if (!key->peer.port ||
	    (!inet_end_is_loopback(&key->peer) &&
	     memcmp(key->local.address, key->peer.address, sizeof(key->peer.address)) != 0))
		return false;
	for (const struct inet_socket *s = sockets->v; s < sockets->v + sockets->nr; s++)
		if (!memcmp(&s->key.local, &key->peer, sizeof(key->peer)) &&
		    !memcmp(&s->key.peer, &key->local, sizeof(key->peer)))
			return true;
	return false;
}

static void add_dependencies(struct service *svc, const struct source_params *p,
			     const struct tree *tree)
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };
	struct forward_source fs;

	if (!find_gateway(svc, p->guest, &fs) || inet_sockets_list(&sockets, tree->procs[0].pid))
		return;
	/* Those without a peer first: the list is cut short, and they say more. */
	for (int connections = 0; connections <= 1; connections++)
		for (size_t i = 0; i < sockets.nr; i++)
			if ((sockets.v[i].key.peer.port != 0) == connections &&
			    !is_internal(&sockets, &sockets.v[i].key))
				depends_add(p->depends, "socket", fs.gateway_node, "%s%s",
					    INET_KEY_TEXT(&sockets.v[i].key),
					    sockets.v[i].state == TCP_LISTEN ? " listening" : "");
}

/* ---- the source ---- */

static struct forward_source *state_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_forward];
}

/* A tree with sockets cannot move without its gateway. Any other can, with a warning. */
static void cannot_forward(struct source *s, uint32_t node, const char *why)
{
	struct forward_source *fs = state_of(s);
	const char *name = service_node_name(s->svc, node);

	fs->is_wanted = false;
	if (fs->has_sockets)
		source_fail(s, -EOPNOTSUPP, "socket: %s %s", name, why);
	else
		source_warn(s,
			    "127.0.0.1 and its new sockets then belong to %s, because %s %s: "
			    "keep it at home if it needs that network",
			    service_node_name(s->svc, s->p.target), name, why);
}

static void gateway_refuses(struct source *s, int status)
{
	const struct forward_source *fs = state_of(s);
	char why[256];

	if (status == -EADDRNOTAVAIL) {
		source_fail(
			s, -EOPNOTSUPP,
			"socket: one uses an address of %s and not of the gateway %s, so try again "
			"when it is closed",
			service_node_name(s->svc, s->svc->conf.node_id),
			service_node_name(s->svc, fs->gateway_node));
	} else if (status == -EBUSY) {
		source_fail(s, -EBUSY, "another part of the job is being moved, so try again");
	} else if (status == -ESRCH && !fs->is_first && !s->whole) {
		cannot_forward(s, fs->gateway_node,
			       "forwards only for the whole job, so move the job's first process");
	} else {
		snprintf(why, sizeof(why), "cannot forward the packets of the process: %s",
			 wire_error_text(status));
		cannot_forward(s, fs->gateway_node, why);
	}
}

static void tell(struct source *s, enum forward_step step, void (*done)(void *s, int status))
{
	const struct forward_source *fs = state_of(s);
	const struct msg_forward_step_req req = { (uint8_t)step,       s->rec.move,
						  s->p.target,	       s->moves + 1,
						  (uint32_t)s->p.root, wire_blob_of(&fs->sockets) };
	int r = s->error ? s->error : forward_call(s->svc, fs->role, fs->id, &req, done, s);

	if (r)
		done(s, r);
}

static void target_checked(void *ctx, int status, const void *rep)
{
	struct source *s = ctx;

	(void)rep;
	/* With the tunnel of version 0.2.0, a job has no network at all while its gateway is down.
	 */
	if ((status == -ESRCH || status == -ENOSYS) && !state_of(s)->has_sockets)
		cannot_forward(s, s->p.target, "runs an older version of CFS");
	else if (status == -EOPNOTSUPP)
		cannot_forward(s, s->p.target, "lacks TUN devices or nftables, see its log");
	source_stage_release(s);
}

static void tunnel_checked(void *ctx, int status)
{
	struct source *s = ctx;
	const struct forward_source *fs = state_of(s);

	if (status && (status != -ESRCH || !s->whole))
		gateway_refuses(s, status);
	if (fs->is_wanted && s->p.target != fs->gateway_node)
		service_call(s->svc, s->p.target, MSG_forward_prepare,
			     &(struct msg_forward_prepare_req){ 0 }, PREPARE_TIMEOUT_MS,
			     target_checked, s);
	else
		source_stage_release(s);
}

static void check(struct source *s)
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };
	struct forward_source found, *fs;

	if (!find_gateway(s->svc, s->p.guest, &found))
		return;
	fs = source_state_new(s, TRANSFER_forward, sizeof(*fs));
	if (!fs)
		return;
	*fs = found;
	if (fs->is_first)
		fs->gateway = fs->id = s->rec.move;
	fs->has_sockets = !inet_sockets_list(&sockets, s->p.root) && sockets.nr && !s->error;
	/* A job that is away without a gateway has lost its home's network at an earlier move. */
	fs->is_wanted = fs->has_sockets || (s->p.target != fs->gateway_node &&
					    (!fs->is_first || s->home == fs->gateway_node));
	if (!fs->is_wanted || s->error)
		return;
	source_stage_hold(s);
	if (fs->is_first) {
		tunnel_checked(s, 0);
		return;
	}
	for (size_t i = 0; i < sockets.nr; i++)
		socket_entry_put(&fs->sockets, &sockets.v[i].key, SOCKET_ACTIVE);
	tell(s, STEP_CHECK, tunnel_checked);
	fs->sockets.len = 0;
}

static void told(void *ctx, int status)
{
	struct source *s = ctx;

	if (status)
		gateway_refuses(s, status);
	state_of(s)->next(s);
}

static void tell_step(struct source *s)
{
	const struct forward_source *fs = state_of(s);

	if (fs->step == STEP_OPEN)
		fs->next(s);
	else
		tell(s, fs->step, told);
}

static void target_prepared(void *ctx, int status, const void *rep)
{
	struct source *s = ctx;

	(void)rep;
	if (status)
		source_fail(s, -EOPNOTSUPP,
			    "socket: %s cannot set up the network of the process, see its log: %s",
			    service_node_name(s->svc, s->p.target), wire_error_text(status));
	state_of(s)->is_prepared = !status;
	tell_step(s);
}

/* After a restart this does not know which process was told, and the other one does not exist. */
static void stays(struct source *s)
{
	const struct msg_forward_step_req step = { .step = STEP_ABORT, .move = s->rec.move };
	struct forward_record rec;

	if (forward_find(s->svc, s->p.guest ?: guest_by_id(s->svc, s->job), &rec))
		forward_call(s->svc, FORWARD_TUNNEL, rec.stay, &step, NULL, NULL);
	forward_call(s->svc, FORWARD_GATEWAY, s->rec.move, &step, NULL, NULL);
}

static void opened(void *ctx, int status)
{
	struct source *s = ctx;
	const struct forward_source *fs = state_of(s);
	const struct msg_forward_prepare_req req = { s->rec.move, fs->gateway, fs->gateway_node };

	if (!status) {
		service_call(s->svc, s->p.target, MSG_forward_prepare, &req, PREPARE_TIMEOUT_MS,
			     target_prepared, s);
		return;
	}
	stays(s); /* The move may go on without the gateway. */
	if (fs->is_first) /* One that cannot start must not be started again and again. */
		forward_record_remove(s->svc->conf.state_dir,
				      &(struct forward_record){ FORWARD_GATEWAY,
								.gateway = fs->id });
	told(s, status);
}

static int start_gateway(struct source *s)
{
	struct forward_record rec = { FORWARD_GATEWAY, .gateway = s->rec.move, s->rec.move,
				      s->p.target,     s->moves + 1,	       .init = s->p.root };
	struct proc_status status;
	int r = proc_status_read(s->p.root, &status);

	if (r)
		return r;
	snprintf(rec.job, sizeof(rec.job), "%s", s->job);
	rec.uid = status.uid[PROC_ID_REAL];
	rec.gid = status.gid[PROC_ID_REAL];
	rec.may_bind_low = status.cap_permitted >> CAP_NET_BIND_SERVICE & 1;
	return forward_start(s->svc, &rec);
}

static void proceed(struct source *s, enum forward_step step, void (*next)(struct source *s))
{
	struct forward_source *fs = state_of(s);
	int r;

	fs->step = step;
	fs->next = next;
	if (fs->is_prepared) {
		tell_step(s);
		return;
	}
	r = fs->is_first ? start_gateway(s) : 0;
	if (r)
		told(s, r);
	else
		tell(s, fs->is_first || s->whole ? STEP_OPEN : STEP_OPEN_PART, opened);
}

static void prepare(struct source *s)
{
	const struct forward_source *fs = state_of(s);

	if (!fs || !fs->is_wanted)
		return;
	source_stage_hold(s);
	proceed(s, STEP_OPEN, source_stage_release);
}

struct listing {
	const struct inet_sockets *sockets;
	struct wire_writer *w;
	bool is_first;
	struct port_set ports; /* of the tree */
};

static void add_staying(void *ctx, const struct inet_entry *e)
{
	struct listing *l = ctx;

	if (e->key.peer.port && (!l->is_first || port_set_has(&l->ports, e->key.local.port)) &&
	    !inet_sockets_find(l->sockets, e->inode))
		socket_entry_put(l->w, &e->key, SOCKET_STAYING);
}

static int list_sockets(struct listing *l, enum forward_step step, int diag)
{
	l->w->len = 0;
	for (size_t i = 0; i < l->sockets->nr; i++) {
		const struct inet_socket *socket = &l->sockets->v[i];
		bool is_closed = socket->key.protocol == IPPROTO_TCP && socket->state == TCP_CLOSE;

		port_set_add(&l->ports, socket->key.local.port);
		if (step == STEP_STOP || socket->state == TCP_LISTEN)
			socket_entry_put(l->w, &socket->key,
					 is_closed ? SOCKET_CLOSED : SOCKET_ACTIVE);
	}
	if (step != STEP_STOP || l->w->err)
		return l->w->err;
	return inet_diag_each(diag, IPPROTO_TCP, INET_STATES_CONNECTED, add_staying, l);
}

void forward_before_lock(struct source *s, enum forward_step step,
			 const struct inet_sockets *sockets, int diag,
			 void (*next)(struct source *s))
{
	struct forward_source *fs = state_of(s);
	int r;

	if (!fs || !sockets->nr || s->error) {
		next(s);
		return;
	}
	fs->has_sockets = true;
	r = list_sockets(&(struct listing){ sockets, &fs->sockets, fs->is_first,
					    .ports = { { 0 } } },
			 step, diag);
	if (r)
		source_fail(s, r, "cannot list the sockets of the process: %s", strerror(-r));
	for (size_t i = 0; i < sockets->nr && step == STEP_STOP; i++)
		fs->has_udp |= sockets->v[i].key.protocol == IPPROTO_UDP;
	proceed(s, step, next);
}

bool forward_takes_datagrams(const struct source *s)
{
	return state_of(s) && state_of(s)->is_first;
}

/* Not earlier, because the plan would take the gateway for a process that shares the sockets. */
static void dumped(struct source *s)
{
	struct forward_source *fs = state_of(s);

	if (!fs || !fs->is_first || !fs->has_udp)
		return;
	fs->sockets.len = 0;
	source_stage_hold(s);
	proceed(s, STEP_TAKE, source_stage_release);
}

/* The cfs-job of the old stay can wait ten minutes for a reader, and its tunnel would keep the
 * ports. */
static void committed(struct source *s)
{
	const struct forward_source *fs = state_of(s);

	if (fs && !fs->is_first && !fs->is_prepared && s->whole)
		forward_call(s->svc, FORWARD_TUNNEL, fs->id,
			     &(struct msg_forward_step_req){ .step = STEP_END }, NULL, NULL);
}

static void release_source(struct source *s)
{
	struct forward_source *fs = state_of(s);

	if (fs)
		wire_writer_release(&fs->sockets);
	free(fs);
}

/* ---- the target ---- */

struct preparation {
	struct target *t;
	struct rpc_req *rq;
	struct forward_record rec;
};

static void prepared(void *ctx, int status)
{
	struct preparation *p = ctx;

	rpc_reply(p->rq, status, NULL);
	target_unpend(p->t);
	free(p);
}

static void entered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	const struct msg_forward_step_req step = { .step = STEP_READY };
	struct preparation *p = ctx;

	(void)rep;
	(void)fd;
	status = status ? status : forward_start(p->t->svc, &p->rec);
	status = status ? status :
			  forward_call(p->t->svc, FORWARD_TUNNEL, p->rec.stay, &step, prepared, p);
	if (status)
		prepared(p, status);
}

/* 0 or -EOPNOTSUPP. Only a success is remembered, because a module can be loaded later. */
static int try_network(void)
{
	static bool works;
	_cleanup_close_ int ns = works ? -1 : guest_net_new();
	int r = works ? 0 : ns < 0 ? ns : network_try(ns);

	works = !r;
	if (r)
		log_warn("migrate",
			 "cannot give moved jobs the network of their home node, which needs "
			 "/dev/net/tun and nftables: %s",
			 strerror(-r));
	return r ? -EOPNOTSUPP : 0;
}

static void on_prepare(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_forward_prepare_req *req = msg;
	struct target *t = target_receiving(ctx, req->move);
	struct preparation *p;
	int r;

	if (!req->move) { /* The source only asks whether this can work. */
		rpc_reply(rq, try_network(), NULL);
		return;
	}
	if (!t || t->source != rpc_conn_peer(conn)->node_id) {
		rpc_reply(rq, -ESRCH, NULL);
		return;
	}
	p = malloc(sizeof(*p));
	if (!p) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	*p = (struct preparation){ t,
				   rq,
				   { FORWARD_TUNNEL, .gateway = req->gateway, req->move, req->node,
				     t->moves, NOBODY, NOBODY, .init = t->guest->job.root } };
	snprintf(p->rec.job, sizeof(p->rec.job), "%s", t->id);
	t->pending++;
	if (req->node == t->svc->conf.node_id) {
		p->rec.role = FORWARD_RETURN;
		prepared(p, forward_start(t->svc, &p->rec));
	} else {
		_cleanup_close_ int ns = guest_net_new();

		r = ns < 0 ? ns : jobctl_ask(t->guest->jc, JOB_NETWORK, NULL, ns, entered, p);
		if (r)
			prepared(p, r);
	}
}

static void add_listener(void *list, const struct inet_entry *e)
{
	socket_entry_put(list, &e->key, SOCKET_ACTIVE);
}

/* The copy does not run yet, so these are the listeners that it has brought. */
static void tell_tunnel_live(struct target *t, const struct forward_record *rec)
{
	_cleanup_close_ int ns = netns_of(rec->init), diag = inet_diag_open(ns);
	struct msg_forward_step_req step = { .step = STEP_LIVE, .move = t->move };
	struct wire_writer listeners = { 0 };

	inet_diag_each(diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), add_listener, &listeners);
	step.sockets = wire_blob_of(&listeners);
	forward_call(t->svc, FORWARD_TUNNEL, rec->stay, &step, NULL, NULL);
	wire_writer_release(&listeners);
}

static void resume(struct target *t)
{
	const struct msg_forward_step_req step = { .step = STEP_LIVE, .move = t->move };
	struct proc_status status;
	struct forward_record rec;

	if (!forward_find(t->svc, t->guest, &rec))
		return;
	if (rec.role == FORWARD_RETURN) {
		forward_call(t->svc, FORWARD_GATEWAY, rec.gateway, &step, NULL, NULL);
		forward_record_remove(t->svc->conf.state_dir, &rec);
		return;
	}
	/* A tunnel that has died reads this when it is started again. */
	rec.is_live = true;
	if (!proc_status_read(guest_first_process(t->guest), &status)) {
		rec.uid = status.uid[PROC_ID_REAL];
		rec.gid = status.gid[PROC_ID_REAL];
	}
	forward_record_update(t->svc->conf.state_dir, &rec);
	tell_tunnel_live(t, &rec);
}

static void add_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_forward_prepare, on_prepare, svc);
	forward_service_start(svc);
}

const struct transfer forward_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS | SKIP_VMS,
	.handlers = add_handlers,
	.depends = add_dependencies,
	.source_stage = {
		[SOURCE_STAGE_CHECK] = check,
		[SOURCE_STAGE_PREPARE] = prepare,
		[SOURCE_STAGE_DUMPED] = dumped,
	},
	.committed = committed,
	.stays = stays,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_RESUME] = resume },
};
