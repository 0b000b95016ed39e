/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/link.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/ask.h"
#include "cli/lib/bar.h"
#include "cli/lib/data_report.h"
#include "cli/status/tiers.h"
#include "cluster/config/config_spread.h"
#include "common/escape.h"
#include "wire/errors.h"

enum { CONNECT_MS = 1000, ASK_MS = 1000, LOOK_MS = 2000, PAUSE_MS = 50, PATIENCE_MS = 60000 };
enum { LOOKS_PER_CHECK = 3 };

/* ---- the connection ---- */

static void on_up(void *link, struct rpc_conn *conn)
{
	(void)conn;
	((struct link *)link)->is_up = true;
}

static void on_down(void *link, struct rpc_conn *conn, int err)
{
	struct link *l = link;

	(void)conn, (void)err;
	l->conn = NULL;
	l->is_up = false;
}

static void disconnect(struct link *l)
{
	rpc_conn_close(l->conn);
	on_down(l, NULL, 0);
}

static const struct config_node *primary_of(const struct link *l)
{
	const struct config_fs *fs = config_fs_by_id(l->node->config, l->fs);

	return fs ? config_node_by_id(l->node->config, fs->server) : NULL;
}

static const char *other_hosts_of(void *link, const char *host, uint16_t port)
{
	const struct config_node *n = primary_of(link);

	(void)host, (void)port;
	return n ? n->other_hosts : NULL;
}

static int connect_to_primary(struct link *l)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	const struct config_node *n = primary_of(l);

	if (!n || rpc_connect(l->rpc, n->host, (uint16_t)(n->port + PORT_FILES), CONNECT_MS,
			      &events, l, &l->conn) < 0)
		return -ENOTCONN;
	rpc_conn_expect(l->conn, n->id);
	rpc_conn_be_patient(l->conn);
	while (l->conn && !l->is_up)
		uv_run(&l->loop, UV_RUN_ONCE);
	if (l->conn && config_key_is_known(n) && !rpc_peer_has_key(rpc_conn_peer(l->conn), n->key))
		disconnect(l);
	l->nr_connections++;
	return l->conn ? 0 : -ENOTCONN;
}

/* ---- calls ---- */

struct pending {
	const struct msg_info *info;
	struct wire_writer *reply;
	bool is_done, is_late;
	int status;
};

static void on_reply(void *ctx, int status, const void *rep)
{
	struct pending *p = ctx;

	p->is_done = true;
	p->status = status < 0 ? status : p->info->encode_rep(p->reply, rep);
}

static void on_late(uv_timer_t *timer)
{
	((struct pending *)timer->data)->is_late = true;
}

/* Reads wait through an outage of a data volume or a tier. False: there is none. */
static bool tell_outage(const struct link *l)
{
	const struct config *c = l->node->config;
	const struct config_fs *fs = config_fs_by_id(c, l->fs);
	json_auto_t *tier_problems = NULL;
	DATA_REPORT(data);

	if (!fs || data_report_ask(l->node, fs, &data) < 0)
		return false;
	if (data.account.tiers.bytes)
		tier_problems = tiers_ask_problems(l->node, c, NULL);
	if (!data.account.unserved && !json_object_size(tier_problems))
		return false;
	bar_clear();
	print_error("cfs snapshot: filesystem %s: waiting for %s%s: see cfs status\n", l->name,
		    data.account.unserved ? "a data volume that is not served" : "its tier",
		    l->table.mode == SNAPSHOT_RESTORING ? ", and read-only meanwhile" : "");
	return true;
}

