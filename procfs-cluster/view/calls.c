/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/view/calls.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/local/cpid.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "common/unix.h"
#include "procfs-cluster/affinity.h"
#include "procfs-cluster/voucher.h"

#if defined(__x86_64__)
#define ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCH AUDIT_ARCH_AARCH64
#else
#define ARCH 0 /* none: nothing is asked */
#endif

/* Which argument names a process. That of pidfd_send_signal() is a descriptor, and looked at each time. */
enum { ANY = -1 };
static const struct {
	int nr, arg;
} calls[] = {
	{ SYS_kill, 0 },	{ SYS_tkill, 0 },	{ SYS_tgkill, 0 },	     { SYS_pidfd_open, 0 },
	{ SYS_getpriority, 1 }, { SYS_setpriority, 1 }, { SYS_pidfd_send_signal, ANY }, { SYS_sched_getaffinity, 0 },
	{ SYS_sched_setaffinity, 0 },
};

/* ---- the filter ---- */

#define STATEMENT(code, value) ((struct sock_filter){ (code), 0, 0, (uint32_t)(value) })
#define LOAD(at) STATEMENT(BPF_LD | BPF_W | BPF_ABS, at)
#define JUMP(how, value, yes, no) ((struct sock_filter){ BPF_JMP | BPF_K | (how), (yes), (no), (uint32_t)(value) })
/* Its lower half: a pid is an int. */
#define ARG(i) (offsetof(struct seccomp_data, args) + 8u * (unsigned)(i) + (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4 : 0))

/* The descriptor by which the calls are heard of, or -errno. */
static int install_filter(unsigned pid_bits)
{
	enum { NR = sizeof(calls) / sizeof(calls[0]) };
	struct sock_filter f[4 + 6 * NR];
	struct sock_fprog prog = { .filter = f };
	unsigned short n = 0;
	long fd;

	f[n++] = LOAD(offsetof(struct seccomp_data, arch));
	f[n++] = JUMP(BPF_JEQ, ARCH, 1, 0);
	f[n++] = STATEMENT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	for (size_t i = 0; i < NR; i++) {
		bool any = calls[i].arg == ANY;

		f[n++] = LOAD(offsetof(struct seccomp_data, nr));
		f[n++] = JUMP(BPF_JEQ, calls[i].nr, 0, any ? 1 : 4);
		if (!any) {
			f[n++] = LOAD(ARG(calls[i].arg));
			f[n++] = JUMP(BPF_JGE, cpid_make(pid_bits, 1, 0), 0, 2);
			f[n++] = JUMP(BPF_JGE, 1u << 31, 1, 0); /* negative: a group, or all */
		}
		f[n++] = STATEMENT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF);
	}
	f[n++] = STATEMENT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	prog.len = n;
	fd = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &prog);
	return fd < 0 ? -errno : (int)fd;
}

/* ---- the answers: each a result, or -errno ---- */

struct answerer {
	const char *cluster_proc;
	int node_proc, listener;
	unsigned pid_bits;
	struct proc_status own;
	const struct seccomp_notif *req;
	bool is_ours; /* false: the kernel shall answer */
};

static int open_file(const struct answerer *a, uint64_t cpid, const char *file, int flags)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%u/%s", a->cluster_proc, (unsigned)cpid, file);
	return open(path, flags | O_CLOEXEC);
}

static int open_control(const struct answerer *a, uint64_t cpid, const char *file)
{
	int fd = open_file(a, cpid, file, O_WRONLY);

	return fd >= 0 ? fd : errno == ENOENT ? -ESRCH : errno == EACCES ? -EPERM : -errno;
}

static long write_text(const struct answerer *a, uint64_t cpid, const char *file, const char *text)
{
	_cleanup_close_ int fd = open_control(a, cpid, file);

	if (fd < 0)
		return fd;
	return write(fd, text, strlen(text)) < 0 ? -errno : 0;
}

static long write_control(const struct answerer *a, uint64_t cpid, const char *file, int value)
{
	char text[16];

	snprintf(text, sizeof(text), "%d", value);
	return write_text(a, cpid, file, text);
}

/* As the system call gives it: 20 less the nice value. */
static long get_priority(const struct answerer *a, uint64_t cpid)
{
	_cleanup_close_ int fd = open_file(a, cpid, "stat", O_RDONLY);
	char text[2048];
	ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof(text));
	struct proc_stat st;

	return n < 0 || proc_stat_parse(text_of(text, (size_t)n), &st) ? -ESRCH : 20 - st.nice;
}

