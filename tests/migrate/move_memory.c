/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * move_memory MIB [FLAG...]: two processes with threads that keep changing MIB MiB each, and know
 * what every page must hold. Right after a move, while its memory is still being filled, each one
 * forks, moves, discards, wipes and unmaps memory that it has not touched since, and lets a thread
 * end with a mutex in such memory. Then it checks all pages.
 *
 * It prints "ready", "checked" after each move and each SIGUSR1, and "PASS" after SIGTERM. Flags:
 *   greedy    writes as fast as it can
 *   seccomp   forbids userfaultfd(2) on pain of death
 *   direct    has its program open with O_DIRECT
 *   forked    the child shares the parent's memory
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE ((size_t)getpagesize())
#define WORDS (PAGE / 8)
#define SMALL 64 /* pages */
#define RW (PROT_READ | PROT_WRITE)
#define PRIVATE (MAP_PRIVATE | MAP_ANONYMOUS)

/* The later ones lie at lower addresses, and so are filled first. */
enum {
	COLD_MOVED,
	COLD_DISCARDED,
	COLD_SHRUNK,
	COLD_FORKED,
	COLD_WIPED,
	UNREADABLE,
	LOCKED,
	SHARED,
	WANDERING,
	FIRST_THREAD,
	REGIONS = FIRST_THREAD + 3,
};

struct region {
	uint64_t *base;
	size_t nr_pages;
	uint64_t id;
	/* 0: the page holds zeros. In shared memory, so that it travels another way. */
	uint32_t *versions;
	uint32_t next_version;
	unsigned seed;
	pthread_mutex_t lock;
	pthread_t thread;
};

static struct region regions[REGIONS];
static pthread_mutex_t *robust, *abandoned;
static pthread_t holder;
static atomic_bool ends, wants_check, holder_holds, holder_ends;
static bool is_greedy;

static void must(bool ok, const char *what)
{
	if (ok)
		return;
	printf("FAIL: %s (%s)\n", what, strerror(errno));
	_exit(1);
}

static void *map(size_t len, int prot, int flags)
{
	void *p = mmap(NULL, len, prot, flags, -1, 0);

	must(p != MAP_FAILED, "mmap");
	return p;
}

/* So that compression does not speed up a slow link. */
static uint64_t mix(uint64_t x)
{
	x *= 0x9e3779b97f4a7c15u;
	return (x ^ x >> 29) * x;
}

static uint64_t word_of(const struct region *r, size_t page, size_t word)
{
	uint64_t version = r->versions[page];

	return version ? mix(mix(r->id << 56 ^ page << 32 ^ version) + word) : 0;
}

static void write_page(struct region *r, size_t page, bool zeros)
{
	r->versions[page] = zeros ? 0 : ++r->next_version;
	for (size_t i = 0; i < WORDS; i++)
		r->base[page * WORDS + i] = word_of(r, page, i);
}

static void check_page(const struct region *r, size_t page)
{
	for (size_t i = 0; i < WORDS; i++) {
		if (r->base[page * WORDS + i] == word_of(r, page, i))
			continue;
		printf("FAIL: page %zu of region %d, version %u, holds %llx\n", page,
		       (int)(r - regions), r->versions[page],
		       (unsigned long long)r->base[page * WORDS + i]);
		_exit(1);
	}
}

static void check_region(const struct region *r)
{
	for (size_t page = 0; page < r->nr_pages; page++)
		check_page(r, page);
}

static void write_region(struct region *r)
{
	for (size_t page = 0; page < r->nr_pages; page++)
		write_page(r, page, page % 17 == 3);
}

static void make_region(struct region *r, size_t nr_pages, int flags)
{
	/* Between guards, so that it is an area of its own. */
	uint8_t *room = map((nr_pages + 2) * PAGE, PROT_NONE, PRIVATE);

	*r = (struct region){ .nr_pages = nr_pages, .id = (uint64_t)(r - regions + getpid()) };
	r->base = mmap(room + PAGE, nr_pages * PAGE, RW, flags | MAP_FIXED, -1, 0);
	must(r->base != MAP_FAILED, "mmap");
	r->versions = map(nr_pages * sizeof(*r->versions), RW, MAP_SHARED | MAP_ANONYMOUS);
	pthread_mutex_init(&r->lock, NULL);
	write_region(r);
}

