/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/standby.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <utlist.h>

#include "cluster/config/times.h"
#include "cluster/config/tree_shape.h"
#include "common/boot.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/log.h"
#include "migrate/guest/context.h"
#include "migrate/deputy/restart.h"
#include "migrate/job/message_file.h"
#include "wire/errors.h"

enum {
	RECORD_BYTES_MAX = 256 << 20, /* of all records */
	ASK_TIMEOUT_MS = 2000,
	MARKER_AGE_MAX_S = 90 * 24 * 3600,
};

struct standby {
	struct service *svc;
	uint32_t from; /* the supervisor's node */
	struct msg_job_standby_req record;
	struct standby_watch watch;
	bool is_asking, is_dropped;
	struct standby *next;
	char data[]; /* what the record points to */
};

static void drop(struct standby *s)
{
	LL_DELETE(s->svc->standbys, s);
	s->is_dropped = true;
	if (!s->is_asking)
		free(s);
}

/* ---- markers: a supervisor that was cut off must learn of its takeover, also after a reboot ----
 */

struct marker {
	char dir[PATH_MAX], name[32];
};

static struct marker marker_of(const struct service *svc, const struct msg_job_standby_req *record)
{
	struct marker m;

	snprintf(m.dir, sizeof(m.dir), "%s/takeovers", svc->conf.state_dir);
	snprintf(m.name, sizeof(m.name), "%016" PRIx64 "-%u", record->key, record->term);
	return m;
}

static bool was_taken_over(const struct service *svc, const struct msg_job_standby_req *record)
{
	const struct marker m = marker_of(svc, record);
	_cleanup_close_ int dir = open(m.dir, O_PATH | O_CLOEXEC);

	return dir >= 0 && !faccessat(dir, m.name, F_OK, 0);
}

static void remove_old_markers(const char *path)
{
	_cleanup_dir_ DIR *dir = file_open_dir(path);
	struct stat st;

	DIR_FOREACH(dir, e)
		if (!fstatat(dirfd(dir), e->d_name, &st, 0) &&
		    st.st_mtime < time(NULL) - MARKER_AGE_MAX_S)
			unlinkat(dirfd(dir), e->d_name, 0);
}

static int write_marker(const struct standby *s)
{
	const struct marker m = marker_of(s->svc, &s->record);
	int r = mkdir(m.dir, 0700) ? 0 : file_sync_dir(s->svc->conf.state_dir);

	remove_old_markers(m.dir);
	return r ? r : file_replace(m.dir, m.name, "", 0, 0600);
}

/* ---- the takeover ---- */

static pid_t start_deputy(const struct standby *s, int file)
{
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-deputy", s->svc->conf.state_dir, SPAWN_NUMBER("%u", s->from)),
		SPAWN_FDS(-1, -1, STDERR_FILENO, file),
		.is_detached = true,
	};

	return service_spawn(s->svc, o);
}

static void take_over(struct standby *s)
{
	_cleanup_close_ int file = message_file(MSG_job_standby, &s->record, s->svc->config->level);
	int r = file < 0 ? file : write_marker(s);

	if (!r)
		r = start_deputy(s, file);
	if (r < 0)
		log_error("migrate", "cannot take over a job of cfs run --restart from %s: %s",
			  service_node_name(s->svc, s->from), strerror(-r));
	drop(s);
}

/* A node that shuts down, or has rebooted quickly, is up without the supervisor. */
static void located(void *ctx, int status, const void *msg)
{
	const struct msg_where_rep *rep = msg;
	struct standby *s = ctx;

	s->is_asking = false;
	s->watch.has_ended = !status && rep->error == wire_status_from_errno(-ESRCH);
	if (s->is_dropped)
		free(s);
}

static_assert((int)TIME_TREE_DOWN_MS >= (int)STANDBY_DOWN_MS &&
		      TIME_TREE_DOWN_MS + 5 * RESTART_BEAT_MS < STANDBY_EXPIRY_MS,
	      "the leader's wait covers the standby's, and ends in time for a takeover");

/* A node that is not watched becomes DOWN only long after its last contact with the quorum. */
static void note_node_up(struct standby *s, uint64_t now)
{
	uint64_t waited_ms = tree_is_watched(s->svc->config, s->from) ? 0 : STANDBY_DOWN_MS - 1;

	s->watch.up_at = MAX(s->watch.up_at, now - MIN(now, waited_ms));
}

void standby_tick(struct service *svc)
{
	struct standby *s, *next;

	LL_FOREACH_SAFE(svc->standbys, s, next) {
		const struct config_node *node = service_node(svc, s->from);
		const uint64_t now = boot_time_ms();
		enum standby_verdict verdict;

		if (node && node->state != NODE_DOWN)
			note_node_up(s, now);
		verdict = standby_watch_judge(&s->watch, now);
		if (verdict == STANDBY_TAKE_OVER) {
			take_over(s);
		} else if (verdict == STANDBY_DROP) {
			if (s->watch.is_armed)
				log_warn("migrate",
					 "a job of cfs run --restart on %s is not taken over: the "
					 "command is silent, but its node is not known to be down",
					 service_node_name(svc, s->from));
			drop(s);
		} else if (verdict == STANDBY_ASK_NODE && !s->is_asking) {
			s->is_asking = true;
			service_call(svc, s->from, MSG_where,
				     &(struct msg_where_req){ .cpid = s->record.pid },
				     ASK_TIMEOUT_MS, located, s);
		}
	}
}

/* ---- heartbeats ---- */

static struct standby *add(struct service *svc, const struct msg_job_standby_req *req)
{
	const size_t addresses_size = strlen(req->addresses) + 1;
	size_t bytes = req->start.len;
	struct standby *s;

	LL_FOREACH(svc->standbys, s)
		bytes += s->record.start.len;
	if (bytes > RECORD_BYTES_MAX)
		return NULL;
	s = calloc(1, sizeof(*s) + req->start.len + req->allowed.len + addresses_size);
	if (!s)
		return NULL;
	s->svc = svc;
	s->record = *req;
	s->record.start.p = memcpy(s->data, req->start.p, req->start.len);
	s->record.addresses = memcpy(s->data + req->start.len, req->addresses, addresses_size);
	s->record.allowed.p = memcpy(s->data + req->start.len + addresses_size, req->allowed.p,
				     req->allowed.len);
	LL_PREPEND(svc->standbys, s);
	return s;
}

static int take_heartbeat(struct service *svc, uint32_t from, const struct msg_job_standby_req *req,
			  uint64_t now)
{
	struct standby *s;

	LL_FOREACH(svc->standbys, s)
		if (s->record.key == req->key && s->record.term == req->term)
			break;
	if (!s && was_taken_over(svc, req))
		return -ESTALE;
	if (s && req->has_ended)
		drop(TAKE_PTR(s));
	if (!s && (req->has_ended || !req->start.len))
		return -ENOENT;
	s = s ? s : add(svc, req);
	if (!s)
		return -ENOSPC;
	s->from = from;
	s->record.count = req->count;
	s->record.limit = req->limit;
	s->record.node = req->node;
	s->watch = (struct standby_watch){ .is_armed = req->stamp != 0,
					   .stamp = req->stamp ? req->stamp : now,
					   .up_at = now };
	return 0;
}

static void on_standby(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_standby_rep rep = { .stamp = boot_time_ms() };

	rpc_reply(rq, take_heartbeat(ctx, rpc_conn_peer(conn)->node_id, msg, rep.stamp), &rep);
}

void standby_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_job_standby, on_standby, svc);
}
