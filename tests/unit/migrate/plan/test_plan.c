/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Why a process cannot move: descriptors by what /proc says of them, and whole processes of our own. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/proc.h"
#include "migrate/plan/plan.h"
#include "tests/lib/emulated.h"

static struct held make(const char *link, mode_t mode, int flags)
{
	struct held fd = { .pid = 10, .fd = 5, .mode = mode, .flags = flags, .nlink = 1 };

	snprintf(fd.link, sizeof(fd.link), "%s", link);
	return fd;
}

static void expect(struct held fd, bool on_cfs, enum fd_kind kind, const char *reason)
{
	struct reasons r = { 0 };

	cr_expect_eq(plan_fd_check(&fd, on_cfs, 0, &r), kind, "%s", fd.link);
	if (reason)
		cr_expect(r.text && !strncmp(r.text, reason, strlen(reason)), "%s: %s", fd.link, r.text ? r.text : "nothing");
	else
		cr_expect_null(r.text, "%s: %s", fd.link, r.text);
	free(r.text);
}

Test(plan, anonymous_inodes)
{
	expect(make("anon_inode:[eventpoll]", 0600, O_RDWR), false, FD_EVENTS, NULL);
	expect(make("anon_inode:[eventfd]", 0600, O_RDWR), false, FD_EVENTS, NULL);
	expect(make("anon_inode:inotify", 0600, O_RDONLY), false, FD_EVENTS, NULL);
	expect(make("anon_inode:[io_uring]", 0600, O_RDWR), false, FD_REFUSED, "io_uring fd 5");
	expect(make("anon_inode:[userfaultfd]", 0600, O_RDWR), false, FD_REFUSED, "userfaultfd fd 5");
	expect(make("anon_inode:kvm-vm", 0600, O_RDWR), false, FD_REFUSED, "kvm-vm fd 5");
	expect(make("anon_inode:[perf_event]", 0600, O_RDWR), false, FD_REFUSED, "perf_event fd 5");
	expect(make("anon_inode:[eventfdx]", 0600, O_RDWR), false, FD_REFUSED, "eventfdx fd 5");
}

Test(plan, devices)
{
	static const struct {
		unsigned maj, min;
		mode_t type;
		const char *reason;
	} d[] = {
		{ 1, 3, S_IFCHR, NULL },	{ 1, 5, S_IFCHR, NULL },	  { 1, 7, S_IFCHR, NULL },
		{ 1, 8, S_IFCHR, NULL },	{ 1, 9, S_IFCHR, NULL },	  { 1, 1, S_IFCHR, "device fd 5" },
		{ 10, 229, S_IFCHR, "device" }, { 136, 3, S_IFCHR, "tty fd 5" }, { 5, 0, S_IFCHR, "tty" },
		{ 4, 1, S_IFCHR, "tty" },	{ 1, 3, S_IFBLK, "device" },	  { 8, 0, S_IFBLK, "device" },
	};

	for (size_t i = 0; i < sizeof(d) / sizeof(d[0]); i++) {
		struct held fd = make("/dev/x", d[i].type | 0600, O_RDWR);

		fd.rdev = makedev(d[i].maj, d[i].min);
		expect(fd, false, d[i].reason ? FD_REFUSED : FD_FINE, d[i].reason);
	}
}

