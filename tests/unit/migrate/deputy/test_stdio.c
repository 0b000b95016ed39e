/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where relayed output is split. A packet socket shows each write(2) of the deputy. */
#include <criterion/criterion.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "migrate/deputy/stdio.h"
#include "migrate/job/stream_cut.h"

enum { RECORD = 101, RECORDS = 100, PER_WRITE = PIPE_BUF / RECORD * RECORD };

static void fill(char *buf, size_t len, char terminator)
{
	for (size_t i = 0; i < len; i++)
		buf[i] = (char)(i % RECORD == RECORD - 1 ? terminator :
							   'a' + (int)(i / RECORD % 26));
}

/* Relays RECORDS records, and expects writes of PART bytes, and then the rest. */
static void expect_writes(char terminator, size_t part)
{
	char sent[RECORD * RECORDS], got[sizeof(sent)];
	struct stdio_output out;
	int ends[2];

	fill(sent, sizeof(sent), terminator);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
	stdio_output_init(&out, NULL, ends[1], NULL, NULL);
	stdio_output_put(&out, 0, &(struct wire_blob){ sent, sizeof(sent) });
	cr_assert_eq(out.off, sizeof(sent));
	close(ends[1]);
	cr_assert_eq(read(ends[0], got, sizeof(got)), (ssize_t)part);
	cr_assert_eq(read(ends[0], got + part, sizeof(got) - part), (ssize_t)part);
	cr_assert_eq(read(ends[0], got + 2 * part, sizeof(got) - 2 * part),
		     (ssize_t)(sizeof(sent) - 2 * part));
	cr_expect_arr_eq(got, sent, sizeof(sent));
	close(ends[0]);
}

Test(stdio, a_write_ends_with_a_line)
{
	expect_writes('\n', PER_WRITE);
}

Test(stdio, a_write_ends_with_a_nul_terminated_record)
{
	expect_writes('\0', PER_WRITE);
}

Test(stdio, output_without_lines_goes_in_full_writes)
{
	expect_writes('-', PIPE_BUF);
}

Test(stdio, a_packet_of_the_job_ends_with_a_line)
{
	char buf[2 * JOB_STREAM_CHUNK];

	fill(buf, sizeof(buf), '\n');
	cr_expect_eq(stream_cut(buf, sizeof(buf), JOB_STREAM_CHUNK),
		     JOB_STREAM_CHUNK - JOB_STREAM_CHUNK % RECORD);
	cr_expect_eq(stream_cut(buf, RECORD + 5, JOB_STREAM_CHUNK), RECORD + 5,
		     "a prompt without a newline must not wait");

	fill(buf, sizeof(buf), '-');
	buf[0] = '\n';
	cr_expect_eq(stream_cut(buf, sizeof(buf), JOB_STREAM_CHUNK), JOB_STREAM_CHUNK,
		     "a long line must not make packets small");
}
