/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-unix: one end of a relay for a moved job's Unix sockets (relay.h). cfs-migrated starts it
 * with a listening socket, and it outlives cfs-migrated.
 *
 *   cfs-unix JOB RELAY MOVES NODE
 *
 * MOVES counts the job's moves up to this job end, and is 0 for the home end. NODE has the other
 * end.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "common/cleanup.h"
#include "common/process/daemon.h"
#include "common/log.h"
#include "migrate/unix/relay.h"

int main(int argc, char **argv)
{
	static struct relay_end e = {
		.control = -1, .job_pidfd = -1, .stand_ins = -1, .request_fds = { -1, -1 }
	};
	int r;

	if (argc != 5) {
		fprintf(stderr,
			"cfs-unix: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	e.job = argv[1];
	e.id = strtoull(argv[2], NULL, 16);
	e.generation = (uint32_t)strtoul(argv[3], NULL, 10);
	e.peer_node = (uint32_t)strtoul(argv[4], NULL, 10);
	e.is_home = !e.generation;
	setpriority(PRIO_PROCESS, 0, 0);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGCHLD, SIG_IGN);
	daemon_raise_file_limit();
	r = relay_run(&e);
	if (r)
		log_error("unix", "the relay for the Unix sockets of job %s has failed: %s", e.job,
			  strerror(-r));
	return r ? 1 : 0;
}