Test(plan, files)
{
	struct held gone = make("/tmp/x (deleted)", S_IFREG | 0600, O_RDONLY);

	expect(make("/usr/lib/x", S_IFREG | 0644, O_RDONLY), false, FD_FILE, NULL);
	expect(make("/usr/lib/x", S_IFREG | 0644, O_PATH), false, FD_FINE, NULL);
	expect(make("/tmp/x", S_IFREG | 0644, O_WRONLY), false, FD_REFUSED, "local-file fd 5 of 10 /tmp/x");
	expect(make("/tmp/x", S_IFREG | 0644, O_RDWR), false, FD_REFUSED, "local-file");
	expect(make("/proc/7/mem", S_IFREG | 0600, O_RDWR), false, FD_REFUSED, "kernel-file fd 5 of 10 /proc/7/mem");
	expect(make("/sys/power/state", S_IFREG | 0644, O_WRONLY), false, FD_REFUSED, "kernel-file");
	expect(make("/dev/hugepages/x", S_IFREG | 0644, O_RDWR), false, FD_REFUSED, "kernel-file");
	expect(make("/dev/shm/x", S_IFREG | 0644, O_RDWR), false, FD_REFUSED, "local-file");
	expect(make("/cluster/x", S_IFREG | 0644, O_RDWR), true, FD_FILE, NULL);
	expect(make("/cluster/x", S_IFREG | 0644, O_WRONLY | O_APPEND), true, FD_FINE, NULL);
	expect(make("/cluster/x", S_IFREG | 0644, O_RDONLY), true, FD_FILE, NULL);
	expect(make("/memfd:x (deleted)", S_IFREG | 0777, O_RDWR), false, FD_MEMORY, NULL);
	gone.nlink = 0;
	expect(gone, false, FD_REFUSED, "gone-file");
	expect(gone, true, FD_FILE, NULL);
	gone.size = (64u << 20) + 1;
	expect(gone, true, FD_REFUSED, "gone-file fd 5");
	gone.mode = 0;
	expect(gone, true, FD_REFUSED, "gone-file fd 5");
	expect(make("/tmp", S_IFDIR | 0755, O_RDONLY), false, FD_FINE, NULL);
	expect(make("/tmp/f", S_IFIFO | 0644, O_RDWR), false, FD_REFUSED, "fifo");
	expect(make("pipe:[77]", S_IFIFO | 0600, O_RDONLY), false, FD_PIPE, NULL);
	expect(make("socket:[77]", S_IFSOCK | 0777, O_RDWR), false, FD_SOCKET, NULL);
	expect(make("what", 0, O_RDWR), false, FD_REFUSED, "unknown");
}

Test(plan, a_reason_is_one_line)
{
	struct reasons r = { 0 };

	reasons_add(&r, "local-file fd %d %s", 3, "/tmp/two\nlines");
	reasons_add(&r, "tty fd 4");
	cr_expect_str_eq(r.text, "local-file fd 3 /tmp/two\\012lines\ntty fd 4\n");
	free(r.text);
}

/* ---- real processes: children of the test, as the plan sees them ---- */

struct subject {
	pid_t pid;
	struct tree tree;
	struct reasons reasons;
};

enum what { NOTHING, PIPE_OUT, PIPE_WITHIN, UNIX_OUT, UNIX_WITHIN, UNIX_LISTEN, TCP, UNUSED, LOCAL_FILE, DELETED_CWD, EVENTFD, PIDFD_OUT,
	    UNIX_UNUSED, TCP_BOUND, NETLINK_UNUSED, NETLINK_BOUND, OTHER_MOUNT,
	    PIDFD_OWN, UNIX_NAMED, NO_NEW_PRIVS, ONE_CPU, FILE_SHARED, FILE_OWN, MEMORY_OWN, MEMFD_OWN, EVENTFD_SHARED, EPOLL_SHARED, UNIX_SHARED,
	    MEMORY_SHARED, MEMFD_SHARED, MEMFD_MAPPED };

/* What the parent has and the child got from it: the kinds from EVENTFD_SHARED on. */
struct common {
	int fd[2];
	void *map;
};

#define MAP_LEN 4096

static void *map_shared(int fd)
{
	void *p = mmap(NULL, MAP_LEN, PROT_READ | PROT_WRITE, MAP_SHARED | (fd < 0 ? MAP_ANONYMOUS : 0), fd, 0);

	cr_assert_neq(p, MAP_FAILED);
	return p;
}

static int memfd(void)
{
	int fd = memfd_create("cfs-plan", MFD_CLOEXEC);

	cr_assert(fd >= 0 && ftruncate(fd, MAP_LEN) == 0);
	return fd;
}

static struct common share(enum what what)
{
	struct common c = { .fd = { -1, -1 } };

