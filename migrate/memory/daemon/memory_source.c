/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The source's part in the transfer of memory: rounds of pre-copy while the tree runs, and a last
 * round after the dump. A worker scans and reads, one step at a time, while the loop sends the
 * batch before. A round ends when the target has answered all its batches.
 */
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/fault.h"
#include "common/log.h"
#include "migrate/memory/batch.h"
#include "migrate/memory/track.h"
#include "migrate/memory/daemon/memory.h"
#include "migrate/move/source_state.h"
#include "migrate/plan/depends.h"
#include "wire/errors.h"

#define CALL_TIMEOUT_MS 30000
#define CALLS_MAX 16 /* unanswered batches */
#define BACKLOG_MAX (512u << 10) /* more would only delay the other messages to that node */
#define WAIT_MS 20

enum step { STEP_SCAN, STEP_SCAN_LAST, STEP_READ };

struct sender {
	struct source *s;
	struct precopy precopy; /* the worker's while is_working */
	char program[PATH_MAX];
	uv_work_t work;
	enum step step;
	ssize_t result; /* of the step */
	bool is_working, is_connecting, is_read, is_open;
	uint8_t *buffers[2];
	uint8_t *reading, *ready; /* one of the buffers each; NULL: none */
	size_t ready_len;
	unsigned nr_calls, round;
	uint64_t round_bytes, bytes_before;
	bool holds, is_lending;
};

static struct sender *sender_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_memory];
}

static bool has_failed(const struct sender *m)
{
	return m->s->error || m->s->transfers.told_stays;
}

static const char *target_name(const struct source *s)
{
	return service_node_name(s->svc, s->p.target);
}

__attribute__((format(printf, 2, 3))) static void log_pause(struct source *s, const char *fmt, ...)
{
	char why[REASON_MAX / 2];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why, sizeof(why), fmt, ap);
	va_end(ap);
	log_info("migrate", "pid %u is stopped while memory is copied, because %s", s->p.cpid, why);
}

/* ---- a round ---- */

static void go_on(struct sender *m);

static void do_step(uv_work_t *work)
{
	struct sender *m = work->data;

	if (m->step == STEP_SCAN)
		m->result = precopy_scan(&m->precopy);
	else if (m->step == STEP_SCAN_LAST)
		m->result = precopy_scan_last(&m->precopy, &m->s->tree, m->s->images_path);
	else
		m->result = precopy_next_batch(&m->precopy, m->reading);
}

static void step_done(uv_work_t *work, int status)
{
	struct sender *m = work->data;

	m->is_working = false;
	m->s->progress.left = m->precopy.left;
	if (status || m->result < 0)
		source_fail(m->s, status ? status : (int)m->result,
			    "cannot read the memory of the process: %s",
			    strerror(status ? -status : (int)-m->result));
	else if (m->step != STEP_READ)
		m->round_bytes = m->precopy.left;
	m->is_read = m->step == STEP_READ ? m->result == 0 : m->precopy.left == 0;
	if (m->step != STEP_READ || m->result <= 0)
		m->reading = NULL;
	go_on(m);
}

static void start_step(struct sender *m, enum step step)
{
	m->step = step;
	m->is_working = true;
	m->work.data = m;
	uv_queue_work(m->s->svc->loop, &m->work, do_step, step_done);
}

static void start_round(struct sender *m, enum step scan)
{
	m->bytes_before = m->round_bytes;
	m->is_read = false;
	if (scan == STEP_SCAN && !m->precopy.lazy)
		m->s->progress.round = ++m->round;
	start_step(m, scan);
}

static void send_failed(struct sender *m, int status)
{
	source_fail(m->s, status == -ENOMEM ? status : -EHOSTUNREACH, "sending to %s failed: %s",
		    target_name(m->s), wire_error_text(status));
}

static void sent(void *ctx, int status, const void *rep)
{
	struct sender *m = ctx;

	(void)rep;
	m->nr_calls--;
	if (!status)
		status = fault_hit(FAULT_move_source_pages);
	if (status)
		send_failed(m, status);
	go_on(m);
}

static void send_batch(void *ctx, int status, struct rpc_conn *conn)
{
	struct sender *m = ctx;
	struct msg_pages_put_req req = { m->s->rec.move, { m->ready, (uint32_t)m->ready_len } };

	m->is_connecting = false;
	if (!status && m->nr_calls && rpc_conn_backlog(conn) > BACKLOG_MAX)
		return; /* the next answer brings us back */
	if (!status)
		status = rpc_call(conn, MSG_pages_put, &req, CALL_TIMEOUT_MS, sent, m);
	if (status)
		send_failed(m, status);
	m->nr_calls += !status;
	m->s->progress.sent += m->ready_len;
	m->ready = NULL;
	go_on(m);
}

