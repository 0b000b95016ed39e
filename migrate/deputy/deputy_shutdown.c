/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tells the signals of a machine's shutdown from those that are meant for the job. */
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/boot.h"
#include "common/clock.h"
#include "migrate/deputy/deputy.h"

/* systemd signals the sessions at the same moment as it starts cfs-shutdown. */
#define SHUTDOWN_LAG_MS 1000

void deputy_signals_exit_at_shutdown(struct deputy *d, uint32_t signo)
{
	struct deputy_signals *s = &d->signals;
	const uint64_t now = monotonic_ms();

	if ((signo != SIGTERM && signo != SIGHUP && signo != SIGKILL) || !s->job_outlives_node(d))
		return;
	if (signo != SIGKILL && now > s->running_at + SHUTDOWN_LAG_MS &&
	    !access("/run/systemd/system", F_OK)) {
		while (!machine_is_stopping() && monotonic_ms() < now + SHUTDOWN_LAG_MS)
			usleep(20000);
		s->running_at = monotonic_ms();
	}
	if (machine_is_stopping())
		exit(0);
}
