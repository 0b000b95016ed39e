/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/monitor.h"

#include <errno.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/process/handle.h"
#include "migrate/vm/qemu_args.h"
#include "migrate/vm/qmp.h"

/* QEMU does not answer while it flushes the disk, which may wait for a failover. */
enum { POLL_MS = 20, RETRY_MS = 500, ANSWER_TIMEOUT_MS = 60000 };
/* A full disk is reported again after so long without an error. */
enum { FULL_QUIET_MS = 60000 };

#define ENDED "QEMU has ended"
#define FLUSH_FAILED "Error flushing drive"
#define COMMAND(name) "'execute':'" name "'\n"
#define COMMAND_WITH(name, arguments) "'execute':'" name "','arguments':{" arguments "}\n"
#define PREPARE(capability, state) \
	COMMAND_WITH("getfd", "'fdname':'stream'") \
	COMMAND_WITH("migrate-set-capabilities", \
		     "'capabilities':[{'capability':'events','state':true}," \
		     "{'capability':'" capability "','state':" state "}]")
/* QEMU's defaults are 128 MiB/s and 300 ms. */
#define MIGRATE \
	COMMAND_WITH("migrate-set-parameters", "'max-bandwidth':100000000000,'downtime-limit':50") \
	COMMAND_WITH("migrate", "'uri':'fd:stream'")

static const char *const commands[] = {
	/* QMP has no flush. This command begins with one, and then refuses the new name. */
	[VM_DO_FLUSH] = COMMAND_WITH("blockdev-reopen", "'options':[{'driver':'file','filename':'',"
							"'node-name':'" QEMU_FILE_NODE "'}]"),
	[VM_DO_CONT] = COMMAND("cont"),
	[VM_DO_STOP] = COMMAND("stop"),
	[VM_DO_CANCEL] = COMMAND("migrate_cancel"),
	[VM_DO_SWITCH_OVER] = COMMAND_WITH("migrate-continue", "'state':'pre-switchover'"),
	[VM_DO_MIGRATE] = PREPARE("pause-before-switchover", "false") MIGRATE,
	[VM_DO_MIGRATE_LIVE] = PREPARE("pause-before-switchover", "true") MIGRATE,
	/* The copy must not write to the disk before the commit. */
	[VM_DO_LISTEN] = PREPARE("late-block-activate", "true")
		COMMAND_WITH("migrate-incoming", "'uri':'fd:stream'"),
};

enum batch { BATCH_NONE, BATCH_QUERY, BATCH_COMMANDS, BATCH_FLUSH, BATCH_OF_EARLIER_GOAL };

struct monitor {
	struct qmp *qmp; /* NULL: QEMU has ended */
	const char *job;
	uv_timer_t timer;
	enum batch batch; /* that QEMU has yet to answer */
	int stream; /* until QEMU has it; -1 */
	enum vm_goal goal;
	bool is_pursuing, has_switched_over, has_logged;
	bool needs_flush, has_lost_disk;
	uint64_t full_ms; /* when the disk was last full; 0: never */
	monitor_disk_error disk_error;
	void *owner;
	struct move_progress *progress;
	monitor_done done;
	void *ctx;
};

static void timer_expired(uv_timer_t *timer);

static void wake_in(struct monitor *m, uint64_t ms)
{
	uv_timer_start(&m->timer, timer_expired, ms, 0);
}

static void report(struct monitor *m, const char *reason)
{
	const monitor_done done = TAKE_PTR(m->done);

	m->progress = NULL;
	if (done)
		done(m->ctx, reason);
}

static void finish(struct monitor *m, const char *reason)
{
	m->is_pursuing = reason && m->goal == VM_RUN && m->qmp && !m->has_lost_disk;
	if (m->is_pursuing) {
		if (!m->has_logged)
			log_warn("migrate", "the virtual machine of job %s cannot resume yet: %s",
				 m->job, reason);
		m->has_logged = true;
		wake_in(m, RETRY_MS);
	}
	report(m, reason);
}

void monitor_lose_disk(struct monitor *m)
{
	if (m->has_lost_disk)
		return;
	m->has_lost_disk = true;
	m->disk_error(m->owner, false);
	finish(m, VM_DISK_LOST);
}

static void send_batch(struct monitor *m, enum batch batch, const char *lines, int fd)
{
	m->batch = batch;
	qmp_send(m->qmp, lines, fd);
	wake_in(m, ANSWER_TIMEOUT_MS);
}

static void timer_expired(uv_timer_t *timer)
{
	struct monitor *m = timer->data;

	if (!m->is_pursuing)
		return;
	if (m->has_lost_disk)
		finish(m, VM_DISK_LOST);
	else if (!m->qmp)
		finish(m, ENDED);
	else if (m->batch)
		finish(m, "QEMU has not answered for a minute");
	else
		send_batch(m, BATCH_QUERY, COMMAND("query-migrate") COMMAND("query-status"), -1);
}

static void command(struct monitor *m, enum vm_action action)
{
	_cleanup_close_ int stream = action >= VM_DO_MIGRATE ? TAKE_FD(m->stream) : -1;

	m->has_switched_over |= action == VM_DO_SWITCH_OVER;
	send_batch(m, action == VM_DO_FLUSH ? BATCH_FLUSH : BATCH_COMMANDS, commands[action],
		   stream);
}

static const char *string_in(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key)) ?: "";
}

