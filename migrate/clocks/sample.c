/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/sample.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/ioprio.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/process/tree.h"

#define IMAGE_NAME "cpu-times.img"
#define TRAITS_NAME "task-traits.img"
#define IMAGE_MAX (1u << 30)

/* The image is an array of records with these little-endian fields. */
enum {
	AT_ID = 0,
	AT_FLAGS = 4,
	AT_RUN = 8,
	AT_BIRTH = 16,
	AT_TICKS = 24,
	AT_TOTAL_TICKS = 56,
	RECORD_SIZE = 88,
};

/* The second image has a record for each record of the first. */
enum { AT_SEEN_START = 0, AT_IO_PRIORITY = 8, TRAITS_SIZE = 12 };

int sample_io_priority(pid_t tid)
{
	const int priority = (int)syscall(SYS_ioprio_get, IOPRIO_WHO_PROCESS, tid);

	/* Some kernels report the default as best effort. */
	if (priority < 0 || IOPRIO_PRIO_CLASS(priority) == IOPRIO_CLASS_NONE ||
	    priority == IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, IOPRIO_NORM))
		return 0;
	return priority;
}

/* Only its own process may read the clock of a thread. */
static uint64_t thread_run_ns(pid_t pid, pid_t tid)
{
	return text_file_number(PROC_PATH("%d/task/%d/schedstat", pid, tid), "", 10);
}

/* TID 0: the whole process. */
static int add_task(struct samples *all, pid_t pid, pid_t tid)
{
	struct sample s = { .local_id = tid ? tid : pid };
	struct proc_status status;
	struct proc_stat st;
	int r = proc_status_read_thread(pid, tid, &status);

	r = r ? r : proc_stat_read_thread(pid, tid, &st);
	if (r)
		return r;
	s.id = status.nspid;
	s.flags = (tid ? SAMPLE_THREAD : 0) | (st.child_faults ? SAMPLE_HAS_REAPED : 0) |
		  (status.seccomp ? SAMPLE_SECCOMP : 0);
	s.run_ns = tid ? thread_run_ns(pid, tid) : tree_process_run_ns(pid);
	s.start_ticks = s.seen_start_ticks = st.start_ticks;
	s.io_priority = tid ? sample_io_priority(tid) : 0;
	memcpy(s.ticks, st.time_ticks, sizeof(s.ticks));
	return ARRAY_ADD(all->v, all->nr, s);
}

int samples_add_process(struct samples *all, pid_t pid)
{
	_cleanup_dir_ DIR *dir = tree_threads(pid);
	const struct dirent *e;
	int r;

	if (!dir)
		return errno == ENOENT ? -ESRCH : -errno;
	r = add_task(all, pid, 0);
	while (!r && (r = file_next_entry(dir, &e)) > 0) {
		pid_t tid = (pid_t)strtol(e->d_name, NULL, 10);

		r = tid ? add_task(all, pid, tid) : 0;
	}
	return r;
}

/* In a copy of a process with threads, so it must not allocate. Returns an errno. */
static int read_starts(const struct samples *all, pid_t job, pid_t pid, uint64_t *ret_ticks)
{
	_cleanup_close_ int ns = open(PROC_PATH("%d/ns/time", pid), O_RDONLY | O_CLOEXEC);

	if (ns >= 0 && setns(ns, CLONE_NEWTIME))
		return errno;
	for (size_t i = 0; i < all->nr; i++) {
		_cleanup_close_ int fd = -1;
		struct proc_stat st;
		char text[2048];
		ssize_t n;

		if (all->v[i].flags & SAMPLE_THREAD)
			continue;
		fd = open(PROC_PATH("%d/root/proc/%d/stat", job, all->v[i].id),
			  O_RDONLY | O_CLOEXEC);
		n = fd < 0 ? -1 : read(fd, text, sizeof(text));
		if (n < 0 || proc_stat_parse(text_of(text, (size_t)n), &st))
			return n < 0 ? errno : EBADMSG;
		ret_ticks[i] = st.start_ticks;
	}
	return 0;
}

/*
 * The kernel adds the offset of the reader's time namespace before it rounds to ticks. Only a
 * process with one thread can enter that namespace. This one sends no SIGCHLD.
 */
int samples_look_from_job(struct samples *all, pid_t job, pid_t pid)
{
	const size_t size = (all->nr + 1) * sizeof(uint64_t);
	uint64_t *ticks = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
			       0);
	int r, status = 0;
	pid_t child;

	if (ticks == MAP_FAILED)
		return -errno;
	child = (pid_t)syscall(SYS_clone, CLONE_FILES, 0, 0, 0, 0);
	if (!child)
		_exit(read_starts(all, job, pid, ticks));
	if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, __WALL)) < 0)
		r = -errno;
	else
		r = WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
	for (size_t i = 0; i < all->nr && !r; i++)
		all->v[i].seen_start_ticks = ticks[i];
	munmap(ticks, size);
	return r;
}