static void release_stage(struct sender *m)
{
	m->holds = false;
	source_stage_release(m->s);
}

static void round_done(struct sender *m)
{
	struct precopy *p = &m->precopy;
	int r;

	if (!p->is_last_round && precopy_goes_on(m->round, m->round_bytes, m->bytes_before)) {
		start_round(m, STEP_SCAN);
		return;
	}
	if (!p->is_last_round && p->note[0])
		log_pause(m->s, "%s", p->note);
	r = p->is_last_round && p->lazy ? memory_loan_record(m->s, p) : 0;
	if (r)
		source_fail(m->s, r, "cannot keep the memory on the source: %s", strerror(-r));
	release_stage(m);
}

/* Does whatever can be done now. May free M. */
static void go_on(struct sender *m)
{
	bool is_quiet = !m->is_working && !m->is_connecting && !m->nr_calls && !m->is_lending;

	if (!m->holds)
		return;
	if (has_failed(m)) {
		if (is_quiet)
			release_stage(m);
		return;
	}
	if (!m->is_working && m->reading && !m->ready) {
		m->ready = TAKE_PTR(m->reading);
		m->ready_len = (size_t)m->result;
	}
	if (!m->is_working && !m->reading && !m->is_read) {
		m->reading = m->buffers[m->ready == m->buffers[0]];
		start_step(m, STEP_READ);
	}
	if (m->ready && !m->is_connecting && m->nr_calls < CALLS_MAX) {
		m->is_connecting = true;
		service_connect(m->s->svc, m->s->p.target, send_batch, m);
	} else if (is_quiet && m->is_read && !m->ready) {
		round_done(m);
	}
}

/* ---- the stages ---- */

static void opened(void *ctx, int status, const void *msg)
{
	const struct msg_pages_open_rep *rep = msg;
	struct sender *m = ctx;

	if (status)
		send_failed(m, status);
	else if (*rep->problem)
		log_pause(m->s, "on %s %s", target_name(m->s), rep->problem);
	m->is_open = !status && !*rep->problem;
	if (!m->is_open || has_failed(m)) {
		release_stage(m);
		return;
	}
	if (!m->precopy.lazy)
		m->s->progress.phase = MOVE_PHASE_PRECOPY;
	start_round(m, STEP_SCAN);
}

static void free_sender(uv_work_t *work, int status)
{
	struct sender *m = work->data;

	(void)status;
	free(m->buffers[0]);
	free(m->buffers[1]);
	free(m);
}

static struct sender *new_sender(struct source *s)
{
	struct sender *m = calloc(1, sizeof(*m));

	if (!m)
		return NULL;
	m->s = s;
	m->work.data = m;
	snprintf(m->program, sizeof(m->program), "%s/cfs-pages", s->svc->conf.programs);
	m->precopy = (struct precopy){ m->program, s->p.root, s->p.writer, s->p.lazy };
	m->buffers[0] = malloc(BATCH_MAX);
	m->buffers[1] = malloc(BATCH_MAX);
	if (m->buffers[0] && m->buffers[1])
		return m;
	free_sender(&m->work, 0);
	return NULL;
}

static void hold_stage(struct sender *m)
{
	m->holds = true;
	source_stage_hold(m->s);
}

static void prepare(struct source *s)
{
	const char *problem;
	struct sender *m;

	if (!precopy_is_worth_it(&s->tree))
		return;
	problem = track_kernel_problem();
	if (problem) {
		log_pause(s, "on %s %s", service_node_name(s->svc, s->svc->conf.node_id), problem);
		return;
	}
	m = new_sender(s);
	if (!m) {
		source_fail(s, -ENOMEM, "out of memory");
		return;
	}
	s->transfers.state[TRANSFER_memory] = m;
	hold_stage(m);
	service_call(s->svc, s->p.target, MSG_pages_open,
		     &(struct msg_pages_open_req){ .move = s->rec.move, .lazy = m->precopy.lazy },
		     CALL_TIMEOUT_MS, opened, m);
}

static bool is_in_use(const struct sender *m)
{
	return m && m->is_open && precopy_has_offer(&m->precopy);
}

