/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transfer of a tree's TCP and UDP sockets (docs/design/sockets.md). CRIU dumps and restores
 * them. This file keeps their state from changing meanwhile, and carries what CRIU loses. Other
 * transfers see to it that packets reach the copy.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/net/inet_diag.h"
#include "common/process/handle.h"
#include "migrate/net/inet_lock.h"
#include "migrate/net/forward/shadow.h"
#include "migrate/net/daemon/inet_mptcp.h"
#include "migrate/net/inet_state.h"
#include "migrate/net/daemon/forward_transfer.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "common/net/netns.h"

#define IMAGE "cfs-inet.img"
#define LOCKS_DIR "locked-sockets"

enum {
	ACCEPT_WAIT_MS = 5000, /* for the program to accept the connections that wait */
	HANDSHAKE_WAIT_MS = 500, /* for clients to complete their handshakes */
	CONNECT_WAIT_MS = 20, /* for the tree's own connects, while it is stopped */
	POLL_MS = 1,
};

struct inet_source {
	struct source *s;
	struct inet_sockets sockets;
	int ns, diag;
	uv_timer_t timer;
	uint64_t wait_since_ms;
	const struct inet_socket *with_queue; /* a listener with connections to accept */
	bool has_handshakes;
	int *covers; /* the locks of MPTCP listeners */
	size_t nr_covers;
	unsigned nr_locked; /* listeners */
};

static struct inet_source *state_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_inet];
}

/* ---- a note of the locked tree, so that the next cfs-migrated can unlock it ---- */

static void note_path(const struct service *svc, uint64_t move, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/" LOCKS_DIR "/%016" PRIx64, svc->conf.run_dir, move);
}

static int note_write(const struct source *s)
{
	char path[PATH_MAX], text[64];

	note_path(s->svc, s->rec.move, path);
	snprintf(text, sizeof(text), "%d %" PRIu64, s->p.root, s->tree.procs[0].start);
	return symlink(text, path) && errno != EEXIST ? -errno : 0;
}

/* Calls FN for the sockets of the noted tree, if there is one, and removes the note. */
static void note_finish(const struct service *svc, uint64_t move,
			int (*fn)(void *ctx, const struct inet_socket *socket, int fd))
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };
	char path[PATH_MAX], text[64] = "", *rest;
	struct tree_proc proc;
	pid_t root;
	int r = 0;

	note_path(svc, move, path);
	if (readlink(path, text, sizeof(text) - 1) < 0)
		return;
	root = (pid_t)strtol(text, &rest, 10);
	if (!tree_proc_read(root, &proc) && proc.start == strtoull(rest, NULL, 10))
		r = inet_sockets_list(&sockets, root);
	r = r ? r : inet_sockets_each(&sockets, fn, NULL);
	if (r && r != -ESRCH)
		log_warn("migrate", "cannot release the sockets of process %d after its move: %s",
			 root, strerror(-r));
	unlink(path);
}

static int unlock_one(void *ctx, const struct inet_socket *socket, int fd)
{
	(void)ctx;
	return socket->is_mptcp ? 0 : inet_unlock(fd);
}

/* If cfs-migrated has died meanwhile, CRIU has taken the connections out of repair mode. */
static int silence_one(void *ctx, const struct inet_socket *socket, int fd)
{
	(void)ctx;
	return socket->key.peer.port ? inet_repair_begin(fd) : 0;
}

/* A move that has a record gets `stays` or `committed` later. */
static void unlock_unrecorded(struct service *svc)
{
	_cleanup_dir_ DIR *d = NULL;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" LOCKS_DIR, svc->conf.run_dir);
	mkdir(path, 0700);
	d = opendir(path);
	DIR_FOREACH(d, e) {
		snprintf(path, sizeof(path), "%s/migrate/moves/%s", svc->conf.state_dir, e->d_name);
		if (access(path, F_OK))
			note_finish(svc, strtoull(e->d_name, NULL, 16), unlock_one);
	}
}

/* ---- the source ---- */

static void refuse(struct source *s, const struct inet_socket *socket, const char *why)
{
	source_fail(s, -EOPNOTSUPP, "socket fd %d of %d %s: %s", socket->fd, socket->pid,
		    INET_KEY_TEXT(&socket->key), why);
}

