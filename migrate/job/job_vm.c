/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_vm.h"

#include <errno.h>
#include <unistd.h>

int job_vm_add_file(int fd, int number)
{
	if (number != VM_FD_MONITOR && number != VM_FD_TAP)
		return -EINVAL;
	return dup2(fd, number) < 0 ? -errno : 0;
}

void job_vm_close_files(void)
{
	close(VM_FD_MONITOR);
	close(VM_FD_TAP);
}

int job_vm_continue_streams(struct relay *relay, struct job_tty *tty, const struct job_packet *rq)
{
	int r;

	/* It may have been hung up since the job started. */
	if (!(rq->args.streams.flags & JOB_TTY_STREAMS)) {
		relay_drop_tty(relay);
		job_tty_close(tty);
	}
	relay->out.start = (uint64_t)rq->args.streams.off[1];
	relay->err.start = (uint64_t)rq->args.streams.off[2];
	r = relay_in_continue(&relay->in, (uint64_t)rq->args.streams.off[0], rq->data, rq->len[0],
			      rq->args.streams.flags & JOB_IN_ENDED);
	return r ? r :
		   relay_in_continue(&relay->typed, (uint64_t)rq->args.streams.typed_off,
				     rq->data + rq->len[0], rq->len[1], false);
}