static void discard(struct region *r, size_t first, size_t nr)
{
	must(!madvise(r->base + first * WORDS, nr * PAGE, MADV_DONTNEED), "madvise");
	memset(r->versions + first, 0, nr * sizeof(*r->versions));
}

static void move_region(struct region *r)
{
	size_t len = r->nr_pages * PAGE;

	r->base = mremap(r->base, len, len, MREMAP_MAYMOVE | MREMAP_FIXED,
			 map(len, PROT_NONE, PRIVATE));
	must(r->base != MAP_FAILED, "mremap");
}

static void change_a_page(struct region *r)
{
	size_t page = (size_t)rand_r(&r->seed) % r->nr_pages;
	int how = rand_r(&r->seed) % 16;

	check_page(r, page);
	if (how == 0 && r != &regions[SHARED] && r != &regions[LOCKED])
		discard(r, page, 1);
	else
		write_page(r, page, how == 1);
}

static void *keep_writing(void *arg)
{
	struct region *r = arg;

	while (!ends) {
		pthread_mutex_lock(&r->lock);
		for (int i = 0; i < (is_greedy ? 1000 : 4); i++)
			change_a_page(r);
		pthread_mutex_unlock(&r->lock);
		usleep(5000);
	}
	return NULL;
}

static void must_succeed(pid_t child)
{
	int status;

	while (waitpid(child, &status, 0) < 0)
		must(errno == EINTR, "waitpid");
	must(status == 0, "a child");
}

/* The upper half is unmapped, and comes back as zeros when the area grows in place. */
static void shrink_and_grow(struct region *r)
{
	size_t half = r->nr_pages / 2;

	must(mremap(r->base, 2 * half * PAGE, half * PAGE, 0) == r->base, "shrinking");
	must(mremap(r->base, half * PAGE, 2 * half * PAGE, 0) == r->base, "growing");
	memset(r->versions + half, 0, half * sizeof(*r->versions));
}

static void *hold_and_end(void *arg)
{
	must(!pthread_mutex_lock(abandoned), "locking");
	holder_holds = true;
	while (!holder_ends)
		usleep(5000);
	return arg;
}

static void start_holder(void)
{
	holder_holds = holder_ends = false;
	must(!pthread_create(&holder, NULL, hold_and_end, NULL), "a thread");
	while (!holder_holds)
		usleep(1000);
}

/* The kernel marks the mutex, on a page that nothing has touched since the move. */
static void end_holder(void)
{
	holder_ends = true;
	must(!pthread_join(holder, NULL), "joining");
	must(pthread_mutex_trylock(abandoned) == EOWNERDEAD, "the abandoned mutex");
	pthread_mutex_consistent(abandoned);
	pthread_mutex_unlock(abandoned);
}

static void disturb_the_fill(void)
{
	struct region *wiped = &regions[COLD_WIPED];
	pid_t child;

	end_holder();
	start_holder();
	must(!madvise(wiped->base, SMALL * PAGE, MADV_WIPEONFORK), "madvise");
	move_region(&regions[COLD_MOVED]);
	discard(&regions[COLD_DISCARDED], 10, SMALL / 2);
	shrink_and_grow(&regions[COLD_SHRUNK]);
	child = fork();
	must(child >= 0, "fork");
	if (child == 0) {
		move_region(&regions[COLD_FORKED]);
		for (int i = COLD_MOVED; i <= COLD_FORKED; i++)
			check_region(&regions[i]);
		for (size_t i = 0; i < SMALL * WORDS; i++)
			must(!wiped->base[i], "a wiped page");
		_exit(0);
	}
	must(!madvise(wiped->base, SMALL * PAGE, MADV_KEEPONFORK), "madvise");
	must_succeed(child);
}