/* Lists the sockets anew. Returns NULL if there are none, or if the move has failed. */
static struct inet_source *list(struct source *s)
{
	struct inet_source *is = state_of(s);
	int r = inet_sockets_list(&is->sockets, s->p.root);

	if (r)
		source_fail(s, r, "cannot list the sockets of the process: %s", strerror(-r));
	else if (s->p.kind == SOURCE_EPOCH) /* migrate/pair/obstacles.c decides */
		return is->sockets.nr && !s->error ? is : NULL;
	else if (is->sockets.nr && s->p.kind != SOURCE_MOVE)
		refuse(s, is->sockets.v, "a checkpoint cannot hold it, so wait until it is closed");
	return is->sockets.nr && !s->error ? is : NULL;
}

static void check(struct source *s)
{
	struct inet_source *is = source_state_new(s, TRANSFER_inet, sizeof(*is));

	if (!is)
		return;
	is->s = s;
	is->ns = netns_of(s->p.root);
	is->diag = inet_diag_open(is->ns);
	uv_timer_init(s->svc->loop, &is->timer);
	is->timer.data = is;
	list(s);
}

static void start_waiting(struct inet_source *is, uv_timer_cb poll)
{
	uv_update_time(is->timer.loop);
	is->wait_since_ms = uv_now(is->timer.loop);
	uv_timer_start(&is->timer, poll, POLL_MS, POLL_MS);
	poll(&is->timer);
}

static bool has_waited(const struct inet_source *is, uint64_t limit_ms)
{
	return is->s->error || uv_now(is->timer.loop) - is->wait_since_ms > limit_ms;
}

static void note_backlog(void *ctx, const struct inet_entry *e)
{
	struct inet_source *is = ctx;

	if (e->state == TCP_LISTEN && !e->queued)
		return;
	for (size_t i = 0; i < is->sockets.nr; i++) {
		const struct inet_socket *socket = &is->sockets.v[i];

		if (socket->state != TCP_LISTEN || !inet_key_covers(&socket->key, &e->key))
			continue;
		if (e->state == TCP_LISTEN)
			is->with_queue = socket;
		else
			is->has_handshakes = true;
	}
}

/* The handshakes come first: one that ends in between is then found in its queue. */
static void read_backlog(struct inet_source *is, bool with_handshakes)
{
	is->with_queue = NULL;
	is->has_handshakes = false;
	if (with_handshakes)
		inet_diag_each(is->diag, IPPROTO_TCP, INET_STATE(TCP_SYN_RECV), note_backlog, is);
	inet_diag_each(is->diag, IPPROTO_TCP, INET_STATE(TCP_LISTEN), note_backlog, is);
}

static void refuse_backlog(struct inet_source *is)
{
	if (is->with_queue)
		refuse(is->s, is->with_queue,
		       "the program has not accepted the connections that wait there, so try "
		       "again");
}

/* CRIU cannot dump a connection that no process has accepted yet. */
static void await_accept(uv_timer_t *timer)
{
	struct inet_source *is = timer->data;

	read_backlog(is, !has_waited(is, HANDSHAKE_WAIT_MS));
	if (is->has_handshakes || (is->with_queue && !has_waited(is, ACCEPT_WAIT_MS)))
		return;
	refuse_backlog(is);
	uv_timer_stop(timer);
	source_stage_release(is->s);
}

static int open_cover(void *key)
{
	return shadow_open(key, SHADOW_TAKEN_PORT, (struct socket_owner){ 0 });
}

/* MPTCP takes no filter. But of two listeners on one address, the newer gets the SYNs. */
static int cover(struct inet_source *is, const struct inet_socket *socket)
{
	struct inet_key key = socket->key;
	int fd = netns_run(is->ns, open_cover, &key);
	int r = fd < 0 ? fd : ARRAY_ADD(is->covers, is->nr_covers, fd);

	if (r)
		cleanup_close_p(&fd);
	return r;
}

static void uncover(struct inet_source *is)
{
	while (is->nr_covers)
		close(is->covers[--is->nr_covers]);
}

static int lock_listener(void *ctx, const struct inet_socket *socket, int fd)
{
	struct inet_source *is = ctx;

	if (socket->state != TCP_LISTEN || inet_has_own_filter(fd))
		return 0;
	is->nr_locked++;
	return socket->is_mptcp ? cover(is, socket) : inet_lock(fd, INET_LOCK_NEW);
}

