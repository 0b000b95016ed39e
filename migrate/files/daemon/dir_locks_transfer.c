/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries a shared flock(2) on a directory in a data directory. Each node's kernel keeps such a
 * lock to itself, and cfs-home repeats it at home (lock_mirror.h). So the target starts that mirror
 * before it votes, and home holds the lock for the copy before the original lets go of it.
 * The source's part is in locks_transfer.c. A copy without such a lock needs the mirror as early,
 * because it may take one as soon as it runs.
 */
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/daemon/guest_home.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/move/target_state.h"

#define FAILURE \
	"local-lock: the home node has not taken over a lock on a directory: see cfs status, or " \
	"try again when it is unlocked"

enum { ANSWER_MS = 30000 };

struct takeover {
	uv_work_t work;
	struct target *t;
	int answer; /* a pipe from the mirror */
	bool has_locks;
};

/* [worker] */
static void await_mirror(uv_work_t *work)
{
	struct takeover *o = work->data;
	char byte;

	o->has_locks = poll(&(struct pollfd){ o->answer, POLLIN }, 1, ANSWER_MS) > 0 &&
		       read(o->answer, &byte, 1) == 1;
}

static void mirrored(uv_work_t *work, int status)
{
	_cleanup_free_ struct takeover *o = work->data;

	close(o->answer);
	if ((status || !o->has_locks) &&
	    !access(PATH_JOIN(o->t->images_path, DIR_LOCKS_IMAGE), F_OK))
		target_fail(o->t, FAILURE);
	target_stage_release(o->t);
}

/* On the home node CRIU has taken the real lock. */
static void take_over(struct target *t)
{
	_cleanup_free_ struct takeover *o = NULL;

	if (!t->guest || t->guest->layers < 0 || !homefs_has(t->guest->layers, HOMEFS_DIRS))
		return;
	o = calloc(1, sizeof(*o));
	if (!o || (o->answer = guest_mirror_locks_early(t->guest)) < 0) {
		target_fail(t, "cannot start cfs-home: %s", strerror(o ? -o->answer : ENOMEM));
		return;
	}
	o->t = t;
	o->work.data = o;
	target_stage_hold(t);
	uv_queue_work(t->svc->loop, &TAKE_PTR(o)->work, await_mirror, mirrored);
}

const struct transfer dir_locks_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS | SKIP_VMS,
	.target_stage = { [TARGET_STAGE_RESTORED] = take_over },
};
