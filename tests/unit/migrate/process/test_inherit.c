/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/inherit.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/bytes.h"
#include "tests/lib/emulated.h"

static uint8_t packed[INHERITED_LEN], now[INHERITED_LEN];
static const struct wire_blob blob = { packed, sizeof(packed) };

Test(inherit, all_is_as_it_was_when_it_is_used)
{
	skip_if_emulated("its own signal actions and limits in /proc");

	for (int cap = 0; geteuid() && prctl(PR_CAPBSET_READ, cap) >= 0; cap++)
		if (!prctl(PR_CAPBSET_READ, cap))
			cr_skip_test("needs root or a full capability bounding set");
	signal(SIGHUP, SIG_IGN);
	setpriority(PRIO_PROCESS, 0, 3);
	cr_assert_eq(inherit_read(getpid(), packed), 0);
	put_le64(packed + 16 * RLIMIT_NOFILE, 77);
	signal(SIGHUP, SIG_DFL);
	signal(SIGUSR1, SIG_IGN);
	cr_assert_eq(inherit_use(&blob), 0);
	cr_assert_eq(inherit_read(getpid(), now), 0);
	cr_assert_arr_eq(packed, now, sizeof(now));
}

Test(inherit, a_capability_that_he_cannot_have_the_job_cannot_have)
{
	if (getuid())
		cr_skip("needs root");
	cr_assert_eq(inherit_read(getpid(), packed), 0);
	put_le64(packed + 16 * RLIM_NLIMITS + 16, 1);
	cr_assert_eq(inherit_use(&blob), 0);
	cr_assert_eq(prctl(PR_CAPBSET_READ, 0), 1);
	cr_assert_eq(prctl(PR_CAPBSET_READ, 1), 0);
}

Test(inherit, who_is_gone_and_what_is_no_such_thing)
{
	cr_assert_eq(inherit_read(0x3fffffff, packed), -ESRCH);
	cr_assert_eq(inherit_use(&(struct wire_blob){ packed, 7 }), -EINVAL);
}