	switch (what) {
	case FILE_SHARED: c.fd[0] = open("/etc/passwd", O_RDONLY | O_CLOEXEC); break;
	case EVENTFD_SHARED: c.fd[0] = eventfd(0, 0); break;
	case EPOLL_SHARED: c.fd[0] = epoll_create1(0); break;
	case UNIX_SHARED: cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, c.fd), 0); break;
	case MEMORY_SHARED: c.map = map_shared(-1); break;
	case MEMFD_SHARED: c.fd[0] = memfd(); break;
	case MEMFD_MAPPED:
		c.fd[0] = memfd();
		c.map = map_shared(c.fd[0]);
		break;
	default: break;
	}
	return c;
}

/* Only root can write to a system directory. Elsewhere a removed file stays if it is too large. */
static int local_file(void)
{
	int fd = open("/run", O_RDWR | O_TMPFILE, 0600);

	if (fd < 0 && (fd = open("/run/lock", O_RDWR | O_TMPFILE, 0600)) >= 0 && ftruncate(fd, 65 << 20))
		_exit(1);
	return fd;
}

static void hold(enum what what, const int pipe_out[2], const int unix_out[2])
{
	char dir[] = "/tmp/cfs-plan.XXXXXX";
	struct sockaddr sa = { .sa_family = AF_UNIX };
	cpu_set_t one;
	int p[2];

	if (what != PIPE_OUT) {
		close(pipe_out[0]);
		close(pipe_out[1]);
	}
	close(unix_out[1]);
	if (what != UNIX_OUT)
		close(unix_out[0]);
	switch (what) {
	case PIPE_WITHIN: cr_assert_eq(pipe(p), 0); break;
	case UNIX_WITHIN: cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, p), 0); break;
	case UNIX_LISTEN:
		/* No name given: the kernel finds one. */
		p[0] = socket(AF_UNIX, SOCK_STREAM, 0);
		cr_assert(bind(p[0], &sa, sizeof(sa.sa_family)) == 0 && listen(p[0], 1) == 0);
		break;
	case TCP: listen(socket(AF_INET, SOCK_STREAM, 0), 1); break;
	case UNUSED: cr_expect(socket(AF_INET, SOCK_STREAM, 0) >= 0 && socket(AF_INET6, SOCK_DGRAM, 0) >= 0); break;
	case UNIX_UNUSED: cr_expect(socket(AF_UNIX, SOCK_STREAM, 0) >= 0 && socket(AF_UNIX, SOCK_DGRAM, 0) >= 0); break;
	case TCP_BOUND:
		p[0] = socket(AF_INET, SOCK_STREAM, 0);
		cr_assert(!setsockopt(p[0], SOL_SOCKET, SO_BINDTODEVICE, "lo", 3) && !listen(p[0], 1));
		break;
	case NETLINK_UNUSED: socket(AF_NETLINK, SOCK_RAW, 0); break;
	case NETLINK_BOUND: bind(socket(AF_NETLINK, SOCK_RAW, 0), &(struct sockaddr){ AF_NETLINK }, sizeof(sa)); break;
	case OTHER_MOUNT:
		open("/dev/null", O_RDONLY);
		unshare(CLONE_NEWNS);
		break;
	case LOCAL_FILE: local_file(); break;
	case DELETED_CWD:
		if (mkdtemp(dir) && !chdir(dir))
			rmdir(dir);
		break;
	case EVENTFD: eventfd(0, 0); break;
	case PIDFD_OUT: syscall(SYS_pidfd_open, getppid(), 0); break;
	case PIDFD_OWN: syscall(SYS_pidfd_open, getpid(), 0); break;
	case UNIX_NAMED: bind(socket(AF_UNIX, SOCK_DGRAM, 0), &sa, sizeof(sa.sa_family)); break;
	case NO_NEW_PRIVS: prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); break;
	case ONE_CPU:
		CPU_ZERO(&one);
		CPU_SET((size_t)sched_getcpu(), &one);
		sched_setaffinity(0, sizeof(one), &one);
		break;
	case FILE_OWN: open("/etc/passwd", O_RDONLY); break;
	case MEMORY_OWN: map_shared(-1); break;
	case MEMFD_OWN: map_shared(memfd()); break;
	default: break; /* the parent has it, too */
	}
}