/* The caller's memory, or -errno. */
static int open_memory(const struct answerer *a)
{
	char path[32];
	int fd;

	snprintf(path, sizeof(path), "%u/mem", a->req->pid);
	fd = openat(a->node_proc, path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (ioctl(a->listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &a->req->id) == 0)
		return fd;
	close(fd); /* another one's, by now */
	return -ESRCH;
}

/* The arguments are those of the system call, whose mask is as long as the caller wants: a node may have more processors than this one. */
static long get_affinity(const struct answerer *a, uint64_t cpid, size_t len, uint64_t to)
{
	_cleanup_close_ int memory = open_memory(a), fd = -1;
	char text[AFFINITY_TEXT_MAX + 1];
	struct affinity mask;
	ssize_t n;

	fd = memory < 0 ? -1 : open_file(a, cpid, "affinity", O_RDONLY);
	if (fd < 0)
		return memory < 0 ? memory : errno == ENOENT ? -ESRCH : -errno;
	n = read(fd, text, sizeof(text));
	if (n < 0 || affinity_parse(text, (size_t)n, &mask))
		return n < 0 ? -errno : -EIO;
	if (len > sizeof(mask))
		len = sizeof(mask);
	for (size_t i = len; i < sizeof(mask); i++)
		if (((const char *)&mask)[i])
			return -EINVAL;
	return pwrite(memory, &mask, len, (off_t)to) == (ssize_t)len ? (long)len : -EFAULT;
}

static long set_affinity(const struct answerer *a, uint64_t cpid, size_t len, uint64_t from)
{
	_cleanup_close_ int memory = open_memory(a);
	struct affinity mask = { 0 };
	char text[AFFINITY_TEXT_MAX];

	if (memory < 0)
		return memory;
	if (len > sizeof(mask))
		len = sizeof(mask);
	if (pread(memory, &mask, len, (off_t)from) != (ssize_t)len)
		return -EFAULT;
	affinity_format(&mask, text);
	return write_text(a, cpid, "affinity", text);
}

/* The caller gets the process's file of signals in place of a pidfd. */
static long open_process(const struct answerer *a)
{
	_cleanup_close_ int fd = open_control(a, a->req->data.args[0], "signal");
	struct seccomp_notif_addfd add = { .id = a->req->id, .srcfd = (uint32_t)fd, .newfd_flags = O_CLOEXEC };
	int theirs;

	if (fd < 0)
		return fd;
	theirs = ioctl(a->listener, SECCOMP_IOCTL_NOTIF_ADDFD, &add);
	return theirs < 0 ? -errno : theirs;
}

/* What stands for the process is its file of signals, from open_process(), or, with killall(1), its folder in /proc. */
static long signal_by_file(struct answerer *a)
{
	char path[64], link[256], *name;
	unsigned long cpid;
	ssize_t n;

	snprintf(path, sizeof(path), "%u/fd/%u", a->req->pid, (unsigned)a->req->data.args[0]);
	n = readlinkat(a->node_proc, path, link, sizeof(link) - 1);
	link[n > 0 ? n : 0] = 0;
	name = strrchr(link, '/');
	if (name && !strcmp(name, "/signal")) {
		*name = 0;
		name = strrchr(link, '/');
	}
	cpid = name ? strtoul(name + 1, NULL, 10) : 0;
	if (cpid < cpid_make(a->pid_bits, 1, 0)) {
		a->is_ours = false; /* a pidfd of the kernel's */
		return 0;
	}
	return write_control(a, cpid, "signal", (int)a->req->data.args[1]);
}

static long answer(struct answerer *a)
{
	const uint64_t *args = (const uint64_t *)a->req->data.args;

	switch (a->req->data.nr) {
	case SYS_kill:
	case SYS_tkill: return write_control(a, args[0], "signal", (int)args[1]);
	case SYS_tgkill: return write_control(a, args[0], "signal", (int)args[2]);
	case SYS_pidfd_open: return open_process(a);
	case SYS_pidfd_send_signal: return signal_by_file(a);
	case SYS_sched_getaffinity: return get_affinity(a, args[0], args[1], args[2]);
	case SYS_sched_setaffinity: return set_affinity(a, args[0], args[1], args[2]);
	case SYS_getpriority:
	case SYS_setpriority: break;
	default: return -ENOSYS;
	}
	a->is_ours = args[0] == PRIO_PROCESS; /* else the number is a group's or a user's */
	if (!a->is_ours)
		return 0;
	return a->req->data.nr == SYS_getpriority ? get_priority(a, args[1]) : write_control(a, args[1], "nice", (int)args[2]);
}

/* ---- the process beside them ---- */

/* As files see us, we are the caller. False: he is gone, or in a sandbox, which the mount could not tell from us. */
static bool become_caller(struct answerer *a)
{
	struct proc_status s;
	uid_t uid;

	/* Read for nothing if the number is another one's by now. */
	if (proc_status_read_at(a->node_proc, (pid_t)a->req->pid, &s) || s.uid[0] == PROC_NO_ID || s.gid[0] == PROC_NO_ID ||
	    ioctl(a->listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &a->req->id))
		return false;
	uid = s.uid[PROC_ID_EFFECTIVE];
	a->is_ours = s.ns_depth == a->own.ns_depth && (!uid || !s.no_new_privs || a->own.no_new_privs);
	if (!a->is_ours)
		return false;
	setfsuid(0);
	setfsgid(s.gid[PROC_ID_EFFECTIVE]);
	setfsuid(uid);
	return (uid_t)setfsuid((uid_t)-1) == uid;
}

static void answer_one(struct answerer *a)
{
	long r = become_caller(a) ? answer(a) : -ESRCH;
	struct seccomp_notif_resp rep = { .id = a->req->id, .val = r > 0 ? r : 0, .error = r < 0 ? (int)r : 0 };

	if (!a->is_ours)
		rep = (struct seccomp_notif_resp){ .id = a->req->id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE };
	ioctl(a->listener, SECCOMP_IOCTL_NOTIF_SEND, &rep);
}

/* Each call has a process of its own: one may wait for its node, or for the end of a move, and the others not with it. */
static void answer_all(struct answerer a)
{
	struct seccomp_notif_sizes sizes = { 0 };
	const int listener = a.listener;
	struct seccomp_notif *req;

	syscall(SYS_seccomp, SECCOMP_GET_NOTIF_SIZES, 0, &sizes);
	req = calloc(1, sizes.seccomp_notif + sizeof(*req));
	for (;;) {
		struct pollfd p = { listener, POLLIN, 0 };
		pid_t pid;

		if (!req || (poll(&p, 1, -1) < 0 && errno != EINTR) || p.revents & POLLHUP)
			return; /* nobody is left who could ask */
		memset(req, 0, sizes.seccomp_notif);
		if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, req))
			continue;
		a.req = req;
		pid = fork();
		if (pid <= 0)
			answer_one(&a);
		if (pid == 0)
			_exit(0);
	}
}

