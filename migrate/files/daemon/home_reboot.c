/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-home does the copying, since cfs-migrated has only seconds to stop. It inherits a lock on the
 * store, for which cfsd.service and the jobs' connections wait.
 */
#include "migrate/files/daemon/home_reboot.h"

#include <errno.h>
#include <fcntl.h>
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
#include "migrate/files/tmp_files.h"
#include "migrate/guest/context.h"

/* Files of the store, each with a boot id. */
#define SAVED_IN "saved-in"
#define SHUT_DOWN "shut-down"

static int open_store(const char *state_dir)
{
	return open(PATH_JOIN(state_dir, TMP_FILES_STORE), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void start(struct service *svc, int store, const char *verb, const char *uids)
{
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-home", svc->conf.state_dir,
			   service_node_name(svc, svc->conf.node_id), verb, uids, "0"),
		SPAWN_FDS(-1, -1, STDERR_FILENO, store),
		.is_detached = true,
	};
	int r = flock(store, LOCK_SH | LOCK_NB) ? -errno : service_spawn(svc, o);

	if (r < 0)
		log_error("migrate", "cannot %s the files in /tmp of the jobs that are away: %s",
			  verb, strerror(-r));
}

void home_reboot_prepare(struct service *svc, const uint32_t *uids, size_t nr_uids)
{
	const struct config_node *self = service_node(svc, svc->conf.node_id);
	_cleanup_free_ char *list = calloc(nr_uids + 1, sizeof("4294967295,"));
	_cleanup_close_ int store = -1;
	char boot[BOOT_ID_LEN];
	size_t len = 0;

	if (!nr_uids || !list || boot_id(boot) ||
	    !(machine_is_stopping() || (self && self->use == NODE_DRAINED)))
		return;
	for (size_t i = 0; i < nr_uids; i++)
		len += (size_t)sprintf(list + len, "%u,", uids[i]);
	mkdir(PATH_JOIN(svc->conf.state_dir, TMP_FILES_STORE), 0700);
	store = open_store(svc->conf.state_dir);
	homefs_store(store, SAVED_IN, boot, sizeof(boot));
	if (machine_is_stopping())
		homefs_store(store, SHUT_DOWN, boot, sizeof(boot));
	start(svc, store, "save", list);
}

void home_reboot_finish(struct service *svc)
{
	_cleanup_close_ int store = open_store(svc->conf.state_dir);
	_cleanup_free_ char *saved_in = NULL;
	char boot[BOOT_ID_LEN];

	if (store < 0 || boot_id(boot))
		return;
	if (homefs_load(store, SAVED_IN, &saved_in) == BOOT_ID_LEN &&
	    !memcmp(saved_in, boot, BOOT_ID_LEN)) {
		unlinkat(store, TMP_FILES_ARCHIVE, 0);
		unlinkat(store, SHUT_DOWN, 0);
	} else if (homefs_has(store, TMP_FILES_ARCHIVE)) {
		start(svc, store, "restore", "0");
	}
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
	_cleanup_close_ int root = private_root(getpid()), store = open_store(m->state_dir);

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
	_cleanup_close_ int store = open_store(state_dir);
	_cleanup_free_ char *boot = NULL;

	if (store >= 0 && !flock(store, LOCK_EX) &&
	    homefs_load(store, SHUT_DOWN, &boot) == BOOT_ID_LEN)
		memcpy(ret_boot, boot, BOOT_ID_LEN);
}