size_t samples_count_threads(const struct samples *all, const struct sample *process)
{
	const struct sample *s = process + 1;

	while (s < all->v + all->nr && s->flags & SAMPLE_THREAD)
		s++;
	return (size_t)(s - process - 1);
}

static int store(const char *dir, const char *name, const uint8_t *image, size_t len)
{
	_cleanup_close_ int fd = open(PATH_JOIN(dir, name),
				      O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : file_write_all(fd, image, len, 0);
}

int samples_store(const struct samples *all, const char *dir)
{
	_cleanup_free_ uint8_t *image = calloc(all->nr + 1, RECORD_SIZE);
	_cleanup_free_ uint8_t *traits = calloc(all->nr + 1, TRAITS_SIZE);

	if (!image || !traits)
		return -ENOMEM;
	for (size_t i = 0; i < all->nr; i++) {
		const struct sample *s = &all->v[i];
		uint8_t *record = image + i * RECORD_SIZE;

		put_le32(record + AT_ID, (uint32_t)s->id);
		put_le32(record + AT_FLAGS, s->flags);
		put_le64(record + AT_RUN, s->run_ns);
		put_le64(record + AT_BIRTH, s->birth_ticks);
		for (size_t k = 0; k < PROC_TIMES; k++) {
			put_le64(record + AT_TICKS + 8 * k, s->ticks[k]);
			put_le64(record + AT_TOTAL_TICKS + 8 * k, s->total_ticks[k]);
		}
		put_le64(traits + i * TRAITS_SIZE + AT_SEEN_START, s->seen_start_ticks);
		put_le32(traits + i * TRAITS_SIZE + AT_IO_PRIORITY, (uint32_t)s->io_priority);
	}
	return store(dir, IMAGE_NAME, image, all->nr * RECORD_SIZE) ?:
		       store(dir, TRAITS_NAME, traits, all->nr * TRAITS_SIZE);
}

static int compare(const void *left, const void *right)
{
	const struct sample *a = left, *b = right;

	if (a->id != b->id)
		return a->id < b->id ? -1 : 1;
	return (int)(a->flags & SAMPLE_THREAD) - (int)(b->flags & SAMPLE_THREAD);
}

static int load_traits(struct samples *all, const char *dir)
{
	_cleanup_free_ char *image = NULL;
	size_t len;
	const int r = file_load(dir, TRAITS_NAME, IMAGE_MAX, &image, &len);

	if (r)
		return r == -ENOENT ? 0 : r;
	if (len != all->nr * TRAITS_SIZE)
		return -EBADMSG;
	for (size_t i = 0; i < all->nr; i++) {
		const uint8_t *record = (const uint8_t *)image + i * TRAITS_SIZE;

		all->v[i].seen_start_ticks = get_le64(record + AT_SEEN_START);
		all->v[i].io_priority = (int)get_le32(record + AT_IO_PRIORITY);
	}
	return 0;
}

int samples_load(struct samples *all, const char *dir)
{
	_cleanup_free_ char *image = NULL;
	size_t len;
	int r = file_load(dir, IMAGE_NAME, IMAGE_MAX, &image, &len);

	if (r)
		return r == -ENOENT ? 0 : r;
	if (len % RECORD_SIZE)
		return -EBADMSG;
	for (size_t at = 0; at < len && !r; at += RECORD_SIZE) {
		const uint8_t *record = (const uint8_t *)image + at;
		struct sample s = {
			.id = (pid_t)get_le32(record + AT_ID),
			.flags = get_le32(record + AT_FLAGS),
			.run_ns = get_le64(record + AT_RUN),
			.birth_ticks = get_le64(record + AT_BIRTH),
		};

		for (size_t k = 0; k < PROC_TIMES; k++) {
			s.ticks[k] = get_le64(record + AT_TICKS + 8 * k);
			s.total_ticks[k] = get_le64(record + AT_TOTAL_TICKS + 8 * k);
		}
		r = ARRAY_ADD(all->v, all->nr, s);
	}
	r = r ?: load_traits(all, dir);
	if (all->nr)
		qsort(all->v, all->nr, sizeof(*all->v), compare);
	return r;
}

const struct sample *samples_find(const struct samples *sorted, const struct sample *like)
{
	return sorted->nr ? bsearch(like, sorted->v, sorted->nr, sizeof(*like), compare) : NULL;
}

/* This is `btime` of /proc/stat, which is slow to read on a large machine. */
uint64_t sample_boot_ticks(void)
{
	uint64_t boot_ns = 0;

	/* A delay between the two readings can only make the difference too small. */
	for (int i = 0; i < 3; i++) {
		uint64_t now_ns = nsec_now();
		struct timespec up;

		clock_gettime(CLOCK_BOOTTIME, &up);
		if (now_ns - nsec_of(up) > boot_ns)
			boot_ns = now_ns - nsec_of(up);
	}
	return boot_ns / NSEC_PER_SEC * (uint64_t)sysconf(_SC_CLK_TCK);
}
