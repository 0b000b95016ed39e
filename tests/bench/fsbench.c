/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What single operations of a filesystem cost. Runs the operations that are named, one after the other, each COUNT times or
 * until its time is over, and prints one JSON object: per operation count, per second, p50 and p99 in microseconds.
 * tests/bench/quick and tests/bench/compare run it on each filesystem in turn within one run, so that only ratios matter.
 *
 * Threads share the count. Each has a directory of its own for small files; the large file is one for all, or with -o one for
 * each, since the kernel lets the fsyncs of one file take turns. An operation that makes files begins a new set of them, on which
 * the following ones work. Before the first, the set is what an earlier run has made first.
 *
 * Two of these programs on two nodes talk through descriptors 3 (to the other) and 4 (from it).
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SMALL 4096
#define LARGE (1 << 20)
#define WARM_FILES 100
#define PATH_LEN 4096
#define TO_OTHER 3
#define FROM_OTHER 4
#define ENDED 1 /* An operation returns this, 0, or a negative errno. */

enum {
	MAKES = 1,   /* It begins a new set of files. */
	EACH = 2,    /* It is done once to each file of the set. */
	RENAMES = 4, /* What it has done is the set from then on. */
	FLUSHED = 8, /* An fsync at the end is part of its time. */
};

struct worker;

struct op {
	const char *name;
	int (*step)(struct worker *w);
	int kind;
	int open_flags; /* Those of the large file; 0 if it is not used. */
};

struct bench {
	const char *dir;
	int count, nr_threads, file_mib;
	double seconds;
	bool settles, is_large_own, waits;
	const struct op *op;
	int nr_sets;
	const char *suffix;
	pthread_barrier_t barrier;
	uint64_t *took_ns;
};

struct worker {
	struct bench *b;
	pthread_t thread;
	char dir[PATH_LEN - 64], path[PATH_LEN];
	char *buf;
	int fd, at, nr_files, error;
	unsigned int seed;
	uint64_t *took_ns;
	uint64_t began_ns, ended_ns, step_began_ns;
};

static uint64_t now_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

static int checked(int r)
{
	return r < 0 ? -errno : 0;
}

static int whole(ssize_t n, ssize_t len)
{
	return n < 0 ? -errno : n == len ? 0 : -ENODATA;
}

static void set_path(struct worker *w, int number)
{
	snprintf(w->path, sizeof(w->path), "%s/%c%06d%s", w->dir, 'f' + MAX(w->b->nr_sets - 1, 0), number, w->b->suffix);
}

/* ---- small files ---- */

static int with_file(struct worker *w, int flags, ssize_t len)
{
	int fd = open(w->path, flags, 0644), r = 0;

	if (fd < 0)
		return -errno;
	if (len)
		r = whole(flags & O_WRONLY ? write(fd, w->buf, (size_t)len) : read(fd, w->buf, (size_t)len), len);
	return close(fd) < 0 ? -errno : r;
}

static int op_create(struct worker *w)
{
	return with_file(w, O_CREAT | O_EXCL | O_WRONLY, 0);
}

static int op_create_4k(struct worker *w)
{
	return with_file(w, O_CREAT | O_EXCL | O_WRONLY, SMALL);
}

static int op_write(struct worker *w)
{
	return with_file(w, O_WRONLY, SMALL);
}

static int op_read(struct worker *w)
{
	return with_file(w, O_RDONLY, SMALL);
}

static int op_mkdir(struct worker *w)
{
	return checked(mkdir(w->path, 0755));
}

static int op_stat(struct worker *w)
{
	struct stat st;

	return checked(stat(w->path, &st));
}

static int op_stat_again(struct worker *w)
{
	set_path(w, w->at % MIN(WARM_FILES, MAX(w->nr_files, 1)));
	w->step_began_ns = now_ns();
	return op_stat(w);
}

static int op_rename(struct worker *w)
{
	char to[PATH_LEN + 2];

	strcat(strcpy(to, w->path), ".r");
	return checked(rename(w->path, to));
}

