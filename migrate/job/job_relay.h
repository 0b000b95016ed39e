/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * stdio of a job: three pipes whose far ends the job holds, and byte streams with offsets on our side.
 *
 * Offsets count from the start of the job and go on over moves: the old node keeps serving what its reader has not yet
 * acknowledged, the new one begins where the old one ended, so the reader neither loses nor repeats a byte.
 * Everything is non-blocking; the owner polls.
 */
#ifndef CFS_MIGRATE_JOB_RELAY_H
#define CFS_MIGRATE_JOB_RELAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "migrate/job/chan.h"
#include "migrate/job/job_tty.h"

#define RELAY_BUFFER (256u << 10)

/* What comes out of the job: start is the offset of buf[0]. */
struct relay_out {
	int fd;	     /* our (read) end, -1: none or ended */
	struct job_tty *tty; /* whose that is; NULL: of a pipe */
	uint64_t ino; /* 0: this stream is not relayed, or no pipe */
	uint64_t start;
	size_t len;
	uint8_t *buf;
	/* Of a pipe (stream_cut.h) */
	int sluice[2]; /* a pipe with room for one buffer */
	struct relay_piece { /* what must stay together in `buf` */
		uint16_t len;
		bool is_of_tty;
	} *pieces;
	size_t nr_pieces;
};

/* What goes into it; held back here only until the pipe has room. */
struct relay_in {
	int fd; /* our (write) end, -1: none or ended */
	struct job_tty *tty;
	uint64_t ino;
	uint64_t off; /* bytes that went into the pipe */
	size_t pos, len;
	bool eof_wanted, ended, broken;
	uint8_t buf[JOB_STREAM_CHUNK];
};

struct relay {
	struct relay_in in;
	struct relay_in typed; /* at the job's terminal, when that is not its standard input: `ls | less` */
	struct relay_out out, err;
};

void relay_init(struct relay *r);
void relay_release(struct relay *r);
/* Nobody writes to the job any more. */
void relay_hang_up_input(struct relay *r);
/* Empties the pipe. The bytes do not count in the offsets. */
void relay_out_discard(struct relay_out *out);
/* Nobody writes any more: what is left is the last. */
void relay_in_finish(struct relay_in *in);
/* Nobody is there any more: closes our ends, drops what was to be read. */
void relay_hang_up(struct relay *r);
/* The same for the terminal's streams only. The next move then reports no terminal. */
void relay_drop_tty(struct relay *r);

/* Makes a pipe; RET_FD is the job's end (the caller's, close-on-exec). 0 or -errno. */
int relay_in_open(struct relay_in *in, int *ret_fd);
int relay_out_open(struct relay_out *out, int *ret_fd);

/* The same for the job's terminal, which is its own end. */
int relay_in_tty(struct relay_in *in, struct job_tty *tty);
int relay_out_tty(struct relay_out *out, struct job_tty *tty);

/* Takes what is in the pipe, as far as there is room. */
void relay_out_pull(struct relay_out *out);
/* The same for a terminal that has no stream of its own. No part mixes its bytes with the pipe's. */
void relay_out_pull_tty(struct relay_out *out, struct job_tty *tty, size_t max);
/* Takes the pipe empty, growing the buffer: only for a stopped or ended job, whose pipe is finite. 0 or -ENOMEM. */
int relay_out_drain(struct relay_out *out);
/* Adds bytes as if the job had written them. 0 or -ENOMEM. */
int relay_out_append(struct relay_out *out, const void *bytes, size_t len);
/* Adds a message for the user after the job's output, if OUT is relayed. */
void relay_print(struct relay_out *out, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The length of the next part, which ends at offset END at the latest. */
uint32_t relay_out_part(const struct relay_out *out, uint64_t end, uint64_t *ret_cuts);
static inline bool relay_out_part_is_of_tty(const struct relay_out *out)
{
	return out->nr_pieces && out->pieces[0].is_of_tty;
}
bool relay_out_ended(const struct relay_out *out);
/* Drops what lies before OFF. -EINVAL: OFF is not within what we have. JOB_UNREAD: closes it, so that the job's next write fails. */
int relay_out_ack(struct relay_out *out, uint64_t off);
static inline uint64_t relay_out_end(const struct relay_out *out)
{
	return out->start + out->len;
}

/* Takes LEN bytes that belong at OFF; -EAGAIN: not finished with the last ones, -EINVAL: another offset is due. */
int relay_in_put(struct relay_in *in, uint64_t off, const void *buf, size_t len, bool eof);
/* After a move: what the job had not read goes first. The offset END already counts it. Returns what relay_in_put() does. */
int relay_in_continue(struct relay_in *in, uint64_t end, const void *unread, size_t len, bool has_ended);
/* Writes what the pipe takes. True when nothing is left to write (or nobody reads any more). */
bool relay_in_push(struct relay_in *in);
/* Copies what the job has not read yet; it stays in the pipe. Bytes, or -errno. */
int relay_in_unread(const struct relay_in *in, void *buf, size_t size);

#endif
