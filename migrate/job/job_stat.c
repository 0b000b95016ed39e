/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_stat.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fuse.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/process/detached_mount.h"
#include "migrate/process/rlimits.h"

/*
 * A directory that no program needs. The files are mounted from there. Then it gets a second /proc,
 * because the kernel lets a sandbox mount its own only if some /proc has nothing covered.
 */
#define SPARE_DIR "/proc/tty/driver"
#define ATTRS (MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC)

enum {
	FIELD_TIMES = 14,
	FIELD_START = 22,
	TEXT_MAX = 2048,
	FIRST_NODE = FUSE_ROOT_ID + 1, /* each file's name is the number of its node */
	LIMIT_MS = 200,
};

struct server {
	int device, proc;
	sem_t has_own_files;
	const struct job_stat *v;
	size_t nr;
	struct {
		bool is_limited;
		uint64_t warned_s; /* its CPU time at the last SIGXCPU */
	} cpu[];
};

/* Of an open file: as in /proc, only a read from the beginning sees new figures. */
struct snapshot {
	size_t len;
	char text[TEXT_MAX];
};

/* ---- the text ---- */

static int read_kernels(const struct server *s, const struct job_stat *p, struct snapshot *ret,
			struct proc_stat *ret_stat)
{
	char path[PROC_PATH_SIZE];
	_cleanup_close_ int fd = openat(s->proc, proc_path(path, "%d/stat", (int)p->pid), O_RDONLY);
	const ssize_t n = fd < 0 ? -1 : read(fd, ret->text, TEXT_MAX / 2);

	if (n < 0)
		return errno == ENOENT ? -ESRCH : -errno;
	ret->len = (size_t)n;
	if (proc_stat_parse(text_of(ret->text, ret->len), ret_stat) ||
	    ret_stat->start_ticks != p->start_ticks)
		return -ESRCH;
	for (int i = 0; i < PROC_TIMES; i++)
		ret_stat->time_ticks[i] += (uint64_t)p->offset_ticks[i];
	return 0;
}

/* The kernel shows a process's addresses only to itself and to those who may trace it. */
static int read_as_caller(const struct server *s, const struct job_stat *p,
			  const struct fuse_in_header *in, struct snapshot *ret,
			  struct proc_stat *ret_stat)
{
	char path[PROC_PATH_SIZE];
	const bool is_own = !faccessat(s->proc, proc_path(path, "%d/task/%u", (int)p->pid, in->pid),
				       F_OK, 0);
	int r;

	/* The C library would change the ids of all threads. */
	if (!is_own &&
	    (syscall(SYS_setresgid, -1, in->gid, -1) || syscall(SYS_setresuid, -1, in->uid, -1)))
		r = -EPERM;
	else
		r = read_kernels(s, p, ret, ret_stat);
	if (!is_own && (syscall(SYS_setresuid, -1, 0, -1) || syscall(SYS_setresgid, -1, 0, -1)))
		abort();
	return r;
}

static int take_snapshot(const struct server *s, const struct job_stat *p,
			 const struct fuse_in_header *in, struct snapshot *ret)
{
	struct text pid, name, rest, word;
	struct snapshot kernels;
	struct proc_stat st;
	char *out;
	int r = read_as_caller(s, p, in, &kernels, &st);

	r = r ?: proc_stat_split(text_of(kernels.text, kernels.len), &pid, &name, &rest);
	if (r)
		return r;
	out = mempcpy(ret->text, kernels.text, (size_t)(rest.p - kernels.text));
	for (int field = 3; field <= FIELD_START && text_word(&rest, &word); field++) {
		if (field >= FIELD_TIMES && field < FIELD_TIMES + PROC_TIMES)
			out += sprintf(out, " %" PRIu64, st.time_ticks[field - FIELD_TIMES]);
		else if (field == FIELD_START && p->shown_start_ticks)
			out += sprintf(out, " %" PRIu64, p->shown_start_ticks);
		else
			out += sprintf(out, " %.*s", (int)text_len(word), word.p);
	}
	out = mempcpy(out, rest.p, text_len(rest));
	ret->len = (size_t)(out - ret->text);
	return 0;
}

/* ---- FUSE ---- */

static void reply(const struct server *s, const struct fuse_in_header *in, int error, void *body,
		  size_t len)
{
	struct fuse_out_header out = { (uint32_t)(sizeof(out) + (error ? 0 : len)), error,
				       in->unique };
	const struct iovec parts[] = { { &out, sizeof(out) }, { body, len } };

	if (writev(s->device, parts, error ? 1 : 2) < 0)
		return; /* the caller was killed */
}