/* A dead machine closes no connection, so a long wait asks who serves by now. */
static void await_reply(struct link *l, struct pending *p)
{
	const uint32_t node = rpc_conn_peer(l->conn)->node_id;
	unsigned nr_looks = 0;
	bool has_told = false;

	l->timer.data = p;
	uv_timer_start(&l->timer, on_late, LOOK_MS, LOOK_MS);
	while (!p->is_done) {
		uv_run(&l->loop, UV_RUN_ONCE);
		if (p->is_done || !p->is_late)
			continue;
		p->is_late = false;
		if (!cli_refresh(l->node, ASK_MS) && (!primary_of(l) || primary_of(l)->id != node))
			disconnect(l);
		else if (!has_told && ++nr_looks % LOOKS_PER_CHECK == 0)
			has_told = tell_outage(l);
	}
	uv_timer_stop(&l->timer);
}

/* -ENOTCONN: nobody has answered, or not as the primary. */
static int call_once(struct link *l, enum msg_type type, const void *req, struct wire_writer *reply)
{
	struct pending p = { .info = msg_info((uint16_t)type), .reply = reply };
	int r;

	uv_update_time(&l->loop);
	r = l->conn ? 0 : connect_to_primary(l);
	if (!r)
		r = rpc_call(l->conn, type, req, 0, on_reply, &p);
	if (r < 0)
		return r;
	await_reply(l, &p);
	if (l->conn && p.status != -EREMCHG)
		return p.status;
	disconnect(l);
	return -ENOTCONN;
}

static int call_patiently(struct link *l, enum msg_type type, const void *req,
			  struct wire_writer *reply)
{
	uint64_t until_ms = 0;
	int r;

	while ((r = call_once(l, type, req, reply)) == -ENOTCONN) {
		until_ms = until_ms ?: uv_now(&l->loop) + PATIENCE_MS;
		if (uv_now(&l->loop) >= until_ms || !config_fs_by_id(l->node->config, l->fs))
			return -EHOSTUNREACH;
		usleep(PAUSE_MS * 1000);
		cli_refresh(l->node, ASK_MS);
	}
	return r;
}

static int call_operation(void *link, enum msg_type type, void *req, struct wire_writer *reply)
{
	struct link *l = link;

	*(struct wire_ophdr *)req = (struct wire_ophdr){ .fs = l->fs };
	return (op_is_change(type) ? call_once : call_patiently)(l, type, req, reply);
}

int link_control(struct link *l, struct msg_snapshot_control_req req)
{
	struct msg_snapshot_control_rep rep;
	REPLY_SCOPE(reply);
	int r;

	req.fs = l->fs;
	req.name = req.name ?: "";
	r = call_patiently(l, MSG_snapshot_control, &req, &reply);
	if (!r)
		r = msg_info(MSG_snapshot_control)
			    ->decode_rep(&(struct wire_reader){ reply.buf, reply.buf + reply.len },
					 &rep);
	if (r)
		return r;
	l->flags = rep.flags;
	return snapshot_table_decode(rep.table, &l->table);
}

uint64_t link_random(void)
{
	uint64_t n = 0;

	while (!n)
		if (RAND_bytes((unsigned char *)&n, sizeof(n)) != 1)
			abort();
	return n;
}

void link_remove_temporary(struct link *l)
{
	if (*l->temporary && l->conn)
		link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_REMOVE,
								   .name = l->temporary });
	l->temporary[0] = 0;
}

int link_create(struct link *l, struct msg_snapshot_control_req req, uint32_t *ret_id)
{
	const struct snapshot *made;
	int r;

	req.action = SNAPSHOT_CREATE;
	req.guid = req.guid ?: link_random();
	if (req.flags & SNAPSHOT_TEMPORARY) {
		link_remove_temporary(l);
		snprintf(l->temporary, sizeof(l->temporary),
			 SNAPSHOT_TEMPORARY_PREFIX "%016" PRIx64, req.guid);
		req.name = l->temporary;
	}
	r = link_control(l, req);
	made = r < 0 ? NULL : snapshot_by_name(&l->table, req.name);
	if (made)
		*ret_id = made->id;
	return made ? 0 : r < 0 ? r : -ESTALE;
}

/* ---- beginning and end ---- */

