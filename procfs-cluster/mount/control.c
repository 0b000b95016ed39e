/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Life of a write about a process: located -> asked -> done; once more from the start when the process had just left. About a
 * filesystem: asked -> done.
 */
#include "procfs-cluster/mount/control.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/config/node_name.h"
#include "cluster/local/cpid.h"
#include "common/input.h"
#include "common/process/handle.h"
#include "procfs-cluster/affinity.h"
#include "procfs-cluster/mount/control_reason.h"
#include "procfs-cluster/mount/quota.h"
#include "wire/errors.h"

enum { LEAVING_MS = 20, LEAVING_TRIES = 1500, CANCEL_TIMEOUT_MS = 2000 };

struct control {
	struct procfs *fs;
	enum tree_id id;
	uint32_t uid, object; /* the writer; the process or the filesystem */
	char written[CONTROL_WRITTEN_MAX];
	struct msg_proc_control_req req;
	struct msg_proc_control_explained_req explained;
	uint32_t node; /* that was asked */
	struct msg_fs_want_req want;
	struct msg_fs_order_req order;
	struct msg_quota_set_req quota;
	char argument[WIRE_STR_MAX + 1]; /* of req; the path of quota; the bytes of order */
	bool again;
	uv_timer_t retry; /* its data: set when it was begun */
	unsigned tries;
	struct msg_proc_control_req cancel;
	enum { CANCEL_NONE, CANCEL_UNSENT, CANCEL_SENT, CANCEL_TAKEN, CANCEL_IMPOSSIBLE } cancel_state;
	bool has_ended; /* and is freed when the cancel is answered */
	control_done done; /* NULL: abandoned */
	void *ctx;
};

int control_parse_goto(const struct config *c, const char *buf, size_t len, char ret_target[CONFIG_NAME_MAX])
{
	const char *target = node_name_target(c, text_of(buf, len));

	if (!target)
		return -EINVAL;
	if (config_node_by_name(c, target) && config_node_by_name(c, target)->state != NODE_UP)
		return -EHOSTUNREACH;
	strcpy(ret_target, target);
	return 0;
}

int control_parse_signal(const char *buf, size_t len, char ret_number[CONFIG_NAME_MAX])
{
	uint64_t number;

	if (input_signal(text_of(buf, len), &number) < 0)
		return -EINVAL;
	snprintf(ret_number, CONFIG_NAME_MAX, "%u", (unsigned)number);
	return 0;
}

int control_parse_nice(const char *buf, size_t len, char ret_number[CONFIG_NAME_MAX])
{
	struct text t = input_trim(text_of(buf, len));
	bool is_negative = text_len(t) && *t.p == '-';
	uint64_t limit = is_negative ? 20 : 19, value = limit;

	t.p += is_negative;
	if (input_number(t, 0, limit, &value) == -EINVAL)
		return -EINVAL;
	snprintf(ret_number, CONFIG_NAME_MAX, "%d", is_negative ? -(int)value : (int)value);
	return 0;
}

/* ---- the parsers of controls.def: each fills c->argument ---- */

static int parse_node(struct control *c, const char *buf, size_t len)
{
	return control_parse_goto(c->fs->host->config(c->fs->host->ctx), buf, len, c->argument);
}

static int parse_signal(struct control *c, const char *buf, size_t len)
{
	return control_parse_signal(buf, len, c->argument);
}

static int parse_nice(struct control *c, const char *buf, size_t len)
{
	return control_parse_nice(buf, len, c->argument);
}

/* One line is the whole path. A name that ends in a blank needs a slash after it. */
static int parse_directory(struct control *c, const char *buf, size_t len)
{
	struct text path;

	if (!input_line(text_of(buf, len), &path) || text_len(path) >= sizeof(c->argument) || *path.p != '/')
		return -EINVAL;
	snprintf(c->argument, sizeof(c->argument), "%.*s", (int)text_len(path), path.p);
	input_trim_slashes(c->argument);
	return 0;
}

static int parse_affinity(struct control *c, const char *buf, size_t len)
{
	struct affinity a;
	int r = affinity_parse(buf, len, &a);

	if (!r)
		affinity_format(&a, c->argument);
	return r;
}

static int parse_flag(struct control *c, const char *buf, size_t len)
{
	bool is_on = false;
	int r = input_flag(text_of(buf, len), &is_on);

	strcpy(c->argument, is_on ? "1" : "0");
	return r;
}

/* The process's node looks the names up. */
static int parse_nodes(struct control *c, const char *buf, size_t len)
{
	if (len >= sizeof(c->argument) || memchr(buf, 0, len))
		return -EINVAL;
	memcpy(c->argument, buf, len);
	return 0;
}

#define parse_none NULL
static int (*const parsers[TREE_NR])(struct control *c, const char *buf, size_t len) = {
#define CONTROL(id, name, mode, show, parse, read, write) [TREE_##id] = parse_##parse,
#include "procfs-cluster/controls.def"
#undef CONTROL
};