static int write_offer(struct source *s, struct criu_options *o)
{
	const struct sender *m = sender_of(s);

	(void)o;
	return is_in_use(m) ? precopy_write_offer(&m->precopy, s->images_path) : 0;
}

static void lent(struct source *s, int status)
{
	struct sender *m = sender_of(s);

	m->is_lending = false;
	if (status)
		source_fail(s, status, "cannot keep the memory on the source: %s",
			    strerror(-status));
	go_on(m);
	source_unpend(s);
}

/* Not earlier, because an exec would replace the memory. CRIU goes on meanwhile. */
static void stopped(struct source *s)
{
	struct sender *m = sender_of(s);
	int r;

	if (!is_in_use(m) || !m->precopy.lazy)
		return;
	m->is_lending = true;
	s->pending++;
	r = memory_loan_open(s, &m->precopy, lent);
	if (r)
		lent(s, r);
}

static void dumped(struct source *s)
{
	struct sender *m = sender_of(s);

	if (!is_in_use(m))
		return;
	hold_stage(m);
	start_round(m, STEP_SCAN_LAST);
}

static void stays(struct source *s)
{
	memory_loan_close(s->svc, s->rec.move);
}

static void end_tracking(uv_work_t *work)
{
	precopy_release(&((struct sender *)work->data)->precopy);
}

static void release(struct source *s)
{
	struct sender *m = sender_of(s);

	if (m)
		uv_queue_work(s->svc->loop, &m->work, end_tracking, free_sender);
}

/* ---- a job whose memory is still being filled ---- */

static void stop_waiting(uv_handle_t *timer)
{
	struct source *s = timer->data;

	free(timer);
	source_stage_release(s);
}

static bool must_wait(const struct source *s)
{
	struct fill_status status;

	return !s->error && s->p.guest && memory_is_filling(s->p.guest, &status);
}

static void look_again(uv_timer_t *timer)
{
	if (!must_wait(timer->data))
		uv_close((uv_handle_t *)timer, stop_waiting);
}

/* CRIU would take the pages that are not yet in place for zeros. */
static void wait_for_fill(struct source *s)
{
	uv_timer_t *timer;

	if (s->p.dry || !must_wait(s))
		return;
	timer = malloc(sizeof(*timer));
	if (!timer) {
		source_fail(s, -ENOMEM, "out of memory");
		return;
	}
	uv_timer_init(s->svc->loop, timer);
	timer->data = s;
	source_stage_hold(s);
	uv_timer_start(timer, look_again, WAIT_MS, WAIT_MS);
}

static bool guest_progress(const struct guest *g, struct move_progress *ret)
{
	struct fill_status status;

	if (!memory_is_filling(g, &status) || !status.source)
		return false;
	*ret = (struct move_progress){ .phase = MOVE_PHASE_FETCH,
				       .sent = status.total - status.absent,
				       .left = status.absent,
				       .source = (uint32_t)status.source };
	return true;
}

static void depends(struct service *svc, const struct source_params *p, const struct tree *tree)
{
	struct move_progress progress;

	if (p->dry && p->lazy && precopy_is_worth_it(tree))
		depends_add(p->depends, "memory", svc->conf.node_id, "until it has been fetched");
	else if (!p->dry && p->guest && guest_progress(p->guest, &progress))
		depends_add(p->depends, "memory", progress.source, "until it has been fetched");
}

static void handlers(struct service *svc)
{
	const char *problem = track_kernel_problem();

	if (problem)
		log_info("migrate",
			 "processes that leave this node are stopped while their memory "
			 "is copied, because %s",
			 problem);
	memory_target_handlers(svc);
	memory_loan_handlers(svc);
}

const struct transfer memory_transfer = {
	.skips = SKIP_VMS,
	.handlers = handlers,
	.depends = depends,
	.guest_progress = guest_progress,
	.unfetched = memory_loan_unfetched,
	.source_stage = { [SOURCE_STAGE_CHECK] = wait_for_fill,
			  [SOURCE_STAGE_PREPARE] = prepare,
			  [SOURCE_STAGE_STOPPED] = stopped,
			  [SOURCE_STAGE_DUMPED] = dumped },
	.dump_options = write_offer,
	.stays = stays,
	.source_release = release,
	.target_stage = { [TARGET_STAGE_RESTORE] = memory_target_restore,
			  [TARGET_STAGE_RESTORED] = memory_target_restored },
	.restore_options = memory_target_criu_started,
	.discarded = memory_target_release,
	.target_release = memory_target_release,
};
