/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Terminals other than the session's. A pseudo-terminal moves when the tree has both its ends and nobody else has one: CRIU then makes
 * a new one with the same number. What is refused here gets its reason; for the rest objects_check() looks at the processes that stay.
 */
#include <fcntl.h>
#include <linux/kcmp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <termios.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/plan/plan.h"

#define NUMBER_MAX 1000 /* MAX_PTY_INDEX of CRIU */
#define LDISC_MAX 4095	/* bytes that a line discipline holds */

enum { STOP_LOOKS = 10, STOP_LOOK_MS = 3 };

/* /dev/tty stands for the controlling terminal of whoever opens it. */
static bool is_dev_tty(const struct held *h)
{
	return S_ISCHR(h->mode) && h->rdev == makedev(5, 0) && !strcmp(h->link, "/dev/tty");
}

bool plan_is_pty(const struct held *fd, uint64_t tty)
{
	return held_is_master(fd) || is_dev_tty(fd) || (held_is_slave(fd) && fd->rdev != tty);
}

/* A copy of the standard input is open for writing, too, but is kept for reading. */
static bool is_for_output(const struct held *h, pid_t root)
{
	if ((h->flags & O_ACCMODE) == O_RDONLY)
		return false;
	return h->fd == STDOUT_FILENO || h->fd == STDERR_FILENO ||
	       syscall(SYS_kcmp, h->pid, root, KCMP_FILE, h->fd, STDIN_FILENO) != 0;
}

void plan_tty_check_output(const struct held *fd, pid_t root, uint64_t tty, struct reasons *reasons)
{
	bool is_session_tty = held_is_slave(fd) ? fd->rdev == tty :
						  is_dev_tty(fd) && tree_terminal(fd->pid) == tty;

	if (!tty || !is_session_tty || plan_tty_streams(root) != 1u << STDIN_FILENO ||
	    !is_for_output(fd, root))
		return;
	reasons_add(reasons, "tty fd %d of %d %s is open for writing while stdout and stderr are two different pipes", fd->fd,
		    fd->pid, fd->link);
}

/* CRIU opens the slave by its name, so it must be the one in /dev/pts: another devpts has the same numbers. */
static bool find_slave(const struct held *h, int master, struct stat *ret_st)
{
	_cleanup_close_ int slave = ioctl(master, TIOCGPTPEER, O_PATH | O_CLOEXEC);

	return slave >= 0 && fstat(slave, ret_st) == 0 && ret_st->st_dev == held_devpts(h->pid);
}

/* The first process stays behind as a stub, which would take that terminal for the one at home, and be hung up with it. */
static bool is_of_stub(const struct held *slave, pid_t root)
{
	return slave->rdev == tree_terminal(root) || (slave->pid == root && slave->fd <= STDERR_FILENO);
}

/* Accepts MASTER and the tree's descriptors of its slave, if there are any. */
static void pair(struct objects *o, struct object *master, pid_t root)
{
	_cleanup_close_ int fd = held_dup(&master->h);
	struct stat st;

	if (master->h.pty > NUMBER_MAX || !find_slave(&master->h, fd, &st))
		return;
	for (size_t i = 0; i < o->nr; i++) {
		const struct held *h = &o->v[i]->h;

		if (h->dev != st.st_dev || h->ino != st.st_ino || strncmp(h->link, "/dev/pts/", 9) || is_of_stub(h, root))
			continue;
		o->v[i]->by = BY_INODE;
		master->by = BY_OPEN;
	}
	if (master->by && ioctl(fd, TIOCGSID, &master->session) == 0)
		master->by |= BY_SESSION;
}

/* The copy opens /dev/tty anew, so it must still stand for the same terminal, and that one must come along. */
static bool leads_inside(const struct objects *o, const struct held *h, uint64_t tty)
{
	_cleanup_close_ int fd = held_dup(h);
	unsigned rdev;

	if (ioctl(fd, TIOCGDEV, &rdev) || rdev != tree_terminal(h->pid))
		return false;
	for (size_t i = 0; i < o->nr; i++)
		if (o->v[i]->by && o->v[i]->h.rdev == rdev)
			return true;
	return rdev == tty;
}

/* CRIU makes a new terminal with the same number and closes its master. */
static bool can_be_hung_up_again(const struct held *h)
{
	return held_is_hung_up(h) && h->dev == held_devpts(h->pid) && minor(h->rdev) <= NUMBER_MAX;
}

void objects_check_ptys(struct objects *o, pid_t root, uint64_t tty, struct reasons *reasons)
{
	for (size_t i = 0; i < o->nr; i++)
		if (held_is_master(&o->v[i]->h))
			pair(o, o->v[i], root);
	for (size_t i = 0; i < o->nr; i++) {
		const struct held *h = &o->v[i]->h;

		if (plan_is_pty(h, tty) && !o->v[i]->by && !can_be_hung_up_again(h) &&
		    !(is_dev_tty(h) && leads_inside(o, h, tty)))
			reasons_add(reasons, "tty fd %d of %d %s", h->fd, h->pid, h->link);
	}
}

static int unread_bytes(int fd)
{
	int nr = 0;

	poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0); /* waits for what is on its way */
	ioctl(fd, FIONREAD, &nr);
	return nr;
}

/* No call reports the stop. A slave also takes no output while it is full, or while another write is in progress. */
static bool is_stopped(const struct held *h)
{
	_cleanup_close_ int master = held_dup(h), slave = ioctl(master, TIOCGPTPEER, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	const int unread = unread_bytes(master);

	for (int i = 0; i < STOP_LOOKS; i++)
		if (slave < 0 || unread >= LDISC_MAX || poll(&(struct pollfd){ .fd = slave, .events = POLLOUT }, 1, STOP_LOOK_MS) ||
		    unread_bytes(master) != unread)
			return false;
	return true;
}

void objects_check_stopped_ptys(const struct objects *o, struct reasons *reasons)
{
	for (size_t i = 0; i < o->nr; i++) {
		const struct held *h = &o->v[i]->h;

		if (held_is_master(h) && o->v[i]->by && is_stopped(h))
			reasons_add(reasons, "tty fd %d of %d /dev/pts/%u has its output stopped", h->fd, h->pid, h->pty);
	}
}

struct line_search {
	const struct tree *tree;
	unsigned pty;
};

static int is_slave_with_lines(void *ctx, const struct held *h)
{
	const struct line_search *s = ctx;
	_cleanup_close_ int fd = held_is_slave(h) && minor(h->rdev) == s->pty ? held_dup(h) : -1;
	struct termios t;

	return fd >= 0 && !tcgetattr(fd, &t) && t.c_lflag & ICANON && unread_bytes(fd) > 0;
}

static int is_master_with_lines(void *ctx, const struct held *h)
{
	struct line_search *s = ctx;

	s->pty = h->pty;
	for (size_t i = 0; held_is_master(h) && i < s->tree->nr; i++)
		if (held_fds_cached(s->tree->procs[i].pid, is_slave_with_lines, s) > 0)
			return true;
	return false;
}

int plan_pty_with_lines(const struct tree *tree)
{
	struct line_search s = { .tree = tree };

	for (size_t i = 0; i < tree->nr; i++)
		if (held_fds_cached(tree->procs[i].pid, is_master_with_lines, &s) > 0)
			return (int)s.pty;
	return -1;
}