#define REPLY(s, in, type, ...) reply(s, in, 0, &(struct type){ __VA_ARGS__ }, sizeof(struct type))

static struct fuse_attr attr_of(const struct server *s, uint64_t node)
{
	struct stat st = { .st_mode = S_IFDIR | 0500 };
	char path[PROC_PATH_SIZE];

	if (node >= FIRST_NODE &&
	    fstatat(s->proc, proc_path(path, "%d/stat", (int)s->v[node - FIRST_NODE].pid), &st, 0))
		st.st_mode = S_IFREG | 0444;
	return (struct fuse_attr){ .ino = node,
				   .mtime = (uint64_t)st.st_mtime,
				   .mode = st.st_mode,
				   .nlink = 1,
				   .uid = st.st_uid,
				   .gid = st.st_gid };
}

static void serve_lookup(const struct server *s, const struct fuse_in_header *in, const char *name)
{
	const uint64_t node = strtoull(name, NULL, 10);

	if (node - FIRST_NODE < s->nr)
		REPLY(s, in, fuse_entry_out, .nodeid = node, .entry_valid = UINT32_MAX,
		      .attr = attr_of(s, node));
	else
		reply(s, in, -ENOENT, NULL, 0);
}

static void serve_open(const struct server *s, const struct fuse_in_header *in)
{
	struct fuse_open_out out = { (uintptr_t)calloc(1, sizeof(struct snapshot)),
				     FOPEN_DIRECT_IO };

	reply(s, in, out.fh ? 0 : -ENOMEM, &out, sizeof(out));
}

static void serve_read(const struct server *s, const struct fuse_in_header *in,
		       const struct fuse_read_in *rq)
{
	struct snapshot *file = (struct snapshot *)(uintptr_t)rq->fh;
	const int r = rq->offset && file->len ?
			      0 :
			      take_snapshot(s, &s->v[in->nodeid - FIRST_NODE], in, file);
	const size_t at = MIN(rq->offset, file->len);

	reply(s, in, r, file->text + at, MIN(rq->size, file->len - at));
}

static void serve(const struct server *s, const struct fuse_in_header *in)
{
	const void *body = in + 1;

	switch (in->opcode) {
	case FUSE_INIT:
		REPLY(s, in, fuse_init_out, .major = FUSE_KERNEL_VERSION, .minor = 31);
		break;
	case FUSE_LOOKUP:
		serve_lookup(s, in, body);
		break;
	case FUSE_GETATTR:
		REPLY(s, in, fuse_attr_out, .attr = attr_of(s, in->nodeid));
		break;
	case FUSE_STATFS:
		REPLY(s, in, fuse_statfs_out, .st = { .bsize = 4096, .namelen = NAME_MAX });
		break;
	case FUSE_OPEN:
		serve_open(s, in);
		break;
	case FUSE_READ:
		serve_read(s, in, body);
		break;
	case FUSE_RELEASE:
		free((void *)(uintptr_t)((const struct fuse_release_in *)body)->fh);
		reply(s, in, 0, NULL, 0);
		break;
	case FUSE_FORGET:
	case FUSE_BATCH_FORGET:
	case FUSE_INTERRUPT:
		break;
	default:
		reply(s, in, -ENOSYS, NULL, 0);
	}
}

/* ---- RLIMIT_CPU ---- */

/* Does what the kernel would, which counts only the time on this node. False: no limit is left. */
static bool apply_limit(const struct server *s, const struct job_stat *p, uint64_t *warned_s)
{
	struct rlimit limits[RLIM_NLIMITS];
	struct snapshot unused;
	struct proc_stat st;
	uint64_t used_s;

	if (read_kernels(s, p, &unused, &st) || !rlimits_read((pid_t)p->pid, limits))
		return false;
	used_s = (st.time_ticks[PROC_TIME_USER] + st.time_ticks[PROC_TIME_SYSTEM]) /
		 (uint64_t)sysconf(_SC_CLK_TCK);
	if (used_s >= limits[RLIMIT_CPU].rlim_max)
		kill((pid_t)p->pid, SIGKILL);
	else if (used_s >= limits[RLIMIT_CPU].rlim_cur && used_s > *warned_s)
		*warned_s = kill((pid_t)p->pid, SIGXCPU) ? 0 : used_s;
	return limits[RLIMIT_CPU].rlim_cur != RLIM_INFINITY;
}

