/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_criu_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

int job_criu_files_add(struct job_criu_files *f, int fd)
{
	int *more = reallocarray(f->fds, f->nr + 1, sizeof(*more));
	int own;

	if (!more)
		return -ENOMEM;
	f->fds = more;
	own = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	if (own < 0)
		return -errno;
	f->fds[f->nr++] = own;
	return own;
}

void job_criu_files_pass(const struct job_criu_files *f)
{
	for (size_t i = 0; i < f->nr; i++)
		fcntl(f->fds[i], F_SETFD, 0);
}

void job_criu_files_close(struct job_criu_files *f)
{
	for (size_t i = 0; i < f->nr; i++)
		close(f->fds[i]);
	free(f->fds);
	*f = (struct job_criu_files){ 0 };
}
