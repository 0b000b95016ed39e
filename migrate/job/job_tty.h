/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The job's end of a terminal that stayed where the job came from. Typing, echo, line editing and ^C are that one's business; only its
 * settings follow the job, as it makes them. So the pseudo-terminal here passes on what comes (EXTPROC: "external processing", made for
 * telnet's line mode), and says when the settings change (packet mode: ioctl_tty(2)).
 *
 * It is the controlling terminal of cfs-job, in whose session CRIU restores the job; one that leads a session takes it over.
 */
#ifndef CFS_MIGRATE_JOB_TTY_H
#define CFS_MIGRATE_JOB_TTY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct job_tty {
	int master, slave; /* -1: none */
	uint32_t changes;  /* counts those of the settings */
	bool adds_cr;	   /* to each LF: is taken out again */
};

#define JOB_TTY_NONE ((struct job_tty){ .master = -1, .slave = -1 })
/* le32 c_iflag, c_oflag, c_cflag, c_lflag, and the control characters as of <termios.h>. */
#define JOB_TTY_SETTINGS (4 * 4 + 19)

int job_tty_open(struct job_tty *t);
/* Nobody is at the other end any more: as when a line is cut. */
void job_tty_close(struct job_tty *t);
/* The job has its settings: from here on it passes everything on. Again whenever the job makes them. */
void job_tty_pass_on(struct job_tty *t);
/* What the job wrote, as read(2). */
ssize_t job_tty_read(struct job_tty *t, void *buf, size_t size);
/* A copy of what it has not read. The job is stopped. Bytes. */
size_t job_tty_unread(struct job_tty *t, void *buf, size_t size);
int job_tty_signal(const struct job_tty *t, int signo);
/* A member of a pipeline came without those that lead its group, and CRIU left the foreground to us: it is for the group of ROOT. */
void job_tty_to_front(const struct job_tty *t, pid_t root);
int job_tty_set_foreground(const struct job_tty *t, pid_t group);
int job_tty_resize(const struct job_tty *t, unsigned rows, unsigned cols);
/* Those of a terminal that anybody has open: the job's master, or the one at home. */
void job_tty_settings(int tty, uint8_t ret_settings[JOB_TTY_SETTINGS]);
int job_tty_set(int tty, const void *settings, size_t len);

#endif
