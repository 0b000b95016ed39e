/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/client/order.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/unix.h"
#include "migrate/deputy/stub.h"
#include "migrate/guest/warnings.h"
#include "migrate/job/message_file.h"
#include "migrate/job/spec.h"

#define TRIES 50 /* while too many of this user's ask at once */
#define AGAIN_US 100000

static int put(int sock, const struct order_conf *c, int request)
{
	struct run_order o = { .type = (uint32_t)c->type, .streams = c->streams, .tty = c->tty, .flags = c->flags | c->plain };
	int fds[4] = { request }, n = 1;

	snprintf(o.node, sizeof(o.node), "%s", c->node ? c->node : "");
	for (int i = 0; i < 3; i++)
		if (c->streams & 1u << i)
			fds[n++] = i;
	return unix_send_fds(sock, &o, sizeof(o), fds, (size_t)n);
}

/* Asked once: what is not answered may have been done. */
static int ask_once(const struct order_conf *c, int request, struct run_answer *ret_answer)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET, ORDER_RUN_DIR "/" ORDER_SOCKET);
	int r = sock < 0 ? sock : put(sock, c, request);
	ssize_t n;

	if (r)
		return r == -EPIPE || r == -ECONNRESET ? -EAGAIN : r;
	if (c->wait)
		c->wait(c->ctx, sock);
	/* That it has not read what we sent is said before what it has answered. */
	do
		n = recv(sock, ret_answer, sizeof(*ret_answer), 0);
	while (n < 0 && (errno == EINTR || errno == ECONNRESET));
	if (n == sizeof(*ret_answer) && ret_answer->error != -EAGAIN)
		return TAKE_FD(sock);
	return n == sizeof(*ret_answer) ? -EAGAIN : -ECONNRESET;
}

static int ask(const struct order_conf *c, int request, struct run_answer *ret_answer)
{
	int sock = -EAGAIN;

	for (int i = 0; i < TRIES && sock == -EAGAIN; i++) {
		if (i)
			usleep(AGAIN_US);
		sock = ask_once(c, request, ret_answer);
	}
	return sock;
}

/* What ps(1) shows of us stays the same. */
static char **own_arguments(void)
{
	static char text[1 << 16], *args[1024];
	_cleanup_close_ int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
	ssize_t len = fd < 0 ? 0 : read(fd, text, sizeof(text) - 1);
	size_t nr = 0;

	for (char *p = text; p < text + len && nr < sizeof(args) / sizeof(args[0]) - 1; p += strlen(p) + 1)
		args[nr++] = p;
	if (!nr)
		args[0] = program_invocation_name;
	return args;
}

/* The stub keeps such a stream, so that another cfs run sees that its offset is in use. */
static bool is_regular(int fd)
{
	struct stat st;

	return !fstat(fd, &st) && S_ISREG(st.st_mode);
}

/* The job has the other ends of the streams now. No signal is lost on the way: the stub reads them all. */
static void become_stub(const struct order_conf *c, int sock, const char *program)
{
	char variable[64], *env[] = { variable, NULL };
	uint64_t all = UINT64_MAX;

	syscall(SYS_rt_sigprocmask, SIG_SETMASK, &all, NULL, sizeof(all));
	snprintf(variable, sizeof(variable), STUB_VARIABLE "=%d cfs", sock);
	fcntl(sock, F_SETFD, 0);
	for (int i = 0; i < 3; i++)
		if (c->streams & 1u << i && !isatty(i) && !is_regular(i))
			fcntl(i, F_SETFD, FD_CLOEXEC); /* it can still be said when that fails */
	execve(program, own_arguments(), env);
	print_error("cfs %s: cannot execute %s: %s\n", c->verb, program, strerror(errno));
}

void order_print_refusal(const struct order_conf *c, const struct run_answer *a)
{
	char object[32] = "";

	/* The node that refuses may know the process by another number than the user gave. */
	if (c->type == MSG_goto && a->error == -ESRCH)
		snprintf(object, sizeof(object), "pid %u: ", ((const struct msg_goto_req *)c->request)->cpid);
	fprintf(stderr, "cfs %s: %s%s%s", c->verb, object, a->reason, strchr(a->reason, '\n') ? "" : "\n");
}

static int file_of(const struct wire_blob *bytes)
{
	_cleanup_close_ int file = memfd_create("order", MFD_CLOEXEC);

	return file < 0 ? -errno : file_write_all(file, bytes->p, bytes->len, 0) ?: TAKE_FD(file);
}

