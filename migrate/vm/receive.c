/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One chain of steps starts QEMU and ends when it has loaded the stream. In a move, vm_receive
 * starts that chain while the original runs. In a restart, the stage RESTORE does.
 */
#include "migrate/vm/receive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/fault.h"
#include "common/file.h"
#include "common/input.h"
#include "migrate/net/guest/address_acquire.h"
#include "migrate/move/target_state.h"
#include "migrate/vm/launch.h"
#include "migrate/vm/qemu_output.h"

struct receiver {
	struct vm_start start; /* until QEMU is launched */
	char *saved; /* in a restart: what `start` borrows from */
	int stream; /* QEMU's end, until the monitor has it; -1 */
	uv_pipe_t pipe; /* our end */
	int image; /* in a restart: the saved stream; -1 */
	char *part; /* of it, for `write` */
	uv_write_t write;
	uv_shutdown_t shutdown;
	struct rpc_req *rq; /* vm_receive, until it is answered */
	bool is_loading; /* the chain holds a count in `pending` */
	bool holds_stage;
	char error[REASON_MAX]; /* the monitor's, while cfs-job is asked for QEMU's own message */
};

static struct receiver *receiver_of(const struct target *t)
{
	return t->transfers.state[TRANSFER_vm];
}

static void set_reason(struct target *t, const char *reason)
{
	if (!*t->reason)
		format_line(t->reason, sizeof(t->reason), "%s", reason);
}

/* False if the restore has failed, with ERROR in STEP or before. */
static bool goes_on(struct target *t, const char *step, int error)
{
	if (!*t->reason && (error || !t->guest || t->state == TARGET_GONE))
		format_line(t->reason, sizeof(t->reason), "cannot %s: %s", step,
			    strerror(error ? -error : ECANCELED));
	return t->guest && !*t->reason;
}

/* ---- the end of the stage RESTORE ---- */

static void streams_continued(void *t, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	goes_on(t, "connect the console", status);
	target_stage_release(t);
}

static void continue_streams(struct target *t)
{
	int r = -ENOMEM;

	/* Without any open stream, move_restore has left no packet. */
	t->pipes = t->pipes ?: calloc(1, sizeof(*t->pipes));
	if (t->pipes && goes_on(t, "connect the console", 0)) {
		t->pipes->op = JOB_VM_STREAMS;
		r = jobctl_call(t->guest->jc, t->pipes, -1, streams_continued, t);
	}
	if (r)
		streams_continued(t, r, NULL, -1);
}

/* ---- the chain, from its last step to its first ---- */

static void answer_receive(struct target *t)
{
	struct rpc_req *rq = TAKE_PTR(receiver_of(t)->rq);

	if (rq)
		rpc_reply(rq, 0, &(struct msg_vm_receive_rep){ t->reason });
}

static void end_chain(struct target *t)
{
	answer_receive(t);
	receiver_of(t)->is_loading = false;
	if (receiver_of(t)->holds_stage)
		continue_streams(t);
	target_unpend(t);
}

static void got_output(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;
	struct text said = { 0 }, line;

	(void)fd;
	if (!status)
		said = text_of((const char *)rep->data, rep->len[0] + rep->len[1]);
	if (!*t->reason && qemu_output_error(said, &line))
		format_line(t->reason, sizeof(t->reason), "%s: %.*s", receiver_of(t)->error,
			    (int)text_len(line), line.p);
	set_reason(t, receiver_of(t)->error);
	end_chain(t);
}

/* The guest has not run, so all output is QEMU's. No signal is -1, so the answer comes at once. */
static void qemu_failed(struct target *t, const char *reason)
{
	snprintf(receiver_of(t)->error, REASON_MAX, "%s", reason);
	if (!t->guest ||
	    jobctl_ask(t->guest->jc, JOB_READ, JOB_ARGS(.read.stopped_by = -1), -1, got_output, t))
		got_output(t, -ECHILD, NULL, -1);
}

static void loaded(void *t, const char *reason)
{
	if (reason)
		qemu_failed(t, reason);
	else
		end_chain(t);
}

static void listening(void *ctx, const char *reason)
{
	struct target *t = ctx;

	if (reason) {
		qemu_failed(t, reason);
		return;
	}
	answer_receive(t);
	monitor_pursue(t->guest->vm->monitor, VM_LOAD, NULL, loaded, t);
}

