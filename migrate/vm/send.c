/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The transfer `vm`, and the source's part of it. Each stage is one chain of steps. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/fault.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/job/job_vm.h"
#include "migrate/move/load.h"
#include "migrate/move/source_state.h"
#include "migrate/process/held.h"
#include "migrate/process/inherit.h"
#include "migrate/vm/disk_guard.h"
#include "migrate/vm/receive.h"
#include "migrate/vm/vm.h"

enum { ASK_TIMEOUT_MS = 60000, PARTS_MAX = 8 /* under way */ };
/* Beside the memory, a stream has headers, firmware and the state of devices. */
#define STREAM_MAX(memory) ((memory) + (memory) / 64 + (64 << 20))

struct sender {
	struct source *s;
	bool is_live;
	uint64_t image_max; /* of a checkpoint's stream */
	char disk[PATH_MAX]; /* as in `start` */
	struct wire_writer start;
	uv_pipe_t pipe;
	unsigned nr_parts;
	bool has_ended; /* the stream */
	bool awaits_end; /* the stage STOPPED is held for it */
};

static struct sender *sender_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_vm];
}

/* Begins a step. Returns NULL and ends the chain if the move has failed, for REASON or before. */
static struct vm *next_step(struct source *s, const char *reason)
{
	if (reason)
		source_fail(s, -EREMOTEIO, "%s", reason);
	if (!s->error)
		return s->p.guest->vm;
	source_stage_release(s);
	return NULL;
}

static void check_result(struct source *s, const char *step, int error)
{
	if (error < 0)
		source_fail(s, error, "cannot %s: %s", step, strerror(-error));
}

/* ---- the stream ---- */

static void read_stream(struct sender *tx);

/* The caller holds a count in `pending`. */
static void stream_changed(struct source *s)
{
	struct sender *tx = sender_of(s);

	if (s->error || tx->has_ended || tx->nr_parts == PARTS_MAX)
		uv_read_stop((uv_stream_t *)&tx->pipe);
	else
		read_stream(tx);
	if (tx->awaits_end && (s->error || (tx->has_ended && !tx->nr_parts))) {
		tx->awaits_end = false;
		source_stage_release(s);
	} else if (s->error) {
		source_stop_dump(s);
	}
}

static void part_sent(void *ctx, int status, const void *msg)
{
	const struct msg_vm_stream_rep *rep = msg;
	struct source *s = ctx;

	source_take_answer(s, status, status ? "" : rep->reason);
	check_result(s, "send the memory", fault_hit(FAULT_move_source_pages));
	sender_of(s)->nr_parts--;
	stream_changed(s);
	source_unpend(s);
}

static void send_part(struct source *s, const char *data, size_t len)
{
	const struct msg_vm_stream_req req = { s->rec.move, { data, (uint32_t)len } };

	sender_of(s)->nr_parts++;
	source_call(s, MSG_vm_stream, &req, ASK_TIMEOUT_MS, part_sent);
}

static int save_part(const struct source *s, const char *data, size_t len)
{
	if (s->progress.sent > sender_of(s)->image_max)
		return -EFBIG;
	return images_write(s->images_path, VM_STREAM_IMAGE, s->progress.sent, data, len);
}

static void allocate_part(uv_handle_t *pipe, size_t size, uv_buf_t *ret_buf)
{
	char *part = malloc(IMAGES_PIECE);

	(void)pipe;
	(void)size;
	*ret_buf = uv_buf_init(part, part ? IMAGES_PIECE : 0);
}

static void part_read(uv_stream_t *pipe, ssize_t n, const uv_buf_t *buf)
{
	_cleanup_free_ char *part = buf->base;
	struct sender *tx = pipe->data;
	struct source *s = tx->s;

	s->pending++;
	if (n == UV_EOF)
		tx->has_ended = true;
	else if (n <= 0)
		check_result(s, "read the memory from QEMU", (int)n);
	else if (s->p.kind != SOURCE_MOVE)
		check_result(s, "save the memory", save_part(s, part, (size_t)n));
	else
		send_part(s, part, (size_t)n);
	s->progress.sent += n > 0 ? (uint64_t)n : 0;
	stream_changed(s);
	source_unpend(s);
}