static int op_unlink(struct worker *w)
{
	return checked(unlink(w->path));
}

/* ---- the large file ---- */

static int op_seq_write(struct worker *w)
{
	return whole(write(w->fd, w->buf, LARGE), LARGE);
}

static int op_seq_read(struct worker *w)
{
	return whole(read(w->fd, w->buf, LARGE), LARGE);
}

static off_t somewhere(struct worker *w)
{
	return (off_t)(rand_r(&w->seed) % (w->b->file_mib * (LARGE / SMALL))) * SMALL;
}

static int op_rand_read(struct worker *w)
{
	return whole(pread(w->fd, w->buf, SMALL, somewhere(w)), SMALL);
}

static int op_rand_write(struct worker *w)
{
	return whole(pwrite(w->fd, w->buf, SMALL, somewhere(w)), SMALL);
}

static int op_fsync(struct worker *w)
{
	int r = op_rand_write(w);

	return r < 0 ? r : checked(fsync(w->fd));
}

/* ---- two clients ---- */

struct order {
	char what; /* 'c' is for creating the file, 'r' for reading it. */
	char name[31];
};

static int ask_other(struct worker *w, char what, const char *suffix)
{
	struct order o = { .what = what };
	int r, answer;

	snprintf(o.name, sizeof(o.name), "%.20s%.4s", strrchr(w->path, '/') + 1, suffix);
	r = whole(write(TO_OTHER, &o, sizeof(o)), sizeof(o));
	if (r == 0)
		r = whole(read(FROM_OTHER, &answer, sizeof(answer)), sizeof(answer));
	return r < 0 ? r : answer;
}

/* One step is a file of each. */
static int op_turns(struct worker *w)
{
	int r = op_create(w);

	return r < 0 ? r : ask_other(w, 'c', ".o");
}

/* The time is that from the end of close(2) here until the other has read the contents. */
static int op_seen(struct worker *w)
{
	int r = op_create_4k(w);

	w->step_began_ns = now_ns();
	return r < 0 ? r : ask_other(w, 'r', "");
}

static int op_obey(struct worker *w)
{
	struct order o;
	int r;

	if (read(FROM_OTHER, &o, sizeof(o)) != sizeof(o))
		return ENDED;
	snprintf(w->path, sizeof(w->path), "%s/%.30s", w->dir, o.name);
	w->step_began_ns = now_ns();
	do
		r = o.what == 'c' ? op_create(w) : op_read(w);
	while ((r == -ENOENT || r == -ENODATA) && now_ns() - w->step_began_ns < UINT64_C(10000000000));
	return whole(write(TO_OTHER, &r, sizeof(r)), sizeof(r));
}

/* Looks at the directory, and for a name that is not in it, with pauses of a millisecond until the other has ended. */
static int op_look(struct worker *w)
{
	struct stat st;

	if (poll(&(struct pollfd){ .fd = FROM_OTHER, .events = POLLIN }, 1, 1))
		return ENDED;
	strcat(w->path, ".absent");
	w->step_began_ns = now_ns();
	return stat(w->dir, &st) < 0 || (stat(w->path, &st) < 0 && errno != ENOENT) ? -errno : 0;
}

static const struct op ops[] = {
	{ "create", op_create, MAKES, 0 },
	{ "create_4k", op_create_4k, MAKES, 0 },
	{ "mkdir", op_mkdir, MAKES, 0 },
	{ "write_4k", op_write, EACH, 0 },
	{ "read_4k", op_read, EACH, 0 },
	{ "stat", op_stat, EACH, 0 },
	{ "stat_again", op_stat_again, 0, 0 },
	{ "rename", op_rename, EACH | RENAMES, 0 },
	{ "unlink", op_unlink, EACH, 0 },
	{ "seq_write", op_seq_write, FLUSHED, O_WRONLY | O_CREAT },
	{ "seq_read", op_seq_read, 0, O_RDONLY | O_CLOEXEC },
	{ "rand_read", op_rand_read, 0, O_RDONLY | O_DIRECT },
	{ "rand_write", op_rand_write, FLUSHED, O_WRONLY | O_DIRECT },
	{ "fsync_4k", op_fsync, 0, O_WRONLY },
	{ "turns", op_turns, MAKES, 0 },
	{ "seen", op_seen, MAKES, 0 },
	{ "obey", op_obey, 0, 0 },
	{ "look", op_look, 0, 0 },
};

