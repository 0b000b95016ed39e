/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the daemons use of libuv, on the virtual clock; a turn as uv_run() of 1.44, from one sleep to the next. */
#include <assert.h>
#include <stdlib.h>

#include "tests/sim/os/handle.h"
#include "tests/sim/os/os.h"

enum { MAX = 64 };

struct ready {
	struct ready *next;
	uv_loop_t *loop;
	void (*fn)(void *arg);
	void *arg;
};

struct loop {
	struct process *p;
	struct task *thread; /* that is in uv_run() */
	bool stops;
	bool asleep;	     /* there: may be woken */
	uint64_t now_ms, wake_at, timer_ids;
	struct sim_handle *timers[MAX];
	uv_prepare_t *prepares[8];
	uv_check_t *checks[8];
	unsigned nr_timers, nr_prepares, nr_checks;
	int holds; /* handles, streams, work: uv_run() ends without */
	uv_handle_t *closing;
	struct ready *ready, **tail;
};

/* What the simulator keeps in a uv_loop_t, of which only the first field is public. */
struct __attribute__((may_alias)) sim_loop {
	void *data;
	struct loop *state;
};
static_assert(offsetof(uv_loop_t, data) == 0, "the product finds the public field");

static struct loop *of(const uv_loop_t *loop)
{
	return ((const struct sim_loop *)loop)->state;
}

struct process *loop_process(const uv_loop_t *loop)
{
	return of(loop)->p;
}

void loop_hold(uv_loop_t *loop, int n)
{
	of(loop)->holds += n;
}

/* ---- sleeping and waking ---- */

static void due(void *arg)
{
	struct loop *l = arg;

	if (l->p->w->now < l->wake_at || !l->asleep)
		return; /* an earlier one took its place, or the thread is busy: it will look */
	l->asleep = false;
	task_run(l->thread);
}

static void wake(struct loop *l, uint64_t delay_us)
{
	uint64_t at = l->p->w->now + delay_us;

	if (at >= l->wake_at)
		return;
	l->wake_at = at;
	world_after(l->p->w, l->p->proc, delay_us, due, l, NULL);
}

static void arrive(void *arg)
{
	struct ready *r = arg;
	struct loop *l = of(r->loop);

	*l->tail = r;
	l->tail = &r->next;
	wake(l, 0);
}

void loop_post(uv_loop_t *loop, uint64_t delay_us, void (*fn)(void *arg), void *arg)
{
	struct ready *r = malloc(sizeof(*r));

	*r = (struct ready){ .loop = loop, .fn = fn, .arg = arg };
	if (delay_us)
		world_after(of(loop)->p->w, of(loop)->p->proc, delay_us, arrive, r, free);
	else
		arrive(r);
}

static uint64_t us_until(const struct loop *l, uint64_t ms)
{
	const struct world_proc *p = &l->p->w->procs[l->p->proc];
	int64_t us = (int64_t)(ms * MS) - p->clock_offset_us - (int64_t)(l->p->w->now * p->clock_rate_ppm / 1000000);

	return us <= 0 ? 0 : (uint64_t)us * 1000000 / p->clock_rate_ppm + 2;
}

/* ---- turns ---- */

static struct sim_handle *first_timer(const struct loop *l)
{
	struct sim_handle *best = NULL;

	for (unsigned i = 0; i < l->nr_timers; i++) {
		struct sim_handle *t = l->timers[i];

		if (!best || t->due_ms < best->due_ms || (t->due_ms == best->due_ms && t->start_id < best->start_id))
			best = t;
	}
	return best;
}

static void run_ready(struct loop *l)
{
	struct ready *r = l->ready, *next;

	l->ready = NULL;
	l->tail = &l->ready;
	for (; r; r = next) {
		next = r->next;
		r->fn(r->arg);
		free(r);
	}
}

static void run_closing(struct loop *l)
{
	uv_handle_t *h = l->closing, *next;

	l->closing = NULL;
	for (; h; h = next) {
		next = sim_handle_get(h)->next_closing;
		l->holds--;
		if (sim_handle_get(h)->on_close)
			sim_handle_get(h)->on_close(h);
	}
}

static void run_timers(struct loop *l)
{
	struct sim_handle *t;

	while ((t = first_timer(l)) && t->due_ms <= l->now_ms) {
		uv_timer_t *timer = (uv_timer_t *)t;

		uv_timer_stop(timer);
		if (t->repeat_ms)
			uv_timer_start(timer, t->on_timer, t->repeat_ms, t->repeat_ms);
		t->on_timer(timer);
	}
}

static void sleep_until_due(struct loop *l)
{
	struct sim_handle *t = first_timer(l);

	l->wake_at = UINT64_MAX;
	if (l->closing || l->ready || l->stops)
		wake(l, 0);
	else if (t)
		wake(l, us_until(l, t->due_ms));
	l->asleep = true;
	task_wait();
	l->now_ms = world_clock_ms(l->p->w, l->p->proc);
}

int uv_run(uv_loop_t *loop, uv_run_mode mode)
{
	struct loop *l = of(loop);

	assert(mode == UV_RUN_DEFAULT);
	l->thread = os_task;
	while (l->holds > 0 && !l->stops) {
		uv_update_time(loop);
		run_timers(l);
		for (unsigned i = 0; i < l->nr_prepares; i++)
			sim_handle_get(l->prepares[i])->on_prepare(l->prepares[i]);
		sleep_until_due(l);
		run_ready(l);
		for (unsigned i = 0; i < l->nr_checks; i++)
			sim_handle_get(l->checks[i])->on_check(l->checks[i]);
		run_closing(l);
	}
	l->stops = false;
	return 0;
}