static bool check_filesystem(const struct config *c, const struct config_fs *fs, const char *name)
{
	if (!fs)
		print_error(
			"cfs snapshot: there is no filesystem %s; cfs fs list shows the names\n",
			name);
	else if (!fs->copies)
		print_error(
			"cfs snapshot: %s is an external filesystem: use the tools of its source\n",
			name);
	else if (c->level < SNAPSHOT_LEVEL)
		print_error(
			"cfs snapshot: the cluster is at level %u, and snapshots need level %u: "
			"run cfs upgrade\n",
			c->level, SNAPSHOT_LEVEL);
	return fs && fs->copies && c->level >= SNAPSHOT_LEVEL;
}

int link_open(struct cli_node *node, const char *fs_name, struct link **ret_link)
{
	const struct config_fs *fs = config_visible_fs(node->config, fs_name);
	struct link *l;
	int r;

	if (!check_filesystem(node->config, fs, fs_name))
		return -ENOENT;
	l = *ret_link = calloc(1, sizeof(*l));
	if (!l || uv_loop_init(&l->loop) < 0)
		abort();
	uv_timer_init(&l->loop, &l->timer);
	l->node = node;
	l->fs = fs->id;
	l->calls = (struct fs_calls){ call_operation, l };
	snprintf(l->name, sizeof(l->name), "%s", fs->name);
	r = rpc_new(&l->loop, &node->self, node->tls, &l->rpc);
	if (!r) {
		rpc_set_other_hosts(l->rpc, other_hosts_of, l);
		r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_LIST });
	}
	if (r < 0)
		link_explain(l, "", r);
	return r;
}

void link_close(struct link **link)
{
	struct link *l = *link;

	if (!l)
		return;
	link_remove_temporary(l);
	if (l->rpc)
		rpc_free(l->rpc);
	uv_close((uv_handle_t *)&l->timer, NULL);
	uv_run(&l->loop, UV_RUN_DEFAULT);
	uv_loop_close(&l->loop);
	free(l);
}

/* ---- messages ---- */

const struct snapshot *link_find(const struct link *l, const char *name)
{
	const struct snapshot *s = snapshot_by_name(&l->table, name);

	if (s && snapshot_is_listed(s))
		return s;
	link_explain(l, name, -ENOENT);
	return NULL;
}

static void describe(const struct link *l, const char *name, int err, char *text, size_t size)
{
	switch (-err) {
	case ENOENT:
		format_line(text, size,
			    "there is no snapshot %s; cfs snapshot list %s shows the names", name,
			    l->name);
		break;
	case EEXIST:
		format_line(text, size,
			    "there is a snapshot %s already: remove it, or choose another name",
			    name);
		break;
	case EMLINK:
		format_line(text, size, "it has %d snapshots, which is the limit: remove some",
			    SNAPSHOTS_MAX);
		break;
	case ETIME:
		format_line(
			text, size,
			"a mount has not sent its changes for 10 s, so no snapshot was taken: see "
			"cfs status, and try again");
		break;
	case EAGAIN:
		format_line(text, size,
			    "the files of an older version are still being counted: try again when "
			    "cfs quota report no longer says so");
		break;
	case EBUSY:
		format_line(text, size,
			    "a receive or a rollback is running or unfinished: wait for it or "
			    "repeat it");
		break;
	case ESTALE:
		format_line(text, size, "a snapshot was removed meanwhile: hold it, and try again");
		break;
	case EHOSTUNREACH:
		format_line(text, size, "its server does not answer: see cfs status");
		break;
	case EIO:
		format_line(text, size, "some data cannot be read or written: run cfs scrub %s",
			    l->name);
		break;
	case ENOSPC:
		format_line(text, size, "its disk is full: free space, or remove snapshots");
		break;
	default:
		format_line(text, size, "%s", wire_error_text(err));
	}
}

int link_explain(const struct link *l, const char *name, int err)
{
	char text[512];

	describe(l, name, err, text, sizeof(text));
	bar_clear();
	print_error("cfs snapshot: filesystem %s: %s\n", l->name, text);
	return 1;
}