static int keep_from_criu(struct source *s, int fd)
{
	char name[INET_MPTCP_NAME_MAX];
	int r = inet_mptcp_name(fd, name);

	if (!r && s->criu)
		criu_add_external(s->criu, name);
	return r;
}

/* UDP sockets go on queueing datagrams, as those of any stopped process do. */
static int lock_tcp(void *ctx, const struct inet_socket *socket, int fd)
{
	struct inet_source *is = ctx;

	if (socket->key.protocol != IPPROTO_TCP || inet_has_own_filter(fd))
		return 0; /* The plan refuses such a filter after the dump. */
	is->nr_locked += socket->state == TCP_LISTEN;
	if (socket->is_mptcp)
		return cover(is, socket) ?: keep_from_criu(is->s, fd);
	return inet_lock(fd, INET_LOCK_ALL);
}

/* Returns true if it has locked listeners. */
static bool lock(struct inet_source *is, int (*fn)(void *is, const struct inet_socket *, int fd))
{
	int r = is->s->error ? is->s->error : note_write(is->s);

	is->nr_locked = 0;
	r = r ? r : inet_sockets_each(&is->sockets, fn, is);
	if (r)
		source_fail(is->s, r, "cannot lock the sockets of the process: %s", strerror(-r));
	return !r && is->nr_locked;
}

static void lock_running(struct source *s)
{
	if (lock(state_of(s), lock_listener))
		start_waiting(state_of(s), await_accept);
	else
		source_stage_release(s);
}

static void quiesce(struct source *s)
{
	const struct inet_source *is = list(s);

	if (!is)
		return;
	source_stage_hold(s);
	forward_before_lock(s, STEP_QUIESCE, &is->sockets, is->diag, lock_running);
}

static int is_connecting(void *ctx, const struct inet_socket *socket, int fd)
{
	struct inet_socket now;

	(void)ctx;
	return socket->state == TCP_SYN_SENT && inet_socket_read(fd, &now) &&
	       now.state == TCP_SYN_SENT;
}

static void lock_stopped(struct source *s)
{
	struct inet_source *is = state_of(s);

	if (lock(is, lock_tcp) && s->p.kind != SOURCE_EPOCH) {
		read_backlog(is, false);
		refuse_backlog(is);
	}
	source_stage_release(s);
}

/* CRIU restores a connect by starting it again, and fails if the peer answers at once. */
static void await_connects(uv_timer_t *timer)
{
	struct inet_source *is = timer->data;

	if (is->s->p.kind != SOURCE_EPOCH && !has_waited(is, CONNECT_WAIT_MS) &&
	    inet_sockets_each(&is->sockets, is_connecting, NULL) > 0)
		return;
	uv_timer_stop(timer);
	forward_before_lock(is->s, STEP_STOP, &is->sockets, is->diag, lock_stopped);
}

static void stopped(struct source *s)
{
	struct inet_source *is = list(s);

	if (!is)
		return;
	source_stage_hold(s);
	start_waiting(is, await_connects);
}

static int dump_options(struct source *s, struct criu_options *o)
{
	o->tcp_established = s->p.kind != SOURCE_CHECKPOINT;
	return 0;
}

static int replace_mptcp(void *ctx, const struct inet_socket *socket, int fd)
{
	const struct source *s = ctx;

	return socket->is_mptcp ? inet_mptcp_replace(s->images_path, socket, fd) : 0;
}

static void dumped(struct source *s)
{
	const struct inet_source *is = state_of(s);
	uint32_t elapsed_ms = s->p.kind == SOURCE_EPOCH ?
				      0 :
				      (uint32_t)((uv_hrtime() - s->begun_at) / 1000000);
	_cleanup_inet_sockets_ struct inet_sockets unbound = { 0 };
	int r = is->sockets.lacks_some ? inet_sockets_list_unbound(&unbound, s->p.root) : 0;
	struct wire_writer w;

	if (!r && !is->sockets.nr && !unbound.nr)
		return;
	wire_writer_init(&w);
	if (!r && is->nr_covers)
		r = inet_sockets_each(&is->sockets, replace_mptcp, s);
	r = r ? r :
		inet_state_save(&is->sockets, is->ns, elapsed_ms, !forward_takes_datagrams(s), &w);
	r = r ? r : inet_state_save(&unbound, is->ns, elapsed_ms, false, &w);
	r = r ? r : images_write(s->images_path, IMAGE, 0, w.buf, w.len);
	wire_writer_release(&w);
	if (r)
		source_fail(s, r, "cannot save the sockets of the process: %s", strerror(-r));
}

