/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Where relayed output is split: a packet socket shows each write(2) of the deputy. And that a
 * shared stream does not block the deputy.
 */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <poll.h>
#include <pty.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utmp.h>

#include "migrate/deputy/replay.h"
#include "migrate/deputy/stdio.h"
#include "migrate/deputy/terminal.h"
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
	stdio_output_put(&out, 0, &(struct wire_blob){ sent, sizeof(sent) }, 0);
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

/* A process in the foreground of the terminal. It ends when MASTER is closed. */
static pid_t start_in_foreground(int master, int slave)
{
	const pid_t pid = fork();
	char c;

	if (pid == 0) {
		close(master);
		if (login_tty(slave) == 0 && write(STDOUT_FILENO, ".", 1) == 1)
			poll(&(struct pollfd){ .fd = STDIN_FILENO }, 1, -1);
		_exit(0);
	}
	cr_assert_eq(read(master, &c, 1), 1);
	return pid;
}

Test(stdio, two_readers_of_a_terminal_wake_for_one_line, .timeout = 60)
{
	struct terminal_conf conf = { .loop = uv_default_loop() };
	struct pollfd inputs[2] = { { .events = POLLIN }, { .events = POLLIN } };
	static struct terminal *terminals[2];
	int master;

	cr_assert_eq(openpty(&master, &conf.tty, NULL, NULL, NULL), 0);
	conf.member = start_in_foreground(master, conf.tty);
	for (int i = 0; i < 2; i++) {
		cr_assert_eq(terminal_new(&conf, &terminals[i], &inputs[i].fd), 0);
		terminal_look(terminals[i]);
	}
	cr_assert_eq(write(master, "fg\n", 3), 3);
	cr_assert_eq(poll(&(struct pollfd){ conf.tty, POLLIN, 0 }, 1, -1), 1);
	uv_run(conf.loop, UV_RUN_ONCE);
	cr_expect_eq(poll(inputs, 2, 0), 1);
	cr_expect_not(fcntl(conf.tty, F_GETFL) & O_NONBLOCK);
	close(master);
	waitpid(conf.member, NULL, 0);
}

Test(stdio, another_reader_has_emptied_the_pipe, .timeout = 60)
{
	struct replay replay = { 0 };
	int ends[2];
	char c;

	cr_assert_eq(pipe(ends), 0);
	cr_expect(replay_read(&replay, ends[0], &c, 1) < 0 && errno == EINTR);
}

Test(stdio, a_terminal_has_room_for_a_part_of_a_write, .timeout = 60)
{
	static struct stdio_output out;
	char sent[RECORD * RECORDS];
	int master, slave;

	fill(sent, sizeof(sent), '\n');
	cr_assert_eq(openpty(&master, &slave, NULL, NULL, NULL), 0);
	stdio_output_init(&out, uv_default_loop(), slave, NULL, NULL);
	for (int i = 0; i < 1000 && !stdio_output_is_busy(&out); i++)
		stdio_output_put(&out, out.off, &(struct wire_blob){ sent, sizeof(sent) }, 0);
	cr_expect(stdio_output_is_busy(&out));
	cr_expect_eq(out.error, 0);
}