static void fail_with_state(struct monitor *m, const struct vm_report *r, const char *error)
{
	char reason[512];

	format_line(reason, sizeof(reason),
		    "QEMU reports the guest as %s, and its migration as %s%s%s", r->guest,
		    *r->migration ? r->migration : "none", *error ? ": " : "", error);
	finish(m, reason);
}

static void take_state(struct monitor *m, const json_t *migration, const json_t *guest)
{
	const json_t *ram = json_object_get(migration, "ram");
	const struct vm_report r = {
		.migration = string_in(migration, "status"),
		.guest = string_in(guest, "status"),
		.round = (uint32_t)json_integer_value(json_object_get(ram, "dirty-sync-count")),
		.has_stream = m->stream < 0,
		.has_switched_over = m->has_switched_over,
		.needs_flush = m->needs_flush,
		.was_disk_full = m->full_ms != 0,
		.may_retry_io = uv_now(m->timer.loop) - m->full_ms >= RETRY_MS,
	};
	const enum vm_action action = vm_goal_step(m->goal, &r);

	if (m->progress && r.has_stream) {
		m->progress->left = (uint64_t)json_integer_value(json_object_get(ram, "remaining"));
		if (m->goal == VM_PRECOPY)
			m->progress->round = r.round;
	}
	if (action == VM_WAIT)
		wake_in(m, POLL_MS);
	else if (action == VM_REACHED)
		finish(m, NULL);
	else if (action == VM_DISK_FAILED)
		monitor_lose_disk(m);
	else if (action == VM_FAILED)
		fail_with_state(m, &r, string_in(migration, "error-desc"));
	else
		command(m, action);
}

static void answered(void *ctx, const json_t *results, const char *error)
{
	struct monitor *m = ctx;
	const enum batch batch = m->batch;

	m->batch = BATCH_NONE;
	if (!m->is_pursuing)
		return;
	if (batch == BATCH_FLUSH)
		m->needs_flush = false;
	if (batch == BATCH_FLUSH && error && strstr(error, FLUSH_FAILED))
		monitor_lose_disk(m);
	else if (error && (batch == BATCH_QUERY || batch == BATCH_COMMANDS))
		finish(m, error);
	else if (batch == BATCH_QUERY)
		take_state(m, json_array_get(results, 0), json_array_get(results, 1));
	else
		wake_in(m, 0);
}

static void take_io_error(struct monitor *m, const json_t *data)
{
	const uint64_t now = uv_now(m->timer.loop);

	if (!json_is_true(json_object_get(data, "nospace")) &&
	    strcmp(string_in(data, "reason"), strerror(EDQUOT)) != 0) {
		monitor_lose_disk(m);
		return;
	}
	if (!m->full_ms || now - m->full_ms > FULL_QUIET_MS)
		m->disk_error(m->owner, true);
	m->full_ms = now;
}

static void changed(void *ctx, const json_t *event)
{
	struct monitor *m = ctx;
	const char *name = string_in(event, "event");

	if (!strcmp(name, "BLOCK_IO_ERROR"))
		take_io_error(m, json_object_get(event, "data"));
	if (!strcmp(name, "STOP") && m->goal == VM_RUN && m->full_ms)
		m->is_pursuing = true;
	if (!m->batch)
		wake_in(m, 0);
}

static void closed(void *ctx)
{
	struct monitor *m = ctx;

	qmp_free(TAKE_PTR(m->qmp));
	m->batch = BATCH_NONE;
	finish(m, ENDED);
}

int monitor_new(uv_loop_t *loop, int sock, const char *job, monitor_disk_error disk_error,
		void *owner, struct monitor **ret_monitor)
{
	static const struct qmp_events events = { answered, changed, closed };
	_cleanup_free_ struct monitor *m = calloc(1, sizeof(*m));
	_cleanup_close_ int own = sock;
	int r = m ? qmp_new(loop, TAKE_FD(own), &events, m, &m->qmp) : -ENOMEM;

	if (r)
		return r;
	m->job = job;
	m->disk_error = disk_error;
	m->owner = owner;
	m->stream = -1;
	uv_timer_init(loop, &m->timer);
	m->timer.data = m;
	send_batch(m, BATCH_COMMANDS, COMMAND("qmp_capabilities"), -1);
	*ret_monitor = TAKE_PTR(m);
	return 0;
}

void monitor_free(struct monitor *m)
{
	if (!m)
		return;
	closed(m);
	monitor_set_stream(m, -1);
	uv_close((uv_handle_t *)&m->timer, handle_free_owner);
}

bool monitor_press_power_button(struct monitor *m)
{
	if (m->batch || !m->qmp)
		return false;
	/* No goal waits for the answer. */
	send_batch(m, BATCH_OF_EARLIER_GOAL, COMMAND("system_powerdown"), -1);
	return true;
}

void monitor_set_stream(struct monitor *m, int fd)
{
	cleanup_close_p(&m->stream);
	m->stream = fd;
}

void monitor_pursue(struct monitor *m, enum vm_goal goal, struct move_progress *progress,
		    monitor_done done, void *ctx)
{
	report(m, "the move was cancelled");
	if (goal == VM_RUN)
		monitor_set_stream(m, -1);
	/* QEMU hides a failed flush when it pauses the guest, but fails all later ones. */
	m->needs_flush = m->goal != VM_LOAD;
	m->goal = goal;
	m->is_pursuing = true;
	m->has_switched_over = m->has_logged = false;
	m->progress = progress;
	m->done = done;
	m->ctx = ctx;
	if (m->batch)
		m->batch = BATCH_OF_EARLIER_GOAL;
	wake_in(m, m->batch ? ANSWER_TIMEOUT_MS : 0);
}
