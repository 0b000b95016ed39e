/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The adapter to `criu swrk`. Life: new -> request sent -> hooks, each answered once -> done -> free.
 * No threads; the socket is non-blocking and watched by the loop. Requests are small, so a send that would block means
 * that CRIU is not reading: that is an error, not a wait.
 */
#include "migrate/dump/criu.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/process/sock_link.h"
#include "migrate/dump/criu_log.h"
#include "migrate/rpc.pb-c.h"

#define REASON_MAX 512

struct criu {
	struct sock_link link;
	const struct criu_events *events;
	void *ctx;
	char log_path[4096];
	bool waiting; /* CRIU is at a hook and has no answer yet */
	bool over;
	pid_t root;
	struct criu_options late; /* for the next answer */
};

static void closed(void *ctx)
{
	struct criu *c = ctx;

	criu_options_release(&c->late);
	free(c);
}

static void finish(struct criu *c, int status, const char *msg)
{
	char reason[REASON_MAX];

	if (c->over)
		return;
	c->over = true;
	sock_link_stop_reading(&c->link);
	if (status == 0) {
		c->events->done(c->ctx, 0, "");
		return;
	}
	/* Its message is the first error of the log, whatever that is. */
	if (!criu_log_reason(c->log_path, reason, sizeof(reason)))
		snprintf(reason, sizeof(reason), "%s",
			 msg && *msg ? criu_log_text(msg) : status == -ECONNRESET ? "criu ended unexpectedly" : "criu failed");
	reason[strcspn(reason, "\n")] = 0;
	c->events->done(c->ctx, status, reason);
}

static int send_req(struct criu *c, const CriuReq *req)
{
	size_t len = criu_req__get_packed_size(req);
	_cleanup_free_ uint8_t *buf = malloc(len);

	if (!buf)
		return -ENOMEM;
	criu_req__pack(req, buf);
	/* That it has ended is heard, and said, by readable(). */
	if (send(c->link.fd, buf, len, MSG_NOSIGNAL) != (ssize_t)len)
		return errno == EPIPE || errno == ECONNRESET ? 0 : -errno;
	return 0;
}

static enum criu_hook hook_of(const char *script)
{
	static const struct {
		const char *name;
		enum criu_hook hook;
	} hooks[] = {
		{ "pre-dump", CRIU_HOOK_PRE_DUMP },	   { "query-ext-files", CRIU_HOOK_STOPPED },
		{ "post-dump", CRIU_HOOK_POST_DUMP },	   { "pre-restore", CRIU_HOOK_PRE_RESTORE },
		{ "post-restore", CRIU_HOOK_POST_RESTORE }, { "pre-resume", CRIU_HOOK_PRE_RESUME },
		{ "post-resume", CRIU_HOOK_POST_RESUME },
	};

	for (size_t i = 0; i < sizeof(hooks) / sizeof(hooks[0]); i++)
		if (script && !strcmp(script, hooks[i].name))
			return hooks[i].hook;
	return CRIU_HOOK_OTHER;
}

static void got_notify(struct criu *c, const CriuNotify *n)
{
	enum criu_hook hook = hook_of(n ? n->script : NULL);

	c->waiting = true;
	if (n && n->has_pid)
		c->root = n->pid;
	if (hook == CRIU_HOOK_OTHER)
		criu_ack(c, true);
	else
		c->events->hook(c->ctx, hook, c->root);
}

static void got_resp(struct criu *c, const CriuResp *resp)
{
	if (resp->type == CRIU_REQ_TYPE__NOTIFY)
		got_notify(c, resp->notify);
	else
		finish(c, resp->success ? 0 : -EREMOTEIO, resp->cr_errmsg);
}

