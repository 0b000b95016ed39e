/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster thread for real: each node a process of its own with state directory, TLS, disk and
 * clock, on loopback ports. What a node sees it writes into shared memory; nodes die by SIGKILL and
 * come back.
 */
#ifndef CFS_TESTS_CLUSTER_FIXTURE_H
#define CFS_TESTS_CLUSTER_FIXTURE_H

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cluster/member/cluster.h"
#include "cluster/client/port_probe.h"
#include "cluster/raft/raft_store.h"
#include "cluster/identity/state_dir.h"
#include "cluster/identity/token.h"
#include "common/file.h"
#include "tests/lib/bounds.h"
#include "tests/lib/emulated.h"
#include "tests/lib/ports.h"
#include "tests/lib/tmpdir.h"
#include "wire/rpc/once.h"
#include "wire/tls/tls.h"

enum { NODES = 4, CALL_LIMIT_MS = 60000 };

/* Seen by the test, written by the node's process. */
struct view {
	pid_t pid;
	uint64_t config_seq; /* odd while config is being written */
	struct config_bytes {
		size_t len;
		uint8_t p[8192];
	} config;
	uint64_t epoch; /* of filesystem 1 */
	volatile int lease; /* may serve filesystem 1 */
	volatile int nr_lost, nr_news, start_status, stop;
	volatile int change, change_status; /* asked: 1; done: 2 */
	uint64_t change_expected;
	uint32_t change_server, change_in_sync[3];
	size_t change_nr;
	uint64_t lsn; /* reported */
	volatile unsigned nr_ticks; /* each tick updates lease and reports lsn */
};

static struct tmpdir tmp;
static struct view *views;
static uint16_t base_port;
static enum rpc_role role = RPC_ROLE_CLIENT; /* that call_at() takes */

/*
 * The date of a node's process: these two stand before libc's for the whole program, OpenSSL
 * included. The machine's own clock is never touched.
 */
static time_t days_ahead;
/*
 * qemu-user translates the code anew in each node, which stalls it for longer than a lease. The
 * clocks then run slower by this factor, so that only the test causes failovers.
 */
static long slowdown = 1;

int clock_gettime(clockid_t clock, struct timespec *ts)
{
	int r = (int)syscall(SYS_clock_gettime, clock, ts);

	ts->tv_nsec = (ts->tv_sec % slowdown * 1000000000 + ts->tv_nsec) / slowdown;
	ts->tv_sec /= slowdown;
	if (clock == CLOCK_REALTIME)
		ts->tv_sec += days_ahead * 24 * 3600;
	return r;
}

time_t time(time_t *ret)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	if (ret)
		*ret = ts.tv_sec;
	return ts.tv_sec;
}

static inline void pause_ms(long ms)
{
	ms *= slowdown;
	nanosleep(&(struct timespec){ ms / 1000, ms % 1000 * 1000000 }, NULL);
}

static inline uint64_t now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

static inline const char *dir_of(uint32_t id)
{
	static char path[128];

	snprintf(path, sizeof(path), "%s/node%u", tmp.path, id);
	return path;
}

/* ---- the node's process ---- */

static inline void on_config(void *ctx, const struct config *c)
{
	struct view *v = ctx;
	void *buf;
	size_t len;

	if (config_encode(c, &buf, &len) < 0 || len > sizeof(v->config.p))
		abort();
	__atomic_add_fetch(&v->config_seq, 1, __ATOMIC_SEQ_CST);
	memcpy(v->config.p, buf, len);
	v->config.len = len;
	__atomic_add_fetch(&v->config_seq, 1, __ATOMIC_SEQ_CST);
	v->epoch = c->nr_fs ? c->fs[0].epoch : 0;
	v->nr_news++;
	free(buf);
}

static inline void on_lost(void *ctx, uint32_t fs)
{
	((struct view *)ctx)->nr_lost += fs == 1;
}