static void read_stream(struct sender *tx)
{
	uv_read_start((uv_stream_t *)&tx->pipe, allocate_part, part_read);
}

/* ---- the stage CHECK ---- */

static int read_disk_name(pid_t qemu, char ret_name[PATH_MAX])
{
	ssize_t len;

	len = readlink(PROC_PATH("%d/fd/%d", qemu, VM_FD_DISK), ret_name, PATH_MAX - 1);
	if (len < 0)
		return -errno;
	ret_name[len] = 0;
	ret_name[held_name_len(ret_name)] = 0;
	return 0;
}

/* The disk may have been renamed, and limits and mobility changed, since QEMU started. */
static int describe(struct source *s, const struct vm *vm)
{
	struct sender *tx = sender_of(s);
	uint8_t inherited[INHERITED_LEN];
	struct vm_start start = vm->start;
	int r = read_disk_name(s->p.root, tx->disk) ?: inherit_read(s->p.root, inherited);

	start.spec.disk = tx->disk;
	start.job.inherited = (struct wire_blob){ inherited, sizeof(inherited) };
	return r ?: vm_start_encode(s->svc, &start, &tx->start);
}

static void check_target(void *ctx, const char *reason)
{
	struct source *s = ctx;
	struct sender *tx = sender_of(s);
	const struct vm *vm = next_step(s, reason);

	if (!vm)
		return;
	check_result(s, "describe the virtual machine", describe(s, vm));
	if (!s->error && s->p.kind == SOURCE_MOVE)
		source_stage_ask(s, MSG_vm_check,
				 &(struct msg_vm_check_req){ wire_blob_of(&tx->start) },
				 ASK_TIMEOUT_MS);
	source_stage_release(s);
}

static int sender_create(struct source *s, const struct vm_spec *spec)
{
	const uint64_t memory = strtoull(spec->memory, NULL, 10);
	struct sender *tx = calloc(1, sizeof(*tx));

	if (!tx)
		return -ENOMEM;
	tx->s = s;
	tx->is_live = vm_spec_is_live(spec) && s->p.kind == SOURCE_MOVE;
	tx->image_max = STREAM_MAX(memory);
	uv_pipe_init(s->svc->loop, &tx->pipe, 0);
	tx->pipe.data = tx;
	s->transfers.state[TRANSFER_vm] = tx;
	return 0;
}

/* QEMU may still be starting, or undoing the move before this one. */
static void check(struct source *s)
{
	const struct vm *vm = s->p.guest->vm;

	if (!vm) {
		source_fail(s, -EREMOTEIO, "QEMU cannot be reached: see the log of its node");
	} else if (s->p.lazy) {
		source_fail(s, -EOPNOTSUPP,
			    "a virtual machine cannot move lazily: leave out --lazy");
	} else if (sender_create(s, &vm->start.spec)) {
		source_fail(s, -ENOMEM, "out of memory");
	} else {
		source_stage_hold(s);
		monitor_pursue(vm->monitor, VM_RUN, NULL, check_target, s);
	}
}

/* ---- the stage PAUSE ---- */

static void end_stage(void *s, const char *reason)
{
	if (next_step(s, reason))
		source_stage_release(s);
}

static void pause_guest(struct source *s)
{
	struct sender *tx = sender_of(s);
	_cleanup_close_ int stream = s->error ? -1 : vm_open_stream(&tx->pipe);
	const struct vm *vm;

	check_result(s, "open a socket for QEMU", stream);
	vm = next_step(s, NULL);
	if (!vm)
		return;
	read_stream(tx);
	s->progress.phase = tx->is_live ? MOVE_PHASE_PRECOPY : MOVE_PHASE_COPY;
	monitor_set_stream(vm->monitor, TAKE_FD(stream));
	monitor_pursue(vm->monitor, tx->is_live ? VM_PRECOPY : VM_PAUSE, &s->progress, end_stage,
		       s);
}

static void target_listens(void *s, int status, const void *msg)
{
	const struct msg_vm_receive_rep *rep = msg;

	source_take_answer(s, status, status ? "" : rep->reason);
	pause_guest(s);
}