/* The test's runner leaves memory of its own mapped: that is not what is asked about. */
static void unmap_others(const void *keep)
{
	FILE *f = fopen("/proc/self/maps", "re");
	unsigned long from[64], to[64];
	char line[8192], share;
	size_t nr = 0;

	while (fgets(line, sizeof(line), f))
		if (nr < 64 && sscanf(line, "%lx-%lx %*3c%c", &from[nr], &to[nr], &share) == 3 && from[nr] != (uintptr_t)keep &&
		    (share == 's' || strstr(line, " /dev/shm/")))
			nr++;
	fclose(f);
	while (nr--)
		munmap((void *)from[nr], to[nr] - from[nr]);
}

/* Closes everything that the test's runner left open: only what is meant counts. */
static void child(enum what what, const int pipe_out[2], const int unix_out[2], int ready, struct common *c)
{
	int keep[] = { pipe_out[0], pipe_out[1], unix_out[0], unix_out[1], ready, c->fd[0], c->fd[1] };

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (int fd = 0; fd < 256; fd++) {
		bool kept = false;

		for (size_t i = 0; i < sizeof(keep) / sizeof(keep[0]); i++)
			kept = kept || fd == keep[i];
		if (!kept)
			close(fd);
	}
	unmap_others(c->map);
	if (what == MEMFD_MAPPED) /* the parent has it open only, we have it mapped only */
		close(c->fd[0]);
	hold(what, pipe_out, unix_out);
	close(ready);
	for (;;)
		pause();
}

static void plan_of(enum what what, struct subject *s)
{
	struct plan_conf conf = { .cfs_type = "none", .pidns = tree_namespace(getpid(), "pid"), .mntns = tree_namespace(getpid(), "mnt"),
				  .netns = tree_namespace(getpid(), "net"),
				  .ipcns = tree_namespace(getpid(), "ipc") };
	int pipe_out[2], unix_out[2], ready[2];
	struct common common = share(what);
	char c;

	memset(s, 0, sizeof(*s));
	cr_assert(pipe(pipe_out) == 0 && pipe(ready) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, unix_out) == 0);
	s->pid = fork();
	cr_assert_geq(s->pid, 0);
	if (s->pid == 0)
		child(what, pipe_out, unix_out, ready[1], &common);
	close(ready[1]);
	close(unix_out[0]);
	unix_out[0] = -1;
	cr_expect_eq(read(ready[0], &c, 1), 0);
	if (what == MEMFD_MAPPED)
		munmap(common.map, MAP_LEN);
	cr_assert_eq(tree_read(&s->tree, s->pid), 0);
	cr_assert_eq(plan_check(&conf, &s->tree, &s->reasons), 0);
	close(ready[0]);
	if (common.map && what != MEMFD_MAPPED)
		munmap(common.map, MAP_LEN);
	for (int i = 0; i < 2; i++) {
		close(pipe_out[i]);
		close(unix_out[i]);
		if (common.fd[i] >= 0)
			close(common.fd[i]);
	}
}

static void subject_end(struct subject *s)
{
	kill(s->pid, SIGKILL);
	waitpid(s->pid, NULL, 0);
	tree_release(&s->tree);
	free(s->reasons.text);
}