static void launched(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;
	char name[LIMIT_NAME_LEN];

	(void)fd;
	if (status && rep && rep->len[0])
		format_line(t->reason, sizeof(t->reason), "cannot start QEMU: %s: %s",
			    (const char *)rep->data, strerror(-status));
	if (!goes_on(t, "start QEMU", status) ||
	    !goes_on(t, "set the cgroup limits", guest_limit(t->guest, t->limits, name))) {
		end_chain(t);
		return;
	}
	monitor_set_stream(t->guest->vm->monitor, TAKE_FD(receiver_of(t)->stream));
	monitor_pursue(t->guest->vm->monitor, VM_LISTEN, NULL, listening, t);
}

static void got_layers(void *ctx, int status, const struct job_packet *rep, int fd)
{
	_cleanup_close_ int layers = fd;
	struct target *t = ctx;

	(void)rep;
	if (goes_on(t, "prepare the job", status) &&
	    vm_launch_incoming(t->guest, receiver_of(t)->start, launched, t, t->reason))
		t->guest->layers = TAKE_FD(layers);
	else
		end_chain(t);
}

/* Other transfers keep their files in the job's layers. */
static void get_layers(struct target *t)
{
	int r = t->guest ? jobctl_ask(t->guest->jc, JOB_LAYERS, NULL, -1, got_layers, t) : -ECHILD;

	if (r)
		got_layers(t, r, NULL, -1);
}

static struct receiver *begin_chain(struct target *t)
{
	struct receiver *rx = calloc(1, sizeof(*rx));

	if (!rx)
		return NULL;
	rx->stream = rx->image = -1;
	rx->is_loading = true;
	uv_pipe_init(t->svc->loop, &rx->pipe, 0);
	rx->pipe.data = rx;
	t->transfers.state[TRANSFER_vm] = rx;
	t->pending++;
	return rx;
}

/* ---- a move ---- */

static void on_check(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_vm_check_req *req = msg;
	char reason[REASON_MAX] = VM_UNKNOWN_SPEC;
	struct vm_start start;
	const bool fits = !vm_start_decode(&req->start, &start) && vm_fits_node(&start, reason);

	(void)ctx;
	(void)conn;
	rpc_reply(rq, 0, &(struct msg_vm_check_rep){ fits ? "" : reason });
}

static void on_receive(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_vm_receive_req *req = msg;
	struct target *t = target_receiving(ctx, req->move);
	const bool is_expected = t && !receiver_of(t);
	struct receiver *rx = is_expected ? begin_chain(t) : NULL;

	(void)conn;
	if (!rx) {
		rpc_reply(rq, is_expected ? -ENOMEM : -ESTALE, NULL);
		return;
	}
	rx->rq = rq;
	t->guest->root = (pid_t)req->root;
	rx->stream = vm_start_decode(&req->start, &rx->start) ?: vm_open_stream(&rx->pipe);
	if (goes_on(t, "receive the virtual machine", rx->stream < 0 ? rx->stream : 0))
		get_layers(t);
	else
		end_chain(t);
}

/* A write fails only if QEMU has closed the stream. The chain then finds out why. */
static void written(uv_write_t *write, int status)
{
	(void)status;
	rpc_reply(write->data, 0, &(struct msg_vm_stream_rep){ "" });
	free(write);
}

static int write_stream(struct receiver *rx, struct rpc_req *rq, const struct wire_blob *data)
{
	const uv_buf_t buf = uv_buf_init((char *)(uintptr_t)data->p, data->len);
	uv_write_t *write = malloc(sizeof(*write));
	int r;

	if (!write)
		return -ENOMEM;
	write->data = rq;
	r = uv_write(write, (uv_stream_t *)&rx->pipe, &buf, 1, written);
	if (r)
		free(write);
	return r;
}

static void on_stream(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	static const char step[] = "pass the memory to QEMU";
	const struct msg_vm_stream_req *req = msg;
	struct target *t = target_by_move(ctx, req->move);

	(void)conn;
	if (!t || t->state != TARGET_RECEIVING || !receiver_of(t))
		rpc_reply(rq, -ESTALE, NULL);
	else if (!goes_on(t, step, fault_hit(FAULT_move_target_pages)) ||
		 !goes_on(t, step, write_stream(receiver_of(t), rq, &req->data)))
		rpc_reply(rq, 0, &(struct msg_vm_stream_rep){ t->reason });
}

