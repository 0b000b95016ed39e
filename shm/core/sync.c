/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/core/sync.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "wire/errors.h"

static void finish(struct shm_sync *s, struct shm_call *c, int status)
{
	c->result = (struct msg_shm_result_req){ c->msg.ticket, wire_status_from_errno(status),
						 s->state.deaths };
	DL_DELETE(s->waiting, c);
	DL_APPEND(s->finished, c);
}

/* ---- mutexes ---- */

static uint16_t holder_number(const struct shm_sync *s, const struct shm_process_entry *p)
{
	return (uint16_t)(p - s->state.processes + 1);
}

static bool holds_mutex(const struct shm_sync *s, const struct shm_call *c)
{
	const struct shm_mutex_entry *mutex = &s->state.mutexes[c->msg.object];

	return mutex->holder == holder_number(s, c->process) && mutex->thread == c->msg.argument;
}

static void lock(struct shm_sync *s, struct shm_call *c)
{
	struct shm_mutex_entry *mutex = &s->state.mutexes[c->msg.object];

	if (!mutex->holder || holds_mutex(s, c)) {
		mutex->holder = holder_number(s, c->process);
		mutex->thread = c->msg.argument;
		finish(s, c, mutex->is_abandoned ? -EOWNERDEAD : 0);
	} else if (c->msg.op == SHM_OP_TRYLOCK) {
		finish(s, c, -EBUSY);
	}
}

static void pass_mutex_on(struct shm_sync *s, uint32_t mutex, bool is_abandoned)
{
	struct shm_call *c;

	s->state.mutexes[mutex] = (struct shm_mutex_entry){ .is_abandoned = is_abandoned };
	DL_FOREACH(s->waiting, c) {
		if (c->msg.op == SHM_OP_LOCK && c->msg.object == mutex) {
			lock(s, c);
			return;
		}
	}
}

static void unlock(struct shm_sync *s, struct shm_call *c)
{
	if (holds_mutex(s, c))
		pass_mutex_on(s, c->msg.object, false);
	finish(s, c, 0);
}

/* ---- barriers ---- */

static bool waits_at(const struct shm_call *c, uint32_t barrier)
{
	return c->msg.op == SHM_OP_BARRIER && c->msg.object == barrier;
}

static void open_barrier(struct shm_sync *s, uint32_t barrier)
{
	struct shm_call *c, *next;

	DL_FOREACH_SAFE(s->waiting, c, next) {
		if (waits_at(c, barrier)) {
			c->process->passed = c->msg.ticket;
			finish(s, c, 0);
		}
	}
}

static void arrive(struct shm_sync *s, struct shm_call *c)
{
	bool counts_differ = false;
	uint32_t nr_arrived = 0;
	struct shm_call *other;

	DL_FOREACH(s->waiting, other) {
		if (waits_at(other, c->msg.object)) {
			nr_arrived++;
			counts_differ |= other->msg.argument != c->msg.argument;
		}
	}
	if (c->process->passed == c->msg.ticket)
		finish(s, c, 0);
	else if (c->msg.deaths != s->state.deaths)
		finish(s, c, -EOWNERDEAD);
	else if (counts_differ || !c->msg.argument || c->msg.argument > SHM_PROCESSES)
		finish(s, c, -EINVAL);
	else if (nr_arrived == c->msg.argument)
		open_barrier(s, c->msg.object);
}

/* ---- processes ---- */

/* With ID 0: a free entry. */
static struct shm_process_entry *find_process(struct shm_sync *s, uint32_t slot, uint64_t id)
{
	for (unsigned i = 0; i < SHM_PROCESSES; i++) {
		struct shm_process_entry *p = &s->state.processes[i];

		if (p->id == id && (!id || p->slot == slot))
			return p;
	}
	return NULL;
}

