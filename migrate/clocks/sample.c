/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/clocks/sample.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/process/tree.h"

#define IMAGE_NAME "cpu-times.img"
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
	s.start_ticks = st.start_ticks;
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

size_t samples_count_threads(const struct samples *all, const struct sample *process)
{
	const struct sample *s = process + 1;

	while (s < all->v + all->nr && s->flags & SAMPLE_THREAD)
		s++;
	return (size_t)(s - process - 1);
}

int samples_store(const struct samples *all, const char *dir)
{
	_cleanup_free_ uint8_t *image = calloc(all->nr + 1, RECORD_SIZE);
	_cleanup_close_ int fd = -1;

	if (!image)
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
	}
	fd = open(PATH_JOIN(dir, IMAGE_NAME), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : file_write_all(fd, image, all->nr * RECORD_SIZE, 0);
}

static int compare(const void *left, const void *right)
{
	const struct sample *a = left, *b = right;

	if (a->id != b->id)
		return a->id < b->id ? -1 : 1;
	return (int)(a->flags & SAMPLE_THREAD) - (int)(b->flags & SAMPLE_THREAD);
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
