/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_check.h"

#include <errno.h>
#include <sched.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/process/children.h"

int job_check_enter(void)
{
	if (setns(JOB_CHECK_TARGET_FD, CLONE_NEWNS | CLONE_NEWIPC) || unshare(CLONE_NEWNS) ||
	    prctl(PR_SET_CHILD_SUBREAPER, 1))
		return -errno;
	close(JOB_CHECK_TARGET_FD);
	setsid();
	return 0;
}