static void attach(struct shm_sync *s, struct shm_call *c)
{
	c->process = c->process ?: find_process(s, 0, 0);
	if (c->process)
		*c->process = (struct shm_process_entry){ .id = c->msg.process,
							  .slot = c->slot,
							  .is_writer = c->msg.argument };
	if (!c->process || !s->is_recovering)
		finish(s, c, c->process ? 0 : -EUSERS);
}

void shm_sync_set_recovering(struct shm_sync *s, bool is_recovering)
{
	struct shm_call *c, *next;

	s->is_recovering = is_recovering;
	DL_FOREACH_SAFE(s->waiting, c, next)
		if (!is_recovering && c->msg.op == SHM_OP_ATTACH)
			finish(s, c, 0);
}

static void remove_process(struct shm_sync *s, struct shm_process_entry *p, bool has_died)
{
	bool breaks_barriers = has_died && p->is_writer;
	struct shm_call *c, *next;

	s->state.deaths += breaks_barriers;
	DL_FOREACH_SAFE(s->waiting, c, next) {
		if (c->process == p)
			finish(s, c, -ESRCH);
		else if (breaks_barriers && c->msg.op == SHM_OP_BARRIER)
			finish(s, c, -EOWNERDEAD);
	}
	for (uint32_t mutex = 0; mutex < SHM_MUTEXES; mutex++)
		if (s->state.mutexes[mutex].holder == holder_number(s, p))
			pass_mutex_on(s, mutex, true);
	*p = (struct shm_process_entry){ 0 };
}

static void detach(struct shm_sync *s, struct shm_call *c)
{
	finish(s, c, 0);
	if (c->process)
		remove_process(s, c->process, c->msg.argument);
}

void shm_sync_expel(struct shm_sync *s, uint32_t slot)
{
	for (unsigned i = 0; i < SHM_PROCESSES; i++)
		if (s->state.processes[i].id && s->state.processes[i].slot == slot)
			remove_process(s, &s->state.processes[i], true);
}

void shm_sync_repair(struct shm_sync *s)
{
	for (uint32_t mutex = 0; mutex < SHM_MUTEXES; mutex++) {
		uint16_t holder = s->state.mutexes[mutex].holder;

		if (holder && !s->state.processes[holder - 1].id)
			pass_mutex_on(s, mutex, true);
	}
	for (unsigned i = 0; i < SHM_PROCESSES; i++) {
		struct shm_process_entry *p = &s->state.processes[i];

		if (p->id && !s->state.members[p->slot].id)
			remove_process(s, p, true);
	}
}

/* ---- calls ---- */

static void run(struct shm_sync *s, struct shm_call *c)
{
	bool has_mutex = c->msg.object < SHM_MUTEXES;
	uint8_t op = c->msg.op;

	if (op == SHM_OP_ATTACH)
		attach(s, c);
	else if (op == SHM_OP_DETACH)
		detach(s, c);
	else if (!c->process || !c->process->is_writer)
		finish(s, c, -EBADF);
	else if (op == SHM_OP_BARRIER)
		arrive(s, c);
	else if (has_mutex && (op == SHM_OP_LOCK || op == SHM_OP_TRYLOCK))
		lock(s, c);
	else if (has_mutex && op == SHM_OP_UNLOCK)
		unlock(s, c);
	else
		finish(s, c, op == SHM_OP_PUBLISH ? 0 : -EINVAL);
}

int shm_sync_call(struct shm_sync *s, uint32_t slot, const struct msg_shm_call_req *msg)
{
	struct shm_call *c = calloc(1, sizeof(*c));

	if (!c)
		return -ENOMEM;
	c->msg = *msg;
	c->slot = slot;
	c->process = find_process(s, slot, msg->process);
	DL_APPEND(s->waiting, c);
	run(s, c);
	return 0;
}

void shm_calls_drop(struct shm_call **list, uint64_t slots)
{
	struct shm_call *c, *next;

	DL_FOREACH_SAFE(*list, c, next) {
		if (slots & shm_bit(c->slot)) {
			DL_DELETE(*list, c);
			free(c);
		}
	}
}