void uv_stop(uv_loop_t *loop)
{
	of(loop)->stops = true;
}

int uv_loop_init(uv_loop_t *loop)
{
	struct loop *l = calloc(1, sizeof(*l));

	l->p = os_self;
	l->wake_at = UINT64_MAX;
	l->tail = &l->ready;
	l->now_ms = world_clock_ms(os_self->w, os_self->proc);
	((struct sim_loop *)loop)->state = l;
	return 0;
}

/* Something may still be on its way to it. */
int uv_loop_close(uv_loop_t *loop)
{
	(void)loop;
	return 0;
}

/* ---- clock and handles ---- */

uint64_t uv_now(const uv_loop_t *loop)
{
	return of(loop)->now_ms;
}

void uv_update_time(uv_loop_t *loop)
{
	of(loop)->now_ms = world_clock_ms(of(loop)->p->w, of(loop)->p->proc);
}

void sim_handle_init(uv_loop_t *loop, void *handle, uv_handle_type type)
{
	struct sim_handle *h = handle;

	*h = (struct sim_handle){ .data = h->data, .loop = loop, .type = type };
	of(loop)->holds++;
}

int uv_timer_init(uv_loop_t *loop, uv_timer_t *t)
{
	sim_handle_init(loop, t, UV_TIMER);
	return 0;
}

int uv_timer_stop(uv_timer_t *timer)
{
	struct sim_handle *t = sim_handle_get(timer);
	struct loop *l = of(t->loop);

	if (t->is_active)
		for (unsigned i = 0; i < l->nr_timers; i++)
			if (l->timers[i] == t)
				l->timers[i] = l->timers[--l->nr_timers];
	t->is_active = false;
	return 0;
}

int uv_timer_start(uv_timer_t *timer, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
	struct sim_handle *t = sim_handle_get(timer);
	struct loop *l = of(t->loop);

	if (t->is_closing)
		return UV_EINVAL;
	uv_timer_stop(timer);
	assert(l->nr_timers < MAX);
	t->on_timer = cb;
	t->due_ms = l->now_ms + timeout;
	t->repeat_ms = repeat;
	t->start_id = l->timer_ids++;
	t->is_active = true;
	l->timers[l->nr_timers++] = t;
	return 0;
}

#define LISTED(kind, type)                                                     \
	int uv_##kind##_init(uv_loop_t *loop, uv_##kind##_t *h)                \
	{                                                                      \
		sim_handle_init(loop, h, type);                                \
		return 0;                                                      \
	}                                                                      \
	int uv_##kind##_start(uv_##kind##_t *h, uv_##kind##_cb cb)             \
	{                                                                      \
		struct loop *l = of(h->loop);                                  \
                                                                               \
		assert(l->nr_##kind##s < 8);                                   \
		sim_handle_get(h)->on_##kind = cb;                             \
		l->kind##s[l->nr_##kind##s++] = h;                             \
		return 0;                                                      \
	}                                                                      \
	static void stop_##kind(uv_handle_t *h)                                \
	{                                                                      \
		struct loop *l = of(h->loop);                                  \
                                                                               \
		for (unsigned i = 0; i < l->nr_##kind##s; i++)                 \
			if ((uv_handle_t *)l->kind##s[i] == h)                 \
				l->kind##s[i] = l->kind##s[--l->nr_##kind##s]; \
	}
LISTED(prepare, UV_PREPARE)
LISTED(check, UV_CHECK)

void uv_close(uv_handle_t *h, uv_close_cb cb)
{
	struct sim_handle *own = sim_handle_get(h);
	struct loop *l = of(h->loop);

	assert(!own->is_closing);
	if (h->type == UV_TIMER)
		uv_timer_stop((uv_timer_t *)h);
	else if (h->type == UV_POLL)
		uv_poll_stop((uv_poll_t *)h);
	stop_prepare(h);
	stop_check(h);
	own->is_closing = true;
	own->on_close = cb;
	own->next_closing = l->closing;
	l->closing = h;
}

int uv_is_closing(const uv_handle_t *h)
{
	return ((const struct sim_handle *)h)->is_closing;
}

int uv_is_active(const uv_handle_t *h)
{
	return ((const struct sim_handle *)h)->is_active;
}

/* Only rpc's timer and prepare are unreferenced: they end with rpc_free(), and so does uv_run(). */
void uv_ref(uv_handle_t *h) { (void)h; }
void uv_unref(uv_handle_t *h) { (void)h; }

/* ---- workers ---- */

struct work {
	uv_work_t *request;
	uv_work_cb run;
	uv_after_work_cb after;
};

static void work_ended(void *arg)
{
	struct work w = *(struct work *)arg;

	free(arg);
	loop_hold(w.request->loop, -1);
	w.after(w.request, 0);
}

static void worker(void *arg)
{
	struct work *w = arg;
	struct world *world = os_self->w;

	task_sleep(world_between(world, 1, 5 * MS));
	w->run(w->request);
	loop_post(w->request->loop, world_between(world, 1, 2 * MS), work_ended, w);
}

int uv_queue_work(uv_loop_t *loop, uv_work_t *request, uv_work_cb run, uv_after_work_cb after)
{
	struct work *w = malloc(sizeof(*w));

	*w = (struct work){ request, run, after };
	request->loop = loop;
	loop_hold(loop, 1);
	task_start(of(loop)->p, worker, w);
	return 0;
}