Test(plan, processes, .timeout = 240)
{
	skip_if_emulated("sock_diag");

	static const struct {
		enum what what;
		const char *reason;
	} cases[] = {
		{ NOTHING, NULL },	 { PIPE_OUT, "pipe fd" },	  { PIPE_WITHIN, NULL },	   { UNIX_OUT, NULL },
		{ UNIX_WITHIN, NULL },	 { UNIX_LISTEN, NULL }, { TCP, NULL }, { UNUSED, NULL },	   { LOCAL_FILE, "gone-file fd" },
		{ DELETED_CWD, "gone-file cwd" }, { EVENTFD, NULL },		  { PIDFD_OUT, "pidfd fd" },	   { PIDFD_OWN, NULL },
		{ PIDFD_OUT, "which does not move: move a parent of both\n" },
		{ UNIX_NAMED, "has a name" },	 { FILE_SHARED, "shared-offset fd" }, { FILE_OWN, NULL },
		{ NO_NEW_PRIVS, NULL },		 { UNIX_UNUSED, NULL },		  { TCP_BOUND, " is bound to a network interface" },	   { NETLINK_BOUND, " netlink" },
		{ MEMORY_OWN, NULL },		 { MEMFD_OWN, NULL },		  { EVENTFD_SHARED, "eventfd fd" },
		{ EPOLL_SHARED, "eventpoll fd" }, { UNIX_SHARED, "ext-unix-socket fd" }, { MEMORY_SHARED, "shared-memory map" },
		{ MEMFD_SHARED, "shared-memory fd" }, { MEMFD_MAPPED, "shared-memory map" },
	};
	char us[64];

	snprintf(us, sizeof(us), "process %d (", getpid());
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct subject s;
		const char *text;

		plan_of(cases[i].what, &s);
		text = s.reasons.text ? s.reasons.text : "";
		if (cases[i].reason)
			cr_expect(strstr(text, cases[i].reason), "case %d: %s", (int)cases[i].what, text);
		if (cases[i].what == PIPE_OUT || cases[i].what >= EVENTFD_SHARED)
			cr_expect(strstr(text, us) && (cases[i].what == UNIX_SHARED || strchr(text, '\n') == strrchr(text, '\n')),
				  "case %d names us, once: %s", (int)cases[i].what, text);
		if (!cases[i].reason)
			cr_expect_str_eq(text, "", "case %d", (int)cases[i].what);
		subject_end(&s);
	}
}

Test(plan, only_root_takes_an_unused_netlink_socket_along, .timeout = 240)
{
	skip_if_emulated("sock_diag");

	struct subject s;

	plan_of(NETLINK_UNUSED, &s);
	cr_expect_eq(!s.reasons.text, geteuid() == 0);
	subject_end(&s);
}

Test(plan, a_descriptor_of_another_mount_namespace_is_named, .timeout = 240)
{
	struct subject s;

	if (unshare(CLONE_NEWNS))
		cr_skip_test("needs mount namespaces");
	plan_of(OTHER_MOUNT, &s);
	cr_expect(s.reasons.text && strstr(s.reasons.text, "\nmount fd 0 of"), "%s", s.reasons.text);
	subject_end(&s);
}

Test(plan, cpu_affinity_is_no_reason, .timeout = 240)
{
	struct subject s;

	if (sysconf(_SC_NPROCESSORS_ONLN) < 2)
		cr_skip_test("needs two CPUs");
	plan_of(ONE_CPU, &s);
	cr_expect_null(s.reasons.text, "%s", s.reasons.text);
	subject_end(&s);
}

/* PID has a child and sleeps uninterruptibly. */
static bool waits_in_vfork(pid_t pid)
{
	struct proc_status status;
	struct tree tree = { 0 };
	char *text = NULL;
	bool waits = !tree_read(&tree, pid) && tree.nr == 2 && !proc_status_load(pid, pid, &status, &text) && status.state == 'D';

	free(text);
	tree_release(&tree);
	return waits;
}

Test(plan, a_child_of_vfork_that_lingers_is_named, .timeout = 240)
{
	skip_if_emulated("vfork");

	struct plan_conf conf = { .cfs_type = "none", .pidns = tree_namespace(getpid(), "pid"), .mntns = tree_namespace(getpid(), "mnt"),
				  .netns = tree_namespace(getpid(), "net"),
				  .ipcns = tree_namespace(getpid(), "ipc") };
	struct subject s = { .pid = fork() };

	if (s.pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (vfork() == 0) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			for (;;)
				syscall(SYS_ppoll, NULL, 0, NULL, NULL);
		}
		_exit(0);
	}
	while (!waits_in_vfork(s.pid))
		usleep(1000);
	cr_assert_eq(tree_read(&s.tree, s.pid), 0);
	cr_assert_eq(s.tree.nr, 2);
	cr_assert_eq(plan_check(&conf, &s.tree, &s.reasons), 0);
	cr_expect(s.reasons.text && strstr(s.reasons.text, "vfork of"), "%s", s.reasons.text ? s.reasons.text : "nothing");
	subject_end(&s);
}