void vm_receive_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_vm_check, on_check, svc);
	rpc_handle(svc->rpc, MSG_vm_receive, on_receive, svc);
	rpc_handle(svc->rpc, MSG_vm_stream, on_stream, svc);
}

/* ---- a restart ---- */

/* Newer versions of QEMU take no regular file. If this fails, QEMU reports an incomplete stream. */
static void feed_saved(uv_write_t *write, int status)
{
	struct receiver *rx = write->data;
	uv_stream_t *pipe = (uv_stream_t *)&rx->pipe;
	ssize_t n;
	uv_buf_t buf;

	if (uv_is_closing((uv_handle_t *)pipe))
		return;
	n = status ? -1 : read(rx->image, rx->part, IMAGES_PIECE);
	buf = uv_buf_init(rx->part, (unsigned)n);
	if (n <= 0 || uv_write(write, pipe, &buf, 1, feed_saved))
		uv_shutdown(&rx->shutdown, pipe, NULL);
}

static int open_saved(const struct target *t, struct receiver *rx)
{
	char path[PATH_MAX];
	size_t len;
	int r = file_load(t->images_path, IMAGES_VM, IMAGES_VM_MAX, &rx->saved, &len);

	if (r)
		return r;
	snprintf(path, sizeof(path), "%s/" VM_STREAM_IMAGE, t->images_path);
	rx->image = open(path, O_RDONLY | O_CLOEXEC);
	if (rx->image < 0)
		return -errno;
	rx->part = malloc(IMAGES_PIECE);
	rx->stream = rx->part ? vm_open_stream(&rx->pipe) : -ENOMEM;
	if (rx->stream < 0)
		return rx->stream;
	rx->write.data = rx;
	feed_saved(&rx->write, 0);
	return vm_start_decode(&(struct wire_blob){ rx->saved, (uint32_t)len }, &rx->start);
}

static void got_address(void *t, const char *reason)
{
	if (reason)
		set_reason(t, reason);
	get_layers(t);
}

/* The guest has its addresses in its memory, so the user must get the same ones again. */
static void restart(struct target *t, struct receiver *rx)
{
	const struct vm_start *start = &rx->start;

	if (!goes_on(t, "read the saved virtual machine", open_saved(t, rx))) {
		end_chain(t);
	} else if (start->spec.addresses) {
		const struct address_wish wish = { start->spec.addresses, start->job.cred,
						   start->job.groups };

		/* As after cfs run --ip, it outlives the node of the command. */
		t->guest->goes_on = !t->pipes || !(t->pipes->args.streams.flags & JOB_TTY_STREAMS);
		address_acquire(t->guest, &wish, got_address, t);
	} else {
		get_layers(t);
	}
}

/* ---- the stages ---- */

void vm_receive_restore(struct target *t)
{
	const bool is_move = receiver_of(t) != NULL;
	struct receiver *rx = is_move ? receiver_of(t) : begin_chain(t);

	if (!rx) {
		set_reason(t, "out of memory");
		return;
	}
	target_stage_hold(t);
	rx->holds_stage = true;
	if (!is_move)
		restart(t, rx);
	else if (rx->is_loading) /* QEMU must not wait for the rest of an incomplete stream */
		uv_shutdown(&rx->shutdown, (uv_stream_t *)&rx->pipe, NULL);
	else
		continue_streams(t);
}

static void confirmed(void *t, const char *reason)
{
	if (reason)
		set_reason(t, reason);
	target_stage_release(t);
}

/* QEMU may have loaded the stream long before the vote, and have died since. */
void vm_receive_confirm(struct target *t)
{
	target_stage_hold(t);
	monitor_pursue(t->guest->vm->monitor, VM_LOAD, NULL, confirmed, t);
}

void vm_receive_resume(struct target *t)
{
	vm_resume(t->guest);
}

static void pipe_closed(uv_handle_t *pipe)
{
	struct receiver *rx = pipe->data;

	cleanup_close_p(&rx->stream);
	cleanup_close_p(&rx->image);
	free(rx->part);
	free(rx->saved);
	free(rx);
}

void vm_receive_release(struct target *t)
{
	if (receiver_of(t))
		uv_close((uv_handle_t *)&receiver_of(t)->pipe, pipe_closed);
}