/* Records the outcome for the file `error`. REASON is what another node said, or NULL. */
static void record(struct control *c, int status, const char *reason)
{
	struct failure f = { .uid = c->uid, .file = c->id, .object = c->object, .time = time(NULL) };

	if (!status) {
		failures_clear(&c->fs->failures, &f);
		return;
	}
	control_reason(c->fs->host->config(c->fs->host->ctx), c->id, c->written, status, reason, f.reason);
	failures_add(&c->fs->failures, &f);
}

/* ---- about a process ---- */

static void release(struct control *c)
{
	if (c->retry.data)
		uv_close((uv_handle_t *)&c->retry, handle_free_owner);
	else
		free(c);
}

static void end(struct control *c, int status, const char *reason)
{
	record(c, status, reason);
	locate_forget(c->fs->locator, c->req.cpid);
	scans_expire(c->fs->scans);
	if (c->done)
		c->done(c->ctx, status == -ECANCELED && c->cancel_state != CANCEL_NONE ? -EINTR : status);
	c->has_ended = true;
	if (c->cancel_state != CANCEL_SENT)
		release(c);
}

static void cancel_answered(void *ctx, int status, const void *rep)
{
	struct control *c = ctx;

	(void)rep;
	/* ENOENT: the cancel may have overtaken the request to move. */
	c->cancel_state = !status || status == -EALREADY ? CANCEL_TAKEN : status == -ENOENT ? CANCEL_UNSENT : CANCEL_IMPOSSIBLE;
	if (c->has_ended)
		release(c);
}

bool control_cancel(struct control *c)
{
	if (c->id != TREE_GOTO || c->cancel_state == CANCEL_IMPOSSIBLE)
		return false;
	if (c->node && (c->cancel_state == CANCEL_NONE || c->cancel_state == CANCEL_UNSENT)) {
		c->cancel = (struct msg_proc_control_req){ c->req.cpid, c->req.uid, c->req.writer, "cancel", "" };
		c->cancel_state = CANCEL_SENT;
		remote_call(c->fs->remote, c->node, MSG_proc_control, &c->cancel, CANCEL_TIMEOUT_MS, cancel_answered, c);
	}
	return true;
}

static void located(void *ctx, int status, const struct ident *id);

static void try_again(uv_timer_t *timer)
{
	struct control *c = timer->data;

	locate(c->fs->locator, c->req.cpid, 0, located, c);
}

/* It is about to leave: it gets the signal where it runs when that is over. Not for ever: it may only look so. */
static void wait_for_it(struct control *c)
{
	if (!c->done || c->tries++ == LEAVING_TRIES) {
		end(c, -EBUSY, NULL);
		return;
	}
	if (!c->retry.data)
		uv_timer_init(c->fs->host->loop, &c->retry);
	c->retry.data = c;
	uv_timer_start(&c->retry, try_again, LEAVING_MS, 0);
}

static void take_answer(struct control *c, int status, const char *reason)
{
	if (status == -ESRCH && !c->again) {
		c->again = true;
		locate(c->fs->locator, c->req.cpid, 0, located, c);
	} else if (status == -EAGAIN && c->id == TREE_SIGNAL) {
		wait_for_it(c);
	} else {
		end(c, status, reason);
	}
}

static void answered(void *ctx, int status, const void *rep)
{
	(void)rep;
	take_answer(ctx, status, NULL);
}

static void explained(void *ctx, int status, const void *rep)
{
	const struct msg_proc_control_explained_rep *m = rep;
	struct control *c = ctx;

	/* A node of an earlier release does not know the request, and has done nothing. */
	if (status == -ENOSYS)
		remote_call(c->fs->remote, c->node, MSG_proc_control, &c->req, 0, answered, c);
	else if (status || !m->error)
		take_answer(c, status, NULL);
	else
		take_answer(c, remote_status(wire_status_to_errno((uint16_t)m->error)), m->reason);
}

static void located(void *ctx, int status, const struct ident *id)
{
	struct control *c = ctx;

	if (status) {
		end(c, status, NULL);
		return;
	}
	c->node = id->node;
	c->explained = (struct msg_proc_control_explained_req){ c->req.cpid, c->req.uid, c->req.writer, c->req.verb, c->req.argument };
	/* A move takes as long as it takes; the connection's end, or an interrupt, ends the waiting. */
	if (c->id != TREE_SIGNAL && c->id != TREE_NICE && c->id != TREE_AFFINITY)
		remote_call(c->fs->remote, c->node, MSG_proc_control_explained, &c->explained, 0, explained, c);
	else
		remote_call(c->fs->remote, c->node, MSG_proc_control, &c->req, 0, answered, c);
}

/* ---- about a filesystem ---- */

