/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_pages.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "migrate/memory/guard.h"

static void tell_user(struct relay *relay, const char *what, const char *reason)
{
	struct relay_out *out = relay->err.buf ? &relay->err : &relay->out;
	char text[2 * GUARD_REASON_MAX];

	snprintf(text, sizeof(text), "cfs: %s: %s\n", what, reason);
	relay_out_drain(out);
	if (out->buf)
		relay_out_append(out, text, strlen(text));
}

void job_pages_ended(int guard, struct relay *relay)
{
	char reason[GUARD_REASON_MAX] = "";
	const bool has_finished = guard_has_finished(guard, reason);

	if (*reason) {
		log_warn("job", "a moved job may have wrong memory: %s", reason);
		tell_user(relay, "the process may have wrong memory since its move", reason);
	}
	/* We are PID 1 of the job's namespace. Without processes there is nothing to report. */
	if (!has_finished && !kill(-1, SIGKILL)) {
		guard_take_reason(guard, reason);
		log_error("job", "a moved job was killed because its memory is incomplete: %s",
			  reason);
		tell_user(relay, "the process was killed because its memory is incomplete", reason);
	}
	close(guard);
}