static inline void on_changed(void *ctx, int status)
{
	struct view *v = ctx;

	v->change_status = status;
	v->change = 2;
}

struct node {
	struct view *v;
	struct cluster *cl;
	uv_timer_t timer;
	struct mailbox *mb;
};

static inline void on_timer(uv_timer_t *t)
{
	struct node *n = t->data;

	n->v->lease = cluster_lease_valid(n->cl, 1, n->v->epoch);
	if (n->v->lsn)
		cluster_report_position(n->cl, &(struct lease_position){ 1, n->v->epoch, n->v->lsn,
									 .at = n->v->epoch });
	if (n->v->change == 1) {
		n->v->change = 0;
		cluster_fs_change(n->cl, 1, n->v->change_expected, n->v->change_server,
				  n->v->change_in_sync, n->v->change_nr, on_changed, n->v);
	}
	n->v->nr_ticks++;
	if (n->v->stop) {
		uv_close((uv_handle_t *)t, NULL);
		cluster_stop(n->cl);
		mailbox_free(n->mb);
	}
}

static inline void node_main(struct view *v, const char *dir)
{
	static const struct cluster_events events = { on_config, on_lost };
	struct cluster_conf conf = { .state_dir = dir };
	struct node n = { .v = v };
	uv_loop_t loop;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	uv_loop_init(&loop);
	mailbox_new(&loop, &n.mb);
	v->start_status = cluster_start(&conf, n.mb, &events, v, &n.cl);
	if (v->start_status < 0)
		_exit(1);
	uv_timer_init(&loop, &n.timer);
	n.timer.data = &n;
	uv_timer_start(&n.timer, on_timer, 0, 5);
	uv_run(&loop, UV_RUN_DEFAULT);
	_exit(uv_loop_close(&loop) == 0 ? 0 : 2);
}

/* ---- driving ---- */

static inline void start_node(uint32_t id)
{
	struct view *v = &views[id];
	pid_t pid;

	v->stop = v->lease = v->nr_news = 0;
	pid = fork();
	cr_assert_geq(pid, 0);
	if (!pid)
		node_main(v, dir_of(id));
	v->pid = pid;
}

static inline int wait_node(uint32_t id)
{
	int status;

	cr_assert_eq(waitpid(views[id].pid, &status, 0), views[id].pid);
	views[id].pid = 0;
	views[id].lease = 0;
	return status;
}

static inline void kill_node(uint32_t id)
{
	kill(views[id].pid, SIGKILL);
	wait_node(id);
}

/* Borrowed until the next call. */
static inline const struct config *see(uint32_t id)
{
	static const struct config none, *seen;
	struct config_bytes b;
	uint64_t seq;

	do {
		seq = __atomic_load_n(&views[id].config_seq, __ATOMIC_SEQ_CST);
		memcpy(&b, &views[id].config, sizeof(b));
	} while (seq % 2 || seq != __atomic_load_n(&views[id].config_seq, __ATOMIC_SEQ_CST));
	return config_decode(b.p, b.len, &seen) < 0 ? &none : seen;
}

