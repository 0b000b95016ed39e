/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/core/manager.h"

#include <string.h>
#include <sys/param.h>
#include <utlist.h>

/*
 * An expulsion must be durable before others get the member's pages. Otherwise the next manager
 * could admit that member again, with different contents under the same versions.
 */
static void update_pause(struct shm_manager *m)
{
	shm_directory_set_paused(&m->directory,
				 m->awaited || m->nr_expelled != m->nr_expelled_saved);
	shm_sync_set_recovering(&m->sync, m->awaited != 0);
}

/* ---- members ---- */

static void drop_calls(struct shm_manager *m, uint64_t slots)
{
	shm_calls_drop(&m->sync.waiting, slots);
	shm_calls_drop(&m->sync.finished, slots);
	shm_calls_drop(&m->round.calls, slots);
}

static void reclaim_pages(struct shm_manager *m, uint32_t slot)
{
	m->awaited &= ~shm_bit(slot);
	update_pause(m);
	shm_directory_reclaim(&m->directory, slot);
}

void shm_manager_disconnect(struct shm_manager *m, uint32_t slot)
{
	shm_directory_cancel(&m->directory, slot);
	drop_calls(m, shm_bit(slot));
}

void shm_manager_expel(struct shm_manager *m, uint32_t slot)
{
	shm_manager_disconnect(m, slot);
	shm_sync_expel(&m->sync, slot);
	m->sync.state.members[slot] = (struct shm_member_entry){ 0 };
	m->nr_expelled++;
	reclaim_pages(m, slot);
}

int shm_manager_join(struct shm_manager *m, const struct msg_shm_join_req *join)
{
	struct shm_member_entry *entry;

	if (join->slot >= SHM_MEMBERS || !join->member)
		return -EPROTO;
	entry = &m->sync.state.members[join->slot];
	if (entry->id == join->member) {
		shm_manager_disconnect(m, join->slot);
		return 0;
	}
	if (!join->is_new)
		return -ESTALE;
	/* The new member has the slot's file lock, so the previous one has lost it. */
	if (entry->id)
		shm_manager_expel(m, join->slot);
	*entry = (struct shm_member_entry){ join->member, join->node };
	return 0;
}

int shm_manager_receive(struct shm_manager *m, uint32_t slot, enum msg_type type, const void *msg)
{
	switch (type) {
	case MSG_shm_ready:
		reclaim_pages(m, slot);
		return 0;
	case MSG_shm_want:
		return shm_directory_on_want(&m->directory, slot, msg);
	case MSG_shm_update:
		return shm_directory_on_update(&m->directory, msg);
	case MSG_shm_release:
		return shm_directory_on_release(&m->directory, slot, msg);
	case MSG_shm_call:
		return shm_sync_call(&m->sync, slot, msg);
	default:
		return -EPROTO;
	}
}

/* ---- commits ---- */

/* Brings the snapshot up to date, and notes the range that has changed. */
static void take_snapshot(struct shm_manager *m)
{
	enum { BLOCK = 512 };
	const uint8_t *state = (const uint8_t *)&m->sync.state;
	uint8_t *snapshot = (uint8_t *)&m->snapshot;

	for (size_t at = 0; at < sizeof(m->snapshot); at += BLOCK) {
		size_t len = MIN(BLOCK, sizeof(m->snapshot) - at);

		if (!memcmp(snapshot + at, state + at, len))
			continue;
		memcpy(snapshot + at, state + at, len);
		if (!m->round.state_len)
			m->round.state_offset = at;
		m->round.state_len = at + len - m->round.state_offset;
	}
}

static bool open_round(struct shm_manager *m)
{
	if (!m->sync.finished && m->nr_expelled == m->nr_expelled_saved)
		return false;
	m->round = (struct shm_round){
		.is_open = true,
		.unsaved_mark = m->directory.unsaved.nr_pushed,
		.nr_expelled = m->nr_expelled,
		.calls = m->sync.finished,
	};
	m->sync.finished = NULL;
	take_snapshot(m);
	return true;
}

static bool round_has_pages(const struct shm_manager *m)
{
	return m->directory.unsaved.nr_popped < m->round.unsaved_mark;
}

const struct shm_commit *shm_manager_next_commit(struct shm_manager *m)
{
	struct shm_directory *d = &m->directory;
	struct shm_commit *c = &m->commit;

	if (m->is_committing || (!m->round.is_open && !open_round(m)))
		return NULL;
	for (c->nr_pages = 0; c->nr_pages < m->commit_pages && round_has_pages(m); c->nr_pages++) {
		uint32_t page = page_queue_pop(&d->unsaved);

		c->pages[c->nr_pages] = page;
		c->versions[c->nr_pages] = d->versions[page];
		memcpy(c->data + shm_bytes(c->nr_pages), d->data + shm_bytes(page), SHM_PAGE);
	}
	c->state_offset = m->round.state_offset;
	c->state = (const uint8_t *)&m->snapshot + c->state_offset;
	c->state_len = round_has_pages(m) ? 0 : m->round.state_len;
	m->is_committing = true;
	return c;
}

void shm_manager_committed(struct shm_manager *m, uint64_t number)
{
	const struct shm_outlet *out = &m->directory.out;
	struct shm_call *c;

	m->is_committing = false;
	if (round_has_pages(m))
		return;
	DL_FOREACH(m->round.calls, c) {
		c->result.commit = number;
		out->send(out->ctx, c->slot, MSG_shm_result, &c->result);
	}
	shm_calls_drop(&m->round.calls, UINT64_MAX);
	m->round.is_open = false;
	m->nr_expelled_saved = m->round.nr_expelled;
	update_pause(m);
}

/* ---- start and end ---- */

struct shm_manager *shm_manager_new(uint32_t nr_pages, struct shm_outlet out)
{
	struct shm_manager *m = calloc(1, sizeof(*m));

	if (!m)
		return NULL;
	m->commit_pages = MIN(nr_pages, SHM_COMMIT_PAGES);
	m->commit.data = malloc(shm_bytes(m->commit_pages));
	if (m->commit.data && !shm_directory_init(&m->directory, nr_pages, out))
		return m;
	shm_manager_free(m);
	return NULL;
}

void shm_manager_start(struct shm_manager *m)
{
	m->snapshot = m->sync.state;
	shm_sync_repair(&m->sync);
	for (uint32_t slot = 0; slot < SHM_MEMBERS; slot++)
		if (m->sync.state.members[slot].id)
			m->awaited |= shm_bit(slot);
	update_pause(m);
}

void shm_manager_free(struct shm_manager *m)
{
	if (!m)
		return;
	drop_calls(m, UINT64_MAX);
	shm_directory_release(&m->directory);
	free(m->commit.data);
	free(m);
}