static void begin_pause(struct source *s)
{
	struct sender *tx = sender_of(s);

	source_stage_hold(s);
	if (s->p.kind != SOURCE_MOVE) {
		check_result(s, "save the options",
			     images_write(s->images_path, IMAGES_VM, 0, tx->start.buf,
					  tx->start.len));
		pause_guest(s);
		return;
	}
	service_call(s->svc, s->p.target, MSG_vm_receive,
		     &(struct msg_vm_receive_req){ s->rec.move, (uint32_t)s->p.guest->root,
						   wire_blob_of(&tx->start) },
		     ASK_TIMEOUT_MS, target_listens, s);
}

/* ---- the stage STOPPED ---- */

static void state_sent(void *ctx, const char *reason)
{
	struct source *s = ctx;

	if (!next_step(s, reason))
		return;
	sender_of(s)->awaits_end = true;
	s->pending++;
	stream_changed(s);
	source_unpend(s);
}

static void input_held(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;
	const struct vm *vm;

	(void)rep;
	(void)fd;
	check_result(s, "hold the input of the console", status);
	vm = next_step(s, NULL);
	if (vm)
		monitor_pursue(vm->monitor, VM_SEND, &s->progress, state_sent, s);
}

/* The serial port of a paused guest still takes input, which is lost once its state is sent. */
static void stopped(struct source *s)
{
	source_stage_hold(s);
	s->left = true;
	guest_ask(s->p.guest, JOB_LEAVE, NULL, -1, input_held, s);
}

/* ---- the stage DUMPED ---- */

/* Otherwise the copy may have opened another file. */
static void check_disk_name(struct source *s)
{
	char name[PATH_MAX] = "";

	if (!read_disk_name(s->p.root, name) && strcmp(name, sender_of(s)->disk) != 0)
		source_fail(s, -EBUSY, "%s was renamed meanwhile: try again", sender_of(s)->disk);
}

/* The target has its lock by now. If ours still holds, no other machine has had the disk. */
static void check_disk(struct source *s)
{
	check_disk_name(s);
	if (s->error)
		return;
	source_stage_hold(s);
	disk_guard_check(s->p.guest, end_stage, s);
}

/* ---- the outcome ---- */

/* cfs migrate prints the reason of a move that has worked. */
static void committed(struct source *s)
{
	char warnings[sizeof(s->reason)];

	if (!sender_of(s))
		return;
	memcpy(warnings, s->reason, sizeof(warnings));
	format_line(s->reason, sizeof(s->reason), VM_PAUSED " %.0f ms, %s",
		    (double)(uv_hrtime() - s->frozen_at) / 1e6,
		    sender_of(s)->is_live ? "at the end of a live migration" :
					    "while all its memory was copied");
	log_info("migrate", "pid %u: %s", s->p.cpid, s->reason);
	if (warnings[0])
		source_warn(s, "%s", warnings);
	s->bytes += s->progress.sent;
}

static void stays(struct source *s)
{
	struct sender *tx = sender_of(s);
	int fd;

	if (!tx)
		return;
	/* QEMU may be blocked in a write, with its monitor locked. */
	if (!uv_fileno((uv_handle_t *)&tx->pipe, &fd))
		shutdown(fd, SHUT_RDWR);
	tx->has_ended = true;
	stream_changed(s);
	vm_resume(s->p.guest);
}

static void pipe_closed(uv_handle_t *pipe)
{
	struct sender *tx = pipe->data;

	wire_writer_release(&tx->start);
	free(tx);
}

static void release(struct source *s)
{
	if (sender_of(s))
		uv_close((uv_handle_t *)&sender_of(s)->pipe, pipe_closed);
}

const struct transfer vm_transfer = {
	.skips = SKIP_PROCESSES,
	.handlers = vm_receive_handlers,
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.source_stage[SOURCE_STAGE_PAUSE] = begin_pause,
	.source_stage[SOURCE_STAGE_STOPPED] = stopped,
	.source_stage[SOURCE_STAGE_DUMPED] = check_disk,
	.committed = committed,
	.stays = stays,
	.source_release = release,
	.target_stage[TARGET_STAGE_RESTORE] = vm_receive_restore,
	.target_stage[TARGET_STAGE_RESTORED] = vm_receive_confirm,
	.target_stage[TARGET_STAGE_RESUME] = vm_receive_resume,
	.target_release = vm_receive_release,
};
