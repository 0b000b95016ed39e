/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-home does the copying, since cfs-migrated has only seconds to stop. It inherits a lock on the
 * store, for which cfsd.service and the jobs' connections wait. It also holds the jobs' locks until
 * the next cfs-migrated takes them.
 */
#include "migrate/files/daemon/home_reboot.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/text_file.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/kept_locks.h"
#include "migrate/files/lock_depot.h"
#include "migrate/files/tmp_files.h"
#include "migrate/guest/context.h"

#define SHUT_DOWN "shut-down" /* in the store: a boot id */

enum { HAND_OVER_MS = 2000, ASK_MS = 1000 };
/* Answers of cfsd with a quorum, one each ASK_MS. A job that runs connects within a few seconds. */
enum { GRACE_ANSWERS = 60 };

/* The time in which the jobs can claim their locks. A process has one, as it has one depot. */
static struct {
	uv_work_t work;
	unsigned answers_left;
	uint64_t ask_at_ms;
} grace;

/* Returns when cfs-home has the jobs' locks, if it needs them. */
static void start(struct service *svc, int store, const char *verb, const char *uids,
		  bool has_locks)
{
	int ends[2] = { -1, -1 }, r = pipe2(ends, O_CLOEXEC) ? -errno : 0;
	_cleanup_close_ int taken = ends[0];
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-home", svc->conf.state_dir,
			   service_node_name(svc, svc->conf.node_id), verb, uids, "0"),
		SPAWN_FDS(-1, -1, STDERR_FILENO, store, ends[1]),
		.is_detached = true,
	};

	if (!r)
		r = flock(store, LOCK_SH | LOCK_NB) ? -errno : service_spawn(svc, o);
	cleanup_close_p(&ends[1]);
	if (r < 0)
		log_error("migrate", "cannot %s the files in /tmp of the jobs that are away: %s",
			  verb, strerror(-r));
	else if (has_locks)
		poll(&(struct pollfd){ .fd = taken, .events = POLLIN }, 1, HAND_OVER_MS);
}

static bool list_locks(const struct service *svc, int store)
{
	const int r = svc->config->level < KEPT_LOCKS_LEVEL ? 0 : kept_locks_list(store, false);

	if (r < 0)
		log_error("migrate", "cannot keep the locks of the jobs that are away: %s",
			  strerror(-r));
	return r > 0;
}

void home_reboot_prepare(struct service *svc, const uint32_t *uids, size_t nr_uids)
{
	const struct config_node *self = service_node(svc, svc->conf.node_id);
	const bool may_reboot = machine_is_stopping() || (self && self->use == NODE_DRAINED);
	_cleanup_free_ char *list = calloc(nr_uids + 1, sizeof("4294967295,"));
	_cleanup_close_ int store = -1;
	char boot[BOOT_ID_LEN];
	size_t len = 0;

	if (!list || boot_id(boot) || !((nr_uids && may_reboot) || lock_depot_keeps_any()))
		return;
	for (size_t i = 0; i < nr_uids; i++)
		len += (size_t)sprintf(list + len, "%u,", uids[i]);
	mkdir(PATH_JOIN(svc->conf.state_dir, TMP_FILES_STORE), 0700);
	store = tmp_files_open_store(svc->conf.state_dir);
	homefs_store(store, TMP_FILES_SAVED_IN, boot, sizeof(boot));
	if (machine_is_stopping())
		homefs_store(store, SHUT_DOWN, boot, sizeof(boot));
	start(svc, store, "save", list, list_locks(svc, store));
}

/* [worker] */
static void await_locks(uv_work_t *work)
{
	const struct service *svc = work->data;

	home_reboot_await(svc->conf.state_dir, (char[BOOT_ID_LEN]){ 0 });
}

static void begin_grace(uv_work_t *work, int status)
{
	(void)work;
	(void)status;
	grace.answers_left = GRACE_ANSWERS;
}

void home_reboot_finish(struct service *svc)
{
	_cleanup_close_ int store = tmp_files_open_store(svc->conf.state_dir);

	if (store < 0)
		return;
	if (tmp_files_are_of_this_boot(store)) {
		unlinkat(store, TMP_FILES_ARCHIVE, 0);
		unlinkat(store, SHUT_DOWN, 0);
	} else if (homefs_has(store, TMP_FILES_ARCHIVE)) {
		start(svc, store, "restore", "0", false);
	}
	grace.work.data = svc;
	uv_queue_work(svc->loop, &grace.work, await_locks, begin_grace);
}

/* Without the quorum, the node turns the jobs away. */
static void got_status(void *ctx, int status, const void *msg)
{
	const struct msg_status_rep *rep = msg;
	unsigned nr;

	(void)ctx;
	if (status || !rep->quorum || !grace.answers_left || --grace.answers_left)
		return;
	nr = lock_depot_release(0);
	if (nr)
		log_info("migrate",
			 "released the locks on %u files: their jobs have ended or cannot reach "
			 "this node",
			 nr);
}

void home_reboot_tick(struct service *svc)
{
	struct rpc_conn *cfsd;

	if (!grace.answers_left || uv_now(svc->loop) < grace.ask_at_ms || !lock_depot_keeps_any())
		return;
	grace.ask_at_ms = uv_now(svc->loop) + ASK_MS;
	cfsd = confwatch_own_conn(svc->conf.watch);
	if (cfsd)
		rpc_call(cfsd, MSG_status, &(struct msg_status_req){}, ASK_MS, got_status, NULL);
}

struct measurement {
	uv_work_t work;
	struct rpc_req *rq;
	const char *state_dir;
	int status;
	struct tmp_files_size size;
	size_t nr_uids;
	uint32_t uids[];
};

/* [worker] */
static void measure(uv_work_t *work)
{
	struct measurement *m = work->data;
	_cleanup_close_ int root = private_root(getpid()),
			    store = tmp_files_open_store(m->state_dir);

	if (store < 0)
		store = open(m->state_dir, O_PATH | O_CLOEXEC);
	m->status = tmp_files_measure(root, store, m->uids, m->nr_uids, &m->size);
}

static void measured(uv_work_t *work, int status)
{
	_cleanup_free_ struct measurement *m = work->data;

	rpc_reply(m->rq, status ? status : m->status,
		  &(struct msg_tmp_room_rep){ m->size.needed, m->size.room });
}

void home_reboot_on_tmp_room(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct wire_blob *uids = &((const struct msg_tmp_room_req *)msg)->uids;
	struct measurement *m = calloc(1, sizeof(*m) + uids->len);
	struct service *svc = ctx;

	(void)conn;
	if (!m) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	m->work.data = m;
	m->rq = rq;
	m->state_dir = svc->conf.state_dir;
	m->nr_uids = uids->len / sizeof(uint32_t);
	for (size_t i = 0; i < m->nr_uids; i++)
		m->uids[i] = get_le32((const uint8_t *)uids->p + i * sizeof(uint32_t));
	uv_queue_work(svc->loop, &m->work, measure, measured);
}

void home_reboot_await(const char *state_dir, char ret_boot[BOOT_ID_LEN])
{
	_cleanup_close_ int store = tmp_files_open_store(state_dir);
	_cleanup_free_ char *boot = NULL;

	if (store < 0 || flock(store, LOCK_EX))
		return;
	kept_locks_take(store);
	kept_locks_remove_list(store);
	if (homefs_load(store, SHUT_DOWN, &boot) == BOOT_ID_LEN)
		memcpy(ret_boot, boot, BOOT_ID_LEN);
}