/* The kernel tells of such a program only by removing it, so this must wait for the commit. */
static int report_lost_program(void *ctx, const struct inet_socket *socket, int fd)
{
	struct source *s = ctx;

	if (inet_option_set(fd, SOL_SOCKET, SO_DETACH_REUSEPORT_BPF, 0))
		return 0;
	source_warn(
		s,
		"socket %s has lost its SO_REUSEPORT program: restart the process if it needs that",
		INET_KEY_TEXT(&socket->key));
	return 0;
}

static void committed(struct source *s)
{
	note_finish(s->svc, s->rec.move, silence_one);
	if (state_of(s))
		inet_sockets_each(&state_of(s)->sockets, report_lost_program, s);
}

static void stays(struct source *s)
{
	if (state_of(s))
		uncover(state_of(s));
	note_finish(s->svc, s->rec.move, unlock_one);
}

static void release_source(struct source *s)
{
	struct inet_source *is = state_of(s);

	if (!is)
		return;
	uncover(is);
	free(is->covers);
	inet_sockets_release(&is->sockets);
	cleanup_close_p(&is->diag);
	cleanup_close_p(&is->ns);
	uv_close((uv_handle_t *)&is->timer, handle_free_owner);
}

/* ---- the target ---- */

static bool has_image(const struct target *t)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" IMAGE, t->images_path);
	return !access(path, F_OK);
}

/* Returns the length, or -errno; -ENOENT if the tree has no sockets. */
static int read_image(const struct target *t, char **ret_bytes)
{
	size_t len;

	return file_load(t->images_path, IMAGE, INT32_MAX - 1, ret_bytes, &len) ?: (int)len;
}

static int restore_options(struct target *t, struct criu_options *o)
{
	o->tcp_established = has_image(t);
	return 0;
}

static void restored(struct target *t)
{
	_cleanup_free_ char *bytes = NULL;
	int r = read_image(t, &bytes);
	const char *option = NULL;

	if (r == -ENOENT)
		return;
	if (r >= 0)
		r = inet_state_restore(&(struct wire_blob){ bytes, (uint32_t)r },
				       t->guest->job.root, &option);
	if (option)
		target_fail(
			t,
			"socket option %s: this kernel lacks the option or its value, so choose "
			"another node",
			option);
	else if (r)
		target_fail(t, "cannot restore the sockets: %s", strerror(-r));
}

/* The cfs-job was started by move_begin, before the source began to count. */
static uint32_t ms_since_start(pid_t job)
{
	struct proc_stat st;

	return proc_stat_read(job, &st) ? 0 : (uint32_t)(proc_age_ns(st.start_ticks) / 1000000);
}

static void resume(struct target *t)
{
	_cleanup_free_ char *bytes = NULL;
	pid_t job = t->guest->job.root;
	int r = read_image(t, &bytes);

	if (r == -ENOENT)
		return;
	if (r >= 0)
		r = inet_state_resume(&(struct wire_blob){ bytes, (uint32_t)r }, job,
				      ms_since_start(job));
	if (r)
		log_warn("migrate", "cannot unlock all sockets of job %s: %s", t->id, strerror(-r));
}

/* The peers must not learn of the copy's end, because the original goes on. */
static void discarded(struct target *t)
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };

	if (has_image(t) && t->guest && !inet_sockets_list(&sockets, t->guest->job.root))
		inet_sockets_each(&sockets, silence_one, NULL);
}

const struct transfer inet_transfer = {
	.skips = SKIP_VMS,
	.handlers = unlock_unrecorded,
	.source_stage = {
		[SOURCE_STAGE_CHECK] = check,
		[SOURCE_STAGE_QUIESCE] = quiesce,
		[SOURCE_STAGE_STOPPED] = stopped,
		[SOURCE_STAGE_DUMPED] = dumped,
	},
	.dump_options = dump_options,
	.committed = committed,
	.stays = stays,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_RESTORED] = restored, [TARGET_STAGE_RESUME] = resume },
	.restore_options = restore_options,
	.discarded = discarded,
};