static bool apply_limits(struct server *s)
{
	bool any = false;

	for (size_t i = 0; i < s->nr; i++) {
		if (s->cpu[i].is_limited)
			s->cpu[i].is_limited = apply_limit(s, &s->v[i], &s->cpu[i].warned_s);
		any |= s->cpu[i].is_limited;
	}
	return any;
}

/* ---- the thread ---- */

/*
 * The main thread reads these files too. If cfs-job is killed meanwhile, that read ends only when
 * the device is closed, so this thread alone may hold it.
 */
static void keep_only(int a, int b)
{
	const unsigned low = (unsigned)MIN(a, b), high = (unsigned)MAX(a, b);

	if (unshare(CLONE_FILES))
		abort();
	close_range(0, low - 1, 0);
	close_range(low + 1, high - 1, 0);
	close_range(high + 1, ~0u, 0);
}

static void *run(void *arg)
{
	uint64_t request[FUSE_MIN_READ_BUFFER / sizeof(uint64_t)], due_ms = 0;
	struct server *s = arg;
	bool has_limits = true;

	keep_only(s->device, s->proc);
	sem_post(&s->has_own_files);
	for (;;) {
		if (has_limits && monotonic_ms() >= due_ms) {
			has_limits = apply_limits(s);
			due_ms = monotonic_ms() + LIMIT_MS;
		}
		poll(&(struct pollfd){ s->device, POLLIN, 0 }, 1, has_limits ? LIMIT_MS : -1);
		if (read(s->device, request, sizeof(request)) > 0)
			serve(s, (const void *)request);
		else if (errno == ENODEV)
			return NULL; /* all those processes have ended */
	}
}

/* The server lives as long as cfs-job. */
static int start_server(int file, int device, int proc, const struct server **ret_server)
{
	const off_t size = lseek(file, 0, SEEK_END);
	const struct job_stat *v = mmap(NULL, (size_t)size, PROT_READ, MAP_PRIVATE, file, 0);
	const size_t nr = (size_t)size / sizeof(*v);
	struct server *s = v == MAP_FAILED ? NULL : calloc(1, sizeof(*s) + nr * sizeof(s->cpu[0]));
	pthread_t thread;
	int r;

	if (!s)
		return -errno;
	*s = (struct server){ .device = device, .proc = proc, .v = v, .nr = nr };
	for (size_t i = 0; i < nr; i++)
		s->cpu[i].is_limited = true;
	sem_init(&s->has_own_files, 0, 0);
	r = pthread_create(&thread, NULL, run, s);
	if (r) {
		free(s);
		return -r;
	}
	pthread_detach(thread);
	sem_wait(&s->has_own_files);
	*ret_server = s;
	return 0;
}

/* The kernel removes each of these mounts with its process. */
static int mount_files(const struct server *s, int files, int proc)
{
	char from[PROC_PATH_SIZE];

	if (move_mount(files, "", AT_FDCWD, SPARE_DIR, MOVE_MOUNT_F_EMPTY_PATH))
		return -errno;
	for (size_t i = 0; i < s->nr; i++)
		if (mount(proc_path(from, SPARE_DIR "/%zu", FIRST_NODE + i),
			  PROC_PATH("%d/stat", (int)s->v[i].pid), NULL, MS_BIND, NULL) &&
		    errno != ENOENT)
			return -errno;
	if (umount2(SPARE_DIR, MNT_DETACH) ||
	    move_mount(proc, "", AT_FDCWD, SPARE_DIR, MOVE_MOUNT_F_EMPTY_PATH))
		return -errno;
	return 0;
}

int job_stat_cover(int file)
{
	_cleanup_close_ int proc = detached_mount("proc", "source=proc", ATTRS);
	_cleanup_close_ int device = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	_cleanup_close_ int files =
		device < 0 ?
			-errno :
			detached_mount_fuse(device, "source=cfs-job,rootmode=40000,allow_other",
					    ATTRS | MOUNT_ATTR_RDONLY);
	const struct server *s = NULL;
	const int r = MIN(proc, 0) ?: MIN(files, 0) ?: start_server(file, device, proc, &s);

	if (!s)
		return r;
	close(TAKE_FD(device));
	return mount_files(s, files, proc);
}
