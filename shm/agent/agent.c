/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/agent.h"

#include <sys/timerfd.h>

#include "common/cleanup.h"
#include "common/unix.h"
#include "shm/agent/clients.h"
#include "shm/agent/manager_io.h"
#include "shm/agent/member_io.h"
#include "shm/agent/prober.h"
#include "shm/inbox.h"

struct program {
	struct shm_agent agent;
	struct shm_prober prober;
	uv_poll_t inbox, alarm;
	int alarm_fd; /* libuv's timers count only milliseconds */
	uint64_t alarm_us;
	uv_timer_t heartbeat;
};

static void on_inbox(uv_poll_t *poll, int status, int events)
{
	struct shm_agent *a = poll->data;
	_cleanup_close_ int fd = -1;
	char kind;

	(void)status, (void)events;
	if (unix_recv_fds(a->segment.inbox, &kind, 1, 0, &fd, 1) != 1 || fd < 0)
		return;
	if (kind == SHM_INBOX_PROCESS)
		shm_clients_add(a, TAKE_FD(fd));
	else if (a->manager)
		rpc_adopt(a->client.rpc, TAKE_FD(fd));
}

/* Makes the next set_alarm() set the timer, which also clears this expiry. */
static void on_alarm(uv_poll_t *poll, int status, int events)
{
	(void)status, (void)events;
	((struct program *)poll->data)->alarm_us = UINT64_MAX;
}

static void set_alarm(struct program *p, uint64_t due_us)
{
	struct itimerspec when = { .it_value = { (time_t)(due_us / 1000000),
						 (long)(due_us % 1000000 * 1000) } };

	if (due_us != p->alarm_us)
		timerfd_settime(p->alarm_fd, TFD_TIMER_ABSTIME, &when, NULL);
	p->alarm_us = due_us;
}

static void on_heartbeat(uv_timer_t *timer)
{
	shm_member_io_send_heartbeat(timer->data);
}

static void on_config(void *agent)
{
	rpc_check_gate(((struct shm_agent *)agent)->client.rpc);
}

static int open_cluster(struct shm_agent *a)
{
	struct confwatch_conf watch = {
		.loop = &a->loop, .own_only = true, .changed = on_config, .ctx = a
	};
	_cleanup_config_ const struct config *config = NULL;
	struct node_client *c = &a->client;
	int r = node_client_load(c) ?: node_client_open(c, &a->loop);

	watch.own_node = c->id.id;
	watch.state_dir = c->state_dir;
	watch.rpc = c->rpc;
	r = r ?: config_file_load(c->state_dir, &config);
	return r ?: confwatch_new(&watch, config, &a->watch);
}

static int start_handles(struct program *p)
{
	struct shm_agent *a = &p->agent;
	int r;

	p->alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	r = p->alarm_fd < 0 ? -errno : uv_poll_init(&a->loop, &p->alarm, p->alarm_fd);
	r = r ?: uv_poll_init(&a->loop, &p->inbox, a->segment.inbox);
	if (r)
		return r;
	uv_timer_init(&a->loop, &p->heartbeat);
	p->alarm.data = p;
	p->inbox.data = p->heartbeat.data = a;
	uv_poll_start(&p->alarm, UV_READABLE, on_alarm);
	uv_poll_start(&p->inbox, UV_READABLE, on_inbox);
	return uv_timer_start(&p->heartbeat, on_heartbeat, SHM_HEARTBEAT_MS, SHM_HEARTBEAT_MS);
}

/* The next manager must not overtake a write that is on its way. */
static bool may_be_writing(const struct program *p)
{
	if (p->agent.manager)
		return p->agent.manager->is_committing;
	return p->prober.is_running && p->prober.probe.seeks_manager;
}

/* Does what the events of one turn of the loop have made necessary. */
static void flush(struct program *p)
{
	struct shm_agent *a = &p->agent;

	set_alarm(p, shm_member_io_flush(a));
	if (!a->clients && !may_be_writing(p))
		shm_segment_exit(&a->segment, 0);
	if (a->manager)
		shm_manager_io_flush(a);
	if (a->needs_probe)
		shm_prober_hurry(&p->prober);
	a->needs_probe = false;
}

int shm_agent_run(const struct shm_segment *segment, const char *state_dir, int connection)
{
	struct program p = { .agent = { .segment = *segment, .needs_probe = true } };
	struct shm_agent *a = &p.agent;
	int r = uv_loop_init(&a->loop);

	a->client.state_dir = state_dir;
	r = r ?: open_cluster(a);
	r = r ?: shm_member_io_init(a);
	r = r ?: start_handles(&p);
	r = r ?: shm_prober_init(&p.prober, a);
	if (r)
		return r;
	shm_clients_add(a, connection);
	for (;;) {
		flush(&p);
		uv_run(&a->loop, UV_RUN_ONCE);
	}
}
