/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_pages.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "migrate/memory/guard.h"

static void add_output(struct relay_out *out, const char *text)
{
	size_t len = strlen(text);
	uint8_t *buf = realloc(out->buf, out->len + len + RELAY_BUFFER);

	if (!buf)
		return;
	out->buf = buf;
	for (size_t i = 0; i < len; i++)
		buf[out->len++] = (uint8_t)text[i];
}

void job_pages_ended(int guard, struct relay *relay)
{
	struct relay_out *out = relay->err.buf ? &relay->err : &relay->out;
	char reason[GUARD_REASON_MAX], text[2 * GUARD_REASON_MAX];

	/* We are PID 1 of the job's namespace. Without processes there is nothing to report. */
	if (!guard_has_finished(guard) && !kill(-1, SIGKILL)) {
		guard_take_reason(guard, reason);
		log_error("job", "a moved job was killed because its memory is incomplete: %s",
			  reason);
		snprintf(text, sizeof(text),
			 "cfs: the process was killed because its memory is incomplete: %s\n",
			 reason);
		relay_out_drain(out);
		if (out->buf)
			add_output(out, text);
	}
	close(guard);
}
