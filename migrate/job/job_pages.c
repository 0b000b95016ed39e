/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_pages.h"

#include <signal.h>
#include <unistd.h>

#include "common/log.h"
#include "migrate/memory/guard.h"

void job_pages_ended(int guard, struct relay *relay)
{
	struct relay_out *out = relay->err.buf ? &relay->err : &relay->out;
	char reason[GUARD_REASON_MAX];

	/* We are PID 1 of the job's namespace. Without processes there is nothing to report. */
	if (!guard_has_finished(guard) && !kill(-1, SIGKILL)) {
		guard_take_reason(guard, reason);
		log_error("job", "a moved job was killed because its memory is incomplete: %s",
			  reason);
		relay_print(out,
			    "cfs: the process was killed because its memory is incomplete: %s\n",
			    reason);
	}
	close(guard);
}
