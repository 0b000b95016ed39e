/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/long_work.h"

#include <errno.h>
#include <stdlib.h>

#include "common/worker.h"

struct long_work {
	uv_async_t end; /* first */
	pthread_t thread;
	uv_work_t *work;
	uv_work_cb run;
	uv_after_work_cb done;
};

static void *run_thread(void *arg)
{
	struct long_work *lw = arg;

	lw->run(lw->work);
	uv_async_send(&lw->end);
	return NULL;
}

static void closed(uv_handle_t *end)
{
	free(end);
}

static void ended(uv_async_t *end)
{
	struct long_work *lw = (struct long_work *)end;

	pthread_join(lw->thread, NULL);
	uv_close((uv_handle_t *)end, closed);
	lw->done(lw->work, 0);
}

int long_work_queue(uv_loop_t *loop, uv_work_t *work, uv_work_cb run, uv_after_work_cb done)
{
	struct long_work *lw = malloc(sizeof(*lw));
	int r;

	if (!lw)
		return -ENOMEM;
	*lw = (struct long_work){ .work = work, .run = run, .done = done };
	r = uv_async_init(loop, &lw->end, ended);
	if (r < 0) {
		free(lw);
		return r;
	}
	r = worker_start_plain(run_thread, lw, &lw->thread);
	if (r < 0)
		uv_close((uv_handle_t *)&lw->end, closed);
	return r;
}