/* The mount of an earlier version has no such file, and its cluster had no choice. */
static unsigned read_pid_bits(const char *cluster_proc)
{
	_cleanup_close_ int dir = open(cluster_proc, O_PATH | O_CLOEXEC);
	_cleanup_free_ char *text = NULL;
	unsigned long bits = proc_load(dir, "cluster/pid_bits", &text) ? 0 : strtoul(text, NULL, 10);

	return bits && bits < CPID_BITS_ALL ? (unsigned)bits : CPID_BITS_ALL;
}

/* Returns this process's pid as the mount sees it, which is another one in a job. 0: it does not vouch. */
static uint32_t vouch(const struct answerer *a, int user_ns)
{
	char name[VOUCHER_NAME_SIZE], path[PATH_MAX], self[16] = "";
	struct stat st;

	snprintf(path, sizeof(path), "%s/self", a->cluster_proc);
	if (!geteuid() || fstat(user_ns, &st) || readlink(path, self, sizeof(self) - 1) < 0)
		return 0;
	voucher_name(st.st_ino, name);
	prctl(PR_SET_NAME, name);
	return cpid_pid(a->pid_bits, (uint32_t)strtoul(self, NULL, 10));
}

/* A child of nobody's: a program that waits for all its children must not find one that it has not made. */
static void be_beside(struct answerer a, int sock)
{
	int fds[2]; /* the listener, and the user namespace */
	uint32_t pid;
	char byte;

	if (fork())
		_exit(0);
	setsid();
	signal(SIGCHLD, SIG_IGN);
	if (dup2(a.node_proc, 3) != 3 || dup2(sock, 4) != 4)
		_exit(1);
	a.node_proc = 3;
	close_range(5, ~0u, 0);
	for (int fd = 0; fd < 3; fd++) /* pipes of the caller's would never end */
		close(fd);
	unix_recv_fds(4, &byte, 1, 0, fds, 2);
	a.listener = fds[0];
	if (a.listener < 0 || proc_status_read_at(a.node_proc, getpid(), &a.own))
		_exit(0);
	pid = vouch(&a, fds[1]);
	unix_send_fds(4, &pid, sizeof(pid), NULL, 0);
	close(4);
	answer_all(a);
	_exit(0);
}

int calls_prepare(struct calls *c, const char *cluster_proc)
{
	_cleanup_close_ int theirs = -1;
	int pair[2];
	pid_t pid;

	*c = (struct calls){ open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC), -1, read_pid_bits(cluster_proc) };
	if (c->node_proc < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	c->sock = pair[0];
	theirs = pair[1];
	pid = fork();
	if (pid == 0)
		be_beside((struct answerer){ cluster_proc, c->node_proc, .pid_bits = c->pid_bits, .is_ours = true }, theirs);
	return pid < 0 || waitpid(pid, NULL, 0) != pid ? -errno : 0;
}

int calls_reach_the_cluster(const struct calls *c)
{
	_cleanup_close_ int user_ns = openat(c->node_proc, "self/ns/user", O_RDONLY | O_CLOEXEC), map = -1;
	_cleanup_close_ int listener = user_ns < 0 ? -errno : install_filter(c->pid_bits);
	int r = listener < 0 ? listener : unix_send_fds(c->sock, "", 1, (int[]){ listener, user_ns }, 2);
	uint32_t voucher = 0;

	if (r < 0 || read(c->sock, &voucher, sizeof(voucher)) < 0 || !voucher)
		return r;
	map = openat(c->node_proc, "self/projid_map", O_WRONLY | O_CLOEXEC);
	return map < 0 || dprintf(map, "0 %u 1", voucher) < 0 ? -errno : 0;
}