static void readable(void *ctx, bool is_broken)
{
	struct criu *c = ctx;
	uint8_t buf[16384];
	CriuResp *resp;
	ssize_t len;

	len = is_broken ? 0 : recv(c->link.fd, buf, sizeof(buf), MSG_DONTWAIT | MSG_TRUNC);
	if (len < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (len <= 0) {
		finish(c, -ECONNRESET, NULL);
		return;
	}
	resp = len > (ssize_t)sizeof(buf) ? NULL : criu_resp__unpack(NULL, (size_t)len, buf);
	if (!resp) {
		finish(c, -EBADMSG, "criu sent an invalid reply");
		return;
	}
	got_resp(c, resp);
	criu_resp__free_unpacked(resp, NULL);
}

int criu_new(uv_loop_t *loop, int sock, const struct criu_events *events, void *ctx, struct criu **ret_criu)
{
	_cleanup_free_ struct criu *c = calloc(1, sizeof(*c));
	_cleanup_close_ int own = sock;
	int r = c ? sock_link_open(&c->link, loop, TAKE_FD(own), readable, c) : -ENOMEM;

	if (r)
		return r;
	c->events = events;
	c->ctx = ctx;
	*ret_criu = TAKE_PTR(c);
	return 0;
}

void criu_free(struct criu *c)
{
	if (!c)
		return;
	c->over = true;
	/* Now, not when the loop comes round: whoever waits for our end to close must not wait for us. */
	shutdown(c->link.fd, SHUT_RDWR);
	sock_link_close(&c->link, closed);
}

void criu_options_inherit(struct criu_options *o, const char *key, int fd)
{
	char *copy = ARRAY_RESERVE(o->inherit, o->nr_inherit + 1) ? NULL : strdup(key);

	if (copy)
		o->inherit[o->nr_inherit++] = (struct criu_inherit){ copy, fd };
	else
		o->error = -ENOMEM;
}

void criu_options_external(struct criu_options *o, const char *key)
{
	char *copy = ARRAY_RESERVE(o->external, o->nr_external + 1) ? NULL : strdup(key);

	if (copy)
		o->external[o->nr_external++] = copy;
	else
		o->error = -ENOMEM;
}

void criu_options_release(struct criu_options *o)
{
	for (size_t i = 0; i < o->nr_external; i++)
		free(o->external[i]);
	free(o->external);
	for (size_t i = 0; i < o->nr_inherit; i++)
		free(o->inherit[i].key);
	free(o->inherit);
}

static void common_opts(struct criu *c, CriuOpts *o, const char *images_dir, char *log, const struct criu_options *options)
{
	o->has_tcp_established = o->tcp_established = options->tcp_established;
	o->external = options->external;
	o->n_external = options->nr_external;
	snprintf(c->log_path, sizeof(c->log_path), "%s/%s", images_dir, log);
	o->images_dir_fd = -1;
	o->images_dir = (char *)(uintptr_t)images_dir;
	o->log_file = log;
	o->has_log_level = true;
	o->log_level = options->is_epoch ? 2 : 4;
	o->has_tcp_skip_in_flight = o->tcp_skip_in_flight = options->is_epoch;
	o->has_notify_scripts = o->notify_scripts = true;
	/* The session leader may stay behind: the root takes the session and group of the one who restores it. */
	o->has_shell_job = o->shell_job = true;
	o->has_manage_cgroups_mode = true;
	o->manage_cgroups_mode = CRIU_CG_MODE__IGNORE;
	o->has_file_locks = o->file_locks = true;
	o->has_link_remap = o->link_remap = true;
	o->has_ghost_limit = true;
	o->ghost_limit = options->has_large_ghosts ? UINT32_MAX : 64u << 20;
	o->has_network_lock = true;
	o->network_lock = CRIU_NETWORK_LOCK_METHOD__SKIP;
}

int criu_dump(struct criu *c, const char *images_dir, pid_t pid, bool leave, const struct criu_options *options)
{
	CriuOpts o = CRIU_OPTS__INIT;
	CriuReq req = CRIU_REQ__INIT;
	char log[] = "dump.log";

	common_opts(c, &o, images_dir, log, options);
	o.has_pid = true;
	o.pid = pid;
	o.has_leave_stopped = o.leave_stopped = leave;
	req.type = CRIU_REQ_TYPE__DUMP;
	req.opts = &o;
	return options->error ? options->error : send_req(c, &req);
}

int criu_restore(struct criu *c, const char *images_dir, const struct criu_options *options)
{
	const struct criu_inherit *inherit = options->inherit;
	size_t nr = options->nr_inherit;
	_cleanup_free_ InheritFd *fds = calloc(nr + 1, sizeof(*fds));
	_cleanup_free_ InheritFd **list = calloc(nr + 1, sizeof(*list));
	CriuOpts o = CRIU_OPTS__INIT;
	CriuReq req = CRIU_REQ__INIT;
	char log[] = "restore.log";

	if (!fds || !list)
		return -ENOMEM;
	common_opts(c, &o, images_dir, log, options);
	o.has_rst_sibling = o.rst_sibling = true;
	for (size_t i = 0; i < nr; i++) {
		inherit_fd__init(&fds[i]);
		fds[i].key = inherit[i].key;
		fds[i].fd = inherit[i].fd;
		list[i] = &fds[i];
	}
	o.inherit_fd = list;
	o.n_inherit_fd = nr;
	req.type = CRIU_REQ_TYPE__RESTORE;
	req.opts = &o;
	return options->error ? options->error : send_req(c, &req);
}

void criu_adopt(struct criu *c)
{
	c->waiting = true;
}

void criu_add_external(struct criu *c, const char *key)
{
	criu_options_external(&c->late, key);
}

int criu_ack(struct criu *c, bool ok)
{
	CriuOpts late = CRIU_OPTS__INIT;
	CriuReq req = CRIU_REQ__INIT;
	int r;

	if (!c->waiting || c->over)
		return -EINVAL;
	c->waiting = false;
	req.type = CRIU_REQ_TYPE__NOTIFY;
	req.has_notify_success = true;
	req.notify_success = ok && !c->late.error;
	late.external = c->late.external;
	late.n_external = c->late.nr_external;
	req.opts = late.n_external ? &late : NULL;
	r = send_req(c, &req);
	criu_options_release(&c->late);
	c->late = (struct criu_options){ 0 };
	return r;
}