static void fs_answered(void *ctx, int status, const void *rep)
{
	struct control *c = ctx;

	(void)rep;
	record(c, status, NULL);
	if (c->done)
		c->done(c->ctx, status);
	free(c);
}

/* The name of a node. That it is down is an answer here, where the caller is told by the errno alone. */
static int parse_server(const struct config *config, const struct tree_node *node, const char *buf, size_t len, struct control *c)
{
	const struct config_node *n = node_name_find(config, text_of(buf, len));

	if (!n)
		return -EINVAL;
	if (n->state != NODE_UP)
		return -EHOSTDOWN;
	c->want = (struct msg_fs_want_req){ .fs = node->cpid, .node = n->id, .wait = 1 };
	return 0;
}

static int encode_order(struct control *c, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = config_cmd_encode(&w, type, cmd);
	if (!r)
		c->order.command = (struct wire_blob){ memcpy(c->argument, w.buf, w.len), (uint32_t)w.len };
	wire_writer_release(&w);
	return r;
}

/* "add NODE", "remove NODE", or how many. */
static int parse_copies(const struct config *config, const struct tree_node *node, const char *buf, size_t len, struct control *c)
{
	const struct config_node *n;
	struct text line, verb;
	uint64_t copies;

	if (!input_line(text_of(buf, len), &line))
		return -EINVAL;
	if (input_number(line, 0, CONFIG_MEMBERS_MAX, &copies) == 0)
		return encode_order(c, CMD_fs_set_copies, &(struct cmd_fs_set_copies){ node->cpid, (uint8_t)copies });
	n = text_word(&line, &verb) ? node_name_find(config, line) : NULL;
	if (n && input_is(verb, "remove"))
		return encode_order(c, CMD_fs_place, &(struct cmd_fs_place){ node->cpid, .remove = n->id });
	if (!n || !input_is(verb, "add"))
		return -EINVAL;
	return n->state == NODE_UP ? encode_order(c, CMD_fs_place, &(struct cmd_fs_place){ node->cpid, .add = n->id }) : -EHOSTDOWN;
}

/* ---- all ---- */

static int parse(struct control *c, const struct tree_node *node, const struct config *config, const char *buf, size_t len)
{
	switch ((int)node->id) {
	case TREE_FS_SERVER:
		return parse_server(config, node, buf, len, c);
	case TREE_FS_COPIES:
		return parse_copies(config, node, buf, len, c);
	case TREE_FS_QUOTA:
		return quota_text_parse(text_of(buf, len), c->argument, &c->quota);
	default:
		return parsers[node->id] ? parsers[node->id](c, buf, len) : -EACCES;
	}
}

/* C may be gone when this returns. */
static void ask(struct control *c, const struct tree_node *node, uint32_t uid)
{
	const struct subtree_host *h = c->fs->host;

	switch ((int)node->id) {
	case TREE_FS_SERVER:
		remote_call(c->fs->remote, h->node_id, MSG_fs_want, &c->want, 0, fs_answered, c);
		break;
	case TREE_FS_COPIES:
		remote_call(c->fs->remote, h->node_id, MSG_fs_order, &c->order, 0, fs_answered, c);
		break;
	case TREE_FS_QUOTA:
		c->quota.cred.uid = uid;
		h->file_op(h->ctx, node->cpid, MSG_quota_set, &c->quota, fs_answered, c);
		break;
	default:
		locate(c->fs->locator, node->cpid, 0, located, c);
	}
}

void control_write(struct procfs *fs, const struct tree_node *node, const struct fuse_ctx *who, const char *buf,
		   size_t len, control_done done, void *ctx, struct control **ret_c)
{
	const bool is_confined = sandbox_reach(fs->sandboxes, who, tree_is_process(node->id) ? node->cpid : 0) != REACH_ALL;
	const uint32_t uid = who->uid;
	const struct config *config = fs->host->config(fs->host->ctx);
	struct control *c = malloc(sizeof(*c));
	int r;

	*ret_c = NULL;
	if (!c) {
		done(ctx, -ENOMEM);
		return;
	}
	*c = (struct control){ .fs = fs, .id = node->id, .uid = uid, .object = node->cpid, .done = done, .ctx = ctx };
	control_quote(text_of(buf, len), c->written);
	r = is_confined ? -EPERM : parse(c, node, config, buf, len);
	if (r < 0) {
		record(c, r, is_confined ? "the writer is in a sandbox or a container, or has no_new_privs: write from outside" : NULL);
		free(c);
		done(ctx, r);
		return;
	}
	c->req = (struct msg_proc_control_req){ .cpid = node->cpid, .uid = uid, .verb = tree_entry(node->id)->name, .argument = c->argument };
	c->req.writer = cpid_make(fs->host->pid_bits, fs->host->node_id, (uint32_t)who->pid);
	*ret_c = c;
	ask(c, node, uid);
}

void control_abandon(struct control *c)
{
	record(c, -EINTR, NULL);
	c->done = NULL;
}
