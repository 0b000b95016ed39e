/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Descriptors arrive in order and close-on-exec, and none is leaked. */
#include "common/unix.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/emulated.h"

static int sock[2], pipe_fds[2];

static void setup(void)
{
	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, sock), 0);
	cr_assert_eq(pipe2(pipe_fds, O_NONBLOCK), 0);
}

TestSuite(unix_fds, .init = setup, .timeout = 60);

static ino_t inode_of(int fd)
{
	struct stat st;

	cr_assert_eq(fstat(fd, &st), 0);
	return st.st_ino;
}

Test(unix_fds, every_number_of_descriptors_arrives_in_order)
{
	const int sent[UNIX_FDS_MAX] = { pipe_fds[0], sock[0], sock[1], pipe_fds[1] };

	for (size_t nr = 0; nr <= UNIX_FDS_MAX; nr++) {
		int got[UNIX_FDS_MAX];
		char buf[8];

		cr_assert_eq(unix_send_fds(sock[0], "abc", 4, sent, nr), 0);
		cr_assert_eq(unix_recv_fds(sock[1], buf, sizeof(buf), 0, got, UNIX_FDS_MAX), 4);
		cr_expect_str_eq(buf, "abc");
		for (size_t i = 0; i < nr; i++) {
			cr_expect_eq(inode_of(got[i]), inode_of(sent[i]));
			cr_expect_eq(fcntl(got[i], F_GETFD), FD_CLOEXEC);
		}
		for (size_t i = nr; i < UNIX_FDS_MAX; i++)
			cr_expect_eq(got[i], -1);
	}
}

Test(unix_fds, a_descriptor_that_does_not_fit_is_closed)
{
	skip_if_emulated("the kernel's truncation of control messages");

	char byte;
	int got;

	cr_assert_eq(unix_send_fds(sock[0], "x", 1, pipe_fds, 2), 0);
	close(pipe_fds[1]);
	cr_assert_eq(unix_recv_fds(sock[1], &byte, 1, 0, &got, 1), 1);
	cr_expect_eq(read(got, &byte, 1), 0, "the write end of the pipe is still open");
}

Test(unix_fds, failures_are_returned_without_a_descriptor)
{
	int fds[UNIX_FDS_MAX + 1] = { 0 };
	char byte;

	cr_expect_eq(unix_send_fds(sock[0], "x", 1, fds, UNIX_FDS_MAX + 1), -EINVAL);
	cr_expect_eq(unix_recv_fds(sock[1], &byte, 1, MSG_DONTWAIT, fds, 1), -EAGAIN);
	cr_expect_eq(fds[0], -1);
	cr_expect_eq(unix_recv_fds(sock[1], &byte, 1, 0, fds, UNIX_FDS_MAX + 1), -EINVAL);
	close(sock[1]);
	cr_expect_eq(unix_send_fds(sock[0], "x", 1, NULL, 0), -EPIPE);
}

Test(unix_fds, a_pidfd_copies_a_descriptor_and_signals_its_process)
{
	pid_t pid = fork();
	int pidfd, status;
	char byte;

	cr_assert_geq(pid, 0);
	if (!pid) {
		close(sock[0]);
		_exit(read(sock[1], &byte, 1) < 0); /* blocks until the parent exits */
	}
	pidfd = unix_pidfd_open(pid);
	cr_assert_geq(pidfd, 0);
	cr_expect_eq(inode_of(unix_pidfd_getfd(pidfd, pipe_fds[0])), inode_of(pipe_fds[0]));
	cr_assert_eq(unix_pidfd_send_signal(pidfd, SIGKILL, NULL), 0);
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	cr_expect(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
	cr_expect(unix_pidfd_send_signal(pidfd, 0, NULL) == -1 && errno == ESRCH);
}

Test(unix_fds, a_listener_replaces_an_old_socket_and_has_its_mode)
{
	char dir[] = "/tmp/cfs-unix-XXXXXX";
	int at = open(mkdtemp(dir), O_PATH), listener, client;
	struct stat st;

	cr_assert_eq(unix_connect(SOCK_STREAM, "%s/s", dir), -ENOENT);
	cr_assert_eq(close(unix_listen(SOCK_STREAM, 0, 1, "%s/s", dir)), 0);
	cr_assert_eq(unix_connect(SOCK_STREAM, "%s/s", dir), -ECONNREFUSED);
	listener = unix_listen(SOCK_STREAM, 0660, 1, "%s/s", dir);
	client = unix_connect(SOCK_STREAM, "%s/s", dir);
	cr_assert(fcntl(listener, F_GETFD) == FD_CLOEXEC && fcntl(client, F_GETFD) == FD_CLOEXEC);
	cr_assert_geq(accept(listener, NULL, NULL), 0);
	cr_assert(!fstatat(at, "s", &st, 0) && (st.st_mode & 0777) == 0660);
	cr_assert(!unlinkat(at, "s", 0) && !rmdir(dir));
}

Test(unix_fds, a_long_path_is_refused_and_not_cut)
{
	cr_assert_eq(unix_listen(SOCK_STREAM, 0, 1, "/tmp/%0200d", 1), -ENAMETOOLONG);
	cr_assert_eq(unix_connect(SOCK_STREAM, "/tmp/%0200d", 1), -ENAMETOOLONG);
}