static void check_all(void)
{
	struct region *unreadable = &regions[UNREADABLE];

	must(!mprotect(unreadable->base, SMALL * PAGE, PROT_READ), "mprotect");
	for (int i = 0; i < REGIONS; i++) {
		pthread_mutex_lock(&regions[i].lock);
		check_region(&regions[i]);
		pthread_mutex_unlock(&regions[i].lock);
	}
	must(!mprotect(unreadable->base, SMALL * PAGE, PROT_NONE), "mprotect");
	write_region(&regions[COLD_DISCARDED]);
	write_region(&regions[COLD_SHRUNK]);
	/* The end of the original has marked it as abandoned, at the source. */
	must(pthread_mutex_trylock(robust) == EBUSY, "the robust mutex");
	printf("checked\n");
}

static void make_memory(size_t mib)
{
	pthread_mutexattr_t attr;

	robust = map(PAGE, RW, PRIVATE);
	abandoned = map(SMALL * PAGE, RW, PRIVATE);
	for (int i = 0; i < FIRST_THREAD; i++)
		make_region(&regions[i], SMALL, i == SHARED ? MAP_SHARED | MAP_ANONYMOUS : PRIVATE);
	for (int i = FIRST_THREAD; i < REGIONS; i++)
		make_region(&regions[i], (mib << 20) / PAGE / (REGIONS - FIRST_THREAD), PRIVATE);
	must(!mprotect(regions[UNREADABLE].base, SMALL * PAGE, PROT_NONE), "mprotect");
	must(!mlock(regions[LOCKED].base, SMALL * PAGE), "mlock");
	pthread_mutexattr_init(&attr);
	pthread_mutexattr_setrobust(&attr, PTHREAD_MUTEX_ROBUST);
	pthread_mutex_init(robust, &attr);
	pthread_mutex_init(abandoned, &attr);
	pthread_mutex_lock(robust);
}

static bool has_moved(void)
{
	static struct utsname was;
	struct utsname now;
	bool differs;

	must(!uname(&now), "uname");
	differs = strcmp(now.nodename, was.nodename) != 0;
	was = now;
	return differs;
}

static void work(void)
{
	has_moved();
	for (int i = FIRST_THREAD; i < REGIONS; i++)
		must(!pthread_create(&regions[i].thread, NULL, keep_writing, &regions[i]),
		     "a thread");
	start_holder();
	printf("ready\n");
	for (unsigned turn = 0; !ends; turn++) {
		bool is_new = has_moved();

		if (is_new)
			disturb_the_fill();
		if (is_new || atomic_exchange(&wants_check, false))
			check_all();
		for (int i = LOCKED; i <= WANDERING; i++)
			change_a_page(&regions[i]);
		if (turn % 16 == 0)
			move_region(&regions[WANDERING]);
		usleep(2000);
	}
	for (int i = FIRST_THREAD; i < REGIONS; i++)
		must(!pthread_join(regions[i].thread, NULL), "joining");
	check_all();
}

static void forbid_userfaultfd(void)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_userfaultfd, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog program = { sizeof(code) / sizeof(code[0]), code };

	must(!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) &&
		     !prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program),
	     "seccomp");
}

static void on_signal(int signo)
{
	*(signo == SIGTERM ? &ends : &wants_check) = true;
}

static bool has_flag(char **argv, const char *flag)
{
	for (argv += 2; *argv; argv++)
		if (!strcmp(*argv, flag))
			return true;
	return false;
}

int main(int argc, char **argv)
{
	size_t mib = argc > 1 ? strtoul(argv[1], NULL, 10) : 0;
	bool is_forked = mib && has_flag(argv, "forked");
	pid_t child;

	setvbuf(stdout, NULL, _IOLBF, 0);
	must(mib, "usage: move_memory MIB [FLAG...]");
	signal(SIGTERM, on_signal);
	signal(SIGUSR1, on_signal);
	is_greedy = has_flag(argv, "greedy");
	if (has_flag(argv, "seccomp"))
		forbid_userfaultfd();
	if (has_flag(argv, "direct"))
		must(open(argv[0], O_RDONLY | O_DIRECT) >= 0, "O_DIRECT");
	if (is_forked)
		memset(map(mib << 20, RW, PRIVATE), 1, mib << 20);
	child = fork();
	must(child >= 0, "fork");
	make_memory(is_forked ? 1 : mib);
	work();
	if (child == 0)
		return 0;
	kill(child, SIGTERM);
	must_succeed(child);
	printf("PASS\n");
	return 0;
}