/* Waits until WHAT holds. MS is the bound on a quiet machine; the deadline is much later. */
#define WAIT(what, ms) \
	do { \
		uint64_t began_ = now_ms(); \
		while (!(what)) { \
			cr_assert_lt(now_ms() - began_, 3 * (ms) + 60000, \
				     "waited in vain for: %s", #what); \
			pause_ms(2); \
		} \
		time_bound(#what, (double)(now_ms() - began_) / 1000, (ms) / 1000.0); \
	} while (0)

/* Waits for a whole tick of node ID that begins after this call. */
static inline void wait_tick(uint32_t id)
{
	unsigned before = views[id].nr_ticks;

	WAIT(views[id].nr_ticks - before >= 2, 1000);
}

static inline bool node_is(uint32_t who_sees, uint32_t id, enum node_state s)
{
	const struct config *c = see(who_sees);
	const struct config_node *n = config_node_by_id(c, id);

	return n && n->state == s;
}

static inline size_t voters(uint32_t who_sees)
{
	const struct config *c = see(who_sees);
	size_t n = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		n += c->nodes[i].voter;
	return n;
}

static inline struct config_fs root_of(uint32_t who_sees)
{
	const struct config_fs *fs = config_fs_by_id(see(who_sees), 1);

	return fs ? *fs : (struct config_fs){ 0 };
}

/* As node ID, to node AT. */
static inline int call_at(uint32_t id, uint32_t at, enum msg_type type, const void *req,
			  void **ret_rep)
{
	struct node_identity me;
	struct rpc_self self;
	struct once_peer peer;
	struct tls_identity *tls;
	char path[160];
	int r;

	cr_assert_eq(node_identity_load(dir_of(id), &me), 0);
	snprintf(path, sizeof(path), "%s/tls", dir_of(id));
	cr_assert_eq(tls_identity_load(path, &tls), 0);
	self = (struct rpc_self){ me.cluster_id, me.id, role, me.name };
	peer = (struct once_peer){ me.host, (uint16_t)(base_port + 4 * at) };
	r = once_call(&peer, 1, &self, tls, type, req, CALL_LIMIT_MS, ret_rep);
	tls_identity_free(tls);
	return r;
}

/* With the role of a daemon. */
static inline int call_as_node(uint32_t id, uint32_t at, enum msg_type type, const void *req)
{
	role = RPC_ROLE_NODE;
	return call_at(id, at, type, req, NULL);
}

static inline int call(uint32_t id, enum msg_type type, const void *req, void **ret_rep)
{
	return call_at(id, id, type, req, ret_rep);
}

static inline void make_token_for(uint32_t at, uint32_t seconds, char *ret, size_t size)
{
	struct msg_token_new_rep *rep;

	cr_assert_eq(call(at, MSG_token_new, &(struct msg_token_new_req){ seconds }, (void **)&rep),
		     0);
	cr_assert_lt(strlen(rep->token), size);
	strcpy(ret, rep->token);
	free(rep);
}

static inline void make_token(uint32_t at, char *ret, size_t size)
{
	make_token_for(at, 3600, ret, size);
}

static inline struct node_identity identity(uint32_t id)
{
	struct node_identity me = { .id = 1,
				    .host = "127.0.0.1",
				    .port = (uint16_t)(base_port + 4 * id) };

	snprintf(me.name, sizeof(me.name), "node%u", id);
	strcpy(me.cluster_name, "test");
	return me;
}

static inline int join(uint32_t id, uint32_t through, const char *token)
{
	struct node_identity me = identity(id);

	return state_dir_join(dir_of(id), "127.0.0.1", (uint16_t)(base_port + 4 * through), token,
			      &me, CALL_LIMIT_MS);
}

static inline void setup(void)
{
	struct node_identity me;

	if (is_emulated())
		slowdown = 4;
	tmpdir_make(&tmp);
	base_port = ports_find(NODES + 1, 4);
	views = mmap(NULL, sizeof(*views) * (NODES + 1), PROT_READ | PROT_WRITE,
		     MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	me = identity(1);
	cr_assert_eq(state_dir_init(dir_of(1), &me), 0);
	start_node(1);
	WAIT(node_is(1, 1, NODE_UP), 3000);
}

static inline void teardown(void)
{
	for (uint32_t id = 1; id <= NODES; id++)
		if (views[id].pid)
			kill_node(id);
	tmpdir_remove(&tmp);
}

static inline void grow(uint32_t to)
{
	char token[512];

	for (uint32_t id = 2; id <= to; id++) {
		make_token(1, token, sizeof(token));
		cr_assert_eq(join(id, id - 1, token), 0);
		start_node(id);
		WAIT(node_is(id, id, NODE_UP), 4000);
	}
}

#endif
