/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The rules and limits of mutexes and barriers. */
#include <criterion/criterion.h>
#include <errno.h>

#include "shm/core/sync.h"
#include "wire/errors.h"

enum { WAITS = 1 };

static struct shm_sync s;

/* The result for PROCESS that the last call has brought. */
static int result_of(uint64_t process)
{
	for (const struct shm_call *c = s.finished; c; c = c->next)
		if (c->msg.process == process)
			return wire_status_to_errno(c->result.status);
	return WAITS;
}

static int call(uint64_t process, enum shm_op op, uint32_t object, uint32_t argument)
{
	static uint64_t ticket;
	struct msg_shm_call_req msg = { ++ticket, process, (uint8_t)op, object, argument };

	shm_calls_drop(&s.finished, UINT64_MAX);
	cr_assert_eq(shm_sync_call(&s, 0, &msg), 0);
	return result_of(process);
}

static void attach_three(void)
{
	s.state.members[0].id = 1;
	for (uint64_t process = 1; process <= 3; process++)
		call(process, SHM_OP_ATTACH, 0, true);
}

TestSuite(sync, .init = attach_three);

Test(sync, only_the_next_locker_is_told_of_a_death)
{
	cr_assert_eq(call(1, SHM_OP_LOCK, 9, 0), 0);
	cr_assert_eq(call(1, SHM_OP_TRYLOCK, 9, 1), -EBUSY, "another thread");
	cr_assert_eq(call(2, SHM_OP_LOCK, 9, 0), WAITS);
	cr_assert_eq(call(3, SHM_OP_LOCK, 9, 0), WAITS);
	call(1, SHM_OP_DETACH, 0, true);
	cr_assert_eq(result_of(2), -EOWNERDEAD);
	cr_assert_eq(result_of(3), WAITS);
	call(2, SHM_OP_UNLOCK, 9, 0);
	cr_assert_eq(result_of(3), 0);
	cr_assert_eq(call(3, SHM_OP_LOCK, 8, 0), 0);
}

Test(sync, a_reader_cannot_disturb_the_writers)
{
	call(4, SHM_OP_ATTACH, 0, false);
	cr_assert_eq(call(1, SHM_OP_BARRIER, 0, 2), WAITS);
	cr_assert_eq(call(4, SHM_OP_BARRIER, 0, 2), -EBADF);
	cr_assert_eq(call(4, SHM_OP_LOCK, 0, 0), -EBADF);
	call(4, SHM_OP_DETACH, 0, true);
	cr_assert_eq(result_of(1), WAITS);
}

Test(sync, a_barrier_needs_one_count)
{
	cr_assert_eq(call(1, SHM_OP_BARRIER, 0, 0), -EINVAL);
	cr_assert_eq(call(1, SHM_OP_BARRIER, 0, 2), WAITS);
	cr_assert_eq(call(2, SHM_OP_BARRIER, 0, 3), -EINVAL);
	cr_assert_eq(call(3, SHM_OP_BARRIER, 1, 2), WAITS);
	cr_assert_eq(call(2, SHM_OP_BARRIER, 0, 2), 0);
	cr_assert_eq(result_of(1), 0);
	cr_assert_eq(result_of(3), WAITS);
}

Test(sync, an_attach_waits_until_earlier_deaths_are_counted)
{
	s.state.processes[0].slot = s.state.processes[1].slot = 5;
	shm_sync_set_recovering(&s, true);
	cr_assert_eq(call(4, SHM_OP_ATTACH, 0, true), WAITS);
	shm_sync_expel(&s, 5);
	cr_assert_eq(result_of(4), WAITS);
	shm_sync_set_recovering(&s, false);
	cr_assert_eq(result_of(4), 0);
	cr_assert_eq(s.finished->result.deaths, 2);
}

Test(sync, limits)
{
	cr_assert_eq(call(1, SHM_OP_LOCK, SHM_MUTEXES, 0), -EINVAL);
	for (uint64_t process = 4; process <= SHM_PROCESSES; process++)
		cr_assert_eq(call(process, SHM_OP_ATTACH, 0, true), 0);
	cr_assert_eq(call(SHM_PROCESSES + 1, SHM_OP_ATTACH, 0, true), -EUSERS);
}

Test(sync, a_torn_state_leaves_no_mutex_locked)
{
	call(2, SHM_OP_LOCK, 2, 0);
	call(3, SHM_OP_LOCK, 3, 0);
	s.state.processes[1].id = 0;
	s.state.processes[2].slot = 5;
	shm_sync_repair(&s);
	cr_assert_eq(call(1, SHM_OP_LOCK, 2, 0), -EOWNERDEAD);
	cr_assert_eq(call(1, SHM_OP_LOCK, 3, 0), -EOWNERDEAD);
}
