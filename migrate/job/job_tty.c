/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_tty.h"

#include <errno.h>
#include <fcntl.h>
#include <pty.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"

int job_tty_open(struct job_tty *t)
{
	int on = 1;

	*t = JOB_TTY_NONE;
	if (openpty(&t->master, &t->slave, NULL, NULL, NULL))
		return -errno;
	if (fcntl(t->master, F_SETFD, FD_CLOEXEC) || fcntl(t->slave, F_SETFD, FD_CLOEXEC) || fcntl(t->master, F_SETFL, O_NONBLOCK) ||
	    ioctl(t->master, TIOCPKT, &on) || ioctl(t->slave, TIOCSCTTY, 0))
		return -errno;
	return 0;
}

void job_tty_close(struct job_tty *t)
{
	cleanup_close_p(&t->master);
	cleanup_close_p(&t->slave);
	t->master = t->slave = -1;
}

void job_tty_pass_on(struct job_tty *t)
{
	struct termios s;

	if (t->master < 0 || tcgetattr(t->master, &s))
		return;
	t->adds_cr = (s.c_oflag & (OPOST | ONLCR)) == (OPOST | ONLCR);
	t->changes++;
	if (s.c_lflag & EXTPROC)
		return;
	s.c_lflag |= EXTPROC;
	tcsetattr(t->master, TCSANOW, &s);
}

/* Of each CR and LF the CR is the terminal's: the one at home adds its own. One that ends a packet stays; it does no harm there. */
static ssize_t take_out_cr(const struct job_tty *t, uint8_t *buf, size_t len)
{
	size_t to = 0;

	for (size_t i = 0; i < len; i++) {
		if (buf[i] == '\n' && t->adds_cr && to && buf[to - 1] == '\r')
			to--;
		buf[to++] = buf[i];
	}
	return (ssize_t)to;
}

ssize_t job_tty_read(struct job_tty *t, void *buf, size_t size)
{
	uint8_t packet[4096]; /* the byte in front says what it is, and comes again and again when there is no room for another one */
	ssize_t n;

	while ((n = read(t->master, packet, size < sizeof(packet) ? size + 1 : sizeof(packet))) > 0) {
		if (packet[0] == TIOCPKT_DATA && n > 1) {
			memcpy(buf, packet + 1, (size_t)n - 1);
			return take_out_cr(t, buf, (size_t)n - 1);
		}
		if (packet[0] & TIOCPKT_IOCTL)
			job_tty_pass_on(t);
	}
	return n < 0 && errno == EIO ? 0 : n; /* nobody has it open */
}

/* Of a session only who is in the foreground may read; and what was read is written again, for the move may fail. */
size_t job_tty_unread(struct job_tty *t, void *buf, size_t size)
{
	_cleanup_close_ int fd = -1;
	pid_t front = tcgetpgrp(t->slave);
	struct termios s;
	size_t len = 0;
	ssize_t n;

	/* A description of our own: that of the slave is the job's, too. */
	fd = open(FD_PATH(t->slave), O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0 || tcgetattr(fd, &s) || (front >= 0 && tcsetpgrp(t->slave, getpgrp())))
		return 0;
	while (len < size && (n = read(fd, (uint8_t *)buf + len, size - len)) >= 0) {
		if (n == 0)
			((uint8_t *)buf)[len++] = s.c_cc[VEOF];
		len += (size_t)n;
	}
	if (front >= 0)
		tcsetpgrp(t->slave, front);
	return write(t->master, buf, len) < 0 ? 0 : len;
}

int job_tty_signal(const struct job_tty *t, int signo)
{
	return ioctl(t->master, TIOCSIG, signo) ? -errno : 0;
}

void job_tty_to_front(const struct job_tty *t, pid_t root)
{
	if (t->slave >= 0 && tcgetpgrp(t->slave) == getpgrp())
		tcsetpgrp(t->slave, getpgid(root));
}

int job_tty_set_foreground(const struct job_tty *t, pid_t group)
{
	return t->slave >= 0 && tcsetpgrp(t->slave, group) ? -errno : 0;
}

int job_tty_resize(const struct job_tty *t, unsigned rows, unsigned cols)
{
	struct winsize size = { .ws_row = (unsigned short)rows, .ws_col = (unsigned short)cols };

	return ioctl(t->master, TIOCSWINSZ, &size) ? -errno : 0;
}

void job_tty_settings(int tty, uint8_t ret_settings[JOB_TTY_SETTINGS])
{
	struct termios s = { 0 };

	tcgetattr(tty, &s);
	put_le32(ret_settings, s.c_iflag);
	put_le32(ret_settings + 4, s.c_oflag);
	put_le32(ret_settings + 8, s.c_cflag);
	put_le32(ret_settings + 12, s.c_lflag & ~(tcflag_t)EXTPROC);
	memcpy(ret_settings + 16, s.c_cc, 19);
}

/* Speed and the like are the device's own. */
int job_tty_set(int tty, const void *settings, size_t len)
{
	const uint8_t *p = settings;
	struct termios s;

	if (len < JOB_TTY_SETTINGS)
		return -EBADMSG;
	if (tcgetattr(tty, &s))
		return -errno;
	s.c_iflag = get_le32(p);
	s.c_oflag = get_le32(p + 4);
	s.c_lflag = get_le32(p + 12);
	memcpy(s.c_cc, p + 16, 19);
	return tcsetattr(tty, TCSANOW, &s) ? -errno : 0;
}
