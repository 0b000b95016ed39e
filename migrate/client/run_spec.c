/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/client/run_spec.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kcmp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/proc.h"
#include "migrate/client/run_output.h"
#include "migrate/job/spec.h"
#include "migrate/plan/plan.h"

extern char **environ;

/* NUL-ended strings, one after the other. */
static struct wire_blob join_strings(char **v)
{
	size_t len = 0;
	char *buf, *p;

	for (char **s = v; *s; s++)
		len += strlen(*s) + 1;
	buf = p = malloc(len + 1);
	for (char **s = v; buf && *s; s++)
		p = stpcpy(p, *s) + 1;
	return (struct wire_blob){ buf, buf ? (uint32_t)len : 0 };
}

static bool same_output(void)
{
	struct stat a, b;

	if (syscall(SYS_kcmp, getpid(), getpid(), KCMP_FILE, 1, 2) == 0)
		return true;
	return fstat(1, &a) == 0 && fstat(2, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino && !S_ISCHR(a.st_mode);
}

/*
 * Can the job do with an offset of its own? A file that gets standard error is a log, to which all can append. A program may seek in
 * any other output, so that is relayed if the rest of a script shares the offset.
 */
static bool can_part(int fd, bool opens_once)
{
	const int access = fcntl(fd, F_GETFL) & O_ACCMODE;
	const bool is_log = fd == STDERR_FILENO || same_output();

	if (access == O_RDONLY)
		return true;
	opens_once &= access == O_WRONLY && fd != STDIN_FILENO;
	if (opens_once && is_log)
		run_output_make_log(fd);
	return fcntl(fd, F_GETFL) & O_APPEND || (opens_once && !is_log && run_output_is_private(fd));
}

/* A file of the cluster that the user can open again on the job's node. */
static bool is_everywhere(int fd, const struct stat *st, const struct plan_devs *cfs, const char *path)
{
	int flags = fcntl(fd, F_GETFL);
	bool reads = (flags & O_ACCMODE) == O_RDONLY;

	return S_ISREG(st->st_mode) && st->st_nlink && plan_devs_has(cfs, st->st_dev) &&
	       faccessat(AT_FDCWD, path, reads ? R_OK : W_OK, AT_EACCESS) == 0;
}

/* Everything else is relayed. */
static void describe_fd(struct run_spec *s, int fd, const struct plan_devs *cfs, bool opens_once)
{
	struct wire_stdfd *d = &s->std[fd];
	struct stat st;
	ssize_t n;
	off_t off;
	int flags;

	d->path = "";
	d->kind = STDFD_CLOSED;
	if (fcntl(fd, F_GETFD) & FD_CLOEXEC || fstat(fd, &st))
		return;
	d->kind = STDFD_NULL;
	if (S_ISCHR(st.st_mode) && st.st_rdev == makedev(1, 3))
		return;
	d->kind = STDFD_RELAY;
	n = readlink(FD_PATH(fd), s->paths[fd], sizeof(s->paths[fd]) - 1);
	if (n <= 0 || !is_everywhere(fd, &st, cfs, s->paths[fd]) || !can_part(fd, opens_once))
		return;
	off = lseek(fd, 0, SEEK_CUR);
	d->kind = STDFD_FILE;
	d->path = s->paths[fd];
	flags = fcntl(fd, F_GETFL);
	d->flags = (flags & STDFD_SAME_FLAGS) | (flags & O_DIRECT ? STDFD_DIRECT : 0);
	d->off = off < 0 ? 0 : (uint64_t)off;
}

static int find_tty(struct run_spec *s)
{
	for (int fd = 0; fd < 3; fd++) {
		if (!isatty(fd))
			continue;
		s->tty = fd;
		s->std[fd].kind = STDFD_TTY;
	}
	return s->tty < 0 ? -ENOTTY : 0;
}

static void describe_tty(struct run_spec *s)
{
	struct winsize size = { 0 };

	ioctl(s->tty, TIOCGWINSZ, &size);
	job_tty_settings(s->tty, s->settings);
	s->start.rows = size.ws_row;
	s->start.cols = size.ws_col;
	s->start.settings = (struct wire_blob){ s->settings, sizeof(s->settings) };
}

/* The kernel keeps the old name of a directory that another node has renamed. */
static bool is_working_directory(const char *path)
{
	struct stat here, there;

	if (stat(".", &here))
		return errno == EACCES;
	if (stat(path, &there))
		return errno != ENOENT && errno != ENOTDIR;
	return here.st_dev != there.st_dev || here.st_ino == there.st_ino;
}

int run_spec_init(struct run_spec *s, char **argv, bool tty, bool opens_once)
{
	struct plan_devs cfs;
	mode_t mask = umask(0);
	char *cwd = getcwd(NULL, 0);

	umask(mask);
	s->tty = -1;
	if (!cwd)
		return -errno;
	if (!is_working_directory(cwd)) {
		free(cwd);
		return -ESTALE;
	}
	plan_devs_read(getpid(), "fuse.cfs", &cfs);
	s->has_local_cwd = plan_is_local_cwd(&cfs, cwd);
	for (int fd = 0; fd < 3; fd++)
		describe_fd(s, fd, &cfs, opens_once);
	if (tty && find_tty(s))
		return -ENOTTY;
	if ((s->std[1].kind == STDFD_RELAY || s->std[1].kind == STDFD_FILE) && same_output()) {
		s->std[2].kind = STDFD_STDOUT;
		s->std[2].path = "";
	}
	s->start = (struct msg_job_start_req){
		.argv = join_strings(argv),
		.env = join_strings(environ),
		.cwd = cwd,
		.umask = mask,
		.in = s->std[0],
		.out = s->std[1],
		.err = s->std[2],
	};
	if (s->tty >= 0)
		describe_tty(s);
	return s->start.argv.p && s->start.env.p ? 0 : -ENOMEM;
}