Test(plan, foreign_namespaces_are_named, .timeout = 240)
{
	skip_if_emulated("sock_diag");

	struct plan_conf conf = { .cfs_type = "none", .pidns = 1, .mntns = 2 };
	struct reasons r = { 0 };
	struct tree t;

	tree_init(&t);
	cr_assert_eq(tree_read(&t, getpid()), 0);
	cr_assert_eq(plan_check(&conf, &t, &r), 0);
	cr_assert_not_null(r.text);
	cr_expect(strstr(r.text, "namespace pid of"), "%s", r.text);
	cr_expect(strstr(r.text, "namespace mnt of"), "%s", r.text);
	free(r.text);
	tree_release(&t);
}

Test(plan, one_unix_socket_is_found_until_it_is_closed)
{
	skip_if_emulated("sock_diag");

	struct unix_sock sock;
	struct stat st[2];
	int pair[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	cr_assert(!fstat(pair[0], &st[0]) && !fstat(pair[1], &st[1]));
	cr_assert_eq(write(pair[1], "abc", 3), 3);
	cr_assert_eq(unix_sock_read(st[0].st_ino, &sock), 0);
	cr_assert(sock.peer == st[1].st_ino && sock.waiting == 3 && sock.connected && !sock.named);
	close(pair[0]);
	cr_assert_eq(unix_sock_read(st[0].st_ino, &sock), -ENOENT);
	close(pair[1]);
}

Test(plan, a_place_has_the_files_below_its_directory)
{
	const struct plan_devs devs = { .places = { { 7, "/cluster/nfs" } }, .nr_places = 1 };

	cr_expect_eq(plan_place_of(&devs, &(struct held){ .dev = 7, .link = "/cluster/nfs" }), devs.places);
	cr_expect_eq(plan_place_of(&devs, &(struct held){ .dev = 7, .link = "/cluster/nfs/a" }), devs.places);
	cr_expect_null(plan_place_of(&devs, &(struct held){ .dev = 7, .link = "/cluster/nfs2/a" }));
	cr_expect_null(plan_place_of(&devs, &(struct held){ .dev = 8, .link = "/cluster/nfs/a" }));
}

/* /proc/locks lists each processor's newest locks first, and one read gives about a page. */
Test(plan, the_lock_of_a_mapping_is_found_among_many, .timeout = 240)
{
	struct held map = { .pid = getpid(), .kind = HELD_MAP, .mode = S_IFREG, .nlink = 1, .link = "/tmp/mapped" };
	const struct tree tree = { .nr = 1, .procs = &(struct tree_proc){ .pid = getpid() } };
	struct plan_devs devs = { 0 };
	struct reasons r = { 0 };
	char *locks = NULL;
	int fd = memfd();
	struct stat st;
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	cr_assert_eq(sched_setaffinity(0, sizeof(one), &one), 0);
	cr_assert(!flock(fd, LOCK_EX) && !fstat(fd, &st));
	for (int i = 0; i < 200; i++)
		cr_assert_eq(flock(memfd(), LOCK_EX), 0);
	map.dev = devs.own[PRIVATE_TMP] = st.st_dev;
	map.ino = st.st_ino;
	plan_locks_check_map(&(struct plan_conf){ 0 }, &devs, &tree, &map, &locks, &r);
	cr_expect(r.text && strstr(r.text, "local-lock map of"));
	free(r.text);
	free(locks);
}

Test(plan, a_log_is_appended_to_although_others_have_ended_or_closed_theirs, .timeout = 240)
{
	const int log = memfd();
	const pid_t ended = fork();
	const struct plan_logs logs = { .v = { { ended, log }, { getpid(), log + 100 }, { getpid(), log } }, .nr = 3 };

	if (!ended)
		_exit(0);
	skip_if_emulated("pidfd_getfd");
	cr_assert_eq(waitpid(ended, NULL, 0), ended);
	cr_assert_eq(plan_append(&logs), 0);
	cr_expect(fcntl(log, F_GETFL) & O_APPEND);
}