/* ---- running ---- */

static int take_steps(struct worker *w)
{
	const struct bench *b = w->b;
	int count = b->op->kind & EACH ? w->nr_files : b->count / b->nr_threads;

	for (; w->at < count; w->at++) {
		uint64_t now;
		int r;

		set_path(w, w->at);
		w->step_began_ns = now_ns();
		r = b->op->step(w);
		if (r)
			return MIN(r, 0);
		now = now_ns();
		w->took_ns[w->at] = now - w->step_began_ns;
		if (b->seconds > 0 && (double)(now - w->began_ns) > b->seconds * 1e9)
			count = 0;
	}
	return 0;
}

static void *work(void *arg)
{
	struct worker *w = arg;
	const struct op *op = w->b->op;

	snprintf(w->path, sizeof(w->path), "%s/large", w->b->is_large_own ? w->dir : w->b->dir);
	w->fd = op->open_flags ? open(w->path, op->open_flags, 0644) : -1;
	w->error = op->open_flags ? checked(w->fd) : 0;
	w->at = 0;
	pthread_barrier_wait(&w->b->barrier);
	w->began_ns = now_ns();
	if (!w->error)
		w->error = take_steps(w);
	if (!w->error && op->kind & FLUSHED)
		w->error = checked(fsync(w->fd));
	w->ended_ns = now_ns();
	if (w->fd >= 0)
		close(w->fd);
	if (op->kind & (MAKES | EACH))
		w->nr_files = w->at;
	return NULL;
}

/* What an operation has left to be done in the background is not to be charged to the next. */
static void settle(const struct worker *w)
{
	int fd = open(w->dir, O_RDONLY | O_DIRECTORY);

	if (fd < 0)
		return;
	fsync(fd);
	close(fd);
}

