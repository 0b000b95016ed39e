/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a new job is started with: values inside the job_start message that both ends share. Numbers are wire format. */
#ifndef CFS_MIGRATE_SPEC_H
#define CFS_MIGRATE_SPEC_H

#include <fcntl.h>

/* stdfd.kind */
enum stdfd_kind {
	STDFD_NULL = 0,	  /* /dev/null */
	STDFD_RELAY = 1,  /* a pipe, relayed to whoever waits */
	STDFD_FILE = 2,	  /* a file that has the same path everywhere: opened again with flags, at off */
	STDFD_STDOUT = 3, /* of stderr: the same description as stdout */
	STDFD_TTY = 4,	  /* the job's terminal, which passes on what that of who waits is sent */
	STDFD_CLOSED = 5,
};

/* stdfd.flags are those of open(2) on x86-64. Of those that count, only O_DIRECT differs on arm64. */
#define STDFD_SAME_FLAGS (O_ACCMODE | O_APPEND | O_SYNC)
#define STDFD_DIRECT 040000

/* move_begin.waited: bits */
enum job_waited {
	JOB_WAITED = 1 << 0,  /* somebody follows it and wants its exit status: a cfs run, or a stub */
	JOB_ALONE = 1 << 1,   /* and has lost the connection to the job */
	JOB_GOES_ON = 1 << 2, /* without him, too: the home of a stub may be off for good */
};

#endif
