/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Joins pairs to the stages of a move. A job stays paired after a move or a takeover. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/dump/images.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/pair/epoch.h"
#include "migrate/pair/pair.h"
#include "migrate/pair/standby.h"
#include "migrate/move/written.h"

#define LATE_IMAGE "cfs-pair-late.img" /* exists if pair_is_late() */

static void handlers(struct service *svc)
{
	svc->pairs = calloc(1, sizeof(*svc->pairs));
	if (!svc->pairs)
		abort();
	pair_standby_handlers(svc);
}

/* ---- the source ---- */

static void check(struct source *s)
{
	if (s->p.dry || s->p.kind != SOURCE_MOVE)
		return;
	if (s->p.guest && !pairs_are_known(s->svc))
		source_fail(s, -EBUSY, "cfs-migrated is starting: try again");
	else
		pair_yield_to_move(s);
}

static int dump_options(struct source *s, struct criu_options *o)
{
	return s->p.kind == SOURCE_EPOCH ? epoch_dump_options(s, o) : 0;
}

static void stopped(struct source *s)
{
	if (s->p.kind == SOURCE_EPOCH)
		epoch_stopped(s);
}

static void dumped(struct source *s)
{
	const uint32_t epoch_ms = s->p.kind != SOURCE_MOVE ? 0 : pair_epoch_ms(s->p.guest);
	int r = epoch_ms ? pairs_write_image(s->images_path, epoch_ms, 0) : 0;

	if (!r && epoch_ms && pair_is_late(s->p.guest))
		r = images_write(s->images_path, LATE_IMAGE, 0, "1", 1);
	if (r)
		source_fail(s, r, "cannot save the pairing of the job: %s", strerror(-r));
	else if (epoch_ms)
		written_save(s);
	if (s->p.kind == SOURCE_EPOCH)
		epoch_dumped(s);
}

static void release_source(struct source *s)
{
	pair_move_ended(s);
}

/* ---- the target ---- */

static int open_image(const struct target *t, const char *name)
{
	_cleanup_close_ int images = open(t->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);

	return openat(images, name, O_RDONLY | O_CLOEXEC);
}

/* Returns the length of an epoch; 0: the job is not paired. */
static uint32_t read_image(struct target *t)
{
	_cleanup_close_ int fd = open_image(t, PAIR_IMAGE);
	uint8_t bytes[8];

	if (fd < 0 || read(fd, bytes, sizeof(bytes)) != sizeof(bytes))
		return 0;
	t->taken_from = get_le32(bytes + 4);
	return get_le32(bytes);
}

static void output_restored(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;

	(void)rep;
	(void)fd;
	if (status)
		target_fail(t, "cannot restore the job's output: %s", strerror(-status));
	target_stage_release(t);
}

static void restore(struct target *t)
{
	_cleanup_close_ int output = -1;

	if (!read_image(t) || !t->taken_from)
		return;
	output = open_image(t, PAIR_OUTPUT_IMAGE);
	target_stage_hold(t);
	guest_ask(t->guest, JOB_PAIR_RESTORE, NULL, output, output_restored, t);
}

static void resume(struct target *t)
{
	_cleanup_close_ int late = open_image(t, LATE_IMAGE);
	const struct pair_wish wish = { read_image(t), .is_late = late >= 0 };

	if (!wish.epoch_ms)
		return;
	written_restore(t);
	pair_set(t->guest, &wish);
}

const struct transfer pair_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_VMS,
	.handlers = handlers,
	.source_stage = { [SOURCE_STAGE_CHECK] = check,
			  [SOURCE_STAGE_STOPPED] = stopped,
			  [SOURCE_STAGE_DUMPED] = dumped },
	.dump_options = dump_options,
	.source_release = release_source,
	.target_stage = { [TARGET_STAGE_RESTORE] = restore, [TARGET_STAGE_RESUME] = resume },
};
