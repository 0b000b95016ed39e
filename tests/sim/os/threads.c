/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The product's threads are tasks: mailbox.c, worker.c, inval.c and cluster.c run as they are. So do LevelDB's, with
 * its mutexes and conditions. Who has no process (the simulator, a sanitizer) gets real threads.
 */
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <utlist.h>

#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"

struct starting {
	void *(*fn)(void *);
	void *arg;
};

static void thread_main(void *arg)
{
	struct starting s = *(struct starting *)arg;

	free(arg);
	s.fn(s.arg);
}

WRAPS(pthread_create);
int __wrap_pthread_create(pthread_t *t, const pthread_attr_t *a, void *(*fn)(void *), void *arg)
{
	struct starting *s;

	if (!os_self)
		return __real_pthread_create(t, a, fn, arg);
	s = malloc(sizeof(*s));
	assert(s);
	*s = (struct starting){ fn, arg };
	*t = (pthread_t)task_start(os_self, thread_main, s);
	return 0;
}

WRAPS(pthread_join);
int __wrap_pthread_join(pthread_t t, void **ret)
{
	if (!os_self)
		return __real_pthread_join(t, ret);
	(void)ret;
	task_join((struct task *)t);
	return 0;
}

WRAPS(pthread_detach);
int __wrap_pthread_detach(pthread_t t)
{
	return os_self ? 0 : __real_pthread_detach(t);
}

void uv_sleep(unsigned ms)
{
	task_sleep((uint64_t)ms * MS);
}

int uv_thread_create(uv_thread_t *t, uv_thread_cb fn, void *arg)
{
	*t = (uv_thread_t)task_start(os_self, fn, arg);
	return 0;
}

int uv_thread_join(uv_thread_t *t)
{
	task_join((struct task *)*t);
	return 0;
}

struct soon {
	void (*fn)(void *arg);
	void *arg;
};

static void soon_main(void *arg)
{
	struct soon s = *(struct soon *)arg;

	free(arg);
	task_sleep(world_between(os_self->w, 1, 20 * MS));
	s.fn(s.arg);
}

void thread_start_soon(struct process *p, void (*fn)(void *arg), void *arg)
{
	struct soon *s = malloc(sizeof(*s));

	assert(s);
	*s = (struct soon){ fn, arg };
	task_start(p, soon_main, s);
}

/* ---- mutexes are real. One is found taken only when its holder waits for a disk, which is rare enough to try again ---- */

int __wrap_pthread_mutex_lock(pthread_mutex_t *m)
{
	for (uint64_t us = 100; pthread_mutex_trylock(m); us += us < 10 * MS ? us : 0) {
		assert(os_task);
		task_sleep(us);
	}
	return 0;
}

/* ---- conditions: the list of those who wait begins in the condition's own memory ---- */

struct sleeper {
	struct task *task;
	struct sleeper *next;
};

static void cond_wait(struct sleeper **c, pthread_mutex_t *m)
{
	struct sleeper *s = calloc(1, sizeof(*s));

	assert(s);
	s->task = os_task;
	LL_APPEND(*c, s);
	pthread_mutex_unlock(m);
	task_wait();
	pthread_mutex_lock(m);
}

static void cond_signal(struct sleeper **c)
{
	struct sleeper *s = *c;

	if (!s)
		return;
	*c = s->next;
	task_wake(s->task, world_between(os_self->w, 1, 100));
	free(s);
}

WRAPS(pthread_cond_wait);
int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *m)
{
	if (!os_self)
		return __real_pthread_cond_wait(c, m);
	cond_wait((struct sleeper **)c, m);
	return 0;
}

WRAPS(pthread_cond_signal);
int __wrap_pthread_cond_signal(pthread_cond_t *c)
{
	if (!os_self)
		return __real_pthread_cond_signal(c);
	cond_signal((struct sleeper **)c);
	return 0;
}

WRAPS(pthread_cond_broadcast);
int __wrap_pthread_cond_broadcast(pthread_cond_t *c)
{
	if (!os_self)
		return __real_pthread_cond_broadcast(c);
	while (*(struct sleeper **)c)
		cond_signal((struct sleeper **)c);
	return 0;
}

/* LevelDB's are std::condition_variable, which is all zeros at first. A std::unique_lock begins with its mutex. */
void __wrap__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE(struct sleeper **c, pthread_mutex_t **lock)
{
	cond_wait(c, *lock);
}

void __wrap__ZNSt18condition_variable10notify_oneEv(struct sleeper **c)
{
	cond_signal(c);
}

void __wrap__ZNSt18condition_variable10notify_allEv(struct sleeper **c)
{
	while (*c)
		cond_signal(c);
}

WRAPS(pthread_cond_init);
int __wrap_pthread_cond_init(pthread_cond_t *c, const pthread_condattr_t *a)
{
	if (!os_self)
		return __real_pthread_cond_init(c, a);
	(void)a;
	*(struct sleeper **)c = NULL;
	return 0;
}

WRAPS(pthread_cond_destroy);
int __wrap_pthread_cond_destroy(pthread_cond_t *c)
{
	if (!os_self)
		return __real_pthread_cond_destroy(c);
	(void)c;
	return 0;
}

/* ---- what only makes a real machine faster ---- */

WRAPS(pthread_setschedparam);
int __wrap_pthread_setschedparam(pthread_t t, int policy, const struct sched_param *p)
{
	if (!os_self)
		return __real_pthread_setschedparam(t, policy, p);
	(void)t, (void)policy, (void)p;
	return EPERM;
}

WRAPS(pthread_getattr_np);
int __wrap_pthread_getattr_np(pthread_t t, pthread_attr_t *a)
{
	if (!os_self)
		return __real_pthread_getattr_np(t, a);
	(void)t, (void)a;
	return EPERM;
}

/* ---- libuv's semaphores ---- */

int uv_sem_init(uv_sem_t *s, unsigned v)
{
	*(unsigned *)s = v;
	return 0;
}

void uv_sem_destroy(uv_sem_t *s)
{
	(void)s;
}

void uv_sem_post(uv_sem_t *s)
{
	++*(unsigned *)s;
}

void uv_sem_wait(uv_sem_t *s)
{
	while (!*(unsigned *)s)
		task_sleep(200);
	--*(unsigned *)s;
}