static int by_value(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

static int report(struct bench *b, const struct worker *workers)
{
	uint64_t began_ns = UINT64_MAX, ended_ns = 0;
	size_t n = 0;

	for (const struct worker *w = workers; w < workers + b->nr_threads; w++) {
		if (w->error) {
			fprintf(stderr, "fsbench: %s %s: %s\n", b->op->name, w->path, strerror(-w->error));
			return w->error;
		}
		memmove(b->took_ns + n, w->took_ns, (size_t)w->at * sizeof(*b->took_ns));
		n += (size_t)w->at;
		began_ns = MIN(began_ns, w->began_ns);
		ended_ns = MAX(ended_ns, w->ended_ns);
	}
	qsort(b->took_ns, n, sizeof(*b->took_ns), by_value);
	printf("\"%s\": {\"count\": %zu, \"per_second\": %.1f, \"p50_us\": %.2f, \"p99_us\": %.2f}", b->op->name, n,
	       (double)n * 1e9 / (double)(ended_ns - began_ns), (double)b->took_ns[n / 2] / 1e3,
	       (double)b->took_ns[n * 99 / 100] / 1e3);
	return 0;
}

static int run(struct bench *b, struct worker *workers, const char *name)
{
	b->op = NULL;
	for (size_t i = 0; i < sizeof(ops) / sizeof(*ops); i++)
		if (!strcmp(ops[i].name, name))
			b->op = &ops[i];
	if (!b->op) {
		fprintf(stderr, "fsbench: there is no operation %s\n", name);
		return -EINVAL;
	}
	if (b->op->kind & MAKES) {
		b->nr_sets++;
		b->suffix = "";
	}
	for (int i = 1; i < b->nr_threads; i++)
		if (pthread_create(&workers[i].thread, NULL, work, &workers[i]))
			abort();
	work(workers);
	for (int i = 1; i < b->nr_threads; i++)
		pthread_join(workers[i].thread, NULL);
	if (b->op->kind & RENAMES)
		b->suffix = ".r";
	if (b->settles)
		settle(workers);
	return report(b, workers);
}

/* The contents are random, so that nobody gains by compressing them. */
static void worker_init(struct worker *w, struct bench *b, int number, bool has_dir)
{
	size_t size = b->nr_threads == 1 ? LARGE : SMALL;

	*w = (struct worker){ .b = b, .nr_files = b->count / b->nr_threads, .seed = (unsigned int)now_ns() };
	w->took_ns = b->took_ns + number * w->nr_files;
	w->buf = aligned_alloc(SMALL, LARGE);
	if (!w->buf)
		abort();
	for (size_t i = 0; i < size; i++)
		w->buf[i] = (char)(rand_r(&w->seed) >> 8);
	if (has_dir) {
		snprintf(w->dir, sizeof(w->dir), "%s/t%d", b->dir, number);
		mkdir(w->dir, 0755);
	} else {
		snprintf(w->dir, sizeof(w->dir), "%s", b->dir);
	}
}

/* The caller reads the daemons' processor time meanwhile. */
static void await_caller(const struct bench *b)
{
	if (!b->waits)
		return;
	putchar('\n');
	fflush(stdout);
	getchar();
}

static int usage(void)
{
	fprintf(stderr, "usage: fsbench [-t THREADS] [-s SECONDS] [-m MIB_OF_LARGE_FILE] [-f] [-o] [-w] DIR [COUNT [OPERATION...]]\n"
			"-f: fsync the directory after each operation, outside of its time\n"
			"-o: each thread has a large file of its own\n"
			"-w: before each operation and after the last, end the line and read a byte\n"
			"operations:");
	for (size_t i = 0; i < sizeof(ops) / sizeof(*ops); i++)
		fprintf(stderr, " %s", ops[i].name);
	fprintf(stderr, "\n");
	return 2;
}

int main(int argc, char **argv)
{
	static const char *const usual[] = { "create", "write_4k", "stat", "read_4k", "rename", "unlink", NULL };
	struct bench b = { .nr_threads = 1, .file_mib = 1, .suffix = "" };
	const char *const *names;
	struct worker *workers;
	int r = 0;

	for (int c; (c = getopt(argc, argv, "t:s:m:fow")) != -1;) {
		if (c == 't')
			b.nr_threads = atoi(optarg);
		else if (c == 's')
			b.seconds = atof(optarg);
		else if (c == 'm')
			b.file_mib = atoi(optarg);
		else if (c == 'f')
			b.settles = true;
		else if (c == 'o')
			b.is_large_own = true;
		else if (c == 'w')
			b.waits = true;
		else
			return usage();
	}
	b.dir = optind < argc ? argv[optind++] : ".";
	b.count = optind < argc ? atoi(argv[optind++]) : 1000;
	names = optind < argc ? (const char *const *)argv + optind : usual;
	if (b.nr_threads < 1 || b.count < b.nr_threads || b.file_mib < 1)
		return usage();
	b.took_ns = calloc((size_t)b.count, sizeof(*b.took_ns));
	workers = calloc((size_t)b.nr_threads, sizeof(*workers));
	if (!b.took_ns || !workers || pthread_barrier_init(&b.barrier, NULL, (unsigned int)b.nr_threads))
		abort();
	for (int i = 0; i < b.nr_threads; i++)
		worker_init(&workers[i], &b, i, b.nr_threads > 1);
	for (int i = 0; r == 0 && names[i]; i++) {
		fputs(i ? ", " : "{", stdout);
		await_caller(&b);
		r = run(&b, workers, names[i]);
	}
	await_caller(&b);
	printf("}\n");
	for (int i = 0; i < b.nr_threads; i++)
		free(workers[i].buf);
	free(workers);
	free(b.took_ns);
	return r ? 1 : 0;
}
