/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-forward carries the packets of a moved job (docs/design/sockets.md). cfs-migrated starts it
 * as `cfs-forward STATE-DIR RUN-DIR RECORD PID`, and it outlives that daemon. The record says
 * whether it is the job's gateway or the tunnel of one stay. PID is only for `cfs upgrade`, which
 * names the job by it.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/process/daemon.h"
#include "common/log.h"
#include "migrate/net/forward/forwarder.h"

int main(int argc, char **argv)
{
	static struct forwarder f;
	int r;

	if (argc != 5) {
		fprintf(stderr,
			"cfs-forward: only cfs-migrated starts this program; see cfs-forward(8)\n");
		return 2;
	}
	daemon_raise_file_limit();
	r = forwarder_init(&f, argv[1], argv[2], argv[3]);
	if (!r)
		r = f.rec.role == FORWARD_GATEWAY ? gateway_run(&f) : tunnel_run(&f);
	log_error("forward", "cannot forward the packets of job %s: %s", f.rec.job, strerror(-r));
	return 1;
}