int order_ask(const struct order_conf *c, struct run_answer *ret_answer)
{
	_cleanup_close_ int request = c->bytes ? file_of(c->bytes) : message_file(c->type, c->request, c->level);
	int sock = request < 0 ? request : ask(c, request, ret_answer);

	if (sock >= 0 && !ret_answer->error)
		return sock;
	if (sock >= 0) {
		if (c->if_no_command && ret_answer->error == -ENOENT) {
			ret_answer->error = -ECANCELED;
			snprintf(ret_answer->reason, sizeof(ret_answer->reason), "%s", c->if_no_command);
		}
		if (!c->is_quiet)
			order_print_refusal(c, ret_answer);
		close(sock);
		return -1;
	}
	ret_answer->error = -ECANCELED;
	ret_answer->reason[0] = 0;
	if (sock == -ENOENT || sock == -ECONNREFUSED)
		print_error("cfs %s: cfs-migrated does not answer at " ORDER_RUN_DIR "/" ORDER_SOCKET ": this machine is not a node, or cfsd does not run\n", c->verb);
	else
		print_error("cfs %s: cannot ask cfs-migrated: %s\n", c->verb, strerror(-sock));
	return -1;
}

int order_job(const struct order_conf *c)
{
	char warning[MOVE_WARNING_MAX];
	struct run_answer a;
	int sock = order_ask(c, &a);

	if (sock < 0)
		return a.error == -ENOENT ? 127 : a.error == -EACCES || a.error == -ENOEXEC ? 126 : EXIT_LOST; /* as env(1) */
	if (c->show_pid)
		fprintf(stderr, "%u\n", a.cpid);
	if (c->show_addresses)
		print_error("cfs %s: the job has the address %s\n", c->verb, a.reason);
	for (const char *rest = a.reason; c->type == MSG_job_load && warnings_next(&rest, warning);)
		print_error("cfs %s: warning: %s\n", c->verb, warning);
	if (c->local_cwd && *a.other_node)
		print_error("cfs %s: warning: %s is local to each node, and the job uses that of %s; to share files, work in /cluster\n",
			    c->verb, c->local_cwd, a.other_node);
	else if (c->local_cwd && c->type == MSG_job_start_supervised)
		print_error("cfs %s: warning: %s is local to each node, and a restart uses that of another node; to share files, work in /cluster\n",
			    c->verb, c->local_cwd);
	if (c->may_warn && *a.drained_node)
		print_error("cfs %s: warning: %s " DRAINED_WARNING "\n", c->verb, a.drained_node);
	if (c->tied_by)
		print_error("cfs %s: warning: the job ends, and is not restarted, if this node dies, because %s\n", c->verb, c->tied_by);
	if (c->started)
		c->started(c->ctx, a.cpid);
	become_stub(c, sock, a.stub);
	return EXIT_LOST;
}

/* What a supervisor on another node could not give the job; NULL: nothing. */
static const char *tie_to_node(const struct order_conf *c)
{
	const struct msg_job_start_req *start = c->request;

	if (c->plain)
		return NULL;
	if (c->tty)
		return "--tty connects it to a terminal here";
	return start->in.kind == STDFD_RELAY ? "its input comes from here: redirect that from /dev/null or a file in /cluster" : NULL;
}

int order_wrapped_job(const struct order_conf *start, const char *addresses, uint32_t restarts)
{
	struct order_conf conf = *start;
	struct msg_job_start_supervised_req supervised = { "", restarts, !tie_to_node(start), addresses };
	struct msg_job_start_ip_req with_address = { addresses };
	struct wire_writer w;
	int status = EXIT_LOST, e;

	wire_writer_init(&w);
	w.level = start->level;
	e = msg_info(MSG_job_start)->encode_req(&w, start->request);
	supervised.start = with_address.start = (struct wire_blob){ w.buf, (uint32_t)w.len };
	conf.type = restarts ? MSG_job_start_supervised : MSG_job_start_ip;
	conf.request = restarts ? (const void *)&supervised : &with_address;
	conf.tied_by = restarts ? tie_to_node(start) : NULL;
	conf.show_addresses = !strcmp(addresses, "auto");
	if (e)
		print_error("cfs run: %s\n", strerror(-e));
	else
		status = order_job(&conf);
	wire_writer_release(&w);
	return status;
}
