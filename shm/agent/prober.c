/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/prober.h"

#include <string.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/escape.h"
#include "common/log.h"
#include "shm/agent/file.h"
#include "shm/agent/manager_io.h"
#include "shm/agent/member_io.h"

enum { FIRST_PAUSE_MS = 4, WARN_MS = 10000 };

static void on_probed(void *prober);

/* ---- on the thread ---- */

static int seek_manager(struct shm_agent *a, struct shm_probe *probe)
{
	struct shm_file *f = &a->segment.file;
	int r = shm_file_check(f, probe->last_commit, &probe->header);

	r = r ?: shm_file_lock(f->fd, SHM_MANAGER_LOCK);
	if (r <= 0)
		return r;
	probe->manager = shm_manager_new(shm_pages(f->size),
					 (struct shm_outlet){ shm_manager_io_send, a });
	if (!probe->manager)
		return -ENOMEM;
	return shm_file_take_over(f, probe->last_commit, a->client.id.id, probe->manager);
}

static void run_probe(void *prober)
{
	struct shm_prober *p = prober;
	const struct shm_segment *s = &p->agent->segment;

	shm_segment_require(s, shm_file_lock(s->file.fd, s->slot) ?: -ENOLCK,
			    "renew its lock, as after a network partition");
	shm_segment_require(s, shm_file_find_dead(s->file.fd, p->probe.suspects, &p->probe.dead),
			    "test the other nodes' locks");
	if (p->probe.seeks_manager)
		shm_segment_require(s, seek_manager(p->agent, &p->probe), "load its file");
	shm_segment_require(s, worker_back(p->thread, on_probed, p), "finish a probe");
}

/* ---- on the loop ---- */

static void start_probe(uv_timer_t *pause)
{
	struct shm_prober *p = pause->data;
	struct shm_agent *a = p->agent;

	if (p->is_running)
		return;
	p->is_running = true;
	p->probe = (struct shm_probe){
		.start_ms = monotonic_ms(),
		.last_commit = a->last_commit,
		.seeks_manager = !a->manager && !a->is_linked,
		.suspects = shm_manager_io_suspects(a),
	};
	for (uint32_t slot = 0; a->manager && slot < SHM_MEMBERS; slot++)
		p->probe.ids[slot] = a->manager->sync.state.members[slot].id;
	shm_segment_require(&a->segment, worker_do(p->thread, run_probe, p), "start a probe");
}

static void on_lease_end(uv_timer_t *lease)
{
	shm_member_io_disconnect(lease->data);
}

static bool renew_lease(struct shm_prober *p)
{
	struct shm_agent *a = p->agent;
	uint64_t now_ms = monotonic_ms();

	/* The others could not reach the file either, so their silence means nothing. */
	if (now_ms >= a->lease_ms)
		shm_manager_io_reset_silence(a);
	a->lease_ms = p->probe.start_ms + SHM_LEASE_MS;
	if (now_ms >= a->lease_ms)
		return false;
	uv_timer_start(&p->lease, on_lease_end, a->lease_ms - now_ms, 0);
	return true;
}

/* A new member may have taken a dead one's slot during the probe. */
static void judge_suspects(struct shm_agent *a, const struct shm_probe *probe)
{
	for (uint32_t slot = 0; a->manager && slot < SHM_MEMBERS; slot++)
		if (probe->suspects & shm_bit(slot) &&
		    probe->ids[slot] == a->manager->sync.state.members[slot].id)
			shm_manager_io_judge(a, slot, probe->dead & shm_bit(slot));
}

static void warn_if_unlinked(struct shm_prober *p)
{
	const struct shm_agent *a = p->agent;
	bool is_long;

	if (a->is_linked || !a->link_error)
		p->linked_ms = monotonic_ms();
	is_long = monotonic_ms() > p->linked_ms + WARN_MS;
	if (is_long && !p->has_warned)
		log_warn("shm",
			 "%s: cannot reach its manager on node %u (%s), so processes wait: check "
			 "that node's cfsd and the network",
			 ESCAPED_PATH(a->segment.path), a->link_node, strerror(-a->link_error));
	p->has_warned = is_long;
}

static void on_probed(void *prober)
{
	struct shm_prober *p = prober;
	struct shm_agent *a = p->agent;

	p->is_running = false;
	if (p->probe.manager) {
		shm_member_io_disconnect(a);
		shm_manager_io_start(a, p->probe.manager);
		a->needs_probe = true;
	}
	if (renew_lease(p) && (a->manager || p->probe.seeks_manager))
		shm_member_io_connect(a, p->probe.header.manager_node);
	judge_suspects(a, &p->probe);
	warn_if_unlinked(p);
	uv_timer_start(&p->pause, start_probe, p->pause_ms, 0);
	p->pause_ms = MIN(2 * p->pause_ms, SHM_HEARTBEAT_MS);
}

void shm_prober_hurry(struct shm_prober *p)
{
	p->pause_ms = FIRST_PAUSE_MS;
	start_probe(&p->pause);
}

int shm_prober_init(struct shm_prober *p, struct shm_agent *a)
{
	*p = (struct shm_prober){ .agent = a, .linked_ms = monotonic_ms() };
	uv_timer_init(&a->loop, &p->pause);
	uv_timer_init(&a->loop, &p->lease);
	p->pause.data = p;
	p->lease.data = a;
	return worker_new(&a->loop, &p->thread);
}
